//! The route to the address of `spec.apiServer`.

use super::*;

/// Both nodes run an API server.
fn control_plane() -> World {
    let mut world = World::new();
    world.services = vec![service("api", "192.0.2.1", TrafficPolicy::Local, &["a", "b"])];
    world.configuration.settings.api_server = Some(world.services[0].name.clone());
    world
}

#[test]
fn exclude_label_is_ignored_for_the_api_server_alone() {
    let mut world = control_plane();
    world.services.push(service("web", "192.0.2.2", TrafficPolicy::Local, &["a", "b"]));
    world.nodes.values_mut().for_each(|node| node.labels = [(EXCLUDE_LABEL, "")].into_iter().collect());
    assert_eq!(world.prefixes("left"), [HOST]);
}

#[test]
fn failing_api_server_withdraws_only_its_own_route() {
    let mut world = control_plane();
    world.api_servers_not_ready = ["a".into()].into();
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::ApiServerNotReady)));
    world.services.push(service("web", "192.0.2.2", TrafficPolicy::Local, &["a", "b"]));
    assert_eq!(world.prefixes("left"), ["192.0.2.2/32"]);
}

#[test]
fn route_stays_unless_a_ready_api_server_has_a_session() {
    let mut world = control_plane();
    world.api_servers_not_ready = ["a".into(), "b".into()].into();
    assert_eq!(world.reason(), None);
    world.api_servers_not_ready = ["a".into()].into();
    world.establish("b", &[]);
    assert_eq!(world.reason(), None);
}

#[test]
fn draining_node_keeps_the_route_of_the_last_ready_api_server() {
    let mut world = control_plane();
    (world.phase, world.api_servers_not_ready) = (Phase::Withdrawn(Withheld::Draining), ["b".into()].into());
    assert_eq!(world.reason(), None);
}

#[test]
fn route_with_node_rules_waits_for_neither_kube_proxy_nor_the_network_plugin() {
    let mut world = control_plane();
    for cause in [Withheld::KubeProxyUnhealthy, Withheld::NodeNetworkUnavailable, Withheld::Draining] {
        (world.phase, world.configuration.settings.node_rules) = (Phase::Withdrawn(cause), false);
        assert_eq!(world.reason(), Some(Reason::Shared(cause)));
        world.configuration.settings.node_rules = true;
        assert_eq!(world.reason(), (cause == Withheld::Draining).then_some(Reason::Shared(cause)));
    }
}

#[test]
fn dead_members_count_as_not_ready_but_this_node_never_does() {
    let mut world = control_plane();
    world.member("a").liveness = Liveness::Dead;
    assert_eq!(world.reason(), None);
    world.api_servers_not_ready = ["a".into()].into();
    assert_eq!(world.reason(), Some(Reason::Shared(Withheld::ApiServerNotReady)));
    world.member("b").liveness = Liveness::Dead;
    assert_eq!(world.reason(), None);
}
