//! The Adj-RIB-Out of one family (RFC 4271 §3.2): what the router has been sent.
//!
//! It holds a reference to the last table and no copy, so sessions with equal routes share their memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipnet::IpNet;
use netgauze_bgp_pkt::BgpMessage;

use super::Family;
use super::table::{Attributes, FamilyTable, RouteTable};
use super::update::Encoder;

#[derive(Debug)]
pub(super) struct RibOut {
    encoder: Encoder,
    table: FamilyTable,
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
        let table = own.map(|prefix| (prefix.trunc(), Arc::clone(&unknown))).collect();
        Self { encoder, table, oversized: BTreeSet::new(), resend: true }
    }

    pub(super) fn request_resend(&mut self) {
        self.resend = true;
    }

    /// The prefixes that the router has.
    pub(super) fn sent(&self) -> impl Iterator<Item = IpNet> {
        self.table.keys().copied().filter(|prefix| !self.oversized.contains(prefix))
    }

    pub(super) fn sent_count(&self) -> usize {
        self.table.len() - self.oversized.len()
    }

    pub(super) fn oversized_count(&self) -> usize {
        self.oversized.len()
    }

    /// Emits the UPDATEs that bring the router to `wanted`. Announcements go first, so that a prefix that replaces
    /// another leaves no gap.
    pub(super) fn synchronize(&mut self, wanted: &RouteTable, mut emit: impl FnMut(BgpMessage)) {
        let wanted = wanted.of_family(self.encoder.family);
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

    /// New and changed prefixes by their attributes, and the prefixes that are gone.
    fn difference<'a>(&self, wanted: &'a FamilyTable) -> (BTreeMap<&'a Attributes, Vec<IpNet>>, Vec<IpNet>) {
        let mut announced: BTreeMap<&Attributes, Vec<IpNet>> = BTreeMap::new();
        let (mut changed, withdrawn): (Vec<_>, Vec<_>) =
            self.table.changed(wanted).partition(|it| wanted.contains_key(it));
        if self.resend {
            changed = wanted.keys().copied().collect();
        }
        changed.into_iter().for_each(|prefix: IpNet| announced.entry(&wanted[&prefix]).or_default().push(prefix));
        (announced, withdrawn)
    }
}
