//! Tests of the Service controller.

mod costs;
mod events;
mod moving;
mod publishing;
mod renumber;
mod subnets;
mod whole_commit;

use super::cluster::*;
use super::objects::*;
use operator_core::address::ServiceKey;
use operator_core::address::input::view::ServiceView;
use operator_core::operator::{Input, ListEvent, Measurement, ObservedService};
use serde_json::{Value, json};

const ALLOCATED: &str = "lbstack.dev/Allocated";
const ANNOUNCED: &str = "lbstack.dev/Announced";

/// The Service of each status write that has succeeded.
fn written(cluster: &Cluster) -> Vec<String> {
    let writes = cluster.requests.iter().filter(|sent| sent.has_written());
    writes.filter_map(|sent| Some(sent.name.strip_prefix("status Service/")?.to_owned())).collect()
}

/// The number of status writes that have got this HTTP status.
fn answered(cluster: &Cluster, code: u16) -> usize {
    cluster.requests.iter().filter(|sent| sent.caller.is_none() && sent.code == code).count()
}

/// The reasons of a Service's events.
fn events(cluster: &Cluster, name: &str) -> Vec<String> {
    let of_services = cluster.events.iter().filter(|event| event.subject.kind.as_deref() == Some("Service"));
    of_services.filter(|event| event.subject.name.as_deref() == Some(name)).map(|event| event.reason.clone()).collect()
}

/// The present version of a Service, for a watch event that the test sends itself.
fn observed(cluster: &Cluster, name: &str) -> Box<ObservedService> {
    (&serde_json::from_value::<ServiceView>(cluster.get(service(name))).unwrap()).into()
}

/// Lets the only speaker announce these addresses.
fn speak(cluster: &mut Cluster, node: &str, addresses: &[&str]) {
    let announcing = Vec::from_iter(addresses.iter().map(|address| json!({"address": address})));
    cluster.report(node, json!({"announcingCount": addresses.len(), "announcing": announcing}));
    cluster.serve(&[node]);
}

/// Starts a leader, and makes a change that its first status writes meet before its watch shows it.
fn start_before(cluster: &mut Cluster, change: impl FnOnce(&mut Cluster)) {
    cluster.inject("status Service/", Fault::Hang);
    cluster.start();
    cluster.run(millis(50));
    assert_eq!(cluster.hanging().len(), 1);
    cluster.is_watching = false;
    change(cluster);
    cluster.heal();
}

/// Starts a leader that has every list but that of the Services, of which it has seen one.
fn start_with_a_slow_list(cluster: &mut Cluster, seen: &str) {
    cluster.is_watching = false;
    cluster.start();
    let inputs = [
        Input::Namespace(ListEvent::Started),
        Input::Namespace(ListEvent::Listed),
        Input::Nodes([].into()),
        Input::Speakers([].into()),
        Input::Slices([].into()),
        Input::Service(ListEvent::Started),
        Input::Service(ListEvent::Applied(observed(cluster, seen))),
    ];
    inputs.into_iter().for_each(|input| cluster.send(input));
}

/// A stack with the pool `a` and these other fields, whose speaker has reported. The Service `a` has the first address.
fn allocated_by_stack(mut spec: Value) -> Cluster {
    let mut cluster = Cluster::empty();
    spec["pools"] = json!([{"name": "a", "addresses": ["192.0.2.0/29"]}]);
    cluster.set_spec(spec);
    cluster.report("node-b", json!({"member": {"rule": 1}}));
    cluster.start();
    cluster.run(secs(5));
    cluster.put_service("a", &[]);
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    cluster
}

#[test]
fn a_service_gets_its_address_in_one_write_and_a_restart_writes_nothing() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    assert_eq!(written(&cluster), ["a"]);
    cluster.kill();
    cluster.requests.clear();
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(written(&cluster), [""; 0]);
}

#[test]
fn nothing_is_written_before_every_service_was_listed() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("holder", &["192.0.2.0"]);
    cluster.put_service("new", &[]);
    start_with_a_slow_list(&mut cluster, "new");
    cluster.run(secs(5));
    assert_eq!(written(&cluster), [""; 0]);
    cluster.is_watching = true;
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("holder"), ["192.0.2.0"]);
    assert_eq!(cluster.addresses("new"), ["192.0.2.1"]);
}

#[test]
fn a_slow_list_causes_no_busy_loop() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    start_with_a_slow_list(&mut cluster, "a");
    cluster.run(secs(60));
    assert!(cluster.operator().holdings().is_none());
    assert!(cluster.operator().poll_timeout() > cluster.now.instant);
}

#[test]
fn after_a_conflict_the_fresh_service_is_decided_again() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    start_before(&mut cluster, |cluster| {
        cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "192.0.2.5".into());
    });
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.5"]);
    assert_eq!(answered(&cluster, 409), 1, "the first write came too late");
}

#[test]
fn an_unanswered_write_times_out_and_is_retried() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.inject("status Service/a", Fault::Hang);
    cluster.start();
    cluster.run(secs(10));
    assert_eq!(cluster.hanging(), ["status Service/a"], "a Service has one write in flight");
    cluster.time_out();
    cluster.work();
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
}

#[test]
fn one_service_whose_write_is_refused_holds_up_no_other() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("bad", &[]);
    cluster.put_service("good", &[]);
    cluster.inject("status Service/bad", Fault::Refuse(403));
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("good"), ["192.0.2.1"]);
    assert_eq!(cluster.addresses("bad"), [""; 0]);
    cluster.heal();
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("bad"), ["192.0.2.0"], "it kept its turn");
}

#[test]
fn an_old_event_after_our_write_undoes_nothing() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    let old = observed(&cluster, "a");
    cluster.start();
    cluster.run(secs(1));
    cluster.send(Input::Service(ListEvent::Applied(old)));
    cluster.run(secs(1));
    assert_eq!(written(&cluster), ["a"]);
}

#[test]
fn a_service_that_is_gone_while_its_status_is_written_frees_its_address() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.inject("status Service/a", Fault::Hang);
    cluster.start();
    cluster.run(millis(50));
    assert_eq!(cluster.hanging(), ["status Service/a"]);
    cluster.remove(service("a"));
    cluster.work();
    cluster.heal();
    cluster.put_service("b", &[]);
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("b"), ["192.0.2.1"], "the deleted Service's address is retained");
    assert_eq!(cluster.operator().allocator().facts(&ServiceKey::new("web", "a")), None);
    let holdings = cluster.operator().allocator().holdings();
    assert_eq!((holdings.by_address.len(), holdings.pools["a"].available_v4), (1, 7));
}

#[test]
fn foreign_conditions_are_not_in_the_patch_and_the_version_is() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster
        .edit(service("a"), |service| service["status"]["conditions"] = json!([{"type": "Foreign", "status": "True"}]));
    let version = cluster.get(service("a"))["metadata"]["resourceVersion"].take();
    cluster.start();
    cluster.run(secs(1));
    let patch = &cluster.requests.iter().find(|sent| sent.name == "status Service/a").unwrap().body;
    assert_eq!(patch["metadata"]["resourceVersion"], version);
    assert_eq!(patch["status"]["conditions"].as_array().unwrap().len(), 1);
    assert!(patch.get("spec").is_none());
}

#[test]
fn speaker_reports_update_the_condition_and_the_holdings() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    speak(&mut cluster, "node-b", &["192.0.2.0"]);
    cluster.run(secs(1));
    let condition = cluster.condition(service("a"), ANNOUNCED);
    assert_eq!(
        (condition["type"].as_str(), condition["status"].as_str()),
        (Some("lbstack.dev/Announced"), Some("True"))
    );
    assert_eq!(condition["message"], "announcing 192.0.2.0 from node node-b with protocol layer2");
    assert_eq!(written(&cluster), ["a", "a"]);
    let holdings = cluster.operator().holdings().unwrap();
    assert_eq!((holdings.by_address.len(), holdings.announced, holdings.unannounced.len()), (1, 1, 0));
    cluster.kill();
    cluster.requests.clear();
    speak(&mut cluster, "node-b", &["192.0.2.0"]);
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(written(&cluster), [""; 0], "a restart writes nothing");
}

#[test]
fn a_removed_stack_leaves_the_address_and_ends_the_announced_condition() {
    let mut cluster = allocated_by_stack(json!({}));
    speak(&mut cluster, "node-b", &["192.0.2.0"]);
    cluster.run(secs(1));
    [STACK, SET].into_iter().for_each(|name| cluster.remove(name));
    cluster.run(secs(35));
    assert_eq!(cluster.number(), 0);
    cluster.serve(&[]);
    cluster.run(secs(15));
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    assert_eq!(cluster.state(service("a"), ANNOUNCED), "False/NoSpeaker");
    assert_eq!(written(&cluster), ["a", "a", "a"]);
}

#[test]
fn on_deletion_clear_empties_the_addresses() {
    let mut cluster = allocated_by_stack(json!({"onDeletion": "Clear"}));
    cluster.remove(STACK);
    cluster.run(secs(35));
    assert_eq!(cluster.addresses("a"), [""; 0]);
    assert_eq!(cluster.state(service("a"), ALLOCATED), "False/NoConfiguration");
}

#[test]
fn first_announcement_shares_a_write_with_a_probe_that_comes_within_5_s() {
    let mut cluster = Cluster::with_pool();
    for (name, probes) in [("a", "http"), ("b", "true"), ("c", "false")] {
        cluster.put_service(name, &[]);
        cluster.edit(service(name), |service| {
            service["metadata"]["annotations"] = json!({"lbstack.dev/reachability-probes": probes});
            service["spec"]["ports"] = json!([{"name": "http", "port": 80}]);
        });
    }
    cluster.start();
    cluster.run(secs(1));
    speak(&mut cluster, "n", &[]);
    let status = |probed: &str| {
        let probe = json!({"node": "n", "port": "80/TCP", "reason": "Answered", "addresses": probed});
        let announcing = [0, 1, 2].map(|host| json!({"address": format!("192.0.2.{host}")}));
        json!({"announcingCount": 3, "announcing": announcing, "probes": [probe]})
    };
    cluster.report("n", status("192.0.2.99"));
    cluster.run(secs(1));
    assert_eq!(written(&cluster)[3..], ["c"]);
    cluster.report("n", status("192.0.2.0"));
    cluster.run(secs(1));
    assert_eq!(written(&cluster)[3..], ["c", "a"]);
    cluster.run(secs(3));
    assert_eq!(written(&cluster)[3..], ["c", "a", "b"]);
    let reasons = ["a", "b"].map(|name| observed(&cluster, name).status.reachable.unwrap().reason);
    assert_eq!(reasons, ["Answered", "NotProbed"]);
}
