//! A CIDR with host bits gives out nothing below the address that its author typed.

use super::*;
use crate::address::input::notation::{below_start, canonical};
use crds::ip_address_pool::Reservation;

fn typed(entry: &str) -> AcceptedPool {
    let pool = pool("a", &[entry]);
    AcceptedPool { spec: canonical(&pool.spec), below_start: below_start(&pool.spec), ..pool }
}

/// The total, assigned and available IPv4 addresses.
fn counters(world: &World) -> (i64, i64, i64) {
    let counters = &world.allocator.holdings().pools["a"];
    (counters.total_v4, counters.assigned_v4, counters.available_v4)
}

#[test]
fn allocation_begins_at_the_typed_address_and_ends_with_the_network() {
    let mut world = World::with(&[typed("192.0.2.207/28, 2001:db8::100/64")]);
    assert_eq!(counters(&world), (1, 0, 1));
    world.put(dual("first", 1, FamilyPolicy::RequireDualStack));
    world.put(service("second", 2));
    world.run();
    assert_eq!(world.addresses("first"), ["2001:db8::100", "192.0.2.207"]);
    assert_eq!(world.waits("second"), Some(WaitingReason::NoFreeAddress));
}

#[test]
fn address_below_the_start_may_be_held_requested_or_reserved() {
    for on_removal in [OnRemoval::Drain, OnRemoval::Renumber, OnRemoval::Release] {
        let mut pool = typed("192.0.2.200/28");
        pool.spec.reservations =
            vec![Reservation { service: "default/reserved".into(), addresses: vec!["192.0.2.194".into()] }];
        let mut world = World::with(&[pool]);
        world.content.on_removal = on_removal;
        world.configure();
        world.put(shows(service("held", 1), "192.0.2.192", OPERATOR_STATUS));
        world.put(asking("requested", 2, "192.0.2.193"));
        world.put(service("reserved", 3));
        world.run();
        let addresses = ["held", "requested", "reserved"].map(|name| world.addresses(name).concat());
        assert_eq!(addresses, ["192.0.2.192", "192.0.2.193", "192.0.2.194"]);
        assert_eq!(world.message("held"), "192.0.2.192 from pool a");
        assert_eq!(counters(&world), (11, 3, 8));
    }
}

#[test]
fn retained_address_below_the_start_returns_only_to_its_service() {
    let mut world = World::with(&[typed("192.0.2.207/28")]);
    world.put(shows(service("old", 1), "192.0.2.192", OPERATOR_STATUS));
    world.put(service("filler", 2));
    world.run();
    world.remove("old");
    world.put(service("other", 3));
    world.run();
    assert_eq!(world.waits("other"), Some(WaitingReason::NoFreeAddress));
    assert_eq!(counters(&world), (1, 1, 0));

    world.restart();
    world.put(service("old", 4));
    world.run();
    assert_eq!(world.addresses("old"), ["192.0.2.192"]);
}

#[test]
fn address_below_the_start_is_not_free_after_a_block_ends() {
    let mut world = World::with(&[typed("192.0.2.200/28")]);
    world.block(Blocker::Gateway("n".into()), &[ip("192.0.2.193")]);
    world.block(Blocker::Gateway("n".into()), &[]);
    world.put(service("web", 1));
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.200"]);
}
