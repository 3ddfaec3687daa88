//! A host's firewall is reloaded, is turned on, or drops what it should forward.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use e2e::kubeadm::Machine;
use e2e::network::POD_RANGES;
use steps::limits::{CATCH_UP, take_out};

use super::admin::Admin;
use super::clients::during;
use super::services::{ALL_KINDS, HOST_NETWORK, LOCAL, Service};

const LIMIT: Duration = take_out(3);
const BLOCKS_FORWARDING: &str = "the host's firewall blocks forwarded packets";

/// Debian's /etc/nftables.conf begins with `flush ruleset`.
pub(super) fn nftables_restarts(admin: &Admin<'_>) -> Result<()> {
    let [_, b, _] = &admin.cluster.machines;
    let moved = addresses_leave(admin, &[LOCAL], b, "systemctl restart nftables", "kube-proxy's rules are gone");
    admin.shell.run("kubectl delete pods -n kube-system -l k8s-app=kube-proxy --field-selector spec.nodeName=b")?;
    moved
}

/// The API server's address still answers through the server.
pub(super) fn server_stops_forwarding(admin: &Admin<'_>) -> Result<()> {
    stop_forwarding(admin, &[LOCAL], &admin.cluster.machines[0])
}

pub(super) fn node_with_a_host_network_pod_stops_forwarding(admin: &Admin<'_>) -> Result<()> {
    stop_forwarding(admin, &[LOCAL, HOST_NETWORK], &admin.cluster.machines[2])
}

fn stop_forwarding(admin: &Admin<'_>, services: &[Service], machine: &Machine) -> Result<()> {
    let fault = "nft 'table inet admin { chain forward { type filter hook forward priority 0; policy drop; }; }'";
    let moved = addresses_leave(admin, services, machine, fault, BLOCKS_FORWARDING);
    let repaired = machine.run("nft delete table inet admin");
    moved.and(repaired).map(drop)
}

fn addresses_leave(admin: &Admin<'_>, services: &[Service], owner: &Machine, fault: &str, cause: &str) -> Result<()> {
    let targets = admin.serve(services, owner)?;
    during(
        admin.lab,
        &targets,
        |_| LIMIT,
        || {
            let end = Instant::now() + LIMIT + CATCH_UP;
            owner.run(fault)?;
            admin.wait_why(LOCAL.name, cause)?;
            sleep(end.saturating_duration_since(Instant::now()));
            Ok(())
        },
    )
}

pub(super) fn ufw_is_enabled(admin: &Admin<'_>) -> Result<()> {
    let machines = &admin.cluster.machines;
    let everywhere = |script: &str| machines.iter().try_for_each(|machine| machine.run(script).map(drop));
    let [lines, _firewalld] = admin.manual("docs/operate/security.md", "## Ports")?;
    let (routes, ports): (Vec<_>, Vec<_>) = lines.lines().partition(|line| line.starts_with("ufw route"));
    admin.serve(ALL_KINDS, &machines[1])?;

    // kubeadm's own manual opens these two ports.
    everywhere(&format!("ufw allow 6443,10250/tcp\n{}", ports.join("\n")))?;
    everywhere("ufw --force enable")?;
    let named = admin.wait_why(LOCAL.name, BLOCKS_FORWARDING);

    // ufw stays on for the later scenarios.
    for range in POD_RANGES {
        everywhere(&routes.join("\n").replace(POD_RANGES[0], range))?;
    }
    admin.serve(ALL_KINDS, &machines[2]).and(named).map(drop)
}
