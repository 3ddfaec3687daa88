//! Tests of the end of a term.

use super::cluster::*;
use super::ledger::release;
use super::objects::*;
use crds::names::object::HISTORY_KEY;
use serde_json::json;

const RECORDS: [&str; 2] = ["apply ConfigMap/lbstack-history", "merge ConfigMap/lbstack-ledger"];

/// A leader whose ledger and history each have a change that must wait for the pause after their last write.
fn with_unstored_records() -> Cluster {
    let mut cluster = Cluster::with_stack();
    cluster.put_node("other", &[]);
    cluster.serve(&["node", "other"]);
    cluster.report("node", json!({"member": member("192.0.2.100/24")}));
    cluster.report("other", json!({"member": member("192.0.2.101/24")}));
    cluster.start();
    cluster.settle();
    cluster.run(secs(30));
    for (number, serving) in [(1, &["other"][..]), (2, &[])] {
        cluster.serve(serving);
        cluster.run(millis(1_200));
        release(&mut cluster, number);
    }
    release(&mut cluster, 3);
    assert_eq!(stored(&cluster), (false, false));
    cluster.requests.clear();
    cluster
}

/// Whether the history and the ledger have the last changes of [`with_unstored_records`].
fn stored(cluster: &Cluster) -> (bool, bool) {
    let (history, ledger) = (cluster.get(HISTORY), cluster.get(LEDGER));
    (text(&history["data"][HISTORY_KEY]).contains("\"other\""), text(&ledger["data"]["a"]).contains("shop-3"))
}

#[test]
fn ledger_and_history_are_stored_once_without_their_pauses() {
    let mut cluster = with_unstored_records();
    cluster.shut_down();
    assert_eq!(stored(&cluster), (true, true));
    cluster.run(secs(60));
    let mut writes = cluster.take_writes();
    writes.sort();
    assert_eq!(writes, RECORDS);
}

#[test]
fn a_failed_write_of_a_record_is_not_repeated() {
    let mut cluster = with_unstored_records();
    cluster.inject("ConfigMap/lbstack-", Fault::Refuse(500));
    cluster.shut_down();
    cluster.run(secs(60));
    let mut tried = Vec::from_iter(cluster.requests.iter().filter(|sent| sent.is_write).map(|sent| &sent.name));
    tried.sort();
    assert_eq!(tried, RECORDS);
    assert_eq!(stored(&cluster), (false, false));
}

#[test]
fn a_write_of_the_history_that_began_earlier_and_fails_is_repeated() {
    let mut cluster = with_unstored_records();
    cluster.inject(RECORDS[0], Fault::Hang);
    cluster.run(secs(3));
    assert_eq!(cluster.hanging(), [RECORDS[0]]);
    cluster.shut_down();
    cluster.time_out();
    cluster.work();
    assert_eq!(stored(&cluster), (true, true));
}

#[test]
fn a_backup_that_the_last_write_of_the_ledger_meets_is_kept() {
    let mut cluster = with_unstored_records();
    cluster.edit(LEDGER, |ledger| ledger["data"]["holders"] = json!("192.0.2.9 web/restored\n"));
    cluster.shut_down();
    assert_eq!(stored(&cluster), (true, true));
    assert!(text(&cluster.get(LEDGER)["data"]["holders"]).contains("web/restored"));
}

#[test]
fn a_write_in_flight_gets_its_event_and_the_ledger_waits_for_it() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(15));
    cluster.inject("status Service/a", Fault::Hang);
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = json!("192.0.2.5"));
    cluster.forget_history();

    cluster.shut_down();
    assert_eq!((cluster.take_writes().len(), cluster.events.len()), (0, 0));
    cluster.heal();
    cluster.work();
    assert_eq!(cluster.take_writes(), ["status Service/a", RECORDS[1]]);
    assert_eq!(cluster.event_count("IPAllocated"), 1);
    assert!(text(&cluster.get(LEDGER)["data"]["holders"]).starts_with("192.0.2.5 web/a"));
}

#[test]
fn a_failed_write_of_a_service_is_left_to_the_next_leader() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.inject("status Service/a", Fault::Hang);
    cluster.start();
    cluster.run(secs(1));
    cluster.shut_down();
    cluster.time_out();
    cluster.run(secs(60));
    assert_eq!((cluster.addresses("a").len(), cluster.event_count("IPAllocated")), (0, 0));
}

#[test]
fn a_status_of_the_stack_in_flight_gets_its_event() {
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    cluster.inject("status LoadBalancerStack/main", Fault::Hang);
    cluster.set_spec(
        json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}, {"name": "b", "addresses": ["192.0.2.1"]}]}),
    );
    cluster.run(secs(5));
    cluster.shut_down();
    assert_eq!((cluster.hanging().len(), cluster.event_count("PoolsOverlap")), (1, 0));
    cluster.heal();
    cluster.work();
    assert_eq!(cluster.event_count("PoolsOverlap"), 1);
}

#[test]
fn a_leader_without_its_initial_sync_leaves_the_ledger_alone() {
    let mut cluster = Cluster::with_pool();
    cluster.put(LEDGER, json!({"data": {"holders": "192.0.2.1 web/shop 0\n"}}));
    cluster.is_watching = false;
    cluster.start();
    cluster.run(secs(5));
    cluster.shut_down();
    assert!(!cluster.take_writes().contains(&RECORDS[1].to_owned()));
}
