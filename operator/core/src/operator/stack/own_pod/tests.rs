use super::*;

#[test]
fn image_policy_secrets_and_settings_of_telemetry_come_from_the_pod() {
    let from_secret = json!({
        "name": "OTEL_EXPORTER_OTLP_HEADERS",
        "valueFrom": {"secretKeyRef": {"name": "collector", "key": "headers"}},
    });
    let endpoint = json!({"name": "OTEL_EXPORTER_OTLP_ENDPOINT", "value": "y"});
    let pod: Pod = serde_json::from_value(json!({
        "metadata": {"name": "op-0"},
        "spec": {
            "containers": [{"name": "sidecar", "image": "proxy:7"}, {
                "name": "operator", "image": "lbstack:1", "imagePullPolicy": "Never",
                "env": [{"name": "POD_NAME", "value": "x"}, endpoint, {"name": "OTEL_SERVICE_NAME", "value": "x"}, from_secret],
            }],
            "imagePullSecrets": [{"name": "pull"}],
        },
    }))
    .unwrap();
    let own = from_pod(pod);
    assert_eq!(own.image, "lbstack:1");
    assert_eq!(own.pull_policy.as_deref(), Some("Never"));
    assert_eq!(own.pull_secrets, ["pull"]);
    // The order is kept, the service name is dropped, and the Secret stays a reference.
    assert_eq!(own.telemetry, [endpoint, from_secret]);
}
