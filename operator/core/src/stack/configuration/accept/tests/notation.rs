//! Addresses as people type them reach the accepted configuration in canonical form.

use super::*;

#[test]
fn accepted_pools_hold_one_canonical_range_per_entry() {
    let pool = json!({
        "name": "a",
        "addresses": ["192.0.2.10\u{2013}20, 192.0.2.200/28 ", "2001:DB8::/120"],
        "exclude": ["192.0.2.11; 192.0.2.13-14,"],
        "reservations": [{"service": "web/shop", "addresses": [" 192.0.2.12/32, 2001:db8::7"]}],
    });
    let accepted =
        World::stack(json!({"pools": [pool]})).direct_pool("b", &["198.51.100.1-9;198.51.100.77"], 1).accept();
    assert_eq!(accepted.errors, []);
    let [a, b] = &accepted.content.pools[..] else { panic!("{:?}", accepted.content.pools) };
    assert_eq!(a.spec.addresses, ["192.0.2.10-192.0.2.20", "192.0.2.192/28", "2001:db8::/120"]);
    assert_eq!(a.spec.exclude, ["192.0.2.11", "192.0.2.13-192.0.2.14"]);
    assert_eq!(a.spec.reservations[0].addresses, ["192.0.2.12", "2001:db8::7"]);
    assert_eq!(b.spec.addresses, ["198.51.100.1-198.51.100.9", "198.51.100.77"]);
}

#[test]
fn every_range_of_an_entry_is_validated() {
    let reserving = |entry: &str| json!([{"service": "web/shop", "addresses": [entry]}]);
    for (field, value, cause) in [
        ("addresses", json!(["192.0.2.1-5, 192.0.2.5-9"]), "lists 192.0.2.5 twice"),
        ("addresses", json!(["192.0.2.1-5, 127.0.0.1"]), "contains loopback addresses"),
        ("exclude", json!(["192.0.2.1, 192.0.2.02"]), "has a leading zero"),
        ("reservations", reserving("192.0.2.1-2"), "is a range; reserve single addresses"),
        ("reservations", reserving("192.0.2.01"), "has a leading zero"),
        ("reservations", reserving("192.0.2.1, 2001:db8::1"), "does not contain it"),
        ("reservations", reserving("192.0.2.9,"), "excludes it with exclude"),
    ] {
        let mut pool = json!({"name": "a", "addresses": ["192.0.2.0/28"], "exclude": ["192.0.2.3, 192.0.2.8-9"]});
        pool[field] = value;
        let errors = World::stack(json!({"pools": [pool]})).accept().errors;
        assert!(matches!(&errors[..], [error] if error.why.contains(cause)), "{cause}: {errors:?}");
    }
}

#[test]
fn an_active_direct_pool_wins_an_overlap_however_it_was_typed() {
    let mut world = World::stack(json!({})).direct_pool("b", &["192.0.2.1-9, 192.0.2.20"], 1);
    world.present = world.accept().content;
    world.stack = serde_json::from_value(json!({"pools": [{"name": "a", "addresses": ["192.0.2.20"]}]})).unwrap();
    let reasons: Vec<Reason> = world.accept().errors.iter().map(|error| error.reason).collect();
    assert_eq!(reasons, [Reason::PoolsOverlap]);
}

#[test]
fn host_bits_are_stored_beside_the_configuration_and_change_no_digest() {
    use crate::stack::configuration::active::{Stored, next, write_below_start};
    use crds::names::object::{BELOW_START_KEY, CONFIGURATION_KEY};

    let accepted = |inline: &str, direct: &str| {
        let stack = World::stack(json!({"pools": [{"name": "a", "addresses": [inline]}]}));
        stack.direct_pool("b", &[direct], 1).accept().content
    };
    let masked = next(None, 0, accepted("192.0.2.192/28", "2001:db8::/64"));
    let typed = next(Some(&masked), 0, accepted("192.0.2.201/28", "2001:db8::100/64"));
    assert_eq!((typed.number, &typed.digest), (masked.number, &masked.digest));
    assert_eq!(without_holders(&typed.content), without_holders(&masked.content));
    assert_eq!(typed.content.pools[0].below_start, ["192.0.2.192-192.0.2.200"]);
    assert_eq!(typed.content.pools[1].below_start, ["2001:db8::/120"]);

    let data = json!({CONFIGURATION_KEY: json!(typed).to_string(), BELOW_START_KEY: write_below_start(&typed.content)});
    assert_eq!(Stored::read(Some(&json!({"data": data}))), Stored::Intact(Box::new(typed)));
}

#[test]
fn pool_keeps_its_start_after_an_invalid_edit() {
    let pools = |inline: &str, direct: &str| {
        World::stack(json!({"pools": [{"name": "a", "addresses": [inline]}]})).direct_pool("b", &[direct], 1)
    };
    let mut world = pools("nonsense", "nonsense");
    world.present = pools("192.0.2.200/28", "198.51.100.200/28").accept().content;
    let below: Vec<_> = world.accept().content.pools.into_iter().flat_map(|pool| pool.below_start).collect();
    assert_eq!(below, ["192.0.2.192/29", "198.51.100.192/29"]);
}
