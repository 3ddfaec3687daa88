//! The operator without a stack, as a process outside the cluster with the administrator's kubeconfig. It allocates
//! from directly created pools and releases its Lease quickly on SIGTERM.

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use crds::names::object::OPERATOR_LEASE;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, definitions, workload};
use e2e::system::process::Process;
use e2e::system::tools::repository;
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::operator_in_an_empty_cluster_names_the_missing_namespace_and_crd", empty_cluster),
    ("long::direct_pools_serve_their_class_without_a_stack_and_sigterm_releases_the_lease", direct_pools),
];

/// The operator's namespace.
const OPERATOR_NAMESPACE: &str = "standalone";
/// The load balancer class that the operator serves.
const CLASS: &str = "example.org/standalone";
/// The only CRD that the user applies. The operator creates the others.
const CRD: &str = "kustomize/base/loadbalancerstacks.lbstack.dev.yaml";
/// Outside the lab's segment, because nothing is announced without a stack.
const POOL: &str = "198.51.100.0/29";
/// Ten times the promised 2 s, to allow for a busy machine.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long the test checks that a Service of another class stays untouched.
const OBSERVATION: Duration = Duration::from_secs(2);

fn empty_cluster(lab: &Lab) -> Result<()> {
    begin(lab)?;
    let without_namespace = operator(lab, "no-namespace")?;
    without_namespace.expect_end();
    let ended = without_namespace.wait(DEFAULT_TIMEOUT).context("the operator keeps running without a namespace")?;
    ensure!(!ended.success(), "it ended with {ended}");
    has_logged(&without_namespace, "kubectl create namespace standalone")?;

    lab.apply(&workload::namespace(OPERATOR_NAMESPACE).to_string())?;
    let waiting = operator(lab, "waiting")?;
    until("the operator to log the missing CRD", DEFAULT_TIMEOUT, || has_logged(&waiting, CRD))?;
    exits_quickly(lab, &waiting)?;
    Ok(())
}

fn direct_pools(lab: &Lab) -> Result<()> {
    begin(lab)?;
    let crd = repository().join(CRD);
    lab.kubectl(&["apply", "--server-side", "-f", crd.to_str().context("the path of the CRD")?])?;
    lab.apply(&workload::namespace(OPERATOR_NAMESPACE).to_string())?;
    serves_its_class(lab)?;
    // Deleting this CRD removes everything that the operator created.
    definitions::delete(lab, "loadbalancerstacks.lbstack.dev")?;
    lab.remove_namespace(OPERATOR_NAMESPACE)?;
    definitions::wait_ours_gone(lab)?;
    nothing_is_installed(lab)
}

fn serves_its_class(lab: &Lab) -> Result<()> {
    let first = operator(lab, "first")?;
    until("the operator to create its CRDs", DEFAULT_TIMEOUT, || {
        lab.kubectl(&["wait", "crd/ipaddresspools.lbstack.dev", "--for=condition=Established", "--timeout=5s"])
    })?;
    lab.apply(&pool().to_string())?;
    lab.apply(&service("ours", Some(CLASS)).to_string())?;
    lab.apply(&service("classless", None).to_string())?;
    let address = wait_address(lab, "ours")?;
    ensure!(address == "198.51.100.0", "expected the pool's lowest address, got {address}");
    std::thread::sleep(OBSERVATION);
    let classless = lab.get_json(&["service", "-n", OPERATOR_NAMESPACE, "classless"])?;
    let conditions = &classless["status"]["conditions"];
    ensure!(conditions.is_null() && addresses(lab, "classless")?.is_empty(), "{}", classless["status"]);
    ensure!(holder(lab)?.starts_with(&host_name()?), "its Lease is held by {}", holder(lab)?);

    // A second operator waits, and becomes leader as soon as the first exits.
    let second = operator(lab, "second")?;
    until("the second one to wait", DEFAULT_TIMEOUT, || has_logged(&second, "waiting to lead"))?;
    ensure!(!leads(&second)?, "both operators are leaders");
    let signaled = Instant::now();
    exits_quickly(lab, &first)?;
    until("the second one to lead", DEFAULT_TIMEOUT, || {
        ensure!(leads(&second)?, "it does not yet");
        Ok(())
    })?;
    lab.apply(&service("next", Some(CLASS)).to_string())?;
    let next = wait_address(lab, "next")?;
    let took = signaled.elapsed();
    lab.log(format_args!("SIGTERM to the next allocation: {} ms", took.as_millis()));
    // Otherwise the second operator would have waited for the Lease to expire.
    has_logged(&first, "released the lease")?;
    ensure!(next == "198.51.100.1" && addresses(lab, "ours")? == [address], "it is {next}");

    // With no other candidate, the released Lease stays without a holder.
    exits_quickly(lab, &second)?;
    let holder = holder(lab)?;
    ensure!(holder.is_empty(), "the Lease is still held by {holder}");
    lab.kubectl(&["delete", "service", "-n", OPERATOR_NAMESPACE, "ours", "classless", "next"]).map(drop)
}

fn addresses(lab: &Lab, service: &str) -> Result<Vec<String>> {
    let service = lab.get_json(&["service", "-n", OPERATOR_NAMESPACE, service])?;
    let ingress = service["status"]["loadBalancer"]["ingress"].as_array().cloned().unwrap_or_default();
    Ok(ingress.iter().filter_map(|entry| entry["ip"].as_str()).map(str::to_owned).collect())
}

fn wait_address(lab: &Lab, service: &str) -> Result<String> {
    until(&format!("an address of Service {service}"), DEFAULT_TIMEOUT, || {
        addresses(lab, service)?.into_iter().next().context("it has none")
    })
}

/// Sends SIGTERM and checks that the operator exits with 0 within [`EXIT_TIMEOUT`].
fn exits_quickly(lab: &Lab, operator: &Process) -> Result<()> {
    operator.expect_end();
    let signaled = Instant::now();
    operator.signal(Signal::SIGTERM)?;
    let ended = operator.wait(DEFAULT_TIMEOUT).context("the operator did not exit")?;
    let took = signaled.elapsed();
    lab.log(format_args!("{} ended after {} ms", operator.name(), took.as_millis()));
    ensure!(ended.success() && took < EXIT_TIMEOUT, "it ended with {ended} after {took:?}");
    Ok(())
}

/// Starts the locally built operator as a process with the administrator's kubeconfig.
fn operator(lab: &Lab, name: &str) -> Result<Process> {
    let binary = binary()?;
    let mut command: Command = lab.command(binary.to_str().context("the path of the binary")?);
    command.arg("operator").args(["--listen", "127.0.0.1:0", "--log-format", "human", "--load-balancer-class", CLASS]);
    command.env("POD_NAMESPACE", OPERATOR_NAMESPACE).env_remove("POD_NAME");
    lab.spawn(&format!("operator-{name}"), &mut command)
}

/// The binary that `make debug-image` builds.
pub(crate) fn binary() -> Result<PathBuf> {
    let binary = repository().join("target/debug/lbstack");
    ensure!(binary.is_file(), "{} is missing: run `make debug-image` first", binary.display());
    Ok(binary)
}

fn has_logged(operator: &Process, words: &str) -> Result<()> {
    let log = std::fs::read_to_string(operator.log()).context("its log")?;
    ensure!(log.contains(words), "the log does not contain {words:?}: {log}");
    Ok(())
}

/// Whether the operator has logged that it is the leader.
fn leads(operator: &Process) -> Result<bool> {
    let log = std::fs::read_to_string(operator.log()).context("its log")?;
    Ok(log.lines().any(|line| line.ends_with(" leading")))
}

fn holder(lab: &Lab) -> Result<String> {
    lab.kubectl(&["get", "lease", "-n", OPERATOR_NAMESPACE, OPERATOR_LEASE, "-o", "jsonpath={.spec.holderIdentity}"])
}

fn host_name() -> Result<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").context("the machine's name")?;
    Ok(name.trim().to_owned())
}

/// Removes the leftovers of a failed test and checks that lbstack is not installed.
fn begin(lab: &Lab) -> Result<()> {
    lab.remove_namespace(OPERATOR_NAMESPACE)?;
    nothing_is_installed(lab)
}

fn nothing_is_installed(lab: &Lab) -> Result<()> {
    let definitions = lab.kubectl(&["get", "crd", "-o", "name"])?;
    let ours: Vec<_> = definitions.lines().filter(|name| name.ends_with(".lbstack.dev")).collect();
    let namespace = lab.kubectl(&["get", "namespace", NAMESPACE, "--ignore-not-found", "-o", "name"])?;
    ensure!(ours.is_empty() && namespace.trim().is_empty(), "this needs an empty cluster: {ours:?} {namespace}");
    Ok(())
}

fn pool() -> Value {
    json!({
        "apiVersion": "lbstack.dev/v1alpha1",
        "kind": "IPAddressPool",
        "metadata": {"name": "standalone", "namespace": OPERATOR_NAMESPACE},
        "spec": {"addresses": [POOL]},
    })
}

fn service(name: &str, class: Option<&str>) -> Value {
    let mut service = workload::service(OPERATOR_NAMESPACE, name);
    if let Some(class) = class {
        service["spec"]["loadBalancerClass"] = json!(class);
    }
    service
}
