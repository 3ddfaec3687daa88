use super::*;

fn held(address: &str, pool: Option<&str>) -> Held {
    Held { address: address.parse().unwrap(), pool: pool.map(str::to_owned) }
}

#[test]
fn the_pool_of_a_grant_can_be_read_back_from_every_message_that_names_it() {
    let grants = vec![held("192.0.2.1", Some("a")), held("2001:db8::1", Some("pool-b.lan"))];
    let keep = Allocation::Keep(Grant {
        held: grants.clone(),
        draining: true,
        remarks: vec!["a remark".to_owned()],
        ..Grant::default()
    });
    let refusal = Refusal::new(WaitingReason::AddressHeld, "192.0.2.1 from pool x");
    let waiting = Allocation::Waiting(Waiting::new(refusal, Kept::Old(grants)));
    for allocation in [keep, waiting] {
        let message = allocation.condition().unwrap().message;
        assert_eq!(granted_pool(&message, "192.0.2.1".parse().unwrap()).as_deref(), Some("a"), "{message}");
        assert_eq!(granted_pool(&message, "2001:db8::1".parse().unwrap()).as_deref(), Some("pool-b.lan"), "{message}");
        assert_eq!(granted_pool(&message, "92.0.2.1".parse().unwrap()).as_deref(), None, "{message}");
        assert_eq!(granted_pool(&message, "192.0.2.11".parse().unwrap()).as_deref(), None, "{message}");
    }
    assert_eq!(granted_pool("no pool", "192.0.2.1".parse().unwrap()).as_deref(), None);
    assert_eq!(granted_pool("192.0.2.1 from pool ", "192.0.2.1".parse().unwrap()).as_deref(), None);
}

#[test]
fn a_service_that_keeps_its_old_address_is_allocated_and_reports_the_refusal() {
    let refusal = Refusal::new(WaitingReason::AddressHeld, "192.0.2.9 is held by web/shop");
    let kept = Kept::Old(vec![held("192.0.2.1", Some("a"))]);
    let allocation = Allocation::Waiting(Waiting::new(refusal, kept));
    let reported = allocation.condition().unwrap();
    assert!(reported.allocated);
    assert_eq!(reported.reason, "KeptOldAddress");
    assert_eq!(reported.message, "192.0.2.1 from pool a; AddressHeld: 192.0.2.9 is held by web/shop");
    assert_eq!(allocation.addresses(), Some(vec!["192.0.2.1".parse().unwrap()]));
}

#[test]
fn an_untouched_status_has_no_desired_addresses() {
    let refusal = Refusal::new(WaitingReason::AnotherController, "x");
    let waiting = Allocation::Waiting(Waiting::new(refusal, Kept::Untouched));
    assert_eq!(waiting.addresses(), None);
    assert_eq!(Allocation::LeaveAlone.addresses(), None);
    assert_eq!(Allocation::LeaveAlone.condition(), None);
    assert_eq!(Allocation::Release(vec![]).addresses(), Some(vec![]));
}

#[test]
fn a_renumbering_message_lists_new_addresses_first_and_the_expiry_of_old_ones() {
    let until = |text: &str| text.parse::<Timestamp>().unwrap();
    let retiring = vec![
        Retiring { held: held("192.0.2.1", Some("a")), until: until("2023-11-14T22:14:20Z") },
        Retiring { held: held("192.0.2.11", None), until: until("2023-11-14T22:15:00Z") },
    ];
    let new = vec![held("2001:db8::1", Some("b")), held("192.0.2.9", Some("b"))];
    let remarks = vec!["192.0.2.9 is shared with web/shop".to_owned()];
    let allocation =
        Allocation::Keep(Grant { held: new.clone(), retiring: retiring.clone(), remarks, ..Grant::default() });
    let reported = allocation.condition().unwrap();
    assert_eq!((reported.allocated, reported.reason), (true, "Renumbering"));
    assert_eq!(
        reported.message,
        "2001:db8::1 from pool b, 192.0.2.9 from pool b, 192.0.2.1 from pool a until 2023-11-14T22:14:20Z, \
         192.0.2.11 of no pool until 2023-11-14T22:15:00Z; 192.0.2.9 is shared with web/shop"
    );
    let shown = ["2001:db8::1", "192.0.2.9", "192.0.2.1", "192.0.2.11"].map(|text| text.parse().unwrap());
    assert_eq!(allocation.addresses(), Some(shown.to_vec()));
    let refusal = Refusal::new(WaitingReason::AddressHeld, "192.0.2.1 from pool x until 2030-01-01T00:00:00Z");
    let waiting = Allocation::Waiting(Waiting {
        refusal,
        kept: Kept::Old(new),
        retiring,
        yielded: None,
        notes: Notes::default(),
    });
    for allocation in [allocation, waiting] {
        let message = allocation.condition().unwrap().message;
        let read = |address: &str| granted_until(&message, address.parse().unwrap());
        assert_eq!(read("192.0.2.1"), Some(until("2023-11-14T22:14:20Z")), "{message}");
        assert_eq!(read("192.0.2.11"), Some(until("2023-11-14T22:15:00Z")), "{message}");
        assert_eq!((read("192.0.2.9"), read("2001:db8::1"), read("192.0.2.2")), (None, None, None), "{message}");
        assert_eq!(granted_pool(&message, "192.0.2.1".parse().unwrap()).as_deref(), Some("a"), "{message}");
        assert_eq!(granted_pool(&message, "192.0.2.11".parse().unwrap()).as_deref(), None, "{message}");
    }
}

#[test]
fn an_old_address_alone_is_still_an_address() {
    let refusal = Refusal::new(WaitingReason::PoolNotFound, "there is no pool b");
    let until = "2023-11-14T22:14:20Z".parse().unwrap();
    let retiring = vec![Retiring { held: held("192.0.2.1", Some("a")), until }];
    let waiting = Waiting { refusal, kept: Kept::Nothing, retiring, yielded: None, notes: Notes::default() };
    let allocation = Allocation::Waiting(waiting);
    let reported = allocation.condition().unwrap();
    assert!(reported.allocated);
    assert_eq!(reported.message, "192.0.2.1 from pool a until 2023-11-14T22:14:20Z; PoolNotFound: there is no pool b");
    assert_eq!(allocation.addresses(), Some(vec!["192.0.2.1".parse().unwrap()]));
}

#[test]
fn a_time_that_cannot_be_read_is_none() {
    for message in ["192.0.2.1 from pool a until then", "192.0.2.1 from pool a until ", "192.0.2.1 from pool a"] {
        assert_eq!(granted_until(message, "192.0.2.1".parse().unwrap()), None, "{message}");
    }
}

#[test]
fn the_sharing_digest_ends_the_message_and_can_be_read_back() {
    let grants = vec![held("192.0.2.1", Some("a"))];
    let terms = Some("0a1b2c3d".to_owned());
    let remarks = vec!["192.0.2.1 is shared with web/shop".to_owned()];
    let disagreements = vec!["a disagreement".to_owned()];
    let keep = Grant {
        held: grants.clone(),
        remarks,
        notes: Notes { disagreements, terms: terms.clone(), ..Notes::default() },
        ..Grant::default()
    };
    let refusal = Refusal::new(WaitingReason::AddressHeld, "x; sharing terms of x");
    let (retiring, disagreements) = (vec![], vec![]);
    let waiting = Waiting {
        refusal,
        kept: Kept::Old(grants),
        retiring,
        yielded: None,
        notes: Notes { disagreements, terms, ..Notes::default() },
    };
    for allocation in [Allocation::Keep(keep), Allocation::Waiting(waiting)] {
        let message = allocation.condition().unwrap().message;
        assert!(message.ends_with("; sharing terms 0a1b2c3d"), "{message}");
        assert_eq!(granted_terms(&message), Some("0a1b2c3d"), "{message}");
        assert_eq!(granted_pool(&message, "192.0.2.1".parse().unwrap()).as_deref(), Some("a"), "{message}");
    }
    assert_eq!(granted_terms("192.0.2.1 from pool a"), None);
}
