//! Explains a session that stays down, from what arrived from the router and what did not.

use std::fmt;
use std::time::{Duration, Instant};

use super::{Profile, State};

/// A session that is down for this long also listens on the port of the other mode.
const LISTEN_AFTER: Duration = Duration::from_secs(2);
/// A session that is down for this long is reported, and a sighting counts for as long. Both ends send about once a
/// second until they are up (RFC 5880 §6.8.3), and the handshake takes three packets.
const REPORT_AFTER: Duration = Duration::from_secs(5);

/// The UDP port of a mode (RFC 5881 §4, RFC 5883 §5).
pub const fn port(multihop: bool) -> u16 {
    if multihop { 4784 } else { 3784 }
}

/// A datagram from the router.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sighting {
    /// The session took it. The router is in this state.
    Accepted(State),
    /// It was dropped for this TTL.
    LowTtl(u8),
    /// It is malformed or uses authentication.
    Unreadable,
    /// It arrived on the port of the other mode.
    OtherMode,
}

/// The recent history of one session.
#[derive(Debug, Default)]
pub struct Diagnosis {
    down_since: Option<Instant>,
    last: Option<(Sighting, Instant)>,
}

impl Diagnosis {
    /// Takes the session's present state.
    pub fn handle_state(&mut self, state: State, now: Instant) {
        self.down_since = matches!(state, State::Down | State::Init).then(|| self.down_since.unwrap_or(now));
    }

    /// Takes a datagram. A router may run both modes, and the session's own port then explains more.
    pub fn handle_sighting(&mut self, sighting: Sighting, now: Instant) {
        if sighting != Sighting::OtherMode || self.seen(now).is_none_or(|seen| seen == sighting) {
            self.last = Some((sighting, now));
        }
    }

    /// Whether the owner should also read the port of the other mode.
    pub fn listens_for_other_mode(&self, now: Instant) -> bool {
        self.down_since.is_some_and(|since| now >= since + LISTEN_AFTER)
    }

    /// Why the session is not up, once it has had the time.
    pub fn not_up(&self, multihop: bool, profile: Profile, now: Instant) -> Option<NotUp> {
        self.down_since.filter(|since| now >= *since + REPORT_AFTER)?;
        Some(NotUp { seen: self.seen(now), multihop, profile })
    }

    fn seen(&self, now: Instant) -> Option<Sighting> {
        self.last.filter(|(_, at)| now < *at + REPORT_AFTER).map(|(sighting, _)| sighting)
    }
}

/// Why a session is not up. It displays the cause and the fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotUp {
    seen: Option<Sighting>,
    multihop: bool,
    profile: Profile,
}

impl NotUp {
    /// Whether the router sends BFD packets at all.
    pub fn has_seen_router(&self) -> bool {
        self.seen.is_some()
    }
}

impl fmt::Display for NotUp {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (own_port, other) = (port(self.multihop), !self.multihop);
        let cause = match self.seen {
            None => format!(
                "no packet arrives from the router on UDP port {own_port}; enable BFD for this neighbor on the router \
                 and allow that port{}",
                if self.profile.passive { ", or remove passiveMode if the router is passive too" } else { "" }
            ),
            Some(Sighting::OtherMode) => format!(
                "the router sends {} BFD to UDP port {}, not {own_port}; set bfdMultiHop: {other} on the peer",
                if other { "multihop" } else { "single-hop" },
                port(other)
            ),
            Some(Sighting::LowTtl(ttl)) if self.multihop => format!(
                "the router's packets arrive with TTL {ttl}, below minimumTtl {}; set minimumTtl: {ttl} in the BFD profile",
                self.profile.minimum_ttl
            ),
            Some(Sighting::LowTtl(ttl)) => format!(
                "the router's packets arrive with TTL {ttl}, but single-hop BFD needs 255; use multihop BFD on the \
                 router and set bfdMultiHop: true"
            ),
            Some(Sighting::Unreadable) => {
                "the router's packets use authentication or are malformed; turn BFD authentication off".to_owned()
            }
            Some(Sighting::Accepted(State::AdminDown)) => {
                "the router has shut the BFD session down (AdminDown); enable it there".to_owned()
            }
            Some(Sighting::Accepted(State::Down | State::Init | State::Up)) => format!(
                "the router's packets arrive, but it does not take this node's; allow UDP port {own_port} towards the \
                 router and check its minimum TTL"
            ),
        };
        write!(formatter, "BFD is not up: {cause}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::epoch;

    /// The message for a session that has been down for 6 s, and has seen these datagrams at these seconds.
    fn message(multihop: bool, sightings: &[(u64, Sighting)]) -> String {
        let (mut diagnosis, start) = (Diagnosis::default(), epoch());
        diagnosis.handle_state(State::Down, start);
        for (second, sighting) in sightings {
            diagnosis.handle_sighting(*sighting, start + Duration::from_secs(*second));
        }
        diagnosis.not_up(multihop, Profile::default(), start + Duration::from_secs(6)).unwrap().to_string()
    }

    #[test]
    fn message_names_the_latest_recent_sighting_and_prefers_the_own_port() {
        for (multihop, sightings, expected) in [
            (false, &[][..], "no packet arrives from the router on UDP port 3784"),
            (true, &[(0, Sighting::LowTtl(64))], "no packet arrives from the router on UDP port 4784"),
            (false, &[(5, Sighting::OtherMode)], "set bfdMultiHop: true"),
            (true, &[(5, Sighting::OtherMode)], "set bfdMultiHop: false"),
            (true, &[(4, Sighting::LowTtl(64)), (5, Sighting::OtherMode)], "TTL 64, below minimumTtl 254"),
            (true, &[(4, Sighting::OtherMode), (5, Sighting::Unreadable)], "authentication"),
            (false, &[(5, Sighting::LowTtl(254))], "needs 255"),
            (false, &[(5, Sighting::Accepted(State::AdminDown))], "AdminDown"),
            (false, &[(5, Sighting::Accepted(State::Down))], "does not take this node's"),
        ] {
            let message = message(multihop, sightings);
            assert!(message.contains(expected), "{sightings:?}: {message}");
        }
    }

    #[test]
    fn session_is_reported_only_after_five_seconds_without_being_up() {
        let (mut diagnosis, start) = (Diagnosis::default(), epoch());
        let states = [(0, State::Down), (4, State::Init), (5, State::Init), (6, State::Up), (7, State::Down)];
        let reported = states.map(|(second, state)| {
            let now = start + Duration::from_secs(second);
            diagnosis.handle_state(state, now);
            diagnosis.not_up(false, Profile::default(), now).is_some()
        });
        assert_eq!(reported, [false, false, true, false, false]);
    }
}
