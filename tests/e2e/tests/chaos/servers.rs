//! Makes the lab's own API server fail together with the nodes that run the control plane.
//!
//! Kubelets, kubectl and Flux use that server. It reaches etcd by Unix sockets, so it would not notice a pulled cable.

use anyhow::{Context, Result, ensure};
use e2e::cluster::control_plane::on_nodes::{ELECTED, api_url};
use e2e::faults::status::{self, Unknown};
use jiff::{SignedDuration, Timestamp};
use nix::sys::signal::Signal;

use super::world::{World, eventually, lock};

/// A leader renews its Lease every 2 s.
const LEASE_AGE: SignedDuration = SignedDuration::from_secs(3);

#[derive(Default)]
pub(super) struct Servers {
    down: u8,
    without_quorum: Option<Unknown>,
}

/// Runs `outage`, which takes a node away and brings it back. It must not call the API server, which is frozen while
/// etcd has no quorum. A running server would back off from etcd, and return up to a minute after the node.
pub(super) fn while_down<T>(world: &World<'_>, name: &str, outage: impl FnOnce() -> Result<T>) -> Result<T> {
    let node = world.lab.node(name)?;
    if !node.has_api_server() {
        return outage();
    }
    count_down_servers(world, 1)?;
    let outcome = outage().and_then(|value| {
        let server = format!("--server={}", api_url(node.host()));
        eventually(&format!("the API server on {name}"), || {
            // The server exits if etcd is late, and nothing on the node restarts it.
            node.start_api_server()?;
            world.lab.kubectl(&[&server, "get", "--raw=/readyz", "--request-timeout=2s"])
        })?;
        Ok(value)
    });
    let has_lost_quorum = lock(&world.servers).without_quorum.is_some();
    let unknown = has_lost_quorum.then(|| status::unknown("no controller manager updates the EndpointSlices"));
    let value = count_down_servers(world, -1).and(outcome)?;
    if unknown.is_some() {
        eventually("a controller manager", || ensure_leaders(world))?;
    }
    Ok(value)
}

fn count_down_servers(world: &World<'_>, change: i8) -> Result<()> {
    let (mut servers, own) = (lock(&world.servers), world.lab.control_plane().api_server());
    servers.down = servers.down.saturating_add_signed(change);
    if 2 * servers.down >= world.size.servers {
        servers.without_quorum = Some(status::unknown("the control plane is down"));
        world.note("the control plane goes down");
        own.pause()?;
    } else if let Some(_unknown) = servers.without_quorum.take() {
        world.note("the control plane is back");
        own.resume()?;
    }
    Ok(())
}

/// Keeps the lab's server from sending a third of its requests to an unplugged member of etcd. The node restarts the
/// member, which serves no client until it has rejoined.
pub(super) fn disconnect_etcd(world: &World<'_>, name: &str) -> Result<()> {
    if world.size.servers > 1 {
        world.lab.signal_on(&*world.lab.node(name)?, "etcd", Signal::SIGKILL)?;
    }
    Ok(())
}

/// Checks that a controller manager and a scheduler lead. Otherwise an evicted pod would stay in its EndpointSlices.
pub(super) fn ensure_leaders(world: &World<'_>) -> Result<()> {
    for program in ELECTED {
        ensure!(has_leader(world, program)?, "no {program} has renewed its Lease");
    }
    Ok(())
}

/// Without servers among the nodes, the lab runs one of each program, which needs no election.
pub(super) fn has_leader(world: &World<'_>, program: &str) -> Result<bool> {
    if world.size.servers == 0 {
        return Ok(true);
    }

    let lease = world.lab.get_json(&["lease", "-n", "kube-system", program])?;
    let renewed: Timestamp = lease["spec"]["renewTime"].as_str().context("the Lease has no holder")?.parse()?;
    Ok(Timestamp::now().duration_since(renewed) <= LEASE_AGE)
}
