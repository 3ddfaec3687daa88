//! Addresses that are probed before they are taken.

use super::*;

#[tokio::test(start_paused = true)]
async fn member_reply_to_a_probe_is_reported_to_the_announcer() {
    let mut world = World { take: Take::IfSilent, ..World::start() };
    world.want(&["192.0.2.100"]);
    world.settle().await;
    world.hear(arp(2, (MEMBER, "192.0.2.100"), "0.0.0.0"));
    let (_, event) = world.events.recv().await.unwrap();
    assert_eq!(event, Output::Heard { address: addr("192.0.2.100"), from: MEMBER });
    world.hear(announcement(MEMBER, "192.0.2.7"));
    world.settle().await;
    assert!(world.events.try_recv().is_err(), "addresses that are not probed are not reported");
}

#[tokio::test(start_paused = true)]
async fn member_reply_after_a_yield_is_reported_to_the_announcer() {
    let mut world = World::start();
    world.want(&["192.0.2.100"]);
    world.settle().await;
    world.hear(announcement(MEMBER, "192.0.2.100"));
    world.hear(arp(2, (MEMBER, "192.0.2.100"), "0.0.0.0"));
    world.settle().await;
    let events: Vec<_> = iter::from_fn(|| Some(world.events.try_recv().ok()?.1)).collect();
    let address = addr("192.0.2.100");
    assert_eq!(events, [Output::Yielded { address, to: MEMBER }, Output::Heard { address, from: MEMBER }]);
}
