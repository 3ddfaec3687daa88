//! Injects faults into a running node, so that it cannot serve its addresses or appears dead to the others.
//!
//! A fault lasts until the value from [`Fault::inject`] is dropped, even if the test fails. Faults that partition the
//! node are declared to the checker automatically. For a power cut, use [`crate::cluster::node::Node::power_off`].
//!
//! The submodules drop a host's packets, fail API requests, record outages for the checker, and compare the [`status`]
//! with what a client gets after each fault and each repair.

pub mod api_proxy;
mod comparison;
pub mod firewall;
pub mod forwarding;
pub mod outage;
pub mod overload;
pub mod status;

use std::sync::Arc;

use anyhow::Result;
use jiff::Timestamp;
use nix::sys::signal::Signal;

use crate::cluster::node::Node;
use crate::lab::PodProcess;
use crate::network::API_PORT;
use crate::platform::{NAMESPACE, Platform};
use crate::system::command;
use firewall::{Direction, Firewall};

/// The default of `spec.speakers.ports.gossip`.
pub const GOSSIP_PORT: u16 = 7945;

/// A fault of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The cable is unplugged, and the node sees the loss of carrier.
    Unplugged,
    /// The switch drops all frames from and to the node, but the link stays up.
    Partitioned,
    /// The speaker's outgoing gossip is dropped. It still receives gossip.
    GossipDropped,
    /// All incoming frames are dropped while outgoing frames arrive, as with one broken fiber of a pair.
    InboundDropped,
    /// The speaker is frozen with SIGSTOP.
    SpeakerFrozen,
    /// All traffic between the node and the API server is dropped.
    ApiServerUnreachable,
}

/// A fault that lasts until this is dropped.
#[derive(Debug)]
pub struct InjectedFault {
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
    pub fn inject(self, platform: &Platform<'_>, node: &str) -> Result<InjectedFault> {
        let node = platform.lab.node(node)?;
        let undo = match self {
            Fault::Unplugged => {
                node.partitions().begin(Timestamp::now());
                command::run_line(&format!("ip link set {} down", node.host().port()))?;
                status::injected(format!("the unplugging of {}", node.name()));
                Undo::PlugIn
            }
            Fault::Partitioned => {
                node.partition()?;
                Undo::Heal
            }
            Fault::GossipDropped => Undo::RemoveFirewall {
                _firewall: Firewall::drop_datagrams(&node.netns()?, Direction::Out, GOSSIP_PORT)?,
            },
            Fault::InboundDropped => {
                node.partitions().begin(Timestamp::now());
                Undo::EndOneWayPartition { _firewall: Firewall::drop_frames(&node.netns()?, "eth0")? }
            }
            Fault::ApiServerUnreachable => {
                Undo::RemoveFirewall { _firewall: Firewall::drop_segments(&node.netns()?, API_PORT)? }
            }
            Fault::SpeakerFrozen => {
                let speaker = platform.speaker_pod(node.name())?;
                let processes = platform.lab.pod_processes(NAMESPACE, &speaker, "lbstack")?;
                processes.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
                Undo::Resume(processes)
            }
        };
        Ok(InjectedFault { node, undo })
    }
}

impl InjectedFault {
    /// Ends the fault without waiting for the status to follow it, for a test that depends on its length.
    pub fn end_at_once(self) {
        status::skip();
    }
}

impl Drop for InjectedFault {
    fn drop(&mut self) {
        status::before_repair();
        // Errors are ignored, because the node may have been powered off in the meantime.
        match &self.undo {
            Undo::PlugIn => {
                let _gone = command::run_line(&format!("ip link set {} up", self.node.host().port()));
                self.node.partitions().end(Timestamp::now());
                status::repaired(format!("the unplugging of {}", self.node.name()));
            }
            Undo::Heal => _ = self.node.heal(),
            Undo::RemoveFirewall { .. } => {}
            Undo::EndOneWayPartition { .. } => self.node.partitions().end(Timestamp::now()),
            Undo::Resume(processes) => processes.iter().for_each(|process| _ = process.signal(Signal::SIGCONT)),
        }
    }
}
