//! Measures the allocator alone: `make bench AREA=allocator`.
//!
//! The reference implementation scans from the first address and looks each one up by a string key, as MetalLB's
//! allocator does. It runs in the same process, between our samples. Each measurement checks its result, and setup is
//! not timed.

#![expect(clippy::disallowed_methods, reason = "measuring needs the clock that the core itself must not read")]
#![expect(clippy::disallowed_types, reason = "the reference uses a hash set, as MetalLB does")]

use crds::Configuration;
use crds::configuration::{AcceptedPool, Content};
use crds::ip_address_pool::IPAddressPoolSpec;
use crds::names::field_manager;
use k8s_openapi::jiff::Timestamp;
use operator_core::address::{Allocator, Family, ServiceFacts, ServiceKey};
use report::{Report, millis};
use std::collections::HashSet;
use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

#[path = "../../../tests/benches/report.rs"]
mod report;

/// The samples of each figure.
const RUNS: usize = 7;
const TEN_THOUSAND: usize = 10_000;

fn main() -> std::io::Result<()> {
    // `cargo test` runs bench targets too, without `--bench`: nothing is measured then.
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let mut report = Report::begin("allocator");
    for _ in 0..RUNS {
        let (allocated, restored) = burst_and_restart(TEN_THOUSAND);
        report.sample("allocate_10k_ms", millis(allocated));
        report.sample("restore_10k_ms", millis(restored));
        report.sample("allocate_100k_ms", millis(burst_and_restart(10 * TEN_THOUSAND).0));
        report.sample("allocate_full_ms", millis(nearly_full()));
        report.sample("reference_2k_ms", millis(reference(2_000)));
    }
    report.save(&[])
}

/// Measures a burst of Services into an empty pool, and a new allocator that finds them with their addresses.
fn burst_and_restart(size: usize) -> (Duration, Duration) {
    let mut allocator = allocator_with(&["10.0.0.0/15"]);
    let services: Vec<ServiceFacts> = (0..size).map(service).collect();
    let allocated = allocate(&mut allocator, services.clone(), size);
    let held = services.into_iter().map(|mut facts| {
        facts.status.addresses = allocator.held(&facts.key).collect();
        facts.status.writer = Some(field_manager::OPERATOR_STATUS.to_owned());
        facts
    });
    (allocated, allocate(&mut allocator_with(&["10.0.0.0/15"]), held.collect(), size))
}

/// Allocates the last 10,000 addresses of a pool that is 95 % full. The free addresses are scattered.
fn nearly_full() -> Duration {
    const POOL: usize = 20 * TEN_THOUSAND;
    let first = u32::from(Ipv4Addr::new(10, 0, 0, 0));
    let last = Ipv4Addr::from(first + u32::try_from(POOL).unwrap_or(u32::MAX) - 1);
    let mut allocator = allocator_with(&[&format!("10.0.0.0-{last}")]);
    // One address in each block of twenty is free, at a different offset than in the previous block.
    let is_free = |index: usize| index % 20 == (index / 20 * 7) % 20;
    let holders = (0..POOL).filter(|index| !is_free(*index)).map(|index| {
        let mut facts = service(index);
        facts.status.addresses = vec![Ipv4Addr::from(first + u32::try_from(index).unwrap_or(u32::MAX)).into()];
        facts.status.writer = Some(field_manager::OPERATOR_STATUS.to_owned());
        facts
    });
    allocate(&mut allocator, holders.collect(), POOL - TEN_THOUSAND);
    allocate(&mut allocator, (POOL..POOL + TEN_THOUSAND).map(service).collect(), TEN_THOUSAND)
}

/// Returns the time until every Service has an address, and asserts the number of distinct addresses.
fn allocate(allocator: &mut Allocator, services: Vec<ServiceFacts>, distinct: usize) -> Duration {
    let count = services.len();
    let start = Instant::now();
    for facts in services {
        allocator.observe(facts, start);
    }
    let allocations = allocator.settle(now());
    let took = start.elapsed();
    let addresses =
        allocations.iter().filter_map(|(_, allocation)| allocation.addresses().filter(|held| held.len() == 1));
    let addresses: Vec<IpAddr> = addresses.flatten().collect();
    assert_eq!(addresses.len(), count, "some Services have no address");
    assert_eq!(addresses.iter().collect::<HashSet<_>>().len(), distinct, "distinct addresses");
    took
}

/// Allocates `size` addresses, scanning from the first address each time.
fn reference(size: usize) -> Duration {
    let start = Instant::now();
    let mut in_use = HashSet::new();
    for _ in 0..size {
        let first = u32::from(Ipv4Addr::new(10, 0, 0, 0));
        let free = (first..).map(|bits| Ipv4Addr::from(bits).to_string()).find(|text| !in_use.contains(text));
        in_use.extend(free);
    }
    black_box(in_use);
    start.elapsed()
}

fn allocator_with(addresses: &[&str]) -> Allocator {
    let mut allocator = Allocator::default();
    allocator.configure(&configuration(addresses));
    allocator
}

fn configuration(addresses: &[&str]) -> Configuration {
    let addresses = addresses.iter().map(|text| (*text).to_owned()).collect();
    let pool = AcceptedPool {
        name: "production".to_owned(),
        spec: IPAddressPoolSpec { addresses, ..IPAddressPoolSpec::default() },
        ..AcceptedPool::default()
    };
    Configuration { number: 1, digest: String::new(), content: Content { pools: vec![pool], ..Content::default() } }
}

fn service(index: usize) -> ServiceFacts {
    ServiceFacts {
        key: ServiceKey::new(format!("namespace-{}", index % 100), format!("service-{index:06}")),
        created: i64::try_from(index / 10).unwrap_or(i64::MAX),
        load_balancer: true,
        families: vec![Family::of(IpAddr::V4(Ipv4Addr::LOCALHOST))],
        ..ServiceFacts::default()
    }
}

/// The wall clock, which no measurement depends on.
fn now() -> Timestamp {
    Timestamp::UNIX_EPOCH
}
