use crds::speaker::BFDState;

use super::*;

const IPV4: &str = "192.0.2.100";
const IPV6: &str = "2001:db8::100";

fn established(peer: &str, families: &[AddressFamily], error: Option<&str>) -> SessionStatus {
    SessionStatus {
        peer: peer.to_owned(),
        state: SessionState::Established,
        prefixes_sent: 1,
        families: families.to_vec(),
        last_error: error.map(str::to_owned),
        ..SessionStatus::default()
    }
}

/// The report if all sessions should have a route to each address.
fn report(addresses: &[&str], sessions: &[SessionStatus]) -> Report {
    Report::new(facts(addresses, sessions))
}

fn facts(addresses: &[&str], sessions: &[SessionStatus]) -> Facts {
    let decision = |address: &&str| Decision {
        address: address.parse().unwrap(),
        services: [].into(),
        peers: Ok(sessions.iter().map(|session| session.peer.clone()).collect()),
        has_other_node: false,
        is_leading: true,
        has_layer2: false,
    };
    let reports = sessions.iter().map(|status| SessionReport { status: status.clone(), ..SessionReport::default() });
    let addresses = addresses.iter().map(decision).map(|it| (it.address, it)).collect();
    Facts { configuration: 1, addresses, sessions: reports.collect(), ..Facts::default() }
}

fn withheld(report: &Report) -> Vec<Option<Reason>> {
    report.addresses.values().map(|decision| decision.peers.clone().err()).collect()
}

fn warned(report: &Report) -> Vec<(&str, Option<&str>)> {
    report.warnings.iter().map(|warning| (warning.reason.as_str(), warning.peer.as_deref())).collect()
}

#[test]
fn address_is_announced_only_by_a_session_that_sends_its_family() {
    let ipv4_only = established("left", &[AddressFamily::IPv4], Some("IPv6 routes are not sent"));
    let alone = report(&[IPV4, IPV6], std::slice::from_ref(&ipv4_only));
    assert_eq!(withheld(&alone), [None, Some(Reason::FamilyNotSent)]);
    let both = established("right", &[AddressFamily::IPv4, AddressFamily::IPv6], None);
    let redundant = report(&[IPV4, IPV6], &[ipv4_only, both]);
    assert_eq!(withheld(&redundant), [None, None]);
    assert_eq!(warned(&redundant), [("FamilyNotSent", Some("left"))]);
}

#[test]
fn only_an_error_of_an_established_session_is_a_warning() {
    let session = |bfd, error| SessionStatus { bfd, ..established("tor", &[AddressFamily::IPv4], error) };
    let cases = [
        (session(Some(BFDState::Down), None), None),
        (session(Some(BFDState::Down), Some("no BFD packet arrived")), Some("BFDDown")),
        (session(Some(BFDState::Up), Some("communities do not fit")), Some("SessionLimited")),
        (SessionStatus { state: SessionState::Idle, ..session(Some(BFDState::Down), Some("refused")) }, None),
    ];
    for (session, expected) in cases {
        let report = report(&[IPV4], &[session]);
        assert_eq!(warned(&report).first().map(|(reason, _)| *reason), expected, "{:?}", report.sessions);
    }
}

#[test]
fn routed_address_in_the_nodes_subnet_needs_layer_2() {
    let check = |subnet: &str, has_layer2| {
        let facts = facts(&[IPV4], &[established("tor", &[AddressFamily::IPv4], None)]);
        let addresses =
            facts.addresses.values().map(|it| (it.address, Decision { has_layer2, ..it.clone() })).collect();
        Report::new(Facts { addresses, subnets: vec![subnet.parse().unwrap()], ..facts }).warnings
    };
    let found = check("192.0.2.0/24", false);
    assert_eq!((found[0].reason.as_str(), found[0].addresses.as_deref()), ("OnLinkWithoutLayer2", Some(IPV4)));
    assert_eq!(check("10.0.0.0/24", false), []);
    assert_eq!(check("192.0.2.0/24", true), []);
}
