//! Periodically sends an ARP request or neighbor solicitation for each allocated address.
//!
//! A kernel with a cached entry only sends unicast requests, which a second owner would never see. These broadcast and
//! multicast requests make every owner reply, so that the recorder sees duplicates. Only allocated addresses are
//! solicited, so the requests never provoke a claim of an unallocated one.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::sys::socket::bind;
use socket2::{Domain, Socket, Type};

use super::frame::Mac;
use super::link_address;
use super::request::Requester;

/// The default interval, well below the second for which two owners may overlap.
pub const SOLICIT_INTERVAL: Duration = Duration::from_millis(250);

/// The maximum number of addresses per round. Larger sets take turns, to limit the load.
const BATCH: usize = 16;

/// A thread that sends the requests. Dropping it stops the thread.
pub struct Solicitor {
    stop: Option<Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Solicitor {
    /// Starts soliciting every [`SOLICIT_INTERVAL`] on an interface in the calling thread's network namespace. The
    /// requests use the interface's own addresses.
    ///
    /// # Errors
    /// The interface is missing or lacks an IPv4 or IPv6 address, or the process may not open packet sockets.
    pub fn start(interface: &str, held: impl Fn() -> BTreeSet<IpAddr> + Send + 'static) -> Result<Self> {
        Self::start_every(SOLICIT_INTERVAL, interface, held)
    }

    /// Like [`Solicitor::start`], with another interval.
    ///
    /// # Errors
    /// As [`Solicitor::start`].
    pub fn start_every(
        interval: Duration,
        interface: &str,
        held: impl Fn() -> BTreeSet<IpAddr> + Send + 'static,
    ) -> Result<Self> {
        let socket = sender(interface)?;
        requester(interface)?;
        let (stop, stopped) = mpsc::channel::<()>();
        let interface = interface.to_owned();
        let thread = std::thread::Builder::new().name("solicitor".into()).spawn(move || {
            let mut cursor = RoundRobin::default();
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                // Read the addresses in every round, because receivers update their neighbor tables from a request.
                let Ok(requester) = requester(&interface) else { continue };
                for target in cursor.next(&held()) {
                    // Sending fails while the bridge is shutting down.
                    let _ = socket.send(&requester.request(target));
                }
            }
        })?;
        Ok(Solicitor { stop: Some(stop), thread: Some(thread) })
    }
}

impl Drop for Solicitor {
    fn drop(&mut self) {
        self.stop.take();
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the panic has already been printed.
            let _ = thread.join();
        }
    }
}

/// Sends one request on an interface in the calling thread's network namespace, to all hosts or to one MAC address.
///
/// # Errors
/// As [`Solicitor::start`].
pub fn solicit_once(interface: &str, target: IpAddr, destination: Option<Mac>) -> Result<()> {
    let mut frame = requester(interface)?.request(target);
    if let Some(mac) = destination {
        frame[..6].copy_from_slice(&mac.0);
    }
    sender(interface)?.send(&frame).map(drop).context("sending a request")
}

fn sender(interface: &str) -> Result<Socket> {
    // With protocol 0, the socket receives nothing.
    let socket = Socket::new(Domain::PACKET, Type::RAW, None).context("opening a packet socket")?;
    bind(socket.as_raw_fd(), &link_address(interface)?)?;
    Ok(socket)
}

fn requester(interface: &str) -> Result<Requester> {
    let of_interface = nix::ifaddrs::getifaddrs()?.filter(|entry| entry.interface_name == interface);
    let addresses: Vec<_> = of_interface.filter_map(|entry| entry.address).collect();
    let v4 = addresses.iter().find_map(|address| Some(address.as_sockaddr_in()?.ip()));
    let v6 = addresses.iter().filter_map(|address| Some(address.as_sockaddr_in6()?.ip()));
    let mac = addresses.iter().find_map(|address| address.as_link_addr()?.addr());
    let missing = |what: &str| format!("interface {interface} has no {what}");
    Ok(Requester {
        mac: Mac(mac.with_context(|| missing("MAC"))?),
        v4: v4.with_context(|| missing("IPv4 address"))?,
        v6: v6.into_iter().find(|v6| !v6.is_unicast_link_local()).with_context(|| missing("IPv6 address"))?,
    })
}

/// A round-robin cursor over the addresses.
#[derive(Default)]
struct RoundRobin {
    last: Option<IpAddr>,
}

impl RoundRobin {
    /// Returns the next batch of addresses, wrapping around at the end.
    fn next(&mut self, held: &BTreeSet<IpAddr>) -> Vec<IpAddr> {
        let later = held.iter().filter(|address| Some(**address) > self.last);
        let earlier = held.iter().filter(|address| Some(**address) <= self.last);
        let chosen: Vec<IpAddr> = later.chain(earlier).take(BATCH).copied().collect();
        self.last = chosen.last().copied();
        chosen
    }
}

#[cfg(test)]
mod tests;
