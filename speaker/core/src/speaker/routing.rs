//! Decides how far this node has drained, and selects the routes of its BGP peers accordingly.

use std::time::{Duration, Instant};

use pauses::Throttle;

use super::knowledge::Knowledge;
use crate::bgp::RouteTable;
use crate::bgp::routes::{ConfiguredPeer, DRAIN_WAIT, Decisions, Drain, Input, Phase, Selection};
use crate::freshness::Freshness;
use crate::layer2::announcer::ConflictProbes;
use crate::membership::MembershipSnapshot;
use crate::nodes::Table;
use crate::view::{Cause, MedCounter, MedState, NodeAddresses, Services, View};

/// Bounds the routes' share of a processor while thousands of Services change. A single change is not delayed.
pub(super) const THROTTLE: Throttle = Throttle { factor: 9, longest: Duration::from_millis(250) };

/// The routes that this node should announce.
#[derive(Debug)]
pub struct PeerRoutes {
    /// The peers that select this node, each with its routes.
    pub peers: Vec<(ConfiguredPeer, RouteTable)>,
    /// Every address that a BGP advertisement covers.
    pub addresses: Decisions,
    /// The addresses of nodes and gateways, which get no route.
    pub node_addresses: NodeAddresses,
}

#[derive(Debug)]
pub(super) struct Routing {
    pub(super) med: MedState,
    pub(super) has_session: bool,
    pub(super) probes: ConflictProbes,
    has_selected: bool,
    may_be_cut_off: bool,
    drain: Drain,
    selection: Selection,
}

impl Default for Routing {
    fn default() -> Self {
        Self {
            med: MedState::Learning(MedCounter::default()),
            has_session: false,
            probes: ConflictProbes::default(),
            has_selected: false,
            may_be_cut_off: false,
            drain: Drain::default(),
            selection: Selection::default(),
        }
    }
}

impl Routing {
    /// Returns `None` while an input is missing, because the sessions would take incomplete routes for a withdrawal.
    pub(super) fn select(&mut self, known: &Knowledge, now: Instant) -> Option<PeerRoutes> {
        let observed = known.observed.as_ref().filter(|observed| observed.is_configured)?;
        let health = known.health.as_ref()?;
        let nodes = known.nodes.as_ref()?;
        let configuration = &observed.objects.configuration;

        // A starting speaker learns the other nodes' MED first. One that already announces continues meanwhile.
        let is_learning = configuration.settings.fast_failover.routes && matches!(self.med, MedState::Learning(_));
        if is_learning && !self.has_selected {
            return None;
        }
        self.has_selected = true;

        let must_signal = self.must_signal(known, nodes);
        let mut phase = self.drain_phase(health.verdict.cause, nodes.freshness, now);
        if must_signal && phase == Phase::Serving {
            phase = Phase::Signalling;
        }

        let mut view = View {
            arriving: health.arriving_for_routes.clone(),
            departing: health.departing_for_routes.clone(),
            ..View::clone(&nodes.view)
        };
        if configuration.bgp_advertisements.is_empty() {
            view.objects.services = Services::default();
        }

        let routes = self.selection.routes(&Input {
            view: &view,
            stale: &nodes.outages.stale_sessions,
            is_api_server_failing: known.is_api_server_failing(),
            phase,
            is_starting: health.is_starting,
            probes: &self.probes,
            med_counter: self.med.counter(),
        });
        Some(PeerRoutes {
            peers: routes.peers.into_iter().map(|(peer, table)| (peer.clone(), table)).collect(),
            addresses: routes.addresses,
            node_addresses: view.objects.node_addresses,
        })
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.drain.poll_timeout()
    }

    /// Whether all routes get GRACEFUL_SHUTDOWN without a later withdrawal. A speaker that leaves withdraws by closing
    /// its sessions. One that is not current cannot know whether another route remains, so the routers must choose.
    fn must_signal(&mut self, known: &Knowledge, nodes: &Table) -> bool {
        // A session can return before the death notice that makes this node defer. An isolated node that has kept a
        // session may be the only survivor.
        let is_rejoining = known.membership.snapshot().is_some_and(MembershipSnapshot::is_rejoining);
        let has_lost_sessions = self.may_be_cut_off || !self.has_session;
        self.may_be_cut_off = nodes.view.may_be_outdated && is_rejoining && has_lost_sessions;

        known.is_leaving || nodes.deferral.is_some() || self.may_be_cut_off
    }

    fn drain_phase(&mut self, unfit: Option<Cause>, freshness: Freshness, now: Instant) -> Phase {
        // A failed service proxy withdraws nothing while the watches fail. Only the API server shows whether another
        // route remains, and on k3s all service proxies fail together with it.
        if let (Some(Cause::ServiceProxy | Cause::ServiceProxyHangs), Freshness::Stale) = (unfit, freshness) {
            self.drain.postpone(now + DRAIN_WAIT);
        }
        self.drain.handle_cause(unfit.map(Cause::reason), now)
    }
}
