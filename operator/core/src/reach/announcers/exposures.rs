//! Finds the hidden addresses that an implicit advertisement would announce after a change of the configuration.

use std::collections::BTreeSet;
use std::net::IpAddr;

use resolved::Family;

use super::{Comparison, Holders, Via};
use crate::reach::{Path, Peer, Way};

impl<'r> Comparison<'r> {
    /// The ways from which the old configuration kept an address, and on which only an implicit advertisement announces
    /// it afterwards.
    pub(crate) fn exposures(&self, address: IpAddr, [former, holders]: [&Holders<'_>; 2]) -> BTreeSet<Way<'r>> {
        let old = self.old.nodes.reach;
        let (had, has) = (self.old.announcement(address, former), self.new.announcement(address, holders));
        let was_not_served = former.is_empty() || old.pool(address).is_none();
        // An advertisement that selects the address but has no node or interface for it is broken, and hides nothing.
        let was_broken = !had.advertisements.is_empty() && had.outlets.is_empty();
        if was_not_served || was_broken || had.advertisements.iter().any(|it| it.is_default()) {
            return BTreeSet::new();
        }

        let meant = Vec::from_iter(had.advertisements.iter().flat_map(|it| old.paths(it, Family::of(address))));
        let was_kept_from = |peer: &Peer<'_>| {
            let is_new = old.successors(peer).next().is_none();
            let leads_there = |path: &Path<'_, '_>| old.successors(peer).any(|was| path.way() == Way::Peer(was.name()));
            meant.is_empty() || !(is_new || meant.iter().any(leads_there))
        };
        let mut exposed = BTreeSet::new();
        for outlet in has.outlets.iter().filter(|it| it.paths.iter().all(|path| path.advertisement.is_default())) {
            let was_hidden = match outlet.via {
                Via::Peer(peer) => was_kept_from(peer),
                Via::Interface(_) | Via::UnknownInterface => meant.iter().all(|path| path.way() != Way::Layer2),
            };
            if was_hidden {
                exposed.insert(outlet.via.way());
            }
        }
        exposed
    }

    /// The pool with an implicit advertisement to which the change may renumber the holder of a hidden address.
    pub(crate) fn exposing_pool(&self, address: IpAddr, former: &Holders<'_>) -> Option<&'r str> {
        let (old, new) = (self.old.nodes.reach, self.new.nodes.reach);
        let pool = new.implicit_successor(address)?;
        let was_served = !former.is_empty() && old.pool(address).is_some();
        let was_hidden = was_served && self.old.announcement(address, former).advertisements.is_empty();
        (was_hidden && old.implicit_successor(address).is_none()).then_some(pool)
    }
}
