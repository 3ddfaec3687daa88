//! Recognizes the charts and remote sources that install the controller or the CRD behind a load balancer.
//!
//! No manifest links a Gateway to the release of its controller, so they are matched by the words in their names.

use std::collections::BTreeSet;

use gitops::diff;
use gitops::yaml::Document;
use serde_json::json;

use super::values::is_controller_switch;
use crate::repository::desired::Desired;
use crate::repository::kinds::is_gateway;
use crate::repository::services::inferred::chart_of;

/// Parts of the names of classes and controllers that name no product.
const COMMON_WORDS: &str =
    "gateway gatewayclass controller ingress class external internal public private default main local";
const MIN_WORD: usize = 4;

/// The words that name the controller and the CRD of an object.
pub(super) fn words<'a>(version: &'a Desired, object: &'a Document) -> Vec<&'a str> {
    let class = |kind, name_field: &str, controller_field: &str| {
        let name = object.value["spec"][name_field].as_str()?;
        let class = version.entries.find(kind, name, None);
        class.and_then(|class| class.document.value["spec"][controller_field].as_str()).or(Some(name))
    };
    let name = class("GatewayClass", "gatewayClassName", "controllerName")
        .or_else(|| class("IngressClass", "ingressClassName", "controller"))
        .or_else(|| object.group().rsplit('.').nth(1));
    distinctive(name.unwrap_or_default()).chain(is_gateway(object).then_some("gateway")).collect()
}

/// Whether a chart or remote source has one of the `words` in its names, or turns an ingress controller on.
pub(super) fn is_controller(version: &Desired, position: usize, words: &BTreeSet<&str>) -> bool {
    let source = &version.entries[position];
    let (document, spec) = (&source.document, &source.document.value["spec"]);
    let chart = chart_of(document, &version.entries);
    let names = json!([document.name(), document.namespace(), chart, spec["url"], spec["repoURL"]]).to_string();
    // The chart `kong` has the controller `konghq.com`.
    let is_named = |word: &&str| names.contains(word) || distinctive(chart).any(|own| word.starts_with(own));
    let has_switch = || {
        diff::fields(&version.values_at(position), &json!({}))
            .iter()
            .any(|it| it.values[0] == Some(&json!(true)) && is_controller_switch(&it.field))
    };
    words.iter().any(is_named) || has_switch()
}

fn distinctive(name: &str) -> impl Iterator<Item = &str> {
    let words = name.split(|it: char| !it.is_ascii_alphanumeric());
    words.filter(|word| word.len() >= MIN_WORD && !COMMON_WORDS.split(' ').any(|common| common == *word))
}
