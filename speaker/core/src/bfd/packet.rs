//! The control packet (RFC 5880 §4.1).

use std::time::Duration;

use serde::{Deserialize, Serialize};

const VERSION: u8 = 1;
const LENGTH: usize = 24;
const POLL: u8 = 0x20;
const FINAL: u8 = 0x10;
const AUTHENTICATION: u8 = 0x04;
const DEMAND: u8 = 0x02;
const MULTIPOINT: u8 = 0x01;

/// The state of one end of a session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// Switched off on purpose.
    AdminDown = 0,
    /// The other end is not heard.
    #[default]
    Down = 1,
    /// The other end is heard, but does not hear this one yet.
    Init = 2,
    /// Both ends hear each other.
    Up = 3,
}

impl State {
    /// The state's name in RFC 5880.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::AdminDown => "AdminDown",
            Self::Down => "Down",
            Self::Init => "Init",
            Self::Up => "Up",
        }
    }
}

/// Why one end last changed its state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnostic(u8);

impl Diagnostic {
    /// No diagnostic.
    pub const NONE: Self = Self(0);
    /// Control detection time expired.
    pub const EXPIRED: Self = Self(1);
    /// Neighbor signaled session down.
    pub const NEIGHBOR_DOWN: Self = Self(3);
    /// Administratively down.
    pub const ADMIN_DOWN: Self = Self(7);
}

/// A control packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet {
    /// Why the sender last changed its state.
    pub diagnostic: Diagnostic,
    /// The sender's state.
    pub state: State,
    /// The sender asks for a packet with `is_final`.
    pub poll: bool,
    /// This answers a poll.
    pub is_final: bool,
    /// The sender wants no periodic packets.
    pub demand: bool,
    /// The sender's detection multiplier.
    pub detect_multiplier: u8,
    /// The sender's name for the session.
    pub my_discriminator: u32,
    /// The receiver's name for the session; zero if the sender does not know it.
    pub your_discriminator: u32,
    /// The shortest interval at which the sender wants to send.
    pub transmit_interval: Duration,
    /// The shortest interval at which the sender can receive.
    pub receive_interval: Duration,
}

impl Packet {
    /// Parses a UDP payload; `None` if RFC 5880 §6.8.6 says to discard it.
    pub fn decode(payload: &[u8]) -> Option<Self> {
        let (&[[first, flags, detect_multiplier, length], mine, yours, transmit, receive, _echo, ..], _) =
            payload.as_chunks::<4>()
        else {
            return None;
        };
        let interval = |bytes| Duration::from_micros(u32::from_be_bytes(bytes).into());
        let packet = Self {
            diagnostic: Diagnostic(first & 0x1f),
            state: [State::AdminDown, State::Down, State::Init, State::Up][usize::from(flags >> 6)],
            poll: flags & POLL != 0,
            is_final: flags & FINAL != 0,
            demand: flags & DEMAND != 0,
            detect_multiplier,
            my_discriminator: u32::from_be_bytes(mine),
            your_discriminator: u32::from_be_bytes(yours),
            transmit_interval: interval(transmit),
            receive_interval: interval(receive),
        };
        let is_valid = first >> 5 == VERSION
            && (LENGTH..=payload.len()).contains(&length.into())
            && detect_multiplier != 0
            && flags & (MULTIPOINT | AUTHENTICATION) == 0
            && packet.my_discriminator != 0
            && (packet.your_discriminator != 0 || matches!(packet.state, State::Down | State::AdminDown));
        is_valid.then_some(packet)
    }

    /// The UDP payload. The echo interval is zero, which tells the router not to send echo packets.
    pub fn encode(&self) -> [u8; LENGTH] {
        let flag = |is_set: bool, bit: u8| if is_set { bit } else { 0 };
        let flags =
            (self.state as u8) << 6 | flag(self.poll, POLL) | flag(self.is_final, FINAL) | flag(self.demand, DEMAND);
        let micros = |interval: Duration| u32::try_from(interval.as_micros()).unwrap_or(u32::MAX).to_be_bytes();
        let words = [
            [VERSION << 5 | self.diagnostic.0, flags, self.detect_multiplier, LENGTH as u8],
            self.my_discriminator.to_be_bytes(),
            self.your_discriminator.to_be_bytes(),
            micros(self.transmit_interval),
            micros(self.receive_interval),
            [0; 4],
        ];
        let mut payload = [0; LENGTH];
        payload.copy_from_slice(words.as_flattened());
        payload
    }
}
