use super::*;
use proptest::prelude::*;

fn range(text: &str) -> AddressRange {
    assignable_range(text).unwrap()
}

fn refused(text: &str) -> &'static str {
    match assignable_range(text) {
        Err(RangeError::Refused { kind, .. }) => kind,
        other => panic!("{text}: {other:?}"),
    }
}

#[test]
fn a_cidr_a_range_and_an_address_are_read_and_spaces_are_forgiven() {
    for (text, first, last) in [
        ("192.0.2.0/26", "192.0.2.0", "192.0.2.63"),
        (" 192.0.2.0/26 ", "192.0.2.0", "192.0.2.63"),
        ("192.0.2.100 - 192.0.2.120", "192.0.2.100", "192.0.2.120"),
        ("192.0.2.7", "192.0.2.7", "192.0.2.7"),
        ("2001:db8:1::/112", "2001:db8:1::", "2001:db8:1::ffff"),
        ("2001:db8::5-2001:db8::9", "2001:db8::5", "2001:db8::9"),
    ] {
        let range = range(text);
        assert_eq!((range.first(), range.last()), (first.parse().unwrap(), last.parse().unwrap()), "{text}");
    }
}

#[test]
fn host_bits_of_a_cidr_are_masked_off() {
    assert_eq!(range("192.0.2.77/26"), range("192.0.2.64/26"));
}

#[test]
fn a_malformed_range_is_rejected_with_its_text() {
    for text in ["", "192.0.2.0/33", "192.0.2", "192.0.2.1-", "-192.0.2.1", "host", "192.0.2.1-192.0.2.2-192.0.2.3"] {
        assert_eq!(assignable_range(text), Err(ParseError::Malformed(text.to_owned()).into()));
    }
}

#[test]
fn a_reversed_range_is_rejected_with_the_fix() {
    let error = assignable_range("192.0.2.20-192.0.2.10").unwrap_err();
    assert_eq!(
        error.to_string(),
        "in \"192.0.2.20-192.0.2.10\" the first address is after the last; write 192.0.2.10-192.0.2.20"
    );
}

#[test]
fn a_range_from_one_family_to_the_other_is_refused() {
    let text = "192.0.2.1-2001:db8::1";
    assert_eq!(assignable_range(text), Err(ParseError::MixedFamilies(text.to_owned()).into()));
}

#[test]
fn addresses_that_no_service_can_have_are_refused_also_inside_a_larger_range() {
    assert_eq!(refused("239.0.0.1"), "multicast");
    assert_eq!(refused("ff02::1"), "multicast");
    assert_eq!(refused("127.0.0.5-127.0.0.9"), "loopback");
    assert_eq!(refused("::1"), "loopback");
    assert_eq!(refused("169.254.1.0/24"), "link-local");
    assert_eq!(refused("fe80::/64"), "link-local");
    assert_eq!(refused("0.0.0.0/0"), "unspecified");
    assert_eq!(refused("::"), "unspecified");
    assert_eq!(refused("::ffff:192.0.2.1"), "IPv4-mapped");
    assert_eq!(refused("255.255.255.255"), "limited broadcast");
    assert_eq!(refused("126.0.0.0-128.0.0.0"), "loopback");
}

#[test]
fn an_exclude_may_name_what_a_pool_may_not() {
    assert!(resolve::range("224.0.0.0/4").is_ok());
}

#[test]
fn ranges_overlap_only_within_their_family() {
    let a = range("192.0.2.0-192.0.2.10");
    assert!(a.overlaps(&range("192.0.2.10-192.0.2.20")));
    assert!(!a.overlaps(&range("192.0.2.11-192.0.2.20")));
    assert!(!a.overlaps(&range("2001:db8::/64")));
    assert_eq!(a.intersection(&range("192.0.2.8/29")), Some(range("192.0.2.8-192.0.2.10")));
    assert!(a.contains("192.0.2.10".parse().unwrap()));
    assert!(!a.contains("192.0.2.11".parse().unwrap()));
    assert!(!a.contains("::c000:205".parse().unwrap()));
}

#[test]
fn the_shown_form_is_canonical() {
    for (text, shown) in [
        ("192.0.2.5 - 192.0.2.5", "192.0.2.5"),
        ("192.0.2.5/32", "192.0.2.5"),
        ("192.0.2.0-192.0.2.63", "192.0.2.0/26"),
        ("192.0.2.1-192.0.2.63", "192.0.2.1-192.0.2.63"),
        ("192.0.2.1-192.0.2.2", "192.0.2.1-192.0.2.2"),
        ("2001:DB8::/64", "2001:db8::/64"),
    ] {
        assert_eq!(range(text).to_string(), shown);
    }
}

#[test]
fn lengths_are_exact_and_never_overflow() {
    assert_eq!(range("192.0.2.0/26").size(), 64);
    assert_eq!(range("2001:db8::/64").size(), 1 << 64);
    assert_eq!(resolve::range("::/0").unwrap().size(), u128::MAX);
}

/// Texts that are ranges, nearly ranges, or anything.
fn texts() -> impl Strategy<Value = String> {
    let address = || prop_oneof![any::<Ipv4Addr>().prop_map(IpAddr::V4), any::<Ipv6Addr>().prop_map(IpAddr::V6)];
    prop_oneof![
        (address(), address()).prop_map(|(first, last)| format!("{first} - {last}")),
        (address(), 0..130).prop_map(|(address, length)| format!("{address}/{length}")),
        "[0-9a-f.:/ -]{0,40}",
        any::<String>(),
    ]
}

proptest! {
    #[test]
    fn no_text_makes_reading_panic_and_what_was_read_prints_back(text in texts()) {
        if let Ok(range) = resolve::range(&text) {
            prop_assert!(range.first() <= range.last());
            prop_assert_eq!(resolve::range(&range.to_string()), Ok(range));
        }
    }
}
