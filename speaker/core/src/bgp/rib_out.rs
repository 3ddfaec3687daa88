//! The Adj-RIB-Out of one family (RFC 4271 §3.2): what the router has been sent.
//!
//! It holds a reference to the last table and no copy, so sessions with equal routes share their memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipnet::IpNet;
use netgauze_bgp_pkt::BgpMessage;

use super::Family;
use super::table::{Attributes, RouteTable};
use super::update::Encoder;

#[derive(Debug)]
pub(super) struct RibOut {
    encoder: Encoder,
    table: RouteTable,
    /// Prefixes of the table that could not be encoded.
    oversized: BTreeSet<IpNet>,
    /// The next synchronization sends every route, changed or not.
    resend: bool,
}

impl RibOut {
    /// `sent`: the prefixes that the router already has, with unknown attributes.
    pub(super) fn new(encoder: Encoder, sent: &[IpNet]) -> Self {
        let unknown = Arc::new(Attributes::default());
        let own = sent.iter().filter(|prefix| Family::of(prefix.addr()) == encoder.family);
        let table = own.map(|prefix| (*prefix, Arc::clone(&unknown))).collect();
        Self { encoder, table, oversized: BTreeSet::new(), resend: true }
    }

    pub(super) fn request_resend(&mut self) {
        self.resend = true;
    }

    /// The prefixes that the router has.
    pub(super) fn sent(&self) -> impl Iterator<Item = IpNet> {
        let all = self.table.of_family(self.encoder.family).iter().map(|(prefix, _)| *prefix);
        all.filter(|prefix| !self.oversized.contains(prefix))
    }

    pub(super) fn sent_count(&self) -> usize {
        self.table.of_family(self.encoder.family).len() - self.oversized.len()
    }

    pub(super) fn oversized_count(&self) -> usize {
        self.oversized.len()
    }

    /// Emits the UPDATEs that bring the router to `wanted`. Announcements go first, so that a prefix that replaces
    /// another leaves no gap.
    pub(super) fn synchronize(&mut self, wanted: &RouteTable, mut emit: impl FnMut(BgpMessage)) {
        if !self.resend && self.table.is_same(wanted) {
            return;
        }
        let (announced, mut withdrawn) = self.difference(wanted);
        self.oversized.retain(|prefix| wanted.get(prefix).is_some());
        for (attributes, prefixes) in announced {
            if let Some(updates) = self.encoder.announce(attributes, &prefixes) {
                updates.into_iter().for_each(&mut emit);
                self.oversized.retain(|prefix| prefixes.binary_search(prefix).is_err());
            } else {
                self.oversized.extend(&prefixes);
                withdrawn.extend(prefixes);
            }
        }
        self.encoder.withdraw(&withdrawn).into_iter().for_each(emit);
        self.table = wanted.clone();
        self.resend = false;
    }

    /// New and changed prefixes by their attributes, and the prefixes that are gone. Both tables are sorted.
    fn difference<'a>(&self, wanted: &'a RouteTable) -> (BTreeMap<&'a Attributes, Vec<IpNet>>, Vec<IpNet>) {
        let mut announced: BTreeMap<&Attributes, Vec<IpNet>> = BTreeMap::new();
        let mut withdrawn = Vec::new();
        let mut sent = self.table.of_family(self.encoder.family).iter().peekable();
        for (prefix, attributes) in wanted.of_family(self.encoder.family) {
            while let Some((gone, _)) = sent.next_if(|(old, _)| old < prefix) {
                withdrawn.push(*gone);
            }
            let previous = sent.next_if(|(old, _)| old == prefix);
            if self.resend || previous.is_none_or(|(_, old)| old != attributes) {
                announced.entry(attributes).or_default().push(*prefix);
            }
        }
        withdrawn.extend(sent.map(|(gone, _)| *gone));
        (announced, withdrawn)
    }
}
