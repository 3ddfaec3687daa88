//! Checks that the commit that installs lbstack needs one reconcile and causes no warning, in any order of its
//! manifests.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use super::{DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, KUSTOMIZATION_FILE, Platform, STACK};
use crate::gitops::Push;
use crate::gitops::flux::Delivery;
use crate::lab::Lab;

/// Slightly less than the time for which the operator suppresses the normal warnings of a first installation.
const STARTUP_GRACE: Duration = Duration::from_secs(12);
/// The reasons of those warnings.
const STARTUP_REASONS: [&str; 3] = ["NoConfiguration", "NoSpeaker", "SpeakerNotAlive"];

impl Platform<'_> {
    /// Builds a single manifest for [`DIRECTORY`] in the worst order: the stack first and its CRD last.
    ///
    /// # Errors
    /// The mirror does not build.
    pub fn one_file_stack_first(&self) -> Result<String> {
        let mirror = self.gitops()?.git().clone_directory().join("mirrors/lbstack/base");
        let base = self.lab.kubectl(&["kustomize", mirror.to_str().context("the clone's path")?])?;
        let mut documents: Vec<_> = base.split("\n---\n").collect();
        documents.sort_by_key(|document| document.contains("kind: CustomResourceDefinition"));
        Ok(format!("{STACK}---\n{}\n", documents.join("\n---\n")))
    }

    /// Installs lbstack from that single file and waits until Flux reports it Ready. It then commits the usual two
    /// files, which Flux fetches with the next commit.
    ///
    /// # Errors
    /// As [`Platform::install`].
    pub fn install_by_one_file(&self) -> Result<Push> {
        let [one, list, stack] =
            ["all.yaml", "kustomization.yaml", "stack.yaml"].map(|name| format!("{DIRECTORY}/{name}"));
        let path = format!("./{DIRECTORY}");
        let (file, delivery) = (self.one_file_stack_first()?, Delivery::new(KUSTOMIZATION, &path));
        let push = self.gitops()?.deliver("All in one file", &[(&one, Some(&file))], &delivery, DEFAULT_TIMEOUT)?;
        let usual = [(one.as_str(), None), (&list, Some(KUSTOMIZATION_FILE)), (&stack, Some(STACK))];
        self.gitops()?.git().commit("Two files", &usual)?;
        Ok(push)
    }

    /// Checks that the installation took one reconcile and caused no Warning about Flux's or lbstack's objects.
    ///
    /// # Errors
    /// It took more reconciles, or there is a Warning.
    pub fn ensure_clean_install(&self, push: &Push) -> Result<()> {
        let flux = self.gitops()?.flux();
        let kustomization = serde_json::to_value(flux.get("Kustomization", KUSTOMIZATION)?)?;
        let history = &kustomization["status"]["history"];
        ensure!(history[0]["totalReconciliations"] == 1, "it took more than one reconcile: {history}");
        let mut warnings = flux.warnings()?;
        // The control Kustomization is meant to fail, and its warnings may arrive late.
        warnings.retain(|warning| warning.object != "Kustomization/control");
        ensure!(warnings.is_empty(), "Flux warned: {warnings:?}");
        let mut ours = our_warnings(self.lab)?;
        // Startup warnings are suppressed only for a while, so a slow machine may see them.
        if push.ready.duration_since(push.pushed).unsigned_abs() > STARTUP_GRACE {
            ours.retain(|warning| !STARTUP_REASONS.iter().any(|reason| warning.contains(reason)));
        }
        ensure!(ours.is_empty(), "lbstack warned: {ours:?}");
        Ok(())
    }
}

/// Returns the Warning events about lbstack's objects, and those that the operator emitted.
fn our_warnings(lab: &Lab) -> Result<Vec<String>> {
    let events = lab.get_json(&["events", "-A", "--field-selector=type=Warning"])?;
    let ours = events["items"].as_array().context("a list")?.iter().filter(|event| {
        let kind = event["involvedObject"]["apiVersion"].as_str().unwrap_or_default();
        kind.starts_with("lbstack.dev/") || event["reportingComponent"] == "lbstack-operator"
    });
    Ok(ours
        .map(|event| format!("{} {}: {}", event["involvedObject"]["name"], event["reason"], event["message"]))
        .collect())
}
