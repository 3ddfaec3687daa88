//! MetalLB's objects and ConfigMaps, as tutorials and installers write them.

use anyhow::{Context as _, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, condition, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use super::home::{self, HOME, fixture};
use crate::install::cluster::{self, APPS};
use crate::stack::user_setups::web;

const TUTORIAL_ADDRESS: &str = "10.252.252.100";

pub(super) fn tutorial(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    home::install(lab)?;
    let crd = lab.get_json(&["crd", "ipaddresspools.metallb.io"])?;
    ensure!(
        crd["metadata"]["ownerReferences"].is_null(),
        "an uninstall would delete the users' pools: {}",
        crd["metadata"]
    );

    lab.apply(&fixture("tutorial/config.yaml")?)?;
    lab.apply(&workload::manifest(&[workload::namespace(APPS), web(APPS, "nginx", "my-cool-application", 80)]))?;
    lab.apply(
        &fixture("tutorial/service.yaml")?.replace("  name: nginx\n", &format!("  name: nginx\n  namespace: {APPS}\n")),
    )?;
    let address = platform.wait_address(APPS, "nginx", DEFAULT_TIMEOUT)?;
    ensure!(address == TUTORIAL_ADDRESS, "the Service got {address}");
    wait_page(lab, &address)?;
    everything_names_the_users_objects(&platform)?;

    only_the_users_object_can_be_edited(lab)?;
    mistakes_within_one_object_are_refused(lab)?;

    // Only the operator can find an overlap, which fails the stack, and a missing pool, which MetalLB skips too.
    for (object, spec, (ready, reason), words) in [
        (
            "ipaddresspools.metallb.io/production",
            json!({"addresses": ["10.252.252.100/30", "10.252.252.100/31"]}),
            ("False", "MetalLBObjectInvalid"),
            "twice",
        ),
        (
            "l2advertisements.metallb.io/external",
            json!({"ipAddressPools": ["production", "staging"]}),
            ("True", "MetalLBPartIgnored"),
            "staging",
        ),
    ] {
        patch(lab, object, &json!({"spec": spec}))?;
        home::wait_stack(lab, ("Degraded", "True"), &[reason, ".metallb.io", words])?;
        home::wait_stack(lab, ("Ready", ready), &[])?;
        until("the object's event", DEFAULT_TIMEOUT, || {
            let described = lab.kubectl(&["describe", object, "-n", HOME])?;
            ensure!(described.split_once("Events:").is_some_and(|(_, events)| events.contains(words)), "{described}");
            Ok(())
        })?;
        lab.client().pod_behind(&format!("http://{address}/"))?;
        lab.apply(&fixture("tutorial/config.yaml")?)?;
        home::wait_healthy(lab)?;
    }
    home::uninstall(lab)
}

fn patch(lab: &Lab, object: &str, patch: &Value) -> Result<String> {
    lab.kubectl(&["patch", object, "-n", HOME, "--type=merge", "--patch", &patch.to_string()])
}

fn ensure_refused<T>(result: Result<T>, words: &str) -> Result<()> {
    let error = format!("{:#}", result.err().with_context(|| format!("nothing was refused with {words:?}"))?);
    ensure!(error.contains(words), "{error}");
    Ok(())
}

/// A restore brings the digest of its own spec, and the operator then writes the copy again.
fn only_the_users_object_can_be_edited(lab: &Lab) -> Result<()> {
    let (copy, spec) = ("ipaddresspools.lbstack.dev/production", json!({"addresses": ["10.252.252.96/29"]}));
    ensure_refused(patch(lab, copy, &json!({"spec": spec})), "edit IPAddressPool.metallb.io production instead")?;
    patch(lab, copy, &json!({"metadata": {"labels": {"backup": "daily"}}}))?;
    patch(lab, copy, &json!({"metadata": {"annotations": {"lbstack.dev/digest": "earlier"}}, "spec": spec}))?;
    until("the operator to restore the copy", DEFAULT_TIMEOUT, || {
        let found = lab.kubectl(&["get", copy, "-n", HOME, "-o", "jsonpath={.spec.addresses[*]}"])?;
        ensure!(found.trim() == "10.252.252.100/30", "{found}");
        Ok(())
    })
}

fn mistakes_within_one_object_are_refused(lab: &Lab) -> Result<()> {
    let create = |namespace: &str, kind: &str, spec: Value| {
        let version = if kind == "BGPPeer" { "metallb.io/v1beta2" } else { "metallb.io/v1beta1" };
        let metadata = json!({"name": "trial", "namespace": namespace});
        let file = lab.site().directory.join("trial.json");
        std::fs::write(
            &file,
            json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}).to_string(),
        )?;
        lab.kubectl(&["create", "--dry-run=server", "-f", &file.display().to_string()])
    };
    let bad_range = json!({"addresses": ["192.0.2.0/28", "192.168.32.0/42"]});
    for (kind, spec, words) in [
        ("IPAddressPool", bad_range.clone(), "spec.addresses: \"192.168.32.0/42\": must be a CIDR"),
        ("IPAddressPool", json!({"addresses": ["192.0.2.9-192.0.2.1"]}), "swap the two"),
        ("BGPPeer", json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.300"}), "spec.peerAddress"),
        ("BGPPeer", json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.1", "holdTime": "1s"}), "spec.holdTime"),
        ("IPAddressPool", json!({"addresses": []}), "spec.addresses: is required"),
        ("BGPPeer", json!({"myASN": 1, "peerASN": 2}), "set peerAddress"),
        ("BGPAdvertisement", json!({"aggregationLength": 33}), "spec.aggregationLength: \"33\": must be 1 to 32"),
        ("BGPAdvertisement", json!({"communities": ["70000:1"]}), "must be a community"),
        ("BGPAdvertisement", json!({"aggregationLength": 24, "serviceSelectors": [{}]}), "an aggregate cannot"),
        ("Community", json!({"communities": [{"name": "quiet", "value": "65535"}]}), "spec.communities.value"),
    ] {
        ensure_refused(create(HOME, kind, spec), words)?;
    }

    // MetalLB's conversion webhook writes such zeros, and a MetalLB in another namespace has its own rules.
    let zeros = json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.1", "routerID": "", "connectTime": "0s",
        "holdTime": "0ms", "peerPort": 0});
    create(HOME, "BGPPeer", zeros)?;
    create(APPS, "IPAddressPool", bad_range).map(drop)
}

fn everything_names_the_users_objects(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    until("the pool's counters, and its copy", DEFAULT_TIMEOUT, || {
        let status = lab.get_json(&["ipaddresspool.metallb.io", "production", "-n", HOME])?["status"].take();
        ensure!(
            status == json!({"assignedIPv4": 1, "availableIPv4": 3, "assignedIPv6": 0, "availableIPv6": 0}),
            "{status}"
        );
        let copy = lab.get_json(&["ipaddresspools", "production", "-n", HOME])?;
        ensure!(condition(&copy, "Ready").0 == "True" && copy["status"]["assignedIPv4"] == 1, "{copy}");
        platform.shows(&["status"], &["production (MetalLB)"])
    })?;
    let why = ["why", "nginx", "-n", APPS];
    platform.shows(&why, &["IPAddressPool.metallb.io production", "L2Advertisement.metallb.io external"]).map(drop)
}

fn wait_page(lab: &Lab, address: &str) -> Result<()> {
    until("a page", DEFAULT_TIMEOUT, || lab.client().pod_behind(&format!("http://{address}/"))).map(drop)
}

pub(super) fn config_maps(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    home::install(lab)?;
    let datacentre = fixture("datacentre.yaml")?.replace("172.16.50.10-172.16.50.250", "192.168.33.210-192.168.33.219");
    lab.apply(&datacentre)?;
    cluster::serve(&platform, "192.168.33.210", 80)?;
    platform.shows(&["why", "web", "-n", APPS], &["IPAddressPool default in ConfigMap config"])?;

    lab.apply(&datacentre.replace("address-pools:", "adress-pools:"))?;
    home::wait_stack(lab, ("Degraded", "True"), &["ConfigMap config", "did you mean address-pools?"])?;
    wait_page(lab, "192.168.33.210")?;

    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{APPS}/web")));
    platform.delete_service(APPS, "web")?;
    lab.kubectl(&["delete", "configmap", "config", "-n", HOME])?;
    let rendered = fixture("terraform.yaml.tpl")?
        .replace("${ip_range_lower_boundary}", "192.168.33.240")
        .replace("${ip_range_upper_boundary}", "192.168.33.250");
    let metadata = json!({"name": "metallb-config", "namespace": HOME});
    lab.apply(
        &json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"config": rendered}})
            .to_string(),
    )?;
    until("the new range", DEFAULT_TIMEOUT, || {
        let pool = lab.get_json(&["ipaddresspools", "default", "-n", HOME])?;
        ensure!(pool["status"]["totalIPv4"] == 11, "{pool}");
        Ok(())
    })?;
    cluster::serve(&platform, "192.168.33.240", 80)?;
    home::uninstall(lab)
}

/// MetalLB's controller comes back, as after a revert.
pub(super) fn controller(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    home::install(lab)?;
    lab.apply(&fixture("tutorial/config.yaml")?)?;
    cluster::serve(&platform, TUTORIAL_ADDRESS, 80)?;

    lab.apply(&home::controller().to_string())?;
    home::wait_stack(lab, ("Ready", "False"), &["MetalLBRunning", "pod metallb-controller-"])?;
    lab.apply(&workload::service(APPS, "second").to_string())?;
    // A new leader must wait too.
    lab.kubectl(&["rollout", "restart", "deployment/lbstack-operator", "-n", HOME])?;
    lab.kubectl(&["rollout", "status", "deployment/lbstack-operator", "-n", HOME, "--timeout=90s"])?;
    lab.kubectl(&["annotate", "lbs/lbstack", "-n", HOME, "reconcile.fluxcd.io/requestedAt=again"])?;
    let is_handled = "--for=jsonpath={.status.lastHandledReconcileAt}=again";
    lab.kubectl(&["wait", "lbs/lbstack", "-n", HOME, is_handled, "--timeout=60s"])?;
    ensure!(platform.addresses(APPS, "second")?.is_empty(), "lbstack has allocated beside MetalLB's controller");
    wait_page(lab, TUTORIAL_ADDRESS)?;

    lab.kubectl(&["scale", "deployment/metallb-controller", "-n", HOME, "--replicas=0"])?;
    let address = platform.wait_address(APPS, "second", DEFAULT_TIMEOUT)?;
    ensure!(address == "10.252.252.101", "the second Service got {address}");
    home::wait_stack(lab, ("Ready", "True"), &[])?;
    home::uninstall(lab)
}
