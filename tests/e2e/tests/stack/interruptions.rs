//! Crash recovery: the operator is killed between any two writes, and the work still completes.
//!
//! A proxy between the operator and the API server passes a set number of writes and then hangs. A gap is the point
//! between two writes. The installation test kills each operator after one write. The change test starts a new change
//! for each gap. `operator/core/tests/operator/stack.rs` covers more orders and failures in memory.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::cluster::kubeconfig;
use e2e::faults::api_proxy::{Fault, FaultProxy, ProxiedRequest, is_write};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network;
use e2e::platform::canary::Canary;
use e2e::platform::served::Served;
use e2e::platform::spec::{usual, usual_pool};
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, STACK, definitions};
use e2e::system::process::Process;
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use crate::stack::stackless::binary;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::installation_completes_when_each_operator_is_killed_after_one_write", interrupted_installation),
    ("long::next_operator_completes_a_change_interrupted_between_any_two_writes", interrupted_change),
];

/// Upper bound on the number of writes in one change.
const GAPS: usize = 12;

/// Matches the stack controller's writes: the stack's children and its status.
fn is_stack_write(request: &ProxiedRequest) -> bool {
    let parts = [
        "ipaddresspools",
        "l2advertisements",
        "loadbalancerstacks",
        "configmaps",
        "daemonsets",
        "/services/lbstack-speakers",
    ];
    is_write(request) && parts.iter().any(|part| request.path.contains(part))
}

/// Upper bound on the writes of an installation: each CRD, the Secret, pool, configuration, Service and DaemonSet.
const MAX_OPERATORS: usize = 20;

/// Matches the writes of an installation. Excludes status, or each operator would spend its only write on it.
fn is_install_write(request: &ProxiedRequest) -> bool {
    let parts = [
        "customresourcedefinitions",
        "secrets",
        "ipaddresspools",
        "l2advertisements",
        "configmaps",
        "daemonsets",
        "/services/lbstack-speakers",
    ];
    is_write(request) && !request.path.contains("/status") && parts.iter().any(|part| request.path.contains(part))
}

fn interrupted_installation(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    let served = Served::shared(&platform)?;
    let digest = platform.active_configuration()?.digest;
    let mut proxied = Proxied::start(&platform)?;
    uninstall(&proxied)?;
    lab.apply(STACK)?;
    let mut killed = 0;
    while proxied.stops_at_a_gap()? {
        killed += 1;
        ensure!(killed < MAX_OPERATORS, "{killed} operators were not enough: {:?}", proxied.proxy.requests().last());
        proxied.replace_operator(|proxy| proxy.after(1, Fault::Hang, is_install_write))?;
    }
    lab.log(format_args!("{killed} operators were killed"));
    ensure!(killed > 10, "only {killed} operators were killed, but each CRD and each child needs a write");
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    ensure!(platform.active_configuration()?.digest == digest, "the active configuration has changed");
    proxied.stop()?;
    served.ensure_addresses_unchanged()?;
    served.answers()?;
    // Hand the stack back to Flux.
    platform.gitops()?.flux().reconcile(KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

/// Deletes the stack and its children, and blocks the operator from recreating them.
fn uninstall(proxied: &Proxied<'_>) -> Result<()> {
    let lab = proxied.platform.lab;
    lab.kubectl(&["delete", "-n", NAMESPACE, "lbs/lbstack", "daemonset/lbstack-speaker", "--wait=true"])?;
    until("the stack's children to be removed", DEFAULT_TIMEOUT, || {
        let left = ["configmap/lbstack-configuration", "secret/lbstack-membership", "daemonset/lbstack-speaker"];
        let left = lab.kubectl(&[&["get", "-n", NAMESPACE, "-o", "name", "--ignore-not-found"], &left[..]].concat())?;
        ensure!(left.trim().is_empty(), "still there: {left}");
        Ok(())
    })?;
    proxied.proxy.after(0, Fault::Hang, is_install_write);
    definitions::delete_ours(lab, |name| !name.starts_with("loadbalancerstacks."))
}

fn interrupted_change(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let canary = Canary::start(&platform, "gaps")?;
    let mut proxied = Proxied::start(&platform)?;
    let mut gaps_tested = 0;
    for gap in 0..GAPS {
        let spec = change(gap);
        proxied.proxy.after(gap, Fault::Hang, is_stack_write);
        platform.replace_spec(&spec)?;
        if !proxied.stops_at_a_gap()? {
            // The change completed with fewer writes, so every gap has been tested.
            break;
        }
        gaps_tested = gap + 1;
        proxied.replace_operator(FaultProxy::clear)?;
        let stack =
            platform.wait_settled(DEFAULT_TIMEOUT).with_context(|| format!("killed before write {}", gap + 1))?;
        let pools: Vec<_> =
            stack["status"]["pools"].as_array().into_iter().flatten().map(|pool| &pool["name"]).collect();
        ensure!(pools == [&json!("production"), &json!(extra(gap))], "gap {gap}: {pools:?}");
        let made =
            lab.kubectl(&["get", "ipaddresspools", "-n", NAMESPACE, "-o", "jsonpath={.items[*].metadata.name}"])?;
        ensure!(made == format!("production {}", extra(gap)), "gap {gap}: {made}");
    }
    ensure!(
        (4..GAPS).contains(&gaps_tested),
        "{gaps_tested} gaps: a change has a pool, a configuration, a removal and a status"
    );
    lab.log(format_args!("{gaps_tested} gaps"));
    proxied.stop()?;
    platform.restore()?;
    canary.ensure_undisturbed()
}

/// Uses a different pool for each gap, so each change creates a pool, updates the configuration and removes a pool.
fn change(gap: usize) -> Value {
    let pool = json!({"name": extra(gap), "addresses": [format!("192.168.33.{}", 240 + gap % 8)]});
    let mut spec = usual();
    spec["pools"] = json!([usual_pool(), pool]);
    spec
}

fn extra(gap: usize) -> String {
    format!("x{gap}")
}

/// An operator that reaches the API server through a proxy.
///
/// It runs as a process outside the cluster with the pods' service account, while the Deployment is scaled to zero.
/// Starting a pod for each short run would take longer than the run.
struct Proxied<'p> {
    platform: &'p Platform<'p>,
    proxy: FaultProxy,
    operator: Process,
}

/// A pod that never runs. The operator reads the speakers' image from it.
const POD: &str = "lbstack-operator-outside";

impl<'p> Proxied<'p> {
    fn start(platform: &'p Platform<'p>) -> Result<Self> {
        let lab = platform.lab;
        let address = (network::api_address(), 0).into();
        let proxy = FaultProxy::start(address, &lab.site().authority, &network::api_url())?;
        let mut pod = lab.get_json(&["deployment", "-n", NAMESPACE, "lbstack-operator"])?["spec"]["template"].take();
        pod["apiVersion"] = json!("v1");
        pod["kind"] = json!("Pod");
        pod["metadata"] = json!({"name": POD, "namespace": NAMESPACE});
        pod["spec"]["schedulingGates"] = json!([{"name": "lab/never"}]);
        lab.apply(&pod.to_string())?;
        scale(lab, 0)?;
        let operator = start_operator(lab, &proxy)?;
        Ok(Self { platform, proxy, operator })
    }

    /// Waits until the proxy blocks a write (`true`) or the stack settles (`false`).
    fn stops_at_a_gap(&self) -> Result<bool> {
        until("the operator to stop at a gap, or the stack to settle", DEFAULT_TIMEOUT, || {
            if self.proxy.faults() > 0 {
                return Ok(true);
            }
            self.platform.wait_settled(Duration::ZERO).map(|_| false)
        })
    }

    /// Kills the operator, configures the proxy with `first`, and starts the next operator.
    fn replace_operator(&mut self, first: impl FnOnce(&FaultProxy)) -> Result<()> {
        let lab = self.platform.lab;
        self.operator.expect_end();
        self.operator.signal(Signal::SIGKILL)?;
        self.operator.wait(DEFAULT_TIMEOUT).context("the operator is still running")?;
        first(&self.proxy);
        // Skip the wait for the Lease to expire. Other tests cover it.
        lab.kubectl(&["delete", "lease", "-n", NAMESPACE, "lbstack-operator", "--ignore-not-found"])?;
        self.operator = start_operator(lab, &self.proxy)?;
        Ok(())
    }

    /// Restores the two regular replicas.
    fn stop(self) -> Result<()> {
        let platform = self.platform;
        drop(self);
        let deployment = ["rollout", "status", "-n", NAMESPACE, "deployment/lbstack-operator", "--timeout=60s"];
        platform.lab.kubectl(&deployment)?;
        platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
    }

    fn end(&self) -> Result<()> {
        let lab = self.platform.lab;
        self.proxy.clear();
        self.operator.expect_end();
        self.operator.signal(Signal::SIGTERM)?;
        self.operator.wait(DEFAULT_TIMEOUT).context("the operator did not exit")?;
        lab.kubectl(&["delete", "pod", "-n", NAMESPACE, POD, "--ignore-not-found"])?;
        scale(lab, 2)
    }
}

impl Drop for Proxied<'_> {
    /// A cluster without an operator would fail every test that follows.
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            self.platform.lab.log(format_args!("the cluster is left without an operator: {error:#}"));
        }
    }
}

/// Starts an operator and waits until it is the leader.
fn start_operator(lab: &Lab, proxy: &FaultProxy) -> Result<Process> {
    let token = lab.kubectl(&["create", "token", "-n", NAMESPACE, "lbstack-operator"])?;
    let file = lab.site().directory.join("kubeconfig/proxied-operator");
    kubeconfig::write_token(
        &file,
        &format!("https://{}", proxy.address()),
        lab.site().authority.certificate(),
        token.trim(),
    )?;
    let binary = binary()?;
    let mut command = lab.command(binary.to_str().context("the path of the binary")?);
    command.arg("operator").args(["--listen", "127.0.0.1:0", "--log-format", "human", "--adoption-seconds", "1"]);
    command.env("KUBECONFIG", file).env("POD_NAMESPACE", NAMESPACE).env("POD_NAME", POD);
    let operator = lab.spawn("operator-proxied", &mut command)?;
    until("the operator to become leader", DEFAULT_TIMEOUT, || {
        let lease = lab.get_json(&["lease", "-n", NAMESPACE, "lbstack-operator"])?;
        ensure!(
            lease["spec"]["holderIdentity"].as_str().is_some_and(|holder| holder.starts_with(POD)),
            "{}",
            lease["spec"]
        );
        Ok(())
    })?;
    Ok(operator)
}

/// Scales the operator's Deployment. For zero replicas, waits until the last pod is gone.
fn scale(lab: &Lab, replicas: u32) -> Result<()> {
    lab.kubectl(&["scale", "-n", NAMESPACE, "deployment/lbstack-operator", &format!("--replicas={replicas}")])?;
    if replicas > 0 {
        return Ok(());
    }
    let pods = ["pod", "-n", NAMESPACE, "-l", "lbstack.dev/component=operator", "--timeout=60s"];
    lab.kubectl(&[&["wait", "--for=delete"], &pods[..]].concat()).map(drop)
}
