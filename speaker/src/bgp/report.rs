//! The per-session data for status and metrics.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use crds::speaker::{AddressFamily, BFDState, SessionState, SessionStatus};
use speaker_core::bfd::State as Bfd;
use speaker_core::bgp::{Counters, Family, Session, State, Target};
use tokio::sync::watch;

use crate::bfd;

/// The reports of all sessions, by peer name.
pub(super) type Reports = watch::Sender<BTreeMap<String, Report>>;

/// A session's status, with the configuration that it was computed from.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct SessionReport {
    pub(crate) status: SessionStatus,
    pub(crate) configuration: u64,
    /// The session keeps its old settings until this node's turn.
    pub(crate) awaits_turn: bool,
    /// The session counts as down, but still has its connection; see [`State::Silent`].
    pub(crate) is_silent: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Report {
    pub(super) session: SessionReport,
    pub(super) address: Option<SocketAddr>,
    pub(super) vrf: Option<String>,
    pub(super) prefixes_wanted: usize,
    pub(super) counters: Counters,
    pub(super) bfd: Option<watch::Receiver<bfd::Status>>,
}

impl SessionReport {
    pub(crate) fn new(session: &Session, status: SessionStatus) -> Self {
        let is_silent = session.state() == State::Silent;
        Self { status, configuration: session.configuration(), awaits_turn: session.awaits_turn(), is_silent }
    }
}

/// The part of a status that the state machine knows by itself.
pub(crate) fn status(session: &Session) -> SessionStatus {
    SessionStatus {
        peer: session.config().name.clone(),
        address: configured_address(session).map(|address| address.to_string()),
        state: session_state(session.state()),
        prefixes_sent: i64::try_from(session.prefixes_sent()).unwrap_or(i64::MAX),
        hold_time_seconds: session.hold_time(),
        families: families(session),
        ..SessionStatus::default()
    }
}

/// The router's address, unless the speaker has to discover it.
pub(super) fn configured_address(session: &Session) -> Option<IpAddr> {
    match session.config().target {
        Target::Address(address) => Some(address),
        Target::LinkLocal { address, .. } => Some(address.into()),
        Target::Unnumbered { .. } | Target::DefaultGateway(_) => None,
    }
}

fn session_state(state: State) -> SessionState {
    match state {
        // The API has only the states of the RFC, and `lastError` tells these two apart.
        State::Idle | State::Silent => SessionState::Idle,
        State::Connect => SessionState::Connect,
        State::OpenSent => SessionState::OpenSent,
        State::OpenConfirm => SessionState::OpenConfirm,
        State::Established => SessionState::Established,
    }
}

pub(super) fn bfd_state(state: Bfd) -> BFDState {
    match state {
        Bfd::AdminDown => BFDState::AdminDown,
        Bfd::Down => BFDState::Down,
        Bfd::Init => BFDState::Init,
        Bfd::Up => BFDState::Up,
    }
}

fn families(session: &Session) -> Vec<AddressFamily> {
    let all = [(Family::V4, AddressFamily::IPv4), (Family::V6, AddressFamily::IPv6)];
    all.into_iter().filter(|(family, _)| session.sends(*family)).map(|(_, public)| public).collect()
}
