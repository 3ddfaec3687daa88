//! Counts the requests for specific addresses. Other Services get such an address only when no other is free.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::net::IpAddr;

/// The number of Services that request each address.
#[derive(Debug, Default)]
pub(crate) struct Named(BTreeMap<IpAddr, usize>);

impl Named {
    /// Records that a Service's request changed from `before` to `after`.
    pub(crate) fn replace(&mut self, before: &[IpAddr], after: &[IpAddr]) {
        after.iter().for_each(|address| *self.0.entry(*address).or_default() += 1);
        for address in before {
            if let Entry::Occupied(mut count) = self.0.entry(*address) {
                *count.get_mut() -= 1;
                if *count.get() == 0 {
                    count.remove();
                }
            }
        }
    }

    /// Whether any Service requests `address`.
    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        self.0.contains_key(&address)
    }
}
