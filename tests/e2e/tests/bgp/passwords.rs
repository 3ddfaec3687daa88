//! Sessions with passwords through a rollout and a rotation.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Frr, Router};
use e2e::platform::NAMESPACE;
use jiff::Timestamp;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, frr, no_reset_since, peer, resets};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::rollout_resets_no_session_and_rotation_only_those_of_one_router_at_a_time", rotation)];

/// Follows the steps in docs/bgp.md.
fn rotation(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let start = |number| Router::<Frr>::start(lab, number, &frr(NODE_ADDRESSES, "neighbor nodes password old"));
    let (first, second) = (start(2)?, start(3)?);
    let write_secret = |name: &str, password: &str| {
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": NAMESPACE},
            "type": "kubernetes.io/basic-auth", "stringData": {"password": password},
        });
        lab.apply(&secret.to_string())
    };
    let configure = |secrets: [&str; 2]| {
        let [one, other] = secrets.map(|name| json!({"passwordSecret": {"name": name}}));
        cluster.configure(json!({"bgpPeers": [peer("first", 2, one), peer("second", 3, other)]}))
    };
    write_secret("first", "old")?;
    configure(["first", "first"])?;
    let address = cluster.expose("web")?;
    [&first, &second].iter().try_for_each(|router| router.wait_route(&address, NODES))?;

    cluster.platform.roll_out_speakers()?;
    write_secret("second", "old")?;
    configure(["first", "second"])?;
    [&first, &second].iter().try_for_each(|router| no_reset_since(&router.daemon, 0))?;

    for (secret, router, other) in [("first", &first, &second), ("second", &second, &first)] {
        let (since, before) = (Timestamp::now(), resets(&other.daemon)?);
        write_secret(secret, "new")?;
        router.wait_route(&address, &NODES[1..])?;
        router.daemon.configure("router bgp 64501\nneighbor nodes password new")?;
        router.wait_route(&address, NODES)?;
        let changes = other.route_changes(&address, since)?;
        ensure!(changes.is_empty(), "the other router's route changed: {changes:?}");
        no_reset_since(&other.daemon, before)?;
    }
    Ok(())
}
