use super::*;
use crate::address::input::request::Refusal;
use crate::address::status::allocation::{Held, Kept, Waiting};
use crate::operator::service::testing::{ip, keep};

fn waiting(kept: Kept) -> Allocation {
    let refusal = Refusal::new(crds::condition::WaitingReason::NoFreeAddress, "none free");
    Allocation::Waiting(Waiting::new(refusal, kept))
}

fn announced(message: &str) -> AnnouncedCondition {
    AnnouncedCondition {
        announced: true,
        reason: "Announced".to_owned(),
        message: message.to_owned(),
        is_handover: false,
    }
}

fn time(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn change(
    allocation: &Allocation,
    announced: Option<&AnnouncedCondition>,
    observed: &ObservedStatus,
) -> Option<Change> {
    DesiredStatus::of(allocation, &[], announced, observed).change(observed, time(100))
}

/// Returns the status after a change.
fn after(change: &Change, before: &ObservedStatus) -> ObservedStatus {
    let find = |type_: ConditionType, present: &Option<Condition>| {
        let set = change.set.iter().find(|condition| condition.type_ == type_.as_str()).cloned();
        set.or_else(|| present.clone()).filter(|_| !change.removed.contains(&type_))
    };
    ObservedStatus {
        addresses: change.addresses.clone().unwrap_or_else(|| before.addresses.clone()),
        exact: true,
        allocated: find(ConditionType::ServiceAllocated, &before.allocated),
        announced: find(ConditionType::ServiceAnnounced, &before.announced),
        reachable: find(ConditionType::ServiceReachable, &before.reachable),
    }
}

fn empty() -> ObservedStatus {
    ObservedStatus { exact: true, ..ObservedStatus::default() }
}

#[test]
fn an_allocation_is_one_write_and_then_none() {
    let first = change(&keep("192.0.2.1"), None, &empty()).unwrap();
    let patch = first.patch(&ServiceKey::new("web", "shop"), "42");
    assert_eq!(
        patch,
        json!({
            "metadata": {"namespace": "web", "name": "shop", "resourceVersion": "42"},
            "status": {
                "loadBalancer": {"ingress": [{"ip": "192.0.2.1", "ipMode": "VIP"}]},
                "conditions": [{
                    "type": "lbstack.dev/Allocated", "status": "True", "reason": "Allocated",
                    "message": "192.0.2.1 from pool a", "lastTransitionTime": "1970-01-01T00:01:40Z",
                }],
            },
        })
    );
    assert_eq!(change(&keep("192.0.2.1"), None, &after(&first, &empty())), None);
}

#[test]
fn an_announcement_is_added_beside_the_existing_condition() {
    let observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    let second = change(&keep("192.0.2.1"), Some(&announced("from node a")), &observed).unwrap();
    assert_eq!(
        (second.addresses.as_ref(), second.set.len(), second.set[0].type_.as_str()),
        (None, 1, "lbstack.dev/Announced")
    );
    assert_eq!(change(&keep("192.0.2.1"), Some(&announced("from node a")), &after(&second, &observed)), None);
}

#[test]
fn a_new_message_keeps_the_transition_time() {
    let mut observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    let condition = observed.allocated.as_mut().unwrap();
    condition.message = "other words".to_owned();
    let changed = DesiredStatus::of(&keep("192.0.2.1"), &[], None, &observed).change(&observed, time(999)).unwrap();
    assert_eq!(changed.set[0].last_transition_time.0, time(100));
}

#[test]
fn a_new_address_resets_the_announced_condition() {
    let mut observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    let previous = announced("announcing 192.0.2.1 from node a");
    observed = after(&change(&keep("192.0.2.1"), Some(&previous), &observed).unwrap(), &observed);
    let moved = change(&keep("192.0.2.2"), Some(&previous), &observed).unwrap();
    let condition = moved.set.iter().find(|condition| condition.type_ == "lbstack.dev/Announced").unwrap();
    assert_eq!((condition.status.as_str(), condition.reason.as_str()), ("False", "NotYetAnnounced"));
}

#[test]
fn a_release_clears_the_addresses_and_only_our_conditions() {
    let mut observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    observed = after(&change(&keep("192.0.2.1"), Some(&announced("x")), &observed).unwrap(), &observed);
    let released = change(&Allocation::Release(vec![ip("192.0.2.1")]), None, &observed).unwrap();
    assert_eq!(
        released.patch(&ServiceKey::new("web", "shop"), "7")["status"],
        json!({
            "loadBalancer": {"ingress": null},
            "conditions": [
                {"$patch": "delete", "type": "lbstack.dev/Allocated"},
                {"$patch": "delete", "type": "lbstack.dev/Announced"},
            ],
        })
    );
    assert_eq!(change(&Allocation::Release(vec![]), None, &after(&released, &observed)), None);
}

#[test]
fn a_service_that_waits_shows_no_address_but_one_that_kept_its_old_one_does() {
    let nothing = change(&waiting(Kept::Nothing), None, &empty()).unwrap();
    assert_eq!((nothing.addresses, nothing.set[0].status.as_str()), (None, "False"));
    let observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    let old = Kept::Old(vec![Held { address: ip("192.0.2.1"), pool: None }]);
    let kept = change(&waiting(old), None, &observed).unwrap();
    assert_eq!((kept.addresses, kept.set[0].reason.as_str()), (None, "KeptOldAddress"));
    let taken = change(&waiting(Kept::Nothing), None, &observed).unwrap();
    assert_eq!(taken.addresses, Some(vec![]));
}

#[test]
fn a_foreign_status_gets_a_reason_and_keeps_its_addresses() {
    let observed = ObservedStatus { addresses: vec![ip("203.0.113.1")], exact: false, ..ObservedStatus::default() };
    let change = change(&waiting(Kept::Untouched), None, &observed).unwrap();
    assert_eq!((change.addresses, change.set.len(), change.removed.len()), (None, 1, 0));
    assert_eq!(
        super::DesiredStatus::of(&Allocation::LeaveAlone, &[], None, &observed).change(&observed, time(0)),
        None
    );
}

#[test]
fn an_address_that_another_wrote_without_a_mode_gets_ours_once() {
    let mut observed = ObservedStatus { addresses: vec![ip("192.0.2.1")], exact: false, ..ObservedStatus::default() };
    let adopting = change(&keep("192.0.2.1"), None, &observed).unwrap();
    assert_eq!(adopting.addresses, Some(vec![ip("192.0.2.1")]));
    observed = after(&adopting, &observed);
    observed.exact = false;
    assert_eq!(change(&keep("192.0.2.1"), None, &observed), None, "the operator does not fight another writer");
}

#[test]
fn condition_allocated_has_the_time_at_which_the_addresses_were_replaced() {
    let observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    let moved = DesiredStatus::of(&keep("192.0.2.2"), &[], None, &observed).change(&observed, time(200)).unwrap();
    assert_eq!(after(&moved, &observed).allocated.unwrap().last_transition_time.0, time(200));
}

#[test]
fn condition_allocated_keeps_its_time_when_the_service_gains_a_second_address() {
    let observed = after(&change(&keep("192.0.2.1"), None, &empty()).unwrap(), &empty());
    let Allocation::Keep(mut grant) = keep("192.0.2.1") else { panic!("not kept") };
    grant.held.push(Held { address: ip("2001:db8::1"), pool: Some("a".into()) });
    let grown = DesiredStatus::of(&Allocation::Keep(grant), &[], None, &observed).change(&observed, time(200)).unwrap();
    let status = after(&grown, &observed);
    assert_eq!((status.addresses.len(), status.allocated.unwrap().last_transition_time.0), (2, time(100)));
}
