mod single_range;

use super::*;
use proptest::prelude::*;
use serde_json::json;

fn read(entry: &str) -> Result<String, String> {
    let ranges = ranges(entry).map_err(|error| error.to_string())?;
    Ok(ranges.iter().map(AddressRange::to_string).collect::<Vec<_>>().join(" "))
}

#[test]
fn unambiguous_entries_are_read() {
    for (entry, expected) in [
        ("192.0.2.240-250", "192.0.2.240-192.0.2.250"),
        ("192.0.2.240 - .250", "192.0.2.240-192.0.2.250"),
        ("2001:db8::11-1f", "2001:db8::11-2001:db8::1f"),
        ("2001:0db8::0011", "2001:db8::11"),
        ("192.0.2.240\u{2013}192.0.2.250", "192.0.2.240-192.0.2.250"),
        ("192.0.2.240\u{a0}\u{2014}\u{a0}250", "192.0.2.240-192.0.2.250"),
        ("\u{feff}192.0.2.240/28\u{200b}", "192.0.2.240/28"),
        (" 192.0.2.240 /28,\n", "192.0.2.240/28"),
        ("192.0.2.1-192.0.2.5,192.0.2.8-192.0.2.10", "192.0.2.1-192.0.2.5 192.0.2.8-192.0.2.10"),
        ("192.0.2.1 - 5 192.0.2.8/30; 192.0.2.20", "192.0.2.1-192.0.2.5 192.0.2.8/30 192.0.2.20"),
        ("192.0.2.1\r\n192.0.2.9", "192.0.2.1 192.0.2.9"),
        ("192.0.2.1 2001:db8::1", "192.0.2.1 2001:db8::1"),
    ] {
        assert_eq!(read(entry).as_deref(), Ok(expected), "{entry:?}");
    }
}

#[test]
fn ambiguous_entries_are_refused_with_the_cause() {
    for (entry, cause) in [
        ("192.0.2.010", "\"192.0.2.010\" has a leading zero"),
        ("192.000.2.0/24", "has a leading zero"),
        ("192.0.2.1, 192.0.2.5-010", "\"192.0.2.5-010\" has a leading zero"),
        ("192.0.2.10-192.0.2.20/24", "is a range with a prefix length"),
        ("192.0.2.10/24 - 192.0.2.20/24", "is a range with a prefix length"),
        ("192.0.2.10 192.0.2.20", "only a space separates 192.0.2.10 and 192.0.2.20"),
        ("192.0.2.0 255.255.255.0", "only a space separates"),
        ("192.0.2.250-240", "the first address is after the last"),
        ("192.0.2.240-256", "is neither a CIDR"),
        ("192.0.2.240-+250", "is neither a CIDR"),
        ("192.0.2.240-3.250", "is neither a CIDR"),
        ("192.0.2.240,241", "\"241\" is neither a CIDR"),
        (" , ", "is neither a CIDR"),
    ] {
        let error = read(entry).unwrap_err();
        assert!(error.contains(cause), "{entry:?}: {error}");
    }
}

#[test]
fn only_cidrs_with_host_bits_get_a_note() {
    let spec = json!({"addresses": ["192.0.2.0/28, 192.0.2.200/28", "192.0.2.77/32"], "exclude": ["2001:db8::5/126"]});
    let notes: Vec<String> = host_bit_notes(&serde_json::from_value(spec).unwrap()).collect();
    assert_eq!(
        notes,
        [
            "192.0.2.200/28 has host bits and gives out 192.0.2.200-192.0.2.207",
            "2001:db8::5/126 has host bits and excludes 2001:db8::4-2001:db8::7",
        ]
    );
}

proptest! {
    #[test]
    fn the_canonical_form_means_what_was_typed(
        entry in r"( ?192\.0\.2\.[0-9]{1,2}( ?[-–] ?[0-9]{1,3}|/[23][0-9])?[,; ]){1,3}|\PC{0,20}",
    ) {
        let spec = IPAddressPoolSpec { addresses: vec![entry.clone()], ..IPAddressPoolSpec::default() };
        let rewritten = canonical(&spec);
        match ranges(&entry) {
            Ok(typed) => {
                let again: Result<Vec<_>, _> = rewritten.addresses.iter().map(|e| resolve::range(e)).collect();
                prop_assert_eq!(again, Ok(typed));
            }
            Err(_) => prop_assert_eq!(rewritten, spec),
        }
    }
}
