//! Dual-stack Services list their addresses in the order of `spec.ipFamilies`. A Service keeps its first address when a
//! change of `ipFamilyPolicy` adds or removes a second family.

use std::collections::BTreeSet;
use std::net::IpAddr;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::platform::plain::plain;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use serde_json::{Value, json};

const NAMESPACE: &str = "dual-stack";
const POOL: &str = "both";

pub(super) fn ordered_and_changed(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let addresses = ["10.8.7.1-10.8.7.9", "fd00:87::1-fd00:87::9"];
    let pool = json!({"name": POOL, "addresses": addresses, "autoAssign": false});
    platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), pool]}))?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    create(&platform, "six-first", json!({"ipFamilyPolicy": "PreferDualStack", "ipFamilies": ["IPv6", "IPv4"]}))?;
    expect(&platform, "six-first", &["fd00:87::1", "10.8.7.1"])?;

    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{NAMESPACE}/live")));
    create(&platform, "live", json!({"ipFamilies": ["IPv4"]}))?;
    let steps: [(&str, &[&str]); 3] = [
        ("SingleStack", &["10.8.7.2"]),
        ("PreferDualStack", &["10.8.7.2", "fd00:87::2"]),
        ("SingleStack", &["10.8.7.2"]),
    ];
    for (policy, wanted) in steps {
        let patch = json!({"spec": {"ipFamilyPolicy": policy}}).to_string();
        lab.kubectl(&["patch", "service", "-n", NAMESPACE, "live", "--patch", &patch])?;
        expect(&platform, "live", wanted)?;
    }
    history_is(&platform, &steps.map(|(_, wanted)| wanted))?;
    Ok(())
}

fn create(platform: &Platform<'_>, name: &str, spec: Value) -> Result<()> {
    let mut service = plain(spec, &[("lbstack.dev/address-pool", POOL)]);
    service["metadata"]["name"] = json!(name);
    service["metadata"]["namespace"] = json!(NAMESPACE);
    platform.lab.apply(&service.to_string()).map(drop)
}

fn expect(platform: &Platform<'_>, name: &str, wanted: &[&str]) -> Result<()> {
    until(&format!("{name} to have {wanted:?}"), DEFAULT_TIMEOUT, || {
        let now = platform.addresses(NAMESPACE, name)?;
        ensure!(now == wanted, "it has {now:?}");
        Ok(())
    })
}

/// Checks that the Service `live` had exactly this sequence of addresses.
fn history_is(platform: &Platform<'_>, wanted: &[&[&str]]) -> Result<()> {
    let wanted: Vec<BTreeSet<IpAddr>> =
        wanted.iter().map(|addresses| addresses.iter().filter_map(|address| address.parse().ok()).collect()).collect();
    until("the lab's watch to record every change", DEFAULT_TIMEOUT, || {
        let history = platform.lab.observers().allocations().history();
        let of_service = history.changes().iter().filter(|change| change.service == format!("{NAMESPACE}/live"));
        let shown: Vec<_> = of_service.map(|change| change.addresses.clone()).collect();
        ensure!(shown == wanted, "it showed {shown:?}");
        Ok(())
    })
}
