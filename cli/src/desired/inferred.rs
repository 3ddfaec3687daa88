//! Infers the `LoadBalancer` Services that charts and controllers will make, without rendering or running them.
//!
//! Charts agree on little but the names of a Service's own fields, so values are searched for those at any depth.

use operator_core::address::input::request::is_request_annotation;
use operator_core::address::{ServiceFacts, ServiceKey};
use serde_json::{Value, json};

use super::{Desired, Service, find, service};
use crate::input::field::{join, nest};
use crate::input::vars::has_variable;
use crate::input::{Document, is_template};
use crate::repository::kinds::{is_gateway, items};
use crate::repository::unread::Owner;
use crate::repository::values::{Values, all_values, merge};
use crate::repository::{Entry, LeftOut, Unread, charts};

/// Charts whose Service is a `LoadBalancer` by default, and the path of its values.
const LOAD_BALANCER_CHARTS: [(&str, &str); 4] = [
    ("ingress-nginx", "controller.service"),
    ("nginx-ingress", "controller.service"),
    ("traefik", "service"),
    ("kong", "proxy"),
];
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

impl Desired {
    /// Adds the Services in a release's values, and the release as unread.
    pub(super) fn add_chart(&mut self, release: &Entry, sources: &[Entry]) {
        let document = &release.document;
        let spec = &document.value["spec"];
        let mut ciphertexts = release.ciphertexts.clone();
        let mut values = all_values(release, |kind, name| {
            let source = find(&self.sources, kind, name, document.namespace())?;
            ciphertexts.extend(source.ciphertexts.clone());
            Some(&source.document)
        });
        let source =
            find(sources, "OCIRepository", spec["chartRef"]["name"].as_str().unwrap_or_default(), document.namespace());
        let source = source.map_or(&Value::Null, |source| &source.document.value["spec"]);
        let chart = [&spec["chart"]["spec"]["chart"], &source["url"], &spec["chartRef"]["name"], &spec["chart"]];
        let chart =
            chart.into_iter().find_map(Value::as_str).unwrap_or_default().rsplit('/').next().unwrap_or_default();
        add_defaults(&mut values.merged, charts::dependencies(release).chain([(chart, "")]));

        let namespace = spec["targetNamespace"].as_str().or(document.namespace());
        let name = spec["releaseName"].as_str().unwrap_or(document.name());
        let owner = Owner::default().or_labels("helm.toolkit.fluxcd.io/", document);
        let owner = owner.or_label("app.kubernetes.io/instance", name, namespace).or_label("release", name, namespace);
        let blocks = blocks(&values.merged);
        let service_values = json!(subtrees(&values.merged, &|key| is_about_services(key)));
        let templates = items(&spec["loadBalancerTemplates"]).collect::<Vec<_>>();
        let shape = json!({
            "chart": [chart, spec["chart"]["spec"]["version"], spec["version"], source["ref"], spec["dependencies"]],
            "names": [name, namespace, subtrees(&values.merged, &|key| key.to_lowercase().ends_with("nameoverride"))],
            "templates": [templates, (blocks.is_empty() && !templates.is_empty()).then_some(&service_values)],
            "unread": [spec["postRenderers"], values.unread],
        });
        let unread = Unread {
            makes_load_balancer: !blocks.is_empty() || !templates.is_empty(),
            shape,
            service_values,
            owner,
            ..Unread::of(document, "its chart is not rendered")
        };
        let entry = Entry { ciphertexts, left_out: release.left_out.clone(), ..Entry::new(document.clone()) };
        self.add_blocks(&entry, (namespace, name), (blocks, &values), unread);
    }

    /// Adds the Service of a Gateway, or of another object whose controller makes one.
    pub(super) fn add_controlled(&mut self, entry: &Entry) {
        let document = &entry.document;
        let (spec, name) = (&document.value["spec"], document.name());
        let (mut blocks, mut owner) = (self::blocks(&json!({"spec": spec})), Owner::default());
        if is_gateway(document) {
            blocks = gateway(&document.value, "").into_iter().collect();
            owner = owner.or_labels("gateway.envoyproxy.io/owning-gateway-", document);
            for label in ["gateway.networking.k8s.io/gateway-name", "io.cilium.gateway/owning-gateway"] {
                owner = owner.or_label(label, name, document.namespace());
            }
        } else if blocks.is_empty() {
            return;
        }
        let unread = Unread {
            makes_load_balancer: true,
            shape: json!([spec["gatewayClassName"], spec["infrastructure"]["parametersRef"]]),
            service_values: json!([spec["addresses"], spec["infrastructure"]]),
            owner,
            ..Unread::of(document, "its controller makes the Service")
        };
        let values = Values { layers: vec![document.clone()], ..Values::default() };
        self.add_blocks(entry, (document.namespace(), name), (blocks, &values), unread);
    }

    fn add_blocks(
        &mut self,
        entry: &Entry,
        (namespace, name): (Option<&str>, &str),
        (blocks, values): (Vec<Block>, &Values),
        maker: Unread,
    ) {
        for Block { path, evidence, mut manifest, .. } in blocks {
            let place = values.place_of(&evidence).unwrap_or_else(|| entry.document.place());
            let (namespace, has_namespace) = (namespace.unwrap_or("default"), namespace.is_some());
            let key = ServiceKey::new(namespace, format!("{name}:{path}").trim_end_matches(':'));
            manifest["metadata"]["name"] = key.name().into();
            manifest["metadata"]["namespace"] = namespace.into();
            match entry.left_out.clone().map_or_else(|| facts_of(&manifest).map_err(LeftOut::Unresolved), Err) {
                Ok(facts) => {
                    let (object, name) = (maker.object.clone(), format!("{namespace}/{name}"));
                    let origin = Some(Origin { object, field: path, name, owner: maker.owner.clone() });
                    self.insert(Service { facts, place, has_namespace, origin });
                }
                Err(why) => {
                    let text = manifest.to_string();
                    let ciphertexts: Vec<_> =
                        entry.ciphertexts.iter().filter(|(name, _)| text.contains(name)).collect();
                    let (object, shape) = (format!("Service of {}", maker.object), json!([manifest, ciphertexts]));
                    let unread = Unread::service(place, object, Some(key), &why, shape);
                    self.unread.push(Unread { owner: maker.owner.clone(), ..unread });
                }
            }
        }
        if entry.left_out.is_none() {
            self.unread.push(maker);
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

fn is_about_services(key: &str) -> bool {
    let key = key.to_lowercase();
    (key.contains("service") || key.contains("loadbalancer")) && !key.contains("account") && !key.contains("monitor")
}

/// The outermost values whose key `is_wanted` selects.
fn subtrees<'a>(value: &'a Value, is_wanted: &dyn Fn(&str) -> bool) -> Vec<(&'a String, &'a Value)> {
    let fields = value.as_object().into_iter().flatten();
    fields
        .flat_map(|(key, inner)| if is_wanted(key) { vec![(key, inner)] } else { subtrees(inner, is_wanted) })
        .collect()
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

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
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
    if !addresses.is_empty() {
        found.manifest["spec"]["loadBalancerIP"] = addresses.join(",").into();
    }
    Some(found)
}

#[cfg(test)]
mod tests;
