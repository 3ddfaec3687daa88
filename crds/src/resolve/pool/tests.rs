use super::*;

#[test]
fn the_three_forms_are_read_and_whitespace_is_ignored() {
    assert_eq!(parse("192.0.2.0/30"), Ok(range("192.0.2.0", "192.0.2.3")));
    assert_eq!(parse(" 192.0.2.5 - 192.0.2.9 "), Ok(range("192.0.2.5", "192.0.2.9")));
    assert_eq!(parse("2001:db8::7"), Ok(range("2001:db8::7", "2001:db8::7")));
    assert_eq!(parse("2001:db8::/126"), Ok(range("2001:db8::", "2001:db8::3")));
}

#[test]
fn a_cidr_with_leading_zeros_from_an_earlier_release_is_read_as_decimal() {
    assert_eq!(parse("192.0.002.010/31"), Ok(range("192.0.2.10", "192.0.2.11")));
}

#[test]
fn nonsense_and_mixed_families_are_refused() {
    for text in ["", "x", "192.0.2.0/33", "192.0.2.1-", "192.0.2.1-x"] {
        assert_eq!(parse(text), Err(RangeError::Malformed(text.to_owned())), "{text:?}");
    }
    assert!(matches!(parse("192.0.2.1-2001:db8::1"), Err(RangeError::MixedFamilies(_))));
}

#[test]
fn an_exclusion_leaves_zero_one_or_two_parts() {
    let whole = range("192.0.2.10", "192.0.2.20");
    let left = |first: &str, last: &str| without(whole, range(first, last)).collect::<Vec<_>>();
    assert_eq!(left("192.0.2.30", "192.0.2.40"), [whole]);
    assert_eq!(left("192.0.2.0", "192.0.2.255"), []);
    assert_eq!(left("192.0.2.0", "192.0.2.10"), [range("192.0.2.11", "192.0.2.20")]);
    assert_eq!(left("192.0.2.20", "192.0.2.20"), [range("192.0.2.10", "192.0.2.19")]);
    assert_eq!(
        left("192.0.2.12", "192.0.2.13"),
        [range("192.0.2.10", "192.0.2.11"), range("192.0.2.14", "192.0.2.20")]
    );
    assert_eq!(left("2001:db8::", "2001:db8::ffff"), [whole], "another family");
}

#[test]
fn the_ends_of_a_family_do_not_wrap() {
    let all = range("0.0.0.0", "255.255.255.255");
    assert_eq!(without(all, all).count(), 0);
    assert_eq!(without(all, range("0.0.0.0", "0.0.0.0")).collect::<Vec<_>>(), [range("0.0.0.1", "255.255.255.255")]);
    let all = range("::", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff");
    assert_eq!(without(all, all).count(), 0);
}

fn without(range: AddressRange, excluded: AddressRange) -> impl Iterator<Item = AddressRange> {
    AddressRange::difference(&[range], &[excluded]).into_iter()
}

fn range(first: &str, last: &str) -> AddressRange {
    AddressRange::new(first.parse().unwrap(), last.parse().unwrap()).unwrap()
}
