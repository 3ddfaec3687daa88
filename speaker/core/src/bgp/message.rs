//! Message framing (RFC 4271 §4.1) and the messages that have no inner structure.

use std::collections::VecDeque;
use std::fmt;

use netgauze_bgp_pkt::BgpMessage;
use netgauze_parse_utils::WritablePdu;

use super::Family;

pub(super) const HEADER_LENGTH: usize = 19;
pub(super) const MAX_LENGTH: usize = 4096;
const MARKER: [u8; 16] = [0xff; 16];

/// One message, with its body still encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Message<'a> {
    Open(&'a [u8]),
    Update(&'a [u8]),
    Notification {
        code: u8,
        subcode: u8,
        data: &'a [u8],
    },
    Keepalive,
    /// `None` for a family or a subtype that we did not offer (RFC 2918 §4, RFC 7313 §5).
    RouteRefresh(Option<Family>),
}

/// Splits the first message off a stream. `None` means that it is incomplete.
pub(super) fn split(stream: &[u8]) -> Result<Option<(Message<'_>, &[u8])>, Notification> {
    let Some(&[marker @ .., high, low, kind]) = stream.first_chunk::<HEADER_LENGTH>() else { return Ok(None) };
    if marker != MARKER {
        return Err(Notification::new(NOT_SYNCHRONIZED));
    }
    let bad_length = || Notification::with(BAD_LENGTH, &[high, low]);
    let length = usize::from(u16::from_be_bytes([high, low]));
    if !(HEADER_LENGTH..=MAX_LENGTH).contains(&length) {
        return Err(bad_length());
    }
    let Some((whole, rest)) = stream.split_at_checked(length) else { return Ok(None) };
    let message = match (kind, &whole[HEADER_LENGTH..]) {
        (1, body) if body.len() >= 10 => Message::Open(body),
        (2, body) if body.len() >= 4 => Message::Update(body),
        (3, [code, subcode, data @ ..]) => Message::Notification { code: *code, subcode: *subcode, data },
        (4, []) => Message::Keepalive,
        (5, [0, 1, 0, 1]) => Message::RouteRefresh(Some(Family::V4)),
        (5, [0, 2, 0, 1]) => Message::RouteRefresh(Some(Family::V6)),
        (5, [_, _, _, _, ..]) => Message::RouteRefresh(None),
        (1..=5, _) => return Err(bad_length()),
        _ => return Err(Notification::with(BAD_TYPE, &[kind])),
    };
    Ok(Some((message, rest)))
}

/// Appends a message to a buffer.
pub(super) fn write(message: &BgpMessage, buffer: &mut VecDeque<u8>) {
    // Writing to memory fails only for an OPEN above 4,096 bytes, and ours has fewer than 100.
    let written = message.write(buffer);
    debug_assert!(written.is_ok());
}

/// Error code and subcode of a NOTIFICATION.
pub(super) type Code = (u8, u8);

pub(super) const NOT_SYNCHRONIZED: Code = (1, 1);
pub(super) const BAD_LENGTH: Code = (1, 2);
pub(super) const BAD_TYPE: Code = (1, 3);
pub(super) const MALFORMED_OPEN: Code = (2, 0);
pub(super) const UNSUPPORTED_VERSION: Code = (2, 1);
pub(super) const BAD_PEER_AS: Code = (2, 2);
pub(super) const BAD_IDENTIFIER: Code = (2, 3);
pub(super) const UNSUPPORTED_PARAMETER: Code = (2, 4);
pub(super) const UNACCEPTABLE_HOLD_TIME: Code = (2, 6);
pub(super) const UNSUPPORTED_CAPABILITY: Code = (2, 7);
pub(super) const MALFORMED_ATTRIBUTE_LIST: Code = (3, 1);
pub(super) const UNRECOGNIZED_WELL_KNOWN: Code = (3, 2);
pub(super) const OPTIONAL_ATTRIBUTE_ERROR: Code = (3, 9);
pub(super) const INVALID_NETWORK: Code = (3, 10);
pub(super) const HOLD_TIMER_EXPIRED: Code = (4, 0);
pub(super) const UNEXPECTED_IN_OPEN_SENT: Code = (5, 1);
pub(super) const UNEXPECTED_IN_OPEN_CONFIRM: Code = (5, 2);
pub(super) const UNEXPECTED_IN_ESTABLISHED: Code = (5, 3);
pub(super) const ADMINISTRATIVE_SHUTDOWN: Code = (6, 2);
pub(super) const PEER_DECONFIGURED: Code = (6, 3);
pub(super) const CONNECTION_REJECTED: Code = (6, 5);
pub(super) const CONFIGURATION_CHANGE: Code = (6, 6);
pub(super) const COLLISION: Code = (6, 7);
pub(super) const BFD_DOWN: Code = (6, 10);
pub(super) const SEND_HOLD_TIMER_EXPIRED: Code = (8, 0);

/// A NOTIFICATION. The codes stay numbers, because a router may send ones that no library knows yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    pub(super) code: Code,
    pub(super) data: Vec<u8>,
}

impl Notification {
    pub(super) fn new(code: Code) -> Self {
        Self::with(code, &[])
    }

    pub(super) fn with(code: Code, data: &[u8]) -> Self {
        Self { code, data: data.iter().copied().take(MAX_LENGTH - HEADER_LENGTH - 2).collect() }
    }

    pub(super) fn write(&self, buffer: &mut Vec<u8>) {
        let length = (HEADER_LENGTH + 2 + self.data.len()) as u16;
        buffer.extend(MARKER);
        buffer.extend(length.to_be_bytes());
        buffer.extend([3, self.code.0, self.code.1]);
        buffer.extend(&self.data);
    }

    /// The text that the router's administrator attached to a shutdown or reset (RFC 9003), without control characters.
    fn communication(&self) -> Option<String> {
        let ((6, 2 | 4), [length, text @ ..]) = (self.code, self.data.as_slice()) else { return None };
        let text = str::from_utf8(text.get(..usize::from(*length))?).ok()?;
        Some(text.replace(char::is_control, " ")).filter(|text| !text.is_empty())
    }

    /// The name in the IANA registry.
    fn name(&self) -> &'static str {
        match self.code {
            NOT_SYNCHRONIZED => "Connection Not Synchronized",
            BAD_LENGTH => "Bad Message Length",
            BAD_TYPE => "Bad Message Type",
            (1, _) => "Message Header Error",
            UNSUPPORTED_VERSION => "Unsupported Version Number",
            BAD_PEER_AS => "Bad Peer AS",
            BAD_IDENTIFIER => "Bad BGP Identifier",
            UNSUPPORTED_PARAMETER => "Unsupported Optional Parameter",
            UNACCEPTABLE_HOLD_TIME => "Unacceptable Hold Time",
            UNSUPPORTED_CAPABILITY => "Unsupported Capability",
            (2, 11) => "Role Mismatch",
            (2, _) => "OPEN Message Error",
            MALFORMED_ATTRIBUTE_LIST => "Malformed Attribute List",
            UNRECOGNIZED_WELL_KNOWN => "Unrecognized Well-known Attribute",
            (3, 8) => "Invalid NEXT_HOP Attribute",
            OPTIONAL_ATTRIBUTE_ERROR => "Optional Attribute Error",
            INVALID_NETWORK => "Invalid Network Field",
            (3, 11) => "Malformed AS_PATH",
            (3, _) => "UPDATE Message Error",
            (4, _) => "Hold Timer Expired",
            (5, _) => "Finite State Machine Error",
            (6, 1) => "Cease: Maximum Number of Prefixes Reached",
            ADMINISTRATIVE_SHUTDOWN => "Cease: Administrative Shutdown",
            PEER_DECONFIGURED => "Cease: Peer De-configured",
            (6, 4) => "Cease: Administrative Reset",
            CONNECTION_REJECTED => "Cease: Connection Rejected",
            CONFIGURATION_CHANGE => "Cease: Other Configuration Change",
            COLLISION => "Cease: Connection Collision Resolution",
            (6, 8) => "Cease: Out of Resources",
            (6, 9) => "Cease: Hard Reset",
            BFD_DOWN => "Cease: BFD Down",
            (6, _) => "Cease",
            (7, _) => "ROUTE-REFRESH Message Error",
            (8, _) => "Send Hold Timer Expired",
            _ => "unknown error",
        }
    }
}

impl fmt::Display for Notification {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} ({}/{})", self.name(), self.code.0, self.code.1)?;
        self.communication().map_or(Ok(()), |text| write!(formatter, ": \"{text}\""))
    }
}
