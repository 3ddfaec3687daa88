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

/// Services as `kubectl get` prints them: with lbstack's condition, and without their managers.
fn listed(simulation: &Simulation) -> Vec<ServiceFacts> {
    let mut services =
        Vec::from_iter(simulation.state().services.keys().map(|key| simulation.service(key).unwrap().clone()));
    services.iter_mut().for_each(|facts| facts.status.writer = None);
    services
}

fn with_spec(spec: Value) -> Commit {
    Commit { stack: Some(Stack::read(&json!({"metadata": {"name": "lb"}, "spec": spec}))), ..Commit::default() }
}

#[test]
fn listed_service_of_the_api_server_follows_the_stack_among_many_others() {
    let pools = json!([{"name": "main", "addresses": ["10.0.0.0/24"]}]);
    let serving = |address: &str| with_spec(json!({"pools": pools, "apiServer": {"addresses": [address]}}));
    let services = Vec::from_iter((0..100).map(|number| service(&format!("s{number}"))));
    let mut live = Simulation::new(Inputs { services, ..Inputs::default() }, epoch(), Timestamp::UNIX_EPOCH);
    live.apply(serving("192.0.2.1"));

    let mut simulation =
        Simulation::new(Inputs { services: listed(&live), ..Inputs::default() }, epoch(), Timestamp::UNIX_EPOCH);
    simulation.apply(serving("192.0.2.1"));
    let key = ServiceKey::of_api_server(DEFAULT_NAMESPACE);
    assert_eq!(simulation.apply(serving("192.0.2.2")).services[&key].addresses, [IpAddr::from([192, 0, 2, 2])]);
    assert!(!simulation.apply(with_spec(json!({"pools": pools}))).services.contains_key(&key));
}

#[test]
fn listed_services_keep_their_allocation_time_and_lose_their_addresses_with_on_deletion_clear() {
    let inputs = Inputs { services: listed(&running()), ..Inputs::default() };
    let allocated_at = inputs.services[0].status.allocated_at;
    let mut simulation = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH + Duration::from_hours(1));
    simulation
        .apply(with_spec(json!({"onDeletion": "Clear", "pools": [{"name": "main", "addresses": ["192.0.2.0/29"]}]})));
    assert_eq!(simulation.service(&service("a").key).unwrap().status.allocated_at, allocated_at);
    assert_eq!(addresses(&simulation.apply(Commit::default())), ["", ""]);
}
