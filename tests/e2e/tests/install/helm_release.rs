//! `flux/helm` at home: a HelmRelease with a values ConfigMap, two FRR firewalls, and podinfo's own chart behind
//! `dependsOn`.

use anyhow::{Context, Result, ensure};
use e2e::gitops::flux::{Delivery, NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{self, Frr, Router};
use e2e::platform::{DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, NAMESPACE, Platform, condition, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::install::cluster::{self, APPS};
use crate::install::flux::SYNC_HELM;
use crate::install::release::{self, shipped};
use crate::install::{flux, monitoring};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::one_commit_routes_podinfo_and_later_commits_grow_break_and_heal_the_stack", home_lab)];

/// The keys with nothing or only a comment under them are null. The second ASN does not fit into an `int32`.
const VALUES: &str = "image:
  # tag: latest
operator:
  resources:
  affinity:
stack:
  speakers:
    # logLevel: debug
  bgpAdvertisements:
    - {name: routed, aggregationLength: 32, localPref: 100, communities: ['65535:65282']}
  bgpPeers:
    - {name: firewall-1, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2}
    - {name: firewall-2, myASN: 4200000001, peerASN: 64501, peerAddress: 192.168.33.4, bfdProfile: slow}
  bfdProfiles:
    - {name: slow, receiveInterval: 1000, transmitInterval: 1000, detectMultiplier: 10}
  pools:
    - name: routed
      addresses:
        - 192.168.32.0/24
";
const ADDRESS: &str = "192.168.32.0";
const NODES: &[&str] = &["a", "b", "c"];

fn home_lab(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let _controller = start_helm_controller(lab.site())?;
    let mut first = Router::<Frr>::start(lab, 2, &router::example("routers/frr.conf")?)?;
    install(&platform)?;
    // Without its second firewall, the stack is not Ready.
    platform.wait_condition(("SpeakersReady", "True", ""), DEFAULT_TIMEOUT)?;
    nothing_is_ready(lab)?;
    let configuration = router::example_with_bfd("routers/frr.conf")?;
    let second = Router::<Frr>::start(lab, 4, &configuration.replace("64500", "4200000001"))?;
    platform.gitops()?.flux().wait_ready("apps", &platform.gitops()?.git().head()?, DEFAULT_TIMEOUT)?;
    ensure!(platform.addresses(APPS, "podinfo")?.is_empty(), "a ClusterIP Service has an address");

    push(&platform, "apps/values.yaml", &podinfo_values("LoadBalancer"))?;
    ensure!(platform.wait_address(APPS, "podinfo", DEFAULT_TIMEOUT)? == ADDRESS, "not the pool's first address");
    for (router, asn) in [(&first, "64500"), (&second, "4200000001")] {
        router.wait_route(ADDRESS, NODES)?;
        for path in router.daemon.paths(ADDRESS)? {
            ensure!(path["aspath"]["string"] == asn && path["community"]["list"] == json!(["noAdvertise"]), "{path}");
        }
    }
    let client = first.add_client()?;
    until("a page behind the firewall", DEFAULT_TIMEOUT, || client.pod_behind(&format!("http://{ADDRESS}:9898/")))?;
    monitoring::queries_name_exported_metrics(lab)?;

    let since = Timestamp::now();
    grow_the_pool(&platform)?;
    break_and_revert(&platform)?;
    has_no_drift(&platform)?;
    for router in [&first, &second] {
        let changes = router.route_changes(ADDRESS, since)?;
        ensure!(changes.is_empty(), "the route changed: {changes:?}");
    }

    flux::delete(lab, "apps")?;
    cluster::remove(lab, || flux::delete(lab, KUSTOMIZATION))?;
    first.wait_route(ADDRESS, &[])
}

/// Commits `flux/helm` with [`VALUES`] and podinfo, and applies `flux/sync-helm.yaml` and `apps`, which depends on it.
fn install(platform: &Platform<'_>) -> Result<()> {
    let chart = platform.lab.site().tools.path("podinfo-chart");
    platform.commit_directory("Add podinfo's chart", &chart, "charts/podinfo")?;
    let (release, values) = (podinfo_release(), podinfo_values("ClusterIP"));
    platform
        .lab
        .commit("Add podinfo", &[("apps/release.yaml", Some(&release)), ("apps/values.yaml", Some(&values))])?;
    commit(platform, VALUES)?;
    platform.lab.apply(&shipped(SYNC_HELM)?)?;
    platform.gitops()?.flux().deliver(&Delivery { depends_on: &[KUSTOMIZATION], ..Delivery::new("apps", "./apps") })?;
    release::create_login_secret(platform.lab, NAMESPACE)
}

/// Replaces the directory `infra/lb` with `flux/helm` and these values. Returns the commit.
pub(crate) fn commit(platform: &Platform<'_>, values: &str) -> Result<String> {
    let mut files = vec![("values.yaml", values.to_owned())];
    for path in ["flux/helm/kustomization.yaml", "flux/helm/references.yaml", "flux/helm/release.yaml"] {
        files.push((path.trim_start_matches("flux/helm/"), shipped(path)?));
    }
    flux::commit(platform, &files)
}

fn nothing_is_ready(lab: &Lab) -> Result<()> {
    let ready = condition(&helm_release(lab)?, "Ready");
    ensure!(ready.0 != "True", "the HelmRelease is Ready before the stack: {ready:?}");
    let apps = condition(&lab.get_json(&["kustomization", "-n", FLUX, "apps"])?, "Ready");
    ensure!(apps.1 == "DependencyNotReady", "the applications do not wait: {apps:?}");
    Ok(())
}

fn grow_the_pool(platform: &Platform<'_>) -> Result<()> {
    let commit = push_values(platform, &format!("{VALUES}        - 192.168.34.0/24\n"))?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT)?;
    // No wait here: a Kustomization that is Ready at a commit promises that the commit is active.
    let stack = platform.stack()?;
    ensure!(stack["status"]["pools"][0]["totalIPv4"] == 512, "{}", stack["status"]["pools"]);
    Ok(())
}

/// The API server refuses a reversed range with our message. Only the operator can find an overlap; Flux then names the
/// stack.
fn break_and_revert(platform: &Platform<'_>) -> Result<()> {
    let bad = commit_bad_pool(platform, "10.8.0.9-10.8.0.1", "swap the two addresses")?;
    revert(platform, &bad)?;
    let bad =
        commit_bad_pool(platform, "192.168.32.8/29", "LoadBalancerStack/lbstack-system/lbstack status: 'Failed'")?;
    let (_, message) = platform.wait_stalled("PoolsOverlap", DEFAULT_TIMEOUT)?;
    let shown = platform.lab.kubectl(&["get", "lbs", "-n", NAMESPACE])?;
    ensure!(shown.contains(&message), "{shown}");
    let metrics = monitoring::scrape(platform.lab, "operator", 8080)?;
    ensure!(metrics.contains("lbstack_stack_condition{condition=\"Stalled\"} 1"), "the alert's metric is missing");
    revert(platform, &bad)
}

/// Commits a second pool and waits until `kubectl get helmrelease` shows `message`. Returns the commit.
fn commit_bad_pool(platform: &Platform<'_>, addresses: &str, message: &str) -> Result<String> {
    let lab = platform.lab;
    let commit = push_values(platform, &format!("{VALUES}    - {{name: second, addresses: [{addresses}]}}\n"))?;
    until("the HelmRelease to fail", DEFAULT_TIMEOUT, || {
        let ready = condition(&helm_release(lab)?, "Ready");
        ensure!(ready.0 == "False" && ready.2.contains(message), "{ready:?}");
        Ok(())
    })?;
    let shown = lab.kubectl(&["get", "helmrelease", "-n", NAMESPACE])?;
    ensure!(shown.contains(message), "{shown}");
    let lb = condition(&lab.get_json(&["kustomization", "-n", FLUX, KUSTOMIZATION])?, "Ready");
    ensure!(lb.0 != "True", "the Kustomization is Ready at a bad commit: {lb:?}");
    Ok(commit)
}

fn revert(platform: &Platform<'_>, commit: &str) -> Result<()> {
    platform.gitops()?.wait_for(&platform.gitops()?.git().revert(commit)?, KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    ensure!(platform.condition("Ready")?.0 == "True", "the revert did not heal the stack");
    Ok(())
}

/// Drift detection finds nothing, also after a restart of the operator.
fn has_no_drift(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    platform.restart_operator()?;
    platform.wait_leader()?;
    lab.kubectl(&["annotate", "helmrelease", "-n", NAMESPACE, "lbstack", "reconcile.fluxcd.io/requestedAt=drift"])?;
    until("the HelmRelease to be reconciled", DEFAULT_TIMEOUT, || {
        let release = helm_release(lab)?;
        ensure!(release["status"]["lastHandledReconcileAt"] == "drift", "{}", release["status"]);
        ensure!(condition(&release, "Ready").0 == "True", "{}", release["status"]);
        Ok(())
    })?;
    let log = std::fs::read_to_string(lab.site().log("helm-controller")).context("read helm-controller's log")?;
    ensure!(log.contains("release in-sync with desired state"), "helm-controller did not compare the release");
    let drift = lab.get_json(&["events", "-n", NAMESPACE, "--field-selector=reason=DriftDetected"])?;
    ensure!(drift["items"] == json!([]), "{drift}");
    Ok(())
}

fn helm_release(lab: &Lab) -> Result<Value> {
    lab.get_json(&["helmrelease", "-n", NAMESPACE, "lbstack"])
}

pub(crate) fn push_values(platform: &Platform<'_>, values: &str) -> Result<String> {
    push(platform, &format!("{DIRECTORY}/values.yaml"), values)
}

pub(crate) fn push(platform: &Platform<'_>, path: &str, text: &str) -> Result<String> {
    let commit = platform.lab.commit(&format!("Edit {path}"), &[(path, Some(text))])?;
    platform.gitops()?.flux().reconcile_source(&commit, DEFAULT_TIMEOUT)?;
    Ok(commit)
}

fn podinfo_values(service_type: &str) -> String {
    let labels = json!({"reconcile.fluxcd.io/watch": "Enabled"});
    let values = json!({"service": {"type": service_type}}).to_string();
    let metadata = json!({"name": "podinfo", "namespace": APPS, "labels": labels});
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"values.yaml": values}}).to_string()
}

fn podinfo_release() -> String {
    // The chart's probes run podcli, which the lab's image does not have.
    let probe = json!({"httpGet": {"path": "/readyz", "port": 9898}, "periodSeconds": 1});
    let patch = json!([
        {"op": "replace", "path": "/spec/template/spec/containers/0/readinessProbe", "value": probe},
        {"op": "remove", "path": "/spec/template/spec/containers/0/livenessProbe"},
    ]);
    let source = json!({"kind": "GitRepository", "name": e2e::gitops::flux::SOURCE, "namespace": FLUX});
    let release = json!({
        "apiVersion": "helm.toolkit.fluxcd.io/v2",
        "kind": "HelmRelease",
        "metadata": {"name": "podinfo", "namespace": APPS},
        "spec": {
            "interval": "1h",
            "chart": {"spec": {"chart": "./charts/podinfo", "sourceRef": source}},
            "valuesFrom": [{"kind": "ConfigMap", "name": "podinfo"}],
            "postRenderers": [{"kustomize": {"patches": [{"target": {"kind": "Deployment"}, "patch": patch.to_string()}]}}],
        },
    });
    workload::manifest(&[workload::namespace(APPS), release])
}
