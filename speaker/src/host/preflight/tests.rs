use speaker_core::layer2::election::AddressDecision;

use super::*;
use crate::testing;

/// eth0, with a route to every address of [`announcements`].
fn link(byte: u8) -> Link {
    Link { routes: ["2001:db8::/64".parse().unwrap()].into(), ..testing::link(byte) }
}

/// 192.0.2.100 is announced on eth0, 192.0.2.101 by another node.
fn announcements() -> Announcements {
    let ours = Outcome::Announce { interfaces: ["eth0".into()].into(), off_subnet: false };
    let decision = |outcome| AddressDecision { services: [].into(), owner: Some("a".into()), outcome };
    let theirs = Outcome::Withheld(Withheld::NotOwner);
    let addresses = [("192.0.2.100", ours.clone()), ("192.0.2.101", theirs), ("2001:db8::100", ours)];
    let addresses = addresses.into_iter().map(|(address, outcome)| (address.parse().unwrap(), decision(outcome)));
    Announcements { addresses: addresses.collect(), ..Announcements::default() }
}

fn host(bound: &[(&str, &str)], arp_ignore: u8) -> Host {
    let addresses: BTreeMap<_, _> =
        bound.iter().map(|(address, on)| (address.parse().unwrap(), [(*on).to_owned()].into())).collect();
    Host {
        addresses: addresses.into(),
        settings: [("eth0".to_owned(), Settings { arp_ignore, rp_filter: 0 })].into(),
        ..Host::default()
    }
}

fn reasons(host: &Host, links: &[&Link]) -> Vec<PreflightReason> {
    findings(host, links, &announcements()).into_iter().map(|finding| finding.reason).collect()
}

#[test]
fn kernel_answers_for_bound_addresses_unless_arp_ignore_forbids_it() {
    let cases = [
        ("192.0.2.101", "lo", 0, true),
        ("192.0.2.101", "lo", 1, false),
        ("192.0.2.101", "eth0", 1, true),
        ("192.0.2.101", "eth0", 2, true),
        ("192.0.2.101", "eth0", 8, false),
        ("2001:db8::100", "eth0", 8, true),
        ("2001:db8::100", "kube-ipvs0", 0, false),
        ("198.51.100.1", "lo", 0, false),
    ];
    for (address, on, arp_ignore, found) in cases {
        let reasons = reasons(&host(&[(address, on)], arp_ignore), &[&link(1)]);
        assert_eq!(
            reasons == [PreflightReason::KernelAnswers],
            found,
            "{address} on {on} with {arp_ignore}: {reasons:?}"
        );
    }
}

#[test]
fn nodes_own_address_gets_no_advice_to_remove_it() {
    let outcome = Outcome::Withheld(Withheld::AddressInUse);
    let decision = AddressDecision { services: [].into(), owner: None, outcome };
    let addresses = [("192.0.2.10".parse().unwrap(), decision)].into_iter().collect();
    let announcements = Announcements { addresses, ..Announcements::default() };
    assert_eq!(findings(&host(&[("192.0.2.10", "eth0")], 0), &[&link(1)], &announcements), []);
}

#[test]
fn finding_names_addresses_interface_and_fix() {
    let bound = [("192.0.2.100", "kube-ipvs0"), ("192.0.2.101", "kube-ipvs0")];
    let findings = findings(&host(&bound, 0), &[&link(1)], &announcements());
    for part in ["192.0.2.100, 192.0.2.101 on eth0", "bound to kube-ipvs0", "strictARP: true"] {
        assert!(findings[0].message().contains(part), "{part} in {findings:?}");
    }
}

#[test]
fn many_addresses_are_counted() {
    let addresses = (0..5).map(|last| IpAddr::from([192, 0, 2, last]));
    assert_eq!(named(addresses.collect::<Vec<_>>().into_iter()), "192.0.2.0, 192.0.2.1, 192.0.2.2 and 2 more");
}

#[test]
fn a_listener_counts_on_an_interface_of_ours_or_on_all() {
    for (index, found) in [(2, true), (0, true), (7, false)] {
        let host = Host { listeners: [index].into(), ..Host::default() };
        assert_eq!(reasons(&host, &[&link(1)]) == [PreflightReason::AnotherResponder], found, "{index}");
    }
}

#[test]
fn a_listener_that_comes_and_goes_does_not_count() {
    let mut seen = BTreeMap::new();
    for _ in 1..CHECKS {
        assert!(persistent(&mut seen, &[2, 3].into()).is_empty());
    }
    assert_eq!(persistent(&mut seen, &[2].into()), [2].into());
    assert_eq!(persistent(&mut seen, &[2, 3].into()), [2].into(), "the count for 3 starts again");
}

#[test]
fn a_strict_filter_matters_where_something_is_announced_and_answers_leave_elsewhere() {
    let strict = Settings { arp_ignore: 0, rp_filter: 1 };
    let host = Host { settings: [("eth0".to_owned(), strict)].into(), ..Host::default() };
    let uplink = Link { name: "eth1".to_owned(), index: 3, ..link(2) };
    let inner = Link { default_route: false, ..link(1) };
    assert_eq!(reasons(&host, &[&inner, &uplink]), [PreflightReason::ReversePathFilter]);
    assert_eq!(reasons(&host, &[&link(1), &uplink]), [], "the default route leaves there, too");
    assert_eq!(reasons(&host, &[&inner]), [], "there is no other way out");
    let loose = Host { settings: [("eth0".to_owned(), Settings { rp_filter: 2, ..strict })].into(), ..Host::default() };
    assert_eq!(reasons(&loose, &[&inner, &uplink]), []);
}

#[test]
fn any_filter_matters_on_an_announcing_interface_without_an_ipv4_address() {
    let bare = Link { default_route: false, bound: [].into(), ..link(1) };
    let found = |rp_filter| {
        let settings = [("eth0".to_owned(), Settings { arp_ignore: 0, rp_filter })].into();
        findings(&Host { settings, ..Host::default() }, &[&bare], &announcements())
    };
    assert_eq!(found(0), []);
    for rp_filter in [1, 2] {
        let message = found(rp_filter)[0].message();
        assert!(message.starts_with("eth0 has no IPv4 address") && message.ends_with("rp_filter to 0"), "{message}");
    }
}

#[test]
fn each_announced_address_needs_a_route_of_its_own_family_through_the_interface() {
    let found = |routes: &[&str]| {
        let routes = routes.iter().map(|prefix| prefix.parse().unwrap()).collect();
        findings(&Host::default(), &[&Link { subnets: Vec::new(), routes, ..link(1) }], &announcements())
    };
    assert_eq!(found(&["192.0.2.0/24", "::/0"]), []);
    for (route, address, advice) in
        [("::/0", "192.0.2.100", "192.0.2.0/24"), ("0.0.0.0/0", "2001:db8::100", "2001:db8::/64")]
    {
        let [finding] = &found(&[route])[..] else { panic!("expected one finding with only {route}") };
        assert_eq!(finding.reason, PreflightReason::NoReturnRoute);
        assert_eq!(finding.addresses, [address.parse::<IpAddr>().unwrap()]);
        assert!(finding.message().contains(&format!("`ip route add {advice} dev eth0`")), "{finding:?}");
    }
}
