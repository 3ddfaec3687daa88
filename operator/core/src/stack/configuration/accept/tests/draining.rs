//! Held addresses of removed pools and ranges.

use super::*;

#[test]
fn a_removed_pool_drains_with_the_advertisement_that_covered_it() {
    let mut spec = one_pool();
    spec["l2Advertisements"] = json!([{"name": "lan", "interfaces": ["eth7"], "ipAddressPools": ["a"]}]);
    let world = World::stack(spec).held("192.0.2.3", "web/shop").then_stack(json!({}));
    let content = world.accept().content;
    let remains = pool(&content, "a").unwrap();
    assert_eq!((remains.draining.as_slice(), remains.spec.addresses.len()), (&["192.0.2.3".to_owned()][..], 0));
    let kept = &content.l2_advertisements[0];
    assert_eq!(
        (kept.pools.as_slice(), kept.spec.interfaces.as_slice()),
        (&["a".to_owned()][..], &["eth7".to_owned()][..])
    );
    // Carried over again and again it stays the same, and goes with the last holder.
    let mut again = World { present: content.clone(), ..world };
    assert_eq!(again.accept().content, content);
    again.holders.clear();
    assert_eq!(again.accept().content, World::stack(json!({})).accept().content);
}

#[test]
fn an_address_of_a_forgotten_pool_drains_as_if_the_pool_had_just_been_removed() {
    let removed = json!({"pools": [
        {"name": "a", "addresses": ["192.0.2.0/28"]}, {"name": "extra", "addresses": ["198.51.100.7"]},
    ]});
    let remembered = World::stack(removed).held("198.51.100.7", "web/shop").then_stack(one_pool()).accept().content;
    assert_eq!(pool(&remembered, "extra").unwrap().draining, ["198.51.100.7"]);
    // The stack was deleted for so long that no configuration is active. The Service's status still names the pool.
    let mut returned = World::stack(one_pool()).held("198.51.100.7", "web/shop");
    returned.forgotten.insert("198.51.100.7".parse().unwrap(), "extra".to_owned());
    assert_eq!(returned.accept().content, remembered);
    // Once it is in the active configuration, it stays the same.
    returned.present = returned.accept().content;
    returned.forgotten.clear();
    assert_eq!(returned.accept().content, remembered);
}

#[test]
fn an_address_removed_while_the_stack_was_deleted_drains_under_its_pool() {
    let mut world = World::stack(one_pool()).held("192.0.2.77", "web/shop").held("192.0.2.3", "web/other");
    world.forgotten.insert("192.0.2.77".parse().unwrap(), "a".to_owned());
    world.forgotten.insert("192.0.2.3".parse().unwrap(), "a".to_owned());
    let content = world.accept().content;
    assert_eq!(pool(&content, "a").unwrap().draining, ["192.0.2.77"], "the other is offered again");
    assert_eq!(l2(&content, "implicit-a").pools, ["a"]);
}

#[test]
fn on_removal_release_drains_nothing() {
    let release = json!({"onRemoval": "Release", "pools": [{"name": "b", "addresses": ["198.51.100.0/30"]}]});
    let mut world = World::stack(one_pool()).held("192.0.2.3", "web/shop").then_stack(release);
    world.forgotten.insert("203.0.113.7".parse().unwrap(), "extra".to_owned());
    assert_eq!(names(&world.accept().content), ["b"]);
}

#[test]
fn on_removal_renumber_keeps_draining_ranges_like_drain() {
    let spec =
        |on_removal: &str| json!({"onRemoval": on_removal, "pools": [{"name": "b", "addresses": ["198.51.100.0/30"]}]});
    let accept = |on_removal: &str| {
        World::stack(one_pool()).held("192.0.2.3", "web/shop").then_stack(spec(on_removal)).accept().content
    };
    let (renumbered, drained) = (accept("Renumber"), accept("Drain"));
    assert_eq!(pool(&renumbered, "a").unwrap().draining, ["192.0.2.3"]);
    assert_eq!((&renumbered.pools, &renumbered.l2_advertisements), (&drained.pools, &drained.l2_advertisements));
}

#[test]
fn a_shrunk_pool_drains_what_is_held_of_the_lost_range_only() {
    let world = World::stack(one_pool())
        .held("192.0.2.3", "web/stays")
        .held("192.0.2.12", "web/drains")
        .then_stack(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/29"]}]}));
    let content = world.accept().content;
    assert_eq!(pool(&content, "a").unwrap().draining, ["192.0.2.12"]);
    assert_eq!(l2(&content, "implicit-a").pools, ["a"]);
}

#[test]
fn an_address_that_moves_to_another_pool_does_not_drain() {
    let world = World::stack(one_pool())
        .held("192.0.2.3", "web/shop")
        .then_stack(json!({"pools": [{"name": "renamed", "addresses": ["192.0.2.0/28"]}]}));
    let content = world.accept().content;
    assert_eq!(names(&content), ["renamed"]);
    assert!(content.pools[0].draining.is_empty());
}

#[test]
fn an_address_that_its_pool_leaves_out_drains_while_it_is_held() {
    for (address, field, value) in
        [("192.0.2.3", "exclude", json!(["192.0.2.3"])), ("192.0.2.0", "avoidBuggyIPs", json!(true))]
    {
        let mut left = json!({"name": "a", "addresses": ["192.0.2.0/28"]});
        left[field] = value;
        let world = World::stack(one_pool()).held(address, "web/shop").then_stack(json!({"pools": [left]}));
        assert_eq!(pool(&world.accept().content, "a").unwrap().draining, [address]);
    }
}

#[test]
fn a_name_of_a_draining_pool_is_no_reference_to_nothing() {
    let world = World::stack(one_pool())
        .held("192.0.2.3", "web/shop")
        .then_stack(json!({"l2Advertisements": [{"name": "lan", "ipAddressPools": ["a"]}]}));
    assert!(world.accept().errors.is_empty());
}

#[test]
fn a_pool_that_a_user_takes_over_is_announced_as_before_while_services_hold_its_addresses() {
    let mut world = World::stack(one_pool()).held("192.0.2.3", "web/shop").then_stack(json!({}));
    world = world.direct_pool("a", &["192.0.2.0/28"], 1);
    let content = world.accept().content;
    assert_eq!(pool(&content, "a").unwrap().draining, [""; 0]);
    assert_eq!((content.l2_advertisements.len(), &content.l2_advertisements[0].pools[..]), (1, &["a".to_owned()][..]));
    world.present = content.clone();
    assert_eq!(world.accept().content, content, "carried over again and again it stays the same");
    let own = World { present: content, ..World::stack(json!({})) }.direct_pool("a", &["192.0.2.0/28"], 1);
    let own = own.held("192.0.2.3", "web/shop").direct_l2("lan", &["a"]).accept().content;
    assert_eq!(own.l2_advertisements.iter().map(|adv| adv.name.as_str()).collect::<Vec<_>>(), ["lan"]);
    world.holders.clear();
    assert!(
        world.accept().content.l2_advertisements.is_empty(),
        "an object of its own needs an advertisement of its own"
    );
}

#[test]
fn an_advertisement_of_a_removed_pool_stays_valid_after_the_last_holder_leaves() {
    let lan = json!([{"name": "lan", "ipAddressPools": ["a", "b"]}]);
    let b = json!({"name": "b", "addresses": ["198.51.100.0/28"]});
    let before = json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}, b], "l2Advertisements": lan});
    let mut world = World::stack(before).held("192.0.2.3", "web/shop");
    world = world.then_stack(json!({"pools": [b], "l2Advertisements": lan}));
    world.present = world.accept().content;
    world.holders.clear();
    assert_eq!(world.accept().errors, []);
    let new = json!({"pools": [b], "l2Advertisements": [{"name": "new", "ipAddressPools": ["a"]}]});
    assert_eq!(world.then_stack(new).accept().errors.len(), 1, "a new one cannot mean it");
}

#[test]
fn a_pool_taken_over_from_a_stack_with_bgp_gives_a_stable_configuration() {
    let public = json!([{"name": "public", "ipAddressPools": ["a"]}]);
    let mut spec = one_pool();
    spec["bgpAdvertisements"] = public.clone();
    let mut world = World::stack(spec).held("192.0.2.3", "web/shop").then_stack(json!({"bgpAdvertisements": public}));
    world = world.direct_pool("a", &["192.0.2.0/28"], 1);
    world.present = world.accept().content;
    assert_eq!(world.accept().content, world.present);
    let result = &world.accept().direct[0];
    let (reason, text) = result.warning.as_ref().unwrap();
    assert_eq!(*reason, Reason::NotAdvertised);
    assert!(text.contains("only the addresses that Services already hold"), "{text}");
}

#[test]
fn an_advertisement_of_a_removed_pool_is_active_with_a_warning() {
    let world = World::stack(one_pool()).held("192.0.2.3", "web/shop").then_stack(json!({})).direct_l2("lan", &["a"]);
    let result = &world.accept().direct[0];
    assert_eq!(
        (&result.error, result.warning.as_ref().map(|(reason, _)| *reason)),
        (&None, Some(Reason::HoldersRemain))
    );
}
