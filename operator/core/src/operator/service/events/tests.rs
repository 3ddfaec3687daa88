use super::*;
use crate::address::input::request::Refusal;
use crate::address::status::allocation::{Assignment, Held, Kept, Waiting};
use crate::address::status::announced::AnnouncedCondition;
use crate::operator::service::status::DesiredStatus;
use crate::operator::service::testing::{grant, ip, keep};
use k8s_openapi::jiff::Timestamp;

fn assign(address: &str) -> Allocation {
    Allocation::Assign(Assignment { grant: grant(address), ..Assignment::default() })
}

fn events(
    allocation: &Allocation,
    announced: Option<&AnnouncedCondition>,
    before: &ObservedStatus,
) -> Vec<(EventType, String, String)> {
    let change = DesiredStatus::of(allocation, &[], announced, before).change(before, Timestamp::UNIX_EPOCH).unwrap();
    let all = for_change(allocation, &change, before, None);
    all.into_iter().map(|event| (event.severity, event.reason, event.message)).collect()
}

fn one(severity: EventType, reason: &str, message: &str) -> (EventType, String, String) {
    (severity, reason.to_owned(), message.to_owned())
}

#[test]
fn events_follow_the_addresses_that_the_status_gains_and_loses() {
    let before = ObservedStatus { exact: true, ..ObservedStatus::default() };
    let allocated = one(EventType::Normal, "IPAllocated", "192.0.2.1 from pool a");
    assert_eq!(events(&keep("192.0.2.1"), None, &before), std::slice::from_ref(&allocated));
    let before = ObservedStatus { addresses: vec![ip("192.0.2.9")], exact: true, ..ObservedStatus::default() };
    let released = one(EventType::Normal, "Released", "released 192.0.2.9");
    assert_eq!(events(&keep("192.0.2.1"), None, &before), [released.clone(), allocated]);
    assert_eq!(events(&Allocation::Release(vec![]), None, &before), std::slice::from_ref(&released));
    let before =
        ObservedStatus { addresses: vec![ip("192.0.2.1"), ip("192.0.2.9")], exact: true, ..ObservedStatus::default() };
    let kept = one(EventType::Normal, "Allocated", "192.0.2.1 from pool a");
    assert_eq!(events(&assign("192.0.2.1"), None, &before), [released, kept], "it gets nothing");
}

#[test]
fn a_refusal_is_a_warning_with_the_reason_of_the_condition_also_when_the_old_address_stays() {
    let refusal = Refusal::new(crds::condition::WaitingReason::AddressHeld, "10.8.0.7 is held by web/shop");
    let before = ObservedStatus { addresses: vec![ip("192.0.2.1")], exact: true, ..ObservedStatus::default() };
    let kept = Kept::Old(vec![Held { address: ip("192.0.2.1"), pool: Some("a".to_owned()) }]);
    let waiting = |kept| Allocation::Waiting(Waiting::new(refusal.clone(), kept));
    let message = "192.0.2.1 from pool a; AddressHeld: 10.8.0.7 is held by web/shop";
    assert_eq!(events(&waiting(kept), None, &before), [one(EventType::Warning, "AddressHeld", message)]);
    let empty = ObservedStatus { exact: true, ..ObservedStatus::default() };
    let message = "10.8.0.7 is held by web/shop";
    assert_eq!(events(&waiting(Kept::Nothing), None, &empty), [one(EventType::Warning, "AddressHeld", message)]);
}

#[test]
fn a_new_announcing_node_and_a_withheld_address_emit_events() {
    let first = DesiredStatus::of(&keep("192.0.2.1"), &[], None, &ObservedStatus::default());
    let change =
        first.change(&ObservedStatus { exact: true, ..ObservedStatus::default() }, Timestamp::UNIX_EPOCH).unwrap();
    let before = ObservedStatus {
        addresses: vec![ip("192.0.2.1")],
        exact: true,
        allocated: change.set.first().cloned(),
        announced: None,
        reachable: None,
    };
    let condition = |announced, reason: &str, message: &str| AnnouncedCondition {
        announced,
        reason: reason.to_owned(),
        message: message.to_owned(),
        is_handover: false,
    };
    let good = condition(true, "Announced", "announcing 192.0.2.1 from node b");
    let expected = one(EventType::Normal, "Announcing", "announcing 192.0.2.1 from node b");
    assert_eq!(events(&keep("192.0.2.1"), Some(&good), &before), [expected]);
    let bad = condition(false, "NoEndpoints", "192.0.2.1 is withheld");
    let expected = |severity| [one(severity, "NoEndpoints", &bad.message)];
    assert_eq!(events(&keep("192.0.2.1"), Some(&bad), &before), expected(EventType::Normal));
    let change =
        DesiredStatus::of(&keep("192.0.2.1"), &[], Some(&good), &before).change(&before, Timestamp::UNIX_EPOCH);
    let served = ObservedStatus { announced: change.unwrap().set.pop(), ..before.clone() };
    assert_eq!(events(&keep("192.0.2.1"), Some(&bad), &served), expected(EventType::Warning));
    let in_use = condition(false, "AddressInUse", "x");
    assert_eq!(events(&keep("192.0.2.1"), Some(&in_use), &before), [one(EventType::Warning, "AddressInUse", "x")]);
    let pending = condition(false, "NotYetAnnounced", "x");
    assert_eq!(events(&keep("192.0.2.1"), Some(&pending), &before), []);
}

#[test]
fn a_conflict_and_a_lost_announcement_warn_but_a_resolved_conflict_does_not() {
    let allocation = keep("192.0.2.1");
    let condition = |reason: &str, message: &str| AnnouncedCondition {
        announced: true,
        reason: reason.to_owned(),
        message: message.to_owned(),
        is_handover: false,
    };
    let (clean, conflict) =
        (condition("Announced", "from node b"), condition("AddressConflict", "from node b; x claims it"));
    let mut observed = ObservedStatus { addresses: vec![ip("192.0.2.1")], exact: true, ..ObservedStatus::default() };
    let mut emit = |desired: &AnnouncedCondition| {
        let change = DesiredStatus::of(&allocation, &[], Some(desired), &observed)
            .change(&observed, Timestamp::UNIX_EPOCH)
            .unwrap();
        let events = for_change(&allocation, &change, &observed, None);
        for condition in change.set {
            let allocated = condition.type_ == ConditionType::ServiceAllocated.as_str();
            *(if allocated { &mut observed.allocated } else { &mut observed.announced }) = Some(condition);
        }
        events.into_iter().filter(|event| event.action == "Announce").map(|event| event.reason).collect::<Vec<_>>()
    };
    assert_eq!(emit(&clean), ["Announcing"]);
    assert_eq!(emit(&conflict), ["AddressConflict"]);
    assert_eq!(emit(&clean), [""; 0]);
    assert_eq!(emit(&condition("Announced", "from node c")), ["Announcing"]);
    let unannounced =
        AnnouncedCondition { announced: false, ..condition("NotYetAnnounced", "no speaker has answered for it yet") };
    assert_eq!(emit(&unannounced), ["NotYetAnnounced"], "the address was announced before");
}

#[test]
fn a_yield_event_names_the_new_holder() {
    let before = ObservedStatus { exact: true, ..ObservedStatus::default() };
    let allocation = keep("192.0.2.2");
    let change = DesiredStatus::of(&allocation, &[], None, &before).change(&before, Timestamp::UNIX_EPOCH).unwrap();
    let to = ServiceKey::new("web", "older");
    let older = Yielded { address: ip("192.0.2.1"), to, why: "that one is older".to_owned() };
    let all = for_change(&allocation, &change, &before, Some(&older));
    assert_eq!((all[0].severity, all[0].reason.as_str()), (EventType::Warning, "Yielded"));
    assert!(all[0].message.contains("192.0.2.1") && all[0].message.contains("web/older"));
}

#[test]
fn an_announcement_warning_is_not_a_refusal() {
    let warning = |action| ServiceEvent::new(EventType::Warning, "X", action, "");
    assert!(warning(ALLOCATE).is_refusal());
    assert!(!warning("Announce").is_refusal());
    assert!(!ServiceEvent { severity: EventType::Normal, ..warning(ALLOCATE) }.is_refusal());
}

#[test]
fn every_delayed_refusal_still_applies_until_the_service_gets_what_it_requests() {
    let observe = |allocation: &Allocation| {
        let empty = ObservedStatus::default();
        let change = DesiredStatus::of(allocation, &[], None, &empty).change(&empty, Timestamp::UNIX_EPOCH).unwrap();
        ObservedStatus { allocated: change.set.first().cloned(), ..empty }
    };
    for reason in WaitingReason::ALL {
        for kept in [Kept::Nothing, Kept::Old(grant("192.0.2.1").held), Kept::Untouched] {
            let waiting = Allocation::Waiting(Waiting::new(Refusal::new(*reason, "why"), kept));
            let Some(event) = for_allocation(&waiting, false) else { continue };
            assert!(event.still_applies(&observe(&waiting)), "{waiting:?}");
            assert!(!event.still_applies(&observe(&keep("192.0.2.1"))), "{waiting:?}");
        }
    }
}

#[test]
fn a_lost_session_and_a_missing_advertisement_warn_at_once() {
    let condition = |status, reason| crds::condition::condition(ConditionType::ServiceAnnounced, status, reason, "");
    for (reason, was_announced, is_delayed) in [
        ("NoSession", false, true),
        ("NoSession", true, false),
        ("NoAdvertisement", false, false),
        ("NoAdvertisement", true, false),
        ("EndpointsDown", false, false),
    ] {
        let before = ObservedStatus {
            announced: was_announced.then(|| condition(true, "Announced")),
            ..ObservedStatus::default()
        };
        let event = announced(&condition(false, reason), false, &before).unwrap();
        assert_eq!((event.severity, event.is_normal_during_install()), (EventType::Warning, is_delayed), "{reason}");
    }
}
