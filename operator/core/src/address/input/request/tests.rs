use super::*;
use crate::address::allocator::tests::{annotated, service};

fn asks(field: Option<&str>, annotation: Option<&str>) -> Result<Vec<String>, (WaitingReason, String)> {
    let mut facts = service("s", 1);
    facts.families = vec![Family::V4, Family::V6];
    facts.load_balancer_ip = field.map(str::to_owned);
    if let Some(value) = annotation {
        facts = annotated(facts, "metallb.io/loadBalancerIPs", value);
    }
    match Request::of(&facts) {
        Ok(request) => Ok(request.addresses.iter().map(IpAddr::to_string).collect()),
        Err(refusal) => Err((refusal.reason, refusal.message)),
    }
}

fn ok(addresses: &[&str]) -> Result<Vec<String>, (WaitingReason, String)> {
    Ok(addresses.iter().map(|a| (*a).to_owned()).collect())
}

#[test]
fn stray_commas_and_spaces_are_forgiven() {
    assert_eq!(asks(None, Some(" 192.0.2.1 ,, ")), ok(&["192.0.2.1"]));
    assert_eq!(asks(None, Some(",192.0.2.1, 2001:DB8::1,")), ok(&["192.0.2.1", "2001:db8::1"]));
    assert_eq!(asks(Some(" 192.0.2.1 "), None), ok(&["192.0.2.1"]));
    assert_eq!(asks(Some(""), Some(" , ")), ok(&[]));
    assert_eq!(asks(None, Some("192.0.2.1,192.0.2.1")), ok(&["192.0.2.1"]));
    assert_eq!(asks(None, Some("::ffff:192.0.2.1")), ok(&["192.0.2.1"]));
}

#[test]
fn field_and_annotation_may_both_be_set_if_they_agree() {
    assert_eq!(asks(Some("192.0.2.1"), Some("192.0.2.1 ")), ok(&["192.0.2.1"]));
    let message =
        "spec.loadBalancerIP asks for 192.0.2.1 and the annotation loadBalancerIPs for 192.0.2.2; remove one of them";
    assert_eq!(asks(Some("192.0.2.1"), Some("192.0.2.2")), Err((WaitingReason::InvalidRequest, message.to_owned())));
}

#[test]
fn a_malformed_address_is_reported_with_its_field() {
    let message = "annotation metallb.io/loadBalancerIPs: \"192.0.2.\" is not an IP address";
    assert_eq!(asks(None, Some("192.0.2.1,192.0.2.")), Err((WaitingReason::InvalidRequest, message.to_owned())));
    let message = "spec.loadBalancerIP: \"web\" is not an IP address";
    assert_eq!(asks(Some("web"), None), Err((WaitingReason::InvalidRequest, message.to_owned())));
    let message = "spec.loadBalancerIP: 192.0.2.1, 192.0.2.2 has several IPv4 addresses; list them in lbstack.dev/loadBalancerIPs";
    assert_eq!(asks(Some("192.0.2.1,192.0.2.2"), None), Err((WaitingReason::InvalidRequest, message.to_owned())));
}

#[test]
fn our_annotation_wins_over_metallbs_two_and_the_newer_of_these_over_the_older() {
    let mut facts = annotated(service("s", 1), "metallb.universe.tf/address-pool", "oldest");
    assert_eq!(Request::of(&facts).unwrap().pools, ["oldest"]);
    facts = annotated(facts, "metallb.io/address-pool", "old");
    assert_eq!(Request::of(&facts).unwrap().pools, ["old"]);
    facts = annotated(facts, "lbstack.dev/address-pool", " ours ");
    assert_eq!(Request::of(&facts).unwrap().pools, ["ours"]);
}

#[test]
fn an_address_of_a_family_that_the_service_does_not_have_is_refused() {
    let mut facts = service("s", 1);
    facts.load_balancer_ip = Some("2001:db8::1".into());
    let refusal = Request::of(&facts).unwrap_err();
    assert_eq!(refusal.reason, WaitingReason::FamilyMismatch);
    assert_eq!(refusal.message, "asks for 2001:db8::1, which is IPv6, but spec.ipFamilies has IPv4 only");
}

#[test]
fn only_annotations_that_ask_something_are_kept() {
    for prefix in ["lbstack.dev/", "metallb.io/", "metallb.universe.tf/"] {
        for name in ["address-pool", "loadBalancerIPs", "allow-shared-ip"] {
            assert!(is_request_annotation(&format!("{prefix}{name}")));
        }
    }
    for key in ["lbstack.dev/other", "metallb.universe.io/address-pool", "address-pool", "kube-vip.io/loadbalancerIPs"]
    {
        assert!(is_request_annotation(key), "{key}");
    }
    for key in ["lbstack.dev/always-announce", "example.com/address-pool", "pool", "metallb.io/ip-allocated-from-pool"]
    {
        assert!(!is_request_annotation(key), "{key}");
    }
}

#[test]
fn a_class_is_ours_by_name_by_the_stacks_choice_or_by_absence() {
    let of = |class: Option<&str>| ServiceFacts { class: class.map(str::to_owned), ..service("s", 1) };
    for (class, stack_class, ours) in [
        (None, "", true),
        (Some(""), "", true),
        (None, "x", false),
        (Some("x"), "x", true),
        (Some("y"), "x", false),
        (Some("y"), "", false),
        (Some("lbstack.dev/lbstack"), "", true),
        (Some("lbstack.dev/lbstack"), "x", true),
    ] {
        assert_eq!(is_ours(&of(class), stack_class), ours, "{class:?} with {stack_class:?}");
    }
    assert!(!is_ours(&ServiceFacts { load_balancer: false, ..service("s", 1) }, ""));
}

#[test]
fn conflicting_annotations_are_reported_with_the_one_that_counts() {
    let of = |annotations: &[(&str, &str)]| {
        let facts = annotations.iter().fold(service("s", 1), |facts, (key, value)| annotated(facts, key, value));
        disagreements(&facts.annotations)
    };
    let (ours, newer, older) =
        ("lbstack.dev/address-pool", "metallb.io/address-pool", "metallb.universe.tf/address-pool");
    assert_eq!(of(&[]), [""; 0]);
    assert_eq!(of(&[(ours, "a")]), [""; 0]);
    assert_eq!(of(&[(ours, "a"), (newer, " a"), (older, "a ")]), [""; 0], "spaces are no disagreement");
    let reported = format!("{ours}: \"a\" counts and {newer}: \"b\" does not; remove one of them");
    assert_eq!(of(&[(older, "c"), (newer, "b"), (ours, "a")]), [reported], "one sentence for one thing");
    let reported = format!("{newer}: \"b\" counts and {older}: \"a\" does not; remove one of them");
    assert_eq!(of(&[(older, "a"), (newer, "b")]), [reported]);
    let two = of(&[
        ("lbstack.dev/allow-shared-ip", "k"),
        ("metallb.io/allow-shared-ip", "l"),
        ("lbstack.dev/loadBalancerIPs", "192.0.2.1"),
        ("metallb.io/loadBalancerIPs", "192.0.2.2"),
    ]);
    assert_eq!(two.len(), 2);
}

#[test]
fn consent_to_share_is_read_from_the_annotation_that_counts_and_an_empty_one_is_none() {
    let of = |annotations: &[(&str, &str)]| {
        let facts = annotations.iter().fold(service("s", 1), |facts, (key, value)| annotated(facts, key, value));
        sharing_key(&facts.annotations).map(str::to_owned)
    };
    assert_eq!(of(&[]), None);
    assert_eq!(of(&[("lbstack.dev/allow-shared-ip", "")]), None);
    assert_eq!(of(&[("metallb.universe.tf/allow-shared-ip", "k")]).as_deref(), Some("k"));
    assert_eq!(
        of(&[("metallb.io/allow-shared-ip", "l"), ("metallb.universe.tf/allow-shared-ip", "k")]).as_deref(),
        Some("l")
    );
    assert_eq!(of(&[("lbstack.dev/allow-shared-ip", ""), ("metallb.io/allow-shared-ip", "k")]), None, "ours counts");
}

#[test]
fn an_annotation_names_at_most_eight_addresses() {
    let list: Vec<String> = (1..=9).map(|host| format!("192.0.2.{host}")).collect();
    assert_eq!(asks(None, Some(&list[..8].join(","))), Ok(list[..8].to_vec()));
    let message = "annotation metallb.io/loadBalancerIPs: \"192.0.2.9\" is one entry too many; list at most 8";
    assert_eq!(asks(None, Some(&list.join(","))), Err((WaitingReason::InvalidRequest, message.to_owned())));
}
