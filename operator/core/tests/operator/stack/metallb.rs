//! What the stack says about the objects beside it, and what MetalLB's objects mean.

use super::*;

fn of_metallb(kind: &'static str, name: &'static str) -> Name<'static> {
    Name::new("metallb.io/v1beta1", kind, name)
}

/// A running stack that serves MetalLB's pool `lan` with these addresses, on a node with the address 192.0.2.10.
fn serving(addresses: &str) -> Cluster {
    let mut cluster = Cluster::with_node();
    cluster.put(of_metallb("IPAddressPool", "lan"), json!({"spec": {"addresses": [addresses]}}));
    cluster.put(of_metallb("L2Advertisement", "lan"), json!({"spec": {}}));
    cluster.set_spec(json!({"metallbObjects": true}));
    cluster.start();
    cluster.settle();
    cluster
}

#[test]
fn invalid_object_of_metallb_stalls_the_stack_until_it_is_corrected() {
    let mut cluster = serving("192.0.2.16/28");
    for (addresses, stalled) in [("192.0.2.0/42", "True/InvalidRange"), ("192.0.2.24/29", "True/PoolsOverlap")] {
        cluster.put(of_metallb("IPAddressPool", "second"), json!({"spec": {"addresses": [addresses]}}));
        cluster.run(secs(5));
        cluster.assert_condition(STACK, "Stalled", stalled, &["IPAddressPool.metallb.io second"]);
        assert!(!cluster.is_ready());
    }

    cluster.put(of_metallb("IPAddressPool", "second"), json!({"spec": {"addresses": ["192.0.2.32/29"]}}));
    cluster.settle();
    assert!(cluster.is_ready(), "{:?}", cluster.get(STACK));
}

#[test]
fn leftover_name_and_ignored_field_are_only_warnings() {
    for (kind, spec, words) in [
        ("L2Advertisement", json!({"ipAddressPools": ["lan", "gone"]}), "gone"),
        ("BGPAdvertisement", json!({"peers": ["gone"]}), "gone"),
        ("L2Advertisement", json!({"futureField": true}), "futureField"),
        ("BFDProfile", json!({"echoMode": true}), "echoMode"),
    ] {
        let mut cluster = serving("192.0.2.16/28");
        cluster.put(of_metallb(kind, "second"), json!({"spec": spec}));
        cluster.run(secs(5));
        cluster.settle();
        cluster.assert_condition(STACK, "Degraded", "True/TrafficAtRisk", &["MetalLBPartIgnored", words]);
        assert!(cluster.is_ready() && !cluster.get(STACK).to_string().contains("MetalLBObjectInvalid"), "{spec}");
    }
}

#[test]
fn invalid_separate_object_leaves_the_stack_ready_but_shows_in_its_conditions() {
    let mut cluster = serving("192.0.2.16/28");
    let advertisement = Name::new("lbstack.dev/v1alpha1", "L2Advertisement", "own");
    cluster.put(advertisement, json!({"spec": {"ipAddressPools": ["later"]}}));
    cluster.run(secs(1));
    assert!(!cluster.get(STACK).to_string().contains("ObjectsValid"));
    cluster.run(secs(4));
    cluster.settle();
    cluster.assert_condition(STACK, "ObjectsValid", "False/ReferenceNotFound", &["L2Advertisement own", "later"]);
    assert!(cluster.is_ready());

    cluster.put(advertisement, json!({"spec": {"ipAddressPools": ["lan"]}}));
    cluster.settle();
    assert!(!cluster.get(STACK).to_string().contains("ObjectsValid"));
}

#[test]
fn pool_of_metallb_hands_out_a_nodes_address_only_from_an_entry_of_its_own() {
    for (entry, addresses) in [("192.0.2.10/32", &["192.0.2.10"][..]), ("192.0.2.10-192.0.2.11", &["192.0.2.11"])] {
        let mut cluster = serving(entry);
        let own = json!([{"address": "192.0.2.10", "interface": "eth0", "role": "Interface"}]);
        cluster.report("node", json!({"member": member("192.0.2.0/24"), "nodeAddresses": own}));
        ["a", "b"].into_iter().for_each(|name| cluster.put_service(name, &[]));
        cluster.run(secs(5));
        assert_eq!(cluster.addresses("a"), addresses);
        assert_eq!(
            cluster.addresses("b").is_empty(),
            entry.contains('-'),
            "Services without ports share a node's address"
        );
    }
}

#[test]
fn cidr_with_host_bits_of_metallb_is_its_whole_network() {
    let mut cluster = serving("192.0.2.203/29");
    cluster.report("node", json!({"member": member("192.0.2.0/24")}));
    cluster.put_service("a", &[]);
    cluster.run(secs(5));
    assert_eq!(cluster.addresses("a"), ["192.0.2.200"]);
}

#[test]
fn prepending_of_metallb_reaches_the_configuration() {
    let mut cluster = serving("192.0.2.16/28");
    cluster.put(of_metallb("BGPAdvertisement", "backup"), json!({"spec": {"asPathPrepend": 3}}));
    cluster.settle();
    assert_eq!(
        cluster.get(Name::new("lbstack.dev/v1alpha1", "BGPAdvertisement", "backup"))["spec"]["asPathPrepend"],
        3
    );
}
