//! Tests for the statuses of addresses that are still held but no longer offered.

use super::*;

/// A stack whose pool `a` has this range, and `number` Services that hold its addresses from 192.0.2.8.
fn holding(range: &str, number: u8) -> Cluster {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(json!({"pools": [{"name": "a", "addresses": [range]}]}));
    for number in 0..number {
        cluster.put_service(&format!("s{number}"), &[&format!("192.0.2.{}", 8 + number)]);
    }
    cluster.start();
    cluster.settle();
    cluster
}

fn condition_text(cluster: &Cluster, name: Name) -> String {
    let condition = cluster.condition(name, "Draining");
    if condition.is_null() {
        return "absent".to_owned();
    }
    format!("{}: {}", text(&condition["reason"]), text(&condition["message"]))
}

#[test]
fn a_shrunk_pool_drains_in_both_statuses_until_the_last_holder_is_gone_and_the_stack_stays_ready() {
    let mut cluster = holding("192.0.2.0/28", 1);
    cluster.edit(STACK, |stack| stack["spec"]["pools"] = json!([{"name": "a", "addresses": ["192.0.2.0/29"]}]));
    cluster.settle();
    let text = "HoldersRemain: 1 address is no longer offered and still held";
    assert!(
        condition_text(&cluster, STACK).starts_with(&format!("{text}: 1 of pool a, by web/s0. ")),
        "{}",
        condition_text(&cluster, STACK)
    );
    assert!(
        condition_text(&cluster, POOL).starts_with(&format!("{text}, by web/s0. ")),
        "{}",
        condition_text(&cluster, POOL)
    );
    assert!(cluster.is_ready(), "{}", cluster.is("Ready"));
    cluster.remove(service("s0"));
    cluster.settle();
    assert_eq!(
        (condition_text(&cluster, STACK).as_str(), condition_text(&cluster, POOL).as_str()),
        ("absent", "absent")
    );
    assert!(cluster.is_ready());
}

#[test]
fn a_pool_that_is_gone_drains_in_the_status_of_the_stack() {
    let mut cluster = holding("192.0.2.0/28", 1);
    let paused = json!({"name": "b", "addresses": ["198.51.100.0/28"], "paused": true});
    cluster.edit(STACK, |stack| stack["spec"] = json!({"onRemoval": "Renumber", "drainFor": "20s", "pools": [paused]}));
    cluster.settle();
    assert!(!cluster.has(POOL), "a status brought it back");
    let text = condition_text(&cluster, STACK);
    assert!(text.contains("1 of pool a (removed), by web/s0. Each is released 20s after"), "{text}");
    assert_eq!(cluster.is("NotYetSupported"), "absent");
    assert!(cluster.is_ready(), "{}", cluster.is("Ready"));
}

#[test]
fn draining_statuses_are_written_at_most_once_a_second_and_end_up_current() {
    let mut cluster = holding("192.0.2.0/25", 101);
    cluster.edit(STACK, |stack| stack["spec"]["pools"] = json!([{"name": "a", "addresses": ["192.0.2.0/29"]}]));
    cluster.settle();
    cluster.take_stack_writes();
    for round in 0..50 {
        cluster.remove(service(&format!("s{round}")));
        cluster.run(millis(100));
    }
    let writes = cluster.take_stack_writes();
    for status in ["status IPAddressPool/a", "status LoadBalancerStack/main"] {
        let number = writes.iter().filter(|write| *write == status).count();
        assert!((4..=6).contains(&number), "{status}: {number} in five seconds");
    }
    cluster.run(secs(2));
    for name in [POOL, STACK] {
        assert!(
            condition_text(&cluster, name).contains("51 addresses are"),
            "{name:?}: {}",
            condition_text(&cluster, name)
        );
    }
    assert_eq!(cluster.get(POOL)["status"]["draining"], 51);
}
