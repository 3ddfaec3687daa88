//! Prints the figures with their targets and MetalLB's results.

use std::collections::BTreeMap;

/// The target for a figure.
#[derive(Clone, Copy)]
pub(crate) enum Bar {
    /// A lower bound.
    AtLeast(f64),
    /// An upper bound.
    AtMost(f64),
}

impl Bar {
    fn outcome(self, value: f64) -> &'static str {
        let is_met = match self {
            Self::AtLeast(least) => value >= least,
            Self::AtMost(most) => value <= most,
        };
        if is_met { "met" } else { "MISSED" }
    }
}

/// Prints each target with its figure and whether it is met. Unmeasured figures stay empty.
pub(crate) fn print(bars: &[(&str, Bar, &str)], figures: &BTreeMap<String, f64>) {
    println!("{:<44} {:>10} {:>10}            MetalLB", "bar", "must be", "measured");
    for (name, bar, metallb) in bars {
        let wanted = match bar {
            Bar::AtLeast(least) => format!("≥ {least}"),
            Bar::AtMost(most) => format!("≤ {most}"),
        };
        let measured = figures.get(*name).map(|value| format!("{value:.3}")).unwrap_or_default();
        let outcome = figures.get(*name).map(|value| bar.outcome(*value)).unwrap_or_default();
        println!("{name:<44} {wanted:>10} {measured:>10}   {outcome:<6}   {metallb}");
    }
    println!();
}
