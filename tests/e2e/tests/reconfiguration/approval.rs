//! `requireApproval`: the operator holds back removals, and accepts the ID that `lbstack plan` prints without a
//! cluster.

use std::fs;

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform};
use e2e::wait::until;
use serde_json::{Value, json};

const VALUES: &str = "guarded-values";

/// The contents of a commit: the stack's spec and its values.
#[derive(Clone)]
struct Version {
    spec: Value,
    values: String,
}

impl Version {
    /// The values hold the guard and all pools. The pool `spare` ends at `last`.
    fn guarded(last: u8) -> Self {
        let spare = json!({"name": "spare", "addresses": [format!("10.8.9.1-10.8.9.{last}")], "autoAssign": false});
        let values = json!({"requireApproval": true, "pools": [usual_pool(), spare]}).to_string();
        Self { spec: json!({"profile": "Recommended", "valuesFrom": [{"name": VALUES}]}), values }
    }

    fn approving(mut self, id: &str) -> Self {
        self.spec["approved"] = json!(id);
        self
    }

    fn config_map(&self) -> Value {
        let metadata = json!({"name": VALUES, "namespace": NAMESPACE});
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"values.yaml": self.values}})
    }

    /// Applies the ConfigMap before the stack, as Flux does.
    fn apply(&self, platform: &Platform<'_>) -> Result<()> {
        platform.lab.apply(&self.config_map().to_string())?;
        platform.replace_spec(&self.spec)
    }

    /// The ID that `lbstack plan --offline` prints for the change from `old` to this version.
    fn planned_id(&self, lab: &Lab, old: &Self) -> Result<String> {
        let directory = &lab.site().directory;
        for (name, version) in [("old.yaml", old), ("new.yaml", self)] {
            let stack = json!({
                "apiVersion": "lbstack.dev/v1alpha1", "kind": "LoadBalancerStack",
                "metadata": {"name": "lbstack", "namespace": NAMESPACE}, "spec": version.spec,
            });
            fs::write(directory.join(name), format!("{stack}\n---\n{}\n", version.config_map()))?;
        }
        let arguments = ["plan", "./old.yaml", "./new.yaml", "--offline", "-o", "json"];
        let plan: Value =
            serde_json::from_slice(&lab.command("lbstack").args(arguments).current_dir(directory).output()?.stdout)?;
        Ok(plan["approval"]["id"].as_str().with_context(|| format!("the plan has no ID: {plan:#}"))?.to_owned())
    }
}

pub(super) fn held_until_approved(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let first = Version::guarded(8);
    first.apply(&platform)?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;

    let smaller = Version::guarded(4);
    let id = smaller.planned_id(lab, &first)?;
    expect_held(&platform, &smaller, &[&id, "removes 10.8.9.5-10.8.9.8 from pool spare"])?;

    let approved = Version::guarded(3);
    let id = approved.planned_id(lab, &first)?;
    let approved = approved.approving(&id);
    approved.apply(&platform)?;
    let pools = platform.wait_settled(DEFAULT_TIMEOUT)?["status"]["pools"].clone();
    ensure!(pools[1]["totalIPv4"] == 3, "the approved change is not active: {pools}");

    expect_held(&platform, &Version::guarded(2).approving(&id), &[&id, "is the ID of another change"])?;

    let emptied = Version { values: String::new(), ..approved.clone() };
    expect_held(&platform, &emptied, &["from pool production", "turns requireApproval off"])?;

    approved.apply(&platform)?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    lab.kubectl(&["delete", "loadbalancerstack", "-n", NAMESPACE, "lbstack"])?;
    platform.shows(&["status"], &["Stack:     none; the stack is gone", "Restore the stack"])?;
    lab.apply(e2e::platform::STACK)?;

    let unguarded = Version { spec: platform.stack()?["spec"].take(), values: approved.values.clone() };
    let id = unguarded.planned_id(lab, &approved)?;
    platform.replace_spec_and_wait(&unguarded.approving(&id).spec)?;
    lab.kubectl(&["delete", "configmap", "-n", NAMESPACE, VALUES])?;
    platform.restore()
}

/// Applies a version, and checks that the stack stalls with these phrases while its configuration stays active.
fn expect_held(platform: &Platform<'_>, version: &Version, phrases: &[&str]) -> Result<()> {
    let before = platform.active_configuration()?.number;
    version.apply(platform)?;
    // A change of only the values does not bump the generation, so the message shows that the operator saw it.
    until("the change to be held", DEFAULT_TIMEOUT, || {
        let (_, message) = platform.wait_stalled("ApprovalRequired", DEFAULT_TIMEOUT)?;
        ensure!(phrases.iter().all(|phrase| message.contains(phrase)), "{phrases:?} are not all in {message:?}");
        Ok(())
    })?;
    ensure!(platform.active_configuration()?.number == before, "the active configuration changed");
    Ok(())
}
