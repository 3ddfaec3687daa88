//! Addresses that move between the interfaces of one node.

use speaker_core::view::KubeProxy;

use super::*;

/// How the second interface takes the address after the first has lost its carrier. If the two are on different
/// segments, the first also loses its own IP address; otherwise no other interface would be allowed to answer.
async fn taken_on(second: &str) -> Option<Take> {
    let mut world = World::start();
    let first = link(1);
    let second = Link { name: "eth1".to_owned(), index: 3, addresses: vec![second.parse().unwrap()], ..link(9) };
    let is_one_segment = second.addresses[0].trunc() == first.addresses[0].trunc();
    let lost = Link {
        carrier: false,
        addresses: first.addresses.iter().copied().filter(|_| is_one_segment).collect(),
        ..first.clone()
    };
    let address: IpAddr = "192.0.2.100".parse().unwrap();
    let take = |plan: &Plan, on: &str| plan.interfaces[&InterfaceName::from(on)].wanted.answer.get(&address).copied();
    world.links.send_replace([first.clone(), second.clone()].into());
    world.see(published(&[first, second.clone()]));
    assert_eq!(take(&*world.plan().await, "eth0"), Some(Take::IfSilent));
    world.event(Output::Taken { address }).await;
    while !world.decision().announcements.addresses.contains_key(&address) {
        world.decisions.changed().await.unwrap();
    }
    world.links.send_replace([lost.clone(), second.clone()].into());
    if !is_one_segment {
        world.see(published(&[lost, second]));
    }
    take(&*world.plan().await, "eth1")
}

/// The snapshot after this node has published these links.
fn published(links: &[Link]) -> Snapshot {
    let mut held = service("s", "192.0.2.100");
    held.in_use = true;
    let mut seen = Snapshot { services: [held].into_iter().collect(), ..snapshot(&["a"]) };
    let published = Arc::make_mut(&mut seen.speakers).get_mut(&NodeName::from("a")).unwrap();
    let record = Arc::make_mut(Arc::make_mut(published).record.as_mut().unwrap());
    (record.interfaces, record.kube_proxy) = (links.iter().map(observe::interface).collect(), KubeProxy::Healthy);
    seen
}

#[tokio::test(start_paused = true)]
async fn address_moves_within_a_segment_without_a_probe() {
    assert_eq!(taken_on("192.0.2.9/24").await, Some(Take::AtOnce));
}

#[tokio::test(start_paused = true)]
async fn address_that_moves_to_another_segment_is_probed_again() {
    assert_eq!(taken_on("198.51.100.9/24").await, Some(Take::IfSilent));
}

/// Shows node `a` a cluster in which `b` is on the address's subnet. Returns whether `a` reports a lost interface.
async fn reports_loss(world: &mut World, is_on_subnet: bool, is_b_alive: bool) -> bool {
    let elsewhere = Link {
        addresses: vec!["198.51.100.9/24".parse().unwrap()],
        subnets: vec!["198.51.100.0/24".parse().unwrap()],
        ..link(1)
    };
    let own = if is_on_subnet { link(1) } else { elsewhere };
    let mut seen =
        Snapshot { endpoints: [endpoint("a", "a-1", true), endpoint("b", "b-1", is_b_alive)].into(), ..two_nodes() };
    Arc::make_mut(&mut seen.speakers).insert("a".into(), Arc::new(crate::testing::published(record_of(&own))));
    world.links.send_replace([own].into());
    world.see(seen);
    time::sleep(Duration::from_secs(5)).await;
    world.decision().lost_interface_for.is_some()
}

#[tokio::test(start_paused = true)]
async fn node_that_never_had_the_subnet_neither_stands_in_nor_reports_a_lost_interface() {
    let mut world = World::start();
    for is_b_alive in [true, false, true] {
        assert!(!reports_loss(&mut world, false, is_b_alive).await);
        assert_eq!(world.decision().announcements.announced().count(), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn lost_interface_is_reported_through_an_outage_and_until_it_is_back() {
    let mut world = World::start();
    for (is_on_subnet, is_b_alive) in [(true, true), (false, true), (false, false), (false, true), (true, true)] {
        assert_eq!(reports_loss(&mut world, is_on_subnet, is_b_alive).await, !is_on_subnet);
    }
}

#[tokio::test(start_paused = true)]
async fn last_node_of_a_subnet_reports_its_loss_although_the_default_route_answers() {
    let mut world = World::start();
    for (name, address, is_lost) in
        [("eth0", "192.0.2.9/24", false), ("eth1", "198.51.100.9/24", true), ("eth0", "192.0.2.9/24", false)]
    {
        let address: ipnet::IpNet = address.parse().unwrap();
        let (name, addresses, subnets) = (name.to_owned(), vec![address], vec![address.trunc()]);
        let own = Link { name, addresses, subnets, default_route: true, ..link(1) };
        let mut seen = Snapshot { services: two_nodes().services, ..snapshot(&["a"]) };
        Arc::make_mut(&mut seen.speakers).insert("a".into(), Arc::new(crate::testing::published(record_of(&own))));
        world.links.send_replace([own].into());
        world.see(seen);
        time::sleep(Duration::from_secs(5)).await;

        assert_eq!(world.decision().announcements.announced().count(), 10);
        assert_eq!(world.decision().lost_interface_for.is_some(), is_lost);
    }
}
