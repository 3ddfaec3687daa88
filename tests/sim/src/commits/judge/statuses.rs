//! Check 4: compares `Ready`, the Services' conditions and the history with the clients.

use std::net::Ipv4Addr;

use serde_json::Value;

use super::offers::peers_of;
use super::{Excuse, Symptom, Trial};
use crate::commits::git::{PEERS, POOLS, SERVICES};
use crate::commits::report::{Outcome, ServiceReport};
use crate::commits::shape::{Client, Form, MAX_ROUTERS, Subnet};
use crate::commits::world::network::Connection;

impl Trial<'_> {
    pub(super) fn check_statuses(&mut self) {
        for (name, service) in &self.after.report.services {
            if self.after.serves_anyone(name) {
                self.check_working_service(name, service);
            } else if self.after.clients.filtered.iter().any(|filtered| filtered.service == *name) {
                self.verdict.excuses.insert(Excuse::RouterFilter);
            } else {
                self.check_failing_service(name, service);
            }
        }
        self.check_unready_stack();
        self.check_unready_pools();

        let report = &self.after.report;
        if (matches!(report.outcome, Outcome::Held(_) | Outcome::InvalidStack) || self.fails_for_metallb())
            != report.has_hold_in_history
        {
            let says = if report.has_hold_in_history { "has a lasting" } else { "has no" };
            self.report(
                Symptom::WrongHistory,
                format!("the commit is {}, but the history {says} hold", report.outcome),
            );
        }
    }

    fn check_working_service(&mut self, name: &str, service: &ServiceReport) {
        // `Announced` is False if layer 2 should announce the address too, and fails.
        let is_on_subnet = self.after.clients_of(name).any(|client| matches!(client, Client::On(_)));
        let lacks_layer2 = !is_on_subnet && self.may_be_offered(name, service, &[Client::On(Subnet::Lan)]);
        if !service.is_allocated || service.is_unreachable || !(service.is_announced || lacks_layer2) {
            self.report(Symptom::WrongCondition, format!("a client reaches {name}, but its conditions deny that"));
        } else if service.is_announced && self.after.report.outages.contains(name) {
            self.report(Symptom::WrongHistory, format!("a client reaches {name}, but its outage lasts in the history"));
        }
    }

    fn check_failing_service(&mut self, name: &str, service: &ServiceReport) {
        let report = &self.after.report;
        let seems_to_work = service.is_announced && !service.is_unreachable;
        if seems_to_work && !service.has_caveat {
            self.report(
                Symptom::WrongCondition,
                format!("no client reaches {name}, but its conditions say that it works"),
            );
        } else if seems_to_work && service.addresses.iter().all(|address| self.is_dead(name, *address)) {
            let message = format!("{name} counts as announced on {:?}, which never worked", service.addresses);
            self.report(Symptom::DeadAddress, message);
        }

        let mut had = self.judge.before.clients.working.iter().filter(|connection| connection.service == name);
        let Some(lost) = had.next() else { return };
        // A pool with `advertise: None` gets its traffic without lbstack, which therefore knows of no outage.
        let tree = &self.after.tree;
        let pool = tree.pool_of(lost.address).or(self.judge.applied.pool_of(lost.address));
        let is_silenced = pool.is_some_and(|pool| tree[POOLS][pool]["advertise"] == "None");
        if !seems_to_work && !is_silenced && !report.outages.contains(name) {
            self.report(Symptom::WrongHistory, format!("every client has lost {name}, but the history has no outage"));
        }
        // Check 1 covers the losses that have no dead device as their cause.
        if self.is_cut_off(lost.client) && report.is_ready && !report.is_degraded {
            self.report(
                Symptom::WrongReady,
                format!("every client has lost {name}, but the stack is Ready, and not Degraded"),
            );
        }
    }

    /// Whether no client has ever reached an address that git no longer has, while git has another for the Service.
    fn is_dead(&self, name: &str, address: Ipv4Addr) -> bool {
        let (tree, service) = (&self.after.tree, &self.after.tree[SERVICES][name]);
        let is_open = |(pool_name, pool): (&String, &Value)| {
            let is_meant = service["pool"].as_str().map_or(pool["autoAssign"] != false, |named| named == pool_name);
            is_meant && pool["serviceAllocation"].is_null() && pool["paused"] != true
        };
        self.after.report.outcome == Outcome::Applied
            && !self.judge.ever_worked.contains(&address)
            && tree.pool_of(address).is_none()
            && service["address"].is_null()
            && tree.entries(POOLS).any(is_open)
    }

    fn check_unready_stack(&mut self) {
        let (tree, report) = (&self.after.tree, &self.after.report);
        let is_applied = matches!(report.outcome, Outcome::Applied | Outcome::InvalidObjects(_));
        if report.is_ready
            || !is_applied
            || self.fails_for_metallb()
            || !self.after.clients.is_sound
            || tree["readyPolicy"] == "Strict"
        {
            return;
        }

        // A peer that selects no node has no session that could fail.
        let connected = self.after.clients.with_session.iter().flat_map(|router| peers_of(tree, *router));
        if connected.count() < tree.entries(PEERS).count() {
            return;
        }

        let clients = Vec::from_iter((0..MAX_ROUTERS).map(Client::Behind).chain([Client::On(Subnet::Lan)]));
        let mut services = report.services.iter();
        if services.all(|(name, service)| service.is_announced || !self.may_be_offered(name, service, &clients)) {
            self.report(Symptom::WrongReady, "everything works, but the stack is not Ready".to_owned());
        }
    }

    /// An invalid object of MetalLB's has no conditions, so it fails the stack. Check 3 compares those objects with `plan`.
    fn fails_for_metallb(&self) -> bool {
        let report = &self.after.report;
        self.judge.form == Form::MetalLb && report.is_stalled && matches!(report.outcome, Outcome::InvalidObjects(_))
    }

    /// A pool that serves clients does not become invalid by itself.
    fn check_unready_pools(&mut self) {
        let Outcome::InvalidObjects(invalid) = &self.after.report.outcome else { return };
        let applied = &self.judge.applied;
        for connection in &self.after.clients.working {
            if let Some(pool) = applied.pool_of(connection.address)
                && applied[POOLS][pool] == self.after.tree[POOLS][pool]
                && invalid.contains(&format!("IPAddressPool/{pool}"))
            {
                self.report(
                    Symptom::WrongReady,
                    format!("nobody has edited pool {pool}, which works, but it is not Ready"),
                );
            }
        }
    }

    /// An address that git has removed keeps advertisements that git no longer shows.
    fn may_be_offered(&self, name: &str, service: &ServiceReport, clients: &[Client]) -> bool {
        let is_offered = |&address: &Ipv4Addr, &client: &Client| {
            let connection = Connection { service: name.to_owned(), client, address };
            let mut trees = [&self.after.tree, &self.judge.applied].into_iter();
            trees.any(|tree| self.offer(tree, &connection).is_none_or(|offer| !offer.is_hidden()))
        };
        service.addresses.iter().any(|address| clients.iter().any(|client| is_offered(address, client)))
    }
}
