//! Tracks the addresses for which the rules of a stopped service proxy may be outdated.
//!
//! The rules stay in the kernel when the proxy stops or hangs, as in each restart of k3s. They serve an address until
//! one of its Services changes or fails its probes. Moving the address any sooner would only reset its connections.

use std::net::IpAddr;

use crate::incremental::AddressSet;
use crate::view::{Service, Services};

/// What this speaker knows about the service proxy's rules.
#[derive(Debug, Default)]
pub(super) enum ProxyRules {
    /// The proxy has not worked since this speaker started, or has reported a failure since.
    #[default]
    Unknown,
    /// The proxy runs. It lags by up to a second, so its rules are certain only for the check before the latest.
    Following { programmed: Services, at_latest_check: Services },
    /// The proxy has stopped. An address stays outdated, because its probes pass another node from then on.
    Frozen { seen: Services, outdated: AddressSet },
}

impl ProxyRules {
    /// Takes the Services at a check that a working proxy has passed.
    pub(super) fn follow(&mut self, services: &Services) {
        let programmed = match std::mem::take(self) {
            Self::Following { at_latest_check, .. } => at_latest_check,
            Self::Unknown | Self::Frozen { .. } => services.clone(),
        };
        *self = Self::Following { programmed, at_latest_check: services.clone() };
    }

    /// Takes the Services while the proxy is stopped.
    pub(super) fn freeze(&mut self, services: &Services) {
        let (seen, mut outdated) = match std::mem::take(self) {
            Self::Unknown => return,
            Self::Following { programmed, .. } => (programmed, AddressSet::default()),
            Self::Frozen { seen, outdated } => (seen, outdated),
        };

        for [earlier, latest] in services.changed_since(&seen) {
            // The rules of a deleted Service harm none of its partners.
            let Some(latest) = latest else { continue };
            for &address in &latest.addresses {
                if !earlier.is_some_and(|earlier| rules_still_serve(address, earlier, latest)) {
                    outdated.include(address, true);
                }
            }
        }

        *self = Self::Frozen { seen: services.clone(), outdated };
    }

    /// The outdated addresses of frozen rules.
    pub(super) fn outdated(&self) -> Option<AddressSet> {
        match self {
            Self::Frozen { outdated, .. } => Some(outdated.clone()),
            Self::Unknown | Self::Following { .. } => None,
        }
    }
}

fn rules_still_serve(address: IpAddr, earlier: &Service, latest: &Service) -> bool {
    let has_begun_to_fail = latest.probing.is_failing && !earlier.probing.is_failing;
    earlier.addresses.contains(&address) && earlier.proxy_input == latest.proxy_input && !has_begun_to_fail
}
