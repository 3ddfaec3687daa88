use super::*;

fn ranges(ends: &[(&str, &str)]) -> Vec<AddressRange> {
    ends.iter().map(|(first, last)| AddressRange::new(first.parse().unwrap(), last.parse().unwrap()).unwrap()).collect()
}

/// The runs of set bits in `mask`, as ranges of the six addresses from `base`.
fn runs(family: Family, base: u128, mask: u8) -> Vec<AddressRange> {
    let numbers: Vec<_> = (0..6).filter(|bit| mask & (1 << bit) != 0).map(|bit| base + bit).collect();
    let address = |number| family.address(number).unwrap();
    let runs = numbers.chunk_by(|a, b| b - a == 1);
    runs.map(|run| AddressRange::new(address(run[0]), address(run[run.len() - 1])).unwrap()).collect()
}

#[test]
fn union_and_difference_agree_with_bit_masks_at_both_ends_of_each_family() {
    let bases = [(Family::V4, 0), (Family::V4, u128::from(u32::MAX) - 5), (Family::V6, 0), (Family::V6, u128::MAX - 5)];
    for (family, base) in bases {
        let runs = |mask| runs(family, base, mask);
        for (a, b) in (0..64).flat_map(|a| (0..64).map(move |b| (a, b))) {
            assert_eq!(AddressRange::union(&[runs(a), runs(b)].concat()), runs(a | b));
            assert_eq!(AddressRange::difference(&runs(a), &runs(b)), runs(a & !b));
        }
    }
}

#[test]
fn families_never_merge_or_cut_each_other() {
    let both = ranges(&[("0.0.0.0", "255.255.255.255"), ("::", "::ffff:ffff")]);
    assert_eq!(AddressRange::union(&both), both);
    assert_eq!(AddressRange::difference(&both, &both[..1]), both[1..]);
    assert_eq!(AddressRange::difference(&both, &both[1..]), both[..1]);
}
