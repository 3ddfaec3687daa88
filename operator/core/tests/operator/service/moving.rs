//! Tests for Services that move to another address or are recreated.

use super::*;

/// A Service with the first address, which node-b announces.
fn announced() -> Cluster {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    speak(&mut cluster, "node-b", &["192.0.2.0"]);
    cluster.run(secs(1));
    cluster
}

#[test]
fn a_moved_service_is_not_announced_until_a_speaker_reports_it() {
    let mut cluster = announced();
    assert_eq!(cluster.state(service("a"), ANNOUNCED), "True/Announced");
    cluster.requests.clear();
    cluster.edit(service("a"), |service| service["spec"]["loadBalancerIP"] = "192.0.2.5".into());
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.5"]);
    assert_eq!(cluster.state(service("a"), ANNOUNCED), "False/NotYetAnnounced");
    assert_eq!(written(&cluster), ["a"]);
}

#[test]
fn deleted_service_gets_only_one_write() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    start_before(&mut cluster, |cluster| cluster.remove(service("a")));
    cluster.run(secs(60));
    assert_eq!(answered(&cluster, 404), 1);
}

#[test]
fn a_late_deletion_event_does_not_affect_the_recreated_service() {
    let mut cluster = Cluster::with_pool();
    cluster.put_service("a", &[]);
    let former = observed(&cluster, "a");
    // The Service is recreated before our write arrives, so the conflict reveals it before the watch does.
    start_before(&mut cluster, |cluster| {
        cluster.remove(service("a"));
        cluster.put_service("a", &[]);
    });
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.0"]);
    cluster.send(Input::Service(ListEvent::Deleted(former.clone())));
    cluster.send(Input::Service(ListEvent::Applied(former)));
    cluster.put_service("b", &[]);
    cluster.send(Input::Service(ListEvent::Applied(observed(&cluster, "b"))));
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("b"), ["192.0.2.1"]);
    let successor = observed(&cluster, "a").facts;
    assert_eq!(cluster.operator().allocator().facts(&successor.key), Some(&successor));
    assert_eq!((written(&cluster), answered(&cluster, 409)), (vec!["a".to_owned(), "b".to_owned()], 1));
}

#[test]
fn a_shared_address_that_a_speaker_reports_in_an_address_group_is_announced() {
    let mut cluster = Cluster::with_pool();
    for (name, port) in [("a", 80), ("partner", 443)] {
        cluster.put_service(name, &[]);
        cluster.edit(service(name), |service| {
            service["metadata"]["annotations"] = json!({"lbstack.dev/allow-shared-ip": "k"});
            service["spec"]["ports"] = json!([{"port": port, "protocol": "TCP"}]);
        });
    }
    cluster.put_service("b", &[]);
    cluster.start();
    cluster.run(secs(1));
    assert_eq!(
        (cluster.addresses("partner"), cluster.addresses("b")),
        (vec!["192.0.2.0".into()], vec!["192.0.2.1".into()])
    );
    // The list has no room for the first.
    let (announcing, groups) =
        (json!([{"address": "192.0.2.1"}]), json!([{"protocol": "layer2", "addresses": "192.0.2.0"}]));
    cluster.report("node-b", json!({"announcingCount": 2, "announcing": announcing, "addressGroups": groups}));
    cluster.serve(&["node-b"]);
    cluster.run(secs(1));
    assert_eq!(cluster.state(service("a"), ANNOUNCED), "True/Announced");
}
