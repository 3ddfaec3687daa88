//! Tests of what Services request: quotas, annotations that disagree, and address families.

use super::cluster::*;
use super::objects::*;
use super::segment::*;
use serde_json::json;

#[test]
fn namespace_gets_no_more_addresses_than_its_quota() {
    let mut cluster = Cluster::on_segment();
    let pool = json!({
        "name": "rationed", "addresses": ["10.8.6.0-10.8.6.9"], "autoAssign": false,
        "serviceAllocation": {"quota": 2},
    });
    cluster.commit_ready(json!({"pools": [production(), pool]}));
    let [one, two, three] = ["one", "two", "three"].map(|name| service(name).within("quota-a"));
    assert_eq!(cluster.request(one, "rationed"), ["10.8.6.0"]);
    assert_eq!(cluster.request(two, "rationed"), ["10.8.6.1"]);
    assert_eq!(cluster.request(three, "rationed"), [""; 0]);
    cluster.assert_condition(three, ALLOCATED, "False/QuotaExceeded", &["rationed", "quota-a"]);
    assert_eq!(cluster.warnings(three, "QuotaExceeded").len(), 1);

    assert_eq!(cluster.request(one.within("quota-b"), "rationed"), ["10.8.6.2"], "each namespace has its own quota");
    assert_eq!(cluster.held_by(three), [""; 0]);
    cluster.remove(one);
    cluster.converge();
    assert_eq!(cluster.held_by(three), ["10.8.6.3"]);
    cluster.assert_moved(&[]);
}

#[test]
fn conflicting_annotations_are_reported_and_the_lbstack_prefix_wins() {
    const METALLB: &str = "metallb.io/address-pool";
    let mut cluster = Cluster::on_segment();
    let pool = |name: &str, range: &str| json!({"name": name, "addresses": [range], "autoAssign": false});
    cluster
        .commit_ready(json!({"pools": [production(), pool("ours", "10.8.6.16/29"), pool("theirs", "10.8.6.24/29")]}));

    let web = service("web");
    let annotations = json!({POOL_ANNOTATION: "ours", METALLB: "theirs", "metallb.universe.tf/address-pool": "ours"});
    cluster.apply_service(web, &json!({"metadata": {"annotations": annotations}}));
    cluster.converge();
    assert_eq!(cluster.held_by(web), ["10.8.6.16"]);
    assert_mentions(cluster.warnings(web, "AnnotationsDisagree")[0], &[POOL_ANNOTATION, "ours", METALLB, "theirs"]);
    cluster.assert_condition(web, ALLOCATED, "True/Allocated", &[METALLB]);

    let agrees = service("agrees");
    cluster.apply_service(agrees, &json!({"metadata": {"annotations": {POOL_ANNOTATION: "ours", METALLB: "ours"}}}));
    cluster.converge();
    let message = text(&cluster.condition(agrees, ALLOCATED)["message"]);
    assert!(message.contains("10.8.6.17") && !message.contains("metallb.io"), "{message}");
    assert_eq!(cluster.warnings(agrees, "AnnotationsDisagree"), [""; 0]);
    cluster.assert_moved(&[]);
}

#[test]
fn addresses_follow_ip_families_order_and_a_second_family_does_not_move_the_first() {
    let mut cluster = Cluster::on_segment();
    let pool =
        json!({"name": "both", "addresses": ["10.8.7.1-10.8.7.9", "fd00:87::1-fd00:87::9"], "autoAssign": false});
    cluster.commit_ready(json!({"pools": [production(), pool]}));
    let mut apply = |name, policy: &str, families: &[&str]| {
        let spec = json!({"ipFamilyPolicy": policy, "ipFamilies": families});
        cluster.apply_service(
            service(name),
            &json!({"metadata": {"annotations": {POOL_ANNOTATION: "both"}}, "spec": spec}),
        );
        cluster.converge();
        cluster.addresses(name)
    };
    assert_eq!(apply("six-first", "PreferDualStack", &["IPv6", "IPv4"]), ["fd00:87::1", "10.8.7.1"]);

    // The API server adds and removes the second family when the policy changes.
    let (single, dual) = (vec!["10.8.7.2"], vec!["10.8.7.2", "fd00:87::2"]);
    assert_eq!(apply("live", "SingleStack", &["IPv4"]), single);
    assert_eq!(apply("live", "PreferDualStack", &["IPv4", "IPv6"]), dual);
    assert_eq!(apply("live", "SingleStack", &["IPv4"]), single);
    assert_eq!(cluster.written_addresses()["web/live"], [single.clone(), dual, single]);
    cluster.assert_moved(&["web/live"]);
}
