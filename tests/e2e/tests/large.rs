//! Ten real speakers without kubelets: what a change costs the API server. `bench large` measures larger clusters.

use anyhow::{Result, ensure};
use e2e::harness::{Suite, Test};
use e2e::lab::Lab;
use e2e::large::{self, Cluster};

const NODES: u8 = 10;
/// The writes of lbstack for one new Service: its address and its condition, an event for each, and the statuses of one
/// Speaker, the pool and the stack. The probe adds its condition and the prober's Speaker.
const MAX_WRITES: f64 = 9.0;
/// The watch events for one new Service, divided by the nodes: eight, and one for each of the probe's two writes.
const MAX_EVENTS_PER_NODE: f64 = 10.0;
/// The API server also counts the bookmark that every watch gets once a minute, at another time for each resource.
/// So the true cost is the sum of each resource's lowest sample.
const SAMPLES: usize = 5;

const TESTS: &[(&str, Test)] =
    &[("long::new_service_costs_two_speaker_writes_and_at_most_ten_events_per_node", new_service)];

pub(crate) const SUITE: Suite = Suite { name: "large", areas: &[("costs", TESTS)], lab: large::lab_options };

fn new_service(lab: &Lab) -> Result<()> {
    let mut cluster = Cluster::install(lab)?;
    cluster.grow_to(NODES.into())?;
    cluster.create_services("earlier", 30)?;
    cluster.wait_recorded("earlier")?;
    cluster.settle()?;
    let mut events = Vec::new();
    for sample in 0..SAMPLES {
        let group = format!("new-{sample}");
        let (cost, ()) = cluster.cost_of(|it| it.create_services(&group, 1).and_then(|_| it.wait_recorded(&group)))?;
        lab.log(format_args!("writes {:?}, events {:?}", cost.writes, cost.events));
        // All Services of 10 s share one write to the ledger.
        let own = cost.all_writes() - cost.writes.get("configmaps").map_or(0.0, |ledger| ledger.min(1.0));
        ensure!(cost.speaker_writes() == 2.0 && own <= MAX_WRITES, "the writes are {:?}", cost.writes);
        events.push(cost.events);
    }
    let lowest = |resource| events.iter().map(|it| it.get(resource).copied().unwrap_or_default()).reduce(f64::min);
    let per_node = events[0].keys().filter_map(lowest).sum::<f64>() / f64::from(NODES);
    ensure!((1.0..=MAX_EVENTS_PER_NODE).contains(&per_node), "a Service causes {per_node} watch events per node");
    Ok(())
}
