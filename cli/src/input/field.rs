//! Field paths as messages write them: `spec.pools[0].addresses[1]` or `spec.pools[production].addresses`.

use serde_json::Value;

/// One step of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step<'a> {
    Key(&'a str),
    Index(usize),
}

/// The path of a key below `parent`.
pub(crate) fn join(parent: &str, key: &str) -> String {
    if parent.is_empty() { key.to_owned() } else { format!("{parent}.{key}") }
}

/// The maps that hold `value` at a path in the notation of `helm --set`, where `\.` is a dot within a key.
pub(crate) fn nest(path: &str, value: Value) -> Value {
    let path = path.replace("\\.", "\0");
    path.rsplit('.').fold(value, |inner, key| serde_json::json!({key.replace('\0', "."): inner}))
}

/// Calls `each` with the path and the value of every string below `path`.
pub(crate) fn for_each_string(value: &mut Value, path: &str, each: &mut impl FnMut(&str, &mut Value)) {
    match value {
        Value::Object(map) => map.iter_mut().for_each(|(key, inner)| for_each_string(inner, &join(path, key), each)),
        Value::Array(items) => {
            for (index, inner) in items.iter_mut().enumerate() {
                for_each_string(inner, &format!("{path}[{index}]"), each);
            }
        }
        Value::String(_) => each(path, value),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Follows `path` as far as it exists. Returns the steps taken, and the value if the whole path exists.
pub(crate) fn follow<'a>(mut value: &'a Value, mut path: &str) -> (Vec<Step<'a>>, Option<&'a Value>) {
    let mut steps = Vec::new();
    while !path.is_empty() {
        let Some((step, inner, rest)) = first_step(value, path) else { return (steps, None) };
        steps.push(step);
        (value, path) = (inner, rest.strip_prefix('.').unwrap_or(rest));
    }
    (steps, Some(value))
}

fn first_step<'a, 'p>(value: &'a Value, path: &'p str) -> Option<(Step<'a>, &'a Value, &'p str)> {
    if let Some(items) = value.as_array() {
        let (label, rest) = path.strip_prefix('[')?.split_once(']')?;
        let index = label.parse().ok().or_else(|| items.iter().position(|item| item["name"] == label))?;
        return Some((Step::Index(index), items.get(index)?, rest));
    }
    // A key may contain dots, as those of annotations do, so the longest key that fits is taken.
    let fitting = value.as_object()?.iter().filter_map(|(key, inner)| {
        let rest = path.strip_prefix(key.as_str())?;
        (rest.is_empty() || rest.starts_with(['.', '['])).then_some((Step::Key(key), inner, rest))
    });
    fitting.min_by_key(|(_, _, rest)| rest.len())
}
