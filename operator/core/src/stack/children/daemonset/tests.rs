use super::*;
use crate::stack::object::Owner;
use crds::stack::SpeakersSpec;

fn ownership() -> Ownership {
    Ownership {
        namespace: "lb".to_owned(),
        stack: Some("main".to_owned()),
        owner: Owner { name: "stacks.example".to_owned(), uid: "crd-uid".to_owned() },
    }
}

fn own() -> OwnPod {
    OwnPod {
        image: "registry.example/lbstack:1".to_owned(),
        pull_policy: Some("Never".to_owned()),
        pull_secrets: vec!["pull".to_owned()],
        telemetry: vec![json!({"name": "OTEL_EXPORTER_OTLP_ENDPOINT", "value": "http://collector:4317"})],
        revision: None,
    }
}

fn made(spec: Value) -> Value {
    let spec: SpeakersSpec = serde_json::from_value(spec).unwrap();
    speakers(&ownership(), &spec, &own()).object["spec"].clone()
}

fn pod_of(set: &Value) -> &Value {
    &set["template"]["spec"]
}

fn container_of(set: &Value) -> &Value {
    &pod_of(set)["containers"][0]
}

#[test]
fn speakers_have_no_more_privilege_than_they_need() {
    let set = made(json!({}));
    let pod = pod_of(&set);
    assert_eq!(pod["hostNetwork"], true);
    assert_eq!(pod["securityContext"]["seccompProfile"]["type"], "RuntimeDefault");
    let security = &container_of(&set)["securityContext"];
    assert_eq!(security["capabilities"], json!({"drop": ["ALL"], "add": ["NET_RAW"]}));
    assert_eq!(security["allowPrivilegeEscalation"], false);
    assert_eq!(security["readOnlyRootFilesystem"], true);
    assert_eq!(security["runAsUser"], 0);
    assert!(security["privileged"].is_null() && pod["hostPID"].is_null() && pod["hostIPC"].is_null());
}

#[test]
fn old_and_new_overlap_on_the_host_network() {
    let set = made(json!({}));
    assert_eq!(set["updateStrategy"]["rollingUpdate"], json!({"maxSurge": 1, "maxUnavailable": 0}));
    assert!(container_of(&set)["ports"].is_null(), "a declared host port would keep the new pod from the node");
    for probe in ["startupProbe", "readinessProbe", "livenessProbe"] {
        let command = &container_of(&set)[probe]["exec"]["command"];
        assert_eq!((&command[0], &command[4]), (&json!("/lbstack"), &json!(PROBE_SOCKET)), "{probe}");
    }
    let volumes: Vec<_> =
        pod_of(&set)["volumes"].as_array().unwrap().iter().filter(|v| v["emptyDir"].is_object()).collect();
    assert_eq!(volumes.len(), 2, "nothing of the host is mounted");
}

#[test]
fn speakers_take_image_secrets_and_telemetry_from_the_operators_pod() {
    let set = made(json!({}));
    assert_eq!(container_of(&set)["image"], "registry.example/lbstack:1");
    assert_eq!(container_of(&set)["imagePullPolicy"], "Never");
    assert_eq!(pod_of(&set)["imagePullSecrets"], json!([{"name": "pull"}]));
    let env = container_of(&set)["env"].as_array().unwrap().clone();
    assert!(env.contains(&json!({"name": "OTEL_EXPORTER_OTLP_ENDPOINT", "value": "http://collector:4317"})));
}

#[test]
fn an_image_of_its_own_comes_with_its_own_policy_and_secrets() {
    let set = made(json!({"image": "mine:2", "imagePullSecrets": [{"name": "own"}]}));
    assert_eq!(container_of(&set)["image"], "mine:2");
    assert!(container_of(&set)["imagePullPolicy"].is_null());
    assert_eq!(pod_of(&set)["imagePullSecrets"], json!([{"name": "own"}]));
    assert!(pod_of(&made(json!({"image": "mine:2"})))["imagePullSecrets"].is_null());
}

#[test]
fn every_setting_of_the_stack_reaches_the_daemonset() {
    let set = made(json!({
        "nodeSelector": {"zone": "x"},
        "tolerations": [{"key": "own", "operator": "Exists"}],
        "resources": {"limits": {"memory": "64Mi"}},
        "priorityClassName": "mine",
        "affinity": {"podAntiAffinity": {}},
        "labels": {"team": "net"},
        "annotations": {"note": "x"},
        "updateStrategy": {"type": "OnDelete"},
        "logLevel": "debug",
        "ports": {"metrics": 0, "gossip": 7000},
    }));
    let pod = pod_of(&set);
    assert_eq!(pod["nodeSelector"], json!({"kubernetes.io/os": "linux", "zone": "x"}));
    assert!(pod["tolerations"].as_array().unwrap().contains(&json!({"key": "own", "operator": "Exists"})));
    assert_eq!(container_of(&set)["resources"], json!({"limits": {"memory": "64Mi"}}));
    assert_eq!(pod["priorityClassName"], "mine");
    assert_eq!(pod["affinity"], json!({"podAntiAffinity": {}}));
    assert_eq!(set["template"]["metadata"]["labels"]["team"], "net");
    assert_eq!(set["template"]["metadata"]["annotations"], json!({"note": "x"}));
    assert_eq!(set["updateStrategy"], json!({"type": "OnDelete"}));
    let args = container_of(&set)["args"].as_array().unwrap();
    assert!(args.contains(&json!("--log-level=debug")) && args.contains(&json!("--metrics-port=0")), "{args:?}");
    assert!(args.contains(&json!("--gossip-port=7000")), "{args:?}");
}

#[test]
fn the_gossip_port_is_read_from_the_daemonset() {
    let port = |spec| gossip_port(&json!({"spec": made(spec)}));
    assert_eq!(port(json!({"ports": {"gossip": 7000}})), 7000);
    assert_eq!(port(json!({})), GOSSIP_PORT);
    assert_eq!(gossip_port(&json!({})), GOSSIP_PORT);
}

#[test]
fn a_users_label_cannot_take_the_speakers_from_their_service() {
    let set = made(json!({"labels": {label::COMPONENT: "other"}}));
    assert_eq!(set["template"]["metadata"]["labels"][label::COMPONENT], label::COMPONENT_SPEAKER);
    assert_eq!(set["selector"]["matchLabels"], json!({label::COMPONENT: label::COMPONENT_SPEAKER}));
}

#[test]
fn control_planes_are_tolerated_or_avoided_by_one_boolean() {
    let toleration = json!({"key": label::CONTROL_PLANE, "operator": "Exists"});
    assert_eq!(pod_of(&made(json!({})))["tolerations"], json!([toleration]));
    let without = made(json!({"controlPlane": false}));
    assert_eq!(pod_of(&without)["tolerations"], json!([]));
    let keep_off = json!({"key": label::CONTROL_PLANE, "operator": "DoesNotExist"});
    let terms = |set: &Value| {
        pod_of(set)["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
            .clone()
    };
    assert_eq!(terms(&without), json!([{"matchExpressions": [keep_off]}]));
    let own_term = json!({"matchExpressions": [{"key": "zone", "operator": "Exists"}]});
    let both = made(json!({"controlPlane": false, "affinity": {"nodeAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [own_term, {"matchFields": []}]}}}}));
    assert_eq!(terms(&both)[0]["matchExpressions"], json!([{"key": "zone", "operator": "Exists"}, keep_off]));
    assert_eq!(terms(&both)[1]["matchExpressions"], json!([keep_off]), "terms are alternatives: each must keep off");
}

#[test]
fn speakers_run_on_dedicated_k3s_and_rke2_servers_only_for_the_api_servers_address() {
    use crate::cluster::Node;
    use crate::cluster::placement::takes_speaker;
    let server = Node::read(&json!({
        "metadata": {"labels": {"kubernetes.io/os": "linux", label::CONTROL_PLANE: "true"}},
        "spec": {"taints": [
            {"key": "CriticalAddonsOnly", "value": "true", "effect": "NoExecute"},
            {"key": "node-role.kubernetes.io/etcd", "effect": "NoExecute"},
            {"key": label::CONTROL_PLANE, "effect": "NoSchedule"},
        ]},
    }));
    let runs = |stack: Value| takes_speaker(&server, &default_pod(&serde_json::from_value(stack).unwrap()));
    let api_server = json!({"addresses": ["192.0.2.240"]});
    assert!(runs(json!({"apiServer": api_server})));
    assert!(!runs(json!({})));
    assert!(!runs(json!({"apiServer": api_server, "speakers": {"controlPlane": false}})));
}

#[test]
fn the_metrics_secret_is_an_optional_volume() {
    assert!(!made(json!({})).to_string().contains("metrics-tls"));
    let set = made(json!({"metricsTLSSecret": "mine"}));
    let volume = items(&pod_of(&set)["volumes"]).find(|it| it["secret"]["secretName"] == "mine").unwrap();
    assert_eq!(volume["secret"]["optional"], true);
    let mount = items(&container_of(&set)["volumeMounts"]).find(|it| it["name"] == volume["name"]).unwrap();
    let flag = format!("--metrics-tls-dir={}", mount["mountPath"].as_str().unwrap());
    assert!(items(&container_of(&set)["args"]).any(|it| *it == flag), "{set}");
}
