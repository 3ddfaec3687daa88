//! The addresses of a pool while it is being converted.

use std::net::IpAddr;

use gitops::substitute::has_variable;
use operator_core::address::input::notation;
use operator_core::address::{AddressRange, Family};

use super::source::Field;
use super::text::split;

/// How many entries the stack's schema allows in one pool.
const MOST_ENTRIES: usize = 60;

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Addresses {
    pub(super) ranges: Vec<AddressRange>,
    /// Entries with a `${VAR}`, which are kept as written.
    pub(super) variables: Vec<String>,
}

impl Addresses {
    /// Reads a list, or one string, of CIDRs, ranges and addresses that commas may separate.
    pub(super) fn read(field: &Field<'_>) -> Self {
        let mut addresses = Self::default();
        for item in field.items() {
            addresses.add(&item, &item.text().unwrap_or_default());
        }
        addresses
    }

    /// Adds the entries of `text`; errors name `origin`. The text is split at commas first, to set aside the entries
    /// with a variable, which cannot be parsed.
    pub(super) fn add(&mut self, origin: &Field<'_>, text: &str) {
        for entry in split(text, ',').into_iter().map(str::trim).filter(|entry| !entry.is_empty()) {
            if has_variable(entry) {
                self.variables.push(entry.to_owned());
                continue;
            }
            // kube-vip writes 0.0.0.0 for DHCP, which gets a warning of its own.
            let check =
                |it: AddressRange| if it.first().is_unspecified() { Ok(it) } else { notation::assignable(it, entry) };
            match notation::ranges(entry).and_then(|all| all.into_iter().map(check).collect::<Result<Vec<_>, _>>()) {
                Ok(ranges) => self.ranges.extend(ranges),
                Err(error) => origin.error(&error.to_string()),
            }
        }
    }

    pub(super) fn append(&mut self, other: Self) {
        self.ranges.extend(other.ranges);
        self.variables.extend(other.variables);
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.ranges.is_empty() && self.variables.is_empty()
    }

    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.ranges.iter().any(|range| range.contains(address))
    }

    /// Drops the first and last address of each range of these families that has more than two.
    pub(super) fn trim_ends(&mut self, origin: &Field<'_>, families: &[Family]) {
        for range in self.ranges.iter_mut().filter(|range| range.size() > 2 && families.contains(&range.family())) {
            *range = AddressRange::difference(&[*range], &[range.first().into(), range.last().into()])[0];
        }
        for entry in &self.variables {
            origin.warn(&format!("the ends of {entry} are unknown; add them to the pool's `exclude`"));
        }
    }

    /// Joins ranges that overlap or are too many for the schema. Otherwise their allocation order stays.
    pub(super) fn merge(&mut self) {
        let overlap = || (1..self.ranges.len()).any(|n| self.ranges[..n].iter().any(|r| r.overlaps(&self.ranges[n])));
        if self.ranges.len() > MOST_ENTRIES || overlap() {
            self.ranges = AddressRange::union(&self.ranges);
        }
    }

    /// Removes and returns the addresses that `other` has too.
    pub(super) fn subtract(&mut self, other: &Self) -> Self {
        let mut common = Self::default();
        for range in std::mem::take(&mut self.ranges) {
            common.ranges.extend(other.ranges.iter().filter_map(|other| range.intersection(other)));
            self.ranges.extend(AddressRange::difference(&[range], &other.ranges));
        }
        common
    }

    pub(super) fn texts(&self) -> Vec<String> {
        self.ranges.iter().map(AddressRange::to_string).chain(self.variables.iter().cloned()).collect()
    }
}
