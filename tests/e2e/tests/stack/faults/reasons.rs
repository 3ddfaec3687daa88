//! Maps each condition reason of the stack and the configuration objects to the test that produces it.
//!
//! A new reason does not compile without a row here.

use anyhow::{Result, ensure};
use crds::condition::Reason;
use e2e::harness::Test;
use e2e::lab::Lab;

const FAULTS: &str = include_str!("../faults.rs");
const DRIFT: &str = include_str!("../drift.rs");
const READINESS: &str = include_str!("../readiness.rs");
const INTERRUPTIONS: &str = include_str!("../interruptions.rs");
const MEMBERSHIP: &str = include_str!("../../layer2/membership.rs");
const NEIGHBORS: &str = include_str!("../../layer2/neighbors.rs");
const SPEAKERS: &str = include_str!("../../layer2/speakers.rs");
const DEAD_PODS: &str = include_str!("../../layer2/dead_pods.rs");
const APPROVAL: &str = include_str!("../../reconfiguration/approval.rs");
const DRAINING: &str = include_str!("../../reconfiguration/draining.rs");

/// Returns the source file and the name of the function that produces a reason from real objects.
fn row(reason: Reason) -> (&'static str, &'static str) {
    match reason {
        Reason::ReconciliationSucceeded => (FAULTS, "direct_object_errors"),
        Reason::Progressing => (SPEAKERS, "metrics_port_in_use"),
        Reason::ProgressingWithRetry | Reason::ApplyFailed | Reason::PruneFailed => {
            (INTERRUPTIONS, "api_server_errors")
        }
        Reason::Succeeded | Reason::CRDsOutdated | Reason::CRDsNotEstablished => (FAULTS, "crd_problems"),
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
        Reason::NotYetSupported => (FAULTS, "unsupported_field"),
        Reason::NotAdvertised => (FAULTS, "direct_object_errors"),
        Reason::HoldersRemain => (DRAINING, "reports_draining"),
        Reason::ApprovalRequired => (APPROVAL, "expect_held"),
        Reason::PoolExhausted => (FAULTS, "exhausted_pool"),
        Reason::SpeakersNotReady => (READINESS, "crashing_speaker"),
        Reason::SpeakersUnreachable => (MEMBERSHIP, "blocked_gossip_port"),
        Reason::PermissionMissing => (DEAD_PODS, "power_cut"),
        Reason::TooFewSpeakers => (DEAD_PODS, "two_nodes"),
        Reason::KubeletsUnreachable => (DEAD_PODS, "kubelets_hidden"),
        Reason::NotAnnounced => (READINESS, "unannounced_address"),
        Reason::TrafficAtRisk => (NEIGHBORS, "dead_until_it_has_a_route"),
        Reason::NoPeers => (READINESS, "reports_healthy_status"),
        Reason::PeersNotEstablished => (FAULTS, "refusing_peer"),
    }
}

pub(super) fn every_reason_has_a_test(_: &Lab) -> Result<()> {
    let tests: Vec<&[(&str, Test)]> =
        vec![super::TESTS, crate::drift::TESTS, crate::readiness::TESTS, crate::interruptions::TESTS];
    ensure!(tests.iter().all(|area| !area.is_empty()), "an area without tests");
    for reason in Reason::ALL {
        let (text, function) = row(*reason);
        ensure!(body(text, function).contains(&format!("\"{reason}\"")), "{reason}: {function} does not check for it");
    }
    Ok(())
}

/// Returns a function's source, up to the first closing brace at the start of a line.
fn body<'a>(text: &'a str, function: &str) -> &'a str {
    let Some((_, rest)) = text.split_once(&format!("fn {function}(")) else { return "" };
    rest.split_once("\n}").map_or(rest, |(body, _)| body)
}
