//! `fastFailover.pods` in a stack without layer 2. The suite `layer2` tests its safety rules.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Frr, Router};
use e2e::platform::DEFAULT_TIMEOUT;
use e2e::platform::dead_pods::REASON;
use e2e::platform::served::NAMESPACE;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, frr, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[("long::pod_of_a_dead_node_is_marked_with_bgp_only", power_cut)];

fn power_cut(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let (platform, router) = (&cluster.platform, Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?);
    platform.permit_marking(true)?;
    cluster.configure(json!({"bgpPeers": [peer("frr", 2, json!({}))], "fastFailover": {"pods": true}}))?;
    router.wait_route(&cluster.expose("web")?, NODES)?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
    platform.wait_marking_possible()?;
    let pod = platform.pod_on((NAMESPACE, "web"), "c")?;

    lab.node("c")?.power_off()?;
    let reason = platform.wait_pod_ready(NAMESPACE, &pod, false)?;
    lab.node("c")?.power_on()?;
    ensure!(reason == REASON, "{pod} is not ready for the reason {reason:?}");
    lab.wait_node("c", true, DEFAULT_TIMEOUT)?;
    platform.wait_marking_possible()?;
    // The usual stack has no peer that could announce the Service's address.
    platform.delete_service(NAMESPACE, "web")?;
    Ok(())
}
