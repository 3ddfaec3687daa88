//! The MED with `fastFailover.routes`.
//!
//! A speaker cannot withdraw a dead node's routes. Routers prefer the lower MED (RFC 4271 §9.1.2.2), so the survivors
//! outbid those routes instead: `MED = START - counter × STEP + the advertisement's med`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::bgp::table::Attributes;
use crate::view::{BgpAdvertisement, MedCounter};

/// The MED before the first death. It leaves room for 400,000 steps, and stays below 2³² − 1, which some routers treat
/// as infinity.
const START: u32 = 4_000_000_000;
/// A step exceeds every advertisement's offset, so that a live backup node outbids a dead preferred one.
const STEP: u32 = 10_000;
/// An advertisement's `med` below this is its offset. Larger ones are numbered from here, in their order.
const NUMBERED_FROM: u32 = 9_000;

/// Replaces the MED in route attributes.
pub(super) struct Outbid {
    base: u32,
    /// The configured values from [`NUMBERED_FROM`] on.
    large: BTreeSet<u32>,
    /// The earlier results, so that routes with equal attributes still share them.
    replaced: BTreeMap<Arc<Attributes>, Arc<Attributes>>,
}

impl Outbid {
    pub(super) fn new(counter: MedCounter, advertisements: &[BgpAdvertisement]) -> Self {
        Self {
            base: START.saturating_sub(counter.0.saturating_mul(STEP)),
            large: advertisements.iter().filter_map(|it| it.med).filter(|med| *med >= NUMBERED_FROM).collect(),
            replaced: BTreeMap::new(),
        }
    }

    pub(super) fn apply(&mut self, attributes: &mut Arc<Attributes>) {
        // A missing MED counts as 0, as it does for routers.
        let med = Some(self.base + self.offset(attributes.med.unwrap_or(0)));
        let replaced = self.replaced.entry(Arc::clone(attributes));
        *attributes = Arc::clone(replaced.or_insert_with_key(|old| Arc::new(Attributes { med, ..(**old).clone() })));
    }

    fn offset(&self, configured: u32) -> u32 {
        let numbered = (NUMBERED_FROM..STEP).zip(self.large.range(..=configured));
        numbered.last().map_or(configured, |(number, _)| number)
    }
}
