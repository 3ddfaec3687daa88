//! BGP advertisements, and the rule for which advertisement covers an address.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{Labels, Pool, PoolName, Selector, any_matches};

/// The LOCAL_PREF of an advertisement that sets none.
pub const DEFAULT_LOCAL_PREF: u32 = 100;

/// A BGP advertisement: which pools are announced, for which Services, from which nodes, to which peers, and with which
/// attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BgpAdvertisement {
    /// The pools that it covers, names and selectors resolved.
    pub pools: Vec<PoolName>,
    /// A node announces if it matches one of these selectors. If empty, every node does.
    pub node_selectors: Vec<Selector>,
    /// A Service is covered if it matches one of these selectors. If empty, every Service is.
    pub service_selectors: Vec<Selector>,
    /// The peers that get the routes, by name; empty: all.
    pub peers: Vec<String>,
    /// Prefix length of IPv4 routes.
    pub aggregation_length: u8,
    /// Prefix length of IPv6 routes.
    pub aggregation_length_v6: u8,
    /// LOCAL_PREF.
    pub local_pref: u32,
    /// MULTI_EXIT_DISC.
    pub med: Option<u32>,
    /// Additional copies of our AS number in AS_PATH.
    pub as_path_prepend: u8,
    /// Communities (RFC 1997).
    pub communities: BTreeSet<u32>,
    /// Large communities (RFC 8092).
    pub large_communities: BTreeSet<[u32; 3]>,
    /// Weights the route of a `Local` Service by the number of its endpoints on this node.
    pub weight_by_endpoints: bool,
}

impl Default for BgpAdvertisement {
    fn default() -> Self {
        Self {
            pools: Vec::new(),
            node_selectors: Vec::new(),
            service_selectors: Vec::new(),
            peers: Vec::new(),
            aggregation_length: 32,
            aggregation_length_v6: 128,
            local_pref: DEFAULT_LOCAL_PREF,
            med: None,
            as_path_prepend: 0,
            communities: BTreeSet::new(),
            large_communities: BTreeSet::new(),
            weight_by_endpoints: false,
        }
    }
}

impl BgpAdvertisement {
    /// Whether the peer of this name gets its routes.
    #[must_use]
    pub fn is_for(&self, peer: &str) -> bool {
        reaches(&self.peers, peer)
    }
}

/// Whether a BGP advertisement with these `peers` is sent to the peer of this name.
#[must_use]
pub fn reaches(peers: &[String], peer: &str) -> bool {
    peers.is_empty() || peers.iter().any(|name| name == peer)
}

/// Whether an advertisement of either protocol, with these pools and Service selectors, covers an address of `pool`.
/// `services` are the labels of the Services that hold the address.
pub fn covers<'a>(
    (pools, selectors): (&[PoolName], &[Selector]),
    pool: &Pool,
    services: impl IntoIterator<Item = &'a Labels>,
) -> bool {
    pool.advertise && pools.contains(&pool.name) && services.into_iter().any(|labels| any_matches(selectors, labels))
}

/// A digest of the advertisements whose `serviceSelectors` select a Service. It is stored, so it must not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection(pub u32);

impl Selection {
    /// `advertisements` are the `serviceSelectors` of all advertisements of a configuration, those of layer 2 first.
    pub fn of<'a>(advertisements: impl Iterator<Item = &'a [Selector]>, labels: &Labels) -> Self {
        const FNV_PRIME: u32 = 16_777_619;
        let mut digest = 0_u32;
        for (number, selectors) in (1..).zip(advertisements.filter(|selectors| !selectors.is_empty())) {
            if any_matches(selectors, labels) {
                digest = (digest ^ number).wrapping_mul(FNV_PRIME);
            }
        }
        Self(digest)
    }
}
