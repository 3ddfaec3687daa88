//! One TCP connection: the states OpenSent, OpenConfirm and Established of RFC 4271 §8, with their timers and buffers.
//!
//! Memory is bounded on both sides. The inbox holds less than one message. The outbox gets new UPDATEs only when it is
//! empty, so changes that pile up behind a slow router collapse into one difference.
//!
//! A peer without timers outlasts a pause of its router. The short hold time is for the router, which must drop a dead
//! node. A speaker installs no routes, so leaving gains it nothing, and BIRD answers an expired hold timer by turning the
//! node away for a minute. Such a connection is *silent* after the negotiated hold time, and ends after the fallback.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use ipnet::IpNet;
use netgauze_bgp_pkt::BgpMessage;
use serde::{Deserialize, Serialize};

use super::error::{Error, Limitation};
use super::fingerprint::Fingerprint;
use super::hold_time::FirstOffer;
use super::message::{self, Message, Notification};
use super::next_hop::LocalAddresses;
use super::open::{MULTIPROTOCOL, Offer, RouterOpen};
use super::rib_out::RibOut;
use super::table::RouteTable;
use super::update::Encoder;
use super::validate;
use super::{Family, PeerAsn, PeerConfig};

/// How long the router may take to send its OPEN, and its first KEEPALIVE if the hold time is zero.
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
/// The send hold time of a session without keepalives (RFC 9687 §6).
const DEFAULT_SEND_HOLD_TIME: Duration = Duration::from_mins(8);
/// RFC 4271 §4.4.
const MIN_KEEPALIVE_TIME: Duration = Duration::from_secs(1);
/// KEEPALIVEs that are closer together say nothing about the router's timer, as FRR sends two at the start.
const MIN_KEEPALIVE_GAP: Duration = Duration::from_millis(500);

/// Messages of a session since the process started.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counters {
    /// OPENs sent.
    pub opens_sent: u64,
    /// OPENs received.
    pub opens_received: u64,
    /// UPDATEs sent.
    pub updates_sent: u64,
    /// UPDATEs received.
    pub updates_received: u64,
    /// KEEPALIVEs sent.
    pub keepalives_sent: u64,
    /// KEEPALIVEs received.
    pub keepalives_received: u64,
    /// NOTIFICATIONs sent.
    pub notifications_sent: u64,
    /// Messages of all types received.
    pub total_received: u64,
}

impl Counters {
    /// Messages of all types sent.
    pub fn total_sent(&self) -> u64 {
        self.opens_sent + self.updates_sent + self.keepalives_sent + self.notifications_sent
    }
}

/// An established connection, as one speaker passes it to the next. Other releases read it: add fields only with a default.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    #[serde(flatten)]
    pub(super) fingerprint: Fingerprint,
    /// The settings in use, without the password.
    pub(super) settings: PeerConfig,
    offer: Offer,
    /// The hold time in our OPEN, in seconds.
    offered_hold_time: u16,
    pub(super) first_offer: FirstOffer,
    local: LocalAddresses,
    /// Has the negotiated hold time in place of the router's own.
    router: RouterOpen,
    /// The time since the router's last message. Release 0.9.0 passes none on, and has no silent connection.
    #[serde(default)]
    silent_for: Duration,
    sent: Vec<IpNet>,
    inbox: Vec<u8>,
    outbox: Vec<u8>,
}

impl Snapshot {
    /// The settings in use, without the password.
    pub fn settings(&self) -> &PeerConfig {
        &self.settings
    }

    /// The last bytes for a connection whose peer is no longer configured.
    pub fn into_cease(mut self) -> Vec<u8> {
        Notification::new(message::PEER_DECONFIGURED).write(&mut self.outbox);
        self.outbox
    }
}

#[derive(Debug)]
enum Phase {
    OpenSent,
    OpenConfirm(RouterOpen),
    Established { router: RouterOpen, ribs: BTreeMap<Family, RibOut>, end_of_rib_sent: bool, is_silent: bool },
}

/// The state that a connection borrows from its session.
pub(super) struct Context<'a> {
    pub(super) config: &'a PeerConfig,
    pub(super) counters: &'a mut Counters,
    pub(super) first_offer: &'a mut FirstOffer,
    pub(super) now: Instant,
}

#[derive(Debug)]
pub(super) struct Connection {
    phase: Phase,
    offer: Offer,
    /// The hold time in our OPEN, in seconds.
    offered_hold_time: u16,
    local: LocalAddresses,
    inbox: Vec<u8>,
    outbox: VecDeque<u8>,
    last_received: Instant,
    last_keepalive_received: Option<Instant>,
    last_keepalive: Instant,
    /// When the socket last took bytes, or the outbox was last seen empty.
    last_progress: Instant,
}

impl Connection {
    /// Starts with our OPEN.
    pub(super) fn open(offer: Offer, hold_time: u16, local: LocalAddresses, context: &mut Context<'_>) -> Self {
        let mut connection = Self::new(Phase::OpenSent, offer, hold_time, local, context.now);
        context.counters.opens_sent += 1;
        message::write(&offer.message(context.config, hold_time), &mut connection.outbox);
        connection
    }

    /// Continues a connection of another process. It sends every route again, because the snapshot has no attributes.
    pub(super) fn resume(snapshot: Snapshot, context: &mut Context<'_>) -> Self {
        let phase = Phase::Established {
            router: snapshot.router,
            ribs: BTreeMap::new(),
            end_of_rib_sent: true,
            is_silent: false,
        };
        let mut connection = Self::new(phase, snapshot.offer, snapshot.offered_hold_time, snapshot.local, context.now);
        if connection.silence_limit(context.config).is_some() {
            connection.last_received = context.now.checked_sub(snapshot.silent_for).unwrap_or(context.now);
            connection.set_silent(connection.negotiated().is_some_and(|hold| snapshot.silent_for >= hold));
        }
        connection.inbox = snapshot.inbox;
        connection.outbox = snapshot.outbox.into();
        connection.add_ribs(context.config, &snapshot.sent);
        connection.send_keepalive(context);
        connection
    }

    fn new(phase: Phase, offer: Offer, offered_hold_time: u16, local: LocalAddresses, now: Instant) -> Self {
        let (inbox, outbox) = Default::default();
        Self {
            phase,
            offer,
            offered_hold_time,
            local,
            inbox,
            outbox,
            last_received: now,
            last_keepalive_received: None,
            last_keepalive: now,
            last_progress: now,
        }
    }

    pub(super) fn snapshot(
        &self,
        config: &PeerConfig,
        fingerprint: Fingerprint,
        first_offer: FirstOffer,
        now: Instant,
    ) -> Option<Snapshot> {
        let Phase::Established { router, ribs, .. } = &self.phase else { return None };
        Some(Snapshot {
            fingerprint,
            settings: PeerConfig { password: None, ..config.clone() },
            offer: self.offer,
            offered_hold_time: self.offered_hold_time,
            first_offer,
            local: self.local,
            router: RouterOpen { hold_time: self.hold_time()?, ..router.clone() },
            silent_for: now.saturating_duration_since(self.last_received),
            sent: ribs.values().flat_map(RibOut::sent).collect(),
            inbox: self.inbox.clone(),
            outbox: self.outbox.iter().copied().collect(),
        })
    }

    pub(super) fn router(&self) -> Option<&RouterOpen> {
        match &self.phase {
            Phase::OpenSent => None,
            Phase::OpenConfirm(router) | Phase::Established { router, .. } => Some(router),
        }
    }

    pub(super) fn offered_hold_time(&self) -> u16 {
        self.offered_hold_time
    }

    /// The negotiated hold time in seconds, once the router has sent its OPEN (RFC 4271 §4.2).
    pub(super) fn hold_time(&self) -> Option<u16> {
        self.router().map(|router| router.hold_time.min(self.offered_hold_time))
    }

    /// The negotiated hold time, unless it is zero.
    fn negotiated(&self) -> Option<Duration> {
        self.hold_time().filter(|seconds| *seconds > 0).map(|seconds| Duration::from_secs(seconds.into()))
    }

    pub(super) fn is_established(&self) -> bool {
        matches!(self.phase, Phase::Established { .. })
    }

    /// How long the router may be silent, if that is longer than the negotiated hold time.
    fn silence_limit(&self, config: &PeerConfig) -> Option<Duration> {
        let outlasts_hold_time = self.negotiated().is_some_and(|hold| hold < config.hold_time);
        (self.is_established() && config.first_hold_time.is_some() && outlasts_hold_time).then_some(config.hold_time)
    }

    fn is_silent(&self) -> bool {
        matches!(self.phase, Phase::Established { is_silent: true, .. })
    }

    fn set_silent(&mut self, silent: bool) {
        if let Phase::Established { is_silent, .. } = &mut self.phase {
            *is_silent = silent;
        }
    }

    fn made_first_offer(&self, config: &PeerConfig) -> bool {
        self.offered_hold_time != config.last_offer()
    }

    /// Why the open connection counts as down. Silence says nothing about a router that ignores our first offer.
    pub(super) fn silence(&self, config: &PeerConfig, first_offer: FirstOffer) -> Option<Error> {
        let ignores_offer = self.made_first_offer(config) && first_offer == FirstOffer::Refused;
        if !self.is_silent() || ignores_offer {
            return None;
        }
        Some(Error::Silent { hold_time: self.negotiated()?, limit: self.silence_limit(config)? })
    }

    /// Ends a silent connection whose TCP has not answered for two keepalive intervals.
    ///
    /// Such a router has lost its power or its link, and has not paused. After a reboot it may never reset the old
    /// connection: TCP retransmits ever more rarely, and ignores a reset without the MD5 signature. Two intervals have
    /// always passed when such a connection becomes silent, so it ends at the negotiated hold time.
    pub(super) fn handle_unacknowledged(&self, duration: Duration, now: Instant) -> Result<(), Error> {
        if self.is_silent() && self.negotiated().is_some_and(|hold| duration >= hold * 2 / 3) {
            return Err(Error::Unanswered(now - self.last_received));
        }
        Ok(())
    }

    pub(super) fn receive(&mut self, bytes: &[u8], context: &mut Context<'_>) -> Result<(), Error> {
        let mut inbox = std::mem::take(&mut self.inbox);
        inbox.extend(bytes);
        let mut stream = inbox.as_slice();
        while let Some((message, rest)) = message::split(stream).map_err(Error::Protocol)? {
            stream = rest;
            self.last_received = context.now;
            if self.is_silent() {
                self.set_silent(false);
                self.last_progress = context.now;
            }
            context.counters.total_received += 1;
            self.handle_message(message, context)?;
        }
        self.inbox = stream.to_vec();
        Ok(())
    }

    fn handle_message(&mut self, message: Message<'_>, context: &mut Context<'_>) -> Result<(), Error> {
        let unexpected = |code| Err(Error::Protocol(Notification::new(code)));
        if message == Message::Keepalive {
            self.handle_keepalive(context);
        }
        match (&mut self.phase, message) {
            (_, Message::Notification { code, subcode, data }) => {
                return Err(self.explain(Notification::with((code, subcode), data), context.config));
            }
            (Phase::OpenSent, Message::Open(body)) => {
                context.counters.opens_received += 1;
                let router = RouterOpen::parse(body, self.offer.capabilities).map_err(Error::Protocol)?;
                check_identity(&router, self.offer.router_id, context.config)?;
                self.phase = Phase::OpenConfirm(router);
                self.send_keepalive(context);
            }
            (Phase::OpenConfirm(router), Message::Keepalive) => {
                let (router, ribs) = (router.clone(), BTreeMap::new());
                self.phase = Phase::Established { router, ribs, end_of_rib_sent: false, is_silent: false };
                self.add_ribs(context.config, &[]);
            }
            (Phase::Established { .. }, Message::Keepalive) => {}
            (Phase::Established { .. }, Message::Update(body)) => {
                context.counters.updates_received += 1;
                validate::update(body).map_err(Error::Protocol)?;
            }
            (Phase::Established { ribs, .. }, Message::RouteRefresh(family)) => {
                if let Some(rib) = family.and_then(|family| ribs.get_mut(&family)) {
                    rib.request_resend();
                }
            }
            (Phase::OpenSent, _) => return unexpected(message::UNEXPECTED_IN_OPEN_SENT),
            (Phase::OpenConfirm(_), _) => return unexpected(message::UNEXPECTED_IN_OPEN_CONFIRM),
            (Phase::Established { .. }, Message::Open(_)) => return unexpected(message::UNEXPECTED_IN_ESTABLISHED),
        }
        Ok(())
    }

    /// Two KEEPALIVEs in good time show that the router keeps to the negotiated hold time.
    fn handle_keepalive(&mut self, context: &mut Context<'_>) {
        context.counters.keepalives_received += 1;
        let Some((previous, hold)) = self.last_keepalive_received.replace(context.now).zip(self.negotiated()) else {
            return;
        };
        let is_timely = (MIN_KEEPALIVE_GAP..=hold * 2 / 3).contains(&(context.now - previous));
        if is_timely && self.made_first_offer(context.config) {
            *context.first_offer = FirstOffer::NotRefused;
        }
    }

    fn explain(&self, notification: Notification, config: &PeerConfig) -> Error {
        let router = self.router();
        match notification.code {
            message::BAD_PEER_AS => {
                let configured = if let PeerAsn::Exactly(asn) = config.peer_asn { Some(asn) } else { None };
                Error::LocalAsnRejected { local: config.local_asn, router: router.map(|open| open.asn).or(configured) }
            }
            message::BAD_IDENTIFIER => {
                Error::LocalIdRejected { local: self.offer.router_id, router: router.map(|open| open.router_id) }
            }
            message::UNACCEPTABLE_HOLD_TIME => {
                let offered = self.offered_hold_time;
                Error::HoldTimeRejected { offered, next: Some(config.last_offer()).filter(|last| *last != offered) }
            }
            message::UNSUPPORTED_CAPABILITY => unsupported_capability(notification, router, config),
            message::CONNECTION_REJECTED | message::COLLISION => Error::Rejected(notification),
            _ => Error::Notified(notification),
        }
    }

    /// Takes addresses that the interface has gained. A family that is already being sent keeps its next hop.
    pub(super) fn set_local(&mut self, local: LocalAddresses, config: &PeerConfig) {
        self.local.ipv4 = self.local.ipv4.or(local.ipv4);
        self.local.ipv6 = self.local.ipv6.or(local.ipv6);
        self.add_ribs(config, &[]);
    }

    /// Gives an Adj-RIB-Out to each family that both sides offer and that has a next hop.
    fn add_ribs(&mut self, config: &PeerConfig, sent: &[IpNet]) {
        let Phase::Established { router, ribs, .. } = &mut self.phase else { return };
        for &family in router.families.iter().filter(|family| config.offers(**family)) {
            if let Entry::Vacant(entry) = ribs.entry(family)
                && let Some(next_hop) = self.local.next_hop(family, router.extended_next_hop)
            {
                let (local_asn, internal) = (config.local_asn, config.is_internal());
                let encoder = Encoder { family, next_hop, local_asn, internal, four_byte_asn: router.four_byte_asn };
                entry.insert(RibOut::new(encoder, sent));
            }
        }
    }

    /// Queues the UPDATEs that the router lacks, unless earlier bytes are still waiting.
    pub(super) fn send_routes(&mut self, routes: &RouteTable, context: &mut Context<'_>) {
        let Phase::Established { router, ribs, end_of_rib_sent, .. } = &mut self.phase else { return };
        if !self.outbox.is_empty() {
            return;
        }
        self.last_progress = context.now;
        let mut emit = |update: BgpMessage| {
            context.counters.updates_sent += 1;
            message::write(&update, &mut self.outbox);
        };
        for rib in ribs.values_mut() {
            rib.synchronize(routes, &mut emit);
        }
        if !std::mem::replace(end_of_rib_sent, true) {
            let negotiated = router.families.iter().filter(|family| context.config.offers(**family));
            negotiated.map(|family| Encoder::end_of_rib(*family)).for_each(emit);
        }
    }

    fn send_keepalive(&mut self, context: &mut Context<'_>) {
        if self.outbox.is_empty() {
            self.last_progress = context.now;
        }
        self.last_keepalive = context.now;
        context.counters.keepalives_sent += 1;
        message::write(&BgpMessage::KeepAlive, &mut self.outbox);
    }

    pub(super) fn pending(&self) -> &[u8] {
        self.outbox.as_slices().0
    }

    pub(super) fn consume(&mut self, length: usize, now: Instant) {
        self.outbox.drain(..length.min(self.outbox.len()));
        self.last_progress = now;
        if self.outbox.is_empty() {
            self.outbox.shrink_to(message::MAX_LENGTH);
        }
    }

    /// The bytes that must still go out before a NOTIFICATION can follow.
    pub(super) fn into_pending(self) -> Vec<u8> {
        self.outbox.into()
    }

    pub(super) fn handle_timeout(&mut self, context: &mut Context<'_>) -> Result<(), Error> {
        let expired = self.deadlines(context.config).map(|timer| timer.filter(|deadline| *deadline <= context.now));
        let [hold, silence, send_hold, keepalive] = expired;
        if let Some(deadline) = hold {
            return Err(Error::HoldTimer(deadline - self.last_received));
        }
        if silence.is_some() {
            self.set_silent(true);
            if self.made_first_offer(context.config) {
                *context.first_offer = context.first_offer.after_silence();
            }
        } else if let Some(deadline) = send_hold {
            return Err(Error::SendHoldTimer(deadline - self.last_progress));
        }
        if keepalive.is_some() {
            self.send_keepalive(context);
        }
        Ok(())
    }

    /// When the hold timer expires, the connection becomes silent, and the send hold and keepalive timers expire.
    pub(super) fn deadlines(&self, config: &PeerConfig) -> [Option<Instant>; 4] {
        let (negotiated, silence_limit) = (self.negotiated(), self.silence_limit(config));
        let silence = if silence_limit.is_some() && !self.is_silent() { negotiated } else { None };
        let hold = silence_limit.or(negotiated).or((!self.is_established()).then_some(OPEN_TIMEOUT));
        let send_hold = negotiated.map_or(DEFAULT_SEND_HOLD_TIME, |hold| hold * 2);
        let keepalive = negotiated.map(|hold| {
            let configured = config.keepalive_time.filter(|time| !time.is_zero());
            configured.map_or(hold / 3, |time| time.min(hold / 3)).max(MIN_KEEPALIVE_TIME)
        });
        // Waiting bytes restart the router's hold timer just as well, and a KEEPALIVE could not overtake them.
        let idle = self.outbox.is_empty();
        [
            hold.map(|time| self.last_received + time),
            silence.map(|time| self.last_received + time),
            // A paused router reads nothing either.
            (!idle && !self.is_silent()).then(|| self.last_progress + send_hold),
            keepalive.filter(|_| idle).map(|time| self.last_keepalive + time),
        ]
    }

    pub(super) fn prefixes_sent(&self) -> usize {
        let Phase::Established { ribs, .. } = &self.phase else { return 0 };
        ribs.values().map(RibOut::sent_count).sum()
    }

    pub(super) fn sends(&self, family: Family) -> bool {
        matches!(&self.phase, Phase::Established { ribs, .. } if ribs.contains_key(&family))
    }

    pub(super) fn limitation(&self, config: &PeerConfig, routes: &RouteTable) -> Option<Limitation> {
        let Phase::Established { router, ribs, .. } = &self.phase else { return None };
        let mut wanted = Family::ALL.into_iter().filter(|it| config.offers(*it) && !routes.of_family(*it).is_empty());
        match wanted.find(|family| !ribs.contains_key(family)) {
            Some(family) if router.families.contains(&family) => Some(Limitation::NoNextHop(family)),
            Some(family) => Some(Limitation::FamilyNotNegotiated(family)),
            None => {
                let oversized = ribs.values().map(RibOut::oversized_count).sum();
                (oversized > 0).then_some(Limitation::Oversized(oversized))
            }
        }
    }
}

/// The router's OPEN shows whether a family is the cause. Without one, the NOTIFICATION should list the capability (RFC
/// 5492 §5), but FRR leaves it empty for a family.
fn unsupported_capability(notification: Notification, router: Option<&RouterOpen>, config: &PeerConfig) -> Error {
    let lacks_family = match router {
        Some(router) => !router.families.iter().any(|family| config.offers(*family)),
        None => notification.data.first().is_none_or(|code| *code == MULTIPROTOCOL),
    };
    if !lacks_family {
        return Error::MissingCapability(notification);
    }
    let offered = Family::ALL.iter().filter(|family| config.offers(**family));
    Error::NoCommonFamily { families: offered.map(Family::to_string).collect::<Vec<_>>().join(" or "), notification }
}

fn check_identity(router: &RouterOpen, local_id: Ipv4Addr, config: &PeerConfig) -> Result<(), Error> {
    let is_expected = match config.peer_asn {
        PeerAsn::Exactly(asn) => router.asn == asn,
        PeerAsn::Internal => router.asn == config.local_asn,
        // AS 0 is never valid (RFC 7607).
        PeerAsn::External => router.asn != config.local_asn && router.asn != 0,
    };
    if !is_expected {
        return Err(Error::PeerAsn { actual: router.asn, expected: config.peer_asn, local: config.local_asn });
    }
    if router.router_id.is_unspecified() || (config.is_internal() && router.router_id == local_id) {
        return Err(Error::RouterId { local: local_id, router: router.router_id });
    }
    Ok(())
}
