//! Recognises the settings of an old product in text of any syntax: YAML, a template, HCL, a script or a program.
//!
//! A product's name alone is no sign, because dashboards, lists of versions and other applications mention it too.

use std::sync::LazyLock;

use gitops::yaml::{Document, field};
use regex::bytes::Regex;
use serde_json::Value;

const PRODUCT: &str = "(metal[_-]?lb|kube[_-]?vip|purelb|openelb|porterlb|cilium[_-]?(bgp|l2|lb|load_?balancer))";
/// Parts of the names of settings that decide what is announced, and where.
const TOPIC: &str = "(addr|pool|range|cidr|subnet|_ips?|peer|asn|bgp|arp|layer2|protocol|interface|iface|\
                     node_?selector|toleration|affinity|balancer_?class|lb[_-]class)";
/// The end of a key and the start of its value.
const IS: &str = r#"["']?[ \t]*[:=]"#;

struct Signs {
    /// Comments, and the annotations with which an application asks for an address.
    noise: Regex,
    product: Regex,
    /// A manifest or a key that only the products have.
    certain: Regex,
    /// The text installs a product's chart, or has a section for a product.
    installs: Regex,
    values: Regex,
    topic: Regex,
    /// An installer's variable, or an address beside a product's name.
    variable: Regex,
    placement: Regex,
}

#[expect(clippy::unwrap_used, reason = "the patterns are constants")]
static SIGNS: LazyLock<Signs> = LazyLock::new(|| {
    let any = |patterns: &[&str]| {
        let pattern = patterns.join("|").replace("PRODUCT", PRODUCT).replace("TOPIC", TOPIC).replace("IS", IS);
        Regex::new(&format!("(?m-u){pattern}")).unwrap()
    };
    Signs {
        noise: any(&[r"(^|[ \t])(#|//).*", r"PRODUCT\\*\.(io|universe\\*\.tf)/[a-uw-z].*"]),
        product: any(&["PRODUCT"]),
        certain: any(&[
            r"api_?version\W+((metallb|purelb)\.io|bgp\.purelb\.io|frrk8s\.metallb\.io|network\.kubesphere\.io)/v",
            r"(kind\W+|new [\w.]*)(ipaddresspool|l2advertisement|bgpadvertisement|cilium(loadbalancer|l2|bgp))",
            r"(^|[^\w-])(address-pools|peer-address|(cidr|range)-global)IS",
            r"\b(vip_arp|vip_interface|svc_enable|cp_enable)\b",
            r"\b(l2announcements|bgpcontrolplane)\W+enabled\b",
            r"kube-vip.* manifest (pod|daemonset)",
        ]),
        installs: any(&[
            r"chart(_?ref|_?name)?IS[ \t]*\S*PRODUCT",
            r"helm (install|upgrade)(.|\\\r?\n)*PRODUCT",
            r"^\W*PRODUCT(_?(helm_)?(config|values))?IS[ \t]*(\{|\r?$)",
        ]),
        values: any(&[r"\bvalue(s|_?files)\w*IS", r"\bset\w*[ \t]*[:={]", " --(set|values)", " -f "]),
        topic: any(&[r"TOPIC\w*IS", r"\bspeakerIS"]),
        variable: any(&[
            r#"^\W*(export |variable ")?\w*PRODUCT[\w.]*TOPIC\w*(IS|" \{)"#,
            r"PRODUCT.*\b\d+\.\d+\.\d+\.\d+[-/]\d",
        ]),
        placement: any(&["nodeselector|affinity|tolerations|lb-class"]),
    }
});

fn normalize(text: &str) -> Vec<u8> {
    SIGNS.noise.replace_all(text.to_ascii_lowercase().as_bytes(), b"").into_owned()
}

/// Whether the file, or one of the two directories above it, is named after a product.
fn is_named(file: &str) -> bool {
    file.to_lowercase().rsplit('/').take(3).any(|name| SIGNS.product.is_match(name.as_bytes()))
}

fn in_text(text: &[u8]) -> bool {
    SIGNS.certain.is_match(text)
        || SIGNS.installs.is_match(text) && (SIGNS.values.is_match(text) || SIGNS.topic.is_match(text))
}

/// Whether a file that has no Kubernetes objects has settings.
pub(super) fn in_file(name: &str, text: &str) -> bool {
    if text.contains("\"panels\"") || text.contains("openAPIV3Schema") {
        return false;
    }
    let text = normalize(text);
    let is_values = name.contains("values") && text.contains(&b':');
    in_text(&text) || SIGNS.variable.is_match(&text) || is_named(name) && (is_values || SIGNS.topic.is_match(&text))
}

/// Whether an object of another tool has settings inside. Variables do not count, because the stack keeps Flux's.
pub(super) fn in_object(document: &Document) -> bool {
    if ["CustomResourceDefinition", "ClusterServiceVersion"].contains(&document.kind()) {
        return false;
    }
    // A release's `chartRef` need not name the chart.
    let has_speaker = document.value["spec"]["values"]["speaker"].is_object();
    in_text(&normalize(&lines(&document.value))) || has_speaker && is_about_product(document)
}

/// Whether a kustomization or a partial DaemonSet changes where the speakers run, or which class they serve.
pub(super) fn in_patch(document: &Document) -> bool {
    let text = lines(&document.value);
    // A JSON patch in a file of its own has no target, so its kustomization stands for it.
    let mut patches = ["patches", "patchesJson6902"].into_iter().flat_map(|key| field::items(&document.value[key]));
    let has_file = patches.any(|patch| patch["target"]["kind"] == "DaemonSet" && patch["path"].is_string());
    text.contains("DaemonSet")
        && is_about_product(document)
        && (has_file || SIGNS.placement.is_match(&normalize(&text)))
}

fn is_about_product(document: &Document) -> bool {
    let text = format!("{}\n{}", document.qualified_title(), lines(&document.value));
    is_named(&document.place().file) || SIGNS.product.is_match(&normalize(&text))
}

/// A value as `key: value` lines, without the sections that only refer to other objects.
fn lines(value: &Value) -> String {
    const REFERENCES: [&str; 6] =
        ["metadata", "status", "dependsOn", "ignoreDifferences", "driftDetection", "healthChecks"];
    match value {
        Value::Object(map) => map
            .iter()
            .filter(|(key, _)| !REFERENCES.contains(&key.as_str()))
            .fold(String::new(), |text, (key, value)| text + "\n" + key + ": " + &lines(value)),
        Value::Array(items) => items.iter().fold(String::new(), |text, item| text + "\n" + &lines(item)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => field::text(value),
    }
}
