use super::*;
use crate::testing::epoch;
use serde_json::json;

mod quoting;

fn service(name: &str) -> ServiceFacts {
    ServiceFacts { key: ServiceKey::new("web", name), load_balancer: true, ..ServiceFacts::default() }
}

fn commit(range: &str, on_removal: &str) -> Commit {
    let spec = json!({"onRemoval": on_removal, "pools": [{"name": "main", "addresses": [range]}]});
    Commit { stack: Some(Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec}))), ..Commit::default() }
}

/// Services `a` and `b` hold 192.0.2.1 and 192.0.2.2.
fn running() -> Simulation {
    let inputs = Inputs { services: vec![service("b"), service("a")], ..Inputs::default() };
    let mut simulation = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH);
    assert_eq!(addresses(&simulation.apply(commit("192.0.2.1-192.0.2.3", "Drain"))), ["192.0.2.1", "192.0.2.2"]);
    simulation
}

fn addresses(decision: &Decision) -> Vec<String> {
    let joined = |outcome: &Outcome| outcome.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
    decision.services.values().map(joined).collect()
}

#[test]
fn shrinking_a_pool_follows_on_removal() {
    for (policy, expected) in [("Drain", "192.0.2.1"), ("Release", "192.0.2.3"), ("Renumber", "192.0.2.3 192.0.2.1")] {
        let decision = running().apply(commit("192.0.2.2-192.0.2.3", policy));
        assert_eq!(addresses(&decision), [expected, "192.0.2.2"], "{policy}");
    }
}

#[test]
fn invalid_or_suspended_stack_changes_nothing() {
    let invalid = running().apply(commit("192.0.2.9-192.0.2.8", "Release"));
    assert_eq!(invalid.evaluation.errors.len(), 1);
    assert_eq!(addresses(&invalid), ["192.0.2.1", "192.0.2.2"]);
    let mut suspended = commit("192.0.2.8/30", "Release");
    suspended.stack.as_mut().unwrap().is_suspended = true;
    assert_eq!(addresses(&running().apply(suspended)), ["192.0.2.1", "192.0.2.2"]);
}

#[test]
fn address_of_a_deleted_service_is_given_to_others_last() {
    let mut simulation = running();
    let unchanged = || commit("192.0.2.1-192.0.2.3", "Drain");
    simulation.apply(Commit { deleted: vec![service("a").key], ..unchanged() });
    let decision = simulation.apply(Commit { services: vec![service("c")], ..unchanged() });
    assert_eq!(addresses(&decision), ["192.0.2.2", "192.0.2.3"]);
}

#[test]
fn a_gateway_that_a_speaker_reports_is_not_predicted_for_a_service() {
    let gateway = json!({"address": "192.0.2.1", "interface": "eth0", "role": "Gateway"});
    let speaker = json!({"metadata": {"name": "n"}, "spec": {}, "status": {"nodeAddresses": [gateway]}});
    let speakers = vec![serde_json::from_value(speaker).unwrap()];
    let inputs = Inputs { services: vec![service("a")], speakers, ..Inputs::default() };
    let mut simulation = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH);
    assert_eq!(addresses(&simulation.apply(commit("192.0.2.1-192.0.2.3", "Drain"))), ["192.0.2.2"]);
}

/// Services `a` and `b` share the address of a node, 192.0.2.1.
fn on_a_node() -> Simulation {
    let own = json!({"address": "192.0.2.1", "interface": "eth0", "role": "Interface"});
    let speaker = json!({"metadata": {"name": "n"}, "spec": {}, "status": {"nodeAddresses": [own]}});
    let speakers = vec![serde_json::from_value(speaker).unwrap()];
    let inputs = Inputs { services: vec![service("a"), service("b")], speakers, ..Inputs::default() };
    let mut simulation = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH);
    let spec = json!({"pools": [{"name": "main", "addresses": ["192.0.2.1"], "allowNodeAddresses": true}]});
    let stack = Some(Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec})));
    assert_eq!(addresses(&simulation.apply(Commit { stack, ..Commit::default() })), ["192.0.2.1"; 2]);
    simulation
}

#[test]
fn turning_node_addresses_off_follows_on_removal() {
    for range in ["192.0.2.1-192.0.2.3", "192.0.2.2-192.0.2.3"] {
        for (policy, expected) in [
            ("Drain", ["192.0.2.1"; 2]),
            ("Release", ["192.0.2.2", "192.0.2.3"]),
            ("Renumber", ["192.0.2.2 192.0.2.1", "192.0.2.3 192.0.2.1"]),
        ] {
            let decision = on_a_node().apply(commit(range, policy));
            assert_eq!(addresses(&decision), expected, "{policy} to {range}");
            let pool = crds::resolve::pool(&decision.configuration.unwrap().content.pools[0]).unwrap();
            assert_eq!(pool.node_ranges.len(), usize::from(policy != "Release"), "{policy} to {range}");
        }
    }
}

#[test]
fn draining_node_address_takes_no_new_service_and_no_protected_port() {
    let mut simulation = on_a_node();
    simulation.apply(commit("192.0.2.1", "Drain"));
    let ssh = crate::address::ServicePort { protocol: crate::address::Protocol::Tcp, number: 22 };
    let services = vec![ServiceFacts { ports: [ssh].into(), ..service("b") }, service("c")];
    assert_eq!(
        addresses(&simulation.apply(Commit { services, ..commit("192.0.2.1", "Drain") })),
        ["192.0.2.1", "", ""]
    );
}
