use crds::condition::{ConditionType, condition};
use operator_core::address::{Holdings, PoolCounters};
use operator_core::dead_pods::Skip;

use super::Metrics;

#[path = "../../../tests/docs/metrics.rs"]
mod docs;

#[test]
fn generated_docs_list_every_metric() {
    let mut process = runtime::metrics::Metrics::new("operator");
    let metrics = Metrics::register(process.registry());
    let pools = [("production".to_owned(), PoolCounters::default())].into();
    metrics.services.pools(&Holdings { pools, ..Holdings::default() });
    metrics.services.waiting(["NoFreeAddress"].into_iter());
    metrics.services.refused("NoFreeAddress");
    metrics.services.reachability(std::iter::empty());
    metrics.stack.set_warnings(&[]);
    metrics.stack.set_conditions(&[condition(ConditionType::Ready, true, "Succeeded", "")]);
    metrics.dead_pods.count_skip(Skip::KubeletAnswers);
    docs::check("operator", &process);
}
