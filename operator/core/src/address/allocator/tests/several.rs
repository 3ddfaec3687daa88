//! Services with several addresses of one family.

use super::*;
use proptest::collection;
use proptest::test_runner::{Config, RngSeed, TestRunner};

const IPS: &str = "lbstack.dev/loadBalancerIPs";
const POOLS: &str = "lbstack.dev/address-pool";
const CILIUM: &str = "lbipam.cilium.io/ips";

fn lan() -> AcceptedPool {
    pool("lan", &["192.0.2.0/29", "2001:db8::/125"])
}

fn two_pools() -> World {
    World::with(&[lan(), pool("dmz", &["192.0.2.8/29"])])
}

/// Sets an annotation, and creates the Service if necessary. Returns its addresses, which must survive a restart.
fn set(world: &mut World, name: &str, annotation: &str, value: &str) -> Vec<String> {
    let facts = world.services.get(&key(name)).cloned().unwrap_or_else(|| service(name, 1));
    world.put(annotated(facts, annotation, value));
    world.run();
    let addresses = world.addresses(name);
    world.restart();
    world.run();
    assert_eq!(world.addresses(name), addresses, "after a restart");
    addresses
}

#[test]
fn list_of_addresses_is_granted_whole_and_in_order() {
    for annotation in [IPS, CILIUM] {
        let mut world = two_pools();
        set(&mut world, "other", IPS, "192.0.2.3");
        let both = ["192.0.2.9", "192.0.2.1"];
        for list in ["192.0.2.9,192.0.2.1", "192.0.2.9,typo", "192.0.2.9,192.0.2.2,192.0.2.3"] {
            assert_eq!(set(&mut world, "web", annotation, list), both, "{annotation}: {list}");
        }
        assert!(world.message("web").contains("192.0.2.3 is held by default/other"));
        world.remove("other");
        world.run();
        assert_eq!(world.addresses("web"), ["192.0.2.9", "192.0.2.2", "192.0.2.3"]);
        assert_eq!(set(&mut world, "web", annotation, "192.0.2.2"), ["192.0.2.2"]);
    }
}

#[test]
fn adoption_keeps_the_addresses_that_a_foreign_list_names() {
    for facts in [service("web", 1), asking("web", 1, "192.0.2.1")] {
        let mut world = two_pools();
        let mut facts = shows(facts, "192.0.2.1", "cilium");
        facts.status.addresses.extend([ip("192.0.2.2"), ip("192.0.2.3")]);
        world.put(facts);
        assert_eq!(set(&mut world, "web", CILIUM, "192.0.2.1,192.0.2.2"), ["192.0.2.1", "192.0.2.2"]);
    }
}

#[test]
fn foreign_list_without_a_held_address_moves_nothing() {
    let mut world = two_pools();
    set(&mut world, "web", CILIUM, "192.0.2.1,192.0.2.2");
    assert_eq!(set(&mut world, "web", CILIUM, "192.0.2.3,192.0.2.4"), ["192.0.2.1", "192.0.2.2"]);
    assert!(world.message("web").contains("is ignored"));
}

#[test]
fn revert_of_a_foreign_list_brings_the_address_back() {
    let mut world = two_pools();
    set(&mut world, "web", CILIUM, "192.0.2.1,192.0.2.2");
    assert_eq!(set(&mut world, "web", CILIUM, "192.0.2.1"), ["192.0.2.1"]);
    assert_eq!(set(&mut world, "web", CILIUM, "192.0.2.1,192.0.2.2"), ["192.0.2.1", "192.0.2.2"]);
}

#[test]
fn stale_foreign_list_adds_no_address_and_blocks_no_move() {
    let mut world = two_pools();
    set(&mut world, "web", CILIUM, "192.0.2.1");
    assert_eq!(set(&mut world, "web", CILIUM, "192.0.2.2,192.0.2.1"), ["192.0.2.1"]);
    assert!(world.message("web").contains("is ignored"));
    assert_eq!(set(&mut world, "web", POOLS, "dmz"), ["192.0.2.8"]);
}

#[test]
fn each_listed_pool_gives_the_families_that_it_has() {
    let mut world = two_pools();
    world.put(dual("web", 1, FamilyPolicy::PreferDualStack));
    let all = ["2001:db8::", "192.0.2.0", "192.0.2.8"];
    assert_eq!(set(&mut world, "web", POOLS, "lan, dmz"), all);
    assert_eq!(set(&mut world, "web", POOLS, "lan,typo"), all);
    assert_eq!(world.waits("web"), Some(WaitingReason::PoolNotFound));
    assert_eq!(set(&mut world, "web", POOLS, "lan"), all[..2]);
    assert_eq!(set(&mut world, "web", POOLS, "lan,dmz"), all, "the ledger retained the address");
}

#[test]
fn renumbering_one_pool_leaves_the_address_of_the_other() {
    let mut world = two_pools();
    world.content.on_removal = OnRemoval::Renumber;
    set(&mut world, "web", POOLS, "dmz,lan");
    world.commit(&[lan(), pool("dmz", &["192.0.2.16/29"])]);
    assert_eq!(world.addresses("web"), ["192.0.2.16", "192.0.2.0", "192.0.2.8"]);
}

#[test]
fn quota_counts_the_addresses_that_stay() {
    let mut world = World::with(&[allocating(lan(), r#"{"quota":2}"#)]);
    set(&mut world, "web", IPS, "192.0.2.1,192.0.2.2");
    assert_eq!(set(&mut world, "web", IPS, "192.0.2.3,192.0.2.1,192.0.2.2"), ["192.0.2.1", "192.0.2.2"]);
    assert!(world.message("web").contains("QuotaExceeded: asks for 192.0.2.3, but"));
    assert_eq!(set(&mut world, "web", IPS, "192.0.2.3,192.0.2.2"), ["192.0.2.3", "192.0.2.2"]);
}

#[test]
fn partners_share_an_address_in_each_listed_pool() {
    let mut world = two_pools();
    for (name, port) in [("web", 80), ("dns", 53)] {
        world.put(sharing(name, 1, "key", &[tcp(port)]));
        assert_eq!(set(&mut world, name, POOLS, "lan,dmz"), ["192.0.2.0", "192.0.2.8"]);
    }
}

#[test]
fn two_services_exchange_one_of_their_addresses() {
    let mut world = two_pools();
    set(&mut world, "one", IPS, "192.0.2.1,192.0.2.2");
    set(&mut world, "two", IPS, "192.0.2.3,192.0.2.4");
    set(&mut world, "one", IPS, "192.0.2.1,192.0.2.4");
    assert_eq!(set(&mut world, "two", IPS, "192.0.2.3,192.0.2.2"), ["192.0.2.3", "192.0.2.2"]);
    assert_eq!(world.addresses("one"), ["192.0.2.1", "192.0.2.4"]);
}

#[test]
fn random_lists_are_granted_whole_or_change_nothing() {
    let config = Config { cases: 100, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() };
    // The last address is in no pool.
    let edits = collection::vec((0usize..3, collection::vec(0u8..17, 1..5)), 1..20);
    let result = TestRunner::new(config).run(&edits, |edits| {
        let mut world = two_pools();
        for (number, hosts) in edits {
            let before = world.services.clone();
            let list: Vec<String> = hosts.iter().map(|host| format!("192.0.2.{host}")).collect();
            set(&mut world, ["a", "b", "c"][number], IPS, &list.join(","));
            let all: Vec<IpAddr> = world.services.values().flat_map(|facts| facts.status.addresses.clone()).collect();
            assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len(), "an address has two holders");
            for (key, facts) in &world.services {
                let (wanted, shown) = (request::named_addresses(facts), &facts.status.addresses);
                let is_taken = |address: &IpAddr| all.contains(address) && !shown.contains(address);
                let must_wait = wanted.contains(&ip("192.0.2.16")) || wanted.iter().any(is_taken);
                let old = before.get(key).map(|facts| facts.status.addresses.clone()).unwrap_or_default();
                assert_eq!(*shown, if must_wait { old } else { wanted }, "{key}");
            }
        }
        Ok(())
    });
    result.unwrap();
}

#[test]
fn random_lists_of_pools_keep_the_address_of_each_pool_that_stays() {
    let config = Config { cases: 100, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() };
    let lists = ["lan", "dmz", "lan,dmz", "dmz,lan", "dmz,typo"];
    let pool_of = |address: &String| if ip(address) < ip("192.0.2.8") { "lan" } else { "dmz" };
    let edits = collection::vec((0usize..3, 0..lists.len()), 1..9);
    let result = TestRunner::new(config).run(&edits, |edits| {
        let mut world = two_pools();
        let mut held: [Vec<String>; 3] = Default::default();
        for (number, list) in edits {
            let (list, old) = (lists[list], &held[number]);
            let new = set(&mut world, ["a", "b", "c"][number], POOLS, list);
            if list.contains("typo") {
                assert_eq!(new, *old);
            } else {
                assert_eq!(new.iter().map(pool_of).collect::<Vec<_>>().join(","), list);
                assert!(old.iter().all(|address| new.contains(address) || !list.contains(pool_of(address))));
            }
            held[number] = new;
        }
        Ok(())
    });
    result.unwrap();
}
