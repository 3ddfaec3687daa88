//! Multicast groups, the ARP filter, and the order in which frames and plans are read.

use speaker_core::testing::{announces, asks};

use super::*;

const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0x100);

#[tokio::test(start_paused = true)]
async fn an_ipv6_address_is_announced_and_answered_and_its_group_is_joined() {
    let mut world = World::start();
    world.want(&["2001:db8::100"]);
    assert_eq!(world.sent().await, announces(US, addr("2001:db8::100")));
    assert_eq!(world.groups(), [ALL_NODES, GROUP]);
    world.hear(asks(CLIENT, addr("2001:db8::100")));
    assert_eq!(world.answered().await[54], 136);
}

#[tokio::test(start_paused = true)]
async fn group_of_a_released_address_is_left_with_a_much_later_join() {
    let mut world = World::start();
    world.want(&["192.0.2.100", "2001:db8::100"]);
    world.settle().await;
    world.want(&["192.0.2.100"]);
    world.settle().await;
    assert_eq!(world.groups(), [ALL_NODES, GROUP]);
    time::advance(Duration::from_hours(1)).await;
    world.want(&["192.0.2.100", "2001:db8::101"]);
    world.settle().await;
    assert_eq!(world.groups(), [ALL_NODES, Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0x101)]);
}

#[tokio::test(start_paused = true)]
async fn a_new_socket_joins_the_groups_again() {
    let mut world = World::start();
    world.want(&["2001:db8::100"]);
    world.settle().await;
    world.break_socket();
    time::sleep(REOPEN * 2).await;
    assert_eq!(world.opened.load(Ordering::Relaxed), 2);
    assert_eq!(world.groups(), [ALL_NODES, GROUP]);
    world.drain_sent();
    world.hear(asks(CLIENT, addr("2001:db8::100")));
    world.answered().await;
}

#[tokio::test(start_paused = true)]
async fn socket_that_cannot_join_a_group_is_reopened() {
    let mut world = World::start_with(Script { reject_joins: 2, ..Script::default() });
    world.want(&["2001:db8::100"]);
    world.applied().await;
    time::sleep(REOPEN * 3).await;
    assert_eq!(world.opened.load(Ordering::Relaxed), 3);
    assert_eq!(world.groups(), [ALL_NODES, GROUP]);
    assert_eq!(world.sent().await, announces(US, addr("2001:db8::100")));
}

#[tokio::test(start_paused = true)]
async fn arp_filter_covers_answered_probed_and_handed_over_addresses() {
    let mut world = World { take: Take::IfSilent, ..World::start() };
    let filtered = |world: &World| world.filtered.lock().unwrap().iter().map(ToString::to_string).collect::<Vec<_>>();
    world.want(&["192.0.2.100", "2001:db8::100"]);
    let _first_probe = world.sent().await;
    assert_eq!(filtered(&world), ["192.0.2.100"]);
    time::sleep(Duration::from_secs(1)).await;
    world.plan(&["192.0.2.7"], &["192.0.2.100"], false);
    world.settle().await;
    assert_eq!(filtered(&world), ["192.0.2.7", "192.0.2.100"]);
    world.break_socket();
    time::sleep(REOPEN * 2).await;
    assert_eq!(filtered(&world), ["192.0.2.7", "192.0.2.100"], "a reopened socket gets the filter too");
}

/// `select!` picks at random between a pending frame and a pending plan.
#[tokio::test(start_paused = true)]
async fn announcement_queued_before_a_takeover_does_not_cause_a_yield() {
    for _ in 0..32 {
        let mut world = World::start();
        world.want(&["192.0.2.7"]);
        world.settle().await;
        world.hear(announcement(MEMBER, "192.0.2.100"));
        world.want(&["192.0.2.7", "192.0.2.100"]);
        world.settle().await;
        assert_eq!(world.events.try_recv().ok(), None);
        world.hear(request("192.0.2.100"));
        world.answered().await;
    }
}

impl World {
    fn groups(&self) -> Vec<Ipv6Addr> {
        self.groups.lock().unwrap().iter().copied().collect()
    }
}
