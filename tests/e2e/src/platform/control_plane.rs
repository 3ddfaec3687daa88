//! Cuts the power of the node that leads etcd, the controller managers, the schedulers and the operators, and that owns
//! a Service's address. A test and a benchmark share this.

use std::thread::{scope, sleep};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::json;

use super::death::{DeathProbes, Failed};
use super::served::{NAMESPACE as SHOP, Served};
use super::service::ANNOUNCED;
use super::{DEFAULT_TIMEOUT, NAMESPACE, Platform, spec, workload};
use crate::observers::watches;
use crate::wait::until;

/// How long the client connects before the cut.
const BEFORE: Duration = Duration::from_secs(3);
/// When the new Service is created. etcd loses writes until it has elected another leader.
const CREATE_AFTER: Duration = Duration::from_secs(3);
const NEW_SERVICE: &str = "after-the-cut";

/// What a power cut has cost. Each time runs from the cut.
#[derive(Debug)]
pub struct Cost {
    /// The connections that failed, of 100 a second.
    pub failed: Failed,
    /// Whether the dead pod's endpoint stopped being ready before another controller manager led.
    pub was_endpoint_marked: bool,
    /// Until the survivors had resumed all watches that the dead node served.
    pub watches: Duration,
    /// Until the stack's conditions named the node.
    pub named: Duration,
    /// Until a Service that was created after the cut was `Announced`.
    pub announced: Duration,
}

impl Platform<'_> {
    /// Turns `fastFailover.pods` and `nodeRules` on.
    ///
    /// # Errors
    /// The stack does not become Ready with them.
    pub fn prepare_for_power_cuts(&self) -> Result<()> {
        self.permit_marking(true)?;
        self.permit_node_rules(true)?;
        self.replace_spec(&json!({"pools": [spec::usual_pool()], "fastFailover": {"pods": true}, "nodeRules": true}))?;
        self.wait_node_rules(true)
    }

    /// Makes the owner of the shared Service's address lead everything, cuts its power, and repairs the lab.
    ///
    /// # Errors
    /// The cluster does not recover.
    pub fn cut_power_of_all_leaders(&self) -> Result<Cost> {
        let (lab, served) = (self.lab, Served::shared(self)?);
        let node = &served.wait_owner()?;
        // After an earlier cut, all connections would still lead to the survivors' servers.
        self.roll_out_speakers()?;
        self.replace_leader()?;
        self.replace_leader()?;
        self.move_leader_to(node)?;
        lab.move_leaders_to(node)?;
        self.wait_marking_possible()?;
        served.wait_owner_is(node, DEFAULT_TIMEOUT)?;
        let probes = DeathProbes::start(self, node)?;
        sleep(BEFORE);
        ensure!(self.is_endpoint_ready(node)?, "{node} has no ready pod");
        let cut = Timestamp::now();
        let elapsed = || cut.duration_until(Timestamp::now()).unsigned_abs();
        lab.node(node)?.power_off()?;
        sleep(CREATE_AFTER);
        let (was_endpoint_marked, named, announced) = scope(|scope| {
            let announced = scope.spawn(|| self.announce_new_service().map(|()| elapsed()));
            let named = scope.spawn(|| self.wait_degraded(&[&format!("NodeDown on node {node}")]).map(|()| elapsed()));
            let was_marked = until("the dead pod to leave its Service", DEFAULT_TIMEOUT, || {
                ensure!(!self.is_endpoint_ready(node)?, "its endpoint is ready");
                Ok(lab.leader_of("kube-controller-manager")? == *node)
            });
            let [named, announced] = [named, announced].map(|it| it.join().map_err(|_| anyhow!("a wait panicked")));
            anyhow::Ok((was_marked?, named??, announced??))
        })?;
        let failed = probes.stop()?;
        served.answers()?;
        let watches = watches::resumed_after(lab, node, cut)?;
        let cost = Cost { failed, was_endpoint_marked, watches, named, announced };
        lab.log(format_args!("the power cut of {node}: {cost:?}"));
        self.delete_service(SHOP, NEW_SERVICE)?;
        lab.repair().map(|()| cost)
    }

    /// Ends the operator's leader until one runs on `node`. A taint keeps new pods off the other nodes meanwhile.
    fn move_leader_to(&self, node: &str) -> Result<()> {
        let others = format!("kubernetes.io/hostname!={node}");
        let taint = |taint: &str| self.lab.kubectl(&["taint", "nodes", "-l", &others, taint]);
        loop {
            let leader = self.wait_leader()?;
            let on_node = ["-l", "lbstack.dev/component=operator", &format!("--field-selector=spec.nodeName={node}")];
            let pods = self.lab.kubectl(&[&["get", "pods", "-n", NAMESPACE, "-o", "name"], &on_node[..]].concat())?;
            ensure!(pods.lines().count() < 2, "both replicas of the operator run on {node}");
            if pods.contains(&leader.pod) {
                return Ok(());
            }
            pods.is_empty().then(|| taint("lab:PreferNoSchedule")).transpose()?;
            self.replace_leader()?;
            pods.is_empty().then(|| taint("lab-")).transpose()?;
        }
    }

    fn replace_leader(&self) -> Result<()> {
        let leader = self.end_leader(Signal::SIGTERM)?.leader;
        self.wait_successor(&leader)?;
        self.lab.kubectl(&["wait", "--for=delete", "pod", "-n", NAMESPACE, &leader.pod])?;
        self.wait_operators()
    }

    fn is_endpoint_ready(&self, node: &str) -> Result<bool> {
        let slices = self.lab.get_json(&["endpointslices", "-n", SHOP, "-l", "kubernetes.io/service-name=web"])?;
        let endpoints = slices["items"][0]["endpoints"].as_array().context("the Service has no endpoints")?;
        Ok(endpoints.iter().any(|endpoint| endpoint["nodeName"] == node && endpoint["conditions"]["ready"] == true))
    }

    fn announce_new_service(&self) -> Result<()> {
        let mut service = workload::service(SHOP, "web");
        service["metadata"]["name"] = json!(NEW_SERVICE);
        self.lab.apply(&service.to_string())?;
        until("the new Service to be Announced", DEFAULT_TIMEOUT, || {
            let (status, _, message) = self.service_condition(SHOP, NEW_SERVICE, ANNOUNCED)?;
            ensure!(status == "True", "{message}");
            Ok(())
        })
    }
}
