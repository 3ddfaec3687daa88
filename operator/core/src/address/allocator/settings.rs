//! The inputs of a decision other than pools and Services.

use crate::address::ServiceFacts;
use crate::address::input::request::is_ours;
use crds::Configuration;
use crds::stack::{OnDeletion, OnRemoval};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) type Labels = BTreeMap<String, String>;

/// The stack's policies, and what the allocator knows of the cluster.
#[derive(Debug, Default)]
pub(super) struct Settings {
    class: String,
    pub(super) on_removal: OnRemoval,
    /// How long a renumbered Service keeps its old address.
    pub(super) drain_for: Duration,
    /// The stack was deleted with `onDeletion: Clear`.
    pub(super) clear: bool,
    /// The speakers have not reported the nodes' gateways and addresses yet, so no new address is allocated.
    pub(super) waits_for_speakers: bool,
    /// A change of the pools is pending, so no new Service gets an address.
    pub(super) waits_for_pools: bool,
    /// In this round, an address that was picked since this Unix time is picked again, unless it was announced.
    pub(super) picks_again_since: Option<i64>,
    /// In this round, such an address is released instead, if the allocator waits for pools.
    pub(super) takes_back_picks: bool,
    pub(super) namespaces: BTreeMap<String, Labels>,
}

impl Settings {
    /// Takes the policies from a configuration. Number 0 means that there is none.
    pub(super) fn configure(&mut self, Configuration { number, content, .. }: &Configuration) {
        self.clear = *number == 0 && content.on_deletion == OnDeletion::Clear;
        // The class is needed without a configuration too: it selects the Services that get `NoConfiguration`.
        self.class.clone_from(&content.load_balancer_class);
        if *number != 0 {
            self.on_removal = content.on_removal;
            self.drain_for = content.drain_for();
        }
    }

    /// Whether lbstack serves this Service.
    pub(super) fn serves(&self, facts: &ServiceFacts) -> bool {
        is_ours(facts, &self.class)
    }

    /// The labels of a namespace; none if it is unknown.
    pub(super) fn labels(&self, namespace: &str) -> &Labels {
        static NONE: Labels = Labels::new();
        self.namespaces.get(namespace).unwrap_or(&NONE)
    }
}
