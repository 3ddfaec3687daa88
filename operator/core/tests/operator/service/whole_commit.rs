//! A Service gets its address from the whole commit, and leaves a removed range in which it has never worked.

use super::*;

const LAN: &str = "192.0.2.0/28";
const TEAM: &str = "198.51.100.0/28";

fn lan() -> Value {
    json!({"pools": [{"name": "a", "addresses": [LAN]}]})
}

fn with_team() -> Value {
    let team = json!({"name": "team", "addresses": [TEAM], "serviceAllocation": {"priority": 1}});
    json!({"pools": [lan()["pools"][0], team]})
}

/// One node in the subnet of [`LAN`], and this stack.
fn running(spec: Value) -> Cluster {
    let mut cluster = Cluster::with_node();
    cluster.set_spec(spec);
    cluster.report("node", json!({"member": member("192.0.2.0/24")}));
    cluster.start();
    cluster.settle();
    cluster.requests.clear();
    cluster
}

/// The speaker answers for an address.
fn announce(cluster: &mut Cluster, entry: &Value) {
    cluster.report(
        "node",
        json!({"member": member("192.0.2.0/24"), "configuration": cluster.number(), "announcing": [entry]}),
    );
    cluster.run(secs(20));
}

#[test]
fn new_service_waits_for_the_pools_that_the_operator_has_seen() {
    for is_restarted in [false, true] {
        let mut cluster = running(lan());
        if is_restarted {
            cluster.kill();
        }
        cluster.set_spec(with_team());
        cluster.put_service("api", &[]);
        if is_restarted {
            cluster.start();
        }
        cluster.run(secs(1));

        let with_address = cluster.requests.iter().filter(|sent| sent.body["status"]["loadBalancer"].is_object());
        assert_eq!((cluster.addresses("api"), with_address.count()), (vec!["198.51.100.0".to_owned()], 1));
    }
}

#[test]
fn invalid_or_unwritable_pools_do_not_block_a_new_service() {
    let mut invalid = running(lan());
    invalid.set_spec(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/42"]}]}));
    let mut unwritable = running(lan());
    unwritable.inject("apply ConfigMap/lbstack-configuration", Fault::Refuse(500));
    unwritable.set_spec(with_team());

    for mut cluster in [invalid, unwritable] {
        cluster.put_service("api", &[]);
        cluster.run(millis(200));
        assert_eq!(cluster.addresses("api"), ["192.0.2.1"]);
    }
}

#[test]
fn address_is_picked_again_only_within_30_s_and_before_its_announcement() {
    for (wait, is_announced, address) in [(5, false, "198.51.100.0"), (32, false, "192.0.2.1"), (1, true, "192.0.2.1")]
    {
        let mut cluster = running(lan());
        cluster.put_service("api", &[]);
        cluster.run(secs(wait));
        if is_announced {
            announce(&mut cluster, &json!({"address": "192.0.2.1"}));
        }
        cluster.set_spec(with_team());
        cluster.run(secs(1));
        assert_eq!(cluster.addresses("api"), [address], "after {wait} s");
    }
}

#[test]
fn service_leaves_a_removed_range_only_if_no_host_has_ever_asked_for_its_address() {
    let [unasked, asked] = [true, false].map(|it| json!({"address": "198.51.100.0", "unasked": it}));
    for (reports, address) in [(&[&unasked][..], "192.0.2.1"), (&[&unasked, &asked, &unasked], "198.51.100.0")] {
        let mut cluster = running(json!({"pools": [{"name": "a", "addresses": [TEAM]}]}));
        cluster.put_service("api", &[]);
        cluster.run(secs(20));
        reports.iter().for_each(|entry| announce(&mut cluster, entry));

        // The Service's condition carries the fact to the next leader.
        cluster.kill();
        cluster.start();
        cluster.set_spec(lan());
        cluster.run(secs(5));
        assert_eq!(cluster.addresses("api"), [address]);
    }
}

#[test]
fn pick_is_taken_back_while_the_pools_of_its_commit_are_postponed() {
    let guarded = |mut spec: Value| {
        spec["requireApproval"] = json!(true);
        spec
    };
    let mut cluster = running(guarded(lan()));
    cluster.put_service("old", &[]);
    cluster.run(secs(40));
    cluster.put_service("api", &[]);
    cluster.run(millis(200));
    assert_eq!(cluster.addresses("api"), ["192.0.2.2"]);

    // With `requireApproval`, a change of the pools waits for the rest of its commit.
    cluster.set_spec(guarded(with_team()));
    cluster.run(millis(500));
    assert_eq!((cluster.addresses("old"), cluster.addresses("api")), (vec!["192.0.2.1".to_owned()], vec![]));
    cluster.run(secs(3));
    assert_eq!([cluster.addresses("old"), cluster.addresses("api")], [["192.0.2.1"], ["198.51.100.0"]]);
}

#[test]
fn later_picks_close_the_gap_of_one_that_moves_to_another_pool() {
    let mut cluster = running(lan());
    cluster.put_service("a", &[]);
    for name in ["b", "c"] {
        let metadata = json!({"annotations": {"lbstack.dev/address-pool": "a"}});
        cluster.put(
            service(name),
            json!({"metadata": metadata, "spec": {"type": "LoadBalancer", "ipFamilies": ["IPv4"]}}),
        );
    }
    cluster.run(secs(1));
    cluster.set_spec(with_team());
    cluster.run(secs(1));
    assert_eq!(["a", "b", "c"].map(|name| cluster.addresses(name)), [["198.51.100.0"], ["192.0.2.1"], ["192.0.2.2"]]);
}
