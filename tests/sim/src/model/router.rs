//! A BGP router with ECMP (RFC 4271), which avoids paths with GRACEFUL_SHUTDOWN (RFC 8326). BFD is only a timeout.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};

use ipnet::{IpNet, Ipv4Net};

use super::node::{Node, NodeId};

pub(crate) const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 2);
pub(crate) const ASN: u16 = 64_501;
/// The hold time in the router's OPEN.
const HOLD_TIME: Duration = Duration::from_secs(90);
/// The offer of a speaker whose peer has no timers.
const DEFAULT_OFFER: Duration = Duration::from_secs(9);
pub(crate) const BFD_DETECTION_TIME: Duration = Duration::from_millis(900);
pub(crate) const RESTART_TIME: Duration = Duration::from_secs(3);

const OPEN: u8 = 1;
const UPDATE: u8 = 2;
const NOTIFICATION: u8 = 3;
const KEEPALIVE: u8 = 4;
const HEADER_LENGTH: usize = 19;
/// The capability for IPv4 unicast, and the one for 4-byte AS numbers without its last two bytes.
const CAPABILITIES: [u8; 13] = [14, 2, 12, 1, 4, 0, 1, 0, 1, 65, 4, 0, 0];
const BAD_PEER_AS: [u8; 2] = [2, 2];

const MULTI_EXIT_DISC: u8 = 4;
const COMMUNITIES: u8 = 8;
const EXTENDED_LENGTH: u8 = 0x10;
const GRACEFUL_SHUTDOWN: [u8; 4] = [0xff, 0xff, 0, 0];

pub(crate) struct Router {
    pub(crate) is_running: bool,
    pub(crate) address: Ipv4Addr,
    pub(crate) asn: u16,
    /// `None` admits every AS number.
    pub(crate) neighbor_asn: Option<u16>,
    /// A filter discards all but host routes.
    pub(crate) has_filter: bool,
    has_bfd: bool,
    /// The longest hold time of any session so far. It grows when a commit sets `holdTime`.
    pub(crate) longest_hold_time: Duration,
    neighbors: BTreeMap<NodeId, Neighbor>,
}

struct Neighbor {
    connected_at: Instant,
    heard_at: Instant,
    hold_time: Duration,
    routes: BTreeMap<IpNet, Preference>,
}

/// The lowest value is the best path.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Preference {
    host_bits: u8,
    is_shutting_down: bool,
    med: u32,
}

impl Router {
    pub(crate) fn new(has_bfd: bool) -> Self {
        Self {
            is_running: true,
            address: ADDRESS,
            asn: ASN,
            neighbor_asn: None,
            has_filter: false,
            has_bfd,
            longest_hold_time: DEFAULT_OFFER,
            neighbors: BTreeMap::new(),
        }
    }

    pub(crate) fn best_paths(&self, address: IpAddr) -> Vec<NodeId> {
        let paths = self.neighbors.iter().filter_map(|(node, neighbor)| Some((neighbor.route(address)?, *node)));
        let paths = paths.filter(|(preference, _)| !self.has_filter || preference.host_bits == 0);
        let best = paths.clone().map(|(preference, _)| preference).min();
        paths.filter(|(preference, _)| Some(*preference) == best).map(|(_, node)| node).collect()
    }

    pub(crate) fn has_route(&self, node: NodeId, address: IpAddr) -> bool {
        self.neighbors.get(&node).is_some_and(|neighbor| neighbor.route(address).is_some())
    }

    /// Whether the filter discards every route to this address.
    pub(crate) fn filters(&self, address: IpAddr) -> bool {
        self.best_paths(address).is_empty() && self.neighbors.keys().any(|node| self.has_route(*node, address))
    }

    /// Whether a route of this node has GRACEFUL_SHUTDOWN.
    pub(crate) fn avoids(&self, node: NodeId) -> bool {
        self.neighbors.get(&node).is_some_and(|neighbor| neighbor.routes.values().any(|route| route.is_shutting_down))
    }

    pub(crate) fn stop(&mut self) {
        self.is_running = false;
        self.neighbors.clear();
    }

    /// A new connection replaces the node's old one.
    pub(crate) fn accept(&mut self, node: NodeId, now: Instant) {
        self.neighbors
            .insert(node, Neighbor { connected_at: now, heard_at: now, hold_time: HOLD_TIME, routes: BTreeMap::new() });
    }

    pub(crate) fn close(&mut self, node: NodeId) {
        self.neighbors.remove(&node);
    }

    pub(crate) fn has_connection(&self, node: NodeId) -> bool {
        self.neighbors.contains_key(&node)
    }

    /// Returns whether a session has ended.
    pub(super) fn expire_sessions(&mut self, nodes: &[Node], now: Instant) -> bool {
        let sessions = self.neighbors.len();
        self.neighbors.retain(|id, neighbor| {
            let has_rebooted = nodes[*id].booted_at.is_some_and(|boot| neighbor.connected_at < boot);
            if nodes[*id].is_up() && !has_rebooted {
                neighbor.heard_at = now;
            }
            now < neighbor.heard_at + if self.has_bfd { BFD_DETECTION_TIME } else { neighbor.hold_time }
        });
        self.neighbors.len() < sessions
    }

    /// Takes whole messages, and returns the reply. That always ends with a KEEPALIVE, so the router needs no timer.
    pub(crate) fn receive(&mut self, node: NodeId, mut bytes: &[u8]) -> Vec<u8> {
        let mut reply = Vec::new();
        while let Some(neighbor) = self.neighbors.get_mut(&node)
            && !bytes.is_empty()
        {
            let (received, rest) = bytes.split_at(number(&bytes[16..18]) as usize);
            match received[18] {
                OPEN if self.neighbor_asn.is_some_and(|asn| asn.to_be_bytes() != received[HEADER_LENGTH..][1..3]) => {
                    self.close(node);
                    return message(NOTIFICATION, &BAD_PEER_AS);
                }
                OPEN => {
                    let offered = Duration::from_secs(number(&received[HEADER_LENGTH..][3..5]).into());
                    neighbor.hold_time = offered.min(HOLD_TIME);
                    self.longest_hold_time = self.longest_hold_time.max(neighbor.hold_time);
                    let (asn, hold_time) = (self.asn.to_be_bytes(), (HOLD_TIME.as_secs() as u16).to_be_bytes());
                    let body = [&[4][..], &asn, &hold_time, &self.address.octets(), &CAPABILITIES, &asn].concat();
                    reply.extend(message(OPEN, &body));
                }
                UPDATE => neighbor.handle_update(&received[HEADER_LENGTH..]),
                _ => {}
            }
            bytes = rest;
        }
        reply.extend(message(KEEPALIVE, &[]));
        reply
    }
}

impl Neighbor {
    fn route(&self, address: IpAddr) -> Option<Preference> {
        self.routes.iter().filter(|(prefix, _)| prefix.contains(&address)).map(|(_, preference)| *preference).min()
    }

    fn handle_update(&mut self, body: &[u8]) {
        let (withdrawn, rest) = split_counted(body, 2);
        let (mut attributes, announced) = split_counted(rest, 2);

        let mut preference = Preference::default();
        while let [flags, kind, rest @ ..] = attributes {
            let (value, rest) = split_counted(rest, if flags & EXTENDED_LENGTH == 0 { 1 } else { 2 });
            match *kind {
                MULTI_EXIT_DISC => preference.med = number(value),
                COMMUNITIES => preference.is_shutting_down = value.as_chunks().0.contains(&GRACEFUL_SHUTDOWN),
                _ => {}
            }
            attributes = rest;
        }

        for prefix in prefixes(withdrawn) {
            self.routes.remove(&prefix);
        }
        for prefix in prefixes(announced) {
            self.routes.insert(prefix, Preference { host_bits: 32 - prefix.prefix_len(), ..preference });
        }
    }
}

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[0xff; 16][..], &[0, (HEADER_LENGTH + body.len()) as u8, kind], body].concat()
}

fn number(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |number, byte| number << 8 | u32::from(*byte))
}

/// Splits off a field that starts with its length in `width` bytes.
fn split_counted(bytes: &[u8], width: usize) -> (&[u8], &[u8]) {
    let (length, rest) = bytes.split_at(width);
    rest.split_at(number(length) as usize)
}

fn prefixes(mut bytes: &[u8]) -> impl Iterator<Item = IpNet> {
    std::iter::from_fn(move || {
        let length = *bytes.split_off_first()?;
        let significant = bytes.split_off(..usize::from(length.div_ceil(8)))?;
        let mut octets = [0; 4];
        octets[..significant.len()].copy_from_slice(significant);
        Ipv4Net::new(octets.into(), length).ok().map(IpNet::from)
    })
}
