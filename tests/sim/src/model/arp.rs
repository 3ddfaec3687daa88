//! ARP frames (RFC 826), and the neighbor cache of the clients on the segment.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use speaker_core::Mac;

use super::node::{self, NodeId};

pub(crate) const CLIENT_MAC: Mac = Mac([2, 0, 0, 0, 2, 0]);
pub(crate) const CLIENT_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 3);

/// The clients resolve each address this often, as new ones would. They thus notice an address that nobody answers for.
const REFRESH: Duration = Duration::from_secs(5);
/// Linux's `retrans_time_ms`.
const RETRY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Frame {
    pub(crate) destination: Mac,
    pub(crate) is_reply: bool,
    pub(crate) sender_mac: Mac,
    pub(crate) sender: Ipv4Addr,
    pub(crate) target: Ipv4Addr,
}

impl Frame {
    pub(crate) fn request(sender_mac: Mac, sender: Ipv4Addr, target: Ipv4Addr) -> Self {
        Self { destination: Mac::BROADCAST, is_reply: false, sender_mac, sender, target }
    }

    pub(crate) fn reply(self, from: Mac) -> Self {
        Self {
            destination: self.sender_mac,
            is_reply: true,
            sender_mac: from,
            sender: self.target,
            target: self.sender,
        }
    }

    pub(crate) fn is_for(self, mac: Mac) -> bool {
        self.sender_mac != mac && (self.destination == mac || self.destination == Mac::BROADCAST)
    }

    pub(crate) fn encode(self) -> Vec<u8> {
        let header = [0x08, 0x06, 0, 1, 8, 0, 6, 4, 0, 1 + u8::from(self.is_reply)];
        let target_mac = if self.is_reply { self.destination } else { Mac::ZERO };
        let ethernet = [&self.destination.0[..], &self.sender_mac.0, &header].concat();
        [&ethernet[..], &self.sender_mac.0, &self.sender.octets(), &target_mac.0, &self.target.octets()].concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        Some(Self {
            destination: Mac(*bytes.first_chunk()?),
            is_reply: *bytes.get(21)? == 2,
            sender_mac: Mac(*bytes.get(22..)?.first_chunk()?),
            sender: Ipv4Addr::from_octets(*bytes.get(28..)?.first_chunk()?),
            target: Ipv4Addr::from_octets(*bytes.get(38..)?.first_chunk()?),
        })
    }
}

pub(crate) struct Neighbors(BTreeMap<Ipv4Addr, Entry>);

struct Entry {
    node: Option<NodeId>,
    next_request: Instant,
    awaits_reply: bool,
}

impl Neighbors {
    pub(crate) fn new(addresses: impl Iterator<Item = IpAddr>, now: Instant) -> Self {
        let entry = || Entry { node: None, next_request: now, awaits_reply: false };
        Self(addresses.filter_map(ipv4).map(|address| (address, entry())).collect())
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.0.keys().copied()
    }

    pub(crate) fn node(&self, address: IpAddr) -> Option<NodeId> {
        self.0.get(&ipv4(address)?)?.node
    }

    /// Forgets the entries whose requests got no reply. Returns whether there was one.
    pub(crate) fn expire(&mut self, now: Instant) -> bool {
        let unanswered = self.0.values_mut().filter(|entry| entry.awaits_reply && entry.next_request <= now);
        unanswered.filter_map(|entry| entry.node.take()).count() > 0
    }

    pub(crate) fn poll_request(&mut self, now: Instant) -> Option<Frame> {
        let (address, entry) = self.0.iter_mut().find(|(_, entry)| entry.next_request <= now)?;
        entry.awaits_reply = true;
        entry.next_request = now + RETRY;
        Some(Frame::request(CLIENT_MAC, CLIENT_ADDRESS, *address))
    }

    /// Takes a reply or an announcement. Returns whether the address has moved.
    pub(crate) fn handle_frame(&mut self, frame: Frame, now: Instant) -> bool {
        let Some(entry) = self.0.get_mut(&frame.sender) else { return false };
        entry.awaits_reply = false;
        entry.next_request = now + REFRESH;

        let node = node::with_mac(frame.sender_mac);
        entry.node.replace(node) != Some(node)
    }
}

fn ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    if let IpAddr::V4(address) = address { Some(address) } else { None }
}
