//! Which Services may share an address, and which address they join.

use super::*;

const SHARING_KEY: &str = "lbstack.dev/allow-shared-ip";

fn local(selector: &str, facts: ServiceFacts) -> ServiceFacts {
    let selector = BTreeMap::from([("app".to_owned(), selector.to_owned())]);
    ServiceFacts { local: true, selector, ..facts }
}

#[test]
fn services_of_one_key_without_a_common_port_share_the_lowest_address() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(sharing("web", 1, "k", &[tcp(80), tcp(443)]));
    world.put(service("plain", 2));
    world.put(sharing("mail", 3, "k", &[tcp(25)]));
    world.put(sharing("other-key", 4, "l", &[tcp(25)]));
    world.run();
    assert_eq!(world.addresses("web"), ["192.0.2.0"]);
    assert_eq!(world.addresses("plain"), ["192.0.2.1"]);
    assert_eq!(world.addresses("mail"), ["192.0.2.0"]);
    assert_eq!(world.addresses("other-key"), ["192.0.2.2"]);
    assert_eq!(world.allocator.holdings().by_address[&ip("192.0.2.0")], [key("mail"), key("web")]);
    assert_eq!(world.allocator.holdings().pools["a"].assigned_v4, 3, "a shared address counts once");
}

#[test]
fn tcp_and_udp_on_the_same_number_are_different_ports() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(sharing("dns-tcp", 1, "dns", &[tcp(53)]));
    world.put(sharing("dns-udp", 2, "dns", &[udp(53)]));
    world.put(sharing("again-udp", 3, "dns", &[udp(53), udp(5353)]));
    world.run();
    assert_eq!(world.addresses("dns-tcp"), ["192.0.2.0"]);
    assert_eq!(world.addresses("dns-udp"), ["192.0.2.0"]);
    assert_eq!(world.addresses("again-udp"), ["192.0.2.1"]);
}

#[test]
fn a_service_joins_the_lowest_address_that_has_its_ports_free_and_gets_a_new_one_if_none_has() {
    let mut world = World::with(&[pool("a", &["192.0.2.8-192.0.2.9", "192.0.2.0/29"])]);
    for (name, created, ports) in [
        ("one", 1, vec![tcp(80)]),
        ("two", 2, vec![tcp(80), tcp(81)]),
        ("three", 3, vec![tcp(80), tcp(443)]),
        ("joins-first", 4, vec![tcp(81)]),
        ("joins-second", 5, vec![tcp(81), tcp(443)]),
        ("no-ports", 6, vec![]),
    ] {
        world.put(sharing(name, created, "k", &ports));
    }
    world.run();
    assert_eq!(world.addresses("one"), ["192.0.2.8"], "ranges in the order listed");
    assert_eq!(world.addresses("two"), ["192.0.2.9"]);
    assert_eq!(world.addresses("three"), ["192.0.2.0"]);
    assert_eq!(world.addresses("joins-first"), ["192.0.2.8"]);
    assert_eq!(world.addresses("joins-second"), ["192.0.2.1"], "81 or 443 is taken at each of the three");
    assert_eq!(world.addresses("no-ports"), ["192.0.2.8"]);
}

#[test]
fn cluster_services_share_whatever_their_selectors_are_and_local_ones_need_the_same() {
    let of =
        |(policy, selector): (&str, &str), facts| ServiceFacts { local: policy == "Local", ..local(selector, facts) };
    for (first, second, shared) in [
        (("Cluster", "x"), ("Cluster", "y"), true),
        (("Local", "x"), ("Local", "x"), true),
        (("Local", "x"), ("Local", "y"), false),
        (("Local", "x"), ("Cluster", "x"), false),
        (("Cluster", "x"), ("Local", "x"), false),
    ] {
        let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
        world.put(of(first, sharing("first", 1, "k", &[tcp(80)])));
        world.put(of(second, sharing("second", 2, "k", &[tcp(443)])));
        world.run();
        let expected = if shared { "192.0.2.0" } else { "192.0.2.1" };
        assert_eq!(world.addresses("second"), [expected], "{first:?} and {second:?}");
    }
}

#[test]
fn an_empty_key_does_not_allow_sharing_and_metallbs_annotations_work() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    world.put(sharing("empty-1", 1, "", &[tcp(80)]));
    world.put(sharing("empty-2", 2, "", &[tcp(443)]));
    for (name, created, annotation) in [
        ("ours", 3, SHARING_KEY),
        ("theirs", 4, "metallb.io/allow-shared-ip"),
        ("old", 5, "metallb.universe.tf/allow-shared-ip"),
    ] {
        world.put(annotated(service(name, created), annotation, "k"));
    }
    world.run();
    assert_eq!(world.addresses("empty-1"), ["192.0.2.0"]);
    assert_eq!(world.addresses("empty-2"), ["192.0.2.1"]);
    for name in ["ours", "theirs", "old"] {
        assert_eq!(world.addresses(name), ["192.0.2.2"], "{name}");
    }
}

#[test]
fn a_service_joins_only_in_the_pool_where_it_would_get_a_new_address() {
    let partner_in_b = annotated(sharing("partner", 1, "k", &[tcp(80)]), "lbstack.dev/address-pool", "b");
    let mut world = World::with(&[pool("a", &["192.0.2.0"]), pool("b", &["192.0.2.8/30"])]);
    world.put(partner_in_b);
    world.put(sharing("automatic", 2, "k", &[tcp(443)]));
    world.put(sharing("a-is-full", 3, "k", &[tcp(443)]));
    world.put(annotated(sharing("named", 4, "k", &[tcp(25)]), "lbstack.dev/address-pool", "b"));
    world.run();
    assert_eq!(world.addresses("partner"), ["192.0.2.8"]);
    assert_eq!(world.addresses("automatic"), ["192.0.2.0"], "pool a comes first and has a free one");
    assert_eq!(world.addresses("a-is-full"), ["192.0.2.8"], "in pool a port 443 is taken and nothing is free");
    assert_eq!(world.addresses("named"), ["192.0.2.8"]);
}

#[test]
fn an_explicit_address_is_joined_where_that_is_allowed_and_refused_naming_holder_and_clash_where_not() {
    let held = "192.0.2.0 is held by default/holder; ";
    let asks = |consent: &str, ports: &[ServicePort]| ServiceFacts {
        load_balancer_ip: Some("192.0.2.0".into()),
        ..sharing("asks", 2, consent, ports)
    };
    let backends = "to share it both must be externalTrafficPolicy Cluster, or Local with the same selector";
    for (facts, clash) in [
        (asks("k", &[udp(443)]), None),
        (asks("k", &[tcp(80), tcp(443)]), Some("both have port 443/TCP")),
        (asks("l", &[tcp(80)]), Some("their allow-shared-ip keys differ")),
        (asking("asks", 2, "192.0.2.0"), Some("both need the annotation allow-shared-ip to share it")),
        (local("x", asks("k", &[tcp(80)])), Some(backends)),
    ] {
        let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
        world.put(sharing("holder", 1, "k", &[tcp(443)]));
        world.run();
        world.put(facts);
        world.run();
        match clash {
            None => assert_eq!(world.addresses("asks"), ["192.0.2.0"]),
            Some(clash) => {
                assert_eq!(world.waits("asks"), Some(WaitingReason::AddressHeld), "{clash}");
                assert_eq!(world.message("asks"), format!("{held}{clash}"));
                assert_eq!(world.addresses("asks"), [""; 0], "an explicit address is not replaced by another");
            }
        }
    }
}

#[test]
fn a_join_that_was_refused_is_done_once_the_clashing_partner_leaves_or_changes_its_port() {
    for leaves in [true, false] {
        let mut world = World::with(&[pool("a", &["192.0.2.0"])]);
        world.put(sharing("clashing", 1, "k", &[tcp(443)]));
        world.put(sharing("staying", 2, "k", &[tcp(25)]));
        world.put(sharing("automatic", 3, "k", &[tcp(443), tcp(80)]));
        world.run();
        assert_eq!(world.waits("automatic"), Some(WaitingReason::NoFreeAddress));
        if leaves {
            world.remove("clashing");
        } else {
            world.edit("clashing", |facts| facts.ports = [tcp(8443)].into());
        }
        world.run();
        assert_eq!(world.addresses("automatic"), ["192.0.2.0"], "leaves: {leaves}");
        assert_eq!(world.addresses("staying"), ["192.0.2.0"]);
    }
}

#[test]
fn a_waiting_service_joins_a_holder_that_starts_to_allow_sharing() {
    let mut world = World::with(&[pool("a", &["192.0.2.0"])]);
    world.put(service("holder", 1));
    world.put(sharing("joins", 2, "k", &[tcp(80)]));
    world.run();
    assert_eq!(world.waits("joins"), Some(WaitingReason::NoFreeAddress));
    world.edit("holder", |facts| {
        facts.annotations.insert(SHARING_KEY.into(), "k".into());
        facts.ports = [tcp(443)].into();
    });
    world.run();
    assert_eq!(
        (world.addresses("holder"), world.addresses("joins")),
        (vec!["192.0.2.0".into()], vec!["192.0.2.0".into()])
    );
}

#[test]
fn a_partner_that_is_being_deleted_keeps_its_ports_until_it_is_gone() {
    let mut world = World::with(&[pool("a", &["192.0.2.0"])]);
    world.put(sharing("going", 1, "k", &[tcp(443)]));
    world.put(sharing("staying", 2, "k", &[tcp(25)]));
    world.put(sharing("waiting", 3, "k", &[tcp(443)]));
    world.run();
    world.edit("going", |facts| facts.deleting = true);
    world.run();
    assert_eq!(world.waits("waiting"), Some(WaitingReason::NoFreeAddress));
    assert_eq!(world.addresses("going"), ["192.0.2.0"]);
    world.remove("going");
    world.run();
    assert_eq!(world.addresses("waiting"), ["192.0.2.0"]);
}

#[test]
fn the_message_names_the_partners_the_first_five_by_name() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    for number in 1..=6u16 {
        world.put(sharing(&format!("s{number}"), i64::from(10 - number), "k", &[tcp(number)]));
    }
    world.run();
    let five =
        "192.0.2.0 from pool a; 192.0.2.0 is shared with default/s2, default/s3, default/s4, default/s5, default/s6";
    assert_eq!(world.message("s1"), five);
    world.put(sharing("s7", 20, "k", &[tcp(7)]));
    world.run();
    assert_eq!(world.message("s1"), format!("{five} and others"));
    assert!(world.message("s7").ends_with("default/s1, default/s2, default/s3, default/s4, default/s5 and others"));
    let writes = world.writes("s1");
    world.put(sharing("s8", 21, "k", &[tcp(8)]));
    world.run();
    assert_eq!(world.writes("s1"), writes, "who comes behind the fifth changes nobody's words");
    for gone in ["s3", "s7", "s8"] {
        world.remove(gone);
    }
    world.run();
    assert_eq!(
        world.message("s1"),
        "192.0.2.0 from pool a; 192.0.2.0 is shared with default/s2, default/s4, default/s5, default/s6"
    );
    for name in ["s2", "s4", "s5", "s6"] {
        world.remove(name);
    }
    world.run();
    assert_eq!(world.message("s1"), "192.0.2.0 from pool a");
}

#[test]
fn services_of_different_namespaces_share_too() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/30"])]);
    world.put(sharing("blue/web", 1, "k", &[tcp(80)]));
    world.put(sharing("green/web", 2, "k", &[tcp(443)]));
    world.run();
    assert_eq!(world.addresses("green/web"), ["192.0.2.0"]);
    assert_eq!(
        world.message("green/web"),
        "192.0.2.0 from pool a; 192.0.2.0 is shared with blue/web; joined 192.0.2.0 as holder 2"
    );
}

#[test]
fn dual_stack_services_share_both_addresses_and_one_with_single_stack_the_one() {
    let mut world = World::with(&[pool("four", &["192.0.2.0/30"]), pool("six", &["2001:db8::/126"])]);
    let of_both = |facts| ServiceFacts {
        families: vec![Family::V6, Family::V4],
        policy: FamilyPolicy::RequireDualStack,
        ..facts
    };
    world.put(of_both(sharing("web", 1, "k", &[tcp(80)])));
    world.put(of_both(sharing("mail", 2, "k", &[tcp(25)])));
    world.put(sharing("four-only", 3, "k", &[tcp(443)]));
    world.run();
    for name in ["web", "mail"] {
        assert_eq!(world.addresses(name), ["2001:db8::", "192.0.2.0"], "{name}");
    }
    assert_eq!(world.addresses("four-only"), ["192.0.2.0"]);
    assert_eq!(
        world.message("web"),
        "2001:db8:: from pool six, 192.0.2.0 from pool four; 2001:db8:: is shared with default/mail; \
         192.0.2.0 is shared with default/four-only, default/mail"
    );
}

#[test]
fn a_reserved_or_blocked_address_and_one_of_a_paused_pool_is_not_joined() {
    let mut reserving = pool("a", &["192.0.2.0/29"]);
    reserving.spec.reservations =
        serde_json::from_str(r#"[{"service":"default/owner","addresses":["192.0.2.0"]}]"#).unwrap();
    let mut world = World::with(std::slice::from_ref(&reserving));
    world.put(sharing("owner", 1, "k", &[tcp(80)]));
    world.put(sharing("second", 2, "k", &[tcp(443)]));
    world.run();
    assert_eq!(world.addresses("second"), ["192.0.2.1"], "what is reserved is for its Service");
    world.block(Blocker::Node("n".into()), &[ip("192.0.2.1")]);
    world.put(sharing("third", 3, "k", &[tcp(25)]));
    world.run();
    assert_eq!(world.addresses("third"), ["192.0.2.2"], "a node has the address of the second by now");
    reserving.spec.paused = Some(true);
    world.commit(&[reserving]);
    world.put(sharing("fourth", 4, "k", &[tcp(22)]));
    world.run();
    assert_eq!(world.waits("fourth"), Some(WaitingReason::PoolPaused));
}

#[test]
fn partners_stay_together_over_a_restart_and_nothing_is_written() {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29"])]);
    for number in 1..=4u16 {
        world.put(sharing(&format!("s{number}"), i64::from(number), "k", &[tcp(number)]));
        world.put(sharing(&format!("t{number}"), i64::from(number), "k", &[tcp(number)]));
    }
    world.run();
    let before = world.services.clone();
    world.restart();
    world.run();
    assert_eq!(world.services, before);
    for number in 1..=4u16 {
        assert_eq!(world.addresses(&format!("s{number}")), ["192.0.2.0"]);
        assert_eq!(world.addresses(&format!("t{number}")), ["192.0.2.1"]);
    }
    world.put(sharing("new", 9, "k", &[tcp(9)]));
    world.run();
    assert_eq!(world.addresses("new"), ["192.0.2.0"], "what was restored can be joined");
}
