//! The state machine of one peer (RFC 4271 §8): when to connect, when to give up, and how to leave.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use pauses::Backoff;

use super::connection::{Connection, Context, Counters, Snapshot};
use super::error::{ConnectFailure, Error, Limitation};
use super::fingerprint::Fingerprint;
use super::hold_time::FirstOffer;
use super::message::{self, Notification};
use super::next_hop::LocalAddresses;
use super::open::Offer;
use super::table::RouteTable;
use super::{Family, PeerConfig};
use crate::bfd::NotUp;
use crate::jitter::Jitter;

/// The wait after an attempt that has failed. A router must have its routes within 15 s of its return. That is the time
/// for the rest of an unanswered attempt, and for two waits, because FRR turns connections away after its start.
const RETRY: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(5) };
/// The wait after an established connection has ended. A router that accepts the session and then drops it, as at a
/// prefix limit, must not get and lose the routes every few seconds.
const RECONNECT: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) };
/// The longest wait while another speaker on this node holds the session. The node has no routes between that speaker's
/// exit and the next attempt.
const HELD_RETRY: Duration = Duration::from_secs(2);
/// A connection that lasted this long resets both back-offs.
const STABLE: Duration = Duration::from_secs(10);
/// A router that turns every connection away for this long may be waiting for BFD, as FRR 10.3 always does. It is longer
/// than the time for which FRR does the same after its start.
const WAITS_FOR_BFD: Duration = Duration::from_secs(5);
/// The time between Established and the start of BFD. FRR replaces its BFD session when BGP is first established, and
/// resets BGP if the old one was already up.
const BFD_DELAY: Duration = Duration::from_millis(200);
/// The pause in a reset of a session with BFD. FRR needs a moment to delete a dynamic neighbor with its BFD session, and
/// a neighbor that connects meanwhile can be left without BFD for good.
const BFD_RESET_PAUSE: Duration = Duration::from_millis(500);

/// The state of a session, as in RFC 4271 §8.2.2. Active does not occur, because the speaker does not listen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// Waiting for the next attempt.
    Idle,
    /// The TCP connection is being opened.
    Connect,
    /// Waiting for the router's OPEN.
    OpenSent,
    /// Waiting for the router's first KEEPALIVE.
    OpenConfirm,
    /// Routes are sent.
    Established,
    /// The router has sent nothing for the negotiated hold time. The session counts as down, but its connection stays
    /// established. Only a peer without timers of its own has this state, which is none of the RFC.
    Silent,
}

/// A peer of this node and the routes that it should have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The session's settings.
    pub config: PeerConfig,
    /// Routes of both families. The session sends those of the families that it has negotiated.
    pub routes: RouteTable,
    /// Where the settings and routes come from, and when they apply.
    pub stage: Stage,
}

/// The place of a peer's settings in a rollout.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stage {
    /// The number of the configuration that they were computed from.
    pub configuration: u64,
    /// It is not this node's turn, so an established session keeps its old settings if the new ones would end it.
    pub must_wait: bool,
}

/// An action for the socket's owner. Bytes to send come from [`Session::pending`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Open a TCP connection, then call [`Session::handle_connected`] or [`Session::handle_connect_failed`].
    Connect,
    /// Send these last bytes and close the connection, or abandon the attempt to open it.
    Close(Vec<u8>),
    /// Drop the connection with all that it has not delivered. The router may still have its end of it.
    Abort,
}

/// Why a session ends for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shutdown {
    /// The speaker will be back. With graceful restart the router keeps the routes meanwhile.
    Restart,
    /// The node stops announcing.
    Leave,
    /// The peer was removed from the configuration.
    Deconfigured,
}

#[derive(Debug)]
enum Link {
    Idle { retry_at: Instant },
    Connecting,
    Open { connection: Box<Connection>, since: Instant },
    Stopped,
}

/// The BGP session with one peer, across its connections.
#[derive(Debug)]
pub struct Session {
    config: PeerConfig,
    /// The settings that wait for this node's turn, or for the end of the established connection.
    deferred: Option<PeerConfig>,
    /// Identifies `config` while that is the previous speaker's, which comes without its password.
    inherited: Option<Fingerprint>,
    /// See [`Stage::configuration`].
    configuration: u64,
    routes: RouteTable,
    link: Link,
    /// Attempts that have failed in a row.
    failures: u32,
    /// Established connections that have ended in a row before they were stable.
    drops: u32,
    /// The first and the last of the latest attempts, if the router has turned all of them away.
    turned_away: Option<(Instant, Instant)>,
    /// This node's address in the latest connection.
    source: Option<IpAddr>,
    first_offer: FirstOffer,
    was_established: bool,
    /// When BFD may start, until that time has come.
    bfd_start: Option<Instant>,
    error: Option<Error>,
    counters: Counters,
    jitter: Jitter,
    outputs: VecDeque<Output>,
}

impl Session {
    /// A session that connects at its first timeout, which is now.
    pub fn new(peer: Peer, seed: u64, now: Instant) -> Self {
        Self {
            config: peer.config,
            deferred: None,
            inherited: None,
            configuration: peer.stage.configuration,
            routes: peer.routes,
            link: Link::Idle { retry_at: now },
            failures: 0,
            drops: 0,
            turned_away: None,
            source: None,
            first_offer: FirstOffer::default(),
            was_established: false,
            bfd_start: None,
            error: None,
            counters: Counters::default(),
            jitter: Jitter::new(seed),
            outputs: VecDeque::new(),
        }
    }

    /// Continues the established connection of another process. Changed settings apply as in [`Session::handle_peer`].
    pub fn resume(peer: Peer, snapshot: Snapshot, seed: u64, now: Instant) -> Self {
        let must_wait = peer.stage.must_wait;
        let config = snapshot.settings.clone();
        let mut session = Self::new(Peer { config, ..peer }, seed, now);
        session.inherited = Some(snapshot.fingerprint.clone());
        session.first_offer = snapshot.first_offer;
        let mut context = Context {
            config: &session.config,
            counters: &mut session.counters,
            first_offer: &mut session.first_offer,
            now,
        };
        let connection = Box::new(Connection::resume(snapshot, &mut context));
        session.error = connection.silence(&session.config, session.first_offer);
        session.link = Link::Open { connection, since: now };
        session.was_established = true;
        session.configure(peer.config, must_wait, now);
        session
    }

    /// The state that [`Session::resume`] needs; `None` unless the session is established or silent.
    pub fn snapshot(&self, now: Instant) -> Option<Snapshot> {
        let fingerprint = self.inherited.clone().unwrap_or_else(|| Fingerprint::of(&self.config));
        self.connection()?.snapshot(&self.config, fingerprint, self.first_offer, now)
    }

    /// Takes new settings and routes. Only settings that are fixed for a connection reset it, and only in this node's turn.
    pub fn handle_peer(&mut self, peer: Peer, now: Instant) {
        (self.routes, self.configuration) = (peer.routes, peer.stage.configuration);
        self.configure(peer.config, peer.stage.must_wait, now);
        self.drive(now, |_, _| Ok(()));
    }

    fn configure(&mut self, config: PeerConfig, must_wait: bool, now: Instant) {
        let must_reset = self.must_reset_for(&config);
        if must_wait && self.is_established() && (must_reset || self.config.may_stop_bfd(&config)) {
            self.config.name.clone_from(&config.name);
            self.deferred = Some(config);
            return;
        }
        self.adopt(config);
        if must_reset && !matches!(self.link, Link::Stopped) {
            self.reset_for_new_settings(now);
        }
    }

    /// The reset rule, for the hold time that the open connection has in fact offered.
    fn must_reset_for(&self, new: &PeerConfig) -> bool {
        let keeps_hold_time = match self.connection() {
            Some(connection) => new.may_offer(connection.offered_hold_time()),
            None => self.config.keeps_hold_time(new),
        };

        let PeerConfig { hold_time, first_hold_time, .. } = self.config;
        let with_old_hold_time = PeerConfig { hold_time, first_hold_time, ..new.clone() };
        let keeps_others = match &self.inherited {
            Some(fingerprint) => *fingerprint == Fingerprint::of(&with_old_hold_time),
            None => self.config.resetting_changes(&with_old_hold_time).is_empty(),
        };
        !(keeps_hold_time && keeps_others)
    }

    fn adopt(&mut self, config: PeerConfig) {
        if !config.has_same_router(&self.config) || config.first_hold_time.is_none() {
            self.first_offer = FirstOffer::default();
        }
        (self.config, self.deferred, self.inherited) = (config, None, None);
    }

    /// The TCP connection is open. `default_id` applies unless the settings have a router ID.
    pub fn handle_connected(&mut self, local: LocalAddresses, default_id: Ipv4Addr, now: Instant) {
        if !matches!(self.link, Link::Connecting) {
            return;
        }
        self.source = Some(local.connection);
        let offer = Offer {
            router_id: self.config.router_id.unwrap_or(default_id),
            over: Family::of(local.connection),
            restarted: !self.was_established,
            capabilities: !matches!(&self.error, Some(Error::Notified(it)) if it.code == message::UNSUPPORTED_PARAMETER),
        };
        let hold_time = self.first_offer.next_hold_time(&self.config);
        let mut context =
            Context { config: &self.config, counters: &mut self.counters, first_offer: &mut self.first_offer, now };
        let connection = Box::new(Connection::open(offer, hold_time, local, &mut context));
        self.link = Link::Open { connection, since: now };
    }

    /// The TCP connection was not opened.
    pub fn handle_connect_failed(&mut self, failure: ConnectFailure, now: Instant) {
        if matches!(self.link, Link::Connecting) {
            self.fail(failure.explain(&self.config), now);
        }
    }

    /// The addresses of the connection's interface were read again.
    pub fn handle_local_addresses(&mut self, local: LocalAddresses, now: Instant) {
        self.drive(now, |connection, context| {
            connection.set_local(local, context.config);
            Ok(())
        });
    }

    /// Bytes have arrived.
    pub fn handle_received(&mut self, bytes: &[u8], now: Instant) {
        self.drive(now, |connection, context| connection.receive(bytes, context));
    }

    /// The socket has taken this many bytes of [`Session::pending`].
    pub fn handle_sent(&mut self, length: usize, now: Instant) {
        self.drive(now, |connection, _| {
            connection.consume(length, now);
            Ok(())
        });
    }

    /// The connection has ended, for this reason.
    pub fn handle_closed(&mut self, reason: &str, now: Instant) {
        self.drive(now, |connection, _| {
            Err(if connection.is_established() { Error::Lost(reason.to_owned()) } else { Error::ClosedEarly })
        });
    }

    /// The router's TCP has acknowledged nothing for this long, although it owes an answer. Call this after each timeout.
    pub fn handle_unacknowledged(&mut self, duration: Duration, now: Instant) {
        self.drive(now, |connection, _| connection.handle_unacknowledged(duration, now));
    }

    /// Another process on this node is connected to the router, which explains why it turned our connection down.
    pub fn handle_held_locally(&mut self, now: Instant) {
        if let Link::Idle { retry_at } = &mut self.link {
            *retry_at = now + self.jitter.shorten(HELD_RETRY);
            (self.failures, self.error) = (0, Some(Error::HeldLocally));
            // The router does not wait for BFD, and our packets would disturb the other speaker's BFD session.
            self.turned_away = None;
        }
    }

    /// BFD was up and has detected a failure (RFC 5882 §3.2).
    pub fn handle_bfd_down(&mut self, now: Instant) {
        self.drive(now, |_, _| Err(Error::BfdDown));
    }

    /// BFD has come up. The router is evidently reachable, so the back-off ends. It also starts from the beginning,
    /// because a router in strict mode may reject one more attempt before its own BFD is up.
    pub fn handle_bfd_up(&mut self, now: Instant) {
        if !self.is_established() {
            (self.failures, self.drops) = (0, 0);
        }
        if let Link::Idle { retry_at } = &mut self.link {
            *retry_at = now;
        }
    }

    /// Ends the session for good.
    pub fn handle_shutdown(&mut self, shutdown: Shutdown) {
        let code = match shutdown {
            // A NOTIFICATION would make the router drop the routes (RFC 4724 §4).
            Shutdown::Restart if self.config.graceful_restart => None,
            Shutdown::Restart | Shutdown::Leave => Some(message::ADMINISTRATIVE_SHUTDOWN),
            Shutdown::Deconfigured => Some(message::PEER_DECONFIGURED),
        };
        self.close(code.map(Notification::new), Link::Stopped);
    }

    /// Time has passed.
    pub fn handle_timeout(&mut self, now: Instant) {
        if matches!(self.link, Link::Idle { retry_at } if retry_at <= now) {
            self.link = Link::Connecting;
            self.outputs.push_back(Output::Connect);
        }
        self.drive(now, Connection::handle_timeout);
    }

    /// When to call [`Session::handle_timeout`]. The owner of the socket limits the time to connect.
    pub fn poll_timeout(&self) -> Option<Instant> {
        match &self.link {
            Link::Idle { retry_at } => Some(*retry_at),
            Link::Open { connection, .. } => {
                let bfd_start = self.config.bfd.and(self.bfd_start);
                connection.deadlines(&self.config).into_iter().chain([bfd_start]).flatten().min()
            }
            Link::Connecting | Link::Stopped => None,
        }
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The next bytes to send. They stay here until [`Session::handle_sent`], so a slow router slows the session down.
    pub fn pending(&self) -> &[u8] {
        self.connection().map(Connection::pending).unwrap_or_default()
    }

    /// The settings in use.
    pub fn config(&self) -> &PeerConfig {
        &self.config
    }

    /// The number of the configuration that the session has last been given.
    pub fn configuration(&self) -> u64 {
        self.configuration
    }

    /// Whether the session keeps older settings than those of that configuration.
    pub fn awaits_turn(&self) -> bool {
        self.deferred.is_some()
    }

    /// The present state.
    pub fn state(&self) -> State {
        match &self.link {
            Link::Idle { .. } | Link::Stopped => State::Idle,
            Link::Connecting => State::Connect,
            Link::Open { connection, .. } if connection.silence(&self.config, self.first_offer).is_some() => {
                State::Silent
            }
            Link::Open { connection, .. } if connection.is_established() => State::Established,
            Link::Open { connection, .. } if connection.router().is_some() => State::OpenConfirm,
            Link::Open { .. } => State::OpenSent,
        }
    }

    /// The negotiated hold time in seconds; `None` unless the session is established.
    pub fn hold_time(&self) -> Option<u16> {
        self.working_connection()?.hold_time()
    }

    /// Why the session is down; `None` once it is established.
    pub fn error(&self) -> Option<&Error> {
        self.error.as_ref()
    }

    /// Whether the session waits after the router turned its connection down.
    pub fn is_rejected(&self) -> bool {
        matches!((&self.link, &self.error), (Link::Idle { .. }, Some(Error::ClosedEarly | Error::Rejected(_))))
    }

    /// Why an established session does not send all of its routes.
    pub fn limitation(&self) -> Option<Limitation> {
        self.working_connection()?.limitation(&self.config, &self.routes)
    }

    /// Whether the session is established and can send routes of this family.
    pub fn sends(&self, family: Family) -> bool {
        self.working_connection().is_some_and(|connection| connection.sends(family))
    }

    /// The number of prefixes announced on this connection; zero unless the session is established.
    pub fn prefixes_sent(&self) -> usize {
        self.working_connection().map_or(0, Connection::prefixes_sent)
    }

    /// The number of prefixes that the peer should have.
    pub fn prefixes_wanted(&self) -> usize {
        let offered = Family::ALL.into_iter().filter(|family| self.config.offers(*family));
        offered.map(|family| self.routes.of_family(family).len()).sum()
    }

    /// Whether BFD should run, if the peer has a profile.
    ///
    /// BFD runs on through a path failure, so that its return triggers the reconnect. It stops when the router itself
    /// ends BGP, because that router may be restarting. If the router waits for BFD, it always runs.
    pub fn needs_bfd(&self, is_running: bool) -> bool {
        if self.starts_bfd_first() {
            true
        } else if self.is_established() {
            is_running || self.bfd_start.is_none()
        } else {
            is_running && self.error.as_ref().is_some_and(Error::is_path_failure)
        }
    }

    /// All that is wrong with the session, the cause first. `bfd_problem` says why BFD cannot run, and `not_up` why it
    /// stays down.
    pub fn describe_problems(&self, bfd_problem: Option<String>, not_up: Option<NotUp>) -> Option<String> {
        // While BGP is down, BFD is down for the same reason, unless the router waits for BFD. It goes first only if the
        // settings or the router's packets show that.
        let is_established = self.is_established();
        let not_up = not_up.filter(|_| is_established || self.starts_bfd_first());
        let is_cause = !is_established && (self.config.bfd_strict || not_up.is_some_and(|it| it.has_seen_router()));
        let not_up = not_up.map(|not_up| not_up.to_string());
        let (cause, effect) = if is_cause { (not_up, None) } else { (None, not_up) };
        let error = self.error.as_ref().map(|error| error.describe(&self.config, self.source));
        let problems = [cause, error, self.limitation().map(|it| it.to_string()), bfd_problem.or(effect)];
        problems.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"))
    }

    /// Whether BFD should run although the session is not established.
    pub(super) fn starts_bfd_first(&self) -> bool {
        self.config.bfd_strict || self.turned_away.is_some_and(|(first, last)| last - first >= WAITS_FOR_BFD)
    }

    /// The message counters.
    pub fn counters(&self) -> Counters {
        self.counters
    }

    fn connection(&self) -> Option<&Connection> {
        if let Link::Open { connection, .. } = &self.link { Some(connection) } else { None }
    }

    /// The connection, unless the session counts as down.
    fn working_connection(&self) -> Option<&Connection> {
        if self.state() == State::Established { self.connection() } else { None }
    }

    /// Whether the connection is established, even if it is silent.
    fn is_established(&self) -> bool {
        self.connection().is_some_and(Connection::is_established)
    }

    /// Applies an event to the open connection, if there is one, and then sends what the router lacks.
    fn drive(&mut self, now: Instant, event: impl FnOnce(&mut Connection, &mut Context<'_>) -> Result<(), Error>) {
        let Link::Open { connection, .. } = &mut self.link else { return };
        let mut context =
            Context { config: &self.config, counters: &mut self.counters, first_offer: &mut self.first_offer, now };
        let is_opening = !connection.is_established();
        if let Err(error) = event(connection, &mut context) {
            return self.fail(error, now);
        }
        connection.send_routes(&self.routes, &mut context);
        if connection.is_established() {
            self.was_established = true;
            self.error = connection.silence(&self.config, self.first_offer);
            self.turned_away = None;
            self.bfd_start =
                if is_opening { Some(now + BFD_DELAY) } else { self.bfd_start.filter(|start| now < *start) };
        }
    }

    fn fail(&mut self, error: Error, now: Instant) {
        if matches!(&self.link, Link::Open { connection, since } if connection.is_established() && now >= *since + STABLE)
        {
            (self.failures, self.drops) = (0, 0);
        }
        if matches!(error, Error::HoldTimeRejected { next: Some(_), .. }) {
            self.first_offer = FirstOffer::Refused;
        }
        let wait = self.wait_after(&error);
        self.failures = self.failures.saturating_add(1);
        self.drops = self.drops.saturating_add(self.is_established().into());
        let first = self.turned_away.map_or(now, |(first, _)| first);
        self.turned_away = matches!(error, Error::ClosedEarly | Error::Rejected(_)).then_some((first, now));
        let next = Link::Idle { retry_at: now + wait };
        if matches!(error, Error::Unanswered(_)) {
            // A NOTIFICATION could still reach a router that was frozen as a whole, and BIRD would turn the node away.
            self.leave(next);
            self.outputs.push_back(Output::Abort);
        } else {
            self.close(error.notification(), next);
        }
        // After an error, routers close new connections for a while. That must not hide the error itself.
        let is_outdated = matches!(self.error, None | Some(Error::Connect(_) | Error::Lost(_) | Error::HeldLocally));
        if error != Error::ClosedEarly || is_outdated {
            self.error = Some(error);
        }
    }

    /// The time until the next attempt.
    fn wait_after(&mut self, error: &Error) -> Duration {
        let has_next_offer = |error: &Error| matches!(error, Error::HoldTimeRejected { next: Some(_), .. });
        if has_next_offer(error) {
            self.failures = 0;
        }
        let back_off = if self.is_established() { RECONNECT.nth(self.drops) } else { RETRY.nth(self.failures) };
        // A router needs a moment after the other speaker's exit or after its refusal of the first hold time, which must
        // not cost a whole `connectTime`.
        let follows_refusal = has_next_offer(error) || self.error.as_ref().is_some_and(has_next_offer);
        match self.config.connect_time {
            Some(connect_time) if follows_refusal => connect_time.min(back_off),
            Some(connect_time) if self.error != Some(Error::HeldLocally) => connect_time,
            _ => self.jitter.shorten(back_off),
        }
    }

    fn reset_for_new_settings(&mut self, now: Instant) {
        let retry_at = if self.config.bfd.is_some() { now + BFD_RESET_PAUSE } else { now };
        self.close(Some(Notification::new(message::CONFIGURATION_CHANGE)), Link::Idle { retry_at });
        (self.failures, self.drops) = (0, 0);
        self.error = None;
    }

    /// Changes to the `next` link, and returns the former one.
    fn leave(&mut self, next: Link) -> Link {
        self.bfd_start = None;
        // The router may have ended the session because it already has the new settings.
        if let Some(config) = self.deferred.take() {
            self.adopt(config);
        }
        std::mem::replace(&mut self.link, next)
    }

    fn close(&mut self, notification: Option<Notification>, next: Link) {
        match self.leave(next) {
            Link::Open { connection, .. } => {
                let mut last = connection.into_pending();
                if let Some(notification) = notification {
                    self.counters.notifications_sent += 1;
                    notification.write(&mut last);
                }
                self.outputs.push_back(Output::Close(last));
            }
            Link::Connecting => self.outputs.push_back(Output::Close(Vec::new())),
            Link::Idle { .. } | Link::Stopped => {}
        }
    }
}
