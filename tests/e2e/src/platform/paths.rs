//! Shared by the tests and the benchmark of `fastFailover.paths`.

use std::thread::{scope, sleep};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::served::{HUNDRED_A_SECOND, NAMESPACE, Served};
use super::service::REACHABLE;
use super::{DEFAULT_TIMEOUT, Platform, condition};
use crate::faults::forwarding::ForwardingFault;
use crate::faults::status;
use crate::network::client::Client;
use crate::network::router::{Frr, Router};
use crate::observers::probe::report::Report;
use crate::wait::until;

/// The node that fails. It owns the addresses of the Service `web` on layer 2, and runs none of its pods.
pub const NODE: &str = "c";
/// The other nodes.
pub const OTHERS: &[&str] = &["a", "b"];
/// The reason of the warning and of the event.
pub const REASON: &str = "NodeNotForwarding";
/// A pool that only BGP announces, for Services that ask for it.
pub const ROUTED_POOL: &str = "routed";
/// With this many pages in a row, the router has almost certainly used each of its paths.
const PAGES: usize = 25;

const FRR: &str = "router bgp 64501
    no bgp ebgp-requires-policy
    neighbor nodes peer-group
    neighbor nodes remote-as 64500
    bgp listen range 192.168.33.0/24 peer-group nodes
    address-family ipv6 unicast
    neighbor nodes activate
    exit-address-family
";

/// A stack with the switch on, and one Service that both protocols announce. One client is on the segment, and one is
/// behind a router, which prefers the host route.
pub struct Paths<'p> {
    platform: &'p Platform<'p>,
    /// The Service.
    pub served: Served<'p>,
    /// The router.
    pub router: Router<'p, Frr>,
    /// The client that depends on BGP.
    pub behind_router: Client,
}

/// The times from a fault until each client was served again.
#[derive(Clone, Copy, Debug)]
pub struct Recovery {
    /// For the client on the segment.
    pub layer2: Duration,
    /// For the client behind the router.
    pub bgp: Duration,
}

impl<'p> Paths<'p> {
    /// Sets all of it up.
    ///
    /// # Errors
    /// The Service is not announced, or does not answer.
    pub fn start(platform: &'p Platform<'p>) -> Result<Self> {
        let mut router = Router::start(platform.lab, 2, FRR)?;
        let behind_router = router.add_client()?;
        platform.replace_spec_and_wait(&spec(true))?;
        let paths = Self { platform, served: Served::dual_stack(platform)?, router, behind_router };
        paths.wait_returned()?;
        paths.wait_reachable()?;
        Ok(paths)
    }

    /// Injects a fault into [`NODE`], and waits until both clients are served through other nodes.
    ///
    /// # Errors
    /// The node keeps its address or its route, or a client has noticed no fault or still fails.
    pub fn fail(&self, fault: ForwardingFault) -> Result<Recovery> {
        let (lab, url) = (self.platform.lab, format!("http://{}/", self.served.address()));
        let _unknown = status::unknown("the probes have not failed often enough yet");
        let leader = lab.get_json(&["pod", "-n", super::NAMESPACE, &self.platform.wait_leader()?.pod])?;
        let leader = leader["spec"]["nodeName"].as_str().unwrap_or_default();
        let start = |client: &Client| client.probe(&url, 2 * HUNDRED_A_SECOND);
        let (layer2, bgp, since) = (start(&lab.client())?, start(&self.behind_router)?, Timestamp::now());
        fault.inject(lab, NODE)?;
        self.router.wait_route(self.served.address(), OTHERS)?;
        let before = [&layer2, &bgp].map(|probe| (probe, probe.answered()));
        until("pages on both protocols", DEFAULT_TIMEOUT, || {
            let pages = before.map(|(probe, before)| probe.answered() - before);
            ensure!(pages.iter().all(|pages| *pages >= 2 * PAGES), "layer 2 and BGP have served {pages:?}");
            Ok(())
        })?;
        let recovery = Recovery {
            layer2: served_again(&layer2.stop()?, since).context("on layer 2")?,
            bgp: served_again(&bgp.stop()?, since).context("with BGP")?,
        };
        lab.log(format_args!("{fault:?} on node {NODE}, with the operator's leader on node {leader}: {recovery:.1?}"));
        self.served.wait_other_owner(NODE).map(|_| recovery)
    }

    /// Waits until [`NODE`] has its addresses and its route, and serves a client.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_returned(&self) -> Result<()> {
        self.router.wait_route(self.served.address(), &[OTHERS, &[NODE]].concat())?;
        self.served.wait_owner_is(NODE, DEFAULT_TIMEOUT)?;
        self.served.answers()
    }

    /// Turns the switch and the probes off and on. That ends the pause of a repaired node, and erases its history.
    ///
    /// # Errors
    /// The node does not return.
    pub fn reset(&self) -> Result<()> {
        self.platform.replace_spec_and_wait(&spec(false))?;
        self.wait_returned()?;
        self.wait_conditions("")?;
        // A failure that a Speaker still reports would take the node out again.
        until("the speakers to withdraw their probe results", DEFAULT_TIMEOUT, || {
            let results = "--output=jsonpath={.items[*].status.probes[*]}";
            let results = self.platform.lab.kubectl(&["get", "speakers", "-n", super::NAMESPACE, results])?;
            ensure!(results.trim().is_empty(), "{results}");
            Ok(())
        })?;
        self.platform.replace_spec_and_wait(&spec(true))?;
        self.wait_reachable()
    }

    /// Waits until every Service in the namespace of `web` is reachable, and the stack is not `Degraded`.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_reachable(&self) -> Result<()> {
        self.wait_conditions("True")?;
        self.platform.wait_not_degraded()
    }

    /// Checks that only `owner` has claimed the addresses since then, and that the route has not changed.
    ///
    /// # Errors
    /// Something has moved.
    pub fn ensure_nothing_moved(&self, owner: &str, since: Timestamp) -> Result<()> {
        self.served.wait_owner()?;
        self.served.ensure_only_claimant(owner, since)?;
        let changes = self.router.route_changes(self.served.address(), since)?;
        ensure!(changes.is_empty(), "the route changed: {changes:?}");
        Ok(())
    }

    fn wait_conditions(&self, status: &str) -> Result<()> {
        until(&format!("Reachable to be {status:?} on every Service"), DEFAULT_TIMEOUT, || {
            let services = self.platform.lab.get_json(&["services", "-n", NAMESPACE])?;
            for service in services["items"].as_array().into_iter().flatten() {
                let found = condition(service, REACHABLE);
                ensure!(found.0 == status, "{} has {found:?}", service["metadata"]["name"]);
            }
            Ok(())
        })
    }
}

impl Platform<'_> {
    /// The messages of the events about nodes that were taken out.
    ///
    /// # Errors
    /// The events cannot be listed.
    pub fn taken_out_events(&self) -> Result<String> {
        let fields = format!("--field-selector=reason={REASON},involvedObject.kind=Speaker");
        self.lab.kubectl(&["get", "events", "-n", super::NAMESPACE, &fields, "-o", "jsonpath={.items[*].message}"])
    }

    /// Runs `work`, and watches the stack meanwhile.
    ///
    /// # Errors
    /// `work` fails, or a node was blamed or taken out.
    pub fn ensure_no_blame_during(&self, work: impl FnOnce() -> Result<()> + Send) -> Result<()> {
        scope(|scope| {
            let work = scope.spawn(work);
            while !work.is_finished() {
                let (.., degraded) = self.condition("Degraded")?;
                ensure!(!degraded.contains(REASON), "Degraded says: {degraded}");
                sleep(Duration::from_millis(250));
            }
            work.join().map_err(|_| anyhow!("the work panicked"))?
        })?;
        let events = self.taken_out_events()?;
        ensure!(events.trim().is_empty(), "{events}");
        Ok(())
    }
}

fn spec(is_on: bool) -> Value {
    json!({
        "pools": [
            {"name": "lan", "addresses": ["192.168.33.151-192.168.33.250"]},
            {"name": ROUTED_POOL, "addresses": ["192.168.32.0/24"], "autoAssign": false},
        ],
        "l2Advertisements": [{"name": "lan", "ipAddressPools": ["lan"]}],
        "bgpAdvertisements": [{"name": "all"}],
        "bgpPeers": [{
            "name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2",
            "dualStackAddressFamily": true,
        }],
        "speakers": {"preempt": true},
        "fastFailover": {"paths": is_on},
        "reachabilityProbes": is_on,
    })
}

/// The time until the first page after the last failed connection.
fn served_again(report: &Report, since: Timestamp) -> Result<Duration> {
    let last = report.outages().pop().context("the fault has failed no connection")?;
    ensure!(
        report.attempts().iter().rev().take(PAGES).all(|it| it.outcome.is_ok()),
        "connections still fail: {report}"
    );
    Ok(last.to.duration_since(since).unsigned_abs())
}
