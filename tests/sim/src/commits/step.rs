//! One commit or one fault, as parts that `+` joins: `pools.lan.autoAssign=false+approve+order:7`.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use crds::names::object;
use serde_json::Value;

use super::shape::{Shape, Subnet, nodes_in};
use crate::model::node::{self, NodeId};

/// The operator's objects that a fault deletes: the word in a step, the kind, and the name or else the kind's first
/// object.
pub(super) const OWN_OBJECTS: [(&str, &str, Option<&str>); 9] = [
    ("daemonset", "DaemonSet", Some(object::SPEAKER)),
    ("configuration", "ConfigMap", Some(object::CONFIGURATION)),
    ("copy", "ConfigMap", Some(object::CONFIGURATION_COPY)),
    ("ledger", "ConfigMap", Some(object::LEDGER)),
    ("history", "ConfigMap", Some(object::HISTORY)),
    ("secret", "Secret", Some(object::MEMBERSHIP_SECRET)),
    ("service", "Service", Some(object::SPEAKERS_SERVICE)),
    ("speaker", "Speaker", None),
    ("pool", "IPAddressPool", None),
];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Step {
    /// Undoes the last commit that was more than an approval.
    pub(super) reverts: bool,
    pub(super) edits: Vec<Edit>,
    /// Adds the ID that `plan` prints, if it prints one.
    pub(super) approves: bool,
    /// Seeds the order and the pace in which the commit's objects arrive. With 0, the configuration comes first.
    pub(super) order: u32,
    pub(super) fault: Option<Fault>,
    /// The leader dies after this many writes, or else when it has nothing left to write.
    pub(super) leader_dies: Option<u32>,
}

/// Sets a field of the [`Tree`](super::git::Tree). `null` removes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Edit {
    pub(super) path: Vec<String>,
    pub(super) value: Value,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// Without a length, it lasts for good.
    Down(Device, Option<Duration>),
    /// A position in [`OWN_OBJECTS`].
    Delete(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Device {
    Router(usize),
    Interface(NodeId, Subnet),
}

impl Step {
    pub(super) fn is_commit(&self) -> bool {
        self.reverts || self.approves || !self.edits.is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.is_commit() && self.fault.is_none() && self.leader_dies.is_none()
    }

    pub(super) fn lasting_fault(&self) -> Option<Device> {
        if let Some(Fault::Down(device, None)) = self.fault { Some(device) } else { None }
    }

    pub(super) fn fits(&self, shape: &Shape) -> bool {
        match self.fault {
            Some(Fault::Down(Device::Router(router), _)) => router < shape.routers,
            Some(Fault::Down(Device::Interface(node, subnet), _)) => {
                node < shape.nodes && shape.subnets_of(node).contains(&subnet)
            }
            Some(Fault::Delete(_)) | None => true,
        }
    }

    /// The step without its names and numbers, such as `-pools.addresses+approve`.
    pub(super) fn kind(&self) -> String {
        let mut parts = Vec::from_iter(self.edits.iter().map(Edit::kind));
        parts.sort();
        parts.dedup();
        parts.extend(self.reverts.then(|| "revert".to_owned()));
        parts.extend(self.approves.then(|| "approve".to_owned()));
        parts.extend(self.fault.map(|fault| match fault {
            Fault::Down(Device::Router(_), length) => format!("router-{}", length.map_or("dies", |_| "flaps")),
            Fault::Down(Device::Interface(..), length) => format!("interface-{}", length.map_or("dies", |_| "flaps")),
            Fault::Delete(_) => fault.to_string(),
        }));
        parts.extend(self.leader_dies.map(|_| "leader-dies".to_owned()));
        parts.join("+")
    }

    fn read_part(&mut self, part: &str) -> Result<()> {
        if let Some((path, value)) = part.split_once('=') {
            let path = path.split('.').map(str::to_owned).collect();
            self.edits.push(Edit { path, value: serde_json::from_str(value)? });
            return Ok(());
        }

        match part.split_once(':').unwrap_or((part, "")) {
            ("revert", "") => self.reverts = true,
            ("approve", "") => self.approves = true,
            ("order", seed) => self.order = seed.parse()?,
            ("leader-dies", writes) => self.leader_dies = Some(writes.parse()?),
            ("down", device) => self.fault = Some(read_down(device)?),
            ("delete", word) => {
                let position = OWN_OBJECTS.iter().position(|(known, ..)| *known == word);
                self.fault = Some(Fault::Delete(position.context("the operator has no such object")?));
            }
            _ => bail!("see docs/development/simulation.md for the parts of a step"),
        }
        Ok(())
    }
}

/// Reads `router1`, `a.eth1` or `a.eth1@5s`.
fn read_down(text: &str) -> Result<Fault> {
    let (device, length) = match text.split_once('@') {
        Some((device, length)) => (device, Some(Duration::from_secs(length.trim_end_matches('s').parse()?))),
        None => (text, None),
    };
    if let Some(number) = device.strip_prefix("router") {
        let router = number.parse::<usize>()?.checked_sub(1).context("the first router is router1")?;
        return Ok(Fault::Down(Device::Router(router), length));
    }

    let (node, interface) = device.split_once('.').context("a device is like router1 or a.eth1")?;
    let subnet = Subnet::ALL.into_iter().find(|subnet| subnet.interface() == interface).context("no such interface")?;
    ensure!(subnet == Subnet::Dmz || length.is_some(), "a node without eth0 is dead, which only `make sim` models");
    Ok(Fault::Down(Device::Interface(nodes_in(node).next().context("no such node")?, subnet), length))
}

impl Edit {
    fn kind(&self) -> String {
        let sign = if self.value.is_null() { "-" } else { "" };
        match &self.path[..] {
            [list, _, field, ..] if list != "speakers" => format!("{sign}{list}.{field}"),
            [speakers, field, ..] if speakers == "speakers" => format!("{sign}{speakers}.{field}"),
            path => format!("{sign}{}", path[0]),
        }
    }
}

impl FromStr for Step {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let mut step = Self::default();
        for part in text.split('+') {
            step.read_part(part).with_context(|| format!("cannot read {part}"))?;
        }
        ensure!(!step.is_commit() || step.fault.is_none(), "{text} has a commit and a fault; make them two steps");
        Ok(step)
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::from_iter(self.reverts.then(|| "revert".to_owned()));
        parts.extend(self.edits.iter().map(|edit| format!("{}={}", edit.path.join("."), edit.value)));
        parts.extend(self.approves.then(|| "approve".to_owned()));
        parts.extend((self.order != 0).then(|| format!("order:{}", self.order)));
        parts.extend(self.fault.map(|fault| fault.to_string()));
        parts.extend(self.leader_dies.map(|writes| format!("leader-dies:{writes}")));
        f.write_str(&parts.join("+"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Delete(position) => write!(f, "delete:{}", OWN_OBJECTS[position].0),
            Self::Down(device, length) => {
                match device {
                    Device::Router(router) => write!(f, "down:router{}", router + 1)?,
                    Device::Interface(node, subnet) => write!(f, "down:{}.{}", node::name(node), subnet.interface())?,
                }
                length.map_or(Ok(()), |length| write!(f, "@{}s", length.as_secs()))
            }
        }
    }
}
