//! The task that writes the speaker's rules to the kernel.
//!
//! The tables are named after the pod, so the old and the new speaker of a rollout each have their own. A failure becomes
//! a warning and stops no announcement. Without the privilege, this task only publishes warnings.

use std::collections::BTreeSet;

use crds::announcement::AnnouncementReason;
use crds::speaker::Warning;
use runtime::deadline::sleep_until;
use runtime::health::Part;
use speaker_core::bgp::Family;
use speaker_core::node_rules::StaleFlows;
use speaker_core::node_rules::relay::Lists;
use speaker_core::node_rules::relay::self_test::{NetworkId, Plan};
use speaker_core::speaker::Input;
use speaker_core::speaker::rules::{THROTTLE, Update};
use tokio::sync::{mpsc, watch};
use tokio::task;
use tokio::time::Instant;

use super::batch::TableFamily;
use super::dialect::Dialect;
use super::owned_table::{OwnedTable, RETRY};
use super::publish;
use super::warnings::{self, LimitWarnings};
use crate::args::Args;
use crate::cluster::observe;

const TABLES: [TableFamily; 4] = [TableFamily::Inet, TableFamily::Netdev, TableFamily::Ip, TableFamily::Ip6];

pub(super) struct Writer {
    /// In the order of [`TABLES`]; `None` without the privilege.
    tables: Option<[OwnedTable; 4]>,
    pub(super) lists: watch::Sender<Lists>,
    /// The networks on which no rule reports the segments of the self-test.
    pub(super) unreported: watch::Sender<BTreeSet<NetworkId>>,
    pub(super) warnings: watch::Sender<Option<Vec<Warning>>>,
}

impl Writer {
    pub(super) fn new(args: &Args, lists: Lists, log_group: Option<u16>) -> Self {
        let dialect = Dialect { log_group, ..Dialect::default() };
        Self {
            tables: args.node_rules.then(|| TABLES.map(|family| OwnedTable::new(family, &args.pod_name, dialect))),
            lists: watch::Sender::new(lists),
            unreported: watch::Sender::default(),
            warnings: watch::Sender::default(),
        }
    }

    /// Sets `ready` after the first attempt at all rules, so that a rollout ends the old speaker only then.
    pub(super) async fn run(
        mut self,
        mut updates: mpsc::UnboundedReceiver<Box<Update>>,
        stale_flows: mpsc::UnboundedSender<StaleFlows>,
        answers: mpsc::Sender<Input>,
        ready: Part,
    ) {
        let mut update = Box::<Update>::default();
        let mut limit_warnings = LimitWarnings::default();
        loop {
            let retry_at = self.refusals().next().map(|_| Instant::now() + RETRY);
            tokio::select! {
                Some(latest) = updates.recv() => update = latest,
                () = sleep_until(retry_at) => {}
            }

            self.lists.send_replace(update.lists.clone());
            self.write(&update).await;
            if !update.stale_flows.is_empty() {
                let _exiting = stale_flows.send(std::mem::take(&mut update.stale_flows));
            }

            let started = Instant::now();
            if let Some(warnings) = limit_warnings.of(&update) {
                self.report(warnings);
                ready.set();
            }
            // Without the privilege, the warnings are the only cost, and no client waits for the next update.
            if self.tables.is_none() {
                tokio::time::sleep(THROTTLE.after(started.elapsed())).await;
            }

            let plan = self.possible_tests(update.relay.self_test.clone());
            publish(&self.unreported, self.unreported_networks(&plan));
            let _exiting = answers.send(Input::RulesApplied(plan)).await;
        }
    }

    /// Writes on a blocking thread: the kernel makes a batch wait for other writers, such as kube-proxy, and the other
    /// speakers would declare this node dead if the event loop waited too.
    async fn write(&mut self, Update { rules, relay, .. }: &Update) {
        let [ip, ip6] = &relay.tables;
        let wanted = [&rules.inet, &rules.netdev, ip, ip6];
        let is_due =
            |tables: &mut [OwnedTable; 4]| tables.iter().zip(wanted).any(|(table, wanted)| table.is_due(wanted));
        let Some(mut tables) = self.tables.take_if(is_due) else { return };

        let wanted = wanted.map(Clone::clone);
        let writing = task::spawn_blocking(move || {
            tables.iter_mut().zip(wanted).for_each(|(table, wanted)| table.apply(wanted));
            tables
        });
        match writing.await {
            Ok(tables) => self.tables = Some(tables),
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_shutting_down) => {}
        }
    }

    /// Drops the tests of a family whose table the kernel has refused.
    fn possible_tests(&self, mut plan: Plan) -> Plan {
        plan.tests.retain(|(_, family), _| self.relay_table(*family).and_then(OwnedTable::error).is_none());
        plan
    }

    fn unreported_networks(&self, plan: &Plan) -> BTreeSet<NetworkId> {
        let networks = plan.subnets.iter().map(|(interface, subnet)| (*interface, Family::of(subnet.addr())));
        networks.filter(|(_, family)| !self.relay_table(*family).is_some_and(OwnedTable::reports)).collect()
    }

    fn relay_table(&self, family: Family) -> Option<&OwnedTable> {
        self.tables.as_ref().map(|[.., ip, ip6]| if family == Family::V4 { ip } else { ip6 })
    }

    fn refusals(&self) -> impl Iterator<Item = Warning> {
        self.tables
            .iter()
            .flatten()
            .zip(TABLES)
            .filter_map(|(it, table)| Some(warnings::of_refusal(table, it.error()?)))
    }

    /// Publishes these warnings and the kernel's refusals, and logs when a rule begins or ends to fail.
    fn report(&self, mut current: Vec<Warning>) {
        current.extend(self.refusals());
        current.dedup();
        let failures = |all: &[Warning]| {
            let is_refusal = |it: &Warning| it.reason == AnnouncementReason::NodeRulesNotApplied.as_str();
            Vec::from_iter(all.iter().filter(|it| is_refusal(it) || observe::is_relay_off(it)).map(|it| &*it.message))
                .join("; ")
        };
        match failures(&current) {
            same if same == failures(self.warnings.borrow().as_deref().unwrap_or_default()) => {}
            none if none.is_empty() => tracing::info!("the node rules are applied again"),
            error => tracing::warn!(error, "cannot apply the node rules; retrying"),
        }
        publish(&self.warnings, Some(current));
    }
}
