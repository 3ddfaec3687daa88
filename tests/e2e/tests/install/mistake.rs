//! A wrong AS number through real Flux: the commit fails, the applications wait, and a revert heals both.

use anyhow::{Result, ensure};
use e2e::gitops::flux::{Delivery, NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{self, Frr, Router};
use e2e::platform::{DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, NAMESPACE, Platform, STACK, condition, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::json;

use crate::install::cluster::{self, APPS};
use crate::install::flux::SYNC_HELM;
use crate::install::helm_release;
use crate::install::release::{self, shipped};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::wrong_as_number_fails_a_kustomization_until_its_revert", kustomization),
    ("wrong_as_number_fails_a_helm_release_until_its_revert", helm_release),
];

/// The start of the addresses that the example's router accepts.
const POOL: &str = "192.168.32.";
const PEER: &str = "  bgpPeers: [{name: router, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2}]\n";
/// Shorter than the operator's own deadline for a change.
const TIMEOUT: &str = "25s";

fn kustomization(lab: &Lab) -> Result<()> {
    let (platform, stack) = (Platform::new(lab)?, STACK.replace("192.168.33.", POOL) + PEER);
    let router = Router::start(lab, 2, &router::example("routers/frr.conf")?)?;
    platform.install(&stack)?;
    fails_and_heals(&platform, &router, ("stack.yaml", &stack), &["kustomization", "-n", FLUX, KUSTOMIZATION])
}

fn helm_release(lab: &Lab) -> Result<()> {
    let (platform, values) = (cluster::empty(lab)?, shipped("flux/helm/values.yaml")?.replace("192.0.2.", POOL) + PEER);
    let _controller = start_helm_controller(lab.site())?;
    let router = Router::start(lab, 2, &router::example("routers/frr.conf")?)?;
    let commit = helm_release::commit(&platform, &values)?;
    lab.apply(&shipped(SYNC_HELM)?)?;
    release::create_login_secret(lab, NAMESPACE)?;
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT)?;
    let release = shipped("flux/helm/release.yaml")?.replace("timeout: 5m", &format!("timeout: {TIMEOUT}"));
    lab.commit("Shorten the timeout", &[(&format!("{DIRECTORY}/release.yaml"), Some(&release))])?;
    fails_and_heals(&platform, &router, ("values.yaml", &values), &["helmrelease", "-n", NAMESPACE, "lbstack"])
}

/// `file` has the peer, and `applier` is the Flux object that applies the stack.
fn fails_and_heals(
    platform: &Platform<'_>,
    router: &Router<'_, Frr>,
    (file, text): (&str, &str),
    applier: &[&str],
) -> Result<()> {
    let (lab, flux) = (platform.lab, platform.gitops()?.flux());
    let web = workload::manifest(&[
        workload::namespace(APPS),
        workload::deployment(APPS, "web", 1),
        workload::service(APPS, "web"),
    ]);
    let apps = Delivery { depends_on: &[KUSTOMIZATION], ..Delivery::new("apps", "./apps") };
    platform.gitops()?.deliver("Add an application", &[("apps/web.yaml", Some(&web))], &apps, DEFAULT_TIMEOUT)?;
    let address = platform.wait_address(APPS, "web", DEFAULT_TIMEOUT)?;
    router.wait_route(&address, &["a", "b", "c"])?;
    let set_timeout = |timeout: &str| {
        let patch = json!({"spec": {"timeout": timeout}}).to_string();
        lab.kubectl(&["patch", "kustomization", "-n", FLUX, KUSTOMIZATION, "--type=merge", "--patch", &patch])
    };
    set_timeout(TIMEOUT)?;

    let since = Timestamp::now();
    let wrong = lab
        .commit("Mistype the AS number", &[(&format!("{DIRECTORY}/{file}"), Some(&text.replace("64501", "64511")))])?;
    flux.reconcile_source(&wrong, DEFAULT_TIMEOUT)?;
    until("Flux to fail", DEFAULT_TIMEOUT, || {
        let ready = condition(&lab.get_json(applier)?, "Ready");
        // Helm's message names the stack only if its timeout ends between two of its requests.
        ensure!(ready.0 == "False" && ["HealthCheckFailed", "UpgradeFailed"].contains(&&*ready.1), "{ready:?}");
        Ok(())
    })?;
    let (ready, _, message) = platform.condition("Ready")?;
    ensure!(ready == "False" && message.contains("64511"), "the stack is Ready={ready}: {message}");
    flux.wait_message("apps", "DependencyNotReady", DEFAULT_TIMEOUT)?;
    for name in [KUSTOMIZATION, "apps"] {
        let status = flux.get("Kustomization", name)?.data["status"].take();
        ensure!(
            !status["lastAppliedRevision"].to_string().contains(&wrong),
            "{name} has applied the mistake: {status}"
        );
    }

    let revert = platform.gitops()?.git().revert(&wrong)?;
    // The short timeout is only for the mistake. A correct Helm upgrade takes almost as long on a busy machine.
    flux.reconcile_source(&revert, DEFAULT_TIMEOUT)?;
    set_timeout("6m")?;
    [KUSTOMIZATION, "apps"]
        .iter()
        .try_for_each(|name| platform.gitops()?.wait_for(&revert, name, DEFAULT_TIMEOUT).map(drop))?;
    router.wait_route(&address, &["a", "b", "c"])?;
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.iter().all(|(_, nodes)| nodes.len() >= 2), "the route changed to {changes:?}");
    Ok(())
}
