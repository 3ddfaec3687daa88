use super::*;
use crate::testing::epoch;
use crate::view::EndpointConditions;

fn service(traffic_policy: TrafficPolicy, nodes: &[&str]) -> Services {
    Services::from_iter([Service {
        traffic_policy,
        endpoints: nodes.iter().map(|node| NodeName::from(*node)).collect::<Endpoints>(),
        health_check_port: Some(30_000),
        ..Service::named(ServiceName::new("web", "shop"))
    }])
}

fn arriving(arrivals: &Arrivals) -> Vec<String> {
    arrivals.nodes().values().flatten().map(ToString::to_string).collect()
}

#[test]
fn node_with_a_new_endpoint_is_arriving_until_kube_proxy_has_had_time() {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a"]), start);
    assert_eq!((arriving(&arrivals).len(), arrivals.poll_timeout()), (0, None), "it was there before");
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), start);
    let due = arrivals.poll_timeout().unwrap();
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), due - Duration::from_millis(1));
    assert_eq!(arriving(&arrivals), ["b"]);
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), due);
    assert_eq!(arriving(&arrivals).len(), 0);
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), due + ROUTE_OVERLAP);
    assert_eq!(arrivals.poll_timeout(), None);
}

#[test]
fn nodes_that_are_all_new_expire_together() {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    let second = Duration::from_secs(1);
    arrivals.handle_services(&service(TrafficPolicy::Local, &[]), start);
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a"]), start);
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), start + second);
    assert_eq!(arriving(&arrivals), ["a", "b"]);
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), start + PROGRAMMING_TIME);
    assert_eq!(arriving(&arrivals).len(), 0);
}

#[test]
fn overlap_makes_other_nodes_arrive_later_than_this_one() {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a"]), start);
    let services = service(TrafficPolicy::Local, &["a", "b", "c"]);
    arrivals.handle_services(&services, start);
    arrivals.handle_services(&services, start + PROGRAMMING_TIME);
    assert_eq!(arriving(&arrivals).len(), 0);
    assert_eq!(arrivals.nodes_for_routes(&"b".into())[&ServiceName::new("web", "shop")], ["c".into()]);
    assert_eq!(arrivals.poll_timeout(), Some(start + PROGRAMMING_TIME + ROUTE_OVERLAP));
}

#[test]
fn own_endpoints_of_a_starting_speaker_are_new_only_for_its_routes() {
    let (mut arrivals, start, own) = (Arrivals::default(), epoch(), NodeName::from("b"));
    let services = service(TrafficPolicy::Local, &["a", "b"]);
    arrivals.handle_start(&services, &own, start);
    arrivals.handle_services(&services, start);
    assert_eq!(arriving(&arrivals).len(), 0);
    assert_eq!(arrivals.nodes_for_routes(&own)[&ServiceName::new("web", "shop")], ["b".into()]);

    let check = arrivals.checks().next().unwrap();
    arrivals.handle_health(&check, Health::Programmed, start);
    arrivals.handle_services(&services, start);
    assert!(arrivals.nodes_for_routes(&own).is_empty());
}

#[test]
fn cluster_services_are_not_tracked() {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    for nodes in [&["a"][..], &["a", "b"]] {
        arrivals.handle_services(&service(TrafficPolicy::Cluster, nodes), start);
    }
    assert_eq!(arriving(&arrivals).len(), 0);
}

/// How long the endpoint on `b` stays new if its health port gives these answers, at these milliseconds.
fn new_for(addresses: &[&str], answers: &[(u64, Health)]) -> Duration {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a"]), start);
    let mut services = service(TrafficPolicy::Local, &["a", "b"]);
    services.edit(|it| it.addresses = addresses.iter().map(|address| address.parse().unwrap()).collect());
    arrivals.handle_services(&services, start);
    for (millis, health) in answers {
        let now = start + Duration::from_millis(*millis);
        arrivals.handle_services(&services, now);
        let check = arrivals.checks().next().unwrap();
        assert_eq!((check.node.as_str(), check.port), ("b", 30_000));
        arrivals.handle_health(&check, *health, now);
    }
    arrivals.poll_timeout().unwrap() - start
}

#[test]
fn health_port_replaces_the_timer_once_it_is_served() {
    use Health::{NotServed, Pending, Programmed};
    let ipv4 = &["192.0.2.1"];
    assert_eq!(new_for(ipv4, &[(200, Programmed)]), Duration::from_millis(200));
    assert_eq!(new_for(ipv4, &[(700, Pending), (3_000, NotServed), (7_000, Programmed)]), Duration::from_secs(7));
    assert_eq!(new_for(ipv4, &[(700, Pending)]), LONGEST_WAIT);
    assert_eq!(new_for(ipv4, &[(200, NotServed)]), PROGRAMMING_TIME);
    assert_eq!(new_for(&["192.0.2.1", "2001:db8::1"], &[(200, Programmed)]), PROGRAMMING_TIME);
}

#[test]
fn node_departs_only_during_an_arrival_and_only_briefly() {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    let mut departing = |ready: &str, terminating: &str, now| {
        let endpoint = |node: char| {
            (
                Some(node.to_string().as_str().into()),
                EndpointConditions { ready: Some(ready.contains(node)), serving: Some(true) },
            )
        };
        let mut services = service(TrafficPolicy::Local, &[]);
        services.edit(|it| it.endpoints = Endpoints::new(ready.chars().chain(terminating.chars()).map(endpoint)));
        arrivals.handle_services(&services, now);
        Vec::from_iter(arrivals.checks()).iter().for_each(|check| arrivals.handle_health(check, Health::Pending, now));
        arrivals.departing().values().flatten().map(ToString::to_string).collect::<String>()
    };
    for (ready, terminating, wanted) in [("ab", "", ""), ("b", "a", ""), ("bc", "a", ""), ("c", "ab", "b")] {
        assert_eq!(departing(ready, terminating, start), wanted);
    }
    assert_eq!(departing("c", "ab", start + PROGRAMMING_TIME), "");
}

#[test]
fn endpoint_of_the_second_family_is_new_although_the_first_came_earlier() {
    let (mut arrivals, start) = (Arrivals::default(), epoch());
    let mut only_ipv4 = service(TrafficPolicy::Local, &["a", "b"]);
    only_ipv4.edit(|it| it.endpoints_v6 = Some([NodeName::from("a")].into_iter().collect()));
    arrivals.handle_services(&only_ipv4, start);
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a", "b"]), start + PROGRAMMING_TIME);
    assert_eq!(arriving(&arrivals), ["b"]);
}

#[test]
fn pod_that_replaces_a_terminating_one_is_new() {
    let (mut arrivals, mut terminating) = (Arrivals::default(), service(TrafficPolicy::Local, &[]));
    let conditions = EndpointConditions { ready: Some(false), serving: Some(true) };
    terminating.edit(|it| it.endpoints = Endpoints::new([(Some("a".into()), conditions)]));
    arrivals.handle_services(&terminating, epoch());
    arrivals.handle_services(&service(TrafficPolicy::Local, &["a"]), epoch());
    assert_eq!(arriving(&arrivals), ["a"]);
}

#[test]
fn first_endpoints_of_a_sharing_partner_make_no_node_new() {
    let holder = |name, nodes: &[&str]| Service {
        name: ServiceName::new("web", name),
        addresses: [[192, 0, 2, 1].into()].into(),
        ..service(TrafficPolicy::Local, nodes).iter().next().unwrap().clone()
    };
    let mut arrivals = Arrivals::default();
    for (nodes, expected) in [(&[][..], &[][..]), (&["a", "b"], &[]), (&["a", "b", "c"], &["c"])] {
        arrivals.handle_services(&Services::from_iter([holder("tcp", &["a", "b"]), holder("udp", nodes)]), epoch());
        assert_eq!(arriving(&arrivals), expected);
    }
}
