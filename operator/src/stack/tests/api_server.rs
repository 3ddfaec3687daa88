//! Tests for the objects of `spec.apiServer`.

use super::cluster::set_spec;
use super::*;

const KUBERNETES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes";
const SERVICE: &str = "/api/v1/namespaces/lb/services/lbstack-api-server";
const ENDPOINTS: &str = "/apis/discovery.k8s.io/v1/namespaces/lb/endpointslices/lbstack-api-server-ipv4";

fn advertise(api: &Api, address: &str) {
    let labels = json!({label::SERVICE_NAME: "kubernetes"});
    api.put(KUBERNETES, json!({"metadata": {"labels": labels}, "endpoints": [{"addresses": [address]}]}));
}

#[tokio::test(start_paused = true)]
async fn endpoints_follow_the_api_servers_even_while_suspended_and_go_with_the_field() {
    let api = cluster();
    let addresses = json!([{"address": "192.0.2.1"}, {"address": "192.0.2.2"}]);
    api.edit("/api/v1/nodes/node", |node| node["status"]["addresses"] = addresses);
    advertise(&api, "192.0.2.1");
    api.put(STACK, stack(json!({"apiServer": {"addresses": ["192.0.2.240"]}})));
    let _operator = Operator::start(&api).await;
    settle(&api).await;
    let endpoint = || api.get(ENDPOINTS).unwrap()["endpoints"][0].take();
    assert_eq!((&endpoint()["nodeName"], &endpoint()["addresses"]), (&json!("node"), &json!(["192.0.2.1"])));
    assert_eq!(api.get(SERVICE).unwrap()["spec"]["ports"][0]["port"], 6443);

    set_spec(&api, json!({"suspend": true}));
    settle(&api).await;
    advertise(&api, "192.0.2.2");
    settle(&api).await;
    assert_eq!(endpoint()["addresses"], json!(["192.0.2.2"]));

    set_spec(&api, json!({}));
    settle(&api).await;
    assert_eq!((api.get(SERVICE), api.get(ENDPOINTS)), (None, None));
}
