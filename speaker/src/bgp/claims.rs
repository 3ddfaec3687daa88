//! Keeps two peers of this node from connecting the same two addresses.
//!
//! The operator refuses such peers if they certainly overlap. Node labels, default gateways and the kernel's choice of a
//! source address show only here. A router would reject the second connection or, with graceful restart, drop the first.

use std::collections::BTreeMap;
use std::net::IpAddr;

use speaker_core::bgp::PeerConfig;
use tokio::sync::watch;

use super::path::Path;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Endpoints {
    local: IpAddr,
    router: IpAddr,
    scope: u32,
    port: u16,
    vrf: Option<String>,
}

/// The name of the peer that uses each pair of endpoints.
#[derive(Debug, Clone, Default)]
pub(super) struct Claims(watch::Sender<BTreeMap<Endpoints, String>>);

/// One peer's use of its endpoints. Dropping it frees them.
#[derive(Debug)]
pub(super) struct Claim(Claims, Endpoints);

impl Claims {
    /// The error is the name of the peer that has the endpoints. All sessions run on one thread, so none can come between
    /// the check and the claim.
    pub(super) fn claim(&self, config: &PeerConfig, path: Path) -> Result<Claim, String> {
        let (local, router, scope) = (path.local.connection, path.peer, path.scope);
        let endpoints = Endpoints { local, router, scope, port: config.port, vrf: config.vrf.clone() };
        if let Some(other) = self.0.borrow().get(&endpoints) {
            return Err(other.clone());
        }
        self.0.send_modify(|claims| drop(claims.insert(endpoints.clone(), config.name.clone())));
        Ok(Claim(self.clone(), endpoints))
    }
}

impl Claim {
    pub(super) fn rename(&self, peer: &str) {
        let Self(Claims(claims), endpoints) = self;
        claims.send_modify(|claims| drop(claims.insert(endpoints.clone(), peer.to_owned())));
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let Self(Claims(claims), endpoints) = self;
        claims.send_modify(|claims| drop(claims.remove(endpoints)));
    }
}
