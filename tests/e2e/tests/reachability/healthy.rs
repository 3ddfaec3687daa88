//! A cluster that works raises no alarm, and writes nothing.

use std::thread::{scope, sleep};
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Frr, Router};
use e2e::platform::served::{NAMESPACE, Served};
use e2e::platform::{DEFAULT_TIMEOUT, workload};
use e2e::wait::until;
use serde_json::json;

use super::cluster::{BOUND, ensure_all, service};
use crate::bgp::cluster::{NODE_ADDRESSES, NODES, frr, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::every_kind_of_service_is_reachable_and_the_cluster_rests @flannel @cilium @cilium-dsr @shared", every_kind),
    ("long::rolling_update_and_failover_raise_no_alarm @cilium @cilium-dsr", no_alarm),
];

/// A pod may run on the probed node, on the prober's or on a third, and each place has its own path for the answer.
fn every_kind(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let _router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    platform.replace_spec_and_wait(&json!({
        "pools": [
            {"name": "lan", "addresses": ["192.168.33.200/29", "fd00:33::9:0/120"]},
            {"name": "routed", "addresses": ["192.168.32.8/29", "fd00:32::100/120"]},
        ],
        "l2Advertisements": [{"name": "lan", "ipAddressPools": ["lan"]}],
        "bgpAdvertisements": [{"name": "routed", "ipAddressPools": ["routed"]}],
        "bgpPeers": [peer("router", 2, json!({"dualStackAddressFamily": true}))],
    }))?;
    let mut objects = vec![workload::namespace(NAMESPACE)];
    for node in NODES {
        let mut pod = workload::deployment(NAMESPACE, node, 1);
        pod["spec"]["template"]["spec"]["nodeName"] = json!(node);
        objects.push(pod);
        for (pool, policy) in [("lan", "Cluster"), ("lan", "Local"), ("routed", "Cluster"), ("routed", "Local")] {
            let spec = json!({"externalTrafficPolicy": policy, "ipFamilyPolicy": "RequireDualStack"});
            let mut service = service(&format!("{pool}-{policy}-on-{node}").to_lowercase(), node, spec);
            service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": pool});
            objects.push(service);
        }
    }
    lab.apply(&workload::manifest(&objects))?;
    until("every Service to be reachable", DEFAULT_TIMEOUT, || ensure_all(lab, |status| status == "True"))?;
    // The ledger collects new holders for 10 s.
    sleep(Duration::from_secs(12));
    let audit = lab.observers().audit();
    let mark = audit.mark()?;
    sleep(BOUND);
    platform.ensure_not_degraded()?;
    let mut writes = audit.writes_since(mark, |user| user.contains("lbstack"))?;
    writes.retain(|write| !write.is_lease());
    ensure!(writes.is_empty(), "{writes:#?}");
    ensure_all(lab, |status| status == "True")
}

fn no_alarm(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let owner = Served::shared(&platform)?.wait_owner()?;
    lab.apply(&service("local", "web", json!({"externalTrafficPolicy": "Local"})).to_string())?;
    until("both Services to be reachable", DEFAULT_TIMEOUT, || ensure_all(lab, |status| status == "True"))?;
    scope(|scope| {
        let changes = scope.spawn(|| {
            lab.kubectl(&["rollout", "restart", "-n", NAMESPACE, "deployment/web"])?;
            lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/web", "--timeout=60s"])?;
            lab.node(&owner)?.power_off().map(|()| sleep(BOUND))
        });
        while !changes.is_finished() {
            ensure_all(lab, |status| status != "False")?;
            let (.., degraded) = platform.condition("Degraded")?;
            ensure!(!degraded.contains("NodeNotForwarding"), "{degraded}");
            sleep(Duration::from_millis(200));
        }
        changes.join().map_err(|_| anyhow!("the changes panicked"))?
    })?;
    ensure_all(lab, |status| status == "True")
}
