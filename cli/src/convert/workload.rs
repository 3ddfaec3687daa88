//! The pods of the old products, whose flags and environment hold part of the configuration.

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
        if source.is_set() && !source.get("fieldRef").is_set() {
            name.warn("the value comes from another object and is left out; add it to the stack by hand");
        }
        Some((key, variable.get("value").take()))
    });
    Value::Object(variables.collect())
}

/// A container's `--flag=value`, `--flag value` and `--flag` arguments as a map.
pub(super) fn flags(container: &Field<'_>) -> Value {
    let mut arguments = ["command", "args"].into_iter().flat_map(|key| container.get(key).texts()).peekable();
    let mut flags = serde_json::Map::new();
    while let Some(argument) = arguments.next() {
        let Some(flag) = argument.strip_prefix('-').map(|flag| flag.trim_start_matches('-')) else { continue };
        let (name, value) = match flag.split_once('=') {
            Some((name, value)) => (name, value.to_owned()),
            None => (flag, arguments.next_if(|next| !next.starts_with('-')).unwrap_or_else(|| "true".to_owned())),
        };
        flags.insert(name.to_owned(), value.into());
    }
    flags.into()
}
