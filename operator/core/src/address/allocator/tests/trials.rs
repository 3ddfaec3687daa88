//! A foreign host answers for an address: only one that lbstack has just picked is replaced.

use super::retained::retained;
use super::*;
use crds::configuration::{Accepted, AcceptedBGPAdvertisement};
use crds::ip_address_pool::Reservation;
use serde_json::{Value, json};

const MAC: &str = "02:00:00:00:00:07";

fn report(world: &mut World, status: Value) {
    let status: SpeakerStatus = serde_json::from_value(status).unwrap();
    world.allocator.handle_reports(&Announcements::of([("a", &status)]), None);
    world.run();
}

fn withheld(address: &str, reason: &str) -> Value {
    json!({"withheld": [{"address": address, "reason": reason, "message": format!("{MAC}: a host uses it: remove it")}]})
}

fn conflict(world: &mut World, address: &str) {
    report(world, withheld(address, "AddressInUse"));
}

fn with(addresses: &[&str], services: impl IntoIterator<Item = ServiceFacts>) -> World {
    let mut world = World::with(&[pool("a", addresses)]);
    services.into_iter().for_each(|facts| world.put(facts));
    world.run();
    world
}

#[test]
fn picked_address_is_replaced_three_times_and_a_restart_adds_none() {
    let mut world = with(&["192.0.2.0/29"], [service("web", 1)]);
    report(&mut world, withheld("192.0.2.0", "NoEndpoints"));
    for (used, next) in [(0, 1), (1, 2), (2, 3), (3, 3)] {
        conflict(&mut world, &format!("192.0.2.{used}"));
        assert_eq!(world.addresses("web"), [format!("192.0.2.{next}")]);
    }
    world.restart();
    world.run();
    conflict(&mut world, "192.0.2.3");
    assert_eq!(world.message("web"), "192.0.2.3 from pool a");
}

#[test]
fn adopted_requested_reserved_or_retained_address_stays() {
    let cases: [fn(&mut World); 7] = [
        |world| world.put(shows(service("web", 1), "192.0.2.0", "metallb")),
        |world| world.put(asking("web", 1, "192.0.2.0")),
        |world| world.put(annotated(service("web", 1), "kube-vip.io/loadbalancerIPs", "192.0.2.0")),
        |world| world.put(ServiceFacts { external_ips: vec![ip("192.0.2.0")], ..service("web", 1) }),
        |world| {
            world.put(service("web", 1));
            world.run();
            let reservation = Reservation { service: "default/web".into(), addresses: vec!["192.0.2.0".into()] };
            world.content.pools[0].spec.reservations.push(reservation);
            world.configure();
        },
        |world| {
            world.put(service("web", 1));
            world.run();
            world.remove("web");
            world.put(service("web", 2));
        },
        |world| {
            world.put(service("web", 1));
            world.run();
            // Releases before 0.10.0 store no trial.
            world.edit("web", |facts| facts.status.allocated_message = Some("192.0.2.0 from pool a".to_owned()));
            world.restart();
        },
    ];
    for (index, prepare) in cases.into_iter().enumerate() {
        let mut world = with(&["192.0.2.0/29"], []);
        prepare(&mut world);
        world.run();
        conflict(&mut world, "192.0.2.0");
        assert_eq!(world.message("web"), "192.0.2.0 from pool a", "case {index}");
    }
}

#[test]
fn address_that_clients_may_have_used_stays() {
    for earlier in [
        json!({"announcing": [{"address": "192.0.2.0"}]}),
        json!({"addressGroups": [{"protocol": "bgp", "addresses": "192.0.2.0"}]}),
        withheld("192.0.2.0", "PoolSilenced"),
        withheld("192.0.2.0", "NoAdvertisement"),
    ] {
        let mut world = with(&["192.0.2.0/29"], [service("web", 1)]);
        report(&mut world, earlier.clone());
        conflict(&mut world, "192.0.2.0");
        assert_eq!(world.addresses("web"), ["192.0.2.0"], "{earlier}");
    }
}

#[test]
fn address_of_a_foreign_host_is_allocated_last_even_after_a_restart() {
    let mut world = World::with(&[pool("a", &["192.0.2.0-2"]), pool("b", &["198.51.100.0"])]);
    world.put(service("web", 1));
    world.put(service("deleted", 2));
    world.run();
    conflict(&mut world, "192.0.2.0");
    assert_eq!(retained(&world, "a"), [format!("192.0.2.0 Host/{MAC}")]);
    world.remove("deleted");
    world.restart();
    for (name, created) in [("b", 3), ("c", 4), ("d", 5)] {
        world.put(service(name, created));
    }
    world.run();
    assert_eq!(["b", "c", "d"].map(|name| world.addresses(name).concat()), ["192.0.2.1", "198.51.100.0", "192.0.2.0"]);
}

#[test]
fn service_keeps_the_address_until_one_without_a_foreign_host_is_free() {
    let mut world = with(&["192.0.2.0-1"], [service("web", 1)]);
    conflict(&mut world, "192.0.2.0");
    conflict(&mut world, "192.0.2.1");
    assert_eq!(
        world.message("web"),
        "192.0.2.1 from pool a; it would leave an address that another host uses, but no IPv4 address: pool a has no \
         free address"
    );
    world.commit(&[pool("a", &["192.0.2.0-2"])]);
    assert_eq!(world.message("web"), "192.0.2.2 from pool a");
}

#[test]
fn service_stops_waiting_for_a_replacement_once_its_address_is_announced() {
    let mut world = with(&["192.0.2.0"], [service("web", 1)]);
    conflict(&mut world, "192.0.2.0");
    report(&mut world, json!({"announcing": [{"address": "192.0.2.0"}]}));
    assert_eq!(world.message("web"), "192.0.2.0 from pool a");
    world.commit(&[pool("a", &["192.0.2.0-2"])]);
    assert_eq!(world.addresses("web"), ["192.0.2.0"]);
}

#[test]
fn dual_stack_service_replaces_only_the_address_in_use() {
    let mut world = with(&["192.0.2.0/29", "2001:db8::/126"], [dual("web", 1, FamilyPolicy::RequireDualStack)]);
    conflict(&mut world, "2001:db8::");
    assert_eq!(world.addresses("web"), ["2001:db8::1", "192.0.2.0"]);
}

#[test]
fn partners_move_together_unless_one_requests_the_address() {
    for (request, wanted) in [(None, "192.0.2.1"), (Some("192.0.2.0".to_owned()), "192.0.2.0")] {
        let mut world = with(&["192.0.2.0/29"], [sharing("tcp", 1, "k", &[tcp(53)])]);
        world.put(ServiceFacts { load_balancer_ip: request, ..sharing("udp", 2, "k", &[udp(53)]) });
        world.run();
        conflict(&mut world, "192.0.2.0");
        assert_eq!([world.addresses("tcp"), world.addresses("udp")], [[wanted], [wanted]]);
    }
}

#[test]
fn replacement_fits_a_quota_of_one() {
    let mut world = World::with(&[allocating(pool("a", &["192.0.2.0/29"]), r#"{"quota": 1}"#)]);
    world.put(service("web", 1));
    world.run();
    conflict(&mut world, "192.0.2.0");
    assert_eq!(world.addresses("web"), ["192.0.2.1"]);
}

fn stored(world: &World) -> String {
    world.facts("web").status.allocated_message.unwrap()
}

fn probed_for_routes(reason: &str) -> Value {
    json!({"addressGroups": [{"protocol": "bgp", "addresses": "192.0.2.0", "reason": reason, "message": MAC}]})
}

fn routed(web: ServiceFacts) -> World {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.content.bgp_peers.push(Accepted { name: "router".into(), ..Accepted::default() });
    world.content.bgp_advertisements.push(AcceptedBGPAdvertisement { pools: vec!["a".into()], ..Default::default() });
    world.configure();
    world.put(web);
    world.run();
    world
}

#[test]
fn trial_and_its_count_of_replacements_survive_every_change_of_leader() {
    let mut world = with(&["192.0.2.0/29"], [service("web", 1)]);
    for (used, next) in [(0, 1), (1, 2), (2, 3), (3, 3)] {
        world.restart();
        world.run();
        conflict(&mut world, &format!("192.0.2.{used}"));
        assert_eq!(
            stored(&world),
            format!("192.0.2.{next} from pool a; 192.0.2.{next} is tentative, on trial {}", next + 1)
        );
    }
}

#[test]
fn routed_address_is_tentative_until_a_live_node_has_probed_for_it_without_a_reply() {
    for passed in [json!({"announcing": [{"address": "192.0.2.0"}]}), probed_for_routes("ProbePassed")] {
        let mut world = routed(asking("web", 1, "192.0.2.0"));
        for waiting in ["NoEndpoints", "NoAdvertisement", "PoolSilenced", "Tentative", "AddressInUse"] {
            report(&mut world, probed_for_routes(waiting));
            world.restart();
            world.run();
            assert_eq!(stored(&world), "192.0.2.0 from pool a; 192.0.2.0 is tentative", "{waiting}");
        }
        report(&mut world, passed);
        assert_eq!(stored(&world), "192.0.2.0 from pool a");
    }
}

#[test]
fn reply_to_one_prober_counts_although_the_other_got_none() {
    let mut world = routed(service("web", 1));
    let [a, b]: [SpeakerStatus; 2] =
        ["ProbePassed", "AddressInUse"].map(|reason| serde_json::from_value(probed_for_routes(reason)).unwrap());
    world.allocator.handle_reports(&Announcements::of([("a", &a), ("b", &b)]), None);
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.1"]);
}

#[test]
fn adopted_address_becomes_tentative_when_a_foreign_host_answers_and_no_node_announces_it() {
    let mut world = routed(shows(service("web", 1), "192.0.2.0", "metallb"));
    assert_eq!(stored(&world), "192.0.2.0 from pool a");
    conflict(&mut world, "192.0.2.0");
    assert_eq!(stored(&world), "192.0.2.0 from pool a; 192.0.2.0 is tentative");
}

#[test]
fn routers_pause_makes_no_address_tentative_that_had_routes_despite_a_conflict() {
    let mut world = routed(shows(service("web", 1), "192.0.2.0", "metallb"));
    let mut status = withheld("192.0.2.0", "AddressInUse");
    status["addressGroups"] = probed_for_routes("NoSession")["addressGroups"].take();
    report(&mut world, status);
    assert_eq!(stored(&world), "192.0.2.0 from pool a");
}

#[test]
fn end_of_a_trial_causes_no_write_unless_routes_wait_for_it() {
    let mut world = with(&["192.0.2.0/29"], [service("web", 1)]);
    report(&mut world, json!({"announcing": [{"address": "192.0.2.0"}]}));
    assert_eq!((world.writes("web"), world.allocator.tentative(&key("web"))), (1, Vec::new()));
}
