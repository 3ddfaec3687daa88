//! The steps of a run: how a seed chooses them, and how they are written for a replay.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, Result};
use e2e::network::MAX_NODES;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// With one node in a reboot and another dead, two remain to agree on the death.
pub(super) const NODES: u8 = 4;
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

/// Written as `OPERATION`, `+FAULT@MILLISECONDS` or both, such as `drain:2+power-cut:0@1500`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) operation: Option<Operation>,
    /// The fault, and its delay from the start of the step.
    pub(super) fault: Option<(Fault, Duration)>,
}

impl Step {
    /// The nodes that cannot keep their connections.
    pub(super) fn stopped_nodes(self) -> impl Iterator<Item = Place> {
        let planned = match self.operation {
            Some(Operation::Reboot(place) | Operation::NewNode(place)) => Some(place),
            _ => None,
        };
        let failed = match self.fault {
            Some((Fault::PowerCut(place) | Fault::Unplug(place) | Fault::Firewall(place), _)) => Some(place),
            _ => None,
        };
        planned.into_iter().chain(failed)
    }
}

/// Of ten steps, seven have a fault during an operation, two only an operation, and one only a fault.
pub(super) fn random(seed: u64) -> impl Iterator<Item = Step> {
    let (mut random, mut spare_nodes) = (Xoshiro256PlusPlus::seed_from_u64(seed), NODES..MAX_NODES);
    let steps = std::iter::repeat_with(move || {
        use {Fault::*, Operation::*};
        let (node, victim, edit) = (random.random_range(0..NODES), random.random_range(0..NODES), random.random());
        let operations = [
            Drain(node),
            Reboot(node),
            NewNode(node),
            RollSpeakers,
            RollOperator,
            RollApplication,
            Commit(edit),
            Mistake(edit),
        ];
        let faults = [PowerCut(victim), Unplug(victim), Firewall(victim), SlowApi, FrozenApi, RouterRestart];
        let (kind, delay) = (random.random_range(0..10), Duration::from_millis(random.random_range(0..MAX_DELAY_MS)));
        Step {
            operation: (kind != 0).then_some(operations[random.random_range(0..operations.len())]),
            fault: (kind < 8).then_some((faults[random.random_range(0..faults.len())], delay)),
        }
    });
    // A node that is turned off can have no fault, and the lab has addresses for only so many nodes.
    steps
        .filter(|step| !matches!(Vec::from_iter(step.stopped_nodes())[..], [planned, failed] if planned == failed))
        .filter(move |step| !matches!(step.operation, Some(Operation::NewNode(_))) || spare_nodes.next().is_some())
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.operation.iter().try_for_each(|operation| f.write_str(&word(operation)))?;
        self.fault.iter().try_for_each(|(fault, delay)| write!(f, "+{}@{}", word(fault), delay.as_millis()))
    }
}

impl FromStr for Step {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (operation, fault) = text.split_once('+').unwrap_or((text, ""));
        let (fault, delay) = fault.split_once('@').unwrap_or((fault, "0"));
        let read = || {
            let delay = Duration::from_millis(delay.parse()?);
            anyhow::Ok(Self { operation: parse(operation)?, fault: parse(fault)?.map(|fault| (fault, delay)) })
        };
        read().with_context(|| format!("step {text}: write it like drain:2+power-cut:0@1500"))
    }
}

fn word(variant: impl Serialize) -> String {
    json!(variant).to_string().replace(['{', '}', '"'], "")
}

fn parse<T: DeserializeOwned>(word: &str) -> Result<Option<T>> {
    Ok(serde_json::from_value(serde_yaml::from_str(&word.replace(':', ": "))?)?)
}
