//! The task that owns one session: it carries events between the state machine, its socket and BFD.

use std::net::{IpAddr, SocketAddr};
use std::os::fd::OwnedFd;
use std::time::{Duration, Instant};

use crds::speaker::{SessionState, SessionStatus};
use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use runtime::deadline::sleep_until;
use serde::{Deserialize, Serialize};
use speaker_core::bgp::{
    ConnectFailure, Limitation, LocalAddresses, Output, Peer, PeerConfig, Session, Shutdown, Snapshot, State,
};
use speaker_core::view::NodeName;
use tokio::sync::{oneshot, watch};
use tokio::time;

use super::claims::{Claim, Claims};
use super::other_speaker;
use super::path::{self, Path};
use super::report::{self, Report, Reports, SessionReport};
use super::transport::{self, Event, Transport};
use crate::bfd;

const READ_BUFFER: usize = 16 * 1024;
/// How often a session that lacks a next hop looks for a new address.
const REFRESH_ADDRESSES: Duration = Duration::from_secs(5);

/// The state that all sessions share.
#[derive(Debug, Clone)]
pub(super) struct Shared {
    pub(super) node: NodeName,
    pub(super) host_ip: Option<IpAddr>,
    pub(super) bfd: bfd::Handle,
    pub(super) reports: Reports,
    pub(super) claims: Claims,
}

/// How a task ends.
#[derive(Debug, Clone, Copy)]
pub(super) enum End {
    Shutdown(Shutdown),
    /// Return an established connection as it is.
    Freeze,
}

/// An established session without its socket. Other releases read it: add fields only with a default.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Frozen {
    pub(super) name: String,
    path: Path,
    since: Option<Time>,
    connection: Snapshot,
}

impl Frozen {
    /// The session's settings, without the password.
    pub(super) fn config(&self) -> &PeerConfig {
        self.connection.settings()
    }

    /// Ends a session whose peer is no longer configured.
    pub(super) async fn deconfigure(self, socket: OwnedFd) {
        if let Ok(mut transport) = Transport::adopt(socket) {
            transport.close(&self.connection.into_cease()).await;
        }
    }
}

pub(super) struct Task {
    session: Session,
    peer: watch::Receiver<Peer>,
    transport: Transport,
    /// The path of the present or last connection.
    path: Option<Path>,
    /// Held while a connection is open or being opened.
    claim: Option<Claim>,
    /// The local port of a connection that the router may still have. The router would refuse a second session, but a SYN
    /// from the same port resets the old connection (RFC 9293 §3.5.1).
    half_open_port: Option<u16>,
    bfd: Option<bfd::Subscription>,
    refresh: Option<BoxFuture<'static, Option<LocalAddresses>>>,
    /// The status that was last reported.
    status: SessionStatus,
    shared: Shared,
}

impl Task {
    /// Continues the inherited connection if there is one.
    pub(super) fn new(mut peer: watch::Receiver<Peer>, inherited: Option<(Frozen, OwnedFd)>, shared: Shared) -> Self {
        let first = peer.borrow_and_update().clone();
        let mut status = SessionStatus { peer: first.config.name.clone(), ..SessionStatus::default() };
        let inherited = inherited.and_then(|(frozen, socket)| Some((frozen, Transport::adopt(socket).ok()?)));
        let (session, transport, path) = match inherited {
            Some((frozen, transport)) => {
                let session = Session::resume(first, frozen.connection, rand::random(), Instant::now());
                if session.state() != State::Silent {
                    status.state = SessionState::Established;
                }
                status.since = frozen.since;
                (session, transport, Some(frozen.path))
            }
            None => (Session::new(first, rand::random(), Instant::now()), Transport::Closed, None),
        };
        let claim = path.and_then(|path| shared.claims.claim(session.config(), path).ok());
        Self { session, peer, transport, path, claim, half_open_port: None, bfd: None, refresh: None, status, shared }
    }

    pub(super) async fn run(mut self, mut end: oneshot::Receiver<End>) -> Option<(Frozen, OwnedFd)> {
        let mut buffer = vec![0; READ_BUFFER];
        loop {
            self.sync_bfd().await;
            // Closing a connection takes a moment, in which the supervisor may remove this session and its report.
            if let Ok(end) = end.try_recv() {
                return self.end(end).await;
            }
            // For the same reason, a session must not report under a name that it has just lost.
            if self.peer.borrow().config.name != self.status.peer {
                self.take_peer();
                continue;
            }
            self.report();
            self.apply_outputs().await;
            self.watch_addresses();
            let deadline = self.session.poll_timeout();
            tokio::select! {
                end = &mut end => return self.end(end.ok()?).await,
                Ok(()) = self.peer.changed() => self.take_peer(),
                event = self.transport.next(self.session.config(), self.half_open_port, self.session.pending(), &mut buffer) => {
                    self.handle_transport(event, &buffer);
                    self.explain_rejection().await;
                }
                () = sleep_until(deadline.map(Into::into)) => self.handle_timeout(),
                Some(change) = OptionFuture::from(self.bfd.as_mut().map(bfd::Subscription::changed)) => match change {
                    bfd::Change::Failed => self.session.handle_bfd_down(Instant::now()),
                    bfd::Change::Up => self.session.handle_bfd_up(Instant::now()),
                    bfd::Change::Other => {}
                },
                Some(local) = OptionFuture::from(self.refresh.as_mut()) => {
                    self.refresh = None;
                    if let Some(local) = local {
                        self.session.handle_local_addresses(local, Instant::now());
                    }
                }
            }
        }
    }

    fn take_peer(&mut self) {
        let peer = self.peer.borrow_and_update().clone();
        let target = self.session.config().target.clone();
        self.session.handle_peer(peer, Instant::now());
        if self.session.config().target != target {
            self.path = None;
        }
        self.status.peer.clone_from(&self.session.config().name);
        if let Some(claim) = &self.claim {
            claim.rename(&self.status.peer);
        }
    }

    fn handle_timeout(&mut self) {
        let now = Instant::now();
        self.session.handle_timeout(now);
        if let Some(duration) = self.transport.unacknowledged_for() {
            self.session.handle_unacknowledged(duration, now);
        }
    }

    fn handle_transport(&mut self, event: Event, buffer: &[u8]) {
        let now = Instant::now();
        match event {
            Event::Resolved(path) => {
                self.path = Some(path);
                match self.shared.claims.claim(self.session.config(), path) {
                    Ok(claim) => self.claim = Some(claim),
                    Err(other) => self.session.handle_connect_failed(ConnectFailure::Duplicate { other }, now),
                }
            }
            Event::Connected(path) => {
                self.half_open_port = None;
                let id = path.local.default_router_id(self.shared.node.as_str(), self.shared.host_ip);
                self.session.handle_connected(path.local, id, now);
            }
            Event::ConnectFailed(failure) => self.session.handle_connect_failed(failure, now),
            Event::Received(length) => self.session.handle_received(&buffer[..length], now),
            Event::Sent(length) => self.session.handle_sent(length, now),
            Event::Lost(reason) => self.session.handle_closed(&reason, now),
            Event::Silent(port) => {
                self.half_open_port = port;
                self.session.handle_closed(&transport::silence(), now);
            }
        }
    }

    /// After the router turned the connection down, looks for another speaker's session with it.
    async fn explain_rejection(&mut self) {
        let Some(path) = self.path.filter(|_| self.session.is_rejected()) else { return };
        self.apply_outputs().await;
        let router = SocketAddr::new(path.peer, self.session.config().port);
        if other_speaker::is_connected(path.local.connection, router).await {
            self.session.handle_held_locally(Instant::now());
        }
    }

    async fn apply_outputs(&mut self) {
        while let Some(output) = self.session.poll_output() {
            match output {
                Output::Connect => {
                    self.transport = Transport::start(self.session.config().clone(), self.shared.host_ip)
                }
                Output::Close(last) => {
                    self.claim = None;
                    self.transport.close(&last).await;
                }
                Output::Abort => {
                    self.claim = None;
                    self.half_open_port = self.transport.abort();
                }
            }
        }
    }

    /// Starts, changes or stops the BFD session.
    async fn sync_bfd(&mut self) {
        let config = self.session.config();
        let Some((profile, path)) = config.bfd.zip(self.path).filter(|_| self.session.needs_bfd(self.bfd.is_some()))
        else {
            self.bfd = None;
            return;
        };
        let endpoints = bfd::Endpoints {
            local: path.local.connection,
            peer: path.peer,
            scope: path.scope,
            multihop: config.bfd_is_multihop(path.on_link),
            device: config.vrf.clone(),
        };
        if !self.bfd.as_ref().is_some_and(|bfd| bfd.is_for(&endpoints, profile)) {
            self.bfd = self.shared.bfd.subscribe(endpoints, profile).await;
        }
    }

    /// An interface often gets its IPv6 address some seconds after its IPv4 address.
    fn watch_addresses(&mut self) {
        let lacks_next_hop = matches!(self.session.limitation(), Some(Limitation::NoNextHop(_)));
        let Some(path) = self.path.filter(|_| lacks_next_hop) else {
            self.refresh = None;
            return;
        };
        let host = self.shared.host_ip;
        let refresh = async move {
            time::sleep(REFRESH_ADDRESSES).await;
            path::refresh(path, host).await.ok()
        };
        self.refresh.get_or_insert_with(|| refresh.boxed());
    }

    async fn end(mut self, end: End) -> Option<(Frozen, OwnedFd)> {
        if let End::Shutdown(shutdown) = end {
            self.take_peer();
            self.session.handle_shutdown(shutdown);
            let reason = match shutdown {
                Shutdown::Restart => "the speaker restarts",
                Shutdown::Leave => "the node stops announcing",
                Shutdown::Deconfigured => "the peer was removed",
            };
            tracing::info!(peer = self.status.peer, reason, "closing the BGP session");
        }
        self.apply_outputs().await;
        let Transport::Open(stream) = self.transport else { return None };
        let (name, since) = (self.status.peer, self.status.since);
        let frozen = Frozen { name, path: self.path?, since, connection: self.session.snapshot(Instant::now())? };
        Some((frozen, stream.into_std().ok()?.into()))
    }

    fn report(&mut self) {
        let status = self.current_status();
        log_change(&self.status, &status);
        self.status = status.clone();
        let config = self.session.config();
        let report = Report {
            session: SessionReport::new(&self.session, status),
            address: self.peer_address().map(|address| SocketAddr::new(address, config.port)),
            vrf: config.vrf.clone(),
            prefixes_wanted: self.session.prefixes_wanted(),
            counters: self.session.counters(),
            bfd: self.bfd.as_ref().map(bfd::Subscription::receiver),
        };
        self.shared.reports.send_modify(|reports| drop(reports.insert(config.name.clone(), report)));
    }

    fn current_status(&self) -> SessionStatus {
        let status = report::status(&self.session);
        let established = SessionState::Established;
        let unchanged = (status.state == established) == (self.status.state == established);
        let bfd = self.bfd.as_ref().map(bfd::Subscription::status).unwrap_or_default();
        SessionStatus {
            peer: self.status.peer.clone(),
            address: self.peer_address().map(|address| address.to_string()),
            since: if unchanged { self.status.since.clone() } else { whole_seconds_now() },
            bfd: self.session.config().bfd.map(|_| report::bfd_state(bfd.state)),
            last_error: self.session.describe_problems(bfd.problem, bfd.not_up),
            ..status
        }
    }

    fn peer_address(&self) -> Option<IpAddr> {
        report::configured_address(&self.session).or(self.path.map(|path| path.peer))
    }
}

/// A repeated error is logged once.
fn log_change(old: &SessionStatus, new: &SessionStatus) {
    let established = SessionState::Established;
    let (peer, address, error) = (new.peer.as_str(), new.address.as_deref(), new.last_error.as_deref());
    match (old.state == established, new.state == established) {
        (false, true) => tracing::info!(peer, address, limitation = error, "BGP session established"),
        (true, false) if error.is_none() => tracing::info!(peer, "BGP session reset to apply new settings"),
        (true, false) => tracing::warn!(peer, address, error, "BGP session down"),
        _ if error.is_none() || old.last_error == new.last_error => {}
        (false, false) => tracing::warn!(peer, address, error, "BGP session not established"),
        (true, true) => tracing::warn!(peer, address, error, "BGP session limited"),
    }
}

/// The API server stores whole seconds; a finer time would never equal the stored status.
fn whole_seconds_now() -> Option<Time> {
    Timestamp::from_second(Timestamp::now().as_second()).ok().map(Time)
}
