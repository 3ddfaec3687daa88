//! "Install with Flux", a held commit and its approval, and the uninstall by git, with the manual's commands.
//!
//! The user has run `flux bootstrap` on a private repository that already has a Kustomization `apps`. The registry
//! needs a login, and the nodes pull the image from it. `BINARIES` takes the place of the compile.

use anyhow::{Context as _, Result, ensure};
use e2e::gitops::flux::{Delivery, NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, condition, workload};
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::install::cluster;
use crate::install::manual::{self, Shell};
use crate::install::release::{self, PASSWORD, REGISTRY, USER};
use crate::install::{flux, helm_release};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::manual_installs_into_a_bootstrapped_repository_and_uninstalls_by_git", install_and_uninstall)];

const PAGE: &str = "docs/start/flux.md";
/// The `--path` of `flux bootstrap`.
const CLUSTER: &str = "clusters/home";
/// The namespace of the user's application.
const APPS: &str = "home";
/// The Kustomization that has the page's `dependsOn`.
const DEPENDENT: &str = "dependent";
const ADDRESS: &str = "192.168.33.240";

fn install_and_uninstall(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let _controller = start_helm_controller(lab.site())?;
    lab.all_nodes().iter().try_for_each(|node| node.images(&["remove", &release::image()]))?;
    bootstrap(&platform)?;
    let before = applications(lab)?;
    let fleet = platform.gitops()?.git().clone_directory();
    let in_source = Shell::new(lab, &repository())
        .with("FLEET", &fleet.display().to_string())
        .with("CLUSTER", CLUSTER)
        .with("REGISTRY", REGISTRY)
        .with("LOGIN", USER)
        .with("PASSWORD", PASSWORD)
        .with("BINARIES", &release::binaries(lab)?)
        .with("DIST", &release::dist(lab).display().to_string());
    let shell = Shell::new(lab, fleet).with("CLUSTER", CLUSTER);

    add_dependent(&platform)?;
    install(&platform, &in_source)?;
    ensure!(platform.condition("Ready")?.0 == "True", "the Kustomization was Ready before the stack");
    until("a page", DEFAULT_TIMEOUT, || lab.client().pod_behind(&format!("http://{ADDRESS}/")))?;
    let pulls = lab.kubectl(&["get", "events", "-n", NAMESPACE, "--field-selector=reason=Pulled"])?;
    ensure!(pulls.contains("Successfully pulled"), "no node pulled the image: {pulls}");

    hold_and_approve(&platform, &shell)?;
    flux::delete(lab, DEPENDENT)?;

    let [by_git] = manual::blocks("docs/operate/uninstall.md", "## Uninstall with Flux", "sh")?;
    let [finish] = manual::blocks("docs/operate/uninstall.md", "## Finish", "sh")?;
    shell.run_block(&by_git)?;
    shell.run_block(&finish)?;
    cluster::wait_nothing_left(lab)?;
    let announced = platform.service_condition(APPS, "web", ANNOUNCED)?;
    ensure!(announced.0.is_empty(), "without lbstack, the Service has {announced:?}");
    ensure!(platform.addresses(APPS, "web")? == [ADDRESS], "the uninstall took the address");
    ensure!(applications(lab)? == before, "the user's applications changed");

    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{APPS}/web")));
    flux::delete(lab, "flux-system")?;
    platform.gitops()?.flux().wait_gone("apps", DEFAULT_TIMEOUT)?;
    lab.commit("Remove the cluster", &[("clusters", None), ("home", None)]).map(drop)
}

/// Creates the Kustomization `flux-system` as `flux bootstrap` does, and the user's own `apps` through it.
fn bootstrap(platform: &Platform<'_>) -> Result<()> {
    let apps = json!({
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
        "kind": "Kustomization",
        "metadata": {"name": "apps", "namespace": FLUX},
        "spec": {
            "interval": "10m", "path": "./home/apps", "prune": true,
            "sourceRef": {"kind": "GitRepository", "name": "flux-system"},
        },
    });
    let web = [workload::namespace(APPS), workload::deployment(APPS, "web", 1), workload::service(APPS, "web")];
    let (path, apps, web) = (format!("{CLUSTER}/apps.yaml"), apps.to_string(), workload::manifest(&web));
    let files = [(path.as_str(), Some(apps.as_str())), ("home/apps/web.yaml", Some(&web))];
    let root = Delivery { wait: false, ..Delivery::new("flux-system", CLUSTER) };
    let push = platform.gitops()?.deliver("Add the applications", &files, &root, DEFAULT_TIMEOUT)?;
    platform.gitops()?.flux().wait_ready("apps", &push.commit, DEFAULT_TIMEOUT).map(drop)
}

/// The Kustomization `apps` and the identity of its Service.
fn applications(lab: &Lab) -> Result<[Value; 2]> {
    let (mut apps, mut web) =
        (lab.get_json(&["kustomization", "-n", FLUX, "apps"])?, lab.get_json(&["service", "-n", APPS, "web"])?);
    Ok([apps["spec"].take(), web["metadata"]["uid"].take()])
}

fn add_dependent(platform: &Platform<'_>) -> Result<()> {
    let [depends_on, ..] = manual::blocks::<3>(PAGE, "", "yaml")?;
    let settings =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": APPS}});
    platform.lab.commit("Add settings", &[("home/dependent/settings.yaml", Some(&settings.to_string()))])?;
    platform.lab.apply(&format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {DEPENDENT}, namespace: {FLUX}}}
{depends_on}
  interval: 10m
  path: ./home/dependent
  prune: true
  sourceRef: {{kind: GitRepository, name: flux-system}}"
    ))
}

fn install(platform: &Platform<'_>, shell: &Shell<'_>) -> Result<()> {
    let gitops = platform.gitops()?;
    let [install, login, _] = manual::blocks(PAGE, "", "sh")?;
    ensure!(manual::commands(&install).len() <= 5, "the install has more than five commands");
    shell.run_block(&install.replace("lbstack init", "lbstack init --pull-secret registry-login"))?;
    let commit = gitops.git().head()?;
    gitops.flux().reconcile_source(&commit, DEFAULT_TIMEOUT)?;

    // Until the login exists, the Kustomization `lb` exists without ever having been Ready.
    gitops.flux().wait_message("lb-settled", "readyExpr", DEFAULT_TIMEOUT)?;
    gitops.flux().wait_message(DEPENDENT, "lb-settled' is not ready", DEFAULT_TIMEOUT)?;
    shell.run_block(&login)?;
    gitops.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT * 2)?;
    gitops.flux().wait_ready(DEPENDENT, &commit, DEFAULT_TIMEOUT).map(drop)
}

fn hold_and_approve(platform: &Platform<'_>, shell: &Shell<'_>) -> Result<()> {
    let (lab, gitops) = (platform.lab, platform.gitops()?);
    let [.., show_cause] = manual::blocks::<3>(PAGE, "", "sh")?;
    let [_, edit, approval] = manual::blocks(PAGE, "", "yaml")?;
    let merge = |values: &str, block: &str| format!("{values}{}\n", block.trim_start_matches("stack:\n"));

    let installed = std::fs::read_to_string(gitops.git().clone_directory().join("infra/lb/values.yaml"))?;
    let edited = merge(&installed, &edit);
    helm_release::push_values(platform, &edited)?;
    let mut id = String::new();
    for command in manual::commands(&show_cause) {
        id = until("the cause and the ID", DEFAULT_TIMEOUT, || {
            let shown = shell.run(&command)?;
            ensure!(shown.contains(ADDRESS), "`{command}` does not name the address: {shown}");
            Ok(approval_id(&shown)?.to_owned())
        })?;
    }

    // Meanwhile, clients are served and applications are deployed.
    lab.client().pod_behind(&format!("http://{ADDRESS}/"))?;
    gitops.wait_for(&lab.commit("Add notes", &[("home/notes.txt", Some("notes"))])?, DEPENDENT, DEFAULT_TIMEOUT)?;
    let ready = condition(&lab.get_json(&["kustomization", "-n", FLUX, KUSTOMIZATION])?, "Ready");
    ensure!(ready.0 != "True", "the Kustomization is Ready at a held commit: {ready:?}");

    let approved = merge(&edited, &approval.replace(approval_id(&approval)?, &id));
    gitops.flux().wait_ready(KUSTOMIZATION, &helm_release::push_values(platform, &approved)?, DEFAULT_TIMEOUT * 2)?;
    let is_announced = |status: &str| {
        let announced = platform.service_condition(APPS, "web", ANNOUNCED)?;
        ensure!(announced.0 == status, "the Service has {announced:?}");
        Ok(())
    };
    until("the approved withdrawal", DEFAULT_TIMEOUT, || is_announced("False"))?;

    // The Service is now hidden, so the return of the implicit advertisement needs an approval too.
    helm_release::push_values(platform, &installed)?;
    let (_, message) = platform.wait_stalled("WouldWithdraw", DEFAULT_TIMEOUT)?;
    ensure!(message.contains(&format!("hidden address {ADDRESS}")), "{message}");
    is_announced("False")?;
    let reverted = merge(&installed, &approval.replace(approval_id(&approval)?, approval_id(&message)?));
    gitops.flux().wait_ready(KUSTOMIZATION, &helm_release::push_values(platform, &reverted)?, DEFAULT_TIMEOUT)?;
    until("the revert", DEFAULT_TIMEOUT, || is_announced("True"))
}

pub(crate) fn approval_id(text: &str) -> Result<&str> {
    e2e::platform::spec::approval_id(text).with_context(|| format!("no ID in {text}"))
}
