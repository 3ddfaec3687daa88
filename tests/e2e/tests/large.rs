//! Ten real speakers without kubelets: what a change costs the API server. `bench large` measures larger clusters.

use anyhow::{Result, ensure};
use e2e::harness::{Suite, Test};
use e2e::lab::Lab;
use e2e::large::{self, Cluster};

const NODES: u8 = 10;
/// The writes of lbstack for one new Service: its address and its conditions, an event for each, the statuses of the owner's
/// and the prober's Speaker, of the pool and of the stack, and the ledger.
const MAX_WRITES: f64 = 9.0;
/// The watch events for one new Service, divided by the nodes.
const MAX_EVENTS_PER_NODE: f64 = 8.0;
/// The API server also counts the bookmark that every watch gets once a minute, so the lowest sample is the true cost.
const SAMPLES: usize = 5;

const TESTS: &[(&str, Test)] = &[("new_service_costs_at_most_nine_writes_and_eight_events_per_node", new_service)];

pub(crate) const SUITE: Suite = Suite { name: "large", areas: &[("costs", TESTS)], lab: large::lab_options };

fn new_service(lab: &Lab) -> Result<()> {
    let mut cluster = Cluster::install(lab)?;
    cluster.grow_to(NODES.into())?;
    cluster.create_services("earlier", 30)?;
    cluster.wait_recorded("earlier")?;
    cluster.settle()?;
    let mut fewest_events = f64::INFINITY;
    for sample in 0..SAMPLES {
        let group = format!("new-{sample}");
        // The ledger follows 10 s later. One sample waits for it, and the others stay short to include few bookmarks.
        let (cost, ()) = cluster.cost_of(|cluster| {
            cluster.create_services(&group, 1)?;
            if sample == 0 { cluster.wait_recorded(&group) } else { Ok(()) }
        })?;
        lab.log(format_args!("writes {:?}, events {:?}", cost.writes, cost.events));
        ensure!(cost.speaker_writes() == 2.0 && cost.all_writes() <= MAX_WRITES, "the writes are {:?}", cost.writes);
        fewest_events = fewest_events.min(cost.all_events());
    }
    let per_node = fewest_events / f64::from(NODES);
    ensure!((1.0..=MAX_EVENTS_PER_NODE).contains(&per_node), "a Service causes {per_node} watch events per node");
    Ok(())
}
