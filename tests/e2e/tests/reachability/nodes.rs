//! Faults of a node. No check in the product looks for most of them.
//!
//! The stack has no profile, so the probes only report. `fitness/paths.rs` tests the take-out.

use std::time::Instant;

use anyhow::{Result, ensure};
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::served::probes::url;
use e2e::platform::served::{NAMESPACE, Served};
use e2e::platform::service::{ANNOUNCED, REACHABLE};
use e2e::platform::{DEFAULT_TIMEOUT, Platform, spec, workload};
use e2e::wait::until;
use nix::sys::signal::Signal;
use serde_json::json;

use super::cluster::{BOUND, ensure_all, service};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::three_unforeseen_faults_show_within_30_s_among_100_services_and_clear", unforeseen),
    ("long::flushed_rules_and_a_bridged_interface_are_blamed_on_their_node", known_causes),
    ("long::standby_node_that_cannot_take_over_degrades_the_stack", standby),
];

/// The owner of the addresses of [`Served::dual_stack`]. It has none of the pods.
const OWNER: &str = "c";
/// Each fault, and its repair.
const FAULTS: [(&str, &str); 3] = [
    (
        "nft 'table inet fw { chain f { type filter hook forward priority 0; policy drop; }; }'",
        "nft delete table inet fw",
    ),
    ("ip rule add iif eth0 to 10.244.0.0/16 blackhole", "ip rule delete iif eth0 to 10.244.0.0/16 blackhole"),
    (
        "nft 'table ip6 raw { chain p { type filter hook prerouting priority raw; tcp dport 80 notrack; }; }'",
        "nft delete table ip6 raw",
    ),
];

fn shell(lab: &Lab, node: &str, script: &str) -> Result<()> {
    lab.node(node)?.netns()?.run("sh", &["-ec", script]).map(drop)
}

/// Injects a fault that cuts clients off, and waits until the Service and the stack show it.
fn break_owner(platform: &Platform<'_>, served: &Served<'_>, fault: &str) -> Result<()> {
    let (lab, began) = (platform.lab, Instant::now());
    shell(lab, OWNER, fault)?;
    let message = until(&format!("`{fault}` to show"), BOUND, || {
        let ((status, _, message), (.., degraded)) =
            (platform.service_condition(NAMESPACE, "web", REACHABLE)?, platform.condition("Degraded")?);
        ensure!(
            status == "False" && degraded.contains("NodeNotForwarding on node c"),
            "{message}; Degraded: {degraded}"
        );
        Ok(message)
    })?;
    lab.log(format_args!("after {:.1?}: {message}", began.elapsed()));
    ensure!(
        served.addresses().iter().any(|it| lab.client().curl(&url(*it)).is_err()),
        "the client still gets its pages"
    );
    ensure!(platform.condition("Ready")?.0 == "True" && served.owner()? == OWNER, "the probes did more than report");
    platform.wait_reason((NAMESPACE, "web"), ANNOUNCED, "Announced").map(drop)
}

fn wait_healthy(platform: &Platform<'_>) -> Result<()> {
    until("every Service to be reachable", DEFAULT_TIMEOUT, || ensure_all(platform.lab, |status| status == "True"))?;
    platform.wait_not_degraded().inspect(|()| platform.lab.log("all is green"))
}

fn unforeseen(lab: &Lab) -> Result<()> {
    let platform = crate::installed_unprotected(lab)?;
    platform
        .replace_spec_and_wait(&json!({"pools": [{"name": "many", "addresses": ["192.168.33.151-192.168.33.250"]}]}))?;
    let served = Served::dual_stack(&platform)?;
    lab.apply(&workload::manifest(&Vec::from_iter(
        (1..100).map(|number| service(&format!("s{number}"), "web", json!({}))),
    )))?;
    wait_healthy(&platform)?;
    FAULTS.iter().try_for_each(|(fault, repair)| {
        break_owner(&platform, &served, fault)?;
        shell(lab, OWNER, repair)?;
        wait_healthy(&platform)
    })
}

fn known_causes(lab: &Lab) -> Result<()> {
    const BRIDGE: &str = "ip link add lan address 02:33:00:00:00:17 type bridge mcast_snooping 0; ip link set lan up
        addresses=$(ip -o address show dev eth0 scope global | awk '{ print $4 }')
        routes=$({ ip -4 route; ip -6 route; } | awk '$2 == \"via\" && $5 == \"eth0\" { print \"route add\", $1, $2, $3 }')
        ip link set eth0 master lan; ip address flush dev eth0; ip -6 route flush dev eth0
        for address in $addresses; do ip address add $address dev lan; done
        echo \"$routes\" | while read -r route; do ip $route; done
        sysctl -q net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0";
    let platform = crate::installed_unprotected(lab)?;
    let served = Served::dual_stack(&platform)?;
    let why = |words: &str| {
        until("`why` to name the cause", DEFAULT_TIMEOUT, || platform.shows(&["why", "served/web"], &[words]))
    };
    wait_healthy(&platform)?;

    let unknown = status::unknown("the probes have not failed three times yet");
    // kube-proxy would restore its rules when any Service changes.
    lab.signal_on(&*lab.node(OWNER)?, "kube-proxy", Signal::SIGSTOP)?;
    break_owner(&platform, &served, "nft flush ruleset")?;
    drop(unknown);
    lab.log(why("restart its service proxy")?);
    lab.signal_on(&*lab.node(OWNER)?, "kube-proxy", Signal::SIGKILL)?;
    wait_healthy(&platform)?;

    let unknown = status::unknown("the probes have not failed three times yet");
    shell(lab, OWNER, BRIDGE)?;
    lab.settle()?;
    served.wait_owner_is(OWNER, DEFAULT_TIMEOUT)?;
    break_owner(&platform, &served, "sysctl -q net.bridge.bridge-nf-call-iptables=1")?;
    drop(unknown);
    why("on node c, net/bridge/bridge-nf-call-iptables is 1").map(drop)
}

fn standby(lab: &Lab) -> Result<()> {
    let platform = crate::installed_unprotected(lab)?;
    Served::dual_stack(&platform)?;

    // A pod on node a would become unreachable, and `Reachable` would rightly show that.
    let on_b = json!({"spec": {"template": {"spec": {"nodeName": "b"}}}}).to_string();
    lab.kubectl(&["patch", "deployment", "-n", NAMESPACE, "web", "--patch", &on_b])?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
    wait_healthy(&platform)?;
    shell(lab, "a", "sysctl -q net.ipv6.conf.all.forwarding=0")?;
    platform.wait_degraded(&["NodeNotForwarding on node a", "net/ipv6/conf/all/forwarding is 0"])?;
    ensure_all(lab, |status| status == "True")?;
    shell(lab, "a", "sysctl -q net.ipv6.conf.all.forwarding=1")?;
    wait_healthy(&platform)?;

    // Only node b keeps an interface that the advertisement names.
    let on = |name: &str, nodes, interface: &str| json!({"name": name, "ipAddressPools": ["production"], "nodeSelectors": crate::bgp::cluster::on(nodes), "interfaces": [interface]});
    lab.apply(&service("second", "web", json!({})).to_string())?;
    wait_healthy(&platform)?;
    platform.replace_spec_and_wait(
        &json!({"pools": [spec::usual_pool()], "l2Advertisements": [on("x", &["a"], "eth9"), on("y", &["b"], "eth0")]}),
    )?;
    platform.wait_degraded(&["NoInterface on node a"])?;
    platform.restore()?;
    wait_healthy(&platform)
}
