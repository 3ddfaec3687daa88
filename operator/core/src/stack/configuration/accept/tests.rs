use super::*;
use crate::stack::error::Scope;
use crate::stack::input::manifests::Direct;
use crds::configuration::{AcceptedL2Advertisement, Configuration};
use crds::{IPAddressPoolSpec, L2AdvertisementSpec};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

mod bgp;
mod draining;
mod notation;
mod settings;

/// The input of `accept`: a stack, direct objects, the active configuration and the holders.
#[derive(Default)]
struct World {
    stack: LoadBalancerStackSpec,
    direct: DirectObjects,
    present: Content,
    holders: BTreeMap<IpAddr, Vec<ServiceKey>>,
    forgotten: BTreeMap<IpAddr, String>,
}

impl World {
    fn stack(spec: Value) -> Self {
        Self { stack: serde_json::from_value(spec).unwrap(), ..Self::default() }
    }

    fn direct_pool(mut self, name: &str, addresses: &[&str], created: i64) -> Self {
        self.direct.pools.push(Direct {
            name: name.to_owned(),
            labels: BTreeMap::new(),
            defect: None,
            created: Some(Timestamp::from_second(created).unwrap()),
            spec: IPAddressPoolSpec {
                addresses: addresses.iter().map(|&a| a.to_owned()).collect(),
                ..IPAddressPoolSpec::default()
            },
        });
        self
    }

    fn direct_l2(mut self, name: &str, pools: &[&str]) -> Self {
        let spec = L2AdvertisementSpec {
            ip_address_pools: pools.iter().map(|&p| p.to_owned()).collect(),
            ..L2AdvertisementSpec::default()
        };
        self.direct.l2_advertisements.push(Direct { name: name.to_owned(), spec, ..Direct::default() });
        self
    }

    fn held(mut self, address: &str, service: &str) -> Self {
        let (namespace, name) = service.split_once('/').unwrap();
        self.holders.entry(address.parse().unwrap()).or_default().push(ServiceKey::new(namespace, name));
        self
    }

    /// Activates the current result, and then changes the stack to `spec`.
    fn then_stack(mut self, spec: Value) -> Self {
        self.present = self.accept().content;
        self.stack = serde_json::from_value(spec).unwrap();
        self
    }

    fn accept(&self) -> Accepted {
        self.accept_part(StackPart::Wanted { object: "LoadBalancerStack lbstack", spec: &self.stack })
    }

    fn accept_part(&self, stack: StackPart<'_>) -> Accepted {
        let Self { direct, present, holders, forgotten, .. } = self;
        accept(&AcceptInput {
            stack,
            namespace: "lb",
            direct,
            present,
            holdings: &Holdings { by_address: holders.clone(), forgotten: forgotten.clone(), ..Holdings::default() },
        })
    }
}

fn one_pool() -> Value {
    json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]})
}

fn names(content: &Content) -> Vec<&str> {
    content.pools.iter().map(|pool| pool.name.as_str()).collect()
}

fn only_fault(accepted: &Accepted) -> &ValidationError {
    assert_eq!(accepted.errors.len(), 1, "{:?}", accepted.errors);
    &accepted.errors[0]
}

fn l2<'a>(content: &'a Content, name: &str) -> &'a AcceptedL2Advertisement {
    content
        .l2_advertisements
        .iter()
        .find(|adv| adv.name == name)
        .unwrap_or_else(|| panic!("{:?}", content.l2_advertisements))
}

#[test]
fn edit_that_overlaps_another_pool_is_the_invalid_one_and_both_keep_their_ranges() {
    let pools = |old: &str, young: &str| {
        World::stack(json!({})).direct_pool("old", &[old], 1).direct_pool("young", &[young], 2)
    };
    let present = pools("192.0.2.0/28", "192.0.2.16/28").accept().content;
    for (old, young, invalid) in [
        ("192.0.2.0/27", "192.0.2.16/28", &["old"][..]),
        ("192.0.2.0/28", "192.0.2.0/27", &["young"]),
        // The older pool may take only the range that the other one really gives up.
        ("192.0.2.0/27", "192.0.2.32/42", &["old", "young"]),
    ] {
        let accepted = World { present: present.clone(), ..pools(old, young) }.accept();
        let failed = accepted.direct.iter().filter(|result| result.error.is_some()).map(|result| result.name.as_str());
        assert_eq!((Vec::from_iter(failed), &accepted.content), (invalid.to_vec(), &present));
    }

    let swapped = World { present, ..pools("192.0.2.16/28", "192.0.2.0/28") }.accept();
    assert!(swapped.direct.iter().all(|result| result.error.is_none()), "{:?}", swapped.direct);
}

#[test]
fn a_pool_that_no_advertisement_selects_gets_an_implicit_one() {
    let accepted = World::stack(one_pool()).accept();
    assert!(accepted.errors.is_empty());
    let implicit = l2(&accepted.content, "implicit-a");
    assert_eq!(implicit.pools, ["a"]);
    assert!(implicit.implicit.is_some());
}

#[test]
fn an_advertisement_for_another_pool_withdraws_nothing() {
    let accepted = World::stack(json!({
        "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}, {"name": "b", "addresses": ["198.51.100.0/28"]}],
        "l2Advertisements": [{"name": "lan", "ipAddressPools": ["b"]}],
    }))
    .accept();
    assert_eq!(l2(&accepted.content, "lan").pools, ["b"]);
    assert_eq!(l2(&accepted.content, "implicit-a").pools, ["a"]);
    assert_eq!(accepted.content.l2_advertisements.len(), 2);
}

#[test]
fn a_bgp_advertisement_without_peers_silences_no_pool() {
    let mut spec = one_pool();
    spec["bgpAdvertisements"] = json!([{"name": "public"}]);
    assert_eq!(l2(&World::stack(spec).accept().content, "implicit-a").pools, ["a"]);
}

#[test]
fn an_advertisement_without_pools_selects_all_pools() {
    let accepted = World::stack(json!({
        "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}, {"name": "b", "addresses": ["198.51.100.0/28"]}],
        "l2Advertisements": [{"name": "lan"}],
    }))
    .accept();
    assert_eq!(l2(&accepted.content, "lan").pools, ["a", "b"]);
    assert_eq!(accepted.content.l2_advertisements.len(), 1);
}

#[test]
fn an_advertisement_selects_pools_by_label_too() {
    let selector = json!([{"matchLabels": {"tier": "edge"}}]);
    let stack = json!({"l2Advertisements": [{"name": "lan", "ipAddressPoolSelectors": selector}]});
    let mut world =
        World::stack(stack).direct_pool("a", &["192.0.2.0/28"], 1).direct_pool("b", &["198.51.100.0/28"], 2);
    world.direct.pools[1].labels.insert("tier".to_owned(), "edge".to_owned());
    assert_eq!(l2(&world.accept().content, "lan").pools, ["b"]);
}

#[test]
fn a_silenced_pool_gets_no_implicit_advertisement() {
    let accepted =
        World::stack(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"], "advertise": "None"}]})).accept();
    assert!(accepted.content.l2_advertisements.is_empty());
}

#[test]
fn overlapping_pools_of_a_stack_are_named_with_the_common_addresses() {
    let accepted = World::stack(json!({"pools": [
        {"name": "a", "addresses": ["192.0.2.0/28"]},
        {"name": "b", "addresses": ["198.51.100.1", "192.0.2.8-192.0.2.20"]},
    ]}))
    .accept();
    let error = only_fault(&accepted);
    assert_eq!((error.reason, error.scope), (Reason::PoolsOverlap, Scope::WithinOneObject));
    assert_eq!(error.field, "spec.pools[b].addresses");
    assert_eq!(error.value, "192.0.2.8-192.0.2.20");
    assert!(error.why.contains("192.0.2.8/29"), "{error}");
    assert!(error.why.contains("pool a"), "{error}");
}

#[test]
fn a_range_inside_a_range_of_the_same_pool_is_refused() {
    let accepted = World::stack(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/24", "192.0.2.7"]}]})).accept();
    assert_eq!(only_fault(&accepted).reason, Reason::PoolsOverlap);
}

#[test]
fn touching_pools_do_not_overlap() {
    let accepted = World::stack(json!({"pools": [
        {"name": "a", "addresses": ["192.0.2.0-192.0.2.7"]},
        {"name": "b", "addresses": ["192.0.2.8-192.0.2.15"]},
    ]}))
    .accept();
    assert!(accepted.errors.is_empty(), "{:?}", accepted.errors);
}

#[test]
fn two_pools_of_one_name_are_refused() {
    let accepted = World::stack(json!({"pools": [
        {"name": "a", "addresses": ["192.0.2.0/28"]},
        {"name": "a", "addresses": ["198.51.100.0/28"]},
    ]}))
    .accept();
    assert_eq!(only_fault(&accepted).reason, Reason::DuplicateName);
}

#[test]
fn bad_ranges_are_named_with_pool_field_and_value() {
    for (text, part) in [
        ("192.0.2.300/24", "neither a CIDR"),
        ("192.0.2.1-2001:db8::1", "one range for IPv4"),
        ("192.0.2.9-192.0.2.1", "write 192.0.2.1-192.0.2.9"),
        ("224.0.0.0/24", "multicast"),
        ("169.254.1.0/24", "link-local"),
        ("127.0.0.1", "loopback"),
    ] {
        let accepted = World::stack(json!({"pools": [{"name": "a", "addresses": ["192.0.2.64/26", text]}]})).accept();
        let error = only_fault(&accepted);
        assert_eq!(error.reason, Reason::InvalidRange, "{text}");
        assert_eq!((error.field.as_str(), error.value.as_str()), ("spec.pools[a].addresses[1]", text));
        assert!(error.why.contains(part) && error.why.contains("pool a"), "{error}");
    }
}

#[test]
fn a_pool_without_addresses_is_incomplete() {
    assert_eq!(only_fault(&World::stack(json!({"pools": [{"name": "a"}]})).accept()).reason, Reason::Incomplete);
}

#[test]
fn a_reference_to_nothing_waits_for_its_other_half() {
    let mut spec = one_pool();
    spec["l2Advertisements"] = json!([{"name": "lan", "ipAddressPools": ["a", "typo"]}]);
    let world = World::stack(spec);
    let accepted = world.accept();
    let error = only_fault(&accepted);
    assert_eq!(
        (error.reason, error.scope, error.value.as_str()),
        (Reason::ReferenceNotFound, Scope::BetweenObjects, "typo")
    );
    // Its other half may be an object of its own.
    assert!(world.direct_pool("typo", &["198.51.100.0/28"], 1).accept().errors.is_empty());
}

#[test]
fn an_invalid_stack_keeps_its_last_valid_version_active() {
    let world = World::stack(one_pool()).then_stack(json!({"pools": [
        {"name": "a", "addresses": ["192.0.2.0/28"]},
        {"name": "b", "addresses": ["192.0.2.0/30"]},
    ]}));
    let accepted = world.accept();
    assert_eq!(accepted.errors.len(), 1);
    assert_eq!(accepted.content, world.present);
}

#[test]
fn an_invalid_stack_does_not_block_direct_objects() {
    let world = World::stack(one_pool()).then_stack(json!({"pools": [{"name": "a"}]}));
    let accepted = world.direct_pool("d", &["198.51.100.0/28"], 1).accept();
    assert_eq!(names(&accepted.content), ["a", "d"]);
}

#[test]
fn the_older_of_two_overlapping_direct_pools_is_active() {
    let accepted =
        World::default().direct_pool("young", &["192.0.2.0/28"], 9).direct_pool("old", &["192.0.2.0/24"], 1).accept();
    assert_eq!(names(&accepted.content), ["old"]);
    let young = accepted.direct.iter().find(|v| v.name == "young").unwrap();
    assert_eq!(young.error.as_ref().unwrap().reason, Reason::PoolsOverlap);
}

#[test]
fn an_active_direct_pool_wins_an_overlap_with_an_older_one() {
    let mut world = World::default().direct_pool("young", &["192.0.2.0/28"], 9);
    world.present = world.accept().content;
    assert_eq!(names(&world.direct_pool("old", &["192.0.2.0/24"], 1).accept().content), ["young"]);
}

#[test]
fn an_invalid_edit_of_a_direct_pool_leaves_it_as_it_was() {
    let mut world = World::default().direct_pool("d", &["192.0.2.0/28"], 1);
    world.present = world.accept().content;
    world.direct.pools[0].spec.addresses = vec!["nonsense".to_owned()];
    let accepted = world.accept();
    assert_eq!(accepted.content, world.present);
    assert_eq!(accepted.direct[0].error.as_ref().unwrap().reason, Reason::InvalidRange);
}

#[test]
fn a_stack_that_overlaps_an_active_direct_pool_is_refused() {
    let mut world = World::stack(one_pool()).direct_pool("d", &["192.0.2.0/24"], 1);
    world.present = World::default().direct_pool("d", &["192.0.2.0/24"], 1).accept().content;
    let accepted = world.accept();
    assert_eq!(only_fault(&accepted).reason, Reason::PoolsOverlap);
    assert_eq!(names(&accepted.content), ["d"]);
}

#[test]
fn a_direct_pool_that_nothing_announces_is_warned_of() {
    let silent = World::default().direct_pool("d", &["192.0.2.0/28"], 1);
    assert_eq!(silent.accept().direct[0].warning.as_ref().unwrap().0, Reason::NotAdvertised);
    let reported = silent.direct_l2("lan", &["d"]).accept();
    assert!(
        reported.direct.iter().all(|result| result.warning.is_none() && result.error.is_none()),
        "{:?}",
        reported.direct
    );
}

#[test]
fn a_direct_advertisement_of_a_missing_pool_recovers_when_it_appears() {
    let world = World::default().direct_l2("lan", &["d"]);
    assert_eq!(world.accept().direct[0].error.as_ref().unwrap().reason, Reason::ReferenceNotFound);
    let healed = world.direct_pool("d", &["192.0.2.0/28"], 1).accept();
    assert!(healed.direct.iter().all(|result| result.error.is_none()));
    assert_eq!(l2(&healed.content, "lan").pools, ["d"]);
}

#[test]
fn a_stack_that_is_gone_takes_its_part_with_it_and_one_that_is_kept_does_not() {
    let world = World::stack(one_pool()).then_stack(json!({}));
    assert_eq!(world.accept_part(StackPart::Kept).content, world.present);
    assert_eq!(world.accept_part(StackPart::Gone { load_balancer_class: "" }).content, Content::default());
}

#[test]
fn a_kept_stack_gives_the_same_content_every_time() {
    let mut world = World::stack(json!({
        "pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}],
        "communities": [{"name": "ours", "value": "65535:1"}],
    }))
    .direct_pool("b", &["198.51.100.0/28"], 1)
    .direct_l2("lan", &["a"]);
    let spec = serde_json::from_value(json!({"communities": [{"name": "theirs", "value": "65535:2"}]})).unwrap();
    world.direct.communities.push(Direct { name: "c".to_owned(), spec, ..Direct::default() });
    world.present = world.accept().content;
    assert_eq!(world.present.communities.len(), 2);
    assert_eq!(world.accept_part(StackPart::Kept).content, world.present);
}

#[test]
fn without_a_stack_the_class_is_the_one_that_the_operator_was_given() {
    let world = World::stack(json!({"loadBalancerClass": "example.com/stack"})).direct_pool("d", &["192.0.2.0/28"], 1);
    assert_eq!(world.accept().content.load_balancer_class, "example.com/stack");
    let alone = world.accept_part(StackPart::Gone { load_balancer_class: "example.com/alone" }).content;
    assert_eq!(alone.load_balancer_class, "example.com/alone");
    assert_eq!(alone.pools.len(), 1);
}

#[test]
fn the_order_of_direct_objects_decides_nothing() {
    let world = World::stack(one_pool())
        .direct_pool("c", &["203.0.113.0/28"], 3)
        .direct_pool("b", &["198.51.100.0/28"], 2)
        .direct_l2("lan", &["c"])
        .direct_l2("wan", &["b"]);
    let mut reversed = World { stack: world.stack.clone(), direct: world.direct.clone(), ..World::default() };
    reversed.direct.pools.reverse();
    reversed.direct.l2_advertisements.reverse();
    assert_eq!(world.accept().content, reversed.accept().content);
    assert_eq!(world.accept().direct, reversed.accept().direct);
}

#[test]
fn a_reservation_must_lie_in_its_pool_and_name_a_service() {
    let reserve = |service: &str, address: &str| {
        let pool = json!({"name": "a", "addresses": ["192.0.2.0/28"],
            "reservations": [{"service": service, "addresses": [address]}]});
        World::stack(json!({"pools": [pool]})).accept().errors
    };
    assert!(reserve("web/shop", "192.0.2.3").is_empty());
    assert_eq!(reserve("web/shop", "198.51.100.1")[0].reason, Reason::InvalidValue);
    assert_eq!(reserve("shop", "192.0.2.3")[0].reason, Reason::InvalidValue);
}

#[test]
fn an_active_direct_pool_that_a_newer_rule_forbids_is_reported_and_stays_active() {
    let mut world = World::default().direct_pool("d", &["192.0.2.0/28"], 1);
    let spec = &mut world.direct.pools[0].spec;
    spec.exclude = vec!["192.0.2.3".to_owned()];
    let reservation = json!([{"service": "web/shop", "addresses": ["192.0.2.3"]}]);
    spec.reservations = serde_json::from_value(reservation).unwrap();
    let refused = world.accept();
    assert!(refused.direct[0].error.is_some() && refused.content.pools.is_empty());
    // As an older version has accepted it.
    world.present = World::default().direct_pool("d", &["192.0.2.0/28"], 1).accept().content;
    world.present.pools[0].spec = world.direct.pools[0].spec.clone();
    let kept = world.accept();
    assert!(kept.direct[0].error.is_some());
    assert_eq!(kept.content.pools, world.present.pools);
}

#[test]
fn a_reservation_of_an_address_that_the_pool_leaves_out_is_refused() {
    let reserve = |address: &str| {
        let pool = json!({"name": "a", "addresses": ["192.0.2.0/28"], "exclude": ["192.0.2.3"], "avoidBuggyIPs": true,
            "reservations": [{"service": "web/shop", "addresses": [address]}]});
        World::stack(json!({"pools": [pool]})).accept().errors
    };
    assert!(reserve("192.0.2.4").is_empty());
    for (address, field) in [("192.0.2.3", "exclude"), ("192.0.2.0", "avoidBuggyIPs")] {
        let error = reserve(address).remove(0).to_string();
        assert!(error.contains(address) && error.contains(field), "{error}");
    }
}

#[test]
fn the_content_survives_its_json_form() {
    let content = World::stack(one_pool()).held("192.0.2.3", "web/shop").then_stack(json!({})).accept().content;
    let configuration = Configuration { number: 7, digest: "d".to_owned(), content };
    let text = serde_json::to_string(&configuration).unwrap();
    assert_eq!(serde_json::from_str::<Configuration>(&text).unwrap(), configuration);
}

#[test]
fn malformed_interface_pattern_is_refused_in_the_stack() {
    let accepted =
        World::stack(json!({"l2Advertisements": [{"name": "lan", "interfacePatterns": ["^en", "*"]}]})).accept();
    let error = only_fault(&accepted).to_string();
    assert!(error.contains("[lan].interfacePatterns[1]") && error.contains("not a regular expression"), "{error}");
}

#[test]
fn direct_advertisement_with_a_malformed_pattern_keeps_its_last_valid_version() {
    let mut world = World::stack(one_pool()).direct_l2("old", &["a"]).then_stack(one_pool()).direct_l2("new", &["a"]);
    for advertisement in &mut world.direct.l2_advertisements {
        advertisement.spec.interface_patterns = vec!["*".into()];
    }
    let accepted = world.accept();
    assert_eq!(accepted.content.l2_advertisements, world.present.l2_advertisements);
    assert_eq!(accepted.direct.iter().filter(|it| it.error.is_some()).count(), 2);
}
