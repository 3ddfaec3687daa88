//! The responder's outputs, and the bounded queue that holds them for the driver.

use std::collections::VecDeque;
use std::net::{IpAddr, Ipv6Addr};

use crate::labels::labelled_enum;
use crate::layer2::DropReason;
use crate::layer2::ethernet::Frame;
use crate::mac::Mac;

/// An action for the driver, or an event for the announcer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Output {
    /// Send this frame on the interface.
    Send {
        /// The frame.
        frame: Frame,
        /// The address that the frame concerns.
        address: IpAddr,
        /// The kind of frame, for metrics.
        kind: FrameKind,
    },
    /// Join this multicast group, both in the interface's filter ([`Mac::of_group`]) and by MLD (RFC 3810). It is
    /// emitted once, so a driver that reopens its socket must rejoin its groups.
    Join {
        /// The group.
        group: Ipv6Addr,
    },
    /// Leave this multicast group.
    Leave {
        /// The group.
        group: Ipv6Addr,
    },
    /// Another member announced this address, so the responder stopped answering. The caller should rerun the election.
    /// While the address stays wanted, the responder takes it back once that member stops answering.
    Yielded {
        /// The address.
        address: IpAddr,
        /// The member's MAC address.
        to: Mac,
    },
    /// A member announced an address that is not answered here, or replied to our probe for it.
    Heard {
        /// The address.
        address: IpAddr,
        /// The member's MAC address.
        from: Mac,
    },
    /// Probes after a yield or a stall got no reply, so the address is answered again. It is also emitted when
    /// `Take::IfSilent` cancels a hand-over, which needs no probe.
    TakenBack {
        /// The address.
        address: IpAddr,
    },
    /// Probes for an address with `Take::IfSilent` got no reply, so it is answered now.
    Taken {
        /// The address.
        address: IpAddr,
    },
    /// Probes for an address with `Take::Never` got no reply from a foreign host.
    Unused {
        /// The address.
        address: IpAddr,
    },
    /// A foreign host uses an address with `Take::IfSilent` or `Take::Never`. The responder keeps probing until the
    /// replies stop. It is emitted once each time the host changes.
    InUse {
        /// The address.
        address: IpAddr,
        /// The foreign host's MAC address.
        mac: Mac,
    },
    /// A hand-over ended, and the address is no longer answered here.
    HandedOver {
        /// The address.
        address: IpAddr,
        /// The new owner, or `None` if the hand-over timed out.
        to: Option<Mac>,
    },
    /// A foreign host claims one of our addresses. The responder keeps answering.
    Conflict {
        /// The address.
        address: IpAddr,
        /// The foreign host's MAC address.
        mac: Mac,
        /// Whether the responder defended it with an announcement, at most once per 10 s (RFC 5227 §2.4 (c)).
        defended: bool,
    },
    /// A foreign host has asked for an address of [`Wanted::unasked`](super::Wanted::unasked).
    Asked {
        /// The address.
        address: IpAddr,
    },
    /// The graceful leave has finished, and no address is answered any more.
    LeaveComplete,
    /// A received frame was ignored, or an outgoing frame was discarded.
    Dropped(DropReason),
}

labelled_enum! {
    /// The purpose of an outgoing frame.
    pub enum FrameKind {
        /// A reply to an ARP request or neighbor solicitation.
        Reply = "Reply",
        /// An announcement of a takeover, or a refresh.
        Gratuitous = "Gratuitous",
        /// An announcement that defends an address against a foreign host.
        Defence = "Defence",
        /// A probe that tests whether an address is in use.
        Probe = "Probe",
    }
}

/// The capacity of the queue. One call emits at most a rate-limit window of announcements (256 frames), and a driver
/// may make two calls before it drains. Further outputs are dropped and reported; a host that gets no reply retries.
pub(super) const QUEUE_LIMIT: usize = 512;

/// Outputs that the driver has not polled yet.
#[derive(Debug, Default)]
pub(super) struct Outputs {
    queue: VecDeque<Output>,
    lost: bool,
}

impl Outputs {
    pub(super) fn push(&mut self, output: Output) {
        if self.queue.len() < QUEUE_LIMIT {
            self.queue.push_back(output);
        } else {
            self.lost = true;
        }
    }

    /// Cancels the queued frames for an address.
    pub(super) fn retract(&mut self, about: IpAddr) {
        for output in &mut self.queue {
            if matches!(output, Output::Send { address, .. } if *address == about) {
                *output = Output::Dropped(DropReason::Overtaken);
            }
        }
    }

    pub(super) fn pop(&mut self) -> Option<Output> {
        let next = self.queue.pop_front();
        if next.is_none() && std::mem::take(&mut self.lost) {
            return Some(Output::Dropped(DropReason::OutputsFull));
        }
        next
    }
}
