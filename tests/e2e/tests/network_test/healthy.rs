//! The test passes where everything works, and leaves the cluster as it was.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, workload};
use e2e::wait::until;
use serde_json::json;

use super::{command, ensure_no_objects, passes, run};
use crate::bgp::cluster::{Cluster, items};
use crate::node_rules::cluster::create_service;
use crate::production;

pub(super) const TESTS: &[(&str, Test)] = &[
    // Four addresses move at once beside two probes, which needs both processors of a small machine.
    ("services_under_load_lose_nothing_while_it_passes_on_production @alone", beside_production),
    ("long::passes_ten_times_with_the_same_address", ten_times),
    ("long::passes_once_and_refuses_a_node_or_a_missing_consent @cilium", once),
    ("long::covers_restricted_pools_and_names_what_it_skips", restricted),
    ("long::leaves_no_object_when_it_is_killed_at_any_step", killed),
];
pub(super) const ON_ONE_NODE: &[(&str, Test)] =
    &[("long::passes_with_a_pool_and_with_the_nodes_own_address", one_node)];

fn beside_production(lab: &Lab) -> Result<()> {
    let mut router = Router::<Frr>::start(lab, 2, &production::router_configuration())?;
    let client = router.add_client()?;
    lab.apply(&workload::manifest(&[workload::namespace(SERVED), workload::deployment(SERVED, "web", 3)]))?;
    let platform = production::installed(lab, production::stack()?)?;
    let routed = create_service(&platform, "routed", 9898)?[0].to_string();
    lab.apply(&workload::service(SERVED, "web").to_string())?;
    let on_link = platform.wait_address(SERVED, "web", DEFAULT_TIMEOUT)?;
    router.wait_route(&routed, &["a", "b", "c"])?;

    let urls = [routed, on_link].map(|address| format!("http://{address}/"));
    // The router may pick any node, and each kube-proxy learns of a new Service in its own time.
    let nodes = lab.all_nodes().into_iter().map(|node| node.netns().map(Client::new)).collect::<Result<Vec<_>>>()?;
    for url in &urls {
        for from in nodes.iter().chain([&client]) {
            until("a first page", DEFAULT_TIMEOUT, || from.pod_behind(url))?;
        }
    }
    let probes = urls.iter().map(|url| client.probe(url, Duration::from_millis(50))).collect::<Result<Vec<_>>>()?;
    let outcome = passes(lab, &client, &[], 12)?;
    for (url, probe) in urls.iter().zip(probes) {
        let report = probe.stop()?;
        let first = report.attempts().iter().find(|it| it.outcome.is_err()).map(|it| it.at);
        ensure!(first.is_none(), "{url} lost connections, the first at {first:?}: {report}");
    }

    let next_hops = Vec::from_iter(items(&outcome["pools"]).filter_map(|pool| pool["nextHops"].as_array()));
    ensure!(next_hops.len() == 2 && next_hops.iter().all(|nodes| nodes.len() == 3), "{outcome}");
    platform.ensure_not_degraded()
}

fn ten_times(lab: &Lab) -> Result<()> {
    let _platform = crate::installed(lab)?;
    for _ in 0..10 {
        let outcome = passes(lab, &lab.client(), &[], 3)?;
        ensure!(outcome["pools"][0]["address"] == "192.168.33.200", "{outcome}");
    }
    Ok(())
}

fn once(lab: &Lab) -> Result<()> {
    let _platform = crate::installed(lab)?;
    let on_node = Client::new(lab.node("b")?.netns()?);
    for (client, arguments, expected) in [
        (&on_node, &["--yes"][..], "this machine is node b"),
        (&lab.client(), &[], "pass --yes"),
        (&lab.client(), &["--yes", "--pool", "lan"], "choose from production"),
    ] {
        let output = command(lab, client, arguments).output()?;
        ensure!(!output.status.success() && String::from_utf8_lossy(&output.stderr).contains(expected), "{output:?}");
        ensure_no_objects(lab)?;
    }
    passes(lab, &lab.client(), &[], 3).map(drop)
}

fn restricted(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    lab.kubectl(&["label", "namespace", SERVED, "pod-security.kubernetes.io/enforce=restricted"])?;
    let allocation = json!({"namespaces": [SERVED], "serviceSelectors": [{"matchLabels": {"team": "shop"}}]});
    cluster.platform.replace_spec_and_wait(&json!({
        "pools": [
            {"name": "full", "addresses": ["192.168.33.200"]},
            {"name": "team", "addresses": ["192.168.33.210-192.168.33.212"], "autoAssign": false, "serviceAllocation": allocation},
        ],
        "l2Advertisements": [
            {"name": "full", "ipAddressPools": ["full"]},
            {
                "name": "team", "ipAddressPools": ["team"], "serviceSelectors": [{"matchLabels": {"expose": "lan"}}],
                "nodeSelectors": crate::bgp::cluster::on(&["a", "c"]),
            },
        ],
    }))?;
    cluster.expose("gone")?;
    cluster.platform.delete_service(SERVED, "gone")?;
    until("the address to be retained", DEFAULT_TIMEOUT, || {
        let ledger = lab.get_json(&["configmap", "-n", NAMESPACE, "lbstack-ledger"])?;
        ledger["data"]["full"].as_str().filter(|lines| lines.contains("gone")).map(drop).context("it is not")
    })?;

    let outcome = run(lab, &lab.client(), &[])?;
    let skipped = outcome["skipped"][0]["message"].as_str().context("nothing was skipped")?;
    ensure!(outcome["passed"] == false && skipped.contains(&format!("retained for {SERVED}/gone")), "{outcome}");
    passes(lab, &lab.client(), &["--pool", "team"], 2)?;
    lab.kubectl(&["label", "namespace", SERVED, "pod-security.kubernetes.io/enforce-"]).map(drop)
}

fn killed(lab: &Lab) -> Result<()> {
    let _platform = crate::installed(lab)?;
    for step in ["starting 3 pods", "to node a", "to node c", "sending large transfers"] {
        let mut child = command(lab, &lab.client(), &["--yes"]).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
        let mut lines = BufReader::new(child.stderr.take().context("a pipe")?).lines();
        let is_reached = lines.any(|line| line.is_ok_and(|line| line.contains(step)));
        child.kill()?;
        child.wait()?;
        ensure!(is_reached, "the test never printed {step:?}");
        lab.kubectl(&["get", "job", "-n", NAMESPACE, "lbstack-test"])?;
        until(&format!("the cleanup after {step:?}"), DEFAULT_TIMEOUT, || ensure_no_objects(lab))?;
    }
    Ok(())
}

fn one_node(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    passes(lab, &lab.client(), &[], 1)?;
    let own = json!({"name": "node", "addresses": ["192.168.33.21"], "allowNodeAddresses": true});
    platform.replace_spec_and_wait(&json!({"pools": [own]}))?;
    passes(lab, &lab.client(), &[], 1).map(drop)
}
