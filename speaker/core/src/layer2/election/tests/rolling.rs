//! Pods of a Service that is `Local` pass from node to node, as in a rolling update.

use super::*;

const READY: EndpointConditions = EndpointConditions { ready: Some(true), serving: Some(true) };
const TERMINATING: EndpointConditions = EndpointConditions { ready: Some(false), serving: Some(true) };

/// The address of [`FIRST`] among `a` and `b`, with these endpoints.
fn with(endpoints: &[(&str, EndpointConditions)]) -> Facts {
    let mut facts = Facts::new(&["a", "b"]);
    facts.services = vec![service("web/shop", &[ADDRESS], TrafficPolicy::Local, &[])];
    let endpoints = endpoints.iter().map(|(node, conditions)| (Some((*node).into()), *conditions));
    facts.services[0].endpoints = Endpoints::new(endpoints);
    facts
}

#[test]
fn an_address_leaves_a_pod_that_terminates_before_that_ends() {
    assert_eq!(with(&[("a", READY), ("b", READY)]).owner().as_deref(), Some(FIRST));
    assert_eq!(with(&[("a", READY), ("b", TERMINATING)]).owner().as_deref(), Some("a"));
    assert_eq!(with(&[("b", TERMINATING)]).owner().as_deref(), Some("b"), "until then it serves");
    assert_eq!(with(&[("a", READY), ("b", TERMINATING), ("b", READY)]).owner().as_deref(), Some("b"));
}

#[test]
fn an_address_does_not_go_where_kube_proxy_has_no_rules_yet_unless_it_must() {
    let mut facts = with(&[("a", TERMINATING), ("b", READY)]);
    assert_eq!(facts.owner().as_deref(), Some("b"));
    facts.arriving.insert(ServiceName::new("web", "shop"), vec!["b".into()]);
    assert_eq!(facts.owner().as_deref(), Some("a"));
    assert_eq!(facts.withheld("b"), Some(Withheld::NotOwner));
    facts.members.get_mut("a").unwrap().liveness = Liveness::Dead;
    assert_eq!(facts.owner().as_deref(), Some("b"));
}

#[test]
fn starting_and_terminating_pods_do_not_move_a_cluster_policy_service() {
    let mut facts = with(&[("a", READY), ("b", TERMINATING)]);
    facts.services[0].traffic_policy = TrafficPolicy::Cluster;
    facts.arriving.insert(ServiceName::new("web", "shop"), vec!["b".into()]);
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn departing_owner_waits_only_for_an_arriving_node_that_will_win() {
    let mut facts = Facts { services: with(&[]).services, ..Facts::new(&["a", "b", "c"]) };
    let mut owner = |ready: &[&str], arriving: &[&str], departing: &[&str]| {
        let names = |nodes: &[&str]| nodes.iter().map(|node| NodeName::from(*node)).collect::<Vec<_>>();
        let endpoints = [(ready, READY), (arriving, READY), (departing, TERMINATING)].into_iter();
        let endpoints = endpoints.flat_map(|(nodes, state)| names(nodes).into_iter().map(move |it| (Some(it), state)));
        facts.services[0].endpoints = Endpoints::new(endpoints);
        facts.arriving.insert(ServiceName::new("web", "shop"), names(arriving));
        facts.departing.insert(ServiceName::new("web", "shop"), names(departing));
        facts.owner().unwrap()
    };
    let mut rest = vec!["a", "b", "c"];
    let [first, second, third] = [(); 3].map(|()| {
        let winner = owner(&rest, &[], &[]);
        rest.extract_if(.., |node| *node == winner).last().unwrap()
    });
    assert_eq!(owner(&[third], &[first], &[second]), second);
    assert_eq!(owner(&[third], &[second], &[first]), first);
    assert_eq!(owner(&[second], &[third], &[first]), second, "waiting would save no move");
    assert_eq!(owner(&[second], &[first], &[third]), second, "the departing node was not the owner");
}
