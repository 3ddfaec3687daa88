//! Tests of held addresses while their range, the stack or the ledger is removed, or another controller writes.

use super::cluster::*;
use super::objects::*;
use super::segment::*;
use serde_json::json;

#[test]
fn holders_of_a_removed_range_are_counted_and_the_stack_stays_ready() {
    let mut cluster = Cluster::on_segment();
    let up_to = |last: &str| {
        let pool = json!({"name": "shrinking", "addresses": [format!("10.8.7.0-{last}")], "autoAssign": false});
        json!({"pools": [production(), pool]})
    };
    let (pool, stays, drains) = (POOL.named("shrinking"), service("stays"), service("drains"));
    cluster.commit_ready(up_to("10.8.7.3"));
    assert_eq!(cluster.request(stays, "shrinking"), ["10.8.7.0"]);
    assert_eq!(cluster.request(drains, "shrinking"), ["10.8.7.1"]);

    cluster.commit_ready(up_to("10.8.7.0"));
    assert_eq!(cluster.state(stays, ALLOCATED), "True/Allocated");
    assert_eq!(cluster.state(drains, ALLOCATED), "True/Draining");
    cluster.assert_condition(
        STACK,
        "Draining",
        "True/HoldersRemain",
        &["1 address", "pool shrinking", "by web/drains."],
    );
    cluster.assert_condition(pool, "Draining", "True/HoldersRemain", &["1 address", "by web/drains."]);
    assert_eq!(cluster.get(pool)["status"]["draining"], 1);

    cluster.remove(drains);
    cluster.converge();
    assert_eq!([cluster.is("Draining"), cluster.state(pool, "Draining")], ["absent"; 2]);
    cluster.assert_settled();
    cluster.assert_moved(&[]);
}

#[test]
fn services_wait_with_no_configuration_while_the_stack_is_missing() {
    let mut cluster = Cluster::on_segment();
    let (before, after) = (service("before"), service("after"));
    cluster.apply_service(before, &json!({}));
    cluster.converge();

    cluster.remove(STACK);
    cluster.remove(SET);
    cluster.converge();
    cluster.run(cluster.setup.adoption);
    assert!(!cluster.has(SET) && !cluster.has(CONFIG));
    cluster.apply_service(after, &json!({}));
    cluster.converge();
    cluster.assert_condition(after, ALLOCATED, "False/NoConfiguration", &["LoadBalancerStack"]);
    // The Warning waits for a stack that the same commit may bring.
    cluster.run(secs(20));
    assert_eq!(cluster.warnings(after, "NoConfiguration").len(), 1);
    assert_eq!(cluster.held_by(before), ["192.168.33.200"]);

    cluster.commit_ready(json!({"pools": [production()]}));
    assert_eq!([cluster.held_by(before), cluster.held_by(after)], [["192.168.33.200"], ["192.168.33.201"]]);
    cluster.assert_moved(&[]);
}

/// A backup tool restores objects without their status, UID and owners, and in the order of their names.
#[test]
fn backup_of_the_ledger_restores_every_address() {
    let mut cluster = Cluster::on_segment();
    cluster.commit_ready(json!({"pools": [{"name": "again", "addresses": ["10.8.5.4-10.8.5.7"]}]}));
    let services = [(service("zulu"), "10.8.5.4"), (service("alpha"), "10.8.5.5")];
    for (name, address) in services {
        assert_eq!(cluster.request(name, "again"), [address]);
    }
    cluster.converge();
    let backup = json!({"data": cluster.get(LEDGER)["data"]});
    assert_mentions(&backup.to_string(), &["web/zulu", "web/alpha"]);

    cluster.kill();
    for name in [service("zulu"), service("alpha"), LEDGER] {
        cluster.remove(name);
    }
    cluster.put(LEDGER, backup);
    cluster.start();
    for (name, address) in services.into_iter().rev() {
        assert_eq!(cluster.request(name, "again"), [address]);
    }
    cluster.assert_moved(&[]);
}

#[test]
fn operator_yields_after_another_controller_overwrites_the_status_three_times() {
    let mut cluster = Cluster::on_segment();
    let web = service("web");
    cluster.apply_service(web, &json!({}));
    cluster.converge();
    for remaining in ["192.168.33.200", "192.168.33.200", "203.0.113.77"] {
        cluster.overwrite_addresses(web, "cloud-controller", &["203.0.113.77"]);
        cluster.run(secs(1));
        assert_eq!(cluster.held_by(web), [remaining]);
    }

    cluster.converge();
    cluster.run(secs(120));
    cluster.assert_condition(web, ALLOCATED, "False/AnotherController", &["cloud-controller"]);
    assert_eq!(cluster.warnings(web, "AnotherController").len(), 1);
    assert_eq!(cluster.held_by(web), ["203.0.113.77"]);
}
