use super::*;
use serde_json::json;

fn stack(namespace: &str, name: &str, created: &str) -> Value {
    let uid = format!("uid-{name}");
    json!({"metadata": {"namespace": namespace, "name": name, "creationTimestamp": created, "uid": uid}})
}

fn reason(standing: &StackRole) -> Option<Reason> {
    match standing {
        StackRole::NotActive(reason, _) => Some(*reason),
        StackRole::Active | StackRole::Leaving => None,
    }
}

#[test]
fn the_oldest_stack_is_active_in_any_order() {
    let (old, new) = (stack("lb", "old", "2026-01-01T00:00:00Z"), stack("lb", "new", "2026-01-02T00:00:00Z"));
    let roles = elect(&[new.clone(), old.clone()], "lb");
    assert_eq!(roles[1], StackRole::Active);
    let StackRole::NotActive(Reason::NotActive, message) = &roles[0] else { panic!("{roles:?}") };
    assert!(message.contains("stack old"), "{message}");
    assert_eq!(elect(&[old, new], "lb")[0], StackRole::Active);
}

#[test]
fn the_name_decides_between_stacks_of_the_same_age() {
    let same = "2026-01-01T00:00:00Z";
    let roles = elect(&[stack("lb", "b", same), stack("lb", "a", same)], "lb");
    assert_eq!(roles[1], StackRole::Active);
    assert_eq!(reason(&roles[0]), Some(Reason::NotActive));
}

#[test]
fn a_stack_in_another_namespace_is_reported_and_ignored() {
    let roles =
        elect(&[stack("default", "old", "2020-01-01T00:00:00Z"), stack("lb", "new", "2026-01-01T00:00:00Z")], "lb");
    let StackRole::NotActive(Reason::WrongNamespace, message) = &roles[0] else { panic!("{roles:?}") };
    assert!(message.contains("namespace lb"), "{message}");
    assert_eq!(roles[1], StackRole::Active);
}

#[test]
fn a_terminating_stack_is_replaced_by_the_next() {
    let mut leaving = stack("lb", "old", "2020-01-01T00:00:00Z");
    leaving["metadata"]["deletionTimestamp"] = json!("2026-01-02T00:00:00Z");
    let roles = elect(&[leaving, stack("lb", "new", "2026-01-01T00:00:00Z")], "lb");
    assert_eq!(roles, [StackRole::Leaving, StackRole::Active]);
}
