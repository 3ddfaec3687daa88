//! The wire format of anti-entropy, and the header that it shares with foca's datagrams.
//!
//! Numbers are big-endian and of fixed width. The header holds the format number and the cluster id, which tells a
//! newer release or another cluster apart from corruption. Trailing bytes are ignored. Decoding any input yields an
//! error or a value within its bounds.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use super::identity::Identity;
use super::output::DropReason;
pub use crate::membership::codec::MAX_PAYLOAD;
use crate::membership::message::{Incarnation, NodeId};

/// The longest record that gossip carries, in bytes.
pub const MAX_RECORD: usize = 1_024;

/// The only format so far.
const FORMAT: u8 = 1;
/// The length of the header: format number and cluster id.
pub(super) const HEAD: usize = 5;
/// The number of buckets. The first six bits of a node id select one.
pub(super) const BUCKETS: usize = 64;
/// How many stamps a digest has room for.
pub(super) const DIGEST_STAMPS: usize = (MAX_PAYLOAD - HEAD - LIST - PART) / STAMP;
/// The length of a packet's type and item count.
const LIST: usize = 3;
/// The length of a digest part's bounds and stamp count.
const PART: usize = 18;
const STAMP: usize = 24;

/// A number that tells clusters on one network apart. It is not a secret.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterId(pub u32);

/// The version of a node's entry. The greater stamp is the newer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stamp {
    pub(super) node: NodeId,
    pub(super) incarnation: Incarnation,
    /// The record's version within the incarnation; 0 if no record is known.
    pub(super) version: u64,
}

/// A node's entry, as it is sent to other members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Entry {
    /// The node is up. Without a known record, the version is 0 and the record is empty.
    Up { identity: Identity, version: u64, record: Arc<[u8]> },
    /// The node is down in this incarnation.
    Down(Identity),
}

/// The stamps of all known nodes with ids in `low..=high`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Digest {
    pub(super) low: NodeId,
    pub(super) high: NodeId,
    pub(super) stamps: Vec<Stamp>,
}

/// An anti-entropy packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum SyncPacket {
    /// The sender's checksum of each bucket.
    Sums(Box<[u32; BUCKETS]>),
    /// The sender's stamps in the buckets that differ.
    Digest(Vec<Digest>),
    /// A request for the entries of these nodes.
    Want(Vec<NodeId>),
    /// Entries that the receiver lacks.
    Entries(Vec<Entry>),
    /// A changed entry that is too long for a broadcast. The receiver passes it on.
    Push(Entry),
}

impl Stamp {
    pub(super) fn of(entry: &Entry) -> Self {
        let (identity, version) = match entry {
            Entry::Up { identity, version, .. } => (identity, *version),
            Entry::Down(identity) => (identity, 0),
        };
        Self { node: identity.node(), incarnation: identity.incarnation(), version }
    }
}

/// Starts a datagram with its header.
pub(super) fn head(cluster: ClusterId) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(MAX_PAYLOAD);
    bytes.push(FORMAT);
    bytes.extend(cluster.0.to_be_bytes());
    bytes
}

/// Checks the header and returns the rest.
pub(super) fn open(bytes: &[u8], cluster: ClusterId) -> Result<&[u8], DropReason> {
    if bytes.len() > MAX_PAYLOAD {
        return Err(DropReason::Overlong);
    }
    let mut reader = Reader(bytes);
    if reader.u8()? != FORMAT {
        return Err(DropReason::UnknownFormat);
    }
    if reader.array()? != cluster.0.to_be_bytes() {
        return Err(DropReason::OtherCluster);
    }
    Ok(reader.0)
}

impl Entry {
    /// Decodes an entry from the front of `bytes`.
    pub(super) fn read(bytes: &[u8]) -> Result<Self, DropReason> {
        Reader(bytes).entry()
    }

    pub(super) fn write(&self, bytes: &mut Vec<u8>) {
        match self {
            Self::Up { identity, version, record } => {
                bytes.push(1);
                write_identity(identity, bytes);
                bytes.extend(version.to_be_bytes());
                bytes.extend(length(record).to_be_bytes());
                bytes.extend(record.iter());
            }
            Self::Down(identity) => {
                bytes.push(2);
                write_identity(identity, bytes);
            }
        }
    }

    /// The encoded entry.
    pub(super) fn bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.write(&mut bytes);
        bytes
    }
}

impl SyncPacket {
    /// Decodes the bytes after the header.
    pub(super) fn read(bytes: &[u8]) -> Result<Self, DropReason> {
        let mut reader = Reader(bytes);
        match reader.u8()? {
            1 => {
                let mut sums = Box::new([0; BUCKETS]);
                for sum in sums.iter_mut() {
                    *sum = u32::from_be_bytes(reader.array()?);
                }
                Ok(Self::Sums(sums))
            }
            2 => Ok(Self::Digest(reader.many(Reader::digest)?)),
            3 => Ok(Self::Want(reader.many(Reader::node)?)),
            4 => Ok(Self::Entries(reader.many(Reader::entry)?)),
            5 => Ok(Self::Push(reader.entry()?)),
            _ => Err(DropReason::UnknownFormat),
        }
    }

    /// Encodes the packet with its header.
    pub(super) fn encode(&self, cluster: ClusterId) -> Box<[u8]> {
        let mut bytes = head(cluster);
        match self {
            Self::Sums(sums) => {
                bytes.push(1);
                bytes.extend(sums.iter().flat_map(|sum| sum.to_be_bytes()));
            }
            Self::Digest(parts) => {
                bytes.push(2);
                bytes.extend(length(parts).to_be_bytes());
                parts.iter().for_each(|part| write_digest(part, &mut bytes));
            }
            Self::Want(nodes) => {
                bytes.push(3);
                bytes.extend(length(nodes).to_be_bytes());
                bytes.extend(nodes.iter().flat_map(|node| node.0.to_be_bytes()));
            }
            Self::Entries(entries) => {
                bytes.push(4);
                bytes.extend(length(entries).to_be_bytes());
                entries.iter().for_each(|entry| entry.write(&mut bytes));
            }
            Self::Push(entry) => {
                bytes.push(5);
                entry.write(&mut bytes);
            }
        }
        bytes.into()
    }

    /// Packs entries into as many packets as they need.
    pub(super) fn entries(entries: Vec<Entry>) -> Vec<Self> {
        pack(entries, |entry| entry.bytes().len()).into_iter().map(Self::Entries).collect()
    }

    /// Packs digest parts into as many packets as they need.
    pub(super) fn digests(parts: Vec<Digest>) -> Vec<Self> {
        pack(parts, |part| PART + part.stamps.len() * STAMP).into_iter().map(Self::Digest).collect()
    }
}

/// Groups items so that each group fits a datagram.
fn pack<T>(things: Vec<T>, size: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut packs: Vec<Vec<T>> = Vec::new();
    let mut left = 0;
    for thing in things {
        let size = size(&thing);
        match packs.last_mut() {
            Some(last) if size <= left => last.push(thing),
            Some(_) | None => {
                left = MAX_PAYLOAD - HEAD - LIST;
                packs.push(vec![thing]);
            }
        }
        left = left.saturating_sub(size);
    }
    packs
}

/// A list's length. Every list fits a datagram, so it never saturates.
pub(super) fn length<T>(list: &[T]) -> u16 {
    u16::try_from(list.len()).unwrap_or(u16::MAX)
}

fn write_digest(part: &Digest, bytes: &mut Vec<u8>) {
    bytes.extend(part.low.0.to_be_bytes());
    bytes.extend(part.high.0.to_be_bytes());
    bytes.extend(length(&part.stamps).to_be_bytes());
    for stamp in &part.stamps {
        bytes.extend(stamp.node.0.to_be_bytes());
        bytes.extend(stamp.incarnation.0.to_be_bytes());
        bytes.extend(stamp.version.to_be_bytes());
    }
}

fn write_identity(identity: &Identity, bytes: &mut Vec<u8>) {
    bytes.extend(identity.node().0.to_be_bytes());
    bytes.extend(identity.incarnation().0.to_be_bytes());
    bytes.extend(identity.boot().to_be_bytes());
    match identity.address().ip() {
        IpAddr::V4(ip) => {
            bytes.push(4);
            bytes.extend(ip.octets());
        }
        IpAddr::V6(ip) => {
            bytes.push(6);
            bytes.extend(ip.octets());
        }
    }
    bytes.extend(identity.address().port().to_be_bytes());
}

/// Decodes values from the front of a buffer.
struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn array<const N: usize>(&mut self) -> Result<[u8; N], DropReason> {
        let (first, rest) = self.0.split_first_chunk().ok_or(DropReason::Truncated)?;
        self.0 = rest;
        Ok(*first)
    }

    fn u8(&mut self) -> Result<u8, DropReason> {
        self.array().map(|[byte]| byte)
    }

    fn u16(&mut self) -> Result<u16, DropReason> {
        self.array().map(u16::from_be_bytes)
    }

    fn u64(&mut self) -> Result<u64, DropReason> {
        self.array().map(u64::from_be_bytes)
    }

    fn node(&mut self) -> Result<NodeId, DropReason> {
        self.u64().map(NodeId)
    }

    fn stamp(&mut self) -> Result<Stamp, DropReason> {
        Ok(Stamp { node: self.node()?, incarnation: Incarnation(self.u64()?), version: self.u64()? })
    }

    fn digest(&mut self) -> Result<Digest, DropReason> {
        let (low, high) = (self.node()?, self.node()?);
        let stamps = self.many(Reader::stamp)?;
        let within = stamps.iter().all(|stamp| (low..=high).contains(&stamp.node));
        let ascending = stamps.is_sorted_by(|one, next| one.node < next.node);
        if within && ascending { Ok(Digest { low, high, stamps }) } else { Err(DropReason::Malformed) }
    }

    fn identity(&mut self) -> Result<Identity, DropReason> {
        let (node, incarnation, boot) = (self.node()?, Incarnation(self.u64()?), self.u64()?);
        let ip = match self.u8()? {
            4 => IpAddr::from(self.array::<4>()?),
            6 => IpAddr::from(self.array::<16>()?),
            _ => return Err(DropReason::Malformed),
        };
        Identity::new(node, incarnation, boot, SocketAddr::new(ip, self.u16()?)).check().ok_or(DropReason::Malformed)
    }

    fn entry(&mut self) -> Result<Entry, DropReason> {
        match self.u8()? {
            1 => {
                let (identity, version, length) = (self.identity()?, self.u64()?, usize::from(self.u16()?));
                if length > MAX_RECORD || (version == 0 && length != 0) {
                    return Err(DropReason::Malformed);
                }
                let record = self.0.split_off(..length).ok_or(DropReason::Truncated)?;
                Ok(Entry::Up { identity, version, record: record.into() })
            }
            2 => Ok(Entry::Down(self.identity()?)),
            _ => Err(DropReason::UnknownFormat),
        }
    }

    /// Reads a list with a two-byte count.
    fn many<T>(&mut self, read: impl Fn(&mut Self) -> Result<T, DropReason>) -> Result<Vec<T>, DropReason> {
        (0..self.u16()?).map(|_| read(self)).collect()
    }
}

#[cfg(test)]
mod tests;
