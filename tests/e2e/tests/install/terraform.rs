//! `installers/terraform`: a `helm_release` whose pool bounds are variables.

use anyhow::Result;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::system::{command, site};

use crate::install::cluster;
use crate::install::release::{self, VERSION};

pub(crate) const TESTS: &[(&str, Test)] = &[("tofu_apply_turns_two_variables_into_a_pool", apply)];

fn apply(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let directory = lab.site().directory.join("terraform");
    std::fs::create_dir_all(&directory)?;
    site::write(&directory.join("main.tf"), release::shipped("installers/terraform/main.tf")?)?;
    let tofu = |arguments: &[&str]| {
        let mut tofu = release::tool(lab, "tofu");
        tofu.current_dir(&directory).args(arguments).args(["-no-color", "-input=false"]);
        tofu.env("TF_VAR_ip_range_lower_boundary", "192.168.33.245");
        tofu.env("TF_VAR_ip_range_upper_boundary", "192.168.33.250");
        tofu.env("TF_VAR_chart", release::dist(lab).join(format!("lbstack-{VERSION}.tgz")));
        command::output(tofu.env("TF_VAR_kubeconfig", lab.site().admin_kubeconfig())).map(drop)
    };
    let providers = lab.site().tools.path("tofu-providers").canonicalize()?;
    tofu(&["init", &format!("-plugin-dir={}", providers.display())])?;
    tofu(&["apply", "-auto-approve"])?;
    cluster::serve(&platform, "192.168.33.245", 8080)?;
    // Exit code 2 would mean that a second apply changes something.
    tofu(&["plan", "-detailed-exitcode"])?;
    cluster::remove(lab, || tofu(&["destroy", "-auto-approve"]))
}
