//! The tags that follow the name of a test or of an area, as in `"long::owner_answers @flannel @cilium"`.
//!
//! They declare the variants of the lab that repeat the test, whether it can share a lab, and how much of the machine
//! it needs.

use std::env;

use anyhow::{Result, bail};

use crate::network::PodNetwork;
use crate::system::priority::Priority;

/// One way in which a lab differs from the default lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variant {
    Network(PodNetwork),
    CurrentRouters,
}

impl Variant {
    /// The variants that the environment selects.
    pub(super) fn selected() -> Result<Vec<Self>> {
        let network = PodNetwork::selected()?;
        let variants = [
            (network != PodNetwork::Ptp).then_some(Self::Network(network)),
            env::var("LBSTACK_ROUTERS").is_ok_and(|value| value == "current").then_some(Self::CurrentRouters),
        ];
        Ok(variants.into_iter().flatten().collect())
    }
}

/// When a test runs, and whether other labs run meanwhile.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// Alone and before all others, because the test fills a cache for them.
    First,
    SideBySide,
    /// The lab would starve others, or suffer from them.
    Alone,
}

#[derive(Debug)]
pub(super) struct Tags {
    variants: Vec<Variant>,
    pub(super) phase: Phase,
    pub(super) is_shared: bool,
    pub(super) priority: Priority,
}

impl Tags {
    /// Returns the name `SUITE::AREA::TEST` without tags, and the tags of all three parts.
    pub(super) fn parse(parts: [&str; 3]) -> Result<(String, Self)> {
        let name = parts.map(|part| part.split_once(' ').map_or(part, |(name, _)| name)).join("::");
        let (mut variants, mut phase) = (Vec::new(), Phase::SideBySide);
        let mut is_shared = false;
        let mut priority = Priority::Running;
        for tag in parts.iter().flat_map(|part| part.split_whitespace().skip(1)) {
            match tag {
                "@flannel" => variants.push(Variant::Network(PodNetwork::Flannel)),
                "@cilium" => variants.push(Variant::Network(PodNetwork::Cilium)),
                "@cilium-dsr" => variants.push(Variant::Network(PodNetwork::CiliumDsr)),
                "@current-routers" => variants.push(Variant::CurrentRouters),
                "@timed" => priority = Priority::Timed,
                "@shared" => is_shared = true,
                "@first" => phase = Phase::First,
                "@alone" => phase = Phase::Alone,
                _ => bail!(
                    "test {name} has the unknown tag {tag}; use one of those in docs/development/lab-reference.md"
                ),
            }
        }
        Ok((name, Self { variants, phase, is_shared, priority }))
    }

    /// Whether the test declares all these variants. The default lab has none, so it runs every test.
    pub(super) fn declare(&self, variants: &[Variant]) -> bool {
        variants.iter().all(|variant| self.variants.contains(variant))
    }
}
