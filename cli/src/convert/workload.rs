//! The pods of the old products, whose flags and environment hold part of the configuration.

use redaction::names_secret;
use serde_json::Value;

use super::source::{Field, Object};

/// The pod spec of a DaemonSet, Deployment or Pod, and its container with this name or image.
pub(super) fn find<'a>(object: &'a Object, is_wanted: fn(&str, &str) -> bool) -> Option<(Field<'a>, Field<'a>)> {
    let pod = match (object.document.group(), object.document.kind()) {
        ("apps", "DaemonSet" | "Deployment") => object.spec().at("template.spec"),
        ("", "Pod") => object.spec(),
        _ => return None,
    };
    let container = pod.get("containers").items().into_iter().find(|container| {
        let text = |key: &str| container.value[key].as_str().unwrap_or_default();
        is_wanted(text("name"), text("image"))
    })?;
    Some((pod, container))
}

/// A container's environment as a map. A variable that is filled from the pod's own fields is left out.
pub(super) fn environment(container: &Field<'_>) -> Value {
    container
        .get("envFrom")
        .warn_if_set("the values come from another object and are left out; add them to the stack by hand");
    let variables = container.get("env").items().into_iter().filter_map(|variable| {
        let (name, source) = (variable.get("name"), variable.get("valueFrom"));
        let key = name.text()?;
        // kube-vip's password is never copied, so its source can stand for it.
        if key == "bgp_peerpass" && source.is_set() {
            return Some((key, source.take().to_string().into()));
        }
        if source.is_set() && !source.get("fieldRef").is_set() {
            name.warn("the value comes from another object and is left out; add it to the stack by hand");
        }
        Some((key, variable.get("value").take()))
    });
    Value::Object(variables.collect())
}

/// A container's `--flag=value`, `--flag value` and `--flag` arguments as a map.
pub(super) fn flags(container: &Field<'_>) -> Value {
    let fields = ["command", "args"].into_iter().flat_map(|key| container.get(key).items());
    let mut arguments = fields.filter_map(|field| Some(field.exact_text()?.trim().to_owned())).peekable();
    let mut flags = serde_json::Map::new();
    while let Some(argument) = arguments.next() {
        let Some(flag) = argument.strip_prefix('-').map(|flag| flag.trim_start_matches('-')) else { continue };
        // A password may start with a hyphen, and must not become the name of a flag.
        let next_flag = if names_secret(flag) { "--" } else { "-" };
        let (name, value) = match flag.split_once('=') {
            Some((name, value)) => (name, value.to_owned()),
            None => (flag, arguments.next_if(|next| !next.starts_with(next_flag)).unwrap_or_else(|| "true".to_owned())),
        };
        flags.insert(name.to_owned(), value.into());
    }
    flags.into()
}
