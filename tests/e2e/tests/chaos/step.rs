//! The steps of a run: how a seed chooses them, and how they are written for a replay.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::network::MAX_NODES;
use e2e::observers::connections::TOLERATED_ABSENCE;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::shape::Shape;

/// The number of steps between a cordon and its end.
const CORDONED_STEPS: u8 = 3;
/// The latest start of a fault. Every operation is still running then, or has just ended.
const MAX_DELAY_MS: u64 = 12_000;

/// A node's place in the cluster, from 0. A new node inherits the place of the one that it replaces.
pub(super) type Place = u8;

/// What a platform engineer does on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Operation {
    Drain(Place),
    Reboot(Place),
    /// The node keeps its pods, and stays cordoned after the step.
    Cordon(Place),
    Uncordon(Place),
    /// A new node joins, and this one is removed.
    NewNode(Place),
    RollSpeakers,
    RollOperator,
    RollApplication,
    /// The number selects the edit.
    Commit(u16),
    /// A mistaken commit and its revert. The number selects the edit.
    Mistake(u16),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Fault {
    PowerCut(Place),
    Unplug(Place),
    /// The node drops all packets that it should forward.
    Firewall(Place),
    SlowApi,
    FrozenApi,
    RouterRestart,
}

/// How long the fault of a node lasts. It is written before the fault, as in `4s-unplug:0` or `long-unplug:0`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Length {
    /// At most [`TOLERATED_ABSENCE`].
    Short(Duration),
    /// More than the operator's Lease, and less than a node's grace period.
    Usual,
    /// A dead node is NotReady before half of this has passed.
    Long,
}

impl Length {
    pub(super) const fn duration(self) -> Duration {
        match self {
            Self::Short(duration) => duration,
            Self::Usual => Duration::from_secs(15),
            Self::Long => Duration::from_secs(120),
        }
    }

    /// Returns the length of a written fault, and the rest of the text.
    fn split_off(fault: &str) -> (Self, &str) {
        let Some((prefix, rest)) = fault.split_once('-') else { return (Self::Usual, fault) };
        match prefix.strip_suffix('s').and_then(|seconds| seconds.parse().ok()) {
            Some(seconds) => (Self::Short(Duration::from_secs(seconds)), rest),
            None if prefix == "long" => (Self::Long, rest),
            None => (Self::Usual, fault),
        }
    }
}

impl fmt::Display for Length {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Short(duration) => write!(f, "{}s-", duration.as_secs()),
            Self::Usual => Ok(()),
            Self::Long => f.write_str("long-"),
        }
    }
}

/// Written as `OPERATION`, `+FAULT@MILLISECONDS` or both, such as `drain:2+power-cut:0@1500`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) operation: Option<Operation>,
    /// The fault, and its delay from the start of the step.
    pub(super) fault: Option<(Fault, Duration)>,
    pub(super) length: Length,
}

impl Step {
    /// The node that the operation turns off.
    pub(super) fn stopped_node(self) -> Option<Place> {
        match self.operation {
            Some(Operation::Reboot(place) | Operation::NewNode(place)) => Some(place),
            _ => None,
        }
    }

    pub(super) fn victim(self) -> Option<Place> {
        match self.fault {
            Some((Fault::PowerCut(place) | Fault::Unplug(place) | Fault::Firewall(place), _)) => Some(place),
            _ => None,
        }
    }

    /// Whether the operation can be carried out, and can end.
    fn is_possible(self, shape: Shape, cordoned: Option<Place>) -> bool {
        match self.operation {
            Some(Operation::Cordon(_)) => cordoned.is_none(),
            // The addresses need a node that is not cordoned.
            Some(Operation::Drain(place) | Operation::Reboot(place)) => {
                cordoned.is_none_or(|other| other != place && shape.nodes() > 2)
            }
            Some(Operation::NewNode(place)) => place >= shape.servers() && cordoned != Some(place),
            // Each new replica needs a node of its own.
            Some(Operation::RollApplication) => cordoned.is_none() || shape.replicas() < shape.nodes(),
            _ => true,
        }
    }

    /// Whether the fault can happen during the operation, and leaves a way to serve the clients.
    fn is_survivable(self, shape: Shape) -> bool {
        use {Fault::*, Operation::*};
        match (self.operation, self.fault.map(|(fault, _)| fault), self.victim()) {
            // A node that is turned off can have no fault.
            (Some(Reboot(node) | NewNode(node)), _, Some(victim)) if node == victim => false,
            // The victim has the last pod.
            (Some(Drain(node) | Reboot(node) | NewNode(node)), _, Some(victim))
                if shape.replicas() == 2 && node != victim =>
            {
                false
            }
            // No API server is left to be paused, or to take a node out.
            (Some(Reboot(node)), Some(SlowApi | FrozenApi | Firewall(_)), _) => !shape.is_only_server(node),
            // The isolated controller manager would mark the pods of all healthy nodes as not ready.
            (_, Some(Unplug(victim)), _) if self.length == Length::Long => !shape.is_only_server(victim),
            _ => true,
        }
    }
}

pub(super) fn random(seed: u64, shape: Shape) -> impl Iterator<Item = Step> {
    let (mut random, mut spare_nodes) = (Xoshiro256PlusPlus::seed_from_u64(seed), shape.nodes()..MAX_NODES);
    // The cordoned node, and the number of steps until it is uncordoned.
    let mut cordon: Option<(Place, u8)> = None;
    std::iter::repeat_with(move || draw(&mut random, shape)).filter_map(move |mut step| {
        if let Some((place, 0)) = cordon {
            step.operation = Some(Operation::Uncordon(place));
        }
        if !step.is_possible(shape, cordon.map(|(place, _)| place)) || !step.is_survivable(shape) {
            return None;
        }
        if matches!(step.operation, Some(Operation::NewNode(_))) {
            // The lab has addresses for only so many nodes.
            spare_nodes.next()?;
        }
        cordon = match step.operation {
            Some(Operation::Cordon(place)) => Some((place, CORDONED_STEPS)),
            _ => cordon.and_then(|(place, left)| Some((place, left.checked_sub(1)?))),
        };
        Some(step)
    })
}

/// Of ten steps, seven have a fault during an operation, two only an operation, and one only a fault. Of five faults
/// of a node, two are short and one is long.
fn draw(random: &mut Xoshiro256PlusPlus, shape: Shape) -> Step {
    use {Fault::*, Operation::*};
    let (node, victim) = (random.random_range(0..shape.nodes()), random.random_range(0..shape.nodes()));
    let edit = random.random();
    let operations = [
        Drain(node),
        Reboot(node),
        Cordon(node),
        NewNode(node),
        RollSpeakers,
        RollOperator,
        RollApplication,
        Commit(edit),
        Mistake(edit),
    ];
    let faults = [PowerCut(victim), Unplug(victim), Firewall(victim), SlowApi, FrozenApi, RouterRestart];
    let (kind, delay) = (random.random_range(0..10), Duration::from_millis(random.random_range(0..MAX_DELAY_MS)));
    let step = Step {
        operation: (kind != 0).then_some(operations[random.random_range(0..operations.len())]),
        fault: (kind < 8).then_some((faults[random.random_range(0..faults.len())], delay)),
        length: Length::Usual,
    };
    if step.victim().is_none() {
        return step;
    }

    let length = match random.random_range(0..5_u8) {
        0 => Length::Long,
        1 | 2 => Length::Short(Duration::from_secs(random.random_range(1..=TOLERATED_ABSENCE.as_secs()))),
        _ => Length::Usual,
    };
    Step { length, ..step }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.operation.iter().try_for_each(|operation| f.write_str(&word(operation)))?;
        let length = self.length;
        self.fault.iter().try_for_each(|(fault, delay)| write!(f, "+{length}{}@{}", word(fault), delay.as_millis()))
    }
}

impl FromStr for Step {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (operation, fault) = text.split_once('+').unwrap_or((text, ""));
        let (fault, delay) = fault.split_once('@').unwrap_or((fault, "0"));
        let (length, fault) = Length::split_off(fault);
        let read = || {
            let delay = Duration::from_millis(delay.parse()?);
            let step = Self { operation: parse(operation)?, fault: parse(fault)?.map(|fault| (fault, delay)), length };
            ensure!(length == Length::Usual || step.victim().is_some(), "only the fault of a node has a length");
            if let Length::Short(duration) = length {
                ensure!(duration <= TOLERATED_ABSENCE, "a short fault lasts at most {TOLERATED_ABSENCE:?}");
            }
            anyhow::Ok(step)
        };
        read().with_context(|| format!("step {text}: write it like drain:2+power-cut:0@1500"))
    }
}

pub(super) fn word(variant: impl Serialize) -> String {
    json!(variant).to_string().replace(['{', '}', '"'], "")
}

pub(super) fn parse<T: DeserializeOwned>(word: &str) -> Result<Option<T>> {
    Ok(serde_json::from_value(serde_yaml::from_str(&word.replace(':', ": "))?)?)
}
