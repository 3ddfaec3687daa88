//! Measures the allocator alone: `make bench AREA=addresses`, or `cargo bench -p operator-core --bench allocator`.
//!
//! Writes `target/bench/addresses.json` and its samples (see `report.rs`). The lab's bench covers a real cluster. The
//! reference implementation scans from the first address and looks each one up by a string key, as MetalLB's allocator
//! does. It runs in the same process, between our samples. Each measurement checks its result, and setup is not timed.

#![expect(clippy::disallowed_methods, reason = "measuring needs the clock that the core itself must not read")]
#![expect(clippy::disallowed_types, reason = "the reference uses a hash set, as MetalLB does")]

use crds::Configuration;
use crds::configuration::{AcceptedPool, Content};
use crds::ip_address_pool::IPAddressPoolSpec;
use crds::names::{annotation, field_manager};
use k8s_openapi::jiff::Timestamp;
use operator_core::address::{Allocator, Family, FamilyPolicy, Protocol, ServiceFacts, ServiceKey, ServicePort};
use report::{Report, millis};
use std::collections::HashSet;
use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::{Duration, Instant};

#[path = "../../../tests/benches/report.rs"]
mod report;

/// Samples of each figure; the figure is their median.
const RUNS: usize = 7;
/// Burst sizes, and their labels in figure names.
const SIZES: [(usize, &str); 3] = [(1_000, "1k"), (10_000, "10k"), (100_000, "100k")];
/// The number of Services in the special cases.
const TEN_THOUSAND: usize = 10_000;
/// Sizes for the reference, whose cost is quadratic.
const REFERENCE_SIZES: [usize; 2] = [1_000, 2_000];
/// Each target's figure, its limit, and the value measured for MetalLB.
const TARGETS: [(&str, f64, &str); 4] = [
    ("alloc_10k_ms", 50.0, "42,000, growing with the square"),
    ("alloc_10k_95pct_full_ms", 100.0, "not measured"),
    ("alloc_100k_over_10k_ratio", 12.0, "not measured"),
    ("restore_10k_ms", 200.0, "not measured"),
];

fn main() -> std::io::Result<()> {
    // `cargo test` runs bench targets too, without `--bench`: nothing is measured then.
    if !std::env::args().any(|argument| argument == "--bench") {
        return Ok(());
    }
    let mut report = Report::begin("addresses");
    for _ in 0..RUNS {
        for (size, name) in SIZES {
            burst(size, name, &mut report);
        }
        report.sample("alloc_10k_95pct_full_ms", millis(nearly_full()));
        report.sample("alloc_10k_sharing_ms", millis(ten_per_sharing_key()));
        report.sample("alloc_10k_one_key_ms", millis(one_key_and_one_port()));
        report.sample("alloc_10k_v6_64_ms", millis(ipv6_pool()));
        release_while_many_lack_a_family(&mut report);
        for size in REFERENCE_SIZES {
            report.sample(format!("reference_allocate_{size}_ms"), millis(reference(size)));
        }
    }
    for series in report.series() {
        report.quantile(&series, &series, 0.5);
    }
    let figure = |name: &str| report.figures.get(name).copied();
    let growth = figure("alloc_100k_ms").zip(figure("alloc_10k_ms")).map(|(large, small)| large / small);
    report.figures.extend(growth.map(|growth| ("alloc_100k_over_10k_ratio".to_owned(), growth)));
    let figures = report.figures.clone();
    report.finish(&format!("figure (median of {RUNS})"), &[])?;
    println!("{:<68} {:>12} {:>12}   MetalLB", "target", "at most", "measured");
    for (name, target, metallb) in TARGETS {
        let measured = figures.get(name).map(|value| format!("{value:.3}")).unwrap_or_default();
        println!("{name:<68} {target:>12} {measured:>12}   {metallb}");
    }
    Ok(())
}

/// Measures a burst of Services into an empty pool, single additions, a new configuration and a restart.
fn burst(size: usize, name: &str, report: &mut Report) {
    let mut allocator = allocator_with(&["10.0.0.0/15"]);
    let services: Vec<ServiceFacts> = (0..size).map(service).collect();
    report.sample(format!("alloc_{name}_ms"), millis(allocate(&mut allocator, services.clone(), size)));

    // Each addition is its own sample, because the first ones pay for cleaning up memory after the burst.
    for index in size..size + 100 {
        let facts = service(index);
        let start = Instant::now();
        allocator.observe(facts, start);
        black_box(allocator.settle(now()));
        report.sample(format!("alloc_one_with_{name}_held_us"), micros(start.elapsed()));
    }

    let start = Instant::now();
    allocator.configure(&configuration(&["10.0.0.0/15"]));
    black_box(allocator.settle(now()));
    report.sample(format!("configure_{name}_ms"), millis(start.elapsed()));

    let held = services.into_iter().map(|mut facts| {
        facts.status.addresses = allocator.held(&facts.key).collect();
        facts.status.writer = Some(field_manager::OPERATOR_STATUS.to_owned());
        facts
    });
    let held: Vec<ServiceFacts> = held.collect();
    let mut restarted = allocator_with(&["10.0.0.0/15"]);
    report.sample(format!("restore_{name}_ms"), millis(allocate(&mut restarted, held, size)));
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

/// Each group of ten Services has one sharing key and different ports, so it shares one address.
fn ten_per_sharing_key() -> Duration {
    let with_key = |index: usize| sharing(index, &format!("key-{}", index / 10), 80 + index % 10);
    allocate(&mut allocator_with(&["10.0.0.0/15"]), (0..TEN_THOUSAND).map(with_key).collect(), TEN_THOUSAND / 10)
}

/// All Services have the same sharing key and the same port, so none can share.
fn one_key_and_one_port() -> Duration {
    let with_key = |index: usize| sharing(index, "the-key", 80);
    allocate(&mut allocator_with(&["10.0.0.0/15"]), (0..TEN_THOUSAND).map(with_key).collect(), TEN_THOUSAND)
}

/// A pool of 2^64 addresses.
fn ipv6_pool() -> Duration {
    let ipv6_service =
        |index: usize| ServiceFacts { families: vec![Family::of(IpAddr::V6(Ipv6Addr::LOCALHOST))], ..service(index) };
    allocate(&mut allocator_with(&["2001:db8::/64"]), (0..TEN_THOUSAND).map(ipv6_service).collect(), TEN_THOUSAND)
}

/// Deletes single Services while 10,000 others prefer an additional IPv6 address that no pool offers.
fn release_while_many_lack_a_family(report: &mut Report) {
    let prefers_both = |index: usize| ServiceFacts {
        families: vec![Family::V4, Family::V6],
        policy: FamilyPolicy::PreferDualStack,
        ..service(index)
    };
    let mut allocator = allocator_with(&["10.0.0.0/15"]);
    let services: Vec<ServiceFacts> = (0..TEN_THOUSAND + 100).map(prefers_both).collect();
    let keys: Vec<ServiceKey> = services[TEN_THOUSAND..].iter().map(|facts| facts.key.clone()).collect();
    allocate(&mut allocator, services, TEN_THOUSAND + 100);
    for key in keys {
        let start = Instant::now();
        allocator.forget(&key);
        black_box(allocator.settle(now()));
        report.sample("free_one_beside_10k_that_lack_a_family_us", micros(start.elapsed()));
    }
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

fn sharing(index: usize, key: &str, port: usize) -> ServiceFacts {
    let number = u16::try_from(port).unwrap_or(u16::MAX);
    ServiceFacts {
        annotations: [(annotation::ALLOW_SHARED_IP.to_owned(), key.to_owned())].into(),
        ports: [ServicePort { protocol: Protocol::Tcp, number }].into(),
        selector: [("app".to_owned(), "web".to_owned())].into(),
        ..service(index)
    }
}

/// The wall clock, which no measurement depends on.
fn now() -> Timestamp {
    Timestamp::UNIX_EPOCH
}

fn micros(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e6
}
