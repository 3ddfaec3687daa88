//! The state machine of one session (RFC 5880 §6.8).

use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::Profile;
use super::packet::{Diagnostic, Packet, State};
use crate::jitter::Jitter;

/// The shortest transmit interval of a session that is not up (§6.8.3).
const SLOW_INTERVAL: Duration = Duration::from_secs(1);

/// An action for the socket's owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Output {
    /// Send this packet.
    Send(Packet),
}

/// Events of a session since the process started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// Packets received.
    pub received: u64,
    /// Packets sent.
    pub sent: u64,
    /// Changes to Up.
    pub ups: u64,
    /// Changes from Up.
    pub downs: u64,
    /// Changes from Up that mean a broken path. AdminDown on either side does not (RFC 5882 §3.2).
    pub failures: u64,
}

/// The state variables of §6.8.1, as one speaker passes them to the next. Other releases read it: add fields only with
/// a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    profile: Profile,
    state: State,
    diagnostic: Diagnostic,
    discriminator: NonZeroU32,
    remote: Option<Remote>,
    /// During a poll sequence, the intervals that the router may still be relying on.
    unconfirmed: Option<Intervals>,
}

/// The values from the router's last packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Remote {
    discriminator: u32,
    intervals: Intervals,
    detect_multiplier: u8,
    /// The router is up and wants no periodic packets.
    demand: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Intervals {
    transmit: Duration,
    receive: Duration,
}

/// The BFD session with one router.
#[derive(Debug)]
pub struct Session {
    variables: Snapshot,
    last_received: Instant,
    last_sent: Instant,
    next_send: Instant,
    periodic_due: bool,
    final_due: bool,
    counters: Counters,
    jitter: Jitter,
}

impl Session {
    /// A session in the state Down. The discriminator must be unique on this node and should be random.
    pub fn new(profile: Profile, discriminator: NonZeroU32, now: Instant) -> Self {
        let (state, diagnostic) = (State::Down, Diagnostic::NONE);
        Self::resume(Snapshot { profile, state, diagnostic, discriminator, remote: None, unconfirmed: None }, now)
    }

    /// Continues a session of another process. The detection time starts again.
    pub fn resume(snapshot: Snapshot, now: Instant) -> Self {
        Self {
            jitter: Jitter::new(snapshot.discriminator.get().into()),
            variables: snapshot,
            last_received: now,
            last_sent: now,
            next_send: now,
            periodic_due: false,
            final_due: false,
            counters: Counters::default(),
        }
    }

    /// The state that [`Session::resume`] needs.
    pub fn snapshot(&self) -> Snapshot {
        self.variables.clone()
    }

    /// Takes new timers. A session that is up stays up and negotiates them with a poll sequence (§6.8.3).
    pub fn handle_profile(&mut self, profile: Profile, now: Instant) {
        self.change(now, |variables| variables.profile = profile);
    }

    /// Takes a packet that belongs to this session (§6.8.6).
    pub fn handle_packet(&mut self, packet: &Packet, now: Instant) {
        self.counters.received += 1;
        if self.state() == State::AdminDown {
            return;
        }
        self.last_received = now;
        self.final_due |= packet.poll;
        let next = match (self.state(), packet.state) {
            (State::Down, State::Down) => Some((State::Init, self.variables.diagnostic)),
            (State::Down, State::Init) | (State::Init, State::Init | State::Up) => Some((State::Up, Diagnostic::NONE)),
            (State::Init | State::Up, State::AdminDown) | (State::Up, State::Down) => {
                Some((State::Down, Diagnostic::NEIGHBOR_DOWN))
            }
            _ => None,
        };
        self.counters.failures += u64::from((self.state(), packet.state) == (State::Up, State::Down));
        self.change(now, |variables| {
            variables.remote = Some(Remote {
                discriminator: packet.my_discriminator,
                intervals: Intervals { transmit: packet.transmit_interval, receive: packet.receive_interval },
                detect_multiplier: packet.detect_multiplier,
                demand: packet.demand && packet.state == State::Up,
            });
            if packet.is_final {
                variables.unconfirmed = None;
            }
            (variables.state, variables.diagnostic) = next.unwrap_or((variables.state, variables.diagnostic));
        });
    }

    /// Switches the session off and tells the router that this is no failure (§6.8.16).
    pub fn handle_admin_down(&mut self, now: Instant) {
        self.change(now, |it| (it.state, it.diagnostic) = (State::AdminDown, Diagnostic::ADMIN_DOWN));
    }

    /// Restarts the detection time. The owner calls this while another process reads the session's packets.
    pub fn handle_reception_paused(&mut self, now: Instant) {
        self.last_received = now;
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Instant) {
        if self.detection_deadline().is_some_and(|deadline| deadline <= now) {
            self.counters.failures += u64::from(self.state() == State::Up);
            self.change(now, |variables| {
                variables.remote = None;
                if matches!(variables.state, State::Init | State::Up) {
                    (variables.state, variables.diagnostic) = (State::Down, Diagnostic::EXPIRED);
                }
            });
        }
        if self.variables.sends_periodically() && self.next_send <= now {
            self.send(now);
        }
    }

    /// When to call [`Session::handle_timeout`].
    pub fn poll_timeout(&self) -> Option<Instant> {
        let send = self.variables.sends_periodically().then_some(self.next_send);
        send.into_iter().chain(self.detection_deadline()).min()
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        let is_final = std::mem::take(&mut self.final_due);
        if !is_final && !std::mem::take(&mut self.periodic_due) {
            return None;
        }
        self.counters.sent += 1;
        Some(Output::Send(self.variables.packet(is_final)))
    }

    /// The local state.
    pub fn state(&self) -> State {
        self.variables.state
    }

    /// Our name for the session.
    pub fn discriminator(&self) -> u32 {
        self.variables.discriminator.get()
    }

    /// The settings in use.
    pub fn profile(&self) -> Profile {
        self.variables.profile
    }

    /// The event counters.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    /// Changes the variables, and then starts the poll sequence and sends the packet that the change calls for.
    fn change(&mut self, now: Instant, apply: impl FnOnce(&mut Snapshot)) {
        let before = self.variables.clone();
        apply(&mut self.variables);
        let after = &mut self.variables;
        if after.state != State::Up {
            after.unconfirmed = None;
        } else if after.advertised() != before.advertised() {
            after.unconfirmed = Some(before.in_use());
        }
        if after.state != before.state {
            self.counters.ups += u64::from(after.state == State::Up);
            self.counters.downs += u64::from(before.state == State::Up);
            if after.may_send() {
                self.send(now);
            }
        } else if after.send_interval() < before.send_interval() {
            self.next_send = self.last_sent + self.jitter.shorten(after.send_interval());
        }
        if self.variables.sends_periodically() && self.next_send <= now {
            self.send(now);
        }
    }

    fn send(&mut self, now: Instant) {
        self.periodic_due = true;
        self.last_sent = now;
        self.next_send = now + self.jitter.shorten(self.variables.send_interval());
    }

    /// §6.8.4.
    fn detection_deadline(&self) -> Option<Instant> {
        let remote = self.variables.remote?;
        let interval = self.variables.in_use().receive.max(remote.intervals.transmit);
        Some(self.last_received + interval * remote.detect_multiplier.into())
    }
}

impl Snapshot {
    /// The intervals in our packets.
    fn advertised(&self) -> Intervals {
        let floor = if self.state == State::Up { Duration::ZERO } else { SLOW_INTERVAL };
        Intervals { transmit: self.profile.transmit_interval.max(floor), receive: self.profile.receive_interval }
    }

    /// The intervals for our timers. Sending slower or expecting faster waits for the router's confirmation (§6.8.3).
    fn in_use(&self) -> Intervals {
        let new = self.advertised();
        let old = self.unconfirmed.unwrap_or(new);
        Intervals { transmit: new.transmit.min(old.transmit), receive: new.receive.max(old.receive) }
    }

    fn send_interval(&self) -> Duration {
        self.in_use().transmit.max(self.remote.map_or(Duration::ZERO, |remote| remote.intervals.receive))
    }

    /// A passive session waits for the router (§6.8.7).
    fn may_send(&self) -> bool {
        !self.profile.passive || self.remote.is_some()
    }

    fn sends_periodically(&self) -> bool {
        let demand_applies = self.state == State::Up && self.unconfirmed.is_none();
        let declined = |remote: Remote| remote.intervals.receive.is_zero() || (remote.demand && demand_applies);
        self.may_send() && !self.remote.is_some_and(declined)
    }

    fn packet(&self, is_final: bool) -> Packet {
        let intervals = self.advertised();
        Packet {
            diagnostic: self.diagnostic,
            state: self.state,
            poll: self.unconfirmed.is_some() && !is_final,
            is_final,
            demand: false,
            detect_multiplier: self.profile.detect_multiplier,
            my_discriminator: self.discriminator.get(),
            your_discriminator: self.remote.map_or(0, |remote| remote.discriminator),
            transmit_interval: intervals.transmit,
            receive_interval: intervals.receive,
        }
    }
}
