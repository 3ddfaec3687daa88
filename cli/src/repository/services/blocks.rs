//! Finds the parts of Helm values, Gateways and custom resources that describe a `LoadBalancer` Service.
//!
//! Charts agree on little but the names of a Service's own fields, so values are searched for those at any depth.

use crds::names::annotation::LOAD_BALANCER_IPS;
use gitops::substitute::has_variable;
use gitops::yaml::field::{items, join, text};
use gitops::yaml::{Document, is_template};
use operator_core::address::ServiceFacts;
use operator_core::address::input::request::is_request_annotation;
use serde_json::{Value, json};

use super::manifest;

/// The fields of a Service's spec on which its address depends.
const SPEC_FIELDS: [&str; 4] = ["loadBalancerIP", "loadBalancerClass", "ipFamilies", "ipFamilyPolicy"];

/// A map that describes one Service.
pub(super) struct Block {
    pub(super) path: String,
    /// The path of the field that shows best that it is a `LoadBalancer`.
    pub(super) evidence: String,
    /// It has `type: LoadBalancer`, and not only a request.
    has_type: bool,
    /// The Service's manifest, with a placeholder for its name.
    pub(super) manifest: Value,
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
    // Some charts take the annotations and the type of one Service in different places.
    let pins =
        |block: &Block| facts_of(&block.manifest).map(|facts| manifest::named_addresses(&facts)).unwrap_or_default();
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
pub(super) fn gateway(object: &Value, path: &str) -> Option<Block> {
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
