//! The routes that one peer should have.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipnet::IpNet;

use super::Family;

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

/// An immutable set of routes, sorted by prefix. A clone shares the memory, so peers with equal routes need one table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RouteTable(Arc<[(IpNet, Arc<Attributes>)]>);

impl RouteTable {
    /// The routes, sorted by prefix; IPv4 comes first.
    pub fn routes(&self) -> &[(IpNet, Arc<Attributes>)] {
        &self.0
    }

    /// The routes of one family.
    pub(super) fn of_family(&self, family: Family) -> &[(IpNet, Arc<Attributes>)] {
        let (ipv4, ipv6) = self.0.split_at(self.0.partition_point(|(prefix, _)| prefix.addr().is_ipv4()));
        match family {
            Family::V4 => ipv4,
            Family::V6 => ipv6,
        }
    }

    /// Whether both are clones of one table.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The attributes of one prefix.
    pub fn get(&self, prefix: &IpNet) -> Option<&Attributes> {
        let index = self.0.binary_search_by_key(prefix, |(prefix, _)| *prefix).ok()?;
        self.0.get(index).map(|(_, attributes)| attributes.as_ref())
    }

    /// The number of routes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there is no route.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Host bits are cleared. Of two routes to one prefix, the later wins.
impl FromIterator<(IpNet, Arc<Attributes>)> for RouteTable {
    fn from_iter<I: IntoIterator<Item = (IpNet, Arc<Attributes>)>>(routes: I) -> Self {
        let sorted: BTreeMap<_, _> =
            routes.into_iter().map(|(prefix, attributes)| (prefix.trunc(), attributes)).collect();
        Self(sorted.into_iter().collect())
    }
}
