//! Prints lbstack's figures next to the baseline of the API server alone.

use std::collections::BTreeMap;

/// Each row has a label and the names of three figures: lbstack's, the baseline's, and their median ratio.
const ROWS: &[[&str; 4]] = &[
    [
        "Service created → address in its status, p50, ms",
        "service_to_address_p50_ms",
        "create_and_status_patch_alone_p50_ms",
        "service_to_address_over_alone_median_ratio",
    ],
    ["the same, p99, ms", "service_to_address_p99_ms", "create_and_status_patch_alone_p99_ms", ""],
    [
        "1,000 Services, 16 at once: per second; alone: status patches",
        "burst_1000_allocations_per_second",
        "burst_1000_status_patches_alone_per_second",
        "burst_1000_allocations_over_status_patches_alone_ratio",
    ],
    [
        "the same; alone: creates, then status patches",
        "burst_1000_allocations_per_second",
        "burst_1000_creates_and_status_patches_alone_per_second",
        "burst_1000_allocations_over_creates_and_status_patches_alone_ratio",
    ],
];

/// Prints the table; a cell that was not measured stays empty.
pub(crate) fn print(figures: &BTreeMap<String, f64>) {
    println!("{:<64} {:>10} {:>10} {:>8}", "", "lbstack", "API alone", "ratio");
    for [what, ours, baseline, ratio] in ROWS {
        let cell = |name: &str| figures.get(name).map(|value| format!("{value:.2}")).unwrap_or_default();
        println!("{what:<64} {:>10} {:>10} {:>8}", cell(ours), cell(baseline), cell(ratio));
    }
    println!();
}
