//! The limits of a configuration, whatever its sources.
//!
//! They bound the operator's time and memory, and keep the configuration within its ConfigMap. Each is far above real use,
//! and `docs/operate/limits.md` states them.

/// Something that a configuration can have too much of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    /// The configuration as JSON.
    Bytes,
    Pools,
    /// The ranges in `addresses` and `exclude`.
    Ranges,
    /// The /24 networks of pools with `avoidBuggyIPs`. The allocator keeps an interval for each.
    Networks,
    ReservedAddresses,
    L2Advertisements,
    BGPAdvertisements,
    Peers,
    BFDProfiles,
    /// Aliases, and the entries of advertisements.
    Communities,
    /// The labels and expressions of all selectors.
    SelectorTerms,
    /// The size of the compiled regular expressions, in KiB. A short one can take megabytes.
    PatternMemory,
}

impl Measure {
    /// The limit, what it counts, and the fix.
    const fn row(self) -> (usize, &'static str, &'static str) {
        match self {
            // A ConfigMap holds 1 MiB. The rest is for the turns of a rollout, and for the nodes that are taken out.
            Self::Bytes => (1_000_000, "bytes", "join ranges, or list fewer entries"),
            Self::Pools => (2_000, "pools", "join pools, or remove some"),
            Self::Ranges => (50_000, "ranges", "join ranges, or remove some"),
            Self::Networks => (262_144, "/24 networks with avoidBuggyIPs", "use smaller ranges, or turn that off"),
            Self::ReservedAddresses => (20_000, "reserved addresses", "let the Services request their addresses"),
            Self::L2Advertisements => (2_000, "layer-2 advertisements", "let one advertisement select several pools"),
            Self::BGPAdvertisements => (2_000, "BGP advertisements", "let one advertisement select several pools"),
            Self::Peers => (2_000, "peers", "let one peer select several nodes, or use defaultGateway"),
            Self::BFDProfiles => (2_000, "BFD profiles", "let peers share a profile"),
            Self::Communities => (10_000, "communities", "remove some"),
            Self::SelectorTerms => (10_000, "terms of selectors", "select by a common label"),
            Self::PatternMemory => (16_384, "KiB of compiled patterns", "use fewer patterns, and [a-z0-9] for \\w"),
        }
    }

    pub(crate) const fn limit(self) -> usize {
        self.row().0
    }

    /// Why this count is too high, if it is.
    pub(crate) fn excess(self, count: usize) -> Option<String> {
        let (limit, unit, fix) = self.row();
        (count > limit).then(|| format!("the configuration would have {count} {unit}, and the limit is {limit}; {fix}"))
    }
}

#[cfg(test)]
mod tests;
