use speaker_core::view::EndpointConditions;

use super::*;

#[test]
fn a_service_is_joined_with_its_slices_whichever_came_first() {
    let mut services = Services::default();
    services.put_slice(&name("x"), "x-1", on(&["a"]).into());
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-2", on(&["b", "a"]).into());
    assert_eq!(nodes(&services, "x"), ["a", "b"]);
    services.remove_slice(&name("x"), "x-1");
    services.remove_slice(&name("x"), "x-2");
    assert!(nodes(&services, "x").is_empty());
}

#[test]
fn slices_of_a_service_without_an_address_are_stored_but_are_no_change() {
    let mut services = Services::default();
    assert!(!services.put_slice(&name("x"), "x-1", on(&["a"]).into()));
    assert!(services.put_service(&name("x"), facts("192.0.2.1")));
    assert_eq!(nodes(&services, "x"), ["a"]);
}

#[test]
fn equal_update_is_no_change() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-1", on(&["a"]).into());
    assert!(!services.put_service(&name("x"), facts("192.0.2.1")));
    assert!(!services.put_slice(&name("x"), "x-1", on(&["a"]).into()));
    assert!(!services.put_slice(&name("x"), "x-2", on(&["a"]).into()), "the same node again");
    assert!(services.put_service(&name("x"), facts("192.0.2.2")));
}

#[test]
fn a_service_that_lost_its_address_is_gone_and_its_slices_wait() {
    let mut services = Services::default();
    services.put_slice(&name("x"), "x-1", on(&["a"]).into());
    services.put_service(&name("x"), facts("192.0.2.1"));
    assert!(services.put_service(&name("x"), None));
    assert!(all(&services).is_empty());
    services.put_service(&name("x"), facts("192.0.2.1"));
    assert_eq!(nodes(&services, "x"), ["a"]);
}

#[test]
fn each_family_has_the_endpoints_of_its_own_slices() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-4", on(&["a", "b"]).into());
    services.put_slice(&name("x"), "x-6", on(&["b"]).for_ipv6().into());
    let on =
        |services: &Services, address: &str| all(services)[0].endpoints_for(address.parse().unwrap()).nodes().to_vec();
    assert_eq!(on(&services, "192.0.2.1"), ["a".into(), "b".into()]);
    assert_eq!(on(&services, "2001:db8::1"), ["b".into()]);
    assert!(services.put_slice(&name("x"), "x-6", Endpoints::default().for_ipv6().into()));
    assert_eq!(on(&services, "2001:db8::1"), []);
    services.remove_slice(&name("x"), "x-6");
    assert_eq!(on(&services, "2001:db8::1").len(), 2, "a Service of one family has no slices of the other");
}

#[test]
fn a_slice_that_now_names_another_service_leaves_the_former_one() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_service(&name("y"), facts("192.0.2.2"));
    services.put_slice(&name("x"), "s", on(&["a"]).into());
    assert!(services.put_slice(&name("y"), "s", on(&["a"]).into()));
    assert!(nodes(&services, "x").is_empty());
    assert_eq!(nodes(&services, "y"), ["a"]);
    services.begin_slices();
    services.put_slice(&name("x"), "s", on(&["a"]).into());
    services.finish_slices();
    assert!(nodes(&services, "y").is_empty(), "by a relist too");
    assert_eq!(nodes(&services, "x"), ["a"]);
}

#[test]
fn slices_that_a_relist_lacks_are_gone_from_their_services() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-1", on(&["a"]).into());
    services.put_slice(&name("x"), "x-2", on(&["b"]).into());
    services.begin_slices();
    services.put_slice(&name("x"), "x-2", on(&["b"]).into());
    assert_eq!(nodes(&services, "x"), ["a", "b"], "until the list is complete");
    assert!(services.finish_slices());
    assert_eq!(nodes(&services, "x"), ["b"]);
}

#[test]
fn address_from_an_event_is_a_new_allocation_but_one_from_a_list_is_not() {
    let mut services = Services::default();
    let number = |services: &Services, name: &str| {
        let all = services.snapshot();
        all.iter().find(|held| held.name.name() == name).unwrap().allocation
    };
    services.begin_services();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.finish_services();
    assert_eq!(number(&services, "x"), 0);
    services.put_service(&name("y"), facts("192.0.2.2"));
    services.put_service(&name("x"), facts("192.0.2.1"));
    assert_eq!((number(&services, "x"), number(&services, "y")), (0, 1), "x has what it had");
    services.put_service(&name("x"), facts("192.0.2.3"));
    services.begin_services();
    services.put_service(&name("x"), facts("192.0.2.3"));
    services.put_service(&name("y"), facts("192.0.2.2"));
    services.put_service(&name("z"), facts("192.0.2.4"));
    services.finish_services();
    assert_eq!(["x", "y", "z"].map(|name| number(&services, name)), [2, 1, 0], "a relist changes nothing");
}

#[test]
fn an_endpoint_outside_the_cluster_keeps_a_service_alive_across_two_slices() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    let outside = Endpoints::new([(None, EndpointConditions::default())]);
    services.put_slice(&name("x"), "x-1", outside.into());
    services.put_slice(&name("x"), "x-2", Endpoints::default().into());
    let held = all(&services);
    assert!(held[0].endpoints.any_usable() && held[0].endpoints.nodes().is_empty());
}

#[test]
fn last_endpoint_turning_unready_is_a_change_and_still_counts_as_an_endpoint() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-1", on(&["a"]).into());
    let unready = EndpointConditions { ready: Some(false), serving: Some(false) };
    assert!(services.put_slice(&name("x"), "x-1", Endpoints::new([(Some("a".into()), unready)]).into()));
    let held = all(&services);
    assert!(!held[0].endpoints.is_empty() && !held[0].endpoints.any_usable());
}

#[test]
fn names_are_shared_between_services_and_slices() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-1", on(&["a"]).into());
    let held = all(&services);
    let (key, _) = services.slices.iter().next().unwrap();
    assert!(std::ptr::eq(held[0].name.as_str(), key.0.as_str()), "one text for both");
    assert!(std::ptr::eq(services.intern("a").as_str(), services.intern("a").as_str()));
}

#[test]
fn only_services_of_our_class_and_of_the_stacks_class_count() {
    let mut services = Services::default();
    let ours = crds::names::LOAD_BALANCER_CLASS;
    for (service, class) in [("none", None), ("ours", Some(ours)), ("stack", Some("example.com/lan"))] {
        let facts = facts("192.0.2.1").map(|it| ServiceFacts { class: class.map(Into::into), ..it });
        assert_eq!(services.put_service(&name(service), facts), service != "stack");
    }
    for (class, expected) in [("", ["none", "ours"]), ("example.com/lan", ["ours", "stack"]), ("", ["none", "ours"])] {
        services.serve_class(class);
        assert_eq!(Vec::from_iter(all(&services).iter().map(|it| it.name.name())), expected);
    }
}

fn all(services: &Services) -> Vec<&Service> {
    services.ours.iter().collect()
}

fn name(name: &str) -> ServiceName {
    ServiceName::new("default", name)
}

fn facts(address: &str) -> Option<ServiceFacts> {
    let service = crate::testing::service("x", address);
    Some(ServiceFacts { service, class: None, named_ports: Default::default(), in_service: true })
}

impl From<Endpoints> for Slice {
    fn from(endpoints: Endpoints) -> Self {
        Self { endpoints, pods: None }
    }
}

fn on(nodes: &[&str]) -> Endpoints {
    nodes.iter().map(|node| NodeName::from(*node)).collect()
}

fn nodes(services: &Services, name: &str) -> Vec<String> {
    let all = services.snapshot();
    let held = all.iter().find(|held| held.name.name() == name).unwrap();
    held.endpoints.nodes().iter().map(ToString::to_string).collect()
}

#[test]
fn unused_node_names_are_pruned_even_if_endpoint_sets_held_them() {
    let mut services = Services::default();
    for number in 0..3_000 {
        let nodes = [0, 1].map(|other| services.intern(&format!("node-{number}-{other}")));
        services.put_slice(&name("x"), "x-1", nodes.into_iter().collect::<Endpoints>().into());
        services.remove_slice(&name("x"), "x-1");
    }
    assert!(services.nodes.len() <= 1_000, "{}", services.nodes.len());
}

#[test]
fn a_listed_address_that_was_never_announced_counts_as_newly_allocated() {
    let mut services = Services::default();
    services.begin_services();
    services.put_service(&name("x"), facts("192.0.2.1").map(|facts| ServiceFacts { in_service: false, ..facts }));
    services.finish_services();
    assert_eq!(all(&services)[0].allocation, 1);
}

#[test]
fn ready_endpoints_on_this_node_are_summed_over_slices() {
    let mut services = Services::default();
    services.put_service(&name("x"), facts("192.0.2.1"));
    services.put_slice(&name("x"), "x-1", on(&["a"]).with_ready_here(2).into());
    assert!(services.put_slice(&name("x"), "x-2", on(&["a"]).with_ready_here(1).into()));
    assert_eq!(all(&services)[0].endpoints.ready_here(), 3);
}
