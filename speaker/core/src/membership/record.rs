//! The record in which a node describes itself to all other members, and its wire format of at most 1,000 bytes.
//!
//! ```text
//! format 1 | sections: tag 1, length 2, contents          (bytes, big-endian)
//!   1 node           name (RFC 1123, at most 253 bytes)
//!   2 revision       incarnation 8, version 8, boot id of the speaker 8
//!   3                retired
//!   4 keys           8 each
//!   5 status         flags 1 (1: draining, 2: holding down, 4: is current,
//!                    8: its own API server is not ready, 16: retired, 32: stays with its pods, 128: relays),
//!                    kube-proxy 1 (0: unknown, 1: healthy, 2: unhealthy), flaps 1;
//!                    with another fault: its kind 1 (1: booting, 2: taken out)
//!   6 configuration  number 8, election rule 4
//!   7 interface      flags 1 (1: carrier, 2: default route), MAC 6, name length 1, name,
//!                    IPv4 count 1, each address 4 and prefix length 1; likewise IPv6, each 16 and 1
//!   8 confirmed      segments on which a member acknowledged this incarnation, 8 each
//!   9 held           segments that the hold-down covers, 8 each; without this section it covers all
//!  10 MED counter    4; only with `fastFailover.routes`
//!  11 port MACs      6 each; only if the ports of a bond have their own
//!  12 own pods       1 (0: failing, 1: answering, 2: unknown); only while `fastFailover.paths` has taken the node out
//!  13 boot           8; identifies the node's boot
//! ```
//!
//! Releases are compatible in both directions. A reader skips unknown sections, ignores bytes after a section's known
//! contents (except in lists of ids, which fill their section), and uses defaults for missing sections. Only node and
//! revision are required. Tags and flags are never reused, and the format byte never changes. No field is a timer, so a
//! record means the same whenever it is read.
//!
//! Decoding never panics. [`Record::encode`] truncates a record that is too long, so the writer must decide from what
//! it wrote, as all readers do.

use super::bytes::{Reader, put_counted};

use super::crypto::{BootId, KeyId, MAX_KEYS};
use super::message::{Incarnation, SegmentId};
use crate::mac::Mac;
use crate::view::{Boot, Interface, InterfaceName, KubeProxy, MedCounter, MemberRecord, NodeFault, NodeName, OwnPods};
use ipnet::{IpNet, Ipv4Net, Ipv6Net};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::{Ipv4Addr, Ipv6Addr};

/// The longest record, in bytes.
pub const MAX_RECORD: usize = 1000;
/// The most segments in each of a record's lists.
pub const MAX_SEGMENTS: usize = 24;
/// The longest node name (a DNS subdomain, RFC 1123 §2.1).
const MAX_NODE_NAME: usize = 253;
/// The longest interface name (`IFNAMSIZ` less the terminator).
const MAX_INTERFACE_NAME: usize = 15;
/// The first byte of a record.
const FORMAT: u8 = 1;

const NODE: u8 = 1;
const REVISION: u8 = 2;
const KEYS: u8 = 4;
const STATUS: u8 = 5;
const CONFIGURATION: u8 = 6;
const INTERFACE: u8 = 7;
const CONFIRMED: u8 = 8;
const HELD: u8 = 9;
const MED_COUNTER: u8 = 10;
const PORT_MACS: u8 = 11;
const OWN_PODS: u8 = 12;
/// The values of that section, by their number.
const OWN_PODS_VALUES: [OwnPods; 3] = [OwnPods::Failing, OwnPods::Answering, OwnPods::Unknown];
const BOOT: u8 = 13;

const DRAINING: u8 = 1;
const HOLDING: u8 = 2;
const CURRENT: u8 = 4;
const API_SERVER_NOT_READY: u8 = 8;
const STAYS_WITH_PODS: u8 = 32;
/// The fixture of a newer release uses 64 as its unknown flag.
const RELAYS: u8 = 128;
const BOOTING: u8 = 1;
const TAKEN_OUT: u8 = 2;
const CARRIER: u8 = 1;
const DEFAULT_ROUTE: u8 = 2;

/// A node's description of itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The node's name.
    pub node: NodeName,
    /// The incarnation that wrote the record.
    pub incarnation: Incarnation,
    /// Grows with each change.
    pub version: u64,
    /// The boot of the node's speaker.
    pub boot: BootId,
    /// The keys that the speaker can decrypt with, at most [`MAX_KEYS`].
    pub keys: Vec<KeyId>,
    /// Whether the node is in a hold-down.
    pub hold_down: HoldDown,
    /// The segments that the hold-down covers, at most [`MAX_SEGMENTS`]. An empty set means all.
    pub held_on: BTreeSet<SegmentId>,
    /// The segments on which a member acknowledged this incarnation, at most [`MAX_SEGMENTS`].
    pub confirmed_on: BTreeSet<SegmentId>,
    /// The counter that sets the node's MED, if `fastFailover.routes` is on.
    pub med_counter: Option<MedCounter>,
    /// Whether the speaker's view is [current](crate::freshness). It is no input to the election, because it changes on
    /// all nodes with each restart of the API server.
    pub is_current: bool,
    /// The input to the election.
    pub facts: MemberRecord,
}

/// Whether a returning node waits before it takes addresses again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum HoldDown {
    /// The node does not wait.
    #[default]
    Free,
    /// The node waits.
    Holding {
        /// How often the node has returned since its speaker started.
        flaps: u8,
    },
}

/// Checks the length and alphabet of a DNS subdomain, so that the name is safe in logs and labels.
fn is_node_name(name: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'.');
    (1..=MAX_NODE_NAME).contains(&name.len()) && name.bytes().all(allowed)
}

/// Checks a name as the kernel does (`dev_valid_name` in net/core/dev.c).
fn is_interface_name(name: &str) -> bool {
    let allowed = |letter: char| !letter.is_whitespace() && !letter.is_control() && !matches!(letter, '/' | ':');
    (1..=MAX_INTERFACE_NAME).contains(&name.len()) && name.chars().all(allowed)
}

/// Tag and length of a section.
const SECTION: usize = 3;

/// An encoded record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encoded {
    /// At most [`MAX_RECORD`] bytes.
    pub bytes: Vec<u8>,
    /// The parts that were left out.
    pub omitted: Omitted,
}

/// Counts the parts of a record that did not fit or were invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Omitted {
    /// Interfaces that are left out.
    pub interfaces: usize,
    /// Subnets that are left out of the remaining interfaces.
    pub subnets: usize,
    /// MAC addresses of ports that are left out.
    pub port_macs: usize,
}

/// Why a record cannot be encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The name is not a valid Node name.
    #[error("node name of {length} bytes is not a DNS subdomain of at most 253 bytes")]
    NodeName {
        /// The name's length in bytes.
        length: usize,
    },
    /// There are too many keys.
    #[error("found {count} keys; the limit is {MAX_KEYS}")]
    Keys {
        /// The number of keys.
        count: usize,
    },
}

impl Record {
    /// Encodes the record, truncating its interfaces to fit. Equal records give equal bytes.
    ///
    /// Interfaces get room in this order of priority: with addresses, with carrier, with a default route, listed first.
    /// One that does not fit whole keeps as many subnets as fit, IPv4 first, and at least one. An interface with an
    /// invalid name or MAC is left out, and only the first address of each subnet is kept. The written interfaces keep
    /// their order. The ports' MAC addresses get the room that remains.
    ///
    /// # Errors
    /// If the node name is invalid or there are more than [`MAX_KEYS`] keys.
    pub fn encode(&self) -> Result<Encoded, EncodeError> {
        let name = self.node.as_str();
        if !is_node_name(name) {
            return Err(EncodeError::NodeName { length: name.len() });
        }
        if self.keys.len() > MAX_KEYS {
            return Err(EncodeError::Keys { count: self.keys.len() });
        }
        let mut bytes = self.fixed_part();
        let (sections, mut omitted) = fit(&self.facts.interfaces, MAX_RECORD - bytes.len());
        bytes.extend(sections);
        let room = (MAX_RECORD - bytes.len()).saturating_sub(SECTION) / size_of::<Mac>();
        let ports: Vec<_> = self.facts.port_macs.iter().take(room).map(|mac| mac.0).collect();
        omitted.port_macs = self.facts.port_macs.len() - ports.len();
        if !ports.is_empty() {
            put_section(&mut bytes, PORT_MACS, ports.as_flattened());
        }
        Ok(Encoded { bytes, omitted })
    }

    /// Everything but the interfaces: at most 779 bytes.
    fn fixed_part(&self) -> Vec<u8> {
        let (holding, flaps) = match self.hold_down {
            HoldDown::Free => (0, 0),
            HoldDown::Holding { flaps } => (HOLDING, flaps),
        };
        let kube_proxy = health_byte(self.facts.kube_proxy);
        let revision = [self.incarnation.0, self.version, self.boot.number()].map(u64::to_be_bytes);
        let keys: Vec<[u8; 8]> = self.keys.iter().map(|id| id.0).collect();
        let configuration = self.facts.configuration.to_be_bytes();
        let election_rule = self.facts.election_rule.to_be_bytes();
        let mut out = vec![FORMAT];
        put_section(&mut out, NODE, self.node.as_str().as_bytes());
        put_section(&mut out, REVISION, revision.as_flattened());
        put_section(&mut out, KEYS, keys.as_flattened());
        let flags = flag(self.facts.draining, DRAINING)
            | flag(self.is_current, CURRENT)
            | flag(self.facts.api_server_not_ready, API_SERVER_NOT_READY)
            | flag(self.facts.stays_with_pods, STAYS_WITH_PODS)
            | flag(self.facts.relays, RELAYS)
            | holding;
        let mut status = vec![flags, kube_proxy, flaps];
        if let Some(fault) = self.facts.fault {
            status.push(match fault {
                NodeFault::Booting => BOOTING,
                NodeFault::TakenOut => TAKEN_OUT,
            });
        }
        put_section(&mut out, STATUS, &status);
        put_section(&mut out, CONFIGURATION, &[configuration.as_slice(), &election_rule].concat());
        for (tag, segments) in [(CONFIRMED, &self.confirmed_on), (HELD, &self.held_on)] {
            let ids: Vec<[u8; 8]> = segments.iter().take(MAX_SEGMENTS).map(|id| id.0.to_be_bytes()).collect();
            if !ids.is_empty() {
                put_section(&mut out, tag, ids.as_flattened());
            }
        }
        if let Some(counter) = self.med_counter {
            put_section(&mut out, MED_COUNTER, &counter.0.to_be_bytes());
        }
        if let Some((number, _)) = (0..).zip(OWN_PODS_VALUES).find(|(_, it)| Some(*it) == self.facts.own_pods) {
            put_section(&mut out, OWN_PODS, &[number]);
        }
        if let Some(boot) = self.facts.boot {
            put_section(&mut out, BOOT, &boot.0.to_be_bytes());
        }
        out
    }
}

/// Encodes the interfaces that fit into `room` bytes.
fn fit(interfaces: &[Interface], mut room: usize) -> (Vec<u8>, Omitted) {
    let mut ranked: Vec<(usize, &Interface)> = interfaces.iter().enumerate().collect();
    ranked.sort_by_key(|(_, it)| (it.subnets.is_empty(), Reverse((it.carrier, it.default_route))));
    let mut omitted = Omitted::default();
    let mut written = Vec::new();
    for (place, interface) in ranked {
        match section(interface, room) {
            Some((section, left_out)) => {
                room -= section.len();
                omitted.subnets += left_out;
                written.push((place, section));
            }
            None => omitted.interfaces += 1,
        }
    }
    written.sort_unstable_by_key(|(place, _)| *place);
    (written.into_iter().flat_map(|(_, section)| section).collect(), omitted)
}

/// Encodes an interface and counts the subnets that did not fit. Returns `None` if the interface is left out.
fn section(interface: &Interface, room: usize) -> Option<(Vec<u8>, usize)> {
    let name = interface.name.as_str();
    if !is_interface_name(name) || !interface.mac.is_station() {
        return None;
    }
    let mut contents = vec![flag(interface.carrier, CARRIER) | flag(interface.default_route, DEFAULT_ROUTE)];
    contents.extend(interface.mac.0);
    contents.push(u8::try_from(name.len()).ok()?);
    contents.extend(name.as_bytes());

    // The two address counts take a byte each.
    let room = room.checked_sub(SECTION + contents.len() + 2)?;
    let subnets = one_per_subnet(&interface.subnets);
    let written = how_many_fit(&subnets, room);
    if written == 0 && !subnets.is_empty() {
        return None;
    }
    let (v4, v6): (Vec<&IpNet>, Vec<&IpNet>) = subnets[..written].iter().partition(|it| matches!(it, IpNet::V4(_)));
    for family in [v4, v6] {
        contents.push(u8::try_from(family.len()).ok()?);
        for subnet in family {
            match subnet {
                IpNet::V4(net) => contents.extend(net.addr().octets()),
                IpNet::V6(net) => contents.extend(net.addr().octets()),
            }
            contents.push(subnet.prefix_len());
        }
    }
    let mut out = Vec::with_capacity(SECTION + contents.len());
    put_section(&mut out, INTERFACE, &contents);
    Some((out, subnets.len() - written))
}

/// The first address in each subnet, IPv4 first.
fn one_per_subnet(subnets: &[IpNet]) -> Vec<IpNet> {
    let mut seen = BTreeSet::new();
    let mut first: Vec<IpNet> = subnets.iter().filter(|subnet| seen.insert(subnet.trunc())).copied().collect();
    first.sort_by_key(|subnet| matches!(subnet, IpNet::V6(_)));
    first
}

/// How many of the first subnets fit into `room` bytes.
fn how_many_fit(subnets: &[IpNet], room: usize) -> usize {
    let lengths = subnets.iter().scan(0, |total, subnet| {
        *total += match subnet {
            IpNet::V4(_) => 5,
            IpNet::V6(_) => 17,
        };
        Some(*total)
    });
    lengths.take_while(|total| *total <= room).count()
}

fn put_section(out: &mut Vec<u8>, tag: u8, contents: &[u8]) {
    out.push(tag);
    // No section is longer than a record.
    let _fits = put_counted(out, contents);
}

fn flag(set: bool, bit: u8) -> u8 {
    if set { bit } else { 0 }
}

/// A section of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "named in the header of `record`")]
pub enum Section {
    Node,
    Revision,
    Keys,
    Status,
    Configuration,
    Interface,
    Confirmed,
    Held,
    MedCounter,
    PortMacs,
    OwnPods,
    Boot,
}

/// Why bytes are not a valid record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The record is longer than [`MAX_RECORD`].
    #[error("record is {length} bytes long; the limit is {MAX_RECORD}")]
    Overlong {
        /// Its length in bytes.
        length: usize,
    },
    /// The format byte is unknown.
    #[error("record has unknown format {format}")]
    Format {
        /// The format byte.
        format: u8,
    },
    /// The record is empty or ends within a section.
    #[error("record is truncated")]
    Truncated,
    /// A required section is missing.
    #[error("record lacks section {0:?}")]
    Missing(Section),
    /// A section that may occur once occurs twice.
    #[error("record has section {0:?} twice")]
    Twice(Section),
    /// A section has invalid contents.
    #[error("record section {0:?} is malformed")]
    Malformed(Section),
}

impl RecordError {
    /// The value of the `reason` metric label.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Overlong { .. } => "Overlong",
            Self::Format { .. } => "Format",
            Self::Truncated => "Truncated",
            Self::Missing(_) => "Missing",
            Self::Twice(_) => "Twice",
            Self::Malformed(_) => "Malformed",
        }
    }
}

/// The contents of the status section.
#[derive(Default)]
struct Status {
    hold_down: HoldDown,
    is_current: bool,
    facts: MemberRecord,
}

/// The sections read so far.
#[derive(Default)]
struct Sections {
    node: Option<NodeName>,
    revision: Option<(Incarnation, u64, BootId)>,
    keys: Option<Vec<KeyId>>,
    status: Option<Status>,
    configuration: Option<(u64, u32)>,
    interfaces: Vec<Interface>,
    confirmed_on: Option<BTreeSet<SegmentId>>,
    held_on: Option<BTreeSet<SegmentId>>,
    med_counter: Option<MedCounter>,
    port_macs: Option<BTreeSet<Mac>>,
    own_pods: Option<u8>,
    boot: Option<Boot>,
}

impl Record {
    /// Decodes and validates a record.
    pub fn decode(bytes: &[u8]) -> Result<Self, RecordError> {
        if bytes.len() > MAX_RECORD {
            return Err(RecordError::Overlong { length: bytes.len() });
        }
        let mut bytes = Reader::new(bytes);
        let format = bytes.u8().ok_or(RecordError::Truncated)?;
        if format != FORMAT {
            return Err(RecordError::Format { format });
        }
        let mut sections = Sections::default();
        while let Some(tag) = bytes.u8() {
            sections.read(tag, bytes.counted().ok_or(RecordError::Truncated)?)?;
        }
        sections.finish()
    }
}

impl Sections {
    fn read(&mut self, tag: u8, contents: &[u8]) -> Result<(), RecordError> {
        let mut bytes = Reader::new(contents);
        match tag {
            NODE => put(&mut self.node, Section::Node, node(contents)),
            REVISION => put(&mut self.revision, Section::Revision, revision(&mut bytes)),
            KEYS => put(&mut self.keys, Section::Keys, keys(contents)),
            STATUS => put(&mut self.status, Section::Status, status(&mut bytes)),
            CONFIGURATION => put(&mut self.configuration, Section::Configuration, bytes.u64().zip(bytes.u32())),
            CONFIRMED => put(&mut self.confirmed_on, Section::Confirmed, segments(contents)),
            HELD => put(&mut self.held_on, Section::Held, segments(contents)),
            MED_COUNTER => put(&mut self.med_counter, Section::MedCounter, bytes.u32().map(MedCounter)),
            PORT_MACS => put(&mut self.port_macs, Section::PortMacs, macs(contents)),
            OWN_PODS => put(&mut self.own_pods, Section::OwnPods, bytes.u8()),
            BOOT => put(&mut self.boot, Section::Boot, bytes.u64().map(Boot)),
            INTERFACE => {
                let read = interface(&mut bytes).ok_or(RecordError::Malformed(Section::Interface))?;
                self.interfaces.push(read);
                Ok(())
            }
            _newer => Ok(()),
        }
    }

    fn finish(self) -> Result<Record, RecordError> {
        let node = self.node.ok_or(RecordError::Missing(Section::Node))?;
        let (incarnation, version, boot) = self.revision.ok_or(RecordError::Missing(Section::Revision))?;
        let Status { hold_down, is_current, facts } = self.status.unwrap_or_default();
        let (configuration, election_rule) = self.configuration.unwrap_or_default();
        let port_macs = self.port_macs.unwrap_or_default();
        Ok(Record {
            node,
            incarnation,
            version,
            boot,
            keys: self.keys.unwrap_or_default(),
            hold_down,
            held_on: self.held_on.unwrap_or_default(),
            confirmed_on: self.confirmed_on.unwrap_or_default(),
            med_counter: self.med_counter,
            is_current,
            facts: MemberRecord {
                interfaces: self.interfaces,
                configuration,
                election_rule,
                port_macs,
                own_pods: self.own_pods.and_then(|number| OWN_PODS_VALUES.get(usize::from(number)).copied()),
                boot: self.boot,
                ..facts
            },
        })
    }
}

fn put<T>(place: &mut Option<T>, section: Section, read: Option<T>) -> Result<(), RecordError> {
    let read = read.ok_or(RecordError::Malformed(section))?;
    match place.replace(read) {
        Some(_) => Err(RecordError::Twice(section)),
        None => Ok(()),
    }
}

fn node(contents: &[u8]) -> Option<NodeName> {
    std::str::from_utf8(contents).ok().filter(|name| is_node_name(name)).map(NodeName::from)
}

fn revision(bytes: &mut Reader<'_>) -> Option<(Incarnation, u64, BootId)> {
    Some((Incarnation(bytes.u64()?), bytes.u64()?, BootId::new(bytes.u64()?)?))
}

fn keys(contents: &[u8]) -> Option<Vec<KeyId>> {
    let (ids, rest) = contents.as_chunks();
    (rest.is_empty() && ids.len() <= MAX_KEYS).then(|| ids.iter().copied().map(KeyId).collect())
}

fn segments(contents: &[u8]) -> Option<BTreeSet<SegmentId>> {
    let (ids, rest) = contents.as_chunks();
    let ids = ids.iter().take(MAX_SEGMENTS).map(|id| SegmentId(u64::from_be_bytes(*id)));
    rest.is_empty().then(|| ids.collect())
}

fn macs(contents: &[u8]) -> Option<BTreeSet<Mac>> {
    let (macs, rest) = contents.as_chunks();
    rest.is_empty().then(|| macs.iter().copied().map(Mac).collect())
}

fn health_byte(health: KubeProxy) -> u8 {
    match health {
        KubeProxy::Unknown => 0,
        KubeProxy::Healthy => 1,
        KubeProxy::Unhealthy => 2,
    }
}

fn health(byte: u8) -> KubeProxy {
    match byte {
        1 => KubeProxy::Healthy,
        2 => KubeProxy::Unhealthy,
        // This includes values from a newer release. An unknown state never excludes a node.
        _unknown => KubeProxy::Unknown,
    }
}

fn status(bytes: &mut Reader<'_>) -> Option<Status> {
    let flags = bytes.u8()?;
    let kube_proxy = health(bytes.u8()?);
    let flaps = bytes.u8()?;

    let fault = match bytes.u8() {
        Some(BOOTING) => Some(NodeFault::Booting),
        Some(TAKEN_OUT) => Some(NodeFault::TakenOut),
        _ => None,
    };

    let hold_down = if flags & HOLDING == 0 { HoldDown::Free } else { HoldDown::Holding { flaps } };
    let facts = MemberRecord {
        draining: flags & DRAINING != 0,
        kube_proxy,
        fault,
        api_server_not_ready: flags & API_SERVER_NOT_READY != 0,
        stays_with_pods: flags & STAYS_WITH_PODS != 0,
        relays: flags & RELAYS != 0,
        ..MemberRecord::default()
    };
    Some(Status { hold_down, is_current: flags & CURRENT != 0, facts })
}

fn interface(bytes: &mut Reader<'_>) -> Option<Interface> {
    let flags = bytes.u8()?;
    let mac = bytes.array().map(Mac).filter(|mac| mac.is_station())?;
    let length = bytes.u8()?;
    let name = std::str::from_utf8(bytes.bytes(length.into())?).ok().filter(|name| is_interface_name(name))?;
    let mut subnets = Vec::new();
    for _ in 0..bytes.u8()? {
        let address = bytes.array().map(Ipv4Addr::from_octets)?;
        subnets.push(IpNet::V4(Ipv4Net::new(address, bytes.u8()?).ok()?));
    }
    for _ in 0..bytes.u8()? {
        let address = bytes.array().map(Ipv6Addr::from_octets)?;
        subnets.push(IpNet::V6(Ipv6Net::new(address, bytes.u8()?).ok()?));
    }
    Some(Interface {
        name: InterfaceName::from(name),
        mac,
        subnets,
        carrier: flags & CARRIER != 0,
        default_route: flags & DEFAULT_ROUTE != 0,
    })
}

#[cfg(test)]
mod tests;
