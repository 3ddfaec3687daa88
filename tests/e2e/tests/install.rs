//! Every documented way to install lbstack, with the real programs and the files that users copy.
//!
//! `make release` fills a registry once. Each test starts without lbstack and removes it again.

use e2e::lab::LabOptions;

#[path = "install/cluster.rs"]
mod cluster;
#[path = "install/flux.rs"]
mod flux;
#[path = "install/from_git.rs"]
mod from_git;
#[path = "install/helm.rs"]
mod helm;
#[path = "install/helm_release.rs"]
mod helm_release;
#[path = "install/manifests_to_chart.rs"]
mod manifests_to_chart;
#[path = "install/manual.rs"]
mod manual;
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
        // This runs last: after a pull with a login, newer kubelets demand that login from every pod of the image.
        ("from_git", from_git::TESTS),
    ];
    e2e::harness::main(&areas, &LabOptions { tool_sets: &["installers", "routers"], ..LabOptions::default() });
}
