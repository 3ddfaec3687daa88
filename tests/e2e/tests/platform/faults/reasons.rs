//! Each word that a stack or a configuration object can say, and the test that makes it say so.
//!
//! Rule: a reason that nothing produces is a promise that nobody kept; a new one without a row here fails.

use anyhow::{Result, ensure};
use crds::condition::Reason;
use e2e::harness::Test;
use e2e::lab::Lab;

const FAULTS: &str = include_str!("../faults.rs");
const DRIFT: &str = include_str!("../drift.rs");
const TRUTH: &str = include_str!("../truth.rs");
const GAPS: &str = include_str!("../gaps.rs");
const MEMBERSHIP: &str = include_str!("../../wire/membership.rs");
const NEIGHBORS: &str = include_str!("../../wire/neighbors.rs");
const SPEAKERS: &str = include_str!("../../wire/speakers.rs");
const DEAD_PODS: &str = include_str!("../../wire/dead_pods.rs");
const APPROVAL: &str = include_str!("../../changes/approval.rs");
const DRAINING: &str = include_str!("../../changes/draining.rs");

/// The text of the file and the name of the function that produce a reason from real objects.
fn row(reason: Reason) -> (&'static str, &'static str) {
    match reason {
        Reason::ReconciliationSucceeded => (FAULTS, "direct_objects_say_what_is_wrong"),
        Reason::Progressing => (SPEAKERS, "a_taken_metrics_port"),
        Reason::ProgressingWithRetry | Reason::ApplyFailed | Reason::PruneFailed => {
            (GAPS, "failures_of_the_api_server_are_said")
        }
        Reason::Succeeded | Reason::CRDsOutdated | Reason::CRDsNotEstablished => (FAULTS, "definitions_are_judged"),
        Reason::Suspended => (DRIFT, "suspend_freezes"),
        Reason::NotActive | Reason::WrongNamespace => (FAULTS, "other_stacks_stall"),
        Reason::UnknownField
        | Reason::InvalidValue
        | Reason::ValuesNotFound
        | Reason::Incomplete
        | Reason::DuplicateName
        | Reason::InvalidRange
        | Reason::PoolsOverlap
        | Reason::ReferenceNotFound
        | Reason::NameTaken
        | Reason::ChildRefused => (FAULTS, "table"),
        Reason::NotYetSupported => (FAULTS, "what_is_not_built_yet_is_named"),
        Reason::NotAdvertised => (FAULTS, "direct_objects_say_what_is_wrong"),
        Reason::HoldersRemain => (DRAINING, "says_draining"),
        Reason::ApprovalRequired => (APPROVAL, "expect_held"),
        Reason::PoolExhausted => (FAULTS, "an_exhausted_pool_counts"),
        Reason::SpeakersNotReady => (TRUTH, "a_speaker_that_crashes"),
        Reason::SpeakersUnreachable => (MEMBERSHIP, "a_blocked_port"),
        Reason::PermissionMissing => (DEAD_PODS, "power_cut"),
        Reason::TooFewSpeakers => (DEAD_PODS, "two_nodes"),
        Reason::KubeletsUnreachable => (DEAD_PODS, "kubelets_hidden"),
        Reason::NotAnnounced => (TRUTH, "an_address_that_nobody_announces"),
        Reason::TrafficAtRisk => (NEIGHBORS, "dead_until_it_has_a_route"),
        Reason::NoPeers => (TRUTH, "tells_all_that_works"),
        Reason::PeersNotEstablished => (FAULTS, "a_peer_that_refuses"),
    }
}

pub(super) fn every_reason_has_a_test(_: &Lab) -> Result<()> {
    let tests: Vec<&[(&str, Test)]> = vec![super::TESTS, crate::drift::TESTS, crate::truth::TESTS, crate::gaps::TESTS];
    ensure!(tests.iter().all(|area| !area.is_empty()), "an area without tests");
    for reason in Reason::ALL {
        let (text, function) = row(*reason);
        ensure!(body(text, function).contains(&format!("\"{reason}\"")), "{reason}: {function} does not ask for it");
    }
    Ok(())
}

/// The text of a function, to the closing brace at the beginning of a line.
fn body<'a>(text: &'a str, function: &str) -> &'a str {
    let Some((_, rest)) = text.split_once(&format!("fn {function}(")) else { return "" };
    rest.split_once("\n}").map_or(rest, |(body, _)| body)
}
