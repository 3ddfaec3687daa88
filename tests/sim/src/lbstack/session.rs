//! A speaker's BGP session with the router. Bytes take no time.

use std::time::Instant;

use rand::RngExt as _;
use speaker_core::bgp::{ConnectFailure, LocalAddresses, Output, Peer, Session, Shutdown, State, Target};

use super::speaker::{Process, Surroundings};
use crate::model::node::{self, NodeId};
use crate::model::{Cluster, router};

pub(super) struct Peering {
    session: Session,
    unplugged_since: Option<Instant>,
}

impl Peering {
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.session.poll_timeout()
    }
}

impl Process {
    pub(super) fn configure_session(&mut self, peer: Option<Peer>, around: &mut Surroundings<'_>) {
        let Some(peer) = peer else { return };
        if self.peering.is_none() && !self.is_superseded {
            let inherited = around.predecessor.as_mut().and_then(|old| {
                old.is_superseded = true;
                old.peering.take()?.session.snapshot(around.cluster.now)
            });

            let (seed, now) = (around.network.random.random(), around.cluster.now);
            let session = match inherited {
                Some(snapshot) => Session::resume(peer.clone(), snapshot, seed, now),
                None => Session::new(peer.clone(), seed, now),
            };
            self.peering = Some(Peering { session, unplugged_since: None });
        }
        self.drive_session(around.cluster, |session, now| session.handle_peer(peer, now));
    }

    pub(super) fn handle_session_timeout(&mut self, cluster: &mut Cluster) {
        if self.peering.as_ref().and_then(Peering::poll_timeout).is_some_and(|due| due <= cluster.now) {
            self.drive_session(cluster, Session::handle_timeout);
        }
    }

    pub(super) fn close_session(&mut self, cluster: &mut Cluster) {
        self.drive_session(cluster, |session, _| session.handle_shutdown(Shutdown::Leave));
    }

    /// Passes on what BFD and TCP would notice.
    pub(super) fn check_session(&mut self, cluster: &mut Cluster) {
        let Some(peering) = &mut self.peering else { return };
        let has_bfd = cluster.layout.has_bfd;
        let state = peering.session.state();
        let is_established = matches!(state, State::Established | State::Silent);

        if cluster.nodes[self.node].is_unplugged {
            let since = *peering.unplugged_since.get_or_insert(cluster.now);
            if has_bfd && is_established && since + router::BFD_DETECTION_TIME <= cluster.now {
                self.drive_session(cluster, Session::handle_bfd_down);
            } else if state == State::Silent {
                self.drive_session(cluster, |session, now| session.handle_unacknowledged(now - since, now));
            }
        } else if is_established && !cluster.router.has_connection(self.node) {
            self.drive_session(cluster, |session, now| session.handle_closed("connection reset", now));
        } else if peering.unplugged_since.take().is_some() {
            self.drive_session(cluster, if has_bfd { Session::handle_bfd_up } else { Session::handle_timeout });
        }
    }

    fn drive_session(&mut self, cluster: &mut Cluster, event: impl FnOnce(&mut Session, Instant)) {
        let now = cluster.now;
        let Some(Peering { session, .. }) = &mut self.peering else { return };
        event(session, now);

        let is_connected = cluster.nodes[self.node].is_connected();
        loop {
            match session.poll_output() {
                Some(Output::Connect) => connect(session, self.node, cluster),
                Some(Output::Close(_) | Output::Abort) if is_connected => cluster.router.close(self.node),
                Some(Output::Close(_) | Output::Abort) => {}
                None if is_connected && cluster.router.has_connection(self.node) && !session.pending().is_empty() => {
                    let reply = cluster.router.receive(self.node, session.pending());
                    session.handle_sent(session.pending().len(), now);
                    session.handle_received(&reply, now);
                }
                None => break,
            }
            cluster.path_version += 1;
        }
        self.speaker.handle_sessions([&*session], now);
    }
}

fn connect(session: &mut Session, node: NodeId, cluster: &mut Cluster) {
    let is_router = session.config().target == Target::Address(router::ADDRESS.into());
    if !is_router || !cluster.nodes[node].is_connected() {
        session.handle_connect_failed(ConnectFailure::Unreachable { on_link: true }, cluster.now);
    } else if cluster.router.is_running {
        let address = node::address(node);
        cluster.router.accept(node, cluster.now);
        session.handle_connected(
            LocalAddresses { connection: address.into(), ipv4: Some(address), ipv6: None },
            address,
            cluster.now,
        );
    } else {
        session.handle_connect_failed(ConnectFailure::Refused, cluster.now);
    }
}
