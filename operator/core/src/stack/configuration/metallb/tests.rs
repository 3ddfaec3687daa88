use super::*;
use crate::stack::configuration::active::next;
use crate::stack::configuration::{Settings, StackPresence, evaluate};
use crate::stack::input::manifests::Manifests;
use crds::Configuration;
use std::borrow::Cow;

const FIRST: &str = "2026-01-01T00:00:00Z";
const LATER: &str = "2026-02-01T00:00:00Z";

/// A cluster in which each evaluation becomes active.
struct Cluster {
    spec: Value,
    objects: Vec<Value>,
    crd: Option<Value>,
    active: Option<Configuration>,
}

impl Manifests for Cluster {
    fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        self.objects.of_kind(kind)
    }

    fn metallb(&self) -> Cow<'_, Snapshot> {
        let mut snapshot = Snapshot::read(&self.objects);
        Kind::CONFIGURATION.into_iter().for_each(|kind| snapshot.set_crd(kind, self.crd.as_ref()));
        Cow::Owned(snapshot)
    }
}

impl Cluster {
    fn new(objects: Vec<Value>) -> Self {
        let mut cluster = Self { spec: json!({"metallbObjects": true}), objects, crd: crd(FIRST), active: None };
        cluster.apply();
        cluster
    }

    fn apply(&mut self) -> Evaluation {
        let stack = Stack::read(&json!({"metadata": {"name": "lbstack"}, "spec": self.spec}));
        let evaluation = evaluate(self, Settings::default(), StackPresence::Here(&stack), self.active.as_ref(), None);
        self.active = evaluation.content.clone().map(|content| next(self.active.as_ref(), 0, content));
        evaluation
    }

    fn content(&self) -> Content {
        self.active.clone().unwrap().content
    }
}

fn crd(created: &str) -> Option<Value> {
    Some(json!({"metadata": {"creationTimestamp": created}}))
}

fn object(kind: &str, name: &str, spec: Value) -> Value {
    let metadata = json!({"name": name, "creationTimestamp": FIRST, "labels": {"zone": "lan"}});
    json!({"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": metadata, "spec": spec})
}

fn every_kind() -> Vec<Value> {
    let peer =
        json!({"myASN": 1, "peerASN": 1, "peerAddress": "192.0.2.1", "bfdProfile": "fast", "password": "secret"});
    vec![
        object("IPAddressPool", "lan", json!({"addresses": ["192.0.2.240/28"]})),
        object("L2Advertisement", "lan", json!({"ipAddressPoolSelectors": [{"matchLabels": {"zone": "lan"}}]})),
        object("BGPAdvertisement", "all", json!({"communities": ["quiet"]})),
        object("BGPPeer", "tor", peer),
        object("BFDProfile", "fast", Value::Null),
        object("Community", "names", json!({"communities": [{"name": "quiet", "value": "65535:65282"}]})),
    ]
}

fn config_map(text: &str) -> Value {
    json!({"kind": "ConfigMap", "metadata": {"name": "config"}, "data": {"config": text}})
}

const LEGACY: &str = "address-pools: [{name: old, protocol: layer2, addresses: [198.51.100.0/28]}]";

#[test]
fn objects_give_the_configuration_of_the_same_separate_objects() {
    let separate =
        every_kind().iter().filter_map(crate::stack::input::metallb::Mapped::read).map(|it| it.manifest()).collect();
    let (theirs, ours) = (Cluster::new(every_kind()), Cluster::new(separate));
    assert_eq!(theirs.active.as_ref().unwrap().digest, ours.active.unwrap().digest);
    assert_eq!(theirs.content().l2_advertisements[0].pools, ["lan"]);
}

#[test]
fn objects_have_no_effect_without_the_switch_or_with_an_invalid_stack_that_turns_it_on() {
    let mut cluster = Cluster::new(Vec::new());
    cluster.spec = json!({});
    cluster.objects = every_kind();
    cluster.apply();
    assert!(cluster.content().pools.is_empty());

    cluster.spec = json!({"metallbObjects": true, "interval": "soon"});
    assert_eq!(cluster.apply().errors.len(), 1);
    assert!(cluster.content().pools.is_empty() && cluster.content().metallb.is_none());
}

#[test]
fn bad_edit_leaves_the_last_valid_version_active_and_names_the_users_object() {
    let mut cluster = Cluster::new(every_kind());
    let before = cluster.content();
    cluster.objects[0]["spec"]["addresses"] = json!(["192.0.2.300/28"]);
    cluster.objects[3]["spec"]["myASN"] = json!("secret");

    let outcome = cluster.apply().metallb;
    let text = Vec::from_iter(warnings(&outcome.problems, &outcome).iter().map(ToString::to_string)).join("\n");
    assert!(text.contains("IPAddressPool.metallb.io lan: spec.addresses"), "{text}");
    assert!(text.contains("BGPPeer.metallb.io tor: spec.myASN") && !text.contains("secret"), "{text}");
    assert_eq!(cluster.content(), before);
}

#[test]
fn objects_that_go_with_their_crds_stay_active_until_their_removal_is_approved() {
    let mut cluster = Cluster::new(every_kind());
    let before = Content { communities: Vec::new(), ..cluster.content() };
    cluster.objects = vec![config_map(LEGACY)];

    let leaving = json!({"metadata": {"creationTimestamp": FIRST, "deletionTimestamp": LATER}});
    for state in [Some(leaving), None, crd(LATER)] {
        cluster.crd = state;
        assert_eq!(cluster.apply().metallb.problems.len(), 5);
        assert_eq!(cluster.content(), before);
    }

    cluster.objects.clear();
    cluster.spec["approved"] = json!(cluster.apply().metallb.removal_id.unwrap());
    assert!(cluster.apply().metallb.problems.is_empty());
    assert!(cluster.content().pools.is_empty() && cluster.content().bgp_peers.is_empty());
}

#[test]
fn object_that_is_deleted_by_itself_is_removed_after_a_look_at_its_crd() {
    let mut cluster = Cluster::new(every_kind());
    cluster.objects.remove(1);
    assert_eq!(kinds_with_deletion(&cluster.metallb(), &cluster.content()), [Kind::L2Advertisement]);
    assert!(cluster.apply().metallb.problems.is_empty());
    assert!(cluster.content().l2_advertisements.is_empty());
}

#[test]
fn stack_wins_a_name() {
    let mut cluster = Cluster::new(every_kind());
    cluster.spec["pools"] = json!([{"name": "lan", "addresses": ["192.0.2.240/28"]}]);
    let evaluation = cluster.apply();
    assert_eq!((evaluation.errors.len(), evaluation.metallb.problems[0].error.reason), (0, Reason::NameTaken));
    assert_eq!(Vec::from_iter(cluster.content().pools.iter().map(|pool| pool.origin)), [Origin::Stack]);
}

#[test]
fn config_map_is_served_through_a_syntax_error_and_until_a_pool_object_exists() {
    let mut cluster = Cluster::new(vec![config_map(LEGACY)]);
    let before = cluster.content();
    assert_eq!(before.l2_advertisements[0].pools, ["old"]);

    cluster.objects = vec![config_map("address-pools: [")];
    let problems = cluster.apply().metallb.problems;
    assert_eq!(Vec::from_iter(problems.iter().map(|it| it.error.object.as_str())), ["ConfigMap config"]);
    assert_eq!(cluster.content(), before);

    cluster.objects = vec![config_map(LEGACY), every_kind().remove(0)];
    cluster.apply();
    assert_eq!(Vec::from_iter(cluster.content().pools.into_iter().map(|pool| pool.name)), ["lan"]);
}

#[test]
fn running_controller_holds_only_a_configuration_that_serves_its_objects() {
    let mut cluster = Cluster::new(every_kind());
    let mut evaluation = cluster.apply();
    hold_for_controller(&mut evaluation, None, None, true, "controller-1");
    assert_eq!((evaluation.content, evaluation.errors[0].reason), (None, Reason::MetalLBRunning));

    let active = cluster.content();
    cluster.spec = json!({});
    let mut evaluation = cluster.apply();
    hold_for_controller(&mut evaluation, None, Some(&active), true, "controller-1");
    assert!(evaluation.errors.is_empty());

    hold_for_controller(&mut evaluation, None, Some(&active), false, "controller-1");
    assert_eq!(evaluation.errors[0].reason, Reason::MetalLBRunning);
}
