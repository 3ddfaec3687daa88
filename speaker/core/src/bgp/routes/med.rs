//! The MED with `fastFailover.routes`.
//!
//! A speaker cannot withdraw a dead node's routes. Routers prefer the lower MED (RFC 4271 §9.1.2.2), so the survivors
//! outbid those routes instead: `MED = START - counter × STEP + the advertisement's med`.

use std::collections::BTreeSet;

use crate::view::{BgpAdvertisement, MedCounter};

/// The MED before the first death. It leaves room for 400,000 steps, and stays below 2³² − 1, which some routers treat
/// as infinity.
const START: u32 = 4_000_000_000;
/// A step exceeds every advertisement's offset, so that a live backup node outbids a dead preferred one.
const STEP: u32 = 10_000;
/// An advertisement's `med` below this is its offset. Larger ones are numbered from here, in their order.
const NUMBERED_FROM: u32 = 9_000;

/// Computes the MED of each route.
#[derive(Debug)]
pub(super) struct Outbid {
    base: u32,
    /// The configured values from [`NUMBERED_FROM`] on.
    large: BTreeSet<u32>,
}

impl Outbid {
    pub(super) fn new(counter: MedCounter, advertisements: &[BgpAdvertisement]) -> Self {
        Self {
            base: START.saturating_sub(counter.0.saturating_mul(STEP)),
            large: advertisements.iter().filter_map(|it| it.med).filter(|med| *med >= NUMBERED_FROM).collect(),
        }
    }

    /// A missing MED counts as 0, as it does for routers.
    pub(super) fn med(&self, configured: Option<u32>) -> u32 {
        self.base + self.offset(configured.unwrap_or(0))
    }

    fn offset(&self, configured: u32) -> u32 {
        let numbered = (NUMBERED_FROM..STEP).zip(self.large.range(..=configured));
        numbered.last().map_or(configured, |(number, _)| number)
    }
}
