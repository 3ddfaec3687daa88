use super::*;

fn labels() -> Labels {
    [("zone", "b"), ("disk", "ssd"), ("empty", "")].into_iter().collect()
}

fn selector(key: &str, operator: Operator) -> Selector {
    Selector { requirements: vec![Requirement { key: key.into(), operator }] }
}

fn values(values: &[&str]) -> BTreeSet<String> {
    values.iter().map(|value| (*value).to_owned()).collect()
}

#[test]
fn labels_are_found_by_key_in_any_order_of_input() {
    assert_eq!(labels().get("disk"), Some("ssd"));
    assert_eq!(labels().get("zone"), Some("b"));
    assert_eq!(labels().get("empty"), Some(""));
    assert_eq!(labels().get("none"), None);
    assert_eq!(labels(), [("empty", ""), ("zone", "b"), ("disk", "ssd")].into_iter().collect());
}

#[test]
fn the_empty_selector_selects_everything() {
    assert!(Selector::default().matches(&labels()));
    assert!(Selector::default().matches(&Labels::default()));
}

#[test]
fn all_requirements_of_a_selector_must_hold() {
    assert!(Selector::match_labels([("zone", "b"), ("disk", "ssd")]).matches(&labels()));
    assert!(!Selector::match_labels([("zone", "b"), ("disk", "hdd")]).matches(&labels()));
}

#[test]
fn operators_follow_kubernetes_semantics() {
    let cases = [
        ("zone", Operator::In(values(&["a", "b"])), true),
        ("zone", Operator::In(values(&["a"])), false),
        ("none", Operator::In(values(&["a"])), false),
        ("zone", Operator::In(values(&[])), false),
        ("zone", Operator::NotIn(values(&["b"])), false),
        ("zone", Operator::NotIn(values(&["a"])), true),
        ("none", Operator::NotIn(values(&["a"])), true),
        ("empty", Operator::Exists, true),
        ("none", Operator::Exists, false),
        ("zone", Operator::DoesNotExist, false),
        ("none", Operator::DoesNotExist, true),
    ];
    for (key, operator, expected) in cases {
        assert_eq!(selector(key, operator.clone()).matches(&labels()), expected, "{key} {operator:?}");
    }
}

#[test]
fn one_selector_of_a_list_suffices_and_an_empty_list_selects_everything() {
    let here = Selector::match_labels([("zone", "b")]);
    let there = Selector::match_labels([("zone", "c")]);
    assert!(any_matches(&[there.clone(), here], &labels()));
    assert!(!any_matches(&[there], &labels()));
    assert!(any_matches(&[], &labels()));
}
