//! Finds the addresses whose first pod has just begun to serve. They have no flows yet, so a move breaks nothing.
//!
//! No pod serves across a boot of its node. A booted node therefore counts its pods as new until it can take addresses,
//! whichever of the pod and the speaker starts first.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::fitness::{Assessment, Start};
use crate::nodes::Rank;
use crate::view::{Endpoints, Services, View};

/// How long an address counts as unused after its first pod is ready. A node that does not know the current owner needs
/// this time to probe for it.
const WINDOW: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub(super) struct UnusedAddresses {
    services: Services,
    /// Most addresses have serving pods, and no entry.
    states: BTreeMap<IpAddr, State>,
    /// Whether this node has yet to be able to take addresses after its boot; `None` before the first election.
    is_starting: Option<bool>,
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
    /// Takes the state of this node before an election. Returns whether it is still starting, which concerns all addresses.
    pub(super) fn handle_own_node(&mut self, view: &View, health: &Assessment, owners_unverified: bool) -> bool {
        let was_starting = self.is_starting.unwrap_or(health.start != Start::Restart);
        let forwards = matches!(view.node_state(&view.node).rank, Rank::Serving | Rank::HoldDown | Rank::Draining);
        *self.is_starting.insert(health.is_starting || (was_starting && (owners_unverified || !forwards)))
    }

    /// Takes the addresses of an election, and returns the unused ones among them.
    pub(super) fn handle_view(&mut self, view: &View, addresses: &[IpAddr], now: Instant) -> BTreeSet<IpAddr> {
        let mut unused = BTreeSet::new();
        if !view.configuration.settings.returns_to_preferred {
            self.states.clear();
            self.services = Services::default();
            return unused;
        }

        for &address in addresses {
            let earlier = self.states.remove(&address);
            let state = match self.next_state(earlier, view, address, now) {
                _ if self.is_starting == Some(true) && has_no_pod_elsewhere(view, address) => State::Vacant,
                // A watch that resumes can deliver a pod that has long been serving.
                Some(State::Vacant | State::Starting { .. }) if view.may_be_outdated => continue,
                Some(state) => state,
                None => continue,
            };
            self.states.insert(address, state);
            if matches!(state, State::Starting { .. }) {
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

/// Whether a Service holds the address, and every serving pod is on this node.
fn has_no_pod_elsewhere(view: &View, address: IpAddr) -> bool {
    let mut all = endpoints(&view.services, address);
    all.len() > 0 && all.all(|pods| !pods.any_usable() || pods.are_all_on(|node| *node == view.node))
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
    use crate::view::{EndpointConditions, Objects, Service, ServiceName};

    /// Each word lists the pods at one time by their nodes, the ready ones in capitals. This node is `a`.
    /// A word with `!` is a time at which this node is still starting.
    fn is_unused_after(history: &str) -> bool {
        let address = IpAddr::from([192, 0, 2, 1]);
        let mut view = View { objects: Objects { node: "a".into(), ..Objects::default() }, ..View::default() };
        Arc::make_mut(&mut view.configuration).settings.returns_to_preferred = true;
        let mut tracker = UnusedAddresses::default();
        let mut now = epoch();
        let mut unused = BTreeSet::new();
        for pods in history.split(' ') {
            tracker.is_starting = Some(pods.starts_with('!'));
            let endpoints = Endpoints::new(pods.trim_start_matches('!').chars().map(|pod| {
                (
                    Some(pod.to_lowercase().to_string().into()),
                    EndpointConditions { ready: Some(pod.is_uppercase()), serving: None },
                )
            }));
            let service =
                Service { addresses: [address].into(), endpoints, ..Service::named(ServiceName::new("web", "shop")) };
            view.services = Services::from_iter([service]);
            now += WINDOW;
            unused = tracker.handle_view(&view, &[address], now);
        }
        unused.contains(&address)
    }

    #[test]
    fn pod_of_a_booted_node_is_new_until_that_node_can_take_addresses() {
        for history in ["!A A", "!a !A !A !A A", "!A !a a A"] {
            assert!(is_unused_after(history), "{history}");
        }
        for history in ["!A !A", "!A A A", "!AB AB"] {
            assert!(!is_unused_after(history), "{history}");
        }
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
