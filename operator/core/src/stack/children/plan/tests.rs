use super::*;
use crate::stack::object::{Kind, Owner};
use crds::names::{label, object};
use crds::schema;
use serde_json::{Value, json};

fn ownership() -> Ownership {
    Ownership {
        namespace: "lb".to_owned(),
        stack: Some("main".to_owned()),
        owner: Owner { name: schema::stack_crd_name(), uid: "crd-uid".to_owned() },
    }
}

fn own() -> OwnPod {
    OwnPod { image: "lbstack:1".to_owned(), ..OwnPod::default() }
}

fn spec() -> LoadBalancerStackSpec {
    serde_json::from_value(json!({
        "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}],
        "l2Advertisements": [{"name": "lan", "ipAddressPools": ["a"]}],
        "bgpPeers": [{"name": "tor", "myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254"}],
        "bgpAdvertisements": [{"name": "public"}],
        "bfdProfiles": [{"name": "fast", "receiveInterval": 50}],
        "communities": [{"name": "no-advertise", "value": "65535:65282"}],
    }))
    .unwrap()
}

fn whole() -> Plan {
    let configuration = Configuration { number: 7, digest: "d".to_owned(), content: Content::default() };
    plan(PlanInput {
        annex: &Annex::default(),
        ownership: &ownership(),
        spec: Some(&spec()),
        configuration: Some(&configuration),
        own: &own(),
    })
}

fn objects(plan: &Plan, step: StepName) -> &[Child] {
    &plan.steps.iter().find(|(name, _)| *name == step).unwrap().1
}

fn ids(plan: &Plan, step: StepName) -> Vec<String> {
    objects(plan, step).iter().map(|child| child.id.to_string()).collect()
}

#[test]
fn the_steps_come_in_the_order_of_dependency() {
    let names: Vec<_> = whole().steps.iter().map(|(name, _)| *name).collect();
    assert_eq!(names, StepName::ALL[1..5]);
    assert!(names.is_sorted());
    assert_eq!(StepName::Membership.position(), "2/6");
}

#[test]
fn each_step_holds_its_objects_and_what_is_named_comes_first() {
    let plan = whole();
    assert_eq!(ids(&plan, StepName::Membership), ["Secret lbstack-membership"]);
    assert_eq!(
        ids(&plan, StepName::Objects),
        [
            "BFDProfile fast",
            "Community lbstack",
            "IPAddressPool a",
            "BGPPeer tor",
            "L2Advertisement lan",
            "BGPAdvertisement public"
        ]
    );
    assert_eq!(
        ids(&plan, StepName::Configuration),
        ["ConfigMap lbstack-configuration-copy", "ConfigMap lbstack-configuration"]
    );
    assert_eq!(ids(&plan, StepName::Speakers), ["Service lbstack-speakers", "DaemonSet lbstack-speaker"]);
}

#[test]
fn every_object_is_labelled_and_owned_by_the_stacks_crd() {
    for (_, children) in whole().steps {
        for child in children {
            let metadata = &child.object["metadata"];
            assert_eq!(metadata["labels"][label::MANAGED_BY], label::MANAGED_BY_OPERATOR, "{}", child.id);
            assert_eq!(metadata["ownerReferences"][0]["uid"], "crd-uid", "{}", child.id);
            assert_eq!(metadata["name"], child.id.name.as_str());
            assert_eq!(child.object["kind"], child.id.kind.as_str());
            assert!(!child.digest().is_empty(), "{}", child.id);
        }
    }
}

#[test]
fn the_same_input_gives_the_same_objects() {
    assert_eq!(whole(), whole());
}

#[test]
fn an_inline_item_becomes_an_object_with_its_spec_and_nothing_added() {
    let plan = whole();
    let pool = &objects(&plan, StepName::Objects)[2];
    assert_eq!(pool.object["spec"], json!({"addresses": ["192.0.2.0/28"]}));
    let community = &objects(&plan, StepName::Objects)[1];
    assert_eq!(community.object["spec"], json!({"communities": [{"name": "no-advertise", "value": "65535:65282"}]}));
}

#[test]
fn the_configuration_is_in_its_config_map_and_belongs_to_no_stack() {
    let plan = whole();
    let config_map = &objects(&plan, StepName::Configuration)[0];
    let text = config_map.object["data"][object::CONFIGURATION_KEY].as_str().unwrap();
    assert_eq!(serde_json::from_str::<Configuration>(text).unwrap().number, 7);
    assert!(config_map.object["metadata"]["labels"][label::STACK].is_null(), "a renamed stack must not touch it");
}

#[test]
fn the_membership_secret_is_planned_without_its_key() {
    let plan = whole();
    let secret = &objects(&plan, StepName::Membership)[0];
    assert!(secret.object["data"].is_null() && secret.object["stringData"].is_null());
}

#[test]
fn without_a_stack_only_the_configuration_is_planned() {
    let nothing = plan(PlanInput {
        annex: &Annex::default(),
        ownership: &ownership(),
        spec: None,
        configuration: None,
        own: &own(),
    });
    assert_eq!(nothing.steps, []);
    let configuration = Configuration::default();
    let direct = plan(PlanInput {
        annex: &Annex::default(),
        ownership: &ownership(),
        spec: None,
        configuration: Some(&configuration),
        own: &own(),
    });
    let kinds: Vec<_> = direct.ids().into_iter().map(|id| id.kind).collect();
    assert_eq!(kinds, [Kind::ConfigMap; 2]);
}

#[test]
fn the_headless_service_selects_speakers_names_their_metrics_and_has_no_address() {
    let service = |ports: Value| {
        let speakers = serde_json::from_value(json!({"ports": ports})).unwrap();
        let spec = LoadBalancerStackSpec { speakers: Some(speakers), ..spec() };
        let plan = plan(PlanInput {
            annex: &Annex::default(),
            ownership: &ownership(),
            spec: Some(&spec),
            configuration: None,
            own: &own(),
        });
        objects(&plan, StepName::Speakers)[0].object["spec"].clone()
    };
    let port = |number: u16| json!([{"name": "metrics", "port": number}]);
    assert_eq!(service(json!({"metrics": 9000}))["ports"], port(9000));
    assert!(service(json!({"metrics": 0}))["ports"].is_null(), "they serve none");
    let service = service(json!({}));
    assert_eq!(service["ports"], port(7947));
    assert_eq!(service["clusterIP"], "None");
    assert_eq!(service["selector"], json!({label::COMPONENT: label::COMPONENT_SPEAKER}));
    assert_eq!(service["publishNotReadyAddresses"], false, "only ready speakers are alive");
}

#[test]
fn renaming_a_stack_restarts_no_speaker() {
    let renamed = Ownership { stack: Some("other".to_owned()), ..ownership() };
    let spec = spec();
    let one = plan(PlanInput {
        annex: &Annex::default(),
        ownership: &ownership(),
        spec: Some(&spec),
        configuration: None,
        own: &own(),
    });
    let two = plan(PlanInput {
        annex: &Annex::default(),
        ownership: &renamed,
        spec: Some(&spec),
        configuration: None,
        own: &own(),
    });
    let template = |plan: &Plan| objects(plan, StepName::Speakers)[1].object["spec"].clone();
    assert_eq!(template(&one), template(&two));
    assert_eq!(one.ids(), two.ids(), "everything is adopted");
}
