//! The routes that one peer should have.

use std::collections::BTreeSet;
use std::sync::Arc;

use ipnet::IpNet;

use super::Family;
use crate::incremental::SharedMap;

/// The path attributes that an advertisement controls. The session adds ORIGIN, AS_PATH and the next hop.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Attributes {
    /// LOCAL_PREF. External peers never get it.
    pub local_pref: u32,
    /// MULTI_EXIT_DISC.
    pub med: Option<u32>,
    /// Additional copies of our AS number in AS_PATH. Internal peers never get them.
    pub prepend: u8,
    /// Communities (RFC 1997), as `high << 16 | low`.
    pub communities: BTreeSet<u32>,
    /// Large communities (RFC 8092).
    pub large_communities: BTreeSet<[u32; 3]>,
    /// Weight of this path, sent as that many Mbit/s in a link-bandwidth extended community.
    pub link_bandwidth: Option<u32>,
    /// Adds the GRACEFUL_SHUTDOWN community, and LOCAL_PREF 0 for internal peers (RFC 8326).
    pub graceful_shutdown: bool,
}

impl Default for Attributes {
    fn default() -> Self {
        Self {
            local_pref: resolved::DEFAULT_LOCAL_PREF,
            med: None,
            prepend: 0,
            communities: BTreeSet::new(),
            large_communities: BTreeSet::new(),
            link_bandwidth: None,
            graceful_shutdown: false,
        }
    }
}

/// The routes of one family, by prefix.
pub(super) type FamilyTable = SharedMap<IpNet, Arc<Attributes>>;

/// A set of routes. A clone shares the memory, so peers with equal routes need one table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RouteTable {
    ipv4: FamilyTable,
    ipv6: FamilyTable,
}

impl RouteTable {
    /// The routes, sorted by prefix; IPv4 comes first.
    pub fn routes(&self) -> impl Iterator<Item = (&IpNet, &Arc<Attributes>)> {
        self.ipv4.iter().chain(self.ipv6.iter())
    }

    pub(super) fn of_family(&self, family: Family) -> &FamilyTable {
        match family {
            Family::V4 => &self.ipv4,
            Family::V6 => &self.ipv6,
        }
    }

    /// Stores a route, or removes it for `None`.
    pub(super) fn set(&mut self, prefix: IpNet, attributes: Option<Arc<Attributes>>) {
        let table = if prefix.addr().is_ipv4() { &mut self.ipv4 } else { &mut self.ipv6 };
        table.set(prefix, attributes);
    }

    /// The attributes of one prefix.
    pub fn get(&self, prefix: &IpNet) -> Option<&Attributes> {
        self.of_family(Family::of(prefix.addr())).get(prefix).map(AsRef::as_ref)
    }

    /// The number of routes.
    pub fn len(&self) -> usize {
        self.ipv4.len() + self.ipv6.len()
    }

    /// Whether there is no route.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// Host bits are cleared. Of two routes to one prefix, the later wins.
impl FromIterator<(IpNet, Arc<Attributes>)> for RouteTable {
    fn from_iter<I: IntoIterator<Item = (IpNet, Arc<Attributes>)>>(routes: I) -> Self {
        let mut table = Self::default();
        routes.into_iter().for_each(|(prefix, attributes)| table.set(prefix.trunc(), Some(attributes)));
        table
    }
}
