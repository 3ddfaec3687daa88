//! The link for a deleted Service that keeps its address. lbstack sets no finalizer, so each is another controller's.

use operator_core::address::input::view::ServiceView;
use operator_core::json::{items, name};
use serde_json::{Value, json};

use super::chain::{Link, State};
use crate::cluster::installation::Source;

/// Reads the whole Service, because the allocator's view of it lacks the finalizers.
pub(super) fn links(cluster: &dyn Source, service: &ServiceView) -> Vec<Link> {
    if !service.facts().deleting {
        return Vec::new();
    }
    let key = service.key();
    let all = cluster.select("v1", "services", key.namespace(), "").unwrap_or_default();
    all.iter()
        .filter(|object| name(object) == key.name())
        .flat_map(|object| of_object(key.namespace(), object))
        .collect()
}

fn of_object(namespace: &str, service: &Value) -> Vec<Link> {
    let name = name(service);
    let link = |finalizer: &str| {
        let message = format!("{namespace}/{name} is deleted, but the finalizer {finalizer} keeps it and its address");
        let patch = json!({"metadata": {"$deleteFromPrimitiveList/finalizers": [finalizer]}});
        let fix = format!(
            "if that finalizer's controller is gone, run `kubectl patch service {name} -n {namespace} -p '{patch}'`"
        );
        Link { state: State::Warning, ..Link::broken("Finalizer", message, Some(&fix)) }
    };
    items(&service["metadata"]["finalizers"]).filter_map(Value::as_str).map(link).collect()
}
