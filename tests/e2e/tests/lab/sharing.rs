//! A shared lab goes to the next test only if it is as the last test found it.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::harness::baseline::Baseline;
use e2e::lab::Lab;
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, workload};

pub(crate) const TESTS: &[(&str, Test)] = &[("long::additions_are_removed_and_other_changes_are_named", restore)];

fn restore(lab: &Lab) -> Result<()> {
    let baseline = Baseline::install(lab)?;
    let platform = crate::installed_unprotected(lab)?;
    let first = Served::shared(&platform)?.address().to_owned();
    baseline.restore(lab)?;
    ensure!(platform.stack()?["spec"]["profile"] == "Recommended", "the stack has not got its profile back");
    lab.apply(&workload::service("default", "next").to_string())?;
    let next = platform.wait_address("default", "next", DEFAULT_TIMEOUT)?;
    ensure!(next == first, "the next Service got {next}, so {first} is still retained");

    let node = lab.node("b")?.netns()?;
    lab.kubectl(&["label", "node", "a", "forgotten=label"])?;
    node.run("nft", &["add", "table", "inet", "forgotten"])?;
    node.run("ip", &["route", "add", "blackhole", "198.51.100.0/24"])?;
    node.run("sysctl", &["net.ipv4.conf.eth0.arp_announce=2"])?;
    let error = format!("{:#}", baseline.restore(lab).err().context("the changed lab counts as restored")?);
    for change in ["+ Node /a", "+ b: table inet forgotten", "+ b: blackhole 198.51.100.0/24", "arp_announce:2"] {
        ensure!(error.contains(change), "{change} is missing from: {error}");
    }
    Ok(())
}
