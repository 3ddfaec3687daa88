//! Ten real speakers without kubelets: what a change costs the API server. `bench large` measures larger clusters.

use anyhow::{Result, ensure};
use e2e::harness::{Suite, Test};
use e2e::lab::Lab;
use e2e::large::{self, Cluster};

const NODES: u8 = 10;
/// The writes of lbstack for one new Service: its address and its condition, an event for each, and the statuses of one
/// Speaker, the pool and the stack.
const MAX_WRITES: f64 = 7.0;
/// The watch events for one new Service, divided by the nodes.
const MAX_EVENTS_PER_NODE: f64 = 8.0;
/// The API server also counts the bookmark that every watch gets once a minute, so the lowest sample is the true cost.
const SAMPLES: usize = 5;

const TESTS: &[(&str, Test)] =
    &[("long::new_service_costs_one_speaker_write_and_at_most_eight_events_per_node", new_service)];

pub(crate) const SUITE: Suite = Suite { name: "large", areas: &[("costs", TESTS)], lab: large::lab_options };

fn new_service(lab: &Lab) -> Result<()> {
    let mut cluster = Cluster::install(lab)?;
    cluster.grow_to(NODES.into())?;
    cluster.create_services("earlier", 30)?;
    cluster.settle()?;
    let mut fewest_events = f64::INFINITY;
    for sample in 0..SAMPLES {
        let (cost, _) = cluster.cost_of(|cluster| cluster.create_services(&format!("new-{sample}"), 1))?;
        lab.log(format_args!("writes {:?}, events {:?}", cost.writes, cost.events));
        ensure!(cost.speaker_writes() == 1.0 && cost.all_writes() <= MAX_WRITES, "the writes are {:?}", cost.writes);
        fewest_events = fewest_events.min(cost.all_events());
    }
    let per_node = fewest_events / f64::from(NODES);
    ensure!((1.0..=MAX_EVENTS_PER_NODE).contains(&per_node), "a Service causes {per_node} watch events per node");
    Ok(())
}
