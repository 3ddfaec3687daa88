//! Ten real speakers without kubelets: what a change costs the API server. `bench large` measures larger clusters.

use anyhow::{Result, ensure};
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::large::{self, Cluster};
use e2e::wait::{DEFAULT_TIMEOUT, until};

const NODES: u8 = 10;
/// The writes of lbstack for one new Service: its address, `Announced` and `Reachable`, two events, the statuses of the
/// owner's and the prober's Speaker, of the pool and of the stack, and the ledger.
const MAX_WRITES: f64 = 10.0;
/// The watch events for one new Service, divided by the nodes. Each speaker gets five: four versions of the Service, and its
/// EndpointSlice. The others go to the control plane and the operator, so their share falls as the cluster grows.
const MAX_EVENTS_PER_NODE: f64 = 9.0;

const TESTS: &[(&str, Test)] = &[("new_service_costs_at_most_ten_writes_and_nine_events_per_node", new_service)];

pub(crate) const SUITE: Suite = Suite {
    name: "large",
    areas: &[("costs @alone", TESTS)],
    // The watch cache sends each watch a bookmark once a minute, and the metrics count that as an event.
    lab: || LabOptions { api_server_flags: &["--watch-cache=false"], ..large::lab_options() },
};

fn new_service(lab: &Lab) -> Result<()> {
    let mut cluster = Cluster::install(lab)?;
    cluster.grow_to(NODES.into())?;
    cluster.create_services("earlier", 30)?;
    cluster.wait_recorded("earlier")?;
    // The controller manager finds new CRDs within 30 s, and its watches then start with an event for each object.
    until("the controller manager to watch lbstack's kinds beside the operator", DEFAULT_TIMEOUT, || {
        let watches = cluster.traffic()?.watches;
        // The operator has one watch for its own namespace, and one for all others.
        ensure!(watches.get("bfdprofiles") >= Some(&3.0), "the open watches are {watches:?}");
        Ok(())
    })?;
    cluster.settle()?;
    let (cost, ()) = cluster.cost_of(|cluster| {
        cluster.create_services("new", 1)?;
        cluster.wait_recorded("new")
    })?;
    lab.log(format_args!("writes {:?}, events {:?}", cost.writes, cost.events));
    ensure!(cost.speaker_writes() == 2.0 && cost.all_writes() <= MAX_WRITES, "the writes are {:?}", cost.writes);
    let per_node = cost.all_events() / f64::from(NODES);
    ensure!((1.0..=MAX_EVENTS_PER_NODE).contains(&per_node), "a Service causes {per_node} watch events per node");
    Ok(())
}
