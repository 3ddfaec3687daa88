use super::*;
use crate::address::PoolCounters;
use std::collections::BTreeMap;

/// Pools with draining and offered addresses.
struct World {
    content: Content,
    holdings: Holdings,
}

impl World {
    fn new(on_removal: OnRemoval) -> Self {
        let content = Content { on_removal, drain_for_seconds: Some(90), ..Content::default() };
        Self { content, holdings: Holdings::default() }
    }

    /// Adds a pool that offers `addresses` and has these draining addresses, each with its holders.
    fn pool(mut self, name: &str, addresses: &[&str], draining: &[(&str, &[&str])]) -> Self {
        let mut pool = AcceptedPool { name: name.to_owned(), ..AcceptedPool::default() };
        pool.spec.addresses = addresses.iter().map(|&text| text.to_owned()).collect();
        pool.draining = draining.iter().map(|(address, _)| (*address).to_owned()).collect();
        for (address, holders) in draining {
            let holders = holders.iter().map(|name| ServiceKey::new("web", *name)).collect();
            self.holdings.by_address.insert(address.parse().unwrap(), holders);
        }
        let draining = i64::try_from(draining.len()).unwrap();
        self.holdings.pools.insert(name.to_owned(), PoolCounters { draining, ..PoolCounters::default() });
        self.content.pools.push(pool);
        self
    }

    fn stack(&self) -> Option<String> {
        of_stack(&self.content, &self.holdings)
    }
}

#[test]
fn there_is_no_message_if_nothing_drains() {
    let world = World::new(OnRemoval::Drain).pool("a", &["192.0.2.0/28"], &[]);
    assert_eq!(world.stack(), None);
    assert_eq!(of_pool(&world.content, &world.holdings, "a"), None);
    assert_eq!(of_pool(&world.content, &world.holdings, "nowhere"), None);
}

#[test]
fn the_stack_counts_what_drains_and_names_pools_also_removed_ones_and_holders() {
    let world = World::new(OnRemoval::Drain)
        .pool("a", &["192.0.2.0/28"], &[("192.0.2.77", &["shop"])])
        .pool("b", &["198.51.100.0/28"], &[])
        .pool("old", &[], &[("203.0.113.1", &["blog", "shop"]), ("2001:db8::1", &["blog"])]);
    let reported = world.stack().unwrap();
    let begins = "3 addresses are no longer offered and still held: 1 of pool a, 2 of pool old (removed), by web/blog, web/shop. \
         They stay";
    assert!(reported.starts_with(begins), "{reported}");
    let of_a = of_pool(&world.content, &world.holdings, "a").unwrap();
    assert!(of_a.starts_with("1 address is no longer offered and still held, by web/shop. They stay"), "{of_a}");
}

#[test]
fn the_message_explains_when_draining_ends() {
    let reported = |on_removal| World::new(on_removal).pool("old", &[], &[("203.0.113.1", &["shop"])]).stack().unwrap();
    assert!(reported(OnRemoval::Drain).contains("onRemoval: Renumber"), "{}", reported(OnRemoval::Drain));
    assert!(reported(OnRemoval::Renumber).contains("is released 1m30s after"), "{}", reported(OnRemoval::Renumber));
    assert!(reported(OnRemoval::Release).ends_with("They are being released"), "{}", reported(OnRemoval::Release));
}

#[test]
fn many_holders_and_many_pools_are_counted_and_not_spelled() {
    let names: Vec<_> = (0..9).map(|n| format!("s{n}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let mut world = World::new(OnRemoval::Drain).pool("p0", &[], &[("203.0.113.1", &names)]);
    for n in 1..7_u8 {
        world = world.pool(&format!("p{n}"), &[], &[(&format!("203.0.113.{}", n + 1), &["s0"])]);
    }
    let reported = world.stack().unwrap();
    assert!(
        reported.contains("1 of pool p4 (removed) and 2 more, by web/s0, web/s1, web/s2, web/s3, web/s4 and 4 more"),
        "{reported}"
    );
}

#[test]
fn numbers_that_have_no_end_do_not_overflow() {
    let mut world = World::new(OnRemoval::Drain).pool("a", &[], &[]).pool("b", &[], &[]);
    let full = PoolCounters { draining: i64::MAX, ..PoolCounters::default() };
    world.holdings.pools = BTreeMap::from([("a".to_owned(), full), ("b".to_owned(), full)]);
    assert!(world.stack().unwrap().starts_with("9223372036854775807 addresses are"));
}
