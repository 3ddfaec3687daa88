//! Finds the subnets and routers that an address would gain only because something is missing: a list, a selector or an
//! advertisement.
//!
//! A path that is down today would carry the address as soon as it returns, so this comparison counts every path.

use std::net::IpAddr;

use crds::configuration::Origin;
use crds::speaker::Protocol;
use resolved::{Family, any_matches, reaches};
use serde::Serialize;

use super::{Announcement, Comparison, Holders, Outlet, Stake, Via};
use crate::reach::compare::drops_requirement;
use crate::reach::{Advertisement, Path, Peer, Way};

/// A place from which the old configuration has kept an address.
pub(crate) struct Exposure<'r> {
    pub(crate) way: Way<'r>,
    pub(crate) stake: Stake,
    /// What is missing, and the line that supplies it.
    pub(crate) cause: String,
}

/// An address under the old configuration.
struct Former<'a, 'r> {
    pool: &'r str,
    holders: &'a Holders<'a>,
    announcement: &'a Announcement<'r>,
    /// The paths of the advertisements that select it, whether or not a node uses them.
    meant: Vec<Path<'r, 'r>>,
}

impl<'r> Comparison<'r> {
    /// The exposures of an address, which these Services hold before and after the change.
    pub(crate) fn exposures(&self, address: IpAddr, [former, holders]: [&Holders<'_>; 2]) -> Vec<Exposure<'r>> {
        let old = self.old.nodes.reach;
        let Some(pool) = old.pool(address).filter(|_| !former.is_empty()) else { return Vec::new() };
        let (had, has) = (self.old.announcement(address, former), self.new.announcement(address, holders));
        let meant = had.advertisements.iter().flat_map(|it| old.paths(it, Family::of(address))).collect();
        let former = Former { pool: &pool.name, holders: former, announcement: &had, meant };
        let is_routed = had.ways.iter().chain(&has.ways).any(|way| way.protocol() == Protocol::Bgp);

        let mut exposures = Vec::new();
        for outlet in has.outlets.iter().filter(|outlet| !had.reaches(&[outlet])) {
            // A router that gets the address by BGP does not ask for it, and no other host asks outside its subnet.
            if is_routed && matches!(outlet.via, Via::Interface(_)) && !outlet.via.is_on_link(address) {
                continue;
            }

            let causes = outlet.paths.iter().map(|path| self.omission(address, (outlet, path.advertisement), &former));
            if let Some(cause) = causes.collect::<Option<Vec<_>>>().and_then(|causes| causes.into_iter().next()) {
                let stake = Stake { address, place: outlet.via.place(address), node: None };
                exposures.push(Exposure { way: outlet.via.way(), stake, cause });
            }
        }
        exposures
    }

    /// Whether the old configuration has no interface or router for an address, as after the loss of an interface. It
    /// then looks like a mistake that the change repairs.
    pub(crate) fn lacks_old_outlet(&self, address: IpAddr, former: &Holders<'_>) -> bool {
        self.old.announcement(address, former).outlets.is_empty()
    }

    /// What is missing, if only that makes this advertisement announce the address on a new outlet.
    fn omission(
        &self,
        address: IpAddr,
        (outlet, advertisement): (&Outlet<'r>, &Advertisement<'r>),
        former: &Former<'_, 'r>,
    ) -> Option<String> {
        if advertisement.is_default() {
            return self.missing_advertisement(address, outlet, former);
        }

        let (old, new) = (self.old.nodes.reach, self.new.nodes.reach);
        let namesake = old.namesake(advertisement);
        // A new advertisement that names the pool states an intention, unless it replaces one in the same stack.
        let is_predecessor = |earlier: &&Advertisement<'_>| {
            let is_renamed =
                [earlier.origin, advertisement.origin] == [Origin::Stack; 2] && new.namesake(earlier).is_none();
            namesake.is_none() && earlier.has_pool(former.pool) && (is_renamed || advertisement.selects_all_pools())
        };
        let written = namesake.into_iter().chain(old.of_protocol(advertisement.protocol()).filter(is_predecessor));
        written.filter(|earlier| earlier.implicit.is_none()).find_map(|earlier| {
            let line = self.lost_line([earlier, advertisement], outlet, former)?;
            Some(format!("{advertisement} lacks a former limit. To keep that, restore {line}"))
        })
    }

    fn missing_advertisement(&self, address: IpAddr, outlet: &Outlet<'r>, former: &Former<'_, 'r>) -> Option<String> {
        let (old, new, had) = (self.old.nodes.reach, self.new.nodes.reach, former.announcement);
        let pool = &new.pool(address)?.name;
        let cause = format!("no advertisement announces pool {pool}, so it gets an implicit one");

        if had.advertisements.iter().any(|it| it.is_default()) {
            // A stack that lists what its first router gets does not mean to send it all other pools too.
            let is_first_router = outlet.via.peer().is_some() && old.peers().is_empty();
            let has_list = new.of_protocol(Protocol::Bgp).any(|it| it.implicit.is_none());
            let line = format!("l2Advertisements: [{{name: {pool}, ipAddressPools: [{pool}]}}]");
            return (is_first_router && has_list).then(|| format!("{cause}. To keep it from the routers, add {line}"));
        }

        // An advertisement that selects the address but has no node or interface for it is broken, and hides nothing.
        let was_broken = !had.advertisements.is_empty() && had.outlets.is_empty();
        if was_broken || !self.was_kept_from(outlet, former) {
            return None;
        }
        Some(match old.advertisements_of(former.pool).find(|it| it.implicit.is_none()) {
            Some(earlier) => format!("{cause}. To keep the limits of {earlier}, give that ipAddressPools: [{pool}]"),
            None => format!("{cause}. To keep it hidden, give the pool advertise: None"),
        })
    }

    /// The line of the `earlier` advertisement that kept the address from an outlet, if the `later` one lacks it.
    fn lost_line(
        &self,
        [earlier, later]: [&Advertisement<'r>; 2],
        outlet: &Outlet<'r>,
        former: &Former<'_, 'r>,
    ) -> Option<String> {
        let was = &earlier.written;
        if !self.was_kept_from(outlet, former) {
            // Each rack may have its own router. Selectors that gave the address no path at all were a mistake.
            let mut used = former.announcement.outlets.iter().flat_map(|outlet| &outlet.paths);
            let has_limited_routers = self.former_peers(outlet).next().is_some()
                && !any_matches(&earlier.nodes, &outlet.speaker.labels)
                && used.any(|path| std::ptr::eq(path.advertisement, earlier));
            return (has_limited_routers && drops_requirement(&earlier.nodes, &later.nodes))
                .then(|| line("nodeSelectors", was.nodes));
        }

        if later.selects_all_pools() && !earlier.has_pool(former.pool) {
            if !was.pools.is_empty() {
                return Some(line("ipAddressPools", was.pools));
            } else if !was.pool_selectors.is_empty() {
                return Some(line("ipAddressPoolSelectors", was.pool_selectors));
            }
        }
        let was_selected = former.holders.iter().any(|(_, labels)| any_matches(&earlier.services, labels));
        if !was_selected && drops_requirement(&earlier.services, &later.services) {
            return Some(line("serviceSelectors", was.services));
        }

        let mut peers = self.former_peers(outlet).peekable();
        let was_unlisted = peers.peek().is_some() && !peers.any(|peer| reaches(earlier.listed_peers(), peer.name()));
        (was_unlisted && later.listed_peers().is_empty()).then(|| line("peers", earlier.listed_peers()))
    }

    /// Whether no advertisement meant the address for the place of an outlet. A further router may get what another has.
    fn was_kept_from(&self, outlet: &Outlet<'r>, former: &Former<'_, 'r>) -> bool {
        let mut ways = former.meant.iter().map(|path| path.way());
        let own = Vec::from_iter(self.former_peers(outlet).map(|peer| Way::Peer(peer.name())));
        if own.is_empty() {
            !ways.any(|way| way.protocol() == outlet.via.way().protocol())
        } else {
            !ways.any(|way| own.contains(&way))
        }
    }

    /// The peers of the old configuration that have the router of a new outlet.
    fn former_peers(&self, outlet: &Outlet<'r>) -> impl Iterator<Item = &'r Peer<'r>> {
        let old = self.old.nodes.reach;
        outlet.via.peer().into_iter().flat_map(move |peer| old.successors(peer))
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

/// A field in YAML's flow style.
fn line(field: &str, list: &[impl Serialize]) -> String {
    format!("{field}: {}", serde_json::json!(list))
}
