use super::*;
use crate::stack::error::Scope;
use crds::names::label;
use serde_json::json;

fn objects(kind: Kind, mut objects: Vec<Value>) -> Vec<Value> {
    objects.iter_mut().for_each(|object| object["kind"] = kind.to_string().into());
    objects
}

fn stack(spec: Value) -> Stack {
    Stack::read(&json!({"metadata": {"name": "main", "namespace": "lb", "generation": 2}, "spec": spec}))
}

fn values(data: Value) -> Value {
    json!({"metadata": {"name": "values", "namespace": "lb"}, "data": data})
}

#[test]
fn an_unreadable_spec_is_an_error_and_never_an_empty_stack() {
    let error = stack(json!({"pools": 7})).spec.unwrap_err();
    assert_eq!((error.reason, error.scope), (Reason::InvalidValue, Scope::WithinOneObject));
    assert!(error.object.contains("main"));
}

#[test]
fn a_stack_is_suspended_by_field_or_annotation() {
    assert!(!stack(json!({})).is_suspended);
    assert!(stack(json!({"suspend": true})).is_suspended);
    let annotated = json!({"metadata": {"annotations": {annotation::RECONCILE: "disabled"}}, "spec": {}});
    assert!(Stack::read(&annotated).is_suspended);
}

#[test]
fn documents_come_in_the_order_of_the_stack() {
    let objects = objects(Kind::ConfigMap, vec![values(json!({"values.yaml": "a: 1", "more": "b: 2"}))]);
    let both = stack(json!({"valuesFrom": [{"name": "values", "valuesKey": "more"}, {"name": "values"}]}));
    let found = documents(&objects[..], &both).unwrap();
    assert_eq!(found.iter().map(|d| d.yaml).collect::<Vec<_>>(), ["b: 2", "a: 1"]);
    assert_eq!(found[1].origin, "ConfigMap values, key values.yaml");
}

#[test]
fn missing_values_are_reported_unless_they_are_optional() {
    let objects = objects(Kind::ConfigMap, vec![values(json!({}))]);
    let without_key = documents(&objects[..], &stack(json!({"valuesFrom": [{"name": "values"}]}))).err().unwrap();
    assert_eq!((without_key.reason, without_key.scope), (Reason::ValuesNotFound, Scope::BetweenObjects));
    assert!(without_key.why.contains("no key values.yaml"), "{without_key}");
    let absent = documents(&objects[..], &stack(json!({"valuesFrom": [{"name": "other"}]}))).err().unwrap();
    assert!(absent.to_string().contains("\"other\"") && absent.why.contains("no such ConfigMap"), "{absent}");
    let optional =
        stack(json!({"valuesFrom": [{"name": "other", "optional": true}, {"name": "values", "optional": true}]}));
    assert!(documents(&objects[..], &optional).unwrap().is_empty());
}

#[test]
fn direct_objects_are_those_that_the_stack_did_not_make() {
    let named = |name: &str, labels: Value| {
        json!({"metadata": {"name": name, "namespace": "lb", "labels": labels, "creationTimestamp": "2026-01-01T00:00:00Z"},
            "spec": {"addresses": ["192.0.2.0/28"]}})
    };
    let ours = named("ours", json!({label::MANAGED_BY: label::MANAGED_BY_OPERATOR}));
    let objects = objects(Kind::IPAddressPool, vec![ours, named("direct", json!({"tier": "web"}))]);
    let direct = direct_objects(&objects[..], |_, _| true);
    assert_eq!(direct.pools.len(), 1);
    assert_eq!((direct.pools[0].name.as_str(), direct.pools[0].labels["tier"].as_str()), ("direct", "web"));
    assert!(direct.pools[0].created.is_some());
    assert!(!direct.is_empty());
}
