//! Tests for the objects of `spec.apiServer`.

use super::*;

const KUBERNETES: Name = SLICE.named("kubernetes").within("default");
const SERVICE: Name = Name::new("v1", "Service", "lbstack-api-server");
const ENDPOINTS: Name = SLICE.named("lbstack-api-server-ipv4");

fn advertise(cluster: &mut Cluster, address: &str) {
    let labels = json!({label::SERVICE_NAME: "kubernetes"});
    cluster.put(KUBERNETES, json!({"metadata": {"labels": labels}, "endpoints": [{"addresses": [address]}]}));
}

#[test]
fn endpoints_follow_the_api_servers_even_while_suspended_and_go_with_the_field() {
    let mut cluster = Cluster::with_node();
    let addresses = json!([{"address": "192.0.2.1"}, {"address": "192.0.2.2"}]);
    cluster.edit(NODE, |node| node["status"]["addresses"] = addresses);
    advertise(&mut cluster, "192.0.2.1");
    cluster.set_spec(json!({"apiServer": {"addresses": ["192.0.2.240"]}}));
    cluster.start();
    cluster.settle();
    let endpoint = cluster.get(ENDPOINTS)["endpoints"][0].take();
    assert_eq!((&endpoint["nodeName"], &endpoint["addresses"]), (&json!("node"), &json!(["192.0.2.1"])));
    assert_eq!(cluster.get(SERVICE)["spec"]["ports"][0]["port"], 6443);

    cluster.set_spec(json!({"suspend": true}));
    cluster.settle();
    advertise(&mut cluster, "192.0.2.2");
    cluster.settle();
    assert_eq!(cluster.get(ENDPOINTS)["endpoints"][0]["addresses"], json!(["192.0.2.2"]));

    cluster.set_spec(json!({}));
    cluster.settle();
    assert!(!cluster.has(SERVICE) && !cluster.has(ENDPOINTS));
}
