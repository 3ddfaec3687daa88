//! Sends and receives the ARP and NDP frames of one interface (packet(7)). Kernel filters keep other frames from waking
//! the process.
//!
//! Each protocol has its own socket, because a socket for all protocols would also see every frame that this host
//! sends. The IPv6 socket is opened when the first group is joined, so it costs nothing without IPv6 addresses.
//!
//! A multicast group is joined in two places: in the interface's MAC filter, which works even if the interface has IPv6
//! disabled, and at the switches, by MLD (`multicast_listener`).

// sockaddr_ll and packet_mreq have no safe wrapper, and the library alternative puts the interface into promiscuous
// mode.
#![allow(unsafe_code)]

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};

use speaker_core::Mac;

use super::multicast_listener::MulticastListener;
pub(crate) use filter::FRAME_CAPACITY;
use tap::{Multicast, Tap};

mod filter;
pub(crate) mod probes;
mod tap;

/// A socket for the frames of one interface.
#[derive(Debug)]
pub(crate) struct PacketSocket {
    interface: String,
    index: u32,
    arp: Tap,
    /// The addresses in the ARP filter. Until it is set, all requests pass.
    filtered: Option<Vec<Ipv4Addr>>,
    ndp: Option<Ndp>,
}

/// The additional state for IPv6.
#[derive(Debug)]
struct Ndp {
    tap: Tap,
    listener: MulticastListener,
    /// The interface refused a group, so it now receives all multicast.
    all_groups: bool,
    /// A failure to report a group by MLD has been logged.
    mld_failure_logged: bool,
}

/// Why a packet socket cannot be opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PacketSocketError {
    #[error(
        "the capability NET_RAW is missing: packet sockets cannot be opened, so ARP and NDP requests cannot be answered; \
         add NET_RAW to the container's securityContext.capabilities.add (the operator's DaemonSet has it)"
    )]
    CapabilityMissing(#[source] io::Error),
    /// Any other error, such as an interface that was just removed.
    #[error("cannot open a packet socket on interface {interface} (index {index})")]
    Open { interface: String, index: u32, source: io::Error },
}

/// Checks that this process may open packet sockets.
pub(crate) fn check_capability() -> Result<(), PacketSocketError> {
    tap::open_unbound().map(drop).map_err(|source| explain(source, "(none)", 0))
}

/// Separates the error that a user can fix from all others.
fn explain(source: io::Error, interface: &str, index: u32) -> PacketSocketError {
    if source.kind() == io::ErrorKind::PermissionDenied {
        PacketSocketError::CapabilityMissing(source)
    } else {
        PacketSocketError::Open { interface: interface.to_owned(), index, source }
    }
}

impl PacketSocket {
    /// Opens a socket on the interface with this index. The name is used only in messages. Must be called inside a
    /// tokio runtime.
    ///
    /// # Errors
    /// Fails if the interface is gone or the process lacks NET_RAW.
    pub(crate) fn open(interface: &str, index: u32) -> Result<Self, PacketSocketError> {
        let arp = Tap::open(index, libc::ETH_P_ARP, &filter::arp(index))
            .map_err(|source| explain(source, interface, index))?;
        Ok(Self { interface: interface.to_owned(), index, arp, filtered: None, ndp: None })
    }

    /// Receives a frame, including its Ethernet header, and returns its length. It keeps waiting while the interface is
    /// down, because the socket stays bound (packet(7)).
    pub(crate) async fn receive(&self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if let Some(length) = self.readable().await?.receive_now(buffer)? {
                return Ok(length);
            }
        }
    }

    /// Like [`Self::receive`], but returns `None` instead of waiting. It only reads a socket that tokio last saw as
    /// readable.
    pub(crate) fn receive_now(&self, buffer: &mut [u8]) -> io::Result<Option<usize>> {
        match (self.arp.receive_now(buffer)?, &self.ndp) {
            (None, Some(ndp)) => ndp.tap.receive_now(buffer),
            (received, _) => Ok(received),
        }
    }

    /// Sends a frame without blocking, because a late reply is useless.
    ///
    /// # Errors
    /// Fails if the interface is down or gone, or if its queue is full.
    pub(crate) fn send(&self, frame: &[u8]) -> io::Result<()> {
        self.arp.send(frame)
    }

    /// Restricts ARP requests to announcements and to those for or from these addresses. Otherwise every request on the
    /// segment would wake this process. If the filter is too large for the kernel, all requests pass.
    ///
    /// # Errors
    /// Fails if not even the pass-all filter can be attached. Requests for these addresses may then be dropped.
    pub(crate) fn filter_arp(&mut self, addresses: Vec<Ipv4Addr>) -> io::Result<()> {
        if self.filtered.as_ref() == Some(&addresses) {
            return Ok(());
        }
        let about = filter::arp_about(&addresses, self.index);
        if self.arp.set_filter(&about).is_err() {
            // The old filter still counts against the socket's memory, so replace it with a small one first.
            self.arp.set_filter(&filter::arp(self.index))?;
            if let Err(error) = self.arp.set_filter(&about) {
                tracing::debug!(interface = %self.interface, addresses = addresses.len(), %error, "ARP filter is too large; receiving all ARP requests");
            }
        }
        self.filtered = Some(addresses);
        Ok(())
    }

    /// Joins a multicast group, opening the IPv6 socket if necessary. A refused group is only logged, because unicast
    /// and flooded frames still arrive.
    pub(crate) fn join(&mut self, group: Ipv6Addr) -> io::Result<()> {
        if self.ndp.is_none() {
            let tap = Tap::open(self.index, libc::ETH_P_IPV6, &filter::neighbor_discovery(self.index))?;
            let listener = MulticastListener::new(self.index);
            self.ndp = Some(Ndp { tap, listener, all_groups: false, mld_failure_logged: false });
        }
        if let Some(ndp) = &mut self.ndp {
            ndp.join(group, &self.interface);
        }
        Ok(())
    }

    pub(crate) fn leave(&mut self, group: Ipv6Addr) {
        let Some(ndp) = &mut self.ndp else { return };
        // An error means that the group was never joined or that the interface is gone.
        let _refused = ndp.tap.leave(Multicast::Group(Mac::of_group(group)));
        let _gone = ndp.listener.leave(group);
    }

    /// Waits for either socket. The choice is random, so that a flood of one protocol cannot starve the other.
    async fn readable(&self) -> io::Result<&Tap> {
        let Some(ndp) = &self.ndp else { return self.arp.readable().await };
        tokio::select! {
            ready = self.arp.readable() => ready,
            ready = ndp.tap.readable() => ready,
        }
    }
}

impl Ndp {
    fn join(&mut self, group: Ipv6Addr, interface: &str) {
        if !self.all_groups
            && let Err(error) = self.tap.join(Multicast::Group(Mac::of_group(group)))
        {
            tracing::warn!(%interface, %group, %error, "interface refused a multicast group; receiving all multicast");
            self.receive_all_groups(interface);
        }
        if let Err(error) = self.listener.join(group)
            && !self.mld_failure_logged
        {
            self.mld_failure_logged = true;
            tracing::warn!(
                %interface, %group, %error,
                "cannot report a multicast group: switches that snoop MLD may not forward neighbor solicitations to this node"
            );
        }
    }

    fn receive_all_groups(&mut self, interface: &str) {
        self.all_groups = true;
        if let Err(error) = self.tap.join(Multicast::AllGroups) {
            tracing::error!(%interface, %error, "cannot receive multicast; neighbor solicitations will be missed");
        }
    }
}

#[cfg(test)]
mod tests;
