//! Infers the `LoadBalancer` Services that charts and controllers will make, without rendering or running them.
//!
//! Charts agree on little but the names of a Service's own fields, so values are searched for those at any depth.

use crds::names::annotation::LOAD_BALANCER_IPS;
use gitops::substitute::has_variable;
use gitops::yaml::field::{items, join, merge, nest, text};
use gitops::yaml::{Document, is_template};
use gitops::{Object, Objects, helm};
use operator_core::address::input::request::is_request_annotation;
use operator_core::address::{ServiceFacts, ServiceKey};
use serde_json::{Value, json};

use super::{Desired, Service, service, why_unread};
use crate::repository::kinds::{is_any_release, is_gateway, is_load_balancer_type};
use crate::repository::unread::Unread;
use crate::repository::unread::{LoadBalancer, Owner};
use crate::repository::values::{Values, all_values};

/// Istio's chart for an ingress gateway.
const ISTIO_GATEWAY: &str = "gateway";
/// Charts whose Service is a `LoadBalancer` by default, and the path of its values.
const LOAD_BALANCER_CHARTS: [(&str, &str); 10] = [
    ("ingress-nginx", "controller.service"),
    ("nginx-ingress", "controller.service"),
    ("traefik", "service"),
    ("kong", "proxy"),
    ("nginx-ingress-controller", "service"),
    ("haproxy-ingress", "controller.service"),
    ("contour", "envoy.service"),
    ("emissary-ingress", "service"),
    ("k8s-gateway", "service"),
    (ISTIO_GATEWAY, "service"),
];
/// Show that the templates of a chart make a load balancer or configure lbstack. Quotes do not count.
const TEMPLATE_WORDS: [&str; 4] = ["type: LoadBalancer", "default LoadBalancer", "kind: Gateway", "lbstack.dev/v1"];
/// The fields with which Argo CD and Flux name a source.
pub(crate) const APPLIER_WORDS: [&str; 2] = ["repoURL", "sourceRef"];
/// The fields of a Service's spec on which its address depends.
const SPEC_FIELDS: [&str; 4] = ["loadBalancerIP", "loadBalancerClass", "ipFamilies", "ipFamilyPolicy"];

/// The origin of a Service that has no manifest.
#[derive(Clone, Debug)]
pub(crate) struct Origin {
    /// The release, Gateway or custom resource.
    pub(crate) object: String,
    /// The path of the Service's values within it.
    pub(crate) field: String,
    /// The likely namespace and name. The key has the field as well, since one release may make several Services.
    pub(crate) name: String,
    pub(crate) owner: Owner,
}

/// A map that describes one Service.
struct Block {
    path: String,
    /// The path of the field that shows best that it is a `LoadBalancer`.
    evidence: String,
    /// It has `type: LoadBalancer`, and not only a request.
    has_type: bool,
    /// The Service's manifest, with a placeholder for its name.
    manifest: Value,
}

/// An object that can make Services which have no manifest: a chart, a remote source, a Gateway or a custom resource.
#[derive(Debug)]
pub(crate) struct ServiceSource {
    pub(crate) owner: Owner,
    pub(crate) load_balancer: LoadBalancer,
    /// It may apply other files of the repository, as helmfile does, or a chart that makes Applications.
    pub(crate) may_apply: bool,
    /// The paths of the values that describe its `LoadBalancer` Services.
    pub(crate) blocks: Vec<String>,
}

impl Desired {
    /// Adds the Services that can be inferred from `entries[index]`, and the object itself as unread.
    pub(super) fn add_source(&mut self, index: usize, entries: &Objects) {
        let (entry, document) = (&entries[index], &entries[index].document);
        let (spec, owner) = (&document.value["spec"], owner_of(entry));
        let mut values = Values { layers: vec![document.clone()], ..Values::default() };
        let mut may_apply = document.kind() == "installer of";
        let (blocks, is_known, reason) = if entry.is_expanded {
            return;
        } else if let Some(reason) = entry.opaque {
            let text = spec.to_string();
            let is_known = match spec.get("files") {
                // A generator such as KSOPS may make the Secret of a password.
                Some(_) => self.configuration.is_named_in(&text),
                None => names_load_balancer_chart(&text),
            };
            (Vec::new(), is_known || text.contains("oadBalancer"), reason)
        } else if is_any_release(document) {
            values = all_values(entry, |kind, name| Some(&entries.find(kind, name, document.namespace())?.document));
            add_defaults(&mut values.merged, helm::dependencies(entry).chain([(chart_of(document, entries), "")]));
            let templates = text(&spec["templates"]).replace("\\\"", "");
            let all = templates.clone() + &values.merged.to_string();
            // Only a key counts. The values for Flux's metrics, for example, name these fields too.
            may_apply = APPLIER_WORDS.iter().any(|word| all.replace('"', "").contains(&format!("{word}:")));
            let is_known = TEMPLATE_WORDS.iter().any(|word| templates.contains(word))
                || (may_apply && names_load_balancer_chart(&all))
                || json!([spec["postRenderers"], spec["set"]]).to_string().contains("oadBalancer")
                || asks_for_load_balancer(&values.merged, "");
            (blocks(&values.merged), is_known, "its chart is not rendered")
        } else if is_gateway(document) {
            (Vec::from_iter(gateway(&document.value, "")), true, "its controller makes the Service")
        } else {
            (blocks(&json!({"spec": spec})), true, "its controller makes the Service")
        };
        let load_balancer = if is_known || !blocks.is_empty() { LoadBalancer::Known } else { LoadBalancer::Possible };
        let paths = blocks.iter().map(|block| block.path.clone()).collect();
        blocks.into_iter().for_each(|block| self.add_block(entry, block, (&values, &owner)));
        if entry.left_out.is_none() || (is_known && entry.opaque.is_some()) {
            self.unread.push(Unread { load_balancer, ..Unread::of(document, reason) });
        }
        self.sources.insert(index, ServiceSource { owner, load_balancer, may_apply, blocks: paths });
    }

    fn add_block(&mut self, entry: &Object, block: Block, (values, owner): (&Values, &Owner)) {
        let (Block { path, evidence, mut manifest, .. }, document) = (block, &entry.document);
        let place = values.place_of(&evidence).unwrap_or_else(|| document.place());
        let ((namespace, name), object) = (installed_as(document), document.qualified_title());
        let (namespace, has_namespace) = (namespace.unwrap_or("default"), namespace.is_some());
        let key = ServiceKey::new(namespace, format!("{name}:{path}").trim_end_matches(':'));
        merge(&mut manifest, &json!({"metadata": {"name": key.name(), "namespace": namespace}}));
        // A pool may select the labels that a Gateway's controller puts on its Service.
        for (label, value) in owner.labels().filter(|_| is_gateway(document)) {
            manifest["metadata"]["labels"][label] = value.as_str().into();
        }
        match why_unread(entry).map_or_else(|| facts_of(&manifest), Err) {
            Ok(facts) => {
                let origin = Origin { object, field: path, name: format!("{namespace}/{name}"), owner: owner.clone() };
                self.insert(entry, Service { facts, place, has_namespace, origin: Some(origin) });
            }
            Err(why) => self.leave_out(entry, Unread::new(place, format!("Service of {object}"), why), Some(key)),
        }
    }
}

/// The namespace and the name under which a source installs its objects.
pub(crate) fn installed_as(document: &Document) -> (Option<&str>, &str) {
    let spec = &document.value["spec"];
    let namespace = spec["targetNamespace"].as_str().or(spec["destination"]["namespace"].as_str());
    (namespace.or(document.namespace()), spec["releaseName"].as_str().unwrap_or(document.name()))
}

/// The name that Flux gives to a release which has a `targetNamespace` and no `releaseName`.
pub(crate) fn prefixed_name(release: &Document) -> Option<String> {
    let spec = &release.value["spec"];
    let namespace = spec["targetNamespace"].as_str()?;
    (release.kind() == "HelmRelease" && spec["releaseName"].is_null())
        .then(|| format!("{namespace}-{}", release.name()))
}

/// The labels by which the objects of a source are recognized.
pub(crate) fn owner_of(Object { document, opaque, .. }: &Object) -> Owner {
    let (prefix, labels) = if is_gateway(document) {
        let labels = ["gateway.networking.k8s.io/gateway-name", "io.cilium.gateway/owning-gateway"];
        ("gateway.envoyproxy.io/owning-gateway-", labels)
    } else {
        let prefix = if opaque.is_some() { "kustomize.toolkit.fluxcd.io/" } else { "helm.toolkit.fluxcd.io/" };
        (prefix, ["app.kubernetes.io/instance", "release"])
    };
    let (namespace, name) = installed_as(document);
    let mut owner = Owner::default().or_labels(prefix, document);
    if let Some(name) = prefixed_name(document) {
        owner = labels.iter().fold(owner, |it, label| it.or_label(label, &name, namespace));
    }
    labels.iter().fold(owner, |it, label| it.or_label(label, name, namespace))
}

/// The name of a release's chart. A `HelmChartConfig` of k3s is named after its chart.
pub(crate) fn chart_of<'a>(release: &'a Document, entries: &'a Objects) -> &'a str {
    let (spec, namespace) = (&release.value["spec"], release.namespace());
    let source = spec["chartRef"]["name"].as_str().and_then(|name| entries.find("OCIRepository", name, namespace));
    let url = source.map_or(&Value::Null, |source| &source.document.value["spec"]["url"]);
    let chart = [&spec["chart"]["spec"]["chart"], url, &spec["chartRef"]["name"], &spec["chart"]];
    let configured = (release.kind() == "HelmChartConfig").then(|| release.name());
    chart.into_iter().find_map(Value::as_str).or(configured).and_then(|it| it.rsplit('/').next()).unwrap_or_default()
}

/// Whether a text has the name of a chart that makes a load balancer by default. Istio's name is too common a word.
pub(crate) fn names_load_balancer_chart(text: &str) -> bool {
    LOAD_BALANCER_CHARTS.iter().any(|(name, _)| *name != ISTIO_GATEWAY && text.contains(name))
}

/// Whether Helm values ask, or may ask, for a load balancer, even in a form from which no Service can be inferred.
fn asks_for_load_balancer(values: &Value, path: &str) -> bool {
    let asks = |(key, inner): (&String, &Value)| {
        let path = join(path, key).to_lowercase();
        let is_switch = path.ends_with("loadbalancer") && (*inner == true || inner["enabled"] == true);
        let is_hidden = inner.as_str().is_some_and(|text| has_variable(text) || text.starts_with("ENC["));
        let is_open = is_hidden && path.contains("service") && path.ends_with("type");
        is_switch || is_open || is_load_balancer_type(inner) || asks_for_load_balancer(inner, &path)
    };
    // A bare type in a list is a filter, as that of external-dns.
    items(values).any(|it| (is_load_balancer_type(it) && *it != "LoadBalancer") || asks_for_load_balancer(it, path))
        || values.as_object().is_some_and(|map| values["enabled"] != false && map.iter().any(asks))
}

/// Whether a field of a chart's values or of a Gateway goes into the request of an inferred Service.
pub(crate) fn is_request(field: &str) -> bool {
    match field.split_once("nnotations.") {
        Some((_, key)) => is_request_annotation(key),
        None => {
            let parts = ["serviceLabels.", ".labels.", "spec.addresses"];
            !field.starts_with("metadata.") && SPEC_FIELDS.iter().chain(&parts).any(|name| field.contains(name))
        }
    }
}

/// The facts of an inferred manifest, or why they cannot be known.
fn facts_of(manifest: &Value) -> Result<ServiceFacts, String> {
    let request = [&manifest["metadata"]["annotations"], &manifest["spec"]];
    let mut texts =
        request.into_iter().filter_map(Value::as_object).flat_map(|map| map.values()).filter_map(Value::as_str);
    if let Some(text) = texts.find(|text| has_variable(text) || is_template(text)) {
        return Err(format!("{text} has no value"));
    }
    let mut facts = service::facts(&mut Document::new("", manifest.clone())).map_err(|finding| finding.message)?;
    service::assume_families(&mut facts);
    Ok(facts)
}

/// Puts the default type under the values of each chart, given with the key of its values, that has a `LoadBalancer`.
fn add_defaults<'a>(values: &mut Value, charts: impl Iterator<Item = (&'a str, &'a str)>) {
    for (chart, key) in charts {
        if let Some((_, path)) = LOAD_BALANCER_CHARTS.iter().find(|(name, _)| *name == chart) {
            let mut defaults = nest(&join(key, path), json!({"type": "LoadBalancer"}));
            merge(&mut defaults, values);
            *values = defaults;
        }
    }
}

fn blocks(values: &Value) -> Vec<Block> {
    let mut found = Vec::new();
    search(values, "", &mut found);
    // Some charts take the annotations and the type of one Service in different places.
    let pins =
        |block: &Block| facts_of(&block.manifest).map(|facts| service::named_addresses(&facts)).unwrap_or_default();
    let typed: Vec<_> = found.iter().filter(|block| block.has_type).flat_map(pins).collect();
    found.retain(|block| block.has_type || !pins(block).iter().any(|address| typed.contains(address)));
    found
}

fn search(value: &Value, path: &str, found: &mut Vec<Block>) {
    for (index, item) in items(value).enumerate() {
        // A name stays the same when an item is inserted before it.
        let label = item["name"].as_str().map_or_else(|| index.to_string(), str::to_owned);
        search(item, &format!("{path}[{label}]"), found);
    }
    let Some(map) = value.as_object().filter(|_| value["enabled"] != false) else { return };
    let block = if value["kind"] == "Gateway" { gateway(value, path) } else { block(value, path) };
    // `block` has looked into these two. Without a Service in them they may be any object's, and hold one further down.
    let has_service = block.is_some() || type_of(value).is_some();
    found.extend(block);
    for (key, inner) in map.iter().filter(|(key, _)| !has_service || !["spec", "metadata"].contains(&key.as_str())) {
        search(inner, &join(path, key), found);
    }
}

/// The type of Service that a map names, and the path of that field.
fn type_of(map: &Value) -> Option<(&'static str, &str)> {
    let fields = [("spec.type", &map["spec"]["type"]), ("type", &map["type"]), ("serviceType", &map["serviceType"])];
    let is_type = |text: &&str| ["LoadBalancer", "ClusterIP", "NodePort", "ExternalName"].contains(text);
    fields.into_iter().find_map(|(path, value)| Some((path, value.as_str().filter(is_type)?)))
}

/// The request annotations in a map, under any of the keys that charts use, each with its path.
fn annotations(map: &Value) -> Vec<(String, &String, &Value)> {
    let is_holder = |key: &str| key.to_lowercase().contains("annotations") && !key.starts_with("pod");
    let holders = map.as_object().into_iter().flatten().filter(|(key, _)| is_holder(key));
    let holders = holders
        .map(|(key, inner)| (key.as_str(), inner))
        .chain([("metadata.annotations", &map["metadata"]["annotations"])]);
    let all = holders.flat_map(|(holder, inner)| inner.as_object().into_iter().flatten().map(move |it| (holder, it)));
    let requests = all.filter(|(_, (key, value))| is_request_annotation(key) && is_set(value));
    requests.map(|(holder, (key, value))| (join(holder, key), key, value)).collect()
}

fn is_set(value: &Value) -> bool {
    !value.is_null() && *value != "" && *value != json!([])
}

/// The Service that a map describes. A request without a type counts, since a chart's default type is unknown.
fn block(map: &Value, path: &str) -> Option<Block> {
    let field = |name: &str| {
        let candidates = [(name.to_owned(), &map[name]), (join("spec", name), &map["spec"][name])];
        candidates.into_iter().find(|(_, value)| is_set(value))
    };
    let annotations = annotations(map);
    let request = field("loadBalancerIP").map(|(path, _)| path).or(annotations.first().map(|(path, ..)| path.clone()));
    let evidence = match type_of(map) {
        Some((path, "LoadBalancer")) => request.unwrap_or_else(|| path.to_owned()),
        Some(_) => return None,
        None => request?,
    };
    let mut spec: Value = SPEC_FIELDS.iter().filter_map(|name| Some((*name, field(name)?.1.clone()))).collect();
    spec["type"] = "LoadBalancer".into();
    let annotations: Value = annotations.into_iter().map(|(_, key, value)| (key, text(value))).collect();
    let labels =
        [&map["labels"], &map["serviceLabels"], &map["metadata"]["labels"]].into_iter().filter_map(Value::as_object);
    let labels: Value = labels.flatten().map(|(key, value)| (key, text(value))).collect();
    let manifest =
        json!({"metadata": {"name": "inferred", "annotations": annotations, "labels": labels}, "spec": spec});
    Some(Block { path: path.to_owned(), evidence: join(path, &evidence), has_type: type_of(map).is_some(), manifest })
}

/// The Service of a Gateway that requests an address or a pool. Controllers copy `infrastructure` to the Service.
fn gateway(object: &Value, path: &str) -> Option<Block> {
    let (spec, infrastructure) = (&object["spec"], join(path, "spec.infrastructure"));
    let addresses =
        items(&spec["addresses"]).filter(|address| address["type"].as_str().is_none_or(|it| it == "IPAddress"));
    let addresses: Vec<_> = addresses.filter_map(|address| address["value"].as_str()).collect();
    let found = block(&spec["infrastructure"], &infrastructure).or_else(|| {
        let map = json!({"loadBalancerIP": addresses.join(","), "labels": spec["infrastructure"]["labels"]});
        Some(Block { evidence: join(path, "spec.addresses"), ..block(&map, path)? })
    });
    let mut found = Block { path: path.to_owned(), ..found? };
    let ipv6 = addresses.iter().filter(|address| address.contains(':')).count();
    if ipv6 > 1 || addresses.len() - ipv6 > 1 {
        // Only an annotation can request several addresses of one family.
        found.manifest["spec"]["loadBalancerIP"] = Value::Null;
        let requested = &mut found.manifest["metadata"]["annotations"][LOAD_BALANCER_IPS];
        if requested.is_null() {
            *requested = addresses.join(",").into();
        }
    } else if !addresses.is_empty() {
        found.manifest["spec"]["loadBalancerIP"] = addresses.join(",").into();
    }
    Some(found)
}

#[cfg(test)]
mod tests;
