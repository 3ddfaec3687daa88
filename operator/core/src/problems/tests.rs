use serde_json::{Value, from_value, json};

use super::*;
use crate::address::status::warnings::Warning;
use crate::stack::status::fleet::Fleet;

const SINCE: Timestamp = Timestamp::constant(1_000, 0);

fn dated(type_: ConditionType, status: bool, reason: &str) -> Condition {
    let mut condition = condition::condition(type_, status, reason, "");
    condition.last_transition_time.0 = SINCE;
    condition
}

/// The state of a Service without probes, whose condition `Announced` has this reason.
fn state(announced: &str, has_unready_pods: bool) -> ServiceState {
    let unready = Value::from_iter(has_unready_pods.then_some("web/shop"));
    let status = from_value(json!({"announcing": [{"address": "192.0.2.1"}], "unreadyServices": unready})).unwrap();
    let shown = ObservedStatus {
        addresses: vec![[192, 0, 2, 1].into()],
        allocated: Some(dated(ConditionType::ServiceAllocated, true, "Allocated")),
        announced: Some(dated(ConditionType::ServiceAnnounced, announced == "Announced", announced)),
        ..ObservedStatus::default()
    };
    let announcements = Announcements::of_cluster([("a", &status)].into_iter(), |_| true, &[]);
    of_service(&ServiceKey::new("web", "shop"), &shown, &announcements)
}

fn names(subjects: &[Subject]) -> Vec<String> {
    subjects.iter().map(|it| format!("{} {} {}", it.kind, it.object, it.reason)).collect()
}

#[test]
fn service_without_pods_is_idle_and_one_with_unready_pods_is_not() {
    let problem = Problem { since: Some(SINCE), ..Problem::new("NoEndpoints", "") };
    assert_eq!(state("NoEndpoints", false), ServiceState::Idle(problem.clone()));
    assert_eq!(state("NoEndpoints", true), ServiceState::Waiting(problem));
}

#[test]
fn announced_service_with_unready_pods_is_unreachable_without_probes() {
    assert_eq!(state("Announced", false), ServiceState::Working);
    assert!(matches!(state("Announced", true), ServiceState::Unreachable(it) if it.reason == "NoReadyEndpoints"));
}

#[test]
fn silenced_pool_is_intended_and_a_missing_advertisement_is_not() {
    assert!(matches!(state("PoolSilenced", false), ServiceState::Idle(_)));
    assert!(matches!(state("NoAdvertisement", false), ServiceState::Waiting(_)));
}

#[test]
fn only_a_live_speaker_reports_conditions_and_sessions() {
    let sessions = json!([{"peer": "up", "state": "Established"}, {"peer": "down", "state": "Idle"}]);
    let conditions = [dated(ConditionType::PreflightFailed, true, "KernelAnswers")];
    let status = from_value(json!({"conditions": conditions, "bgp": {"sessions": sessions}})).unwrap();
    let liveness = Liveness::of([("a", &status), ("b", &status)], |node| node == "a");
    let of = |node| names(&Subject::of_speaker(node, &status, &liveness));
    assert_eq!(of("a"), ["Node a KernelAnswers", "Session a/down SessionDown"]);
    assert!(of("b").is_empty());
}

#[test]
fn stack_names_the_nodes_of_its_warnings_and_those_without_a_speaker() {
    let conditions = [
        dated(ConditionType::Announced, true, "Succeeded"),
        dated(ConditionType::Degraded, true, "TrafficAtRisk"),
        dated(ConditionType::Suspended, true, "Suspended"),
    ];
    let warnings = [
        Warning { nodes: vec!["c".into()], ..Warning::new(AnnouncementReason::NodeDown, String::new()) },
        Warning::new(AnnouncementReason::RolloutStuck, String::new()),
    ];
    let fleet = Fleet { missing: vec!["b".into()], ..Fleet::default() };
    assert_eq!(
        names(&Subject::of_stack(&conditions, &warnings, &fleet)),
        ["Stack Suspended Suspended", "Node c NodeDown", "Stack Degraded RolloutStuck", "Node b SpeakersNotReady"]
    );
}

#[test]
fn many_services_with_one_reason_are_counted_and_hide_no_other() {
    let subject = |object: String, reason: &str| Subject { kind: "WaitingService", object, reason: reason.into() };
    let many = Vec::from_iter((0..1_000).map(|number| subject(format!("a/{number}"), "NoFreeAddress")));
    let ingress = subject("z/ingress".into(), "NoEndpoints");
    let series = limited(many.iter().chain([&ingress, &ingress]));
    assert_eq!((series.len(), series[&ingress], series[&subject("(others)".into(), "NoFreeAddress")]), (52, 1, 950));
}
