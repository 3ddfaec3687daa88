//! A proxy in front of the API server that injects faults, so that a test can stop a client between any two writes.
//!
//! It terminates TLS with a certificate from the lab's CA, so a client only needs the proxy's address and keeps its own
//! token. It streams watches over HTTP/1.1 and HTTP/2, and forwards unchanged every request that no rule matches.
//! Client certificates, `exec` and `port-forward` are not supported.

pub(crate) mod relay;
mod rules;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::cluster::pki::Authority;
use crate::system::background::Background;
use crate::wait;
use rules::Rules;

pub use rules::{Fault, Outcome, ProxiedRequest, is_write};

/// A running proxy. Dropping it cuts every connection through it.
pub struct FaultProxy {
    address: SocketAddr,
    rules: Arc<Mutex<Rules>>,
    // Keeps the proxy running.
    _background: Background,
}

impl FaultProxy {
    /// Listens in the calling thread's network namespace and forwards to `upstream` (`https://HOST:PORT`).
    ///
    /// # Errors
    /// The address cannot be bound, or the certificate cannot be created or read.
    pub fn start(address: SocketAddr, authority: &Authority, upstream: &str) -> Result<Self> {
        let pair = authority.server("fault-proxy", &["kubernetes.default.svc"], &[address.ip()])?;
        let rules = Arc::new(Mutex::new(Rules::default()));
        let background = Background::start("fault-proxy")?;
        let relay = relay::Relay::new(&pair, &authority.certificate(), upstream, Arc::clone(&rules))?;
        let (listener, address) = background.block_on(relay::bind(address))?;
        background.spawn(relay.run(listener));
        Ok(FaultProxy { address, rules, _background: background })
    }

    /// The listening address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Forwards the next `pass` requests that `matches` accepts, and applies `fault` to every later match. This
    /// replaces the previous rule.
    pub fn after(&self, pass: usize, fault: Fault, matches: impl Fn(&ProxiedRequest) -> bool + Send + 'static) {
        self.rules().arm(pass, fault, Box::new(matches));
    }

    /// Removes the rule. Hanging requests keep hanging until their client gives up.
    pub fn clear(&self) {
        self.rules().disarm();
    }

    /// Returns all requests since the start, in the order of arrival.
    #[must_use]
    pub fn requests(&self) -> Vec<ProxiedRequest> {
        self.rules().requests().to_vec()
    }

    /// The number of faults that the current rule has injected.
    #[must_use]
    pub fn faults(&self) -> usize {
        self.rules().faults()
    }

    /// Waits until the current rule has injected a fault.
    ///
    /// # Errors
    /// Too few matching requests arrive within `bound`.
    pub fn wait_for_fault(&self, bound: Duration) -> Result<()> {
        wait::until("the proxy to inject a fault", bound, || {
            let rules = self.rules();
            ensure!(
                rules.faults() > 0,
                "{} more matching requests may pass; seen: {:?}",
                rules.left(),
                rules.requests()
            );
            Ok(())
        })
    }

    fn rules(&self) -> MutexGuard<'_, Rules> {
        self.rules.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
