use super::*;
use crate::address::PoolCounters;
use crate::stack::children::plan::StepName;
use crate::stack::error::Scope;
use crate::stack::object::{Kind, ObjectId};
use crate::stack::status::kstatus::Cause;
use crate::stack::status::update::StepState;
use crate::testing::epoch;
use crds::configuration::AcceptedL2Advertisement;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

fn at(second: i64) -> Now {
    Now { instant: epoch(), wall: Timestamp::from_second(1_000 + second).unwrap() }
}

fn good() -> StackState {
    StackState::Good("Configuration 1 is active".to_owned())
}

fn report(stack_state: StackState) -> Report<'static> {
    Report {
        generation: 3,
        requested_at: None,
        stack_state,
        has_obstacle: false,
        is_failing: false,
        keys: KeyNames::default(),
        warning_summary: String::new(),
        steps: vec![StepOutcome {
            name: StepName::Membership,
            state: StepState::Succeeded,
            message: "done".to_owned(),
        }],
        condition_updates: vec![(
            ConditionType::SpeakersReady,
            ConditionUpdate::Is(true, Reason::Succeeded, "all".to_owned()),
        )],
        configuration: None,
        holdings: None,
        nodes_down: Vec::new(),
        lacks_net_admin: false,
        speakers: Some("3/3".to_owned()),
        peers: Vec::new(),
        sessions: None,
        source: None,
        inventory: Inventory::default(),
    }
}

fn over(before: &LoadBalancerStackStatus, report: &Report<'_>, now: Now) -> LoadBalancerStackStatus {
    status(before, report, &mut Debouncer::default(), now).0
}

fn get(status: &LoadBalancerStackStatus, type_: ConditionType) -> Option<Condition> {
    condition::get(&status.conditions, type_).cloned()
}

fn configuration(number: u64, pools: usize) -> Configuration {
    let pools = (0..pools).map(|n| AcceptedPool { name: format!("p{n:03}"), ..AcceptedPool::default() }).collect();
    Configuration { number, digest: format!("digest-{number}"), content: Content { pools, ..Content::default() } }
}

#[test]
fn the_same_report_leaves_the_status_unchanged() {
    let configuration = configuration(1, 2);
    let holdings = Holdings::default();
    let mut report = report(good());
    report.configuration = Some(&configuration);
    report.holdings = Some(&holdings);
    let first = over(&LoadBalancerStackStatus::default(), &report, at(0));
    assert_eq!(over(&first, &report, at(60)), first);
}

#[test]
fn a_status_survives_being_written_and_read() {
    let mut report = report(good());
    let configuration = configuration(1, 1);
    report.configuration = Some(&configuration);
    let first = over(&LoadBalancerStackStatus::default(), &report, at(0));
    let read: LoadBalancerStackStatus = serde_json::from_value(serde_json::to_value(&first).unwrap()).unwrap();
    assert_eq!(read, first);
}

#[test]
fn a_token_is_echoed_whatever_the_outcome() {
    let states = [
        good(),
        StackState::Failed(Cause::new(Reason::ApplyFailed, "x")),
        StackState::NotActive(Cause::new(Reason::NotActive, "x")),
        StackState::Suspended(Cause::new(Reason::Suspended, "x")),
    ];
    for stack_state in states {
        let before = over(&LoadBalancerStackStatus::default(), &report(stack_state.clone()), at(0));
        let asked = Report { requested_at: Some("now"), ..report(stack_state) };
        let after = over(&before, &asked, at(1));
        assert_eq!(after.last_handled_reconcile_at.as_deref(), Some("now"));
        let echo_only = LoadBalancerStackStatus { last_handled_reconcile_at: None, ..after };
        assert_eq!(echo_only, before, "only the echo changes");
    }
}

#[test]
fn a_token_that_is_taken_away_leaves_its_echo() {
    let asked =
        over(&LoadBalancerStackStatus::default(), &Report { requested_at: Some("now"), ..report(good()) }, at(0));
    assert_eq!(over(&asked, &report(good()), at(1)), asked);
}

#[test]
fn times_move_only_when_the_status_of_a_condition_does() {
    let first = over(&LoadBalancerStackStatus::default(), &report(good()), at(0));
    let mut other_words = report(StackState::Good("other words".to_owned()));
    other_words.condition_updates =
        vec![(ConditionType::SpeakersReady, ConditionUpdate::Is(false, Reason::SpeakersNotReady, "none".to_owned()))];
    let second = over(&first, &other_words, at(60));
    let time = |status: &LoadBalancerStackStatus, type_| get(status, type_).unwrap().last_transition_time;
    assert_eq!(time(&first, ConditionType::Ready), time(&second, ConditionType::Ready));
    assert_ne!(time(&first, ConditionType::SpeakersReady), time(&second, ConditionType::SpeakersReady));
    assert_eq!(get(&second, ConditionType::Ready).unwrap().message, "other words");
}

#[test]
fn while_work_goes_on_ready_keeps_the_generation_that_it_spoke_of() {
    let first = over(&LoadBalancerStackStatus::default(), &report(good()), at(0));
    let mut working = report(StackState::Progressing("Applying step 2/6".to_owned(), None));
    working.generation = 4;
    let second = over(&first, &working, at(1));
    assert_eq!(second.observed_generation, Some(3));
    let ready = get(&second, ConditionType::Ready).unwrap();
    assert_eq!((ready.status.as_str(), ready.observed_generation), ("True", Some(3)));
    let reconciling = get(&second, ConditionType::Reconciling).unwrap();
    assert_eq!((reconciling.status.as_str(), reconciling.observed_generation), ("True", Some(4)));
    let done = over(&second, &Report { generation: 4, ..report(good()) }, at(2));
    assert_eq!(done.observed_generation, Some(4));
    assert_eq!(get(&done, ConditionType::Ready).unwrap().observed_generation, Some(4));
    assert_eq!(get(&done, ConditionType::Reconciling), None, "abnormal-true conditions are removed");
}

#[test]
fn change_with_an_obstacle_counts_as_observed_so_that_kstatus_shows_the_cause() {
    let first = over(&LoadBalancerStackStatus::default(), &report(good()), at(0));
    let working = report(StackState::Progressing("exceeded quota".to_owned(), None));
    let second = over(&first, &Report { generation: 4, has_obstacle: true, ..working }, at(1));
    assert_eq!(second.observed_generation, Some(4));
    assert_eq!(get(&second, ConditionType::Reconciling).unwrap().message, "exceeded quota");
    assert_eq!(get(&second, ConditionType::Ready).unwrap().observed_generation, Some(3), "kubectl wait reads it");
    assert!(is_current(&first, Some(3)) && !is_current(&second, Some(4)));
}

#[test]
fn a_stalled_stack_sets_ready_and_stalled_alike_and_counts_as_observed() {
    let error = StackState::Invalid(
        Cause::new(Reason::PoolsOverlap, "pool a overlaps"),
        crate::stack::error::Scope::WithinOneObject,
    );
    let status = over(&LoadBalancerStackStatus::default(), &report(error), at(0));
    let (ready, stalled) = (get(&status, ConditionType::Ready).unwrap(), get(&status, ConditionType::Stalled).unwrap());
    assert_eq!((ready.status.as_str(), ready.reason.as_str()), ("False", "PoolsOverlap"));
    assert_eq!((stalled.status.as_str(), &stalled.reason, &stalled.message), ("True", &ready.reason, &ready.message));
    assert_eq!(status.observed_generation, Some(3));
    assert_eq!(get(&status, ConditionType::Reconciling), None);
    let healed = over(&status, &report(good()), at(1));
    assert_eq!(get(&healed, ConditionType::Stalled), None);
}

#[test]
fn an_inactive_stack_reports_only_that_it_is_inactive() {
    let status = over(
        &LoadBalancerStackStatus::default(),
        &report(StackState::NotActive(Cause::new(Reason::NotActive, "older"))),
        at(0),
    );
    assert_eq!(get(&status, ConditionType::Stalled).unwrap().reason, "NotInForce");
    assert!(status.steps.is_empty() && status.inventory.is_none() && status.pools.is_empty());
}

#[test]
fn a_failure_is_evaluated_again_after_the_debounce() {
    let first = over(&LoadBalancerStackStatus::default(), &report(good()), at(0));
    let degraded = report(StackState::Broken(Cause::new(Reason::SpeakersNotReady, "two of three")));
    let mut debounce = Debouncer::default();
    let now = at(1);
    let (kept, look_again) = status(&first, &degraded, &mut debounce, now);
    assert_eq!(get(&kept, ConditionType::Ready).unwrap().status, "True");
    let later = Now { instant: look_again.unwrap(), wall: now.wall };
    assert_eq!(later.instant - now.instant, Duration::from_secs(5));
    let (left, _) = status(&kept, &degraded, &mut debounce, later);
    assert_eq!(get(&left, ConditionType::Ready).unwrap().reason, "SpeakersNotReady");
}

#[test]
fn unchanged_conditions_stay_and_absent_ones_are_removed() {
    let mut first = report(good());
    first
        .condition_updates
        .push((ConditionType::Suspended, ConditionUpdate::Is(true, Reason::Suspended, "frozen".to_owned())));
    let before = over(&LoadBalancerStackStatus::default(), &first, at(0));
    let mut second = report(good());
    second.condition_updates = vec![
        (ConditionType::SpeakersReady, ConditionUpdate::Unchanged),
        (ConditionType::Suspended, ConditionUpdate::Absent),
    ];
    let after = over(&before, &second, at(1));
    assert_eq!(get(&after, ConditionType::SpeakersReady), get(&before, ConditionType::SpeakersReady));
    assert_eq!(get(&after, ConditionType::Suspended), None);
}

#[test]
fn a_step_keeps_its_time_while_only_its_words_change() {
    let first = over(&LoadBalancerStackStatus::default(), &report(good()), at(0));
    let mut words = report(good());
    words.steps[0].message = "other words".to_owned();
    let second = over(&first, &words, at(60));
    assert_eq!(second.steps[0].last_transition_time, first.steps[0].last_transition_time);
    assert_eq!(second.steps[0].message.as_deref(), Some("other words"));
    words.steps[0].state = StepState::Progressing;
    assert_ne!(over(&first, &words, at(60)).steps[0].last_transition_time, first.steps[0].last_transition_time);
    words.steps.clear();
    assert_eq!(over(&first, &words, at(60)).steps, first.steps, "nothing was done about them");
}

#[test]
fn the_history_holds_five_configurations_newest_first() {
    let mut status = LoadBalancerStackStatus::default();
    for number in 1..=7 {
        let configuration = configuration(number, 0);
        let mut report = report(good());
        report.configuration = Some(&configuration);
        report.source = Some(Source { revision: Some(format!("main@sha1:{number}")), ..Source::default() });
        status = over(&status, &report, at(i64::try_from(number).unwrap()));
        status = over(&status, &report, at(100));
    }
    let digests: Vec<_> = status.history.iter().map(|entry| entry.digest.as_str()).collect();
    assert_eq!(digests, ["digest-7", "digest-6", "digest-5", "digest-4", "digest-3"]);
    assert_eq!(status.history[0].revision.as_deref(), Some("main@sha1:7"));
    assert_eq!(status.configuration.unwrap().number, 7);
}

#[test]
fn pools_are_listed_with_counters_and_advertisements_and_capped_at_two_hundred() {
    let mut configuration = configuration(1, 250);
    configuration.content.l2_advertisements = vec![
        AcceptedL2Advertisement { name: "lan".to_owned(), pools: vec!["p000".to_owned()], ..Default::default() },
        AcceptedL2Advertisement {
            name: "implicit-p001".to_owned(),
            implicit: Some("no advertisement selects it".to_owned()),
            pools: vec!["p001".to_owned()],
            ..Default::default()
        },
    ];
    let counters = PoolCounters {
        total_v4: 16,
        total_v6: 8,
        assigned_v4: 2,
        assigned_v6: 1,
        available_v4: 14,
        available_v6: 7,
        draining: 1,
        resting: 3,
        reserved: 4,
        blocked: 5,
    };
    let holdings = Holdings { pools: BTreeMap::from([("p000".to_owned(), counters)]), ..Holdings::default() };
    let mut report = report(good());
    report.configuration = Some(&configuration);
    report.holdings = Some(&holdings);
    let status = over(&LoadBalancerStackStatus::default(), &report, at(0));
    assert_eq!(status.pools.len(), 200);
    assert_eq!(status.summary.as_ref().unwrap().pools.as_deref(), Some("250"));
    let reported = json!({
        "name": "p000", "origin": "Stack", "advertisedBy": "lan",
        "totalIPv4": 16, "totalIPv6": 8, "assignedIPv4": 2, "assignedIPv6": 1, "availableIPv4": 14, "availableIPv6": 7,
        "draining": 1, "resting": 3, "reserved": 4, "blocked": 5,
    });
    assert_eq!(serde_json::to_value(&status.pools[0]).unwrap(), reported);
    let none = &status.pools[1];
    assert_eq!((none.draining, none.resting, none.reserved, none.blocked), (None, None, None, None));
    assert_eq!(status.pools[1].advertised_by.as_deref(), Some("implicit-p001 (no advertisement selects it)"));
    assert_eq!(status.pools[2].advertised_by.as_deref(), Some("none: not announced"));
    report.holdings = None;
    assert_eq!(over(&status, &report, at(1)).pools, status.pools, "what is not known now stays as it was");
}

#[test]
fn the_inventory_is_written_and_an_overlong_message_is_cut() {
    let mut report = report(StackState::Broken(Cause::new(Reason::SpeakersNotReady, "ä".repeat(8_000))));
    let id = ObjectId::new(Kind::IPAddressPool, "lb", "a");
    report.inventory = Inventory::default().after(Some(&BTreeSet::from([id])), &BTreeMap::new());
    let status = over(&LoadBalancerStackStatus::default(), &report, at(0));
    assert_eq!(status.inventory.unwrap().entries.len(), 1);
    assert!(status.conditions.iter().all(|c| c.message.len() < 8_200));
}

#[test]
fn new_generation_waits_for_the_rest_of_its_commit_although_the_previous_one_was_stalled() {
    let held = StackState::Invalid(Cause::new(Reason::WouldWithdraw, "held"), Scope::BetweenObjects);
    let mut debounce = Debouncer::default();
    let later = Now { instant: epoch() + Duration::from_secs(60), ..at(60) };
    let (first, _) = status(&LoadBalancerStackStatus::default(), &report(held.clone()), &mut debounce, at(0));
    let (stalled, _) = status(&first, &report(held.clone()), &mut debounce, later);
    assert!(get(&stalled, ConditionType::Stalled).is_some());

    let (next, _) = status(&stalled, &Report { generation: 4, ..report(held) }, &mut debounce, later);
    assert!(get(&next, ConditionType::Stalled).is_none() && is_reconciling(&next), "{next:?}");
}

#[test]
fn slow_change_that_is_not_failing_has_no_deadline() {
    let slow = report(StackState::Progressing("rolling out".to_owned(), None));
    let mut debounce = Debouncer::default();
    let (first, _) = status(&LoadBalancerStackStatus::default(), &slow, &mut debounce, at(0));
    let later = Now { instant: epoch() + Duration::from_secs(600), ..at(600) };
    assert_eq!(status(&first, &slow, &mut debounce, later).0, first);
}

#[test]
fn conditions_name_a_field_as_the_charts_values_have_it() {
    let invalid = StackState::Invalid(Cause::new(Reason::WouldWithdraw, "set spec.approved"), Scope::WithinOneObject);
    let of_chart = Report { keys: KeyNames::new(&json!({}), true), ..report(invalid) };
    let shown = over(&LoadBalancerStackStatus::default(), &of_chart, at(0));
    for type_ in [ConditionType::Ready, ConditionType::Stalled] {
        assert_eq!(get(&shown, type_).unwrap().message, "set stack.approved");
    }
}
