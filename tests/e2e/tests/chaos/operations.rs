//! Carries out an operation as the manual describes it. Only an overload may fail a new connection.

use std::collections::BTreeSet;
use std::thread::sleep;

use anyhow::{Result, ensure};
use e2e::cluster::node::NodeOptions;
use e2e::faults::{overload, status};
use e2e::platform::NAMESPACE;
use nix::sys::signal::Signal;
use steps::{OVERLOAD_LENGTH, Operation, Place};

use super::world::{APP, OPERATORS, SINGLE, World, eventually, lock};
use super::{commits, servers};

pub(super) fn run(world: &World<'_>, operation: Operation) -> Result<()> {
    match operation {
        Operation::Drain(place) => while_drained(world, &world.node(place), |_| Ok(())),
        Operation::Reboot(place) => while_drained(world, &world.node(place), |node| {
            shut_down(world, node)?;
            servers::while_down(world, node, || world.lab.node(node)?.power_off().and_then(|()| boot(world, node)))?;
            wait_ready(world, node)
        }),
        Operation::Cordon(place) => {
            world.kubectl(&format!("cordon {}", world.node(place)))?;
            wait_withdrawn(world, &world.node(place))
        }
        Operation::Uncordon(place) => world.kubectl(&format!("uncordon {}", world.node(place))),
        Operation::NewNode(place) => replace(world, place),
        Operation::RollSpeakers => roll_out(world, NAMESPACE, "daemonset/lbstack-speaker"),
        Operation::RollOperator => roll_out(world, NAMESPACE, "deployment/lbstack-operator"),
        Operation::RollApplication => roll_out(world, APP, &format!("deployment/{APP}")),
        Operation::Overload(place) => overload_pod(world, &world.node(place)),
        Operation::Commit(edit) => commits::correct(world, edit),
        Operation::Mistake(edit) => commits::mistaken(world, edit),
    }
}

fn overload_pod(world: &World<'_>, node: &str) -> Result<()> {
    let pods = world.pods(&format!("app={APP}"))?;
    let Some((pod, _)) = pods.iter().find(|(_, pod_node)| *pod_node == node) else { return Ok(()) };

    let _unknown = status::unknown("a pod is stopped");
    world.note(format_args!("the pod on node {node} is overloaded"));
    overload::during(world.lab, (APP, pod), || sleep(OVERLOAD_LENGTH))
}

/// A drain on two nodes leaves both operators on one, until the leader evicts the other.
pub(super) fn wait_spread_operators(world: &World<'_>, operation: Option<Operation>) -> Result<()> {
    if !matches!(operation, Some(Operation::Drain(_) | Operation::Reboot(_) | Operation::Uncordon(_))) {
        return Ok(());
    }
    eventually("the operators to spread", || {
        let nodes = BTreeSet::from_iter(world.pods(OPERATORS)?.into_values());
        ensure!(nodes.len() > 1, "they run on {nodes:?}");
        Ok(())
    })
}

fn roll_out(world: &World<'_>, namespace: &str, workload: &str) -> Result<()> {
    world.kubectl(&format!("rollout restart -n {namespace} {workload}"))?;
    world.kubectl(&format!("rollout status -n {namespace} {workload} --timeout=60s"))
}

fn while_drained(world: &World<'_>, node: &str, work: impl FnOnce(&str) -> Result<()>) -> Result<()> {
    drain(world, node)?;
    work(node)?;
    world.kubectl(&format!("uncordon {node}"))
}

fn drain(world: &World<'_>, node: &str) -> Result<()> {
    eventually("the control plane", || servers::ensure_leaders(world))?;
    world.kubectl(&format!("drain {node} --ignore-daemonsets --timeout=60s"))?;
    wait_withdrawn(world, node)
}

/// The single pod keeps its layer-2 addresses on its node until it is evicted.
fn wait_withdrawn(world: &World<'_>, node: &str) -> Result<()> {
    let has_single_pod = world.pods(&format!("app={SINGLE}"))?.values().any(|pod_node| pod_node == node);
    let kept = world.targets.iter().filter(|target| has_single_pod && target.is_single && !target.is_routed);
    let kept = BTreeSet::from_iter(kept.map(|target| target.address)).len();
    eventually(&format!("node {node} to withdraw"), || {
        let status = &world.lab.get_json(&["speaker", "-n", NAMESPACE, node])?["status"];
        ensure!(
            (0..=kept).any(|count| status["announcingCount"] == count) && status["bgp"]["announcingCount"] == 0,
            "it has {status}"
        );
        Ok(())
    })
}

/// Ends the speaker as systemd does, without the API server. No other `lbstack` runs in the node's network namespace.
fn shut_down(world: &World<'_>, name: &str) -> Result<()> {
    let (lab, node) = (world.lab, world.lab.node(name)?);
    world.note(format_args!("node {name} shuts down"));
    // A node that shuts down restarts no container.
    lab.signal_on(&node, "kubelet", Signal::SIGSTOP)?;
    lab.signal_on(&node, "lbstack", Signal::SIGTERM)?;
    eventually("the speaker to exit", || {
        ensure!(lab.signal_on(&node, "lbstack", Signal::SIGCONT).is_err(), "it runs");
        Ok(())
    })
}

pub(super) fn boot(world: &World<'_>, node: &str) -> Result<()> {
    world.lab.node(node)?.power_on()?;
    world.note(format_args!("node {node} boots"));
    Ok(())
}

pub(super) fn wait_ready(world: &World<'_>, node: &str) -> Result<()> {
    // Without its service proxy, a speaker cannot replace the status from before the boot.
    let _unknown = world.variant.has_cilium.then(|| e2e::faults::status::unknown("Cilium starts"));
    eventually("the node to be Ready", || world.lab.wait_node(node, true, e2e::wait::DEFAULT_TIMEOUT))?;
    world.lab.wait_cilium(node)
}

fn replace(world: &World<'_>, place: Place) -> Result<()> {
    let old = world.node(place);
    ensure!(
        !world.lab.node(&old)?.has_api_server(),
        "new-node:{place}: the lab cannot replace a server; name a worker"
    );
    let new = char::from(lock(&world.nodes).iter().flat_map(|name| name.bytes()).fold(0, u8::max) + 1).to_string();
    world.note(format_args!("node {new} joins"));
    // A long outage of the control plane outlasts the lab's own wait for a node that it has started.
    world.lab.add_node(&NodeOptions::worker(&new)).or_else(|error| world.lab.node(&new).map_err(|_| error))?;
    wait_ready(world, &new)?;
    status::changed(format!("node {new} joined"));
    eventually("the new speaker", || world.platform.speaker_pod(&new))?;
    drain(world, &old)?;
    shut_down(world, &old)?;
    eventually("the old Node's deletion", || world.lab.remove_node(&old))?;
    lock(&world.nodes).iter_mut().filter(|name| **name == old).for_each(|name| name.clone_from(&new));
    // The garbage collector would take a minute.
    world.kubectl(&format!("delete pods -n {NAMESPACE} --field-selector=spec.nodeName={old} --force"))
}
