//! One commit adds a team's pool and its application, which two Kustomizations apply.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use e2e::gitops::flux::{NAMESPACE as FLUX, start_helm_controller};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, condition, workload};
use nix::sys::signal::Signal;
use serde_json::json;

use crate::install::cluster::{self, APPS};
use crate::install::flux::SYNC_HELM;
use crate::install::release::{self, shipped};
use crate::install::{flux, helm_release, manual};

pub(crate) const TESTS: &[(&str, Test)] = &[("long::application_waits_for_the_pool_of_its_commit", ten_teams)];

const TEAMS: u8 = 10;
/// How long Helm's upgrade is delayed for every third team.
const DELAY: Duration = Duration::from_secs(30);
const VALUES_PATH: &str = "infra/lb/values.yaml";
const VALUES: &str = "stack:\n  pools:\n    - {name: lan, addresses: [192.168.33.240/28]}\n";

fn ten_teams(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let controller = start_helm_controller(lab.site())?;
    install(&platform)?;
    let flux = platform.gitops()?.flux();

    let mut values = VALUES.to_owned();
    for number in 0..TEAMS {
        let (team, address) = (format!("team-{number}"), format!("192.168.33.{}", 200 + number));
        let allocation = json!({"serviceSelectors": [{"matchLabels": {"team": team}}]});
        values +=
            &format!("    - {}\n", json!({"name": team, "addresses": [address], "serviceAllocation": allocation}));
        let commit = add_team(lab, &team, &values)?;
        let plan = flux::plan(&platform, &[])?;
        let planned = plan.lines().find(|line| line.contains(&format!("{APPS}/{team}"))).context(plan.clone())?;

        let is_delayed = number % 3 == 0;
        if is_delayed {
            controller.signal(Signal::SIGSTOP)?;
        }
        flux.reconcile_source(&commit, DEFAULT_TIMEOUT)?;
        if is_delayed {
            std::thread::sleep(DELAY);
            controller.signal(Signal::SIGCONT)?;
        }
        flux.wait_ready(APPS, &commit, DEFAULT_TIMEOUT)?;
        let found = platform.wait_address(APPS, &team, DEFAULT_TIMEOUT)?;
        ensure!(found == address && planned.contains(&found), "{team} got {found}, and the plan said: {planned}");
    }

    let invalid = add_team(lab, "late", &format!("{values}    - {{name: twice, addresses: [192.168.33.240]}}\n"))?;
    platform.gitops()?.wait_for(&invalid, APPS, DEFAULT_TIMEOUT)?;
    let ready = condition(&lab.get_json(&["kustomization", "-n", FLUX, KUSTOMIZATION])?, "Ready");
    ensure!(ready.0 != "True", "the Kustomization is Ready at an invalid commit: {ready:?}");
    platform.wait_address(APPS, "late", DEFAULT_TIMEOUT)?;

    lab.observers().declare(|declared| declared.changes_everywhere = true);
    flux::delete(lab, APPS)?;
    cluster::remove(lab, || ["lb-settled", KUSTOMIZATION].into_iter().try_for_each(|name| flux::delete(lab, name)))?;
    lab.commit("Remove the cluster", &[("clusters", None), ("apps", None), ("infra", None)]).map(drop)
}

/// Installs the files that `lbstack init` writes, and pods that are ready before any team's Service.
fn install(platform: &Platform<'_>) -> Result<()> {
    let [depends_on, ..] = manual::blocks::<3>("docs/start/flux.md", "", "yaml")?;
    let apps = format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: {APPS}, namespace: {FLUX}}}
{depends_on}
  interval: 10m
  path: ./apps
  prune: true
  sourceRef: {{kind: GitRepository, name: flux-system}}
"
    );
    let sync = [shipped(SYNC_HELM)?, shipped("flux/settled/sync.yaml")?, apps].join("---\n");
    let pods = workload::manifest(&[workload::namespace(APPS), workload::deployment(APPS, "web", 1)]);
    let settled = shipped("flux/settled/kustomization.yaml")?;

    helm_release::commit(platform, VALUES)?;
    let files = [
        ("clusters/home/lb.yaml", Some(sync.as_str())),
        ("infra/lb/settled/kustomization.yaml", Some(&settled)),
        ("apps/web.yaml", Some(&pods)),
    ];
    let (commit, flux) = (platform.lab.commit("Add the cluster", &files)?, platform.gitops()?.flux());
    flux.reconcile_source(&commit, DEFAULT_TIMEOUT)?;
    platform.lab.apply(&sync)?;
    release::create_login_secret(platform.lab, NAMESPACE)?;
    flux.wait_ready(APPS, &commit, 2 * DEFAULT_TIMEOUT)?;
    platform.lab.kubectl(&["rollout", "status", "-n", APPS, "deployment/web", "--timeout=60s"]).map(drop)
}

fn add_team(lab: &Lab, team: &str, values: &str) -> Result<String> {
    let mut service = workload::service(APPS, "web");
    service["metadata"] = json!({"name": team, "namespace": APPS, "labels": {"team": team}});
    lab.commit("Add a team", &[(VALUES_PATH, Some(values)), (&format!("apps/{team}.yaml"), Some(&service.to_string()))])
}
