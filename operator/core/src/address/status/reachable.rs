//! Turns the speakers' probe results into each Service's condition `lbstack.dev/Reachable`, and into warnings about nodes.
//!
//! Only results through a node that announces an address count for its Service. A node is blamed if a port fails through
//! it and answers through another. Speakers report such a pair only after they have compared the two paths.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};

use crds::announcement::AnnouncementReason;
use crds::condition::{ConditionType, condition};
use crds::reachability::ReachableReason;
use crds::speaker::SpeakerStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use super::warnings::{Warning, overlaps};
use crate::address::input::facts::ServicePort;
use crate::text::listed_with;

/// How long a condition outlives its result. After a failover, another speaker needs some seconds for its first probe.
const RESULT_GRACE: Duration = Duration::from_secs(20);

/// The results of all live speakers, by port.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Probes(BTreeMap<String, Vec<Probe>>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Probe {
    prober: String,
    node: String,
    reason: ReachableReason,
    suspects_pod: bool,
    ranges: Vec<RangeInclusive<IpAddr>>,
}

impl Probe {
    fn covers(&self, address: IpAddr) -> bool {
        overlaps(&self.ranges, &(address..=address))
    }

    /// Whether packets were sent and failed.
    fn has_failed(&self) -> bool {
        self.reason.is_failure() && self.reason != ReachableReason::NoReadyEndpoints
    }

    /// The results that show the same port answering through other nodes.
    fn contradicting<'a>(&'a self, all: &'a [Self]) -> impl Iterator<Item = &'a Self> {
        all.iter()
            .filter(|other| self.has_failed() && other.reason == ReachableReason::Answered && other.node != self.node)
    }

    fn describe(&self, address: IpAddr, port: &str, all: &[Self]) -> String {
        let Self { prober, node, reason, .. } = self;
        let from = if prober == node { String::new() } else { format!(" from node {prober}") };
        let other = self.contradicting(all).find(|other| other.covers(address));
        let other = other.map(|it| format!(" (it answers through node {})", it.node)).unwrap_or_default();
        format!("{address} port {port}{from} through node {node}: {}{other}", reason.meaning())
    }
}

impl Probes {
    pub(super) fn of(speakers: &[(&str, &SpeakerStatus)]) -> Self {
        let mut by_port = BTreeMap::<_, Vec<_>>::new();
        for (prober, status) in speakers {
            for result in &status.probes {
                let Some(reason) = ReachableReason::parse(&result.reason) else { continue };
                let (prober, node, ranges) = ((*prober).to_owned(), result.node.clone(), result.ranges().collect());
                by_port.entry(result.port.clone()).or_default().push(Probe {
                    prober,
                    node,
                    reason,
                    suspects_pod: result.suspects_pod,
                    ranges,
                });
            }
        }
        Self(by_port)
    }

    /// One warning for each of these live speakers whose node is to blame. It names no address, because the condition
    /// `lbstack.dev/Announced` would repeat it.
    pub(super) fn warnings(&self, speakers: &[(&str, &SpeakerStatus)]) -> Vec<Warning> {
        let mut examples = BTreeMap::new();
        for (port, all) in &self.0 {
            for probe in all.iter().filter(|probe| probe.has_failed() && !probe.suspects_pod) {
                // Two ranges overlap at the start of one of them.
                let common = probe.contradicting(all).find_map(|other| {
                    let mut starts = probe.ranges.iter().chain(&other.ranges).map(|range| *range.start());
                    starts.find(|address| probe.covers(*address) && other.covers(*address))
                });
                // A node that fails outright explains the partial failures through the others, since it may have a pod.
                let is_explained = |address: &IpAddr| {
                    let is_partial = |it: &Probe| it.reason == ReachableReason::Intermittent;
                    is_partial(probe) && all.iter().any(|it| it.has_failed() && !is_partial(it) && it.covers(*address))
                };
                if let Some(address) = common.filter(|address| !is_explained(address)) {
                    examples.entry(probe.node.clone()).or_insert_with(|| (address, probe.describe(address, port, all)));
                }
            }
        }
        let warning = |(node, status): &(&str, &SpeakerStatus)| {
            let (address, mut message) = examples.remove(*node)?;
            let is_of_family =
                |setting: &&String| (setting.contains("/ipv6/") || setting.contains("ip6tables")) == address.is_ipv6();
            message.extend(
                status.suspect_settings.iter().filter(is_of_family).map(|it| format!("; on node {node}, {it}")),
            );
            Some(Warning {
                nodes: vec![(*node).to_owned()],
                ..Warning::new(AnnouncementReason::NodeNotForwarding, message)
            })
        };
        speakers.iter().filter_map(warning).collect()
    }

    /// The worst result among a Service's addresses and ports; `None` while an address has none, unless another has failed.
    pub(super) fn measure(
        &self,
        addresses: &[IpAddr],
        ports: &[ServicePort],
        announces: impl Fn(&str, IpAddr) -> bool,
    ) -> Option<Reachability> {
        let mut found = Vec::new();
        for (port, all) in ports.iter().filter_map(|port| self.0.get_key_value(&port.to_string())) {
            for &address in addresses {
                let worst = all
                    .iter()
                    .filter(|it| it.covers(address) && announces(&it.node, address))
                    .min_by_key(|it| it.reason);
                found.extend(worst.map(|it| (it.reason, address, it.describe(address, port, all))));
            }
        }
        found.sort_by_key(|(reason, ..)| *reason);
        let is_complete = addresses.iter().all(|address| found.iter().any(|(_, probed, _)| probed == address));
        let reason = found.first().map(|(reason, ..)| *reason).filter(|reason| is_complete || reason.is_failure())?;
        Some(Reachability {
            reason,
            message: listed_with(&Vec::from_iter(found.into_iter().map(|(.., text)| text)), "; "),
        })
    }
}

/// The content of the condition `lbstack.dev/Reachable`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reachability {
    /// The reason, which determines the status.
    pub reason: ReachableReason,
    /// What was tried, from where, and what came back.
    pub message: String,
}

impl From<ReachableReason> for Reachability {
    fn from(reason: ReachableReason) -> Self {
        Self { reason, message: reason.meaning().to_owned() }
    }
}

impl Reachability {
    /// The condition.
    #[must_use]
    pub fn condition(&self) -> Condition {
        let status = self.reason.status().to_owned();
        Condition { status, ..condition(ConditionType::ServiceReachable, true, self.reason.as_str(), &self.message) }
    }
}

/// The desired condition of one Service.
#[derive(Debug, Default, PartialEq, Eq)]
pub enum DesiredReachability {
    /// The Service has not been evaluated, and keeps its condition.
    #[default]
    Undecided,
    /// Probes are turned off.
    Absent,
    /// The Service keeps its condition until this time, although no speaker reports a result.
    KeptUntil(Instant),
    /// The Service gets this condition.
    Is(Reachability),
}

impl DesiredReachability {
    /// Follows a change of the results, or of the condition `lbstack.dev/Announced`. A Service without a result changes
    /// together with that condition, which saves a write.
    #[must_use]
    pub fn next(
        &self,
        observed: Option<&Condition>,
        is_announced: bool,
        measured: Option<Reachability>,
        now: Instant,
    ) -> Self {
        let shown = observed.and_then(|condition| ReachableReason::parse(&condition.reason));
        let shows_result = !matches!(shown, None | Some(ReachableReason::NotAnnounced | ReachableReason::NotProbed));
        let until = if let Self::KeptUntil(until) = self { *until } else { now + RESULT_GRACE };
        match measured {
            _ if !is_announced => Self::Is(ReachableReason::NotAnnounced.into()),
            Some(measured) => Self::Is(measured),
            None if shows_result && now < until => Self::KeptUntil(until),
            None => Self::Is(ReachableReason::NotProbed.into()),
        }
    }

    /// Whether a Service with this condition needs no write.
    #[must_use]
    pub fn is_met_by(&self, observed: Option<&Condition>) -> bool {
        match self {
            Self::Undecided | Self::KeptUntil(_) => true,
            Self::Absent => observed.is_none(),
            Self::Is(desired) => {
                observed.is_some_and(|it| it.reason == desired.reason.as_str() && it.message == desired.message)
            }
        }
    }
}

#[cfg(test)]
mod tests;
