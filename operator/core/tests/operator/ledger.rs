//! Tests of the stored ledger.

use super::cluster::*;
use super::objects::*;
use operator_core::operator::{Caller, Input, WatchEvent, Watched};
use operator_core::stack::object::Kind;
use serde_json::{Value, json};

const TWO_RETAINED: &str = "192.0.2.1 web/shop-1 0\n192.0.2.2 web/shop-2 1\n";

fn started() -> Cluster {
    let mut cluster = Cluster::with_pool();
    cluster.put_pool("192.0.2.0/27");
    cluster.start();
    cluster.run(secs(5));
    cluster
}

/// Creates and deletes a Service, so that its address is retained.
pub(super) fn release(cluster: &mut Cluster, number: u8) {
    let name = format!("shop-{number}");
    cluster.put_service(&name, &[&format!("192.0.2.{number}")]);
    cluster.work();
    cluster.remove(service(&name));
    cluster.work();
}

fn writes(cluster: &Cluster) -> Vec<&Sent> {
    cluster.requests.iter().filter(|sent| sent.caller == Some(Caller::Ledger) && sent.has_written()).collect()
}

fn data(cluster: &Cluster) -> Value {
    cluster.get(LEDGER)["data"].take()
}

/// A leader that has stored two retained addresses.
fn with_two_retained() -> Cluster {
    let mut cluster = started();
    (1..=2).for_each(|number| release(&mut cluster, number));
    cluster.run(secs(15));
    assert_eq!(data(&cluster), json!({"a": TWO_RETAINED}));
    cluster
}

#[test]
fn the_first_change_is_written_immediately_and_later_ones_once_a_second() {
    let mut cluster = started();
    let begun = cluster.now.instant;
    for number in 1..=20 {
        release(&mut cluster, number);
        cluster.run(millis(100));
    }
    let times = Vec::from_iter(writes(&cluster).iter().map(|write| write.at - begun));
    assert_eq!(times, [secs(0), secs(1), secs(2)]);
    release(&mut cluster, 21);
    cluster.shut_down();
    assert_eq!(text(&data(&cluster)["a"]).lines().count(), 21, "nothing is lost at the end");
    assert_eq!(data(&cluster), json!(cluster.operator().allocator().ledger_data()));
    assert_eq!(writes(&cluster).len(), 4);
}

#[test]
fn a_failed_write_is_retried_and_owned_by_the_stack_crd() {
    for request in ["get CustomResourceDefinition", "create ConfigMap/lbstack-ledger"] {
        let mut cluster = started();
        cluster.inject(request, Fault::Refuse(500));
        (1..=2).for_each(|number| release(&mut cluster, number));
        cluster.run(millis(2_500));
        let failed = cluster.requests.iter().filter(|sent| sent.caller == Some(Caller::Ledger) && sent.code == 500);
        assert_eq!(failed.count(), 3, "{request}");
        cluster.heal();
        cluster.run(secs(1));
        assert_eq!(data(&cluster)["a"], TWO_RETAINED);
        assert_eq!(cluster.get(LEDGER)["metadata"]["ownerReferences"][0]["uid"], cluster.get(CRD)["metadata"]["uid"]);
    }
}

#[test]
fn the_first_write_removes_foreign_keys() {
    let mut cluster = Cluster::with_pool();
    cluster.put(LEDGER, json!({"data": {"a": "192.0.2.1 web/shop-1 0\n", "notes": "nonsense"}}));
    cluster.start();
    cluster.run(secs(15));
    cluster.shut_down();
    assert_eq!(data(&cluster), json!({"a": "192.0.2.1 web/shop-1 0\n"}));
    assert_eq!(writes(&cluster).len(), 1);
}

#[test]
fn nothing_is_written_that_would_outlive_lbstack() {
    let mut cluster = started();
    cluster.remove(CRD);
    (1..=2).for_each(|number| release(&mut cluster, number));
    cluster.run(secs(5));
    cluster.shut_down();
    assert_eq!(cluster.operator().allocator().ledger_data()["a"], TWO_RETAINED);
    assert!(writes(&cluster).is_empty());
}

#[test]
fn reading_retries_and_skips_invalid_lines() {
    let mut cluster = Cluster::with_pool();
    cluster.put(LEDGER, json!({"data": {"a": "192.0.2.1 web/shop\nnonsense\n"}}));
    cluster.inject("get ConfigMap/lbstack-ledger", Fault::Refuse(500));
    cluster.start();
    cluster.run(millis(1_500));
    assert_eq!(cluster.requests.iter().filter(|sent| sent.code == 500).count(), 2);
    assert!(cluster.operator().holdings().is_none(), "the initial sync has not waited for the ledger");
    cluster.heal();
    cluster.run(secs(1));
    assert_eq!(cluster.operator().allocator().ledger().write()["a"], "192.0.2.1 web/shop 0\n");
}

#[test]
fn a_cluster_without_a_ledger_has_an_empty_one() {
    let cluster = started();
    assert!(cluster.operator().holdings().is_some() && cluster.operator().allocator().ledger().is_empty());
    assert!(!cluster.has(LEDGER));
}

#[test]
fn deleted_ledger_returns_unless_the_crd_is_deleted_too() {
    for is_crd_deleted in [false, true] {
        let mut cluster = with_two_retained();
        cluster.remove(LEDGER);
        if is_crd_deleted {
            cluster.remove(CRD);
        }
        cluster.run(secs(1));
        assert_eq!(data(&cluster), if is_crd_deleted { Value::Null } else { json!({"a": TWO_RETAINED}) });
    }
}

#[test]
fn late_backup_is_merged_even_if_a_write_precedes_its_watch_event() {
    for is_watched in [true, false] {
        let mut cluster = started();
        release(&mut cluster, 1);
        cluster.run(secs(5));
        cluster.inject("merge ConfigMap/lbstack-ledger", Fault::Hang);
        if !is_watched {
            release(&mut cluster, 2);
            assert_eq!(cluster.hanging().len(), 1);
        }

        cluster.is_watching = is_watched;
        cluster.put(LEDGER, json!({"data": {"holders": "192.0.2.9 web/restored\n"}}));
        cluster.heal();
        cluster.run(secs(5));
        let (retained, number) = if is_watched { ("192.0.2.1 web/shop-1 0\n", 1) } else { (TWO_RETAINED, 2) };
        assert_eq!(data(&cluster), json!({"a": retained, "holders": format!("192.0.2.9 web/restored {number}\n")}));
        assert_eq!(writes(&cluster).len(), 2, "the backup stays until it is merged");
    }
}

#[test]
fn own_writes_and_a_new_leader_cause_no_further_write() {
    let mut cluster = with_two_retained();
    cluster.requests.clear();
    let mut outdated = cluster.get(LEDGER);
    outdated["metadata"]["resourceVersion"] = json!("0");
    cluster.send(Input::Watched(Watched::Objects(Kind::ConfigMap), WatchEvent::Applied(Box::new(outdated))));
    cluster.run(secs(5));
    cluster.shut_down();
    cluster.start();
    cluster.run(secs(15));
    cluster.shut_down();
    assert!(writes(&cluster).is_empty());
}
