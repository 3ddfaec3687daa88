use super::*;
use crate::stack::object::{Owner, Ownership};
use crds::names::label;
use proptest::prelude::*;
use serde_json::json;

fn ownership() -> Ownership {
    Ownership {
        namespace: "lb".to_owned(),
        stack: Some("main".to_owned()),
        owner: Owner { name: "stacks.example".to_owned(), uid: "crd-uid".to_owned() },
    }
}

fn pool(name: &str, addresses: &[&str]) -> Child {
    let spec = json!({"addresses": addresses});
    ownership().child(Kind::IPAddressPool, name, json!({"spec": spec}))
}

/// As the API server would hold it: with its own fields and defaults.
fn stored(child: &Child) -> Value {
    let mut object = child.object.clone();
    object["metadata"]["uid"] = json!("u1");
    object["metadata"]["resourceVersion"] = json!("7");
    object["spec"]["autoAssign"] = json!(true);
    object["status"] = json!({"observedGeneration": -1});
    object
}

fn seen(objects: &[(&Child, Value)]) -> Observed {
    objects.iter().map(|(child, value)| (child.id.clone(), value.clone())).collect()
}

fn of(child: &Child, observed: &Observed) -> Vec<Change> {
    diff(std::slice::from_ref(child), observed)
}

#[test]
fn an_object_that_matches_is_left_alone() {
    let child = pool("a", &["192.0.2.0/28"]);
    assert_eq!(of(&child, &seen(&[(&child, stored(&child))])), []);
}

#[test]
fn a_missing_object_is_applied() {
    let child = pool("a", &["192.0.2.0/28"]);
    assert_eq!(of(&child, &Observed::new()), [Change::Apply(child)]);
}

#[test]
fn a_field_that_is_wanted_no_longer_is_seen_by_the_digest() {
    let mut with_more = pool("a", &["192.0.2.0/28"]);
    with_more.object["spec"]["paused"] = json!(true);
    let with_more = with_more.with_digest();
    let child = pool("a", &["192.0.2.0/28"]);
    // All desired fields match, so comparing them finds no difference.
    assert_eq!(difference(&child.object["spec"], &stored(&with_more)["spec"]), None);
    assert_eq!(of(&child, &seen(&[(&with_more, stored(&with_more))])), [Change::Apply(child)]);
}

#[test]
fn a_field_that_a_person_edited_is_put_back() {
    let child = pool("a", &["192.0.2.0/28"]);
    let mut edited = stored(&child);
    edited["spec"]["addresses"][0] = json!("192.0.2.0/24");
    let path = "spec.addresses[0]".to_owned();
    assert_eq!(of(&child, &seen(&[(&child, edited)])), [Change::PutBack(child, path)]);
}

#[test]
fn a_label_or_owner_that_was_taken_off_is_put_back() {
    let child = pool("a", &["192.0.2.0/28"]);
    let mut edited = stored(&child);
    edited["metadata"]["ownerReferences"] = json!([{"uid": "somebody-else"}]);
    let changes = of(&child, &seen(&[(&child, edited)]));
    assert!(
        matches!(&changes[..], [Change::PutBack(_, path)] if path.starts_with("metadata.ownerReferences")),
        "{changes:?}"
    );
}

#[test]
fn fields_that_we_do_not_want_are_nobodys_business() {
    let child = pool("a", &["192.0.2.0/28"]);
    let mut restarted = stored(&child);
    restarted["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] = json!("now");
    restarted["metadata"]["ownerReferences"].as_array_mut().unwrap().push(json!({"uid": "another"}));
    assert_eq!(of(&child, &seen(&[(&child, restarted)])), []);
}

#[test]
fn a_foreign_object_of_that_name_is_never_forced_over() {
    let child = pool("a", &["192.0.2.0/28"]);
    let foreign = json!({"metadata": {"name": "a"}, "spec": {"addresses": ["192.0.2.0/28"]}});
    assert_eq!(of(&child, &seen(&[(&child, foreign)])), [Change::NameTaken(child.id.clone(), None)]);
    let mut taken_over = stored(&child);
    taken_over["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAME] = json!("infra");
    taken_over["metadata"]["labels"][label::FLUX_KUSTOMIZATION_NAMESPACE] = json!("flux-system");
    let by = Some("Kustomization flux-system/infra".to_owned());
    assert_eq!(of(&child, &seen(&[(&child, taken_over)])), [Change::NameTaken(child.id.clone(), by)]);
}

#[test]
fn an_object_that_is_being_deleted_is_waited_for() {
    let child = pool("a", &["192.0.2.0/28"]);
    let mut leaving = stored(&child);
    leaving["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    assert_eq!(of(&child, &seen(&[(&child, leaving.clone())])), [Change::Leaving(child.id.clone())]);
    assert_eq!(prune(&BTreeSet::new(), &seen(&[(&child, leaving)])), [], "it is on its way already");
}

#[test]
fn only_what_is_ours_and_unwanted_is_pruned_last_applied_first() {
    let (kept, dropped) = (pool("kept", &["192.0.2.0/28"]), pool("dropped", &["198.51.100.0/28"]));
    let service = ownership().child(Kind::Service, "old", json!({}));
    let definition = ownership().child(Kind::CustomResourceDefinition, "x.example", json!({}));
    let foreign = pool("foreign", &["203.0.113.0/28"]);
    let observed = seen(&[
        (&kept, stored(&kept)),
        (&dropped, stored(&dropped)),
        (&service, service.object.clone()),
        (&definition, definition.object.clone()),
        (&foreign, json!({"metadata": {"name": "foreign"}})),
    ]);
    assert_eq!(prune(&BTreeSet::from([kept.id]), &observed), [service.id, dropped.id]);
}

#[test]
fn a_value_that_the_server_spells_in_its_own_way_settles() {
    let observed = json!({"metadata": {"name": "x", "uid": "u", "resourceVersion": "7", "generation": 2},
        "spec": {"memory": "128Mi"}, "status": {"ready": 1}});
    let dry_run = json!({"apiVersion": "v1", "kind": "X", "metadata": {"name": "x", "uid": "u", "resourceVersion": "7",
        "managedFields": [{}]}, "spec": {"memory": "128Mi"}});
    assert!(settles(&observed, &dry_run));
    let changed = json!({"metadata": {"name": "x"}, "spec": {"memory": "64Mi"}});
    assert!(!settles(&observed, &changed));
}

#[test]
fn keyed_lists_may_hold_items_of_others_and_plain_lists_may_not() {
    let wanted = json!({"env": [{"name": "A", "value": "1"}], "args": ["a", "b"]});
    let more_env = json!({"env": [{"name": "Z", "value": "9"}, {"name": "A", "value": "1"}], "args": ["a", "b"]});
    assert_eq!(difference(&wanted, &more_env), None);
    let more_args = json!({"env": [{"name": "A", "value": "1"}], "args": ["a", "b", "c"]});
    assert_eq!(difference(&wanted, &more_args).as_deref(), Some("args"));
    let other_order = json!({"env": [{"name": "A", "value": "1"}], "args": ["b", "a"]});
    assert_eq!(difference(&wanted, &other_order).as_deref(), Some("args[0]"));
    let missing = json!({"env": [{"name": "Z", "value": "1"}], "args": ["a", "b"]});
    assert_eq!(difference(&wanted, &missing).as_deref(), Some("env[0]"));
}

#[test]
fn empty_values_that_the_server_leaves_out_are_no_difference() {
    let wanted = json!({"spec": {"list": [], "map": {}, "flag": false, "one": 1}});
    assert_eq!(difference(&wanted, &json!({"spec": {"one": 1.0}})), None);
    assert_eq!(difference(&wanted, &json!({"spec": {"one": 1, "flag": true}})).as_deref(), Some("spec.flag"));
    assert_eq!(difference(&json!({"a": 0}), &json!({})).as_deref(), Some("a"), "zero is a value");
}

fn json_value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        any::<bool>().prop_map(Value::from),
        any::<i32>().prop_map(Value::from),
        "[a-c]{0,2}".prop_map(Value::from)
    ];
    leaf.prop_recursive(3, 24, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map("[a-d]", inner, 0..4).prop_map(|map| Value::Object(map.into_iter().collect())),
        ]
    })
}

proptest! {
    #[test]
    fn nothing_differs_from_itself(value in json_value()) {
        prop_assert_eq!(difference(&json!({"spec": value}), &json!({"spec": value})), None);
    }

    #[test]
    fn after_applying_a_plan_there_is_nothing_left_to_do(names in prop::collection::btree_set("[a-f]", 0..6), gone in prop::collection::btree_set("[a-f]", 0..6)) {
        let wanted: Vec<_> = names.iter().map(|name| pool(name, &["192.0.2.0/28"])).collect();
        let mut cluster: Observed = gone.iter().map(|name| pool(name, &["198.51.100.0/28"])).map(|c| (c.id.clone(), stored(&c))).collect();
        let ids = wanted.iter().map(|child| child.id.clone()).collect();
        for change in diff(&wanted, &cluster) {
            match change {
                Change::Apply(child) | Change::PutBack(child, _) => { cluster.insert(child.id.clone(), stored(&child)); }
                Change::NameTaken(..) | Change::Leaving(_) => prop_assert!(false, "{change:?}"),
            }
        }
        for id in prune(&ids, &cluster) {
            cluster.remove(&id);
        }
        prop_assert_eq!(diff(&wanted, &cluster), []);
        prop_assert_eq!(prune(&ids, &cluster), []);
        prop_assert_eq!(cluster.keys().cloned().collect::<BTreeSet<_>>(), ids);
    }
}
