//! Finds the addresses about which two sets of reports differ, so that one report does not cost a scan of all Services.

use super::warnings::disjoint;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::RangeInclusive;

type Range = RangeInclusive<IpAddr>;

/// Each side lists statements with the addresses for which they hold. Returns the addresses for which a statement holds
/// on only one side, and at most one neighbor at each end of a range.
pub(super) fn differing<'a, K: Ord>(sides: [impl Iterator<Item = (K, &'a [Range])>; 2]) -> Vec<Range> {
    let mut statements = BTreeMap::<K, [Vec<&[Range]>; 2]>::new();
    for (side, of_side) in sides.into_iter().enumerate() {
        of_side.for_each(|(statement, ranges)| statements.entry(statement).or_default()[side].push(ranges));
    }
    let changed = statements.into_values().filter(|[old, new]| old != new);
    changed.flat_map(|sides| symmetric_difference(sides.map(|lists| disjoint(lists.concat())))).collect()
}

/// An address is in only one of the lists if an odd number of their bounds lie before it.
fn symmetric_difference(lists: [Vec<Range>; 2]) -> Vec<Range> {
    let mut bounds = Vec::from_iter(lists.iter().flatten().flat_map(|it| [(*it.start(), false), (*it.end(), true)]));
    bounds.sort();
    bounds.as_chunks().0.iter().filter(|[from, to]| from != to).map(|[from, to]| from.0..=to.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn ip(last: u8) -> IpAddr {
        [192, 0, 2, last].into()
    }

    proptest! {
        #[test]
        fn no_differing_address_is_missed(sides in [(); 2].map(|()| vec((0..2, 0..30_u8, 0..6_u8), 0..8))) {
            let sides = sides.map(|it| Vec::from_iter(it.into_iter().map(|(key, at, more)| (key, [ip(at)..=ip(at + more)]))));
            let found = differing(sides.each_ref().map(|it| it.iter().map(|(key, ranges)| (*key, &ranges[..]))));
            for (statement, address) in (0..40).flat_map(|last| [(0, ip(last)), (1, ip(last))]) {
                let [old, new] = sides.each_ref().map(|it| it.iter().any(|(key, [it])| *key == statement && it.contains(&address)));
                prop_assert!(old == new || found.iter().any(|range| range.contains(&address)));
            }
        }
    }

    #[test]
    fn range_that_grows_differs_only_at_its_end() {
        assert_eq!(symmetric_difference([vec![ip(1)..=ip(200)], vec![ip(1)..=ip(201)]]), [ip(200)..=ip(201)]);
    }
}
