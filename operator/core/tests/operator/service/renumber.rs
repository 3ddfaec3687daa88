//! Tests that renumbering writes both addresses and then only the new one, across a change of leader.

use super::*;

#[test]
fn an_old_address_is_removed_on_time_after_a_change_of_leader() {
    let mut cluster = allocated_by_stack(json!({"onRemoval": "Renumber", "drainFor": "60s"}));
    // A younger address that no node has announced would just be picked again.
    cluster.run(secs(31));
    cluster.edit(STACK, |stack| stack["spec"]["pools"][0]["addresses"] = json!(["198.51.100.0/29"]));
    cluster.run(secs(3));
    assert_eq!(cluster.addresses("a"), ["198.51.100.0", "192.0.2.0"]);
    assert_eq!(cluster.state(service("a"), ALLOCATED), "True/Renumbering");

    cluster.run(secs(30));
    cluster.requests.clear();
    cluster.start();
    cluster.run(secs(27));
    assert_eq!(cluster.addresses("a"), ["198.51.100.0", "192.0.2.0"]);
    assert_eq!(written(&cluster), [""; 0], "the stored deadline still applies");

    cluster.run(secs(4));
    assert_eq!(cluster.addresses("a"), ["198.51.100.0"]);
    let moves = cluster.requests.iter().filter(|sent| sent.body["status"].get("loadBalancer").is_some());
    assert_eq!(moves.count(), 1, "{:?}", cluster.requests);
}
