//! Finds the parts of Helm values, Gateways and custom resources that describe a `LoadBalancer` Service.
//!
//! Charts agree on little but the names of a Service's own fields, so values are searched for those at any depth.

use std::net::IpAddr;

use crds::names::annotation::LOAD_BALANCER_IPS;
use gitops::substitute::has_variable;
use gitops::yaml::field::{item_name, items, join, merge, text};
use gitops::yaml::{Document, is_template};
use operator_core::address::ServiceFacts;
use operator_core::address::input::request::is_request_annotation;
use serde_json::{Value, json};

use super::manifest;

/// The fields of a Service's spec on which its address depends.
const SPEC_FIELDS: [&str; 4] = ["loadBalancerIP", "loadBalancerClass", "ipFamilies", "ipFamilyPolicy"];
/// The key of the section that has the other fields of a Service whose type is in `serviceType`.
const SERVICE: &str = "service";

/// A map that describes one Service.
pub(super) struct Block {
    pub(super) path: String,
    /// The path of the field that shows best that it is a `LoadBalancer`.
    pub(super) evidence: String,
    /// It has `type: LoadBalancer`, and not only a request.
    has_type: bool,
    /// The Service's manifest, with a placeholder for its name.
    pub(super) manifest: Value,
    /// The ports and the selector, as fields of a spec. They may be incomplete, so the allocator does not get them.
    pub(super) traffic: Value,
}

impl Block {
    /// The Service of a Gateway that requests nothing.
    pub(super) fn of_listeners(listeners: &Value) -> Self {
        Self {
            path: String::new(),
            evidence: "spec.listeners".to_owned(),
            has_type: false,
            manifest: json!({"spec": {"type": "LoadBalancer"}}),
            traffic: json!({"ports": listeners}),
        }
    }

    fn addresses(&self) -> Vec<IpAddr> {
        facts_of(&self.manifest).map(|facts| manifest::named_addresses(&facts)).unwrap_or_default()
    }

    /// The path of the map that holds it.
    fn parent(&self) -> &str {
        self.path.rsplit_once('.').map_or("", |(parent, _)| parent)
    }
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
pub(super) fn facts_of(manifest: &Value) -> Result<ServiceFacts, String> {
    let request = [&manifest["metadata"]["annotations"], &manifest["spec"]];
    let mut texts =
        request.into_iter().filter_map(Value::as_object).flat_map(|map| map.values()).filter_map(Value::as_str);
    if let Some(text) = texts.find(|text| has_variable(text) || is_template(text)) {
        return Err(format!("{text} has no value"));
    }
    let mut facts = manifest::facts(&mut Document::new("", manifest.clone())).map_err(|finding| finding.message)?;
    manifest::assume_families(&mut facts);
    Ok(facts)
}

pub(super) fn blocks(values: &Value) -> Vec<Block> {
    let mut found = Vec::new();
    search(values, "", &mut found);

    // Some charts take the request and the type of one Service in different places.
    let (mut blocks, requests): (Vec<_>, Vec<_>) = found.into_iter().partition(|block| block.has_type);
    let mut separate = Vec::new();
    for request in requests {
        let repeats = |block: &Block| block.addresses().iter().any(|address| request.addresses().contains(address));
        if blocks.iter().any(repeats) {
            continue;
        }

        let mut children = Vec::from_iter(blocks.iter_mut().filter(|block| block.parent() == request.path));
        match &mut children[..] {
            [only] if only.addresses().is_empty() => {
                merge(&mut only.manifest, &request.manifest);
                only.evidence = request.evidence;
            }
            _ => separate.push(request),
        }
    }
    blocks.extend(separate);
    blocks
}

fn search(value: &Value, path: &str, found: &mut Vec<Block>) {
    for (index, item) in items(value).enumerate() {
        // A name stays the same when an item is inserted before it.
        let name = item_name(item).unwrap_or_else(|| index.to_string());
        search(item, &format!("{path}[{name}]"), found);
    }

    let Some(map) = value.as_object().filter(|_| value["enabled"] != false) else { return };
    let block = if value["kind"] == "Gateway" { gateway(value, path) } else { block(value, path) };
    let has_service = block.is_some() || type_of(value).is_some();
    found.extend(block);

    for (key, inner) in map {
        let path = join(path, key);
        if !has_service || !sections(value).any(|(section, _)| section == key) {
            search(inner, &path, found);
        } else if key == SERVICE {
            // This section may also hold a second Service.
            for (key, nested) in inner.as_object().into_iter().flatten() {
                search(nested, &join(&path, key), found);
            }
        }
    }
}

/// The maps that may hold the fields of the Service that `map` describes, each with its key.
fn sections(map: &Value) -> impl Iterator<Item = (&'static str, &Value)> {
    let is_split = map["serviceType"].is_string() && type_of(&map[SERVICE]).is_none();
    let inner = ["spec", "metadata"].into_iter().chain(is_split.then_some(SERVICE));
    [("", map)].into_iter().chain(inner.map(|key| (key, &map[key])))
}

/// The path and the value of a field of the Service that `map` describes.
fn field<'a>(map: &'a Value, name: &str) -> Option<(String, &'a Value)> {
    let (key, section) = sections(map).find(|(_, section)| is_set(&section[name]))?;
    Some((join(key, name), &section[name]))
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
    let mut requests = Vec::new();
    for (section, fields) in sections(map).filter(|(section, _)| *section != "spec") {
        for (holder, annotations) in fields.as_object().into_iter().flatten().filter(|(key, _)| is_holder(key)) {
            for (key, value) in annotations.as_object().into_iter().flatten() {
                if is_request_annotation(key) && is_set(value) {
                    requests.push((join(&join(section, holder), key), key, value));
                }
            }
        }
    }
    requests
}

fn is_set(value: &Value) -> bool {
    !value.is_null() && *value != "" && *value != json!([])
}

/// The Service that a map describes. A request without a type counts, since a chart's default type is unknown.
fn block(map: &Value, path: &str) -> Option<Block> {
    let field = |name: &str| field(map, name);
    let annotations = annotations(map);
    let request = field("loadBalancerIP").map(|(path, _)| path).or(annotations.first().map(|(path, ..)| path.clone()));
    let evidence = match type_of(map) {
        Some((path, "LoadBalancer")) => request.unwrap_or_else(|| path.to_owned()),
        Some(_) => return None,
        // The chart of a load balancer names its own class too, but not in a section about a Service.
        None if request.is_none() && path.to_lowercase().contains(SERVICE) => field("loadBalancerClass")?.0,
        None => request?,
    };
    let mut spec: Value = SPEC_FIELDS.iter().filter_map(|name| Some((*name, field(name)?.1.clone()))).collect();
    spec["type"] = "LoadBalancer".into();
    let annotations: Value = annotations.into_iter().map(|(_, key, value)| (key, text(value))).collect();
    let labels = sections(map)
        .map(|(_, section)| &section["labels"])
        .chain([&map["serviceLabels"]])
        .filter_map(Value::as_object);
    let labels: Value = labels.flatten().map(|(key, value)| (key, text(value))).collect();
    let manifest =
        json!({"metadata": {"name": "inferred", "annotations": annotations, "labels": labels}, "spec": spec});
    Some(Block {
        path: path.to_owned(),
        evidence: join(path, &evidence),
        has_type: type_of(map).is_some(),
        manifest,
        traffic: traffic(map),
    })
}

/// Charts take ports as a list, or as a map by name.
fn traffic(map: &Value) -> Value {
    let [ports, selector] = ["ports", "selector"].map(|name| field(map, name).map_or(&Value::Null, |(_, value)| value));
    let ports = items(ports).chain(ports.as_object().into_iter().flat_map(|ports| ports.values()));
    let ports = Vec::from_iter(ports.filter(|port| is_set(&port["port"]) && port["enabled"] != false));

    let is_literal = |value: &Value| value.as_str().is_some_and(|text| !is_template(text));
    json!({"ports": ports, "selector": selector.as_object().filter(|labels| labels.values().all(is_literal))})
}

/// The Service of a Gateway that requests an address or a pool. Controllers copy `infrastructure` to the Service.
pub(super) fn gateway(object: &Value, path: &str) -> Option<Block> {
    let (spec, infrastructure) = (&object["spec"], join(path, "spec.infrastructure"));
    let addresses =
        items(&spec["addresses"]).filter(|address| address["type"].as_str().is_none_or(|it| it == "IPAddress"));
    let addresses: Vec<_> = addresses.filter_map(|address| address["value"].as_str()).collect();
    let found = block(&spec["infrastructure"], &infrastructure).or_else(|| {
        let map = json!({"loadBalancerIP": addresses.join(","), "labels": spec["infrastructure"]["labels"]});
        Some(Block { evidence: join(path, "spec.addresses"), ..block(&map, path)? })
    });
    let mut found = Block { path: path.to_owned(), traffic: json!({"ports": spec["listeners"]}), ..found? };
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
