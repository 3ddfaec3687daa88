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
    /// Most addresses have serving pods, and no entry.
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

        let has_served_here = || {
            earlier == Some(State::Paused)
                || endpoints(&self.services, address).any(|endpoints| endpoints.on(&view.node))
        };
        if latest.clone().any(|endpoints| endpoints.are_unready_on(&view.node)) && has_served_here() {
            return Some(State::Paused);
        }
        if !latest.any(Endpoints::any_usable) {
            return Some(State::Vacant);
        }

        match earlier? {
            State::Vacant => Some(State::Starting { until: now + WINDOW }),
            State::Starting { until } if now < until => earlier,
            State::Starting { .. } | State::Paused => None,
        }
    }
}

/// The endpoints of each Service that holds the address.
fn endpoints(services: &Services, address: IpAddr) -> impl ExactSizeIterator<Item = &Endpoints> + Clone {
    services.holders(address).iter().map(move |service| service.endpoints_for(address))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::testing::epoch;
    use crate::view::{EndpointConditions, Service, ServiceName};

    /// Each word lists the pods at one time by their nodes, the ready ones in capitals. This node is `a`.
    fn is_unused_after(history: &str) -> bool {
        let address = IpAddr::from([192, 0, 2, 1]);
        let mut view = View { node: "a".into(), ..View::default() };
        Arc::make_mut(&mut view.configuration).settings.returns_to_preferred = true;
        let mut tracker = UnusedAddresses::default();
        let mut now = epoch();
        let mut unused = BTreeSet::new();
        for pods in history.split(' ') {
            let endpoints = Endpoints::new(pods.chars().map(|pod| {
                (
                    Some(pod.to_lowercase().to_string().into()),
                    EndpointConditions { ready: Some(pod.is_uppercase()), serving: None },
                )
            }));
            let service =
                Service { addresses: [address].into(), endpoints, ..Service::named(ServiceName::new("web", "shop")) };
            view.services = Services::from_iter([service]);
            now += WINDOW;
            unused = tracker.handle_view(&view, &Speakers::default(), &[address], now);
        }
        unused.contains(&address)
    }

    #[test]
    fn address_is_unused_only_when_a_new_pod_follows_a_time_without_any() {
        for history in ["a A", "B ab A", "A B b A", "A  A"] {
            assert!(is_unused_after(history), "{history}");
        }
        for history in ["A", "a A A", "B aB AB", "A a A", "AB aB ab Ab"] {
            assert!(!is_unused_after(history), "{history}");
        }
    }
}
