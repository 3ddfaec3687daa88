//! Every documented way to install lbstack, with the real programs and the files that users copy.
//!
//! `make release` fills a registry on loopback once. Each test starts without lbstack and removes it again.

use e2e::lab::LabOptions;

#[path = "install/cluster.rs"]
mod cluster;
#[path = "install/flux.rs"]
mod flux;
#[path = "install/helm.rs"]
mod helm;
#[path = "install/helm_release.rs"]
mod helm_release;
#[path = "install/manifests_to_chart.rs"]
mod manifests_to_chart;
#[path = "install/metallb.rs"]
mod metallb;
#[path = "install/monitoring.rs"]
mod monitoring;
#[path = "install/quick_start.rs"]
mod quick_start;
#[path = "install/release.rs"]
mod release;
#[path = "install/terraform.rs"]
mod terraform;

fn main() {
    let areas = [
        // These run first, while the cluster has no Flux.
        ("quick_start", quick_start::TESTS),
        ("release", release::TESTS),
        ("helm_release", helm_release::TESTS),
        ("terraform", terraform::TESTS),
        ("flux", flux::TESTS),
        ("helm", helm::TESTS),
        ("manifests_to_chart", manifests_to_chart::TESTS),
        ("metallb", metallb::TESTS),
    ];
    e2e::harness::main(&areas, &LabOptions { tool_sets: &["installers", "routers"], ..LabOptions::default() });
}
