//! Finds the addresses whose first pod has just begun to serve. They have no flows yet, so a move breaks nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::view::{Endpoints, SAME_OUTAGE, Services, Speakers, View};

/// How long an address counts as unused after its first pod is ready. A node that does not know the current owner needs
/// this time to probe for it.
const WINDOW: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct UnusedAddresses {
    services: Services,
    /// An address with serving pods has no entry, unless they are new.
    states: BTreeMap<IpAddr, State>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// No pod serves.
    Vacant,
    /// The last pod on this node has stopped serving. If it has only failed its readiness probe, it still has its flows.
    Paused,
    Starting {
        until: Instant,
    },
}

impl UnusedAddresses {
    /// Takes the addresses of an election, and returns the unused ones among them.
    pub(super) fn handle_view(
        &mut self,
        view: &View,
        speakers: &Speakers,
        addresses: &[IpAddr],
        now: Instant,
    ) -> BTreeSet<IpAddr> {
        let mut unused = BTreeSet::new();
        if !view.configuration.settings.returns_to_preferred || speakers.restored {
            *self = Self::default();
            return unused;
        }

        // A watch that resumes can deliver a pod that has long been serving.
        let may_be_late = speakers.failures.is_some_and(|failures| now < failures.last + SAME_OUTAGE);
        for &address in addresses {
            let earlier = self.states.remove(&address);
            let Some(state) = self.next_state(earlier, view, address, now) else { continue };
            self.states.insert(address, state);
            if matches!(state, State::Starting { .. }) && !may_be_late {
                unused.insert(address);
            }
        }
        self.services = view.services.clone();
        unused
    }

    fn next_state(&self, earlier: Option<State>, view: &View, address: IpAddr, now: Instant) -> Option<State> {
        let mut latest = endpoints(&view.services, address);
        if latest.len() == 0 {
            return None;
        }

        if latest.clone().any(Endpoints::any_usable) {
            return match earlier? {
                State::Vacant => Some(State::Starting { until: now + WINDOW }),
                State::Starting { until } if now < until => earlier,
                State::Starting { .. } | State::Paused => None,
            };
        }

        let has_served_here = earlier == Some(State::Paused)
            || endpoints(&self.services, address).any(|endpoints| endpoints.on(&view.node));
        let are_pods_gone = latest.all(Endpoints::is_empty);
        Some(if has_served_here && !are_pods_gone { State::Paused } else { State::Vacant })
    }
}

/// The endpoints of each Service that holds the address.
fn endpoints(services: &Services, address: IpAddr) -> impl ExactSizeIterator<Item = &Endpoints> + Clone {
    services.holders(address).iter().map(move |service| service.endpoints_for(address))
}
