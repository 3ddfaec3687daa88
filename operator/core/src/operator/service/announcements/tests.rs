use super::*;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use serde_json::{Value, json};
use std::sync::Arc;

#[test]
fn only_speakers_with_a_serving_pod_count() {
    let status = json!({"announcingCount": 1, "announcing": [{"address": "192.0.2.1"}]});
    let serving = |endpoints: Value| {
        let slice: EndpointSlice =
            serde_json::from_value(json!({"addressType": "IPv4", "endpoints": endpoints})).unwrap();
        crate::operator::speakers::serving(&[("s".to_owned(), slice.into())].into())
    };
    let mut tracker = AnnouncementTracker::default();
    for node in ["a", "b"] {
        tracker.statuses.insert(node.to_owned(), Arc::new(serde_json::from_value(status.clone()).unwrap()));
    }
    let message = |tracker: &mut AnnouncementTracker| {
        tracker.refresh(&mut Allocator::default());
        announced_condition(&tracker.current, &ServiceKey::new("default", "web"), &["192.0.2.1".parse().unwrap()])
            .unwrap()
            .message
    };
    assert_eq!(message(&mut tracker), "192.0.2.1 is withheld: no speaker is alive");
    let endpoint = |node: &str, conditions: Value| json!({"addresses": ["192.0.2.11"], "nodeName": node, "conditions": conditions});
    tracker.serving = serving(json!([
        endpoint("a", json!({"ready": true})),
        endpoint("b", json!({"ready": false, "serving": false}))
    ]));
    assert_eq!(message(&mut tracker), "announcing 192.0.2.1 from node a with protocol layer2");
    tracker.serving = serving(json!([
        endpoint("a", json!({"ready": false})),
        endpoint("b", json!({"ready": false, "serving": true, "terminating": true})),
    ]));
    assert_eq!(message(&mut tracker), "announcing 192.0.2.1 from node b with protocol layer2");
    tracker.statuses.remove("b");
    tracker.serving.clear();
    assert_eq!(message(&mut tracker), "192.0.2.1 is withheld: no speaker is alive");
}
