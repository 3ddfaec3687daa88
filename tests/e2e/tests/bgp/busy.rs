//! Speakers with their default resources, on nodes whose CPUs other pods saturate.
//!
//! The test takes every CPU of the machine, so `make test-all` runs it before the other lab tests.

use std::time::Duration;

use anyhow::{Result, ensure};
use e2e::cluster::node;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Frr, Router};
use e2e::platform::canary::Canary;
use e2e::platform::spec::usual;
use e2e::platform::workload;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, frr, merged, no_reset_since, peer, resets};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::five_minutes_beside_saturating_pods_move_no_address_and_drop_no_session @alone", saturated_nodes)];

const DURATION: Duration = Duration::from_mins(5);
const NAMESPACE: &str = "busy";
const WEB_NAMESPACE: &str = "beside-busy";

fn saturated_nodes(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, "neighbor nodes bfd"))?;
    // The pool has no advertisement, so both protocols announce it. BFD runs at its default, 300 ms times 3.
    let bgp = json!({"bgpPeers": [peer("frr", 2, json!({"bfdProfile": "bfd"}))], "bfdProfiles": [{"name": "bfd"}]});
    cluster.platform.replace_spec_and_wait(&merged(usual(), bgp))?;
    let canary = Canary::start_with(&cluster.platform, WEB_NAMESPACE, web_pods())?;
    router.wait_route(canary.address(), NODES)?;
    cluster.wait_bfd(NODES, "frr")?;

    // The lab favours its pods, so pods that never idle would starve the control plane. Inside each node, the speaker
    // still competes with the busy pod.
    node::set_pod_weight(lab.site(), 1)?;
    let (since, resets_before) = (Timestamp::now(), resets(&router.daemon)?);
    lab.apply(&workload::manifest(&[workload::namespace(NAMESPACE), saturating_pods()?]))?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "daemonset/stress", "--timeout=60s"])?;
    std::thread::sleep(DURATION);
    lab.kubectl(&["delete", "namespace", NAMESPACE, "--timeout=60s"])?;

    let changes = router.route_changes(canary.address(), since)?;
    ensure!(changes.is_empty(), "the route changed: {changes:?}");
    no_reset_since(&router.daemon, resets_before)?;
    canary.ensure_undisturbed()
}

/// The Service's pods. Without a CPU request they would starve and fail their readiness probes, and the speakers would
/// rightly withdraw a Service without endpoints.
fn web_pods() -> Value {
    let mut deployment = workload::deployment(WEB_NAMESPACE, "web", 2);
    deployment["spec"]["template"]["spec"]["containers"][0]["resources"] = json!({"requests": {"cpu": "250m"}});
    deployment
}

/// One pod on each node that spins on every CPU and requests half of them, which gives it a high cgroup weight.
fn saturating_pods() -> Result<Value> {
    let cpus = std::thread::available_parallelism()?.get();
    let mut deployment = workload::deployment(NAMESPACE, "stress", 1);
    let mut template = deployment["spec"]["template"].take();
    let container = &mut template["spec"]["containers"][0];
    container["command"] = json!(["./podinfo", "--port=9898", format!("--stress-cpu={cpus}")]);
    container["resources"] = json!({"requests": {"cpu": format!("{}m", cpus * 500)}});
    Ok(json!({
        "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": deployment["metadata"],
        "spec": {"selector": deployment["spec"]["selector"], "template": template},
    }))
}
