//! Holds a new speaker back until it has every input that its predecessor on this node works with.
//!
//! A speaker that took over with less would treat what it cannot read as removed. The wait comes before any protocol
//! and the status writer start, so the predecessor keeps the whole node however long the wait lasts. A speaker without
//! a predecessor does not wait, and serves what it can.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use crds::names::object::{API_SERVER, CONFIGURATION, MEMBERSHIP_SECRET};
use runtime::health::Part;
use speaker_core::view::{NodeName, any_matches};
use tokio::sync::watch;
use tokio::time;

use crate::api_server::LocalServer;
use crate::args::Args;
use crate::bgp::advertiser::PasswordGate;
use crate::cluster::snapshot::{Snapshot, Snapshots};
use crate::handover::{layer2, socket, transfer};
use crate::membership::{keys, wildcard_address};

/// Time between checks of the predecessor and the key files, which send no events.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An input that a successor waits for. The text follows "waiting for" in the probe's answer and the stack's status.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Missing {
    #[error("the cluster's state")]
    Cluster,
    #[error("the operator to write ConfigMap {CONFIGURATION}")]
    Configuration,
    #[error("a valid ConfigMap {CONFIGURATION} ({0})")]
    ValidConfiguration(String),
    #[error("the API server to list the EndpointSlices of Service {API_SERVER}")]
    ApiServers,
    #[error("a gossip key from Secret {MEMBERSHIP_SECRET} ({0})")]
    GossipKey(String),
    #[error("the password of peer {peer}: {cause}")]
    Password { peer: String, cause: String },
}

/// A speaker that has not started its protocols yet.
pub(crate) struct Successor {
    node: NodeName,
    /// The names of the handover sockets. A predecessor listens on each while it runs that protocol.
    bgp_socket: String,
    gossip_socket: String,
    keys: PathBuf,
    snapshots: Snapshots,
    api_server: watch::Receiver<LocalServer>,
}

impl Successor {
    pub(crate) fn new(args: &Args, snapshots: Snapshots, api_server: watch::Receiver<LocalServer>) -> Self {
        Self {
            node: args.node(),
            bgp_socket: transfer::name(&args.namespace),
            gossip_socket: layer2::name(SocketAddr::new(wildcard_address(), args.gossip_port)),
            keys: args.membership_keys.clone(),
            snapshots,
            api_server,
        }
    }

    /// Sets `ready` and returns once no input is missing, or no predecessor runs. Returns whether one runs.
    pub(crate) async fn wait(mut self, passwords: &mut PasswordGate, ready: Part) -> bool {
        let mut reported = None;
        while let Err(missing) = self.check(passwords) {
            if reported.as_ref() != Some(&missing) {
                tracing::info!(%missing, "waiting for an input; the previous speaker keeps running");
                ready.explain(Some(missing.to_string()));
                reported = Some(missing);
            }
            tokio::select! {
                Ok(()) = self.snapshots.changed() => {}
                () = passwords.changed() => {}
                () = time::sleep(POLL_INTERVAL) => {}
            }
        }
        ready.set();
        socket::is_taken(&self.bgp_socket) || socket::is_taken(&self.gossip_socket)
    }

    fn check(&self, passwords: &mut PasswordGate) -> Result<(), Missing> {
        let (runs_bgp, gossips) = (socket::is_taken(&self.bgp_socket), socket::is_taken(&self.gossip_socket));
        if !runs_bgp && !gossips {
            return Ok(());
        }
        // A snapshot from disk may lack Services that the predecessor announces.
        let snapshot = self.snapshots.borrow().clone().filter(|it| !it.restored).ok_or(Missing::Cluster)?;
        if let Some(error) = &snapshot.configuration_error {
            return Err(Missing::ValidConfiguration(error.to_string()));
        }
        let accepted = snapshot.configuration.as_ref().ok_or(Missing::Configuration)?;
        if !accepted.api_server_addresses.is_empty() && !self.api_server.borrow().has_listing() {
            return Err(Missing::ApiServers);
        }
        if gossips {
            keys::read(&self.keys).map_err(|error| Missing::GossipKey(error.to_string()))?;
        }
        self.missing_password(&snapshot, passwords).filter(|_| runs_bgp).map_or(Ok(()), Err)
    }

    /// The predecessor is taken to have each password unless it reports otherwise. The state of its session does not
    /// show that: a session that is down returns with its router.
    fn missing_password(&self, snapshot: &Snapshot, passwords: &mut PasswordGate) -> Option<Missing> {
        let labels = &snapshot.nodes.get(&self.node)?.node.labels;
        let lacked = snapshot.speakers.get(&self.node).map_or(&[][..], |speaker| &speaker.without_password);
        let peers = snapshot.configuration.as_ref()?.facts.peers.iter();
        let mut held = peers.filter(|it| any_matches(&it.node_selectors, labels) && !lacked.contains(&it.config.name));
        held.find_map(|it| Some(Missing::Password { cause: passwords.why_missing(it)?, peer: it.config.name.clone() }))
    }
}

#[cfg(test)]
mod tests;
