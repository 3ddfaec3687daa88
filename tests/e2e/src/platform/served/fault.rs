//! What befalls a node that lives on: it can serve its addresses no longer, or only seems so to the others.
//!
//! Invariant: what [`Fault::strike`] returns ends the fault when it is dropped, also after a failure, and the checker knows when the node
//! was parted from the segment. What it does not do: end the node; that is [`crate::node::Node::power_off`].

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

/// `spec.speakers.ports.gossip`, unless the stack says otherwise.
pub const GOSSIP_PORT: u16 = 7945;

/// A fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Its cable is out: the node sees that it has no carrier.
    Unplugged,
    /// The switch drops all that comes from it or is for it; its link stays up.
    Parted,
    /// What its speaker says to the others is lost, and it hears them.
    Unheard,
    /// Nothing reaches it, and all that it sends arrives: one fibre of two is broken.
    Deaf,
    /// Its speaker gets no processor (SIGSTOP).
    Asleep,
    /// It and the API server no longer hear each other.
    CutOff,
}

/// A fault that lasts until this is dropped.
#[derive(Debug)]
pub struct Lasting {
    node: Arc<Node>,
    mend: Mend,
}

#[derive(Debug)]
enum Mend {
    PlugIn,
    Heal,
    /// The rules go with it.
    Open {
        _wall: Firewall,
    },
    /// The same, and they parted it one way.
    Hear {
        _wall: Firewall,
    },
    Wake(Vec<PodProcess>),
}

impl Fault {
    /// Lets it befall a node.
    ///
    /// # Errors
    /// The node has no power, or no speaker.
    pub fn strike(self, platform: &Platform<'_>, node: &str) -> Result<Lasting> {
        let node = platform.lab.node(node)?;
        let mend = match self {
            Fault::Unplugged => {
                node.partitions().begin(Timestamp::now());
                command::run_line(&format!("ip link set {} down", node.host().port()))?;
                Mend::PlugIn
            }
            Fault::Parted => {
                node.partition()?;
                Mend::Heal
            }
            Fault::Unheard => Mend::Open { _wall: Firewall::drop_datagrams(&node.netns()?, Way::Out, GOSSIP_PORT)? },
            Fault::Deaf => {
                node.partitions().begin(Timestamp::now());
                Mend::Hear { _wall: Firewall::drop_frames(&node.netns()?, "eth0")? }
            }
            Fault::CutOff => Mend::Open { _wall: Firewall::drop_segments(&node.netns()?, API_PORT)? },
            Fault::Asleep => {
                let speaker = platform.speaker_pod(node.name())?;
                let processes = platform.lab.pod_processes(NAMESPACE, &speaker, "lbstack")?;
                processes.iter().try_for_each(|process| process.signal(Signal::SIGSTOP))?;
                Mend::Wake(processes)
            }
        };
        Ok(Lasting { node, mend })
    }
}

impl Drop for Lasting {
    fn drop(&mut self) {
        // A node that has lost its power meanwhile has nothing to mend.
        match &self.mend {
            Mend::PlugIn => {
                let _gone = command::run_line(&format!("ip link set {} up", self.node.host().port()));
                self.node.partitions().end(Timestamp::now());
            }
            Mend::Heal => _ = self.node.heal(),
            Mend::Open { .. } => {}
            Mend::Hear { .. } => self.node.partitions().end(Timestamp::now()),
            Mend::Wake(processes) => processes.iter().for_each(|process| _ = process.signal(Signal::SIGCONT)),
        }
    }
}
