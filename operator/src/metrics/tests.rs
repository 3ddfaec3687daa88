use crds::condition::{ConditionType, condition};
use operator_core::address::{Holdings, PoolCounters};
use operator_core::dead_pods::Skip;
use operator_core::problems::Subject;

use super::Metrics;

#[path = "../../../tests/docs/metrics.rs"]
mod docs;

#[test]
fn generated_docs_list_every_metric() {
    let mut process = runtime::metrics::Metrics::new("operator");
    let metrics = Metrics::register(process.registry());
    let pools = [("production".to_owned(), PoolCounters::default())].into();
    metrics.services.pools(&Holdings { pools, ..Holdings::default() });
    metrics.services.waiting([("NoFreeAddress", 1)].into());
    metrics.services.refused("NoFreeAddress");
    metrics.services.reachability(&[].into());
    metrics.stack.set_warnings(&[]);
    metrics.stack.set_conditions(&[condition(ConditionType::Ready, true, "Succeeded", "")]);
    metrics.dead_pods.count_skip(Skip::KubeletAnswers);
    metrics.problems.of_stack.send_replace(vec![Subject::no_stack()]);
    docs::check("operator", &process);
}

#[test]
fn problems_are_escaped_and_end_with_the_term() {
    let mut process = runtime::metrics::Metrics::new("operator");
    let metrics = Metrics::register(process.registry());
    let subject = Subject { kind: "Node", object: "a".into(), reason: "x\"\n".into() };
    metrics.problems.of_speakers_and_services.send_replace(vec![subject]);
    assert!(process.encode().unwrap().contains(r#"lbstack_problem{kind="Node",object="a",reason="x\"\n"} 1"#));
    metrics.end_term();
    assert!(!process.encode().unwrap().contains("lbstack_problem{"));
}
