//! Injects faults into a running node, so that it cannot serve its addresses or appears dead to the others.
//!
//! A fault lasts until the value from [`Fault::strike`] is dropped, even if the test fails. Faults that partition the
//! node are declared to the checker automatically. For a power cut, use [`crate::node::Node::power_off`].

use std::sync::Arc;

use anyhow::Result;
use jiff::Timestamp;
use nix::sys::signal::Signal;

use super::super::{NAMESPACE, Platform};
use crate::command;
use crate::firewall::{Firewall, Way};
use crate::lab::PodProcess;
use crate::network::API_PORT;
use crate::node::Node;

/// The default of `spec.speakers.ports.gossip`.
pub const GOSSIP_PORT: u16 = 7945;

/// A fault of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The cable is unplugged, and the node sees the loss of carrier.
    Unplugged,
    /// The switch drops all frames from and to the node, but the link stays up.
    Parted,
    /// The speaker's outgoing gossip is dropped. It still receives gossip.
    Unheard,
    /// All incoming frames are dropped while outgoing frames arrive, as with one broken fiber of a pair.
    Deaf,
    /// The speaker is frozen with SIGSTOP.
    Asleep,
    /// All traffic between the node and the API server is dropped.
    CutOff,
}

/// A fault that lasts until this is dropped.
#[derive(Debug)]
pub struct Lasting {
    node: Arc<Node>,
    undo: Undo,
}

#[derive(Debug)]
enum Undo {
    PlugIn,
    Heal,
    /// Dropping the firewall removes its rules.
    RemoveFirewall {
        _firewall: Firewall,
    },
    /// Like `RemoveFirewall`, and also ends the declared partition.
    EndOneWayPartition {
        _firewall: Firewall,
    },
    Resume(Vec<PodProcess>),
}

impl Fault {
    /// Injects the fault into a node.
    ///
    /// # Errors
    /// The node is powered off or has no speaker.
    pub fn strike(self, platform: &Platform<'_>, node: &str) -> Result<Lasting> {
        let node = platform.lab.node(node)?;
        let undo = match self {
            Fault::Unplugged => {
                node.partitions().begin(Timestamp::now());
                command::run_line(&format!("ip link set {} down", node.host().port()))?;
                Undo::PlugIn
            }
            Fault::Parted => {
                node.partition()?;
                Undo::Heal
            }
            Fault::Unheard => {
                Undo::RemoveFirewall { _firewall: Firewall::drop_datagrams(&node.netns()?, Way::Out, GOSSIP_PORT)? }
            }
            Fault::Deaf => {
                node.partitions().begin(Timestamp::now());
                Undo::EndOneWayPartition { _firewall: Firewall::drop_frames(&node.netns()?, "eth0")? }
            }
            Fault::CutOff => Undo::RemoveFirewall { _firewall: Firewall::drop_segments(&node.netns()?, API_PORT)? },
            Fault::Asleep => {
                let speaker = platform.speaker_pod(node.name())?;
                let processes = platform.lab.pod_processes(NAMESPACE, &speaker, "lbstack")?;
                processes.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
                Undo::Resume(processes)
            }
        };
        Ok(Lasting { node, undo })
    }
}

impl Drop for Lasting {
    fn drop(&mut self) {
        // Errors are ignored, because the node may have been powered off in the meantime.
        match &self.undo {
            Undo::PlugIn => {
                let _gone = command::run_line(&format!("ip link set {} up", self.node.host().port()));
                self.node.partitions().end(Timestamp::now());
            }
            Undo::Heal => _ = self.node.heal(),
            Undo::RemoveFirewall { .. } => {}
            Undo::EndOneWayPartition { .. } => self.node.partitions().end(Timestamp::now()),
            Undo::Resume(processes) => processes.iter().for_each(|process| _ = process.signal(Signal::SIGCONT)),
        }
    }
}
