use super::*;

mod sides;

const ALIVE: Liveness = Liveness::Alive { cut: BTreeSet::new() };

/// The record of a node with one interface.
fn on(subnet: &str) -> Arc<MemberRecord> {
    let interface = crate::view::Interface {
        name: "eth0".into(),
        mac: crate::Mac([2, 0, 0, 0, 0, 1]),
        subnets: vec![subnet.parse().unwrap()],
        carrier: true,
        default_route: true,
    };
    Arc::new(MemberRecord { interfaces: vec![interface], ..MemberRecord::default() })
}

fn segment_of(subnet: &str) -> BTreeSet<SegmentId> {
    [SegmentId::of(subnet.parse().unwrap())].into()
}

/// Whether node `a` must probe, given its view of `b` and whether the API server counts on both.
fn is_unverified(b: Option<Liveness>, counted: bool) -> bool {
    is_unverified_when(BTreeSet::new(), b, counted)
}

fn is_unverified_when(unconfirmed_on: BTreeSet<SegmentId>, b: Option<Liveness>, counted: bool) -> bool {
    let member = b.map(|liveness| {
        ("b".into(), RemoteMember { liveness, incarnation: Incarnation(1), facts: on("192.0.2.2/24"), holding: None })
    });
    let own = on("192.0.2.1/24");
    let snapshot = MembershipSnapshot {
        members: member.into_iter().collect(),
        own,
        unconfirmed_on,
        ..MembershipSnapshot::default()
    };
    let liveness = if counted { ALIVE } else { Liveness::Dead };
    let members = ["a", "b"].map(|node| {
        (
            node.into(),
            Member { liveness: liveness.clone(), availability: crate::view::Availability::Ready, record: None },
        )
    });
    snapshot.has_unverified_owners(&"a".into(), &members.into())
}

#[test]
fn owners_are_unverified_while_a_counted_member_is_not_heard() {
    assert!(!is_unverified(Some(ALIVE), true));
    assert!(is_unverified(None, true), "it has just started, and nothing came through yet");
    assert!(is_unverified(Some(Liveness::Unreachable), true));
    assert!(is_unverified(Some(Liveness::Lost), false), "nobody could confirm that it is dead");
    assert!(!is_unverified(Some(Liveness::Dead), false));
    assert!(!is_unverified(None, false), "no speaker runs there");
}

#[test]
fn owners_are_unverified_after_link_up_until_a_join_ack() {
    let there = || segment_of("192.0.2.0/24");
    assert!(is_unverified_when(there(), Some(ALIVE), true), "it hears the others again, who have succeeded it");
    assert!(!is_unverified_when(there(), Some(Liveness::Dead), false), "it is alone");
    assert!(!is_unverified_when(there(), None, false), "it has no members");
    assert!(!is_unverified_when(segment_of("10.0.0.0/8"), Some(ALIVE), true), "no other stands on that one");
}

#[test]
fn owners_are_unverified_after_losing_the_address_on_the_shared_segment() {
    let is_unverified = |own: &str| {
        let member = RemoteMember {
            liveness: Liveness::Dead,
            incarnation: Incarnation(1),
            facts: on("192.0.2.2/24"),
            holding: None,
        };
        let members = [("b".into(), member)].into();
        let snapshot = MembershipSnapshot {
            members,
            own: on(own),
            unconfirmed_on: segment_of(own),
            ..MembershipSnapshot::default()
        };
        snapshot.has_unverified_owners(&"a".into(), &BTreeMap::new())
    };
    assert!(is_unverified("2001:db8::1/64"), "its interface has an IPv6 address alone");
    assert!(!is_unverified("192.0.2.1/24"), "it is the last one on their segment");
}

#[test]
fn owners_are_unverified_after_a_missed_death() {
    let death = |missed_death| MembershipSnapshot { missed_death, ..MembershipSnapshot::default() };
    assert!(death(true).has_unverified_owners(&"a".into(), &BTreeMap::new()), "others have succeeded that one");
    assert!(!death(false).has_unverified_owners(&"a".into(), &BTreeMap::new()));
}

#[test]
fn node_that_hears_no_member_on_one_of_two_networks_is_isolated() {
    let snapshot = |cut: BTreeSet<SegmentId>, unconfirmed_on| {
        let member = RemoteMember {
            liveness: Liveness::Alive { cut },
            incarnation: Incarnation(1),
            facts: on("192.0.2.2/24"),
            holding: None,
        };
        MembershipSnapshot { members: [("b".into(), member)].into(), unconfirmed_on, ..MembershipSnapshot::default() }
    };
    let second = || segment_of("198.51.100.0/24");
    assert!(MembershipSnapshot::default().is_isolated());
    assert!(!snapshot(BTreeSet::new(), BTreeSet::new()).is_isolated());
    assert!(!snapshot(second(), BTreeSet::new()).is_isolated(), "the others there have declared it dead");
    assert!(!snapshot(BTreeSet::new(), second()).is_isolated(), "nobody else is there");
    assert!(snapshot(second(), second()).is_isolated());
}
