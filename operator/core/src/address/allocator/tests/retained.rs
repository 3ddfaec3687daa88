//! Released addresses are retained: the same namespace and name gets them first, and other Services last.

use super::*;
use crate::address::registry::ledger::PER_POOL;

/// The retained addresses of a pool with their last holders, oldest first.
pub(super) fn retained(world: &World, pool: &str) -> Vec<String> {
    let written = world.allocator.ledger().write().remove(pool).unwrap_or_default();
    let for_whom = |line: &str| line.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
    written.lines().map(for_whom).collect()
}

/// Deletes Services one after the other.
fn delete(world: &mut World, names: &[&str]) {
    for name in names {
        world.remove(name);
        world.run();
    }
}

/// Creates the Services one after the other and returns their addresses.
fn create(world: &mut World, names: &[&str]) -> Vec<String> {
    let mut got = Vec::new();
    for name in names {
        world.put(service(name, 50));
        world.run();
        got.extend(world.addresses(name));
    }
    got
}

#[test]
fn a_recreated_service_gets_its_address_back() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    assert_eq!(create(&mut world, &["s0", "s1", "s2"]), ["192.0.2.0", "192.0.2.1", "192.0.2.2"]);
    delete(&mut world, &["s0", "s1"]);
    assert_eq!(retained(&world, "a"), ["192.0.2.0 default/s0", "192.0.2.1 default/s1"]);
    assert_eq!(create(&mut world, &["other", "s1", "s0"]), ["192.0.2.3", "192.0.2.1", "192.0.2.0"]);
    assert_eq!(retained(&world, "a"), [""; 0], "what is held rests no more");
}

#[test]
fn the_same_name_in_another_namespace_is_another_service() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    assert_eq!(create(&mut world, &["blue/web"]), ["192.0.2.0"]);
    delete(&mut world, &["blue/web"]);
    assert_eq!(create(&mut world, &["green/web", "blue/web"]), ["192.0.2.1", "192.0.2.0"]);
}

#[test]
fn other_services_get_retained_addresses_last_and_the_oldest_first() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    create(&mut world, &["s0", "s1", "s2"]);
    delete(&mut world, &["s1", "s2", "s0"]);
    let got = create(&mut world, &["new-1", "new-2", "new-3", "new-4"]);
    assert_eq!(got, ["192.0.2.3", "192.0.2.1", "192.0.2.2", "192.0.2.0"]);
}

#[test]
fn retained_addresses_are_available_and_counted_separately() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    create(&mut world, &["s0", "s1"]);
    delete(&mut world, &["s0"]);
    let counters = world.allocator.holdings().pools["a"];
    assert_eq!((counters.assigned_v4, counters.available_v4, counters.resting), (1, 3, 1));
    world.put(asking("thief", 9, "192.0.2.0"));
    world.run();
    assert_eq!(world.addresses("thief"), ["192.0.2.0"], "who asks for it by address may have it");
    assert_eq!(create(&mut world, &["s0"]), ["192.0.2.2"]);
}

#[test]
fn each_pool_retains_1024_addresses_and_drops_the_oldest_first() {
    assert_eq!(PER_POOL, 1_024);
    let mut world = World::with(&[pool("a", &["10.0.0.0/21"]), pool("b", &["10.1.0.0/24"])]);
    let names: Vec<String> = (0..=PER_POOL).map(|number| format!("s{number:04}")).collect();
    names.iter().for_each(|name| world.put(service(name, 1)));
    world.put(of_pool("of-b", 0, "b"));
    world.run();
    delete(&mut world, &["of-b"]);
    names.iter().for_each(|name| world.remove(name));
    world.run();
    assert_eq!((retained(&world, "a").len(), retained(&world, "b").len()), (PER_POOL, 1));
    assert_eq!(retained(&world, "a")[0], "10.0.0.1 default/s0001");
    assert_eq!(world.allocator.holdings().pools["a"].available_v4, 2_048);
    assert_eq!(create(&mut world, &["new-1", "new-2"]), ["10.0.0.0", "10.0.4.1"], "forgotten is as good as never used");
    assert_eq!(create(&mut world, &["s0000", "s0001"]), ["10.0.4.2", "10.0.0.1"]);
}

#[test]
fn retained_addresses_keep_their_order_across_a_restart() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    create(&mut world, &["s0", "s1", "s2"]);
    delete(&mut world, &["s2", "s0", "s1"]);
    world.restart();
    world.run();
    assert_eq!(retained(&world, "a"), ["192.0.2.2 default/s2", "192.0.2.0 default/s0", "192.0.2.1 default/s1"]);
    assert_eq!(create(&mut world, &["s0", "new-1", "new-2"]), ["192.0.2.0", "192.0.2.3", "192.0.2.2"]);
    world.restart();
    world.run();
    assert_eq!(create(&mut world, &["s1"]), ["192.0.2.1"]);
}

#[test]
fn a_ledger_that_names_what_is_held_meanwhile_takes_nothing_from_its_holder() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    create(&mut world, &["holder"]);
    let text = BTreeMap::from([("a".to_owned(), "192.0.2.0 default/former\n192.0.2.1 default/former\n".to_owned())]);
    world.allocator.remember(Ledger::read(&text).0);
    assert_eq!(retained(&world, "a"), ["192.0.2.1 default/former"]);
    assert_eq!(create(&mut world, &["former"]), ["192.0.2.1"]);
    assert_eq!(world.addresses("holder"), ["192.0.2.0"]);
}

#[test]
fn a_shared_address_is_retained_for_its_last_holder_only() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(sharing("first", 1, "k", &[tcp(80)]));
    world.put(sharing("last", 2, "k", &[tcp(443)]));
    world.run();
    delete(&mut world, &["first"]);
    assert_eq!(retained(&world, "a"), [""; 0]);
    delete(&mut world, &["last"]);
    assert_eq!(retained(&world, "a"), ["192.0.2.0 default/last"]);
    assert_eq!(create(&mut world, &["first", "last"]), ["192.0.2.1", "192.0.2.0"]);
}

#[test]
fn a_retained_address_comes_before_a_shared_one_also_in_a_requested_pool() {
    let unnamed: fn(ServiceFacts) -> ServiceFacts = |facts| facts;
    let named: fn(ServiceFacts) -> ServiceFacts = |facts| annotated(facts, "lbstack.dev/address-pool", "a");
    for of_pool in [unnamed, named] {
        let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
        world.put(sharing("partner", 1, "k", &[tcp(443)]));
        world.put(of_pool(asking("web", 2, "192.0.2.5")));
        world.run();
        delete(&mut world, &["web"]);
        world.put(of_pool(sharing("web", 3, "k", &[tcp(80)])));
        world.put(of_pool(sharing("mail", 4, "k", &[tcp(25)])));
        world.run();
        assert_eq!(world.addresses("web"), ["192.0.2.5"]);
        assert_eq!(world.addresses("mail"), ["192.0.2.0"]);
    }
}

#[test]
fn an_address_released_by_a_change_of_type_or_request_is_retained() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    create(&mut world, &["typed", "asks"]);
    world.edit("typed", |facts| facts.load_balancer = false);
    world.edit("asks", |facts| facts.load_balancer_ip = Some("192.0.2.7".into()));
    world.run();
    let mut resting = retained(&world, "a");
    resting.sort();
    assert_eq!(resting, ["192.0.2.0 default/typed", "192.0.2.1 default/asks"]);
    assert_eq!(create(&mut world, &["other"]), ["192.0.2.2"]);
    world.edit("typed", |facts| facts.load_balancer = true);
    world.edit("asks", |facts| facts.load_balancer_ip = None);
    world.run();
    assert_eq!(world.addresses("typed"), ["192.0.2.0"]);
    assert_eq!(world.addresses("asks"), ["192.0.2.7"], "who holds an address is not moved back");
}

#[test]
fn a_service_that_moves_to_another_pool_and_back_gets_its_old_addresses() {
    let mut manual = pool("b", &["192.0.2.8/29"]);
    manual.spec.auto_assign = Some(false);
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"]), manual]);
    world.put(of_pool("first-of-b", 1, "b"));
    world.put(of_pool("web", 2, "b"));
    world.put(service("first-of-a", 3));
    world.run();
    let move_to = |world: &mut World, pool: &str| {
        world.edit("web", |facts| _ = facts.annotations.insert("lbstack.dev/address-pool".into(), pool.into()));
        world.run();
        world.addresses("web")
    };
    assert_eq!(world.addresses("web"), ["192.0.2.9"]);
    assert_eq!(move_to(&mut world, "a"), ["192.0.2.1"]);
    delete(&mut world, &["first-of-a", "first-of-b"]);
    assert_eq!(move_to(&mut world, "b"), ["192.0.2.9"], "also of a pool that must be named");
    assert_eq!(move_to(&mut world, "a"), ["192.0.2.1"]);
    delete(&mut world, &["web"]);
    assert_eq!(create(&mut world, &["web"]), ["192.0.2.1"], "a pool that must be named gives nothing unnamed");
}

#[test]
fn its_own_address_is_given_back_although_an_earlier_pool_has_free_ones() {
    let mut world = World::with(&[pool("b", &["192.0.2.8/29"])]);
    create(&mut world, &["web"]);
    delete(&mut world, &["web"]);
    world.commit(&[pool("a", &["192.0.2.0/29"]), pool("b", &["192.0.2.8/29"])]);
    assert_eq!(create(&mut world, &["other", "web"]), ["192.0.2.0", "192.0.2.8"]);
}

#[test]
fn a_service_gets_its_most_recently_released_address_also_after_a_restart() {
    for restarts in [false, true] {
        let mut world = World::with(&[pool("a", &["192.0.2.0/29"]), pool("b", &["192.0.2.8/29"])]);
        for pool in ["b", "a"] {
            world.put(of_pool("web", 1, pool));
            world.run();
            delete(&mut world, &["web"]);
        }
        assert_eq!((retained(&world, "a").len(), retained(&world, "b").len()), (1, 1));
        if restarts {
            world.restart();
            world.run();
        }
        assert_eq!(create(&mut world, &["web"]), ["192.0.2.0"], "restarts: {restarts}");
    }
}

#[test]
fn a_pool_that_would_not_serve_the_service_any_more_gives_it_nothing_back() {
    let mut manual = pool("b", &["192.0.2.8/29"]);
    manual.spec.auto_assign = Some(false);
    let mut paused = pool("b", &["192.0.2.8/29"]);
    paused.spec.paused = Some(true);
    let pinned = allocating(pool("b", &["192.0.2.8/29"]), r#"{"namespaces":["other"]}"#);
    let mut leaving_out = pool("b", &["192.0.2.8/29"]);
    leaving_out.spec.exclude = vec!["192.0.2.8".into()];
    let mut reserving = pool("b", &["192.0.2.8/29"]);
    reserving.spec.reservations =
        serde_json::from_str(r#"[{"service":"default/other","addresses":["192.0.2.8"]}]"#).unwrap();
    for changed in [manual, paused, pinned, leaving_out, reserving, pool("b", &["192.0.2.9-192.0.2.15"])] {
        let mut world = World::with(&[pool("b", &["192.0.2.8/29"])]);
        create(&mut world, &["web"]);
        delete(&mut world, &["web"]);
        world.commit(&[changed.clone(), pool("c", &["192.0.2.16/29"])]);
        assert_ne!(create(&mut world, &["web"]), ["192.0.2.8"], "{changed:?}");
        delete(&mut world, &["web"]);
        world.commit(&[pool("b", &["192.0.2.8"])]);
        assert_eq!(create(&mut world, &["web"]), ["192.0.2.8"], "git took it back: {changed:?}");
    }
}

#[test]
fn a_retained_address_is_not_allocated_while_blocked_and_stays_retained() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/31"])]);
    create(&mut world, &["web"]);
    delete(&mut world, &["web"]);
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.0")]);
    assert_eq!(create(&mut world, &["web"]), ["192.0.2.1"]);
    let counters = world.allocator.holdings().pools["a"];
    assert_eq!((counters.resting, counters.blocked, counters.available_v4), (0, 1, 0));
    world.put(service("waiting", 60));
    world.run();
    assert_eq!(world.waits("waiting"), Some(WaitingReason::NoFreeAddress));
    world.remove("waiting");
    world.remove("web");
    world.block(Blocker::Node("n".into()), &[]);
    world.run();
    assert_eq!(retained(&world, "a"), ["192.0.2.0 default/web", "192.0.2.1 default/web"]);
    assert_eq!(create(&mut world, &["other", "web"]), ["192.0.2.0", "192.0.2.1"]);
}

#[test]
fn a_reservation_comes_before_a_retained_address() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    create(&mut world, &["web"]);
    delete(&mut world, &["web"]);
    let mut reserving = pool("a", &["192.0.2.0/30"]);
    reserving.spec.reservations =
        serde_json::from_str(r#"[{"service":"default/web","addresses":["192.0.2.3"]}]"#).unwrap();
    world.commit(&[reserving]);
    assert_eq!(create(&mut world, &["web"]), ["192.0.2.3"]);
}

#[test]
fn a_ledger_of_all_holders_restores_their_addresses_in_a_rebuilt_cluster() {
    let names: Vec<String> = (0..PER_POOL + 200).map(|number| format!("blue/s{number:04}")).collect();
    let pools = [pool("a", &["10.0.0.0/20"]), pool("b", &["2001:db8::/112"])];
    let both = |name: &str, created| dual(name, created, FamilyPolicy::RequireDualStack);
    let mut old = World::with(&pools);
    // The later its name, the earlier it came.
    for name in names.iter().rev() {
        old.put(both(name, 1));
        old.run();
    }
    let held = |world: &World| names.iter().map(|name| world.addresses(name)).collect::<Vec<_>>();
    let exported: String = names
        .iter()
        .flat_map(|name| old.addresses(name).into_iter().map(move |address| format!("{address} {name}\n")))
        .collect();

    let mut new = World::with(&[]);
    let (ledger, unread) = Ledger::read(&[("holders".to_owned(), exported)].into());
    assert_eq!(unread, Vec::<String>::new());
    new.allocator.remember(ledger);
    new.commit(&pools);
    new.put(both("blue/a-foreign", 0));
    names.iter().for_each(|name| new.put(both(name, 1)));
    new.run();
    assert_eq!(held(&new), held(&old));
}

#[test]
fn addresses_cleared_with_the_stack_are_retained_until_it_returns() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(service("web", 2));
    world.run();
    world.put(service("older", 1));
    world.run();
    let content = Content { on_deletion: OnDeletion::Clear, ..Content::default() };
    world.allocator.configure(&Configuration { content, ..Configuration::default() });
    world.run();
    assert_eq!((world.addresses("web"), world.addresses("older")), (vec![], vec![]));
    world.restart();
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.0"], "although the older one is decided for first");
    assert_eq!(world.addresses("older"), ["192.0.2.1"]);
}

#[test]
fn a_reservation_outlasts_a_change_of_type_that_is_taken_back() {
    let mut reserving = pool("kept", &["192.0.2.0/32"]);
    reserving.spec.auto_assign = Some(false);
    reserving.spec.reservations =
        serde_json::from_str(r#"[{"service":"default/web","addresses":["192.0.2.0"]}]"#).unwrap();
    let mut world = World::with(&[reserving, pool("open", &["198.51.100.0/32"])]);
    world.put(service("web", 1));
    world.run();
    for load_balancer in [false, true] {
        world.edit("web", |facts| facts.load_balancer = load_balancer);
        // Not written yet.
        world.allocator.settle(world.wall);
    }
    world.put(world.facts("web"));
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.0"]);
}

#[test]
fn the_address_of_a_node_that_is_gone_is_given_away_last() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(service("former", 1));
    world.run();
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.1")]);
    world.allocator.node_gone("n");
    world.remove("former");
    let ledger = world.allocator.ledger().write();
    assert_eq!(ledger["a"], "192.0.2.1 Node/n 0\n192.0.2.0 default/former 1\n");
    assert_eq!(crate::address::Ledger::read(&ledger).0.write(), ledger, "it is remembered over a restart");
    for (number, address) in [(1, "192.0.2.2"), (2, "192.0.2.3"), (3, "192.0.2.0"), (4, "192.0.2.1")] {
        let name = format!("s{number}");
        world.put(service(&name, number));
        world.run();
        assert_eq!(world.addresses(&name), [address]);
    }
}

#[test]
fn the_address_of_a_node_that_went_before_the_ledger_was_read_is_given_once() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/31"])]);
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.0")]);
    world.allocator.node_gone("n");
    world.allocator.remember(crate::address::Ledger::default());
    for (name, address) in
        [("one", vec!["192.0.2.0".to_owned()]), ("two", vec!["192.0.2.1".to_owned()]), ("three", vec![])]
    {
        world.put(service(name, 1));
        world.run();
        assert_eq!(world.addresses(name), address, "{name}");
    }
}

#[test]
fn ledger_alone_restores_held_and_shared_addresses_in_any_order() {
    let pools = [pool("a", &["192.0.2.0/29"])];
    let services =
        [service("zulu", 1), sharing("dns-tcp", 2, "dns", &[tcp(53)]), sharing("dns-udp", 3, "dns", &[udp(53)])];
    let mut world = World::with(&pools);
    services.iter().for_each(|facts| world.put(facts.clone()));
    world.run();
    for order in [[2, 1, 0], [1, 2, 0]] {
        let mut restored = World::with(&pools);
        restored.allocator.remember(crate::address::Ledger::read(&world.allocator.ledger_data()).0);
        assert_eq!(create(&mut restored, &["new"]), ["192.0.2.2"]);
        for facts in order.map(|index| &services[index]) {
            restored.restart();
            restored.put(facts.clone());
            restored.run();
            assert_eq!(restored.addresses(facts.key.name()), world.addresses(facts.key.name()));
        }
    }
}

#[test]
fn held_addresses_displace_retained_ones_at_the_size_limit() {
    let (mut ledger, holder) = (crate::address::Ledger::default(), key(&"x".repeat(63)));
    ledger.retain_for("a", ip("192.0.2.1"), &key(&"y".repeat(163)));
    let data = ledger.write_with((0..12_000_u32).map(|bits| (std::net::Ipv4Addr::from_bits(bits).into(), &holder)));
    assert_eq!(Vec::from_iter(data.keys()), ["holders"]);
    assert!(data["holders"].len() < 900 * 1_024);
    assert_eq!(crate::address::Ledger::read(&data).0.iter().count(), data["holders"].lines().count());
}

fn restore(world: &mut World, lines: &str) {
    world.allocator.merge(&Ledger::read(&[("holders".to_owned(), lines.to_owned())].into()).0);
    world.run();
}

#[test]
fn late_backup_moves_no_service_and_keeps_what_the_ledger_has_learned() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(service("early", 1));
    world.put(service("deleted", 2));
    world.run();
    world.remove("deleted");
    restore(&mut world, "192.0.2.0 default/too-late\n192.0.2.1 default/early\n192.0.2.2 default/restored\n");
    let names = ["early", "new", "too-late", "restored", "deleted"];
    names[1..].iter().zip(3..).for_each(|(name, created)| world.put(service(name, created)));
    world.run();
    let addresses = names.map(|name| world.addresses(name).concat());
    assert_eq!(addresses, ["192.0.2.0", "192.0.2.3", "192.0.2.4", "192.0.2.2", "192.0.2.1"]);
}

#[test]
fn services_that_came_before_the_backup_get_its_addresses_when_they_are_created_again() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(service("alpha", 1));
    world.put(service("zulu", 2));
    world.run();
    world.remove("alpha");
    world.remove("zulu");
    restore(&mut world, "192.0.2.0 default/zulu\n192.0.2.1 default/alpha\n");
    assert_eq!(world.allocator.holdings().pools["a"].available_v4, 8);
    world.put(service("alpha", 3));
    world.put(service("zulu", 4));
    world.run();
    assert_eq!([world.addresses("alpha"), world.addresses("zulu")], [["192.0.2.1"], ["192.0.2.0"]]);
}

#[test]
fn service_in_another_namespace_may_name_a_retained_address() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(service("old/web", 1));
    world.run();
    world.remove("old/web");
    world.put(asking("new/web", 2, "192.0.2.0"));
    world.run();
    assert_eq!(world.addresses("new/web"), ["192.0.2.0"]);
}
