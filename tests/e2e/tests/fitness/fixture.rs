//! One cluster with a dual-stack Service on layer 2 and a Service behind FRR, and a client for each.

use anyhow::{Result, ensure};
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router};
use e2e::observers::probe::Probe;
use e2e::platform::NAMESPACE;
use e2e::platform::served::probes::Probes;
use e2e::platform::served::{HUNDRED_A_SECOND, Served};
use e2e::wait::{DEFAULT_TIMEOUT, until};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, frr, items, only_rehashed_failed, peer};

/// The owner of the layer-2 addresses while it is fit. It runs none of the Services' pods.
pub(super) const NODE: &str = "c";
const OTHERS: &[&str] = &["a", "b"];
/// With this many connections, the router almost certainly uses each of its paths.
const PAGES: usize = 20;

pub(super) struct Fixture<'a> {
    cluster: &'a Cluster<'a>,
    served: Served<'a>,
    router: Router<'a, Frr>,
    behind_router: Client,
    routed: String,
}

/// The running probes of both protocols.
pub(super) struct Clients {
    pub(super) since: Timestamp,
    layer2: Probes,
    bgp: Probe,
}

impl Clients {
    fn wait_pages(&self) -> Result<()> {
        let before = (self.layer2.answered(), self.bgp.answered());
        until("pages on both protocols", DEFAULT_TIMEOUT, || {
            let (layer2, bgp) = (self.layer2.answered() - before.0, self.bgp.answered() - before.1);
            ensure!(layer2.min(bgp) >= PAGES, "layer 2 has served {layer2}, and BGP {bgp}");
            Ok(())
        })
    }
}

impl<'a> Fixture<'a> {
    pub(super) fn start(cluster: &'a Cluster<'a>) -> Result<Self> {
        let mut router = Router::<Frr>::start(cluster.lab, 2, &frr(NODE_ADDRESSES, ""))?;
        let behind_router = router.add_client()?;
        cluster.configure(json!({
            "bgpPeers": [peer("router", 2, json!({}))],
            "bgpAdvertisements": [{"name": "routed", "ipAddressPools": ["routed"]}],
        }))?;
        cluster.platform.turn_on_preemption()?;
        let served = Served::dual_stack(&cluster.platform)?;
        let routed = cluster.expose("routed")?;
        for name in NODES {
            let on_node = Client::new(cluster.lab.node(name)?.netns()?);
            until(&format!("a page on node {name}"), DEFAULT_TIMEOUT, || on_node.curl(&format!("http://{routed}/")))?;
        }
        let fixture = Self { cluster, served, router, behind_router, routed };
        fixture.wait_fit()?;
        Ok(fixture)
    }

    /// Waits until the node has its addresses and its route, and no warning is left.
    pub(super) fn wait_fit(&self) -> Result<()> {
        self.served.wait_owner_is(NODE, DEFAULT_TIMEOUT)?;
        self.router.wait_route(&self.routed, NODES)?;
        self.cluster.platform.wait_speakers()?;
        until("every warning to clear", DEFAULT_TIMEOUT, || {
            for node in NODES {
                let status = self.status(node)?;
                let member = &status["member"];
                ensure!(member["kubeProxy"] == "Healthy" && member["fault"].is_null(), "node {node} has {member}");
                ensure!(items(&status["warnings"]).next().is_none(), "node {node} has {}", status["warnings"]);
            }
            self.cluster.platform.ensure_not_degraded()
        })
    }

    /// Waits until the traffic of both protocols goes to other nodes.
    pub(super) fn wait_given_up(&self) -> Result<()> {
        self.served.wait_other_owner(NODE)?;
        self.router.wait_route(&self.routed, OTHERS)
    }

    /// Waits until the speaker withholds every address for this reason, and the router has dropped its path.
    pub(super) fn wait_reason(&self, reason: &str) -> Result<()> {
        let layer2 = self.served.addresses().iter().map(|address| format!("{address}\t{reason}\t"));
        let rows = Vec::from_iter(layer2.chain([format!("{}\t{reason} (BGP)", self.routed)]));
        until(&format!("{reason} on both protocols"), DEFAULT_TIMEOUT, || {
            let table = self.announcements()?;
            ensure!(rows.iter().all(|row| table.contains(row)), "the speaker shows\n{table}");
            let paths = self.router.daemon.paths(&self.routed)?;
            ensure!(paths.len() == OTHERS.len(), "FRR has {paths:?}");
            Ok(())
        })
    }

    /// Waits until this is the node's only warning.
    pub(super) fn wait_warning(&self, reason: &str) -> Result<()> {
        until(&format!("the warning {reason}"), DEFAULT_TIMEOUT, || {
            let warnings = self.status(NODE)?["warnings"].take();
            ensure!(items(&warnings).map(|it| &it["reason"]).eq([reason]), "the warnings are {warnings}");
            Ok(())
        })
    }

    /// Fails if the node has claimed an address or got a route since then.
    pub(super) fn ensure_nothing_returned(&self, since: Timestamp) -> Result<()> {
        let claimants = self.served.claimants(since)?;
        ensure!(claimants.iter().flatten().all(|node| node != NODE), "the addresses were claimed by {claimants:?}");
        let changes = self.router.route_changes(&self.routed, since)?;
        ensure!(changes.iter().all(|(_, nodes)| nodes == OTHERS), "the route changed: {changes:?}");
        Ok(())
    }

    pub(super) fn start_clients(&self) -> Result<Clients> {
        let (since, layer2) = (Timestamp::now(), self.served.probe()?);
        let bgp = self.behind_router.probe(&format!("http://{}/", self.routed), HUNDRED_A_SECOND * 3)?;
        let clients = Clients { since, layer2, bgp };
        clients.wait_pages()?;
        Ok(clients)
    }

    /// Fails if a connection has failed, except by a reset because it was open while its traffic moved to another node.
    pub(super) fn stop_clients(&self, clients: Clients) -> Result<()> {
        clients.wait_pages()?;
        let (layer2, bgp) = (clients.layer2.stop()?, clients.bgp.stop()?);
        self.cluster.lab.log(format_args!("layer 2: {layer2}; BGP: {bgp}"));
        self.served.ensure_only_open_connections_failed(&layer2)?;
        only_rehashed_failed(&bgp, &self.router.route_changes(&self.routed, clients.since)?)
    }

    /// The speaker's own table of its decisions, which needs no API server.
    pub(super) fn announcements(&self) -> Result<String> {
        let lab = self.cluster.lab;
        lab.client().curl(&format!("http://{}:7947/announcements", lab.node(NODE)?.host().ipv4()))
    }

    fn status(&self, node: &str) -> Result<Value> {
        Ok(self.cluster.lab.get_json(&["speaker", "-n", NAMESPACE, node])?["status"].take())
    }
}
