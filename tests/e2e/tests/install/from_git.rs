//! "Install with Flux" and the uninstall by git, with the manual's commands.
//!
//! The user has run `flux bootstrap` on a private repository that already has a Kustomization `apps`. The registry
//! needs a login, and the nodes pull the image from it.

use anyhow::{Result, ensure};
use e2e::gitops::flux::{Delivery, NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{self, Frr, Router};
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, workload};
use e2e::system::site;
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::install::cluster;
use crate::install::flux;
use crate::install::manual::{self, Shell};
use crate::install::release::{self, PASSWORD, REGISTRY, USER};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::manual_installs_into_a_bootstrapped_repository_and_uninstalls_by_git", install_and_uninstall)];

/// The `--path` of `flux bootstrap`.
const CLUSTER: &str = "clusters/home";
/// The namespace of the user's application.
const APPS: &str = "home";
const ADDRESS: &str = "192.168.33.240";

fn install_and_uninstall(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let _controller = start_helm_controller(lab.site())?;
    let _firewall = Router::<Frr>::start(lab, 2, &router::example("routers/frr.conf")?)?;
    lab.all_nodes().iter().try_for_each(|node| node.images(&["remove", &release::image()]))?;
    bootstrap(&platform)?;
    let before = applications(lab)?;
    let shell = Shell::new(lab, platform.gitops()?.git().clone_directory())
        .with("LBSTACK", &repository().display().to_string())
        .with("CLUSTER", CLUSTER)
        .with("REGISTRY", REGISTRY)
        .with("LOGIN", USER)
        .with("PASSWORD", PASSWORD);

    install(&platform, &shell)?;
    ensure!(platform.condition("Ready")?.0 == "True", "the manual's commands ended before the stack was Ready");
    until("a page", DEFAULT_TIMEOUT, || lab.client().pod_behind(&format!("http://{ADDRESS}/")))?;
    let pulls = lab.kubectl(&["get", "events", "-n", NAMESPACE, "--field-selector=reason=Pulled"])?;
    ensure!(pulls.contains("Successfully pulled"), "no node pulled the image: {pulls}");

    let [by_git] = manual::blocks("docs/operate/uninstall.md", "## Uninstall with Flux", "sh")?;
    shell.run_block(&by_git)?;
    cluster::wait_nothing_left(lab)?;
    let announced = platform.service_condition(APPS, "web", ANNOUNCED)?;
    ensure!(announced.0 == "False", "without lbstack, the Service has {announced:?}");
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

fn install(platform: &Platform<'_>, shell: &Shell<'_>) -> Result<()> {
    let [_publish, copy, commit] = manual::blocks("docs/start/flux.md", "", "sh")?;
    let [stack, peers] = manual::blocks("docs/start/flux.md", "", "yaml")?;
    // `blocks` trims the indentation of a block's first line.
    let values = format!("{stack}\n  {peers}\n");
    shell.run_block(&copy)?;
    let directory = platform.gitops()?.git().clone_directory().join("infra/lb");
    site::write(&directory.join("values.yaml"), values.replace("192.0.2.", "192.168.33."))?;
    let release = directory.join("release.yaml");
    site::write(&release, release::without_tls(&std::fs::read_to_string(&release)?))?;
    shell.run_block(&commit).map(drop)
}
