//! `kubectl get kustomization` agrees with a client in each layout: a stack, separate objects and MetalLB's objects.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use e2e::gitops::flux::{NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{self, Frr, Router};
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, condition, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::install::cluster::{self, APPS};
use crate::install::flux::SYNC_HELM;
use crate::install::helm_release::{self, push};
use crate::install::metallb::home::{self, HOME};
use crate::install::release::{self, shipped};
use crate::install::{flux, manual};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::kustomization_of_a_stack_agrees_with_a_client", |lab| follow(lab, install_stack)),
    ("long::kustomization_of_separate_objects_agrees_with_a_client", |lab| follow(lab, install_separate)),
    ("long::kustomization_of_metallbs_objects_agrees_with_a_client", |lab| follow(lab, install_metallbs)),
];

const PAGE: &str = "docs/start/metallb-objects.md";
const ADDRESS: &str = "192.168.32.0";
const NODES: &[&str] = &["a", "b", "c"];
/// The manual promises a failed Kustomization within this time.
const FAILURE: Duration = Duration::from_secs(60);
const SWITCH: &str = "metallbObjects: true";
const RELEASE: &str = "metallb--metallb-system";
const CONFIGURATION: &str = "config--metallb-system";

const VALUES: &str = "stack:
  profile: Recommended
  pools: [{name: routed, addresses: [192.168.32.0/24]}]
  bgpAdvertisements: [{name: routed, localPref: 100}]
  bgpPeers: [{name: router, myASN: 64500, peerASN: 64501, peerAddress: 192.168.33.2}]
";

/// An installed layout.
struct Layout {
    namespace: &'static str,
    /// The first applies the pools. They are deleted in this order.
    kustomizations: &'static [&'static str],
    /// The file with the pool and the advertisement.
    configuration: &'static str,
    /// The file with the chart's values.
    values: &'static str,
    /// The text in the values after which an approval goes, with the separator.
    before_approval: (&'static str, &'static str),
}

fn install_stack(platform: &Platform<'_>) -> Result<Layout> {
    let sync = shipped(SYNC_HELM)?;
    platform.lab.commit("Add the cluster", &[("clusters/home/lb.yaml", Some(&sync))])?;
    helm_release::commit(platform, VALUES)?;
    platform.lab.apply(&sync)?;
    release::create_login_secret(platform.lab, NAMESPACE)?;
    Ok(Layout {
        namespace: NAMESPACE,
        kustomizations: &[KUSTOMIZATION],
        configuration: "infra/lb/values.yaml",
        values: "infra/lb/values.yaml",
        before_approval: ("profile: Recommended", "\n  "),
    })
}

fn install_metallbs(platform: &Platform<'_>) -> Result<Layout> {
    install_page(platform, SWITCH, |text| text)
}

/// The page's files, with lbstack's group in place of MetalLB's.
fn install_separate(platform: &Platform<'_>) -> Result<Layout> {
    const PROFILE: &str = "profile: Recommended";
    install_page(platform, PROFILE, |text| {
        let groups = ["metallb.io/v1beta1", "metallb.io/v1beta2"];
        groups.iter().fold(text.replace(SWITCH, PROFILE), |text, group| text.replace(group, "lbstack.dev/v1alpha1"))
    })
}

fn install_page(platform: &Platform<'_>, value: &'static str, edit: fn(String) -> String) -> Result<Layout> {
    let (configuration, values) = ("metallb-config/config.yaml", "metallb-system/release.yaml");
    let sync = shipped("flux/metallb/lb.yaml")?;
    let mut files = vec![("clusters/home/lb.yaml", sync.clone())];
    for path in [configuration, values, "lb-settled/kustomization.yaml"] {
        files.push((path, edit(shipped(&format!("flux/metallb/{path}"))?)));
    }
    let files = Vec::from_iter(files.iter().map(|(path, text)| (*path, Some(text.as_str()))));
    let commit = platform.lab.commit("Add the load balancer", &files)?;
    platform.gitops()?.flux().reconcile_source(&commit, DEFAULT_TIMEOUT)?;
    release::create_login_secret(platform.lab, FLUX)?;
    platform.lab.apply(&sync)?;

    let kustomizations = &[CONFIGURATION, "lb-settled", RELEASE];
    Ok(Layout { namespace: HOME, kustomizations, configuration, values, before_approval: (value, ", ") })
}

fn follow(lab: &Lab, install: fn(&Platform<'_>) -> Result<Layout>) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let _controller = start_helm_controller(lab.site())?;
    let settings = router::example("routers/frr.conf")?;
    let (mut first, second) = (Router::<Frr>::start(lab, 2, &settings)?, Router::<Frr>::start(lab, 4, &settings)?);
    let layout = install(&platform)?;
    let user = User { platform: &platform, layout: &layout };
    user.wait_ready(&platform.gitops()?.git().head()?, 3 * DEFAULT_TIMEOUT)?;

    let mut service = workload::service(APPS, "web");
    service["metadata"]["labels"] = json!({"expose": "lan"});
    lab.apply(&workload::manifest(&[workload::namespace(APPS), workload::deployment(APPS, "web", 1), service]))?;
    first.wait_route(ADDRESS, NODES)?;
    if layout.namespace == HOME {
        second.wait_route(ADDRESS, NODES)?;
        home::wait_healthy(lab)?;
    }
    let client = first.add_client()?;
    let page = || client.pod_behind(&format!("http://{ADDRESS}/")).map(drop);
    until("a page behind the router", DEFAULT_TIMEOUT, page)?;

    let selector = "serviceSelectors: [{matchLabels: {expose: lan}}]";
    user.wait_ready(&user.edit(layout.configuration, "localPref: 100", selector)?, FAILURE)?;
    page()?;

    user.wait_failed(&user.edit(layout.configuration, "0/24", "0/42")?, "must be a CIDR")?;
    page()?;
    user.wait_ready(&user.edit(layout.configuration, "0/42", "0/24")?, FAILURE)?;

    // Only the operator can find this error.
    let overlap = "192.168.32.0/24, 192.168.32.8/29";
    user.wait_failed(&user.edit(layout.configuration, "192.168.32.0/24", overlap)?, "twice")?;
    page()?;
    user.wait_ready(&user.edit(layout.configuration, overlap, "192.168.32.0/24")?, FAILURE)?;

    let typo = user.edit(layout.configuration, "expose: lan", "expose: lna")?;
    let id = user.planned_approval()?;
    user.wait_failed(&typo, &id)?;
    page()?;

    let (value, separator) = layout.before_approval;
    user.wait_ready(&user.edit(layout.values, value, &format!("{value}{separator}approved: {id}"))?, DEFAULT_TIMEOUT)?;
    first.wait_route(ADDRESS, &[])?;
    ensure!(page().is_err(), "the approved commit has left the Service reachable");

    user.wait_ready(&user.edit(layout.configuration, "expose: lna", "expose: lan")?, FAILURE)?;
    until("a page after the revert", DEFAULT_TIMEOUT, page)?;
    user.uninstall()
}

struct User<'a> {
    platform: &'a Platform<'a>,
    layout: &'a Layout,
}

impl User<'_> {
    /// Pushes a commit that replaces some text in a file.
    fn edit(&self, path: &str, old: &str, new: &str) -> Result<String> {
        let text = std::fs::read_to_string(self.platform.gitops()?.git().clone_directory().join(path))?;
        push(self.platform, path, &text.replace(old, new))
    }

    fn wait_ready(&self, commit: &str, bound: Duration) -> Result<()> {
        let (flux, began) = (self.platform.gitops()?.flux(), Instant::now());
        flux.wait_ready(self.layout.kustomizations[0], commit, bound)?;
        self.platform.lab.log(format_args!("Ready after {:.0} s", began.elapsed().as_secs_f64()));
        self.layout.kustomizations.iter().try_for_each(|name| flux.wait_ready(name, commit, bound).map(drop))
    }

    /// Waits until the Kustomization has failed at this commit, and the manual's commands show the `cause`.
    fn wait_failed(&self, commit: &str, cause: &str) -> Result<()> {
        let (lab, began) = (self.platform.lab, Instant::now());
        until("the Kustomization to fail", FAILURE, || {
            let found = lab.get_json(&["kustomization", "-n", FLUX, self.layout.kustomizations[0]])?;
            let is_attempted = found["status"]["lastAttemptedRevision"].to_string().contains(commit);
            let ready = condition(&found, "Ready");
            ensure!(is_attempted && ready.0 == "False" && ready.1.ends_with("Failed"), "{ready:?}");
            Ok(())
        })?;
        lab.log(format_args!("failed after {:.0} s", began.elapsed().as_secs_f64()));

        let [commands] = manual::blocks(PAGE, "## When a commit fails", "sh")?;
        let shell = manual::Shell::new(lab, &lab.site().directory);
        until("the cause", DEFAULT_TIMEOUT, || {
            let shown = shell.run_block(&commands.replace(HOME, self.layout.namespace))?;
            ensure!(shown.contains(cause), "no {cause:?} in {shown}");
            Ok(())
        })
    }

    fn planned_approval(&self) -> Result<String> {
        let plan: Value = serde_json::from_str(&flux::plan(self.platform, &["-o", "json"])?)?;
        Ok(plan["approval"]["id"].as_str().with_context(|| format!("the plan has no approval: {plan:#}"))?.to_owned())
    }

    fn uninstall(&self) -> Result<()> {
        let lab = self.platform.lab;
        let prune = || self.layout.kustomizations.iter().try_for_each(|name| flux::delete(lab, name));
        if self.layout.namespace == HOME {
            home::remove(lab, prune)?;
            lab.kubectl(&["delete", "helmrepository", "metallb", "-n", FLUX])?;
        } else {
            cluster::remove(lab, prune)?;
        }

        let clone = self.platform.gitops()?.git().clone_directory();
        let directories = ["clusters", "infra", "metallb-config", "metallb-system", "lb-settled"];
        let existing = directories.into_iter().filter(|name| clone.join(name).exists());
        lab.commit("Remove the cluster", &Vec::from_iter(existing.map(|name| (name, None)))).map(drop)
    }
}
