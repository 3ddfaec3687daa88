//! Settings of MetalLB's installation: Helm values, the operator's `MetalLB` object, and the speaker's DaemonSet.
//!
//! Only what the user chose for the speakers is carried over. MetalLB's images and ports never are.

use serde_json::{Value, json};

use super::{GROUP, legacy};
use crate::cluster::platform::is_metallb_speaker;
use crate::convert::draft::Draft;
use crate::convert::source::{Field, Object, of_kind};
use crate::convert::{chart, helm, workload};

/// The interfaces that MetalLB's own manifests exclude, and lbstack as well.
const USUAL_EXCLUSIONS: &str = "^docker.* ^cbr.* ^dummy.* ^virbr.* ^lxcbr.* ^veth.* ^lo$ ^cali.* ^tunl.* ^flannel.* \
                                ^kube-ipvs.* ^cni.* ^nodelocaldns.* ^lxc.*";

/// The speakers' fields, each with its names in the charts, the `MetalLB` object and a pod spec.
const POD_FIELDS: [(&str, &[&str]); 6] = [
    ("tolerations", &["tolerations", "speakerTolerations"]),
    ("affinity", &["affinity", "speakerConfig.affinity"]),
    ("priorityClassName", &["priorityClassName", "speakerConfig.priorityClassName"]),
    ("resources", &["resources", "speakerConfig.resources"]),
    ("annotations", &["podAnnotations", "speakerConfig.annotations"]),
    ("labels", &["labels", "podLabels"]),
];

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    for object in objects {
        speaker_workload(object, draft);
        setting(object, draft);
    }
    for object in of_kind(objects, GROUP, "MetalLB") {
        let spec = object.spec();
        speaker_pods(&spec, draft);
        log_level(&spec.get("logLevel"), draft);
        class(&spec.get("loadBalancerClass"), draft);
        spec.get("bgpBackend").skip();
    }
    let is_of_chart = |values: &Value| {
        ["speaker", "configInline", "frrk8s", "loadBalancerClass", "existingConfigMap"]
            .iter()
            .any(|key| values.get(key).is_some())
    };
    for values in helm::values(objects, "metallb", is_of_chart) {
        chart_values(&values, draft);
    }
    helm::report_config_charts(objects);
}

/// Whether the object is one of the ConfigMaps that today's MetalLB reads.
pub(in crate::convert) fn is_setting(object: &Object) -> bool {
    let has = |key| object.root().get("data").get(key).is_set();
    object.is("", "ConfigMap") && (has("excludel2.yaml") || object.name() == "bgpextras" && has("extras"))
}

fn setting(object: &Object, draft: &mut Draft) {
    if !is_setting(object) {
        return;
    }
    object.root().at("data.extras").warn_if_set("lbstack runs no FRR, so FRR's own configuration is left out");
    for document in object.embedded(&["data", "excludel2.yaml"]) {
        let mut patterns = document.root().get("announcedInterfacesToExclude").texts();
        patterns.retain(|pattern| !USUAL_EXCLUSIONS.split(' ').any(|usual| usual == pattern));
        draft.set("speakers.excludeInterfaces", patterns.into());
        document.report_unread();
    }
}

fn speaker_workload(object: &Object, draft: &mut Draft) {
    let Some((pod, container)) = workload::find(object, is_metallb_speaker) else { return };
    speaker_pods(&pod, draft);
    draft.set("speakers.resources", container.get("resources").take());
    let flags = object.derive("flags", workload::flags(&container));
    let root = flags.root();
    class(&root.get("lb-class"), draft);
    ignore_exclude_label(&root.get("ignore-exclude-lb"), draft);
    log_level(&root.get("log-level"), draft);
    root.skip_all(&["port", "config", "namespace", "host", "health-probe-port"]);
    flags.report_unread();
}

fn chart_values(values: &Object, draft: &mut Draft) {
    let root = values.root();
    let (speaker, inline) = (root.get("speaker"), root.any(&["configInline", "config"]));
    if inline.value.is_string() {
        legacy::embedded(values, &[if root.get("configInline").is_set() { "configInline" } else { "config" }], draft);
    } else {
        legacy::config(&inline, draft);
    }
    if !speaker.get("enabled").is_on(true) {
        speaker
            .get("enabled")
            .warn("MetalLB announces nothing without speakers, so its advertisements and peers are left out");
        draft.remove_announcements();
    }
    speaker_pods(&speaker, draft);
    log_level(&speaker.get("logLevel"), draft);
    ignore_exclude_label(&speaker.get("ignoreExcludeLB"), draft);
    if !speaker.get("tolerateMaster").is_on(true) {
        draft.set("speakers.controlPlane", false.into());
    }
    class(&root.get("loadBalancerClass"), draft);
    // These choose between MetalLB's BGP implementations, or hold objects that are converted on their own.
    root.skip_all(&["speaker.frr.enabled", "frrk8s.enabled", "extraDeploy", "extraObjects"]);
    root.skip_defaults(&chart_defaults());
    root.entries().iter().filter(|(key, _)| *key != "configInline").for_each(|(_, field)| field.skip_disabled());
    report_hardening(&root);
    chart::report_unread(values);
}

/// Names the counterparts of the NetworkPolicy and of TLS for metrics. The Secrets are not carried over, because they
/// are in MetalLB's namespace, and MetalLB checks tokens instead of client certificates.
fn report_hardening(root: &Field<'_>) {
    let policies = root.get("networkpolicies");
    if policies.get("enabled").is_on(false) {
        let port = policies.get("apiPort").value.as_u64().unwrap_or(6443);
        policies.warn(&format!(
            "set networkPolicy.enabled: true and networkPolicy.apiPorts: [443, {port}] in the values of lbstack's chart; \
             it creates no default deny for other pods"
        ));
    }
    for (theirs, ours) in [
        ("tls.speakerMetricsTLSSecret", "speakers.metricsTLSSecret in the stack"),
        ("tls.controllerMetricsTLSSecret", "operator.metricsTLSSecret in the values of lbstack's chart"),
    ] {
        root.at(theirs).warn_if_set(&format!(
            "metrics use plain HTTP until you set {ours}; that Secret needs a ca.crt, and Prometheus a client certificate"
        ));
    }
}

fn speaker_pods(source: &Field<'_>, draft: &mut Draft) {
    for (field, spellings) in POD_FIELDS {
        let (path, origin) = (format!("speakers.{field}"), source.any(spellings));
        match field {
            "tolerations" | "affinity" => draft.replace(&path, &origin, origin.take()),
            _ => draft.set(&path, origin.take()),
        }
    }
    let selector = source.get("nodeSelector");
    draft.replace("speakers.nodeSelector", &selector, json!(selector.text_map()));
}

fn class(field: &Field<'_>, draft: &mut Draft) {
    draft.replace("loadBalancerClass", field, field.text().into());
}

fn ignore_exclude_label(field: &Field<'_>, draft: &mut Draft) {
    let flag = field.flag();
    if flag != false {
        draft.set("speakers.ignoreExcludeLabel", flag);
    }
}

fn log_level(field: &Field<'_>, draft: &mut Draft) {
    let level = field.text().unwrap_or_default();
    let level = match level.as_str() {
        "info" => "",
        "all" => "trace",
        "none" => "error",
        same => same,
    };
    draft.set("speakers.logLevel", level.into());
}

/// Defaults of the official chart that are not empty or off. People paste them, but did not choose them.
fn chart_defaults() -> Value {
    let probe = json!({
        "enabled": true, "failureThreshold": 3, "initialDelaySeconds": 10, "periodSeconds": 10, "successThreshold": 1,
        "timeoutSeconds": 1,
    });
    json!({
        "rbac": {"create": true},
        "crds": {"enabled": true, "validationFailurePolicy": "Fail"},
        "prometheus": {"metricsPort": 7472, "rbacPrometheus": true},
        "controller": {
            "enabled": true,
            "logLevel": "info",
            "image": {"repository": "quay.io/metallb/controller"},
            "strategy": {"type": "RollingUpdate"},
            "serviceAccount": {"create": true},
            "securityContext": {"runAsNonRoot": true, "runAsUser": 65534, "fsGroup": 65534},
            "livenessProbe": probe,
            "readinessProbe": probe,
        },
        "speaker": {
            "enabled": true,
            "image": {"repository": "quay.io/metallb/speaker"},
            "memberlist": {"enabled": true, "mlBindPort": 7946, "mlSecretKeyPath": "/etc/ml_secret_key"},
            "excludeInterfaces": {"enabled": true},
            "updateStrategy": {"type": "RollingUpdate"},
            "serviceAccount": {"create": true},
            "livenessProbe": probe,
            "readinessProbe": probe,
            "startupProbe": {"enabled": true, "failureThreshold": 30, "periodSeconds": 5},
            "frr": {"image": {"repository": "quay.io/frrouting/frr"}, "metricsPort": 7473},
        },
    })
}
