use super::*;

#[test]
fn a_relist_reports_deletions_only_when_complete() {
    let mut listing = Listing::<&str>::default();
    let key = |object: &&'static str| *object;
    assert!(matches!(listing.step(ListEvent::Started, key), Step::Started));
    assert!(matches!(listing.step(ListEvent::Applied("a"), key), Step::Applied("a")));
    assert!(matches!(listing.step(ListEvent::Applied("b"), key), Step::Applied("b")));
    assert!(matches!(listing.step(ListEvent::Listed, key), Step::Listed(gone) if gone.is_empty()));
    assert!(matches!(listing.step(ListEvent::Applied("c"), key), Step::Applied("c")));
    assert!(matches!(listing.step(ListEvent::Deleted("b"), key), Step::Deleted("b")));
    // An interrupted list restarts without reporting any deletion.
    assert!(matches!(listing.step(ListEvent::Started, key), Step::Started));
    assert!(matches!(listing.step(ListEvent::Started, key), Step::Started));
    assert!(matches!(listing.step(ListEvent::Applied("c"), key), Step::Applied("c")));
    assert!(matches!(listing.step(ListEvent::Listed, key), Step::Listed(gone) if gone == ["a"]));
}

#[test]
fn the_sync_waits_for_every_required_input() {
    let start = crate::testing::epoch();
    let all = |number| InitialSync {
        services: true,
        namespaces: true,
        nodes: true,
        ledger: true,
        speakers: true,
        slices: true,
        configuration: Some(number),
        ..InitialSync::new(start)
    };
    assert!(all(1).try_finish(start));
    for missing in [
        InitialSync { services: false, ..all(1) },
        InitialSync { namespaces: false, ..all(1) },
        InitialSync { nodes: false, ..all(1) },
        InitialSync { ledger: false, ..all(1) },
        InitialSync { configuration: None, ..all(1) },
    ] {
        let mut missing = missing;
        assert!(!missing.try_finish(start + Duration::from_secs(3600)), "{missing:?}");
    }
}

#[test]
fn sync_waits_briefly_for_speakers_only_with_a_configuration() {
    let start = crate::testing::epoch();
    let without = |number| InitialSync {
        services: true,
        namespaces: true,
        nodes: true,
        ledger: true,
        configuration: Some(number),
        ..InitialSync::new(start)
    };
    assert!(without(0).try_finish(start));
    assert!(!InitialSync { speakers: true, ..without(1) }.try_finish(start));
    assert!(InitialSync { speakers: true, slices: true, ..without(1) }.try_finish(start));
    let mut waiting = without(1);
    assert!(!waiting.try_finish(start));
    let at = waiting.speakers_deadline.0.unwrap();
    assert!(waiting.try_finish(at));
    assert!(!waiting.has_speakers());
}
