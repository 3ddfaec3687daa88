//! MetalLB's controller test cases, each run until it converges and then across a restart.

use super::*;

/// Pools as MetalLB's tests have them: of one family, of both, that must be named, pinned by namespace, by label and by both.
fn pools() -> Vec<AcceptedPool> {
    let manual = |name: &str, range: &str| {
        let mut pool = pool(name, &[range]);
        pool.spec.auto_assign = Some(false);
        pool
    };
    let pinned = |name: &str, range: &str, allocation: &str| allocating(pool(name, &[range]), allocation);
    let labelled = r#""serviceSelectors":[{"matchLabels":{"team":"web"}}]"#;
    vec![
        pool("pool01", &["192.0.2.0/31"]),
        manual("pool02", "198.51.100.6"),
        pool("pool03", &["2001:db8::/127"]),
        manual("pool04", "2001:db8:4::1"),
        allocating(pool("pool05", &["192.0.2.50/31", "2001:db8:5::/127"]), r#"{"namespaces":["nobody"]}"#),
        pinned("pool06", "192.0.2.60/31", r#"{"namespaces":["ns1"],"priority":10}"#),
        pinned("pool07", "192.0.2.70/31", r#"{"namespaces":["ns1"],"priority":11}"#),
        pinned("pool08", "192.0.2.80/31", &format!("{{{labelled},\"priority\":9}}")),
        pinned("pool09", "192.0.2.90/31", r#"{"namespaces":["ns2"]}"#),
        pinned("pool10", "192.0.2.100/31", &format!("{{{labelled},\"priority\":8}}")),
        pinned("pool11", "192.0.2.110/31", &format!("{{{labelled},\"namespaces\":[\"ns1\"],\"priority\":8}}")),
        pinned("pool12", "192.0.2.120/31", &format!("{{{labelled},\"namespaces\":[\"ns1\"],\"priority\":5}}")),
        pool("pool13", &["203.0.113.0/31", "2001:db8:d::/127"]),
    ]
}

fn ips(facts: ServiceFacts, addresses: &str) -> ServiceFacts {
    annotated(facts, "metallb.io/loadBalancerIPs", addresses)
}

fn six(facts: ServiceFacts) -> ServiceFacts {
    ServiceFacts { families: vec![Family::V6], ..facts }
}

/// IPv4 first, as the API server gives it in a cluster whose primary family that is.
fn both(policy: FamilyPolicy) -> ServiceFacts {
    ServiceFacts { families: vec![Family::V4, Family::V6], policy, ..service("s", 1) }
}

fn named(pool: &str, facts: ServiceFacts) -> ServiceFacts {
    annotated(facts, "metallb.io/address-pool", pool)
}

fn labelled(name: &str) -> ServiceFacts {
    ServiceFacts { labels: [("team".to_owned(), "web".to_owned())].into(), ..service(name, 1) }
}

fn ours(facts: ServiceFacts, address: &str) -> ServiceFacts {
    shows(facts, address, OPERATOR_STATUS)
}

/// Runs a Service until it converges and across a restart. Returns its addresses and its waiting reason.
fn outcome(facts: ServiceFacts) -> (Vec<String>, Option<WaitingReason>) {
    let service = facts.key.clone();
    let mut world = World::with(&pools());
    world.put(facts);
    world.run();
    let before = world.services.clone();
    let writes = world.writes(&service.to_string());
    assert!(writes <= 1, "{service} was written {writes} times");
    world.restart();
    world.run();
    assert_eq!(world.services, before, "a restart");
    (world.addresses(&service.to_string()), world.waits(&service.to_string()))
}

fn check(cases: Vec<(&str, ServiceFacts, &[&str], Option<WaitingReason>)>) {
    for (what, facts, addresses, waits) in cases {
        let (shown, why) = outcome(facts);
        assert_eq!((shown.iter().map(String::as_str).collect::<Vec<_>>(), why), (addresses.to_vec(), waits), "{what}");
    }
}

/// MetalLB: the same, but it takes a held address away when a new request cannot be met.
#[test]
fn single_stack_requests_converge() {
    use WaitingReason::{AddressNotInPool, FamilyMismatch, InvalidRequest, NoPoolOfFamily, PoolNotFound};
    let plain = || service("s", 1);
    let prose = "please may I have an address";
    check(vec![
        ("no load balancer", ServiceFacts { load_balancer: false, ..plain() }, &[], None),
        ("plain", plain(), &["192.0.2.0"], None),
        ("by field", asking("s", 1, "192.0.2.1"), &["192.0.2.1"], None),
        ("by annotation", ips(plain(), "192.0.2.1"), &["192.0.2.1"], None),
        ("both, and they differ", ips(asking("s", 1, "192.0.2.0"), "192.0.2.1"), &[], Some(InvalidRequest)),
        ("both, and they agree", ips(asking("s", 1, "192.0.2.1"), "192.0.2.1"), &["192.0.2.1"], None),
        ("no address by field", asking("s", 1, prose), &[], Some(InvalidRequest)),
        ("no address by annotation", ips(plain(), prose), &[], Some(InvalidRequest)),
        ("two of one family", ips(plain(), "192.0.2.0,192.0.2.1"), &["192.0.2.0", "192.0.2.1"], None),
        ("of another pool", named("pool02", ips(plain(), "192.0.2.1")), &[], Some(InvalidRequest)),
        ("of no pool", ours(asking("s", 1, "192.0.2.4"), "192.0.2.1"), &["192.0.2.1"], Some(AddressNotInPool)),
        ("of a pool", named("pool01", plain()), &["192.0.2.0"], None),
        ("of another pool than held", named("pool02", ours(plain(), "192.0.2.0")), &["198.51.100.6"], None),
        ("of an unknown pool", named("nowhere", plain()), &[], Some(PoolNotFound)),
        ("of a pool that must be named", asking("s", 1, "198.51.100.6"), &["198.51.100.6"], None),
        ("with Local", ServiceFacts { local: true, ..asking("s", 1, "198.51.100.6") }, &["198.51.100.6"], None),
        ("IPv6", six(plain()), &["2001:db8::"], None),
        ("IPv4 for an IPv6 one by field", six(asking("s", 1, "192.0.2.1")), &[], Some(FamilyMismatch)),
        ("IPv4 for an IPv6 one by annotation", six(ips(plain(), "192.0.2.1")), &[], Some(FamilyMismatch)),
        ("IPv6 for an IPv4 one by field", asking("s", 1, "2001:db8::"), &[], Some(FamilyMismatch)),
        ("IPv6 for an IPv4 one by annotation", ips(plain(), "2001:db8::"), &[], Some(FamilyMismatch)),
        ("a pair for a single one", ips(plain(), "192.0.2.0,2001:db8::"), &[], Some(FamilyMismatch)),
        ("a pool without its family", six(named("pool01", plain())), &[], Some(NoPoolOfFamily)),
    ]);
}

/// MetalLB clears what another controller wrote. Here that is left alone and reported, and our own status is corrected.
#[test]
fn existing_statuses_converge() {
    use WaitingReason::AddressNotInPool;
    let plain = || service("s", 1);
    let with_host_name = |addresses: &[&str]| StatusFacts {
        addresses: addresses.iter().map(|text| ip(text)).collect(),
        hostnames: true,
        writer: Some("cloud".into()),
        ..StatusFacts::default()
    };
    let several = StatusFacts {
        addresses: ["192.0.2.0", "192.0.2.1", "192.0.2.2"].map(ip).into(),
        writer: Some(OPERATOR_STATUS.into()),
        ..StatusFacts::default()
    };
    check(vec![
        ("an address of no pool", shows(plain(), "192.0.2.200", "cloud"), &["192.0.2.200"], Some(AddressNotInPool)),
        ("an address that was ours", ours(plain(), "192.0.2.200"), &["192.0.2.200"], None),
        (
            "a host name",
            ServiceFacts { status: with_host_name(&["192.0.2.200"]), ..plain() },
            &["192.0.2.200"],
            Some(AddressNotInPool),
        ),
        (
            "a host name beside an address of a pool",
            ServiceFacts { status: with_host_name(&["2001:db8::"]), ..six(plain()) },
            &["2001:db8::"],
            Some(AddressNotInPool),
        ),
        ("now a NodePort", ServiceFacts { load_balancer: false, ..ours(plain(), "192.0.2.0") }, &[], None),
        ("of the wrong family", ours(plain(), "2001:db8::"), &["192.0.2.0"], None),
        ("of the wrong family, IPv6", ours(six(plain()), "192.0.2.0"), &["2001:db8::"], None),
        ("several of one family", ServiceFacts { status: several, ..plain() }, &["192.0.2.0"], None),
        ("adopted", shows(plain(), "192.0.2.1", "controller"), &["192.0.2.1"], None),
    ]);
}

/// MetalLB: takes both addresses of one pool only, refuses one explicit address to a `PreferDualStack` Service, and adds and removes the other
/// family of such a Service with one `ClusterIP` for ever.
#[test]
fn dual_stack_requests_converge() {
    use FamilyPolicy::{PreferDualStack, RequireDualStack};
    use WaitingReason::{DualStackNotSupported, FamilyMismatch};
    let one = |facts: ServiceFacts| ServiceFacts { families: vec![Family::V4], ..facts };
    let pair: &[&str] = &["192.0.2.0", "2001:db8::"];
    check(vec![
        ("both, of two pools", both(RequireDualStack), pair, None),
        ("both, of a named pool", named("pool13", both(RequireDualStack)), &["203.0.113.0", "2001:db8:d::"], None),
        (
            "both, of a named pool of one family",
            named("pool01", both(RequireDualStack)),
            &[],
            Some(DualStackNotSupported),
        ),
        (
            "one explicit by field",
            ServiceFacts { load_balancer_ip: Some("192.0.2.1".into()), ..both(RequireDualStack) },
            &[],
            Some(FamilyMismatch),
        ),
        ("one explicit by annotation", ips(both(RequireDualStack), "192.0.2.1"), &[], Some(FamilyMismatch)),
        ("one explicit, preferring", ips(both(PreferDualStack), "192.0.2.1"), &["192.0.2.1", "2001:db8::"], None),
        (
            "both explicit",
            ips(both(RequireDualStack), "203.0.113.1,2001:db8:d::1"),
            &["203.0.113.1", "2001:db8:d::1"],
            None,
        ),
        (
            "both explicit, of two pools",
            ips(both(RequireDualStack), "2001:db8::1, 192.0.2.1"),
            &["192.0.2.1", "2001:db8::1"],
            None,
        ),
        ("preferring both", both(PreferDualStack), pair, None),
        ("preferring, of a named pool of one family", named("pool02", both(PreferDualStack)), &["198.51.100.6"], None),
        ("preferring, with one ClusterIP", one(both(PreferDualStack)), &["192.0.2.0"], None),
        ("preferring, with one held", ours(both(PreferDualStack), "192.0.2.1"), &["192.0.2.1", "2001:db8::"], None),
        (
            "preferring, with the second held",
            ours(both(PreferDualStack), "2001:db8:d::"),
            &["192.0.2.0", "2001:db8:d::"],
            None,
        ),
        ("requiring, with one held", ours(both(RequireDualStack), "192.0.2.1"), &["192.0.2.1", "2001:db8::"], None),
    ]);
}

/// MetalLB: the same; ties of priority it decides by chance.
#[test]
fn pinned_pools_serve_whom_they_are_for_by_priority_with_none_last() {
    check(vec![
        ("by namespace", service("ns1/s", 1), &["192.0.2.60"], None),
        ("by namespace, without priority", service("ns2/s", 1), &["192.0.2.90"], None),
        ("by label", labelled("s"), &["192.0.2.100"], None),
        ("by both", labelled("ns1/s"), &["192.0.2.120"], None),
        ("by label, before one without priority", labelled("ns2/s"), &["192.0.2.100"], None),
        ("of a pool for others", named("pool06", service("s", 1)), &[], Some(WaitingReason::PoolNotAllowed)),
        ("of a family that no pinned pool has", six(service("ns1/s", 1)), &["2001:db8::"], None),
    ]);
}
