use super::*;
use crds::speaker::{AddressGroup, AnnouncedAddress, WithheldAddress};

fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}

/// The condition of the Service `default/web`.
fn announced_condition(announcements: &Announcements, addresses: &[IpAddr]) -> Option<AnnouncedCondition> {
    super::announced_condition(announcements, &ServiceKey::new("default", "web"), addresses)
}

fn terms(announcing: &[&str], withheld: &[(&str, &str)]) -> SpeakerStatus {
    let announced = |a: &&str| AnnouncedAddress { address: (*a).to_owned(), ..AnnouncedAddress::default() };
    let kept = |(address, reason): &(&str, &str)| WithheldAddress {
        address: (*address).to_owned(),
        reason: (*reason).to_owned(),
        message: Some("why".to_owned()),
        ..WithheldAddress::default()
    };
    SpeakerStatus {
        announcing_count: i64::try_from(announcing.len()).ok(),
        announcing: announcing.iter().map(announced).collect(),
        withheld: withheld.iter().map(kept).collect(),
        ..SpeakerStatus::default()
    }
}

#[test]
fn a_condition_names_the_node_that_announces_or_why_nobody_does() {
    let (a, b) = (terms(&["192.0.2.1"], &[("192.0.2.2", "NoEndpoints")]), terms(&[], &[("192.0.2.2", "NotOwner")]));
    let all = Announcements::of([("a", &a), ("b", &b)]);
    let condition_of = |addresses: &[IpAddr]| announced_condition(&all, addresses).unwrap();
    let announced = condition_of(&[ip("192.0.2.1")]);
    assert_eq!((announced.announced, announced.reason.as_str()), (true, "Announced"));
    assert_eq!(announced.message, "announcing 192.0.2.1 from node a with protocol layer2");
    let withheld = condition_of(&[ip("192.0.2.1"), ip("192.0.2.2")]);
    assert_eq!((withheld.announced, withheld.reason.as_str()), (false, "NoEndpoints"));
    assert_eq!(withheld.message, "announcing 192.0.2.1 from node a with protocol layer2; 192.0.2.2 is withheld: why");
    assert!(crds::announcement::layer2_owners(&withheld.message).eq([(ip("192.0.2.1"), "a")]), "speakers read it");
    assert_eq!(condition_of(&[ip("192.0.2.3")]).reason, "NotYetAnnounced");
    assert_eq!(announced_condition(&all, &[]), None);
}

#[test]
fn a_foreign_host_that_claims_an_announced_address_is_named_at_the_end() {
    let mut claimed = terms(&["192.0.2.1", "192.0.2.2"], &[]);
    let quiet = claimed.clone();
    claimed.announcing[0].claimed_by = Some("02:00:00:00:00:09".to_owned());
    let condition_from =
        |status| announced_condition(&Announcements::of([("a", status)]), &[ip("192.0.2.1"), ip("192.0.2.2")]).unwrap();
    let (before, after) = (condition_from(&quiet), condition_from(&claimed));
    assert_eq!((after.announced, after.reason.as_str()), (true, "AddressConflict"));
    let added = after.message.strip_prefix(&before.message).unwrap();
    assert!(added.starts_with("; AddressConflict for 192.0.2.1: 02:00:00:00:00:09, a host without"), "{added}");
}

#[test]
fn without_a_living_speaker_nothing_is_announced() {
    let none = Announcements::of([]);
    assert_eq!(announced_condition(&none, &[ip("192.0.2.1")]).unwrap().reason, "NoSpeaker");
}

fn with_groups(mut status: SpeakerStatus, groups: &[(Protocol, Option<&str>, &str)]) -> SpeakerStatus {
    status.address_groups.extend(groups.iter().map(|(protocol, reason, addresses)| AddressGroup {
        protocol: *protocol,
        reason: reason.map(str::to_owned),
        message: None,
        addresses: (*addresses).to_owned(),
    }));
    status
}

/// The condition of a Service with this address, if nodes `a`, `b` and so on have these statuses.
fn condition(statuses: &[&SpeakerStatus], address: &str) -> Option<AnnouncedCondition> {
    let nodes = ["a", "b", "c", "d", "e", "f", "g"].into_iter().zip(statuses.iter().copied());
    announced_condition(&Announcements::of(nodes), &[ip(address)])
}

/// A status whose list of announced addresses is full, with more announced than it lists.
fn full() -> SpeakerStatus {
    let listed: Vec<String> = (0..crds::status::LIST_CAP).map(|number| format!("10.0.0.{number}")).collect();
    let listed: Vec<&str> = listed.iter().map(String::as_str).collect();
    SpeakerStatus { announcing_count: Some(1_000), ..terms(&listed, &[]) }
}

#[test]
fn an_address_beyond_the_first_200_still_has_its_node_or_its_reason() {
    let groups =
        [(Protocol::Layer2, None, "10.0.1.1,10.0.2.0-10.0.4.9"), (Protocol::Layer2, Some("NoEndpoints"), "10.0.5.0")];
    let statuses = [&terms(&[], &[]), &with_groups(full(), &groups)];
    for address in ["10.0.0.7", "10.0.1.1", "10.0.4.9"] {
        let expected = format!("announcing {address} from node b with protocol layer2");
        assert_eq!(condition(&statuses, address).unwrap().message, expected);
    }
    assert_eq!(condition(&statuses, "10.0.5.0").unwrap().reason, "NoEndpoints");
    assert_eq!(condition(&statuses, "10.0.1.2").unwrap().reason, "NotYetAnnounced");
}

#[test]
fn an_address_that_every_node_announces_with_bgp_counts_once_and_is_no_handover() {
    let status = with_groups(terms(&[], &[]), &[(Protocol::Bgp, None, "192.0.2.1")]);
    let two = condition(&[&status; 2], "192.0.2.1").unwrap();
    assert_eq!(two.message, "announcing 192.0.2.1 from nodes a, b with protocol bgp");
    assert!(two.announced && !two.is_handover);
    let many = condition(&[&status; 7], "192.0.2.1").unwrap();
    assert_eq!(many.message, "announcing 192.0.2.1 from nodes a, b, c, d, e and others with protocol bgp");
    let mut holdings = Holdings::default();
    for address in ["192.0.2.1", "192.0.2.2"] {
        holdings.by_address.insert(ip(address), vec![ServiceKey::new("default", "web")]);
    }
    Announcements::of([("a", &status), ("b", &status)]).fill(&mut holdings);
    assert_eq!((holdings.announced, holdings.unannounced.len()), (1, 1));
}

#[test]
fn a_missing_session_is_the_reason_when_a_node_would_announce() {
    let withheld = |reason| with_groups(terms(&[], &[]), &[(Protocol::Bgp, Some(reason), "192.0.2.1")]);
    let statuses = [&withheld("NoLocalEndpoints"), &withheld("NoSession")];
    assert_eq!(
        condition(&statuses, "192.0.2.1").unwrap().message,
        "192.0.2.1 is withheld: no BGP session that would carry the route is established"
    );
}

#[test]
fn each_protocol_has_its_own_sentence_and_a_layer_2_failure_still_counts() {
    let no_session = with_groups(terms(&["192.0.2.1"], &[]), &[(Protocol::Bgp, Some("NoSession"), "192.0.2.1")]);
    let reported = condition(&[&no_session], "192.0.2.1").unwrap();
    let expected =
        "announcing 192.0.2.1 from node a with protocol layer2; 192.0.2.1 is withheld from protocol bgp: NoSession";
    assert_eq!((reported.announced, reported.message.as_str()), (true, expected));
    let no_interface = with_groups(terms(&[], &[("192.0.2.1", "NoInterface")]), &[(Protocol::Bgp, None, "192.0.2.1")]);
    assert_eq!(condition(&[&no_interface], "192.0.2.1").unwrap().reason, "NoInterface");
}

#[test]
fn holdings_distinguish_our_failures_from_causes_in_the_service() {
    let a = terms(&["192.0.2.1"], &[("192.0.2.2", "NoEndpoints"), ("192.0.2.3", "NoInterface")]);
    let mut holdings = Holdings::default();
    for (address, name) in [("192.0.2.1", "c"), ("192.0.2.2", "b"), ("192.0.2.3", "a")] {
        holdings.by_address.insert(ip(address), vec![ServiceKey::new("default", name)]);
    }
    Announcements::of([("a", &a)]).fill(&mut holdings);
    assert_eq!(holdings.announced, 1);
    let reported: Vec<_> =
        holdings.unannounced.iter().map(|u| (u.service.name(), u.reason.as_str(), u.severity)).collect();
    assert_eq!(reported, [("a", "NoInterface", Severity::Error), ("b", "NoEndpoints", Severity::Info)]);
}

#[test]
fn warning_about_an_announced_address_becomes_its_reason_and_a_note_does_not() {
    let mut status = terms(&["192.0.2.1", "192.0.2.2", "192.0.2.3"], &[]);
    let warning = |reason, address| crds::speaker::Warning::new(reason, "details").for_addresses(&[ip(address)]);
    status.warnings = vec![
        warning(AnnouncementReason::OffSubnet, "192.0.2.1"),
        warning(AnnouncementReason::NoReturnRoute, "192.0.2.2"),
    ];
    for (address, reason, end) in [
        ("192.0.2.1", "Announced", AnnouncementReason::OffSubnet.meaning()),
        ("192.0.2.2", "NoReturnRoute", AnnouncementReason::NoReturnRoute.message()),
        ("192.0.2.3", "Announced", "protocol layer2"),
    ] {
        let found = condition(&[&status], address).unwrap();
        assert!(found.announced && found.reason == reason && found.message.ends_with(end), "{found:?}");
    }
}

#[test]
fn node_address_works_only_while_its_node_reports_it() {
    let report = |reason| terms(&[], &[("192.0.2.1", reason)]);
    let (other, own, unhealthy) = (report("AddressOfOtherNode"), report("NodeAddress"), report("KubeProxySick"));
    let condition_of = |speakers: &[(&str, &SpeakerStatus)]| {
        announced_condition(&Announcements::of(speakers.iter().copied()), &[ip("192.0.2.1")]).unwrap()
    };
    let working = condition_of(&[("a", &other), ("b", &own)]);
    assert_eq!((working.announced, working.message.as_str()), (true, "serving 192.0.2.1 on node b"));
    for (failed, reason) in [
        (condition_of(&[("a", &other), ("b", &unhealthy)]), "KubeProxySick"),
        (condition_of(&[("a", &other)]), "AddressOfOtherNode"),
    ] {
        assert_eq!((failed.announced, failed.reason.as_str(), Severity::of(reason)), (false, reason, Severity::Error));
    }
}

#[test]
fn two_reports_of_missing_endpoints_outrank_a_lagging_bgp_report() {
    let routed = |reason: Option<&str>| {
        let (reason, addresses) = (reason.map(str::to_owned), "192.0.2.1".to_owned());
        let group = AddressGroup { protocol: Protocol::Bgp, reason, message: None, addresses };
        SpeakerStatus { address_groups: vec![group], ..SpeakerStatus::default() }
    };
    let (empty, lagging) = (routed(Some("NoEndpoints")), routed(None));
    let failure = |second| {
        let all = Announcements::of([("a", &empty), ("b", second), ("z", &lagging)]);
        all.outcomes(ip("192.0.2.1")).failure().map(str::to_owned)
    };
    assert_eq!(failure(&empty).as_deref(), Some("NoEndpoints"));
    assert_eq!(failure(&lagging), None);
}

/// The reports of the nodes `a`, `b` and so on, whose pods are all serving.
fn cluster(statuses: &[&SpeakerStatus], pools: &[AcceptedPool]) -> Announcements {
    Announcements::of_cluster(["a", "b", "c"].into_iter().zip(statuses.iter().copied()), |_| true, pools)
}

#[test]
fn last_report_of_a_dead_speaker_announces_nothing() {
    let survivor = |withheld| SpeakerStatus { dead_nodes: vec!["c".to_owned()], ..terms(&[], withheld) };
    let (local, silent) = (survivor(&[("192.0.2.1", "NoLocalEndpoints")]), survivor(&[]));
    for (survivor, reason) in [(&local, "NoLocalEndpoints"), (&silent, "NotYetAnnounced")] {
        let all = cluster(&[survivor, survivor, &terms(&["192.0.2.1"], &[])], &[]);
        let found = announced_condition(&all, &[ip("192.0.2.1")]).unwrap();
        assert_eq!((found.announced, found.reason.as_str(), found.is_handover), (false, reason, false));
        assert!(found.message.ends_with("node c announced 192.0.2.1 until the other speakers declared it dead"));
        let mut holdings = Holdings::default();
        all.fill(&mut holdings);
        assert_eq!(holdings.dead_speakers, ["c".to_owned()].into());
    }
}

#[test]
fn each_service_on_an_announced_address_has_its_own_condition() {
    let address = ip("192.0.2.1");
    let entry = |name: &str, reason, nodes: &[&str]| {
        UnservedService::new(format!("default/{name}"), address, reason, nodes.iter().map(|&it| it.into()).collect())
    };
    let unserved = vec![
        entry("idle", AnnouncementReason::NoEndpoints, &[]),
        entry("gone", AnnouncementReason::EndpointsDown, &["c"]),
        entry("unconfirmed", AnnouncementReason::EndpointsDown, &["b"]),
    ];
    let witness = SpeakerStatus { dead_nodes: vec!["c".to_owned()], ..terms(&[], &[]) };
    let owner = SpeakerStatus { unserved, announcing: terms(&["192.0.2.1"], &[]).announcing, ..witness.clone() };
    let all = cluster(&[&owner, &witness, &terms(&[], &[])], &[]);
    for (name, reason) in
        [("web", "Announced"), ("idle", "NoEndpoints"), ("gone", "EndpointsDown"), ("unconfirmed", "Announced")]
    {
        let found = super::announced_condition(&all, &ServiceKey::new("default", name), &[address]).unwrap();
        assert_eq!((found.announced, found.reason.as_str()), (reason == "Announced", reason), "{name}");
    }
}

#[test]
fn wait_for_the_node_of_the_only_pod_is_no_handover() {
    let address = ip("192.0.2.1");
    let witness = SpeakerStatus { dead_nodes: vec!["c".to_owned()], ..terms(&[], &[]) };
    let unserved = vec![UnservedService::new(
        "default/gone".to_owned(),
        address,
        AnnouncementReason::EndpointsDown,
        vec!["c".into()],
    )];
    let waiting = SpeakerStatus { unserved, ..witness.clone() };
    let all = cluster(&[&waiting, &witness, &terms(&[], &[])], &[]);
    for (name, reason, is_handover) in [("web", "NotYetAnnounced", true), ("gone", "EndpointsDown", false)] {
        let found = super::announced_condition(&all, &ServiceKey::new("default", name), &[address]).unwrap();
        assert_eq!((found.announced, &*found.reason, found.is_handover), (false, reason, is_handover), "{name}");
    }
}

#[test]
fn pool_for_node_addresses_is_a_warning_if_no_node_has_any_of_them() {
    let pool = serde_json::json!({
        "name": "node", "origin": "Stack", "spec": {"addresses": ["192.0.2.1"], "allowNodeAddresses": true},
    });
    let pools = [serde_json::from_value(pool).unwrap()];
    let reason = |own: &[&str]| {
        let entry = |it: &&str| serde_json::json!({"address": it, "interface": "eth0", "role": "Interface"});
        let node_addresses = serde_json::from_value(own.iter().map(entry).collect()).unwrap();
        let status = SpeakerStatus { node_addresses, ..terms(&["192.0.2.1"], &[]) };
        announced_condition(&cluster(&[&status], &pools), &[ip("192.0.2.1")]).unwrap().reason
    };
    assert_eq!(
        [reason(&["10.0.0.1"]), reason(&["192.0.2.1"]), reason(&[])],
        ["NodeAddressMissing", "Announced", "Announced"]
    );
}

#[test]
fn conflict_degrades_the_stack_whatever_else_the_speakers_report() {
    let of_bgp = |reason: Option<&str>| SpeakerStatus {
        address_groups: vec![AddressGroup {
            protocol: Protocol::Bgp,
            reason: reason.map(str::to_owned),
            message: None,
            addresses: "192.0.2.1".to_owned(),
        }],
        ..SpeakerStatus::default()
    };
    let of_layer2 = |reason| terms(&[], &[("192.0.2.1", reason)]);
    let (waiting, in_use) = (of_bgp(Some("Tentative")), of_bgp(Some("AddressInUse")));
    for statuses in [
        [of_bgp(None), of_bgp(None), of_layer2("AddressInUse")],
        [waiting.clone(), waiting.clone(), of_layer2("AddressInUse")],
        [waiting.clone(), waiting.clone(), in_use.clone()],
        [of_layer2("NoLocalEndpoints"), waiting, in_use],
    ] {
        let all = Announcements::of(["a", "b", "c"].into_iter().zip(&statuses));
        let condition = announced_condition(&all, &[ip("192.0.2.1")]).unwrap();
        assert_eq!((condition.announced, condition.reason.as_str()), (false, "AddressInUse"), "{statuses:?}");

        let mut holdings = Holdings::default();
        holdings.by_address.insert(ip("192.0.2.1"), vec![ServiceKey::new("default", "web")]);
        all.fill(&mut holdings);
        assert_eq!(holdings.degrading()[0].reason, "AddressInUse");
    }
}
