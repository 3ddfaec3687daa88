//! Ordinary inputs from users' reports about other load balancers. Each file in `user_inputs/` states its expected
//! result. `crds/tests/cases` checks that the schema accepts their ways to write a range.

use super::cluster::*;
use super::objects::*;
use super::segment::*;
use serde_json::{Value, json};

const fn shop(name: &str) -> Name<'_> {
    service(name).within("shop")
}

/// The objects of one kind in a file of `user_inputs/`.
fn read(input: &str, kind: &str) -> Vec<Value> {
    let path = format!("{}/tests/operator/user_inputs/{input}.yaml", env!("CARGO_MANIFEST_DIR"));
    let mut objects: Vec<Value> = serde_yaml::from_multiple(&std::fs::read_to_string(path).unwrap()).unwrap();
    objects.retain(|object| object["kind"] == kind);
    objects
}

fn spec_of(input: &str) -> Value {
    read(input, "LoadBalancerStack")[0]["spec"].take()
}

fn apply_services(cluster: &mut Cluster, input: &str) {
    for service in read(input, "Service") {
        cluster.apply_service(shop(&text(&service["metadata"]["name"])), &service);
    }
}

/// Applies the stack of an input, and then its Services.
fn apply(cluster: &mut Cluster, input: &str) {
    let before = cluster.configuration()["digest"].take();
    cluster.commit(spec_of(input));
    assert_ne!(cluster.configuration()["digest"], before, "{input}: {}", cluster.get(STACK)["status"]);
    apply_services(cluster, input);
    cluster.converge();
}

#[test]
fn service_that_predates_the_install_does_not_get_the_gateway() {
    let mut cluster = Cluster::with_segment_nodes();
    apply_services(&mut cluster, "gateway-taken-at-first-install");
    cluster.set_spec(spec_of("gateway-taken-at-first-install"));
    cluster.start();
    cluster.run(secs(5));
    assert_eq!(cluster.state(shop("early"), ALLOCATED), "False/WaitingForSpeakers");

    cluster.converge();
    assert_eq!(cluster.held_by(shop("early")), ["192.168.33.2"], ".0 is the network's, and .1 the gateway's");
    cluster.assert_settled();
    cluster.assert_moved(&[]);
}

#[test]
fn services_get_the_addresses_that_they_request() {
    let mut cluster = Cluster::on_segment();
    // While the pool is paused, the Services wait as they do in a new cluster.
    let mut paused = production();
    paused["paused"] = json!(true);
    cluster.commit_ready(json!({"pools": [paused]}));
    for input in [
        "named-address-given-to-another",
        "annotation-of-another-product",
        "external-ip-only",
        "misspelt-annotation",
        "own-external-ip-blocks-request",
        "status-left-by-servicelb",
        "two-services-swap-addresses",
    ] {
        apply_services(&mut cluster, input);
    }
    for (name, address) in [("one", "192.168.33.228"), ("two", "192.168.33.229")] {
        cluster.edit(shop(name), |service| service["spec"]["loadBalancerIP"] = json!(address));
    }
    cluster.converge();
    cluster.overwrite_addresses(shop("pinned"), "k3s", &NODES.map(|(_, address)| address));
    cluster.converge();
    cluster.commit_ready(spec_of("named-address-given-to-another"));

    let named = [("b-ingress", 200), ("pinned", 225), ("gw", 230), ("ext-only", 231), ("kubevip", 234)];
    for (name, host) in named.into_iter().chain([("cilium", 235), ("one", 228), ("two", 229), ("a-app", 201)]) {
        assert_eq!(cluster.held_by(shop(name)), [format!("192.168.33.{host}")], "{name}");
    }
    let warning = cluster.warnings(shop("singular"), "InvalidRequest")[0];
    assert_mentions(warning, &["metallb.universe.tf/loadBalancerIP "]);
    assert!(warning.ends_with(".tf/loadBalancerIPs"), "{warning}");
    assert_eq!(cluster.held_by(shop("singular")), [""; 0]);

    apply_services(&mut cluster, "two-services-swap-addresses");
    cluster.converge();
    assert_eq!(cluster.held_by(shop("one")), ["192.168.33.229"]);
    assert_eq!(cluster.held_by(shop("two")), ["192.168.33.228"]);
    cluster.assert_moved(&["shop/one", "shop/two"]);
}

#[test]
fn pools_accept_common_ways_to_write_a_range() {
    let mut cluster = Cluster::on_segment();
    for (input, expected) in [
        ("range-short", &["192.168.33.240-192.168.33.250"][..]),
        ("cidr-with-trailing-space", &["192.168.33.240/28"]),
        ("range-with-en-dash", &["192.168.33.240-192.168.33.250"]),
        ("ranges-in-one-string", &["192.168.33.240-192.168.33.245", "192.168.33.248-192.168.33.250"]),
        ("cidr-with-host-bits", &["192.168.33.192/28"]),
    ] {
        apply(&mut cluster, input);
        assert_eq!(cluster.configuration()["pools"][0]["spec"]["addresses"], json!(expected), "{input}");
    }
    assert_eq!(cluster.held_by(shop("hostbits")), ["192.168.33.200"]);
    let message = text(&cluster.condition(POOL.named("production"), "Ready")["message"]);
    assert_mentions(&message, &["gives out 192.168.33.200-192.168.33.207"]);
    cluster.assert_moved(&[]);
}

#[test]
fn pool_with_only_a_node_address_names_the_node() {
    let mut cluster = Cluster::on_segment();
    for (input, name, cause) in [
        ("pool-is-the-nodes-address", "own", "192.168.33.21 is an address of node a"),
        ("second-address-of-a-node", "second", "10.252.252.21 is an address of node a on eth0"),
    ] {
        apply(&mut cluster, input);
        cluster.assert_condition(shop(name), ALLOCATED, "False/NoFreeAddress", &[cause]);
    }
    assert_eq!(cluster.written_addresses(), [].into());
}
