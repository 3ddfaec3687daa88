use super::*;
use crate::address::Unannounced;
use crate::stack::configuration::{Settings, StackPresence, active, evaluate};
use crds::announcement::Severity;
use serde_json::{Value, json};

/// A node with the label `rack=left` and the interface `eth0`, and a Service that holds 192.0.2.1.
struct Cluster {
    nodes: [Node; 1],
    holdings: Holdings,
    status: Value,
}

impl Cluster {
    fn new() -> Self {
        let interfaces = json!([{"name": "eth0", "mac": "", "carrier": true, "subnets": ["192.0.2.0/24"]}]);
        let (labels, interfaces) =
            ([("rack".into(), "left".into())].into(), serde_json::from_value(interfaces).unwrap());
        let mut holdings = Holdings::default();
        holdings.by_address.insert([192, 0, 2, 1].into(), vec![ServiceKey::new("shop", "web")]);
        holdings.labels.insert(ServiceKey::new("shop", "web"), [("tier", "public")].into_iter().collect());
        Self { nodes: [Node { name: "a".into(), labels, interfaces }], holdings, status: json!({}) }
    }

    /// The message with which a change between two stacks with these further fields is held back.
    fn holds(&self, old: &Value, new: &Value) -> Option<String> {
        let [old, new] = [old, new].map(|fields| {
            let mut spec = json!({"rollout": "Guarded", "pools": [{"name": "main", "addresses": ["192.0.2.0/28"]}]});
            spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
            Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec, "status": self.status}))
        });
        let objects: &[Value] = &[];
        let evaluate = |stack, active| {
            evaluate(objects, Settings::default(), StackPresence::Here(stack), active, Some(&self.holdings))
        };
        let active = active::next(None, 0, evaluate(&old, None).content.unwrap());
        let mut evaluation = evaluate(&new, Some(&active));
        assert_eq!(evaluation.errors, []);
        apply(&mut evaluation, &new, &active.content, &self.holdings, &self.nodes);
        let error = evaluation.errors.pop()?;
        assert_eq!((evaluation.content.as_ref(), evaluation.spec), (Some(&active.content), None));
        Some(error.to_string())
    }
}

fn rack(name: &str) -> Value {
    json!([{"matchLabels": {"rack": name}}])
}

fn layer2(field: &str, value: Value) -> Value {
    json!({"l2Advertisements": [{"name": "lan", "serviceSelectors": [{"matchLabels": {"tier": "public"}}], field: value}]})
}

fn peer(name: &str, address: &str, rack_name: &str) -> Value {
    json!({"name": name, "myASN": 1, "peerASN": 2, "peerAddress": address, "nodeSelectors": rack(rack_name)})
}

#[test]
fn mistake_is_held_back_and_named_with_its_nearest_match() {
    let (plain, routed) = (json!({}), |address, rack| json!({"bgpPeers": [peer("tor", address, rack)]}));
    let working = routed("192.0.2.254", "left");
    for (old, new, words) in [
        (
            &plain,
            layer2("nodeSelectors", rack("lefft")),
            "of L2Advertisement lan (rack=lefft) match no node with a speaker; the nearest match is rack=left",
        ),
        (&plain, layer2("interfaces", json!(["eht0"])), "has interface eht0; the nearest match is eth0"),
        (&plain, json!({"speakers": {"excludeInterfaces": ["eth.*"]}}), "speakers.excludeInterfaces"),
        (&plain, json!({"speakers": {"nodeSelector": {"rack": "lefft"}}}), "speakers.nodeSelector"),
        (&working, routed("192.0.2.254", "lefft"), "of peer tor (rack=lefft)"),
        (&working, routed("2001:db8::1", "left"), "has no peer that gets IPv4 routes"),
    ] {
        let message = Cluster::new().holds(old, &new).unwrap_or_default();
        assert!(message.contains("192.0.2.1 of shop/web") && message.contains(words), "{new}: {message}");
    }
}

#[test]
fn hold_ends_with_the_label_the_approval_or_another_policy() {
    let (mut cluster, old, new) = (Cluster::new(), json!({}), layer2("nodeSelectors", rack("right")));
    let message = cluster.holds(&old, &new).unwrap();
    for (field, value, is_held) in [
        ("approved", message.rsplit(' ').next().unwrap(), false),
        ("approved", "change-0", true),
        ("rollout", "Staged", false),
    ] {
        let mut new = new.clone();
        new[field] = json!(value);
        assert_eq!(cluster.holds(&old, &new).is_some(), is_held, "{new}");
    }
    cluster.nodes[0].labels.insert("rack".into(), "right".into());
    assert_eq!(cluster.holds(&old, &new), None);
}

#[test]
fn removal_of_a_peer_or_an_advertisement_is_not_held_back() {
    let (tor, unused) = (peer("tor", "192.0.2.254", "left"), peer("unused", "192.0.2.253", "right"));
    let routed = |peers: Value| json!({"bgpAdvertisements": [{"name": "all"}], "bgpPeers": peers});
    let old = routed(json!([tor, unused]));
    for new in
        [routed(json!([unused])), routed(json!([])), json!({"bgpPeers": [tor], "l2Advertisements": [{"name": "lan"}]})]
    {
        assert_eq!(Cluster::new().holds(&old, &new), None, "{new}");
    }
}

#[test]
fn unannounced_address_starts_no_hold_and_ends_none() {
    let (mut cluster, new) = (Cluster::new(), layer2("nodeSelectors", rack("right")));
    assert_eq!(cluster.holds(&layer2("interfaces", json!(["eht0"])), &new), None);
    let (service, address) = (ServiceKey::new("shop", "web"), [192, 0, 2, 1].into());
    let (reason, severity) = ("NoEndpoints".to_owned(), Severity::Info);
    cluster.holdings.unannounced.push(Unannounced { service, address, reason, severity, is_new: false });
    assert_eq!(cluster.holds(&json!({}), &new), None);
    cluster.status =
        json!({"conditions": [condition::condition(ConditionType::ConfigurationValid, false, "WouldWithdraw", "")]});
    assert!(cluster.holds(&json!({}), &new).is_some());
}
