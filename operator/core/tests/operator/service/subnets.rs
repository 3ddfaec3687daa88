//! Tests that network, broadcast and gateway addresses are never allocated, even before a speaker reports them.

use super::*;
use std::time::Duration;

/// The longest waits: for the speakers, for the others after the first, and for a node's subnets.
const TIMEOUT: Duration = secs(60);
const AFTER_FIRST: Duration = secs(10);
const SUBNET_TIMEOUT: Duration = secs(60);

/// A cluster with a node and a Service gets its first pool, without a stack. The pool starts at an address that may be
/// the node's network address.
fn new_cluster() -> Cluster {
    first_configuration(false)
}

fn first_configuration(has_stack: bool) -> Cluster {
    let mut cluster = Cluster::empty();
    cluster.put_node("n", &["192.0.2.100"]);
    cluster.put_service("a", &[]);
    cluster.start();
    cluster.run(secs(1));
    if has_stack {
        cluster.set_spec(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/29"]}]}));
    } else {
        cluster.put_pool("192.0.2.0/29");
    }
    cluster.run(secs(1));
    cluster
}

/// The node's speaker reports its subnet.
fn report(cluster: &mut Cluster, subnet: &str) {
    let gateway = json!({"address": "192.0.2.1", "interface": "eth0", "role": "Gateway"});
    let status = json!({"member": member(subnet), "nodeAddresses": [gateway]});
    cluster.report("n", status);
}

fn ask_for_the_first(cluster: &mut Cluster) {
    cluster.put_service("first", &[]);
    cluster.edit(service("first"), |service| service["spec"]["loadBalancerIP"] = "192.0.2.0".into());
}

#[test]
fn a_possible_network_address_is_withheld_until_the_subnet_is_reported() {
    let mut cluster = new_cluster();
    assert_eq!(cluster.addresses("a"), ["192.0.2.1"], "at once, and not the first");
    ask_for_the_first(&mut cluster);
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("first"), [""; 0]);
    report(&mut cluster, "192.0.2.100/24");
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("first"), [""; 0], "it is the network address");
    report(&mut cluster, "192.0.0.100/16");
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("first"), ["192.0.2.0"], "it is an address like any other");
}

#[test]
fn possible_network_addresses_are_withheld_for_at_most_a_minute() {
    let mut cluster = new_cluster();
    ask_for_the_first(&mut cluster);
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("first"), [""; 0]);
    cluster.run(SUBNET_TIMEOUT + secs(1));
    assert_eq!(cluster.addresses("first"), ["192.0.2.0"]);
}

#[test]
fn a_service_that_predates_the_first_stack_waits_for_the_speakers_and_skips_the_gateway() {
    let mut cluster = first_configuration(true);
    assert_eq!(observed(&cluster, "a").status.allocated.unwrap().reason, "WaitingForSpeakers");
    cluster.run(TIMEOUT / 2 + secs(1));
    report(&mut cluster, "192.0.2.100/24");
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.2"]);
    cluster.run(TIMEOUT + secs(1));
    assert!(
        !events(&cluster, "a").contains(&"WaitingForSpeakers".to_owned()),
        "a usual start is no cause for a Warning"
    );
}

#[test]
fn a_node_without_a_speaker_delays_only_the_first_install_and_only_briefly() {
    let mut cluster = first_configuration(true);
    cluster.put_node("control-plane", &["192.0.2.101"]);
    report(&mut cluster, "192.0.2.100/24");
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("a"), [""; 0]);
    cluster.run(AFTER_FIRST + secs(1));
    assert_eq!(cluster.addresses("a"), ["192.0.2.2"]);

    cluster.kill();
    cluster.requests.clear();
    cluster.put_service("b", &[]);
    cluster.start();
    cluster.put_node("control-plane", &["192.0.2.101"]);
    report(&mut cluster, "192.0.2.100/24");
    cluster.run(secs(1));
    assert_eq!(cluster.addresses("b"), ["192.0.2.3"]);
}

#[test]
fn speakers_that_never_start_delay_addresses_for_a_minute() {
    let mut cluster = first_configuration(true);
    cluster.run(TIMEOUT / 2 + secs(1));
    assert_eq!(cluster.addresses("a"), [""; 0]);
    cluster.run(TIMEOUT / 2 + secs(1));
    assert_eq!(cluster.addresses("a").len(), 1);
}
