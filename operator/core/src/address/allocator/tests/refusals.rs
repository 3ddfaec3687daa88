//! Every waiting reason, with its message.

use super::*;

fn asks(address: &str) -> ServiceFacts {
    ServiceFacts { load_balancer_ip: Some(address.to_owned()), ..service("asks", 9) }
}

fn named(pool: &str) -> ServiceFacts {
    annotated(service("asks", 9), "lbstack.dev/address-pool", pool)
}

fn refused(pools: &[AcceptedPool], facts: ServiceFacts) -> (WaitingReason, String) {
    let mut world = World::with(pools);
    world.put(service("holder", 1));
    world.put(facts);
    world.run();
    (world.waits("asks").expect("it should wait"), world.message("asks"))
}

#[test]
fn an_address_that_another_service_holds_is_refused_naming_it_and_given_once_it_is_gone() {
    let mut world = World::with(&[pool("a", &["10.8.0.7"])]);
    world.put(service("holder", 1));
    world.run();
    world.put(asks("10.8.0.7"));
    world.run();
    assert_eq!(world.waits("asks"), Some(WaitingReason::AddressHeld));
    let no_consent = "10.8.0.7 is held by default/holder; both need the annotation allow-shared-ip to share it";
    assert_eq!(world.message("asks"), no_consent);
    world.remove("holder");
    world.run();
    assert_eq!(world.addresses("asks"), ["10.8.0.7"]);
}

#[test]
fn an_address_that_no_pool_has_is_refused_and_given_once_a_pool_has_it() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(asks("10.8.0.7"));
    world.run();
    assert_eq!(world.waits("asks"), Some(WaitingReason::AddressNotInPool));
    assert_eq!(world.message("asks"), "10.8.0.7 is in no pool");
    world.content.pools.push(pool("b", &["10.8.0.0/24"]));
    world.configure();
    world.run();
    assert_eq!(world.addresses("asks"), ["10.8.0.7"]);
}

#[test]
fn a_blocked_address_is_refused_with_its_blocker_and_allocated_once_unblocked() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/24"])]);
    let blockers = [
        (
            Blocker::Node("n1".into()),
            "192.0.2.7 is an address of node n1, which needs allowNodeAddresses: true in its pool",
        ),
        (Blocker::ExternalIp(key("x")), "192.0.2.7 is an external IP of default/x"),
        (Blocker::Status(key("x")), "192.0.2.7 is in the status of default/x but was not allocated by lbstack"),
        (
            Blocker::Subnet { node: "n1".into(), network: "192.0.2.0/29".parse().unwrap() },
            "192.0.2.7 is the network or broadcast address of 192.0.2.0/29, which node n1 is on",
        ),
    ];
    for (blocker, message) in blockers {
        world.allocator.block(blocker.clone(), [ip("192.0.2.7")].into());
        world.put(asks("192.0.2.7"));
        world.run();
        assert_eq!(world.waits("asks"), Some(WaitingReason::AddressBlocked));
        assert_eq!(world.message("asks"), message);
        world.allocator.unblock(|present| *present == blocker);
        world.run();
        assert_eq!(world.addresses("asks"), ["192.0.2.7"]);
        world.remove("asks");
    }
}

#[test]
fn exhausted_missing_and_paused_pools_have_their_own_reasons() {
    let full = [pool("a", &["192.0.2.0/32"])];
    let no_v4 = "no IPv4 address: pool a has no free address";
    assert_eq!(refused(&full, service("asks", 9)), (WaitingReason::NoFreeAddress, no_v4.to_owned()));
    let exhausted = (WaitingReason::PoolExhausted, "pool a has no free IPv4 address".to_owned());
    assert_eq!(refused(&full, named("a")), exhausted);
    assert_eq!(refused(&full, named("b")), (WaitingReason::PoolNotFound, "there is no pool b".to_owned()));
    let mut paused = pool("a", &["192.0.2.0/30"]);
    paused.spec.paused = Some(true);
    for facts in [service("asks", 9), named("a"), asks("192.0.2.1")] {
        assert_eq!(refused(&[paused.clone()], facts).0, WaitingReason::PoolPaused);
    }
}

#[test]
fn the_most_temporary_reason_is_reported_and_every_pool_is_named() {
    let mut manual = pool("a-manual", &["192.0.2.8/30"]);
    manual.spec.auto_assign = Some(false);
    let mut pinned = pool("z-pinned", &["192.0.2.4/30"]);
    pinned.spec.service_allocation = serde_json::from_str(r#"{"namespaces":["other"]}"#).unwrap();
    let (reason, message) = refused(&[manual, pinned, pool("full", &["192.0.2.0/32"])], service("asks", 9));
    assert_eq!(reason, WaitingReason::NoFreeAddress);
    assert_eq!(
        message,
        "no IPv4 address: pool full has no free address, pool z-pinned does not serve this Service (serviceAllocation), \
         pool a-manual has autoAssign: false and must be named by the Service"
    );
}

#[test]
fn a_family_that_no_pool_has_is_reported_also_for_a_requested_pool() {
    let v4 = [pool("a", &["192.0.2.0/30"])];
    let v6 = |facts: ServiceFacts| ServiceFacts { families: vec![Family::V6], ..facts };
    let any = refused(&v4, v6(service("asks", 9)));
    assert_eq!(any, (WaitingReason::NoPoolOfFamily, "no pool has IPv6 addresses".to_owned()));
    let named = refused(&v4, v6(named("a")));
    assert_eq!(named, (WaitingReason::NoPoolOfFamily, "pool a has no IPv6 addresses".to_owned()));
}

#[test]
fn a_pool_that_is_being_drained_takes_nobody_and_is_no_unknown_name() {
    let mut remains = pool("a", &[]);
    remains.draining = vec!["192.0.2.5".into()];
    assert_eq!(refused(&[remains.clone()], named("a")).0, WaitingReason::PoolDraining);
    assert_eq!(refused(&[remains], asks("192.0.2.5")).0, WaitingReason::PoolDraining);
}

#[test]
fn an_address_that_its_pool_leaves_out_is_in_no_pool() {
    let mut leaving_out = pool("a", &["192.0.2.0/24"]);
    leaving_out.spec.exclude = vec!["192.0.2.1".into()];
    leaving_out.spec.avoid_buggy_ips = Some(true);
    for address in ["192.0.2.1", "192.0.2.0", "192.0.2.255"] {
        let (reason, message) = refused(&[leaving_out.clone()], asks(address));
        assert_eq!(reason, WaitingReason::AddressNotInPool);
        assert_eq!(message, format!("{address} is excluded from pool a (exclude, avoidBuggyIPs)"));
    }
}

#[test]
fn an_address_and_a_pool_that_do_not_agree_are_no_request() {
    let pools = [pool("a", &["192.0.2.0/30"]), pool("b", &["192.0.2.4/30"])];
    let facts = annotated(asks("192.0.2.5"), "lbstack.dev/address-pool", "a");
    let (reason, message) = refused(&pools, facts);
    assert_eq!(reason, WaitingReason::InvalidRequest);
    assert_eq!(message, "asks for 192.0.2.5 and for pool a, but 192.0.2.5 is in pool b; remove one of them");
}

#[test]
fn without_a_configuration_nothing_is_allocated_and_nobody_loses_anything() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(service("holder", 1));
    world.run();
    world.allocator.configure(&Configuration::default());
    world.put(service("asks", 2));
    world.run();
    assert_eq!(world.addresses("holder"), ["192.0.2.0"]);
    assert_eq!(world.waits("asks"), Some(WaitingReason::NoConfiguration));
    let writes = world.writes("holder");
    world.number = 0;
    world.restart();
    world.run();
    assert_eq!(world.addresses("holder"), ["192.0.2.0"]);
    assert_eq!(world.writes("holder"), writes);
}

#[test]
fn another_writer_that_overwrites_three_times_in_a_minute_wins_and_is_named() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(service("fought-over", 1));
    world.run();
    let overwrite = |world: &mut World| {
        world.now += Duration::from_secs(10);
        world.edit("fought-over", |facts| {
            facts.status.addresses = vec![ip("203.0.113.1")];
            facts.status.writer = Some("other-lb".into());
        });
        world.run();
    };
    for _ in 0..2 {
        overwrite(&mut world);
        assert_eq!(world.addresses("fought-over"), ["192.0.2.0"]);
    }
    overwrite(&mut world);
    assert_eq!(world.addresses("fought-over"), ["203.0.113.1"]);
    assert_eq!(world.waits("fought-over"), Some(WaitingReason::AnotherController));
    assert!(world.message("fought-over").starts_with("field manager other-lb keeps overwriting the address"));
    world.put(ServiceFacts { load_balancer_ip: Some("192.0.2.0".into()), ..service("other", 2) });
    world.run();
    assert_eq!(world.waits("other"), Some(WaitingReason::AddressHeld), "what was given is still held");
    world.edit("fought-over", |facts| {
        facts.annotations.insert("lbstack.dev/address-pool".into(), "a".into());
    });
    world.run();
    assert_eq!(world.addresses("fought-over"), ["192.0.2.0"], "a new request is a new start");
}

#[test]
fn infrequent_overwrites_are_always_reverted() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(service("s", 1));
    world.run();
    for _ in 0..10 {
        world.now += Duration::from_secs(31);
        world.edit("s", |facts| {
            facts.status.addresses.clear();
            facts.status.writer = Some("kubectl-edit".into());
        });
        world.run();
        assert_eq!(world.addresses("s"), ["192.0.2.0"]);
    }
}

#[test]
fn full_pool_comes_first_among_more_pools_than_a_message_names() {
    let tenant = |number: u8| {
        let mut pool = pool(&format!("tenant-{number}"), &[&format!("198.51.100.{number}/32")]);
        pool.spec.service_allocation = serde_json::from_str(r#"{"namespaces":["other"]}"#).unwrap();
        pool
    };
    let pools: Vec<_> = (1..=8).map(tenant).chain([pool("web", &["192.0.2.0/32"])]).collect();
    let (_, message) = refused(&pools, service("asks", 9));
    assert!(message.starts_with("no IPv4 address: pool web has no free address, pool tenant-1 "), "{message}");
    assert!(message.ends_with(", and more pools"), "{message}");
}
