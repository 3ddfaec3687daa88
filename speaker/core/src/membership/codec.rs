//! The wire format of messages. A datagram carries several, each with a length prefix.
//!
//! ```text
//! length 2 | tag 1 | body          (bytes, big-endian; the length counts tag and body)
//! ```
//!
//! A newer release may add messages, and fields at the end of a message. The reader therefore reports and skips an
//! unknown tag, and ignores bytes after a known body. Tags are never reused. Decoding terminates on any input and never
//! panics.

use super::bytes::{Reader, put_counted};
use super::message::{DeathNotice, Heard, Incarnation, Message, NodeId, Probe, SegmentId};

/// Bytes available for messages in one datagram: its longest size less the overhead of encryption.
pub(super) const ROOM: usize = 1103;
/// The longest payload of a [`Message::Gossip`] or [`Message::Records`]. It fills a datagram.
pub const MAX_PAYLOAD: usize = ROOM - 5;

const HEARTBEAT: u8 = 1;
const PROBE: u8 = 2;
const PROBE_REPLY: u8 = 3;
const DEATH_NOTICE: u8 = 4;
const JOIN_REQUEST: u8 = 5;
const JOIN_ACK: u8 = 6;
const GOSSIP: u8 = 7;
const RECORDS: u8 = 8;
const ISOLATED: u8 = 9;

const HEARD_RECENTLY: u8 = 1;
const HEARD_NOT: u8 = 2;
const HEARD_NEWER: u8 = 3;

/// Messages for one datagram.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Batch {
    bytes: Vec<u8>,
}

/// Why a message does not fit into a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BatchError {
    /// The batch is full; the message belongs in the next datagram.
    Full,
    /// The payload is longer than [`MAX_PAYLOAD`], so no datagram can carry it.
    TooLong,
}

impl Batch {
    /// Adds a message.
    ///
    /// # Errors
    /// If the message does not fit. The batch is then unchanged.
    pub fn push(&mut self, message: &Message) -> Result<(), BatchError> {
        let mut written = Vec::with_capacity(64);
        let counted = write(message).is_some_and(|message| put_counted(&mut written, &message));
        if !counted || written.len() > ROOM {
            return Err(BatchError::TooLong);
        }
        if self.bytes.len() + written.len() > ROOM {
            return Err(BatchError::Full);
        }
        self.bytes.extend(written);
        Ok(())
    }

    /// The encoded messages, which [`messages`] decodes.
    #[must_use]
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

/// Why a message was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DecodeError {
    /// The tag is unknown, presumably from a newer release.
    Unknown {
        /// The message's tag.
        tag: u8,
    },
    /// The message is shorter than its type or its length prefix requires.
    Truncated,
    /// A field has an invalid value.
    Malformed {
        /// The message's tag.
        tag: u8,
    },
    /// The datagram may be a replay, and this type of message is not safe to replay.
    UnknownSender,
}

impl DecodeError {
    /// The value of the `reason` metric label.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unknown { .. } => "Unknown",
            Self::Truncated => "Truncated",
            Self::Malformed { .. } => "Malformed",
            Self::UnknownSender => "Strangers",
        }
    }
}

/// Decodes the messages of a decrypted datagram. Stops at a length prefix that points past the end.
pub fn messages(bytes: &[u8]) -> impl Iterator<Item = Result<Message, DecodeError>> {
    let mut bytes = Reader::new(bytes);
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        let Some(message) = bytes.counted() else {
            bytes = Reader::new(&[]);
            return Some(Err(DecodeError::Truncated));
        };
        Some(read(message))
    })
}

/// Whether a replay of the message is harmless at any later time. Only such messages are accepted from an unknown
/// sender.
#[must_use]
pub fn is_replay_safe(message: &Message) -> bool {
    match message {
        Message::JoinRequest(_) | Message::Gossip(_) => true,
        Message::Heartbeat(_)
        | Message::Isolated(_)
        | Message::Probe(_)
        | Message::ProbeReply(..)
        | Message::DeathNotice(_)
        | Message::JoinAck(..)
        | Message::Records(_) => false,
    }
}

/// Encodes a message without its length prefix. Returns `None` if the payload is too long.
fn write(message: &Message) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(40);
    match message {
        Message::Heartbeat(segment) => put(&mut out, HEARTBEAT, [segment.0]),
        Message::Isolated(segment) => put(&mut out, ISOLATED, [segment.0]),
        Message::Probe(probe) => put(&mut out, PROBE, probe.words()),
        Message::ProbeReply(probe, heard) => {
            put(&mut out, PROBE_REPLY, probe.words());
            let (kind, incarnation) = match heard {
                Heard::Recently => (HEARD_RECENTLY, Incarnation::default()),
                Heard::Not => (HEARD_NOT, Incarnation::default()),
                Heard::Newer(incarnation) => (HEARD_NEWER, *incarnation),
            };
            put(&mut out, kind, [incarnation.0]);
        }
        Message::DeathNotice(notice) => {
            put(&mut out, DEATH_NOTICE, [notice.segment.0, notice.about.0, notice.incarnation.0, notice.first.0]);
            out.extend(notice.side.to_be_bytes());
        }
        Message::JoinRequest(segment) => put(&mut out, JOIN_REQUEST, [segment.0]),
        Message::JoinAck(segment, incarnation) => put(&mut out, JOIN_ACK, [segment.0, incarnation.0]),
        Message::Gossip(payload) => {
            out.push(GOSSIP);
            return put_counted(&mut out, payload).then_some(out);
        }
        Message::Records(payload) => {
            out.push(RECORDS);
            return put_counted(&mut out, payload).then_some(out);
        }
    }
    Some(out)
}

fn put<const WORDS: usize>(out: &mut Vec<u8>, tag: u8, words: [u64; WORDS]) {
    out.push(tag);
    out.extend(words.iter().flat_map(|word| word.to_be_bytes()));
}

fn read(bytes: &[u8]) -> Result<Message, DecodeError> {
    let mut bytes = Reader::new(bytes);
    let tag = bytes.u8().ok_or(DecodeError::Truncated)?;
    let message = match tag {
        HEARTBEAT => bytes.u64().map(SegmentId).map(Message::Heartbeat),
        ISOLATED => bytes.u64().map(SegmentId).map(Message::Isolated),
        PROBE => Probe::read(&mut bytes).map(Message::Probe),
        PROBE_REPLY => return read_probe_reply(&mut bytes),
        DEATH_NOTICE => read_death_notice(&mut bytes).map(Message::DeathNotice),
        JOIN_REQUEST => bytes.u64().map(SegmentId).map(Message::JoinRequest),
        JOIN_ACK => {
            let words = bytes.u64().zip(bytes.u64());
            words.map(|(segment, incarnation)| Message::JoinAck(SegmentId(segment), Incarnation(incarnation)))
        }
        GOSSIP => bytes.counted().map(|payload| Message::Gossip(payload.into())),
        RECORDS => bytes.counted().map(|payload| Message::Records(payload.into())),
        tag => return Err(DecodeError::Unknown { tag }),
    };
    message.ok_or(DecodeError::Truncated)
}

fn read_probe_reply(bytes: &mut Reader<'_>) -> Result<Message, DecodeError> {
    let probe = Probe::read(bytes).ok_or(DecodeError::Truncated)?;
    let (kind, incarnation) = bytes.u8().zip(bytes.u64()).ok_or(DecodeError::Truncated)?;
    let heard = match kind {
        HEARD_RECENTLY => Heard::Recently,
        HEARD_NOT => Heard::Not,
        HEARD_NEWER => Heard::Newer(Incarnation(incarnation)),
        _unknown => return Err(DecodeError::Malformed { tag: PROBE_REPLY }),
    };
    Ok(Message::ProbeReply(probe, heard))
}

fn read_death_notice(bytes: &mut Reader<'_>) -> Option<DeathNotice> {
    Some(DeathNotice {
        segment: SegmentId(bytes.u64()?),
        about: NodeId(bytes.u64()?),
        incarnation: Incarnation(bytes.u64()?),
        first: NodeId(bytes.u64()?),
        side: bytes.u16()?,
    })
}

impl Probe {
    fn words(&self) -> [u64; 3] {
        [self.segment.0, self.about.0, self.incarnation.0]
    }

    fn read(bytes: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            segment: SegmentId(bytes.u64()?),
            about: NodeId(bytes.u64()?),
            incarnation: Incarnation(bytes.u64()?),
        })
    }
}

#[cfg(test)]
pub(super) mod tests;
