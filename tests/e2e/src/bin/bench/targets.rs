//! Prints the figures with their targets and MetalLB's results.

use std::collections::BTreeMap;

/// The target for a figure.
#[derive(Clone, Copy)]
pub(crate) enum Bound {
    /// A lower bound.
    AtLeast(f64),
    /// An upper bound.
    AtMost(f64),
}

impl Bound {
    fn outcome(self, value: f64) -> &'static str {
        let is_met = match self {
            Self::AtLeast(least) => value >= least,
            Self::AtMost(most) => value <= most,
        };
        if is_met { "met" } else { "MISSED" }
    }
}

/// Prints each target with its figure and whether it is met. Unmeasured figures stay empty.
pub(crate) fn print(targets: &[(&str, Bound, &str)], figures: &BTreeMap<String, f64>) {
    println!("{:<44} {:>10} {:>10}            MetalLB", "figure", "must be", "measured");
    for (name, bound, metallb) in targets {
        let wanted = match bound {
            Bound::AtLeast(least) => format!("≥ {least}"),
            Bound::AtMost(most) => format!("≤ {most}"),
        };
        let measured = figures.get(*name).map(|value| format!("{value:.3}")).unwrap_or_default();
        let outcome = figures.get(*name).map(|value| bound.outcome(*value)).unwrap_or_default();
        println!("{name:<44} {wanted:>10} {measured:>10}   {outcome:<6}   {metallb}");
    }
    println!();
}
