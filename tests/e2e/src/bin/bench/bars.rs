//! Figures beside what they must be, and beside MetalLB's.

use std::collections::BTreeMap;

/// What a figure must be.
#[derive(Clone, Copy)]
pub(crate) enum Bar {
    /// So much or more.
    AtLeast(f64),
    /// So much or less.
    AtMost(f64),
}

impl Bar {
    fn verdict(self, value: f64) -> &'static str {
        let is_met = match self {
            Self::AtLeast(least) => value >= least,
            Self::AtMost(most) => value <= most,
        };
        if is_met { "met" } else { "MISSED" }
    }
}

/// Prints each bar beside its figure and whether that meets it; a figure that was not measured stays empty.
pub(crate) fn print(bars: &[(&str, Bar, &str)], figures: &BTreeMap<String, f64>) {
    println!("{:<44} {:>10} {:>10}            MetalLB", "bar", "must be", "measured");
    for (name, bar, metallb) in bars {
        let wanted = match bar {
            Bar::AtLeast(least) => format!("≥ {least}"),
            Bar::AtMost(most) => format!("≤ {most}"),
        };
        let measured = figures.get(*name).map(|value| format!("{value:.3}")).unwrap_or_default();
        let verdict = figures.get(*name).map(|value| bar.verdict(*value)).unwrap_or_default();
        println!("{name:<44} {wanted:>10} {measured:>10}   {verdict:<6}   {metallb}");
    }
    println!();
}
