//! lbstack in MetalLB's namespace.

use anyhow::{Context, Result, ensure};
use crds::metallb::KINDS;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, condition, workload};
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::install::{cluster, helm};

pub(crate) const HOME: &str = "metallb-system";

/// A file of `tests/fixtures/metallb`.
pub(super) fn fixture(name: &str) -> Result<String> {
    let path = repository().join("tests/fixtures/metallb").join(name);
    std::fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))
}

/// Installs the chart with nothing but the switch, and waits until the stack is Ready.
pub(super) fn install(lab: &Lab) -> Result<()> {
    let flags = ["--namespace", HOME, "--create-namespace", "--set=stack.metallbObjects=true"];
    helm::with_chart(lab, &["install", "lbstack"], &[&flags[..], helm::WAIT].concat()).map(drop)
}

pub(super) fn uninstall(lab: &Lab) -> Result<()> {
    remove(lab, || helm::helm(lab, &["uninstall", "lbstack", "--wait", "--namespace", HOME]).map(drop))
}

/// Runs `uninstall`, and then removes the namespace and MetalLB's CRDs, which nothing owns.
pub(crate) fn remove(lab: &Lab, uninstall: impl FnOnce() -> Result<()>) -> Result<()> {
    lab.observers().declare(|declared| declared.changes_everywhere = true);
    cluster::remove(lab, uninstall)?;
    lab.remove_namespace(HOME)?;
    delete_crds(lab)
}

pub(super) fn delete_crds(lab: &Lab) -> Result<()> {
    let names = Vec::from_iter(KINDS.iter().map(|kind| format!("crd/{}", kind.crd_name())));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    lab.kubectl(&[&["delete", "--ignore-not-found", "--wait=false"], &names[..]].concat()).map(drop)
}

/// Waits until a condition of the stack has this status, and a reason or message with all of these words.
pub(super) fn wait_stack(lab: &Lab, (type_, status): (&str, &str), words: &[&str]) -> Result<String> {
    until(&format!("{type_}={status} with {words:?}"), DEFAULT_TIMEOUT, || {
        let (found, reason, message) = condition(&lab.get_json(&["lbs", "lbstack", "-n", HOME])?, type_);
        let text = format!("{reason}: {message}");
        ensure!(found == status && words.iter().all(|word| text.contains(word)), "{type_}={found}, {text}");
        Ok(text)
    })
}

/// Waits until the stack is Ready and not `Degraded`.
pub(crate) fn wait_healthy(lab: &Lab) -> Result<()> {
    until("a Ready stack without a warning", DEFAULT_TIMEOUT, || {
        let stack = lab.get_json(&["lbs", "lbstack", "-n", HOME])?;
        let (ready, degraded) = (condition(&stack, "Ready"), condition(&stack, "Degraded"));
        ensure!(ready.0 == "True" && degraded.0 != "True", "{ready:?} {degraded:?}");
        Ok(())
    })
}

/// A stand-in for MetalLB's controller. It has the chart's labels, and allocates nothing.
pub(super) fn controller() -> Value {
    let labels = json!({"app.kubernetes.io/name": "metallb", "app.kubernetes.io/component": "controller"});
    let mut deployment = workload::deployment(HOME, "metallb-controller", 1);
    deployment["metadata"]["labels"] = labels.clone();
    deployment["spec"]["selector"]["matchLabels"] = labels.clone();
    deployment["spec"]["template"]["metadata"]["labels"] = labels;
    deployment
}
