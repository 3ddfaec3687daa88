use super::*;

#[test]
fn equal_object_is_no_change() {
    let mut listed = Listed::default();
    assert!(listed.put("a", 1));
    assert!(!listed.put("a", 1));
    assert!(listed.put("a", 2));
}

#[test]
fn relist_removes_missing_objects_only_when_it_completes() {
    let mut listed = Listed::default();
    listed.put("a", 1);
    listed.put("b", 1);
    listed.begin();
    listed.put("a", 1);
    assert_eq!(listed.get(&"b"), Some(&1));
    assert_eq!(listed.finish(), ["b"]);
    assert_eq!(listed.iter().collect::<Vec<_>>(), [(&"a", &1)]);
}

#[test]
fn interrupted_list_removes_nothing() {
    let mut listed = Listed::default();
    listed.put("a", 1);
    listed.begin();
    listed.begin();
    listed.put("a", 1);
    assert!(listed.finish().is_empty());
}

#[test]
fn removal_is_reported_once() {
    let mut listed = Listed::default();
    listed.put("a", 1);
    assert!(listed.remove(&"a"));
    assert!(!listed.remove(&"a"));
    assert_eq!(listed.iter().count(), 0);
}
