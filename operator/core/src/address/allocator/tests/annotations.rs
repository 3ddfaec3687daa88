//! The precedence of the three annotation prefixes and `loadBalancerIP`, and the reporting of conflicts.

use super::*;

/// A Service with these annotations.
fn asks(name: &str, annotations: &[(&str, &str)]) -> ServiceFacts {
    annotations.iter().fold(service(name, 1), |facts, (key, value)| annotated(facts, key, value))
}

fn world() -> World {
    World::with(&[pool("a", &["192.0.2.0/29"]), pool("b", &["192.0.2.8/29"])])
}

#[test]
fn ours_counts_then_metallbs_newer_prefix_then_its_older_one() {
    let (ours, newer, older) =
        ("lbstack.dev/address-pool", "metallb.io/address-pool", "metallb.universe.tf/address-pool");
    for (annotations, address) in [
        (vec![(ours, "b"), (newer, "a"), (older, "a")], "192.0.2.8"),
        (vec![(newer, "b"), (older, "a")], "192.0.2.8"),
        (vec![(older, "b")], "192.0.2.8"),
        (vec![(ours, ""), (newer, "b")], "192.0.2.0"),
    ] {
        let mut world = world();
        world.put(asks("web", &annotations));
        world.run();
        assert_eq!(world.addresses("web"), [address], "{annotations:?}");
    }
}

#[test]
fn the_same_order_holds_for_addresses_and_sharing_keys() {
    let mut world = world();
    world.put(asks(
        "explicit",
        &[("lbstack.dev/loadBalancerIPs", "192.0.2.5"), ("metallb.io/loadBalancerIPs", "192.0.2.6")],
    ));
    world.put(asks(
        "older",
        &[("metallb.universe.tf/loadBalancerIPs", "192.0.2.7"), ("metallb.io/loadBalancerIPs", "192.0.2.6")],
    ));
    world.put(asks("first", &[("lbstack.dev/allow-shared-ip", "k")]));
    world.put(asks("second", &[("lbstack.dev/allow-shared-ip", "k"), ("metallb.io/allow-shared-ip", "other")]));
    world.run();
    assert_eq!(world.addresses("explicit"), ["192.0.2.5"]);
    assert_eq!(world.addresses("older"), ["192.0.2.6"]);
    assert_eq!(
        (world.addresses("first"), world.addresses("second")),
        (vec!["192.0.2.0".into()], vec!["192.0.2.0".into()])
    );
}

#[test]
fn only_conflicting_annotations_are_reported_in_the_condition() {
    let mut world = world();
    world.put(asks("disagrees", &[("lbstack.dev/address-pool", "a"), ("metallb.io/address-pool", "b")]));
    world.put(asks("agrees", &[("lbstack.dev/address-pool", "a"), ("metallb.io/address-pool", " a ")]));
    world.run();
    assert_eq!(
        world.message("disagrees"),
        "192.0.2.1 from pool a; lbstack.dev/address-pool: \"a\" counts and metallb.io/address-pool: \"b\" does not; \
         remove one of them"
    );
    let reported = &world.allocations[&key("disagrees")].notes().disagreements;
    assert_eq!(reported.len(), 1, "the decision carries it, for the event");
    assert_eq!(world.message("agrees"), "192.0.2.0 from pool a");
    assert_eq!(world.allocations[&key("agrees")].notes().disagreements, [""; 0]);
    world.edit("disagrees", |facts| _ = facts.annotations.remove("metallb.io/address-pool"));
    world.run();
    assert_eq!(world.message("disagrees"), "192.0.2.1 from pool a", "reported until it is fixed");
}

#[test]
fn a_waiting_service_reports_conflicting_annotations_too() {
    let mut world = world();
    world.put(asks("web", &[("metallb.io/address-pool", "c"), ("metallb.universe.tf/address-pool", "a")]));
    world.run();
    assert_eq!(world.waits("web"), Some(WaitingReason::PoolNotFound));
    assert_eq!(world.allocations[&key("web")].notes().disagreements.len(), 1);
    assert_eq!(
        world.message("web"),
        "there is no pool c; metallb.io/address-pool: \"c\" counts and metallb.universe.tf/address-pool: \"a\" does \
         not; remove one of them"
    );
    assert_eq!(world.addresses("web"), [""; 0], "the one that counts is not replaced by the other");
}

#[test]
fn an_edit_of_an_annotation_that_does_not_count_moves_nobody() {
    let mut world = world();
    world.put(asks("web", &[("lbstack.dev/address-pool", "a"), ("metallb.io/address-pool", "a")]));
    world.run();
    for other in ["b", "does-not-exist"] {
        world.edit("web", |facts| _ = facts.annotations.insert("metallb.io/address-pool".into(), other.into()));
        world.run();
        assert_eq!(world.addresses("web"), ["192.0.2.0"]);
    }
    world.edit("web", |facts| _ = facts.annotations.remove("lbstack.dev/address-pool"));
    world.run();
    assert_eq!(world.waits("web"), Some(WaitingReason::PoolNotFound), "now it counts");
    assert_eq!(world.addresses("web"), ["192.0.2.0"]);
}

#[test]
fn load_balancer_ip_works_like_the_annotation_and_must_agree_with_it() {
    let both = |field: &str, annotation: &str| ServiceFacts {
        load_balancer_ip: Some(field.to_owned()),
        ..asks("web", &[("metallb.io/loadBalancerIPs", annotation)])
    };
    for (facts, address) in [
        (asking("web", 1, " 192.0.2.3, "), Some("192.0.2.3")),
        (asks("web", &[("lbstack.dev/loadBalancerIPs", ",192.0.2.3")]), Some("192.0.2.3")),
        (both("192.0.2.3", "192.0.2.3"), Some("192.0.2.3")),
        (both("", "192.0.2.3"), Some("192.0.2.3")),
        (both("192.0.2.3", "192.0.2.4"), None),
    ] {
        let mut world = world();
        world.put(facts.clone());
        world.run();
        assert_eq!(world.addresses("web"), address.into_iter().collect::<Vec<_>>(), "{facts:?}");
        let reason = address.is_none().then_some(WaitingReason::InvalidRequest);
        assert_eq!(world.waits("web"), reason, "{facts:?}");
    }
}

#[test]
fn an_explicit_address_and_the_pool_that_has_it_may_both_be_named() {
    let mut world = world();
    world.put(asks("web", &[("lbstack.dev/address-pool", "b"), ("metallb.io/loadBalancerIPs", "192.0.2.12")]));
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.12"]);
}
