//! A stack with several field managers. kubectl creates and applies it under helm-controller's name.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition, spec};
use e2e::system::{command, site, tools};
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::restored_stack_names_the_entries_that_git_removed_and_the_fix_works @shared", restored)];

const HELM: &str = "helm-controller";
const APPLY: &str = "apply --server-side";

fn restored(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    for creator in [HELM, "backup"] {
        lab.kubectl(&["delete", "lbs", "-n", NAMESPACE, "lbstack"])?;
        write(lab, "create", creator, &manifest(&["eth0", "old1", "old2"]))?;
        write(lab, APPLY, "terraform", &json!({"pools": [{"name": "shared", "addresses": ["192.168.33.246"]}]}))?;
        has_no_leftovers(&platform, &["eth0", "old1", "old2"])?;

        // This apply changes only `managedFields`, and not the generation.
        write(lab, APPLY, HELM, &manifest(&["eth0", "old2"]))?;
        let message = platform.wait_condition(("Degraded", "True", "TrafficAtRisk"), DEFAULT_TIMEOUT)?;
        lab.log(format_args!("{message}"));
        let named =
            format!("{creator} (operation Update), keeps in the stack: spec.l2Advertisements[lan].interfaces[old1]");
        ensure!(message.contains(&named) && !message.contains("pools"), "{message}");
        ensure!(platform.condition("Ready")?.0 == "True", "a warning made the stack not Ready");

        let edit = message.split('`').nth(1).context("the message has no command")?;
        shell(lab, &format!("KUBE_EDITOR='sed -i /-.old1$/d' {edit}"))?;
        has_no_leftovers(&platform, &["eth0", "old2"])?;

        shell(lab, &command_that_removes_the_manager()?.replace(HELM, creator))?;
        write(lab, APPLY, HELM, &manifest(&["eth0"]))?;
        has_no_leftovers(&platform, &["eth0"])?;
    }
    Ok(())
}

fn manifest(interfaces: &[&str]) -> Value {
    json!({"pools": [spec::usual_pool()], "l2Advertisements": [{"name": "lan", "interfaces": interfaces}]})
}

fn write(lab: &Lab, verb: &str, manager: &str, spec: &Value) -> Result<()> {
    let metadata = json!({"name": "lbstack", "namespace": NAMESPACE});
    let stack =
        json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": "LoadBalancerStack", "metadata": metadata, "spec": spec});
    let file = lab.site().directory.join("stack.json");
    site::write(&file, stack.to_string())?;
    shell(lab, &format!("kubectl {verb} --field-manager={manager} -f {}", file.display()))
}

fn shell(lab: &Lab, line: &str) -> Result<()> {
    command::output(lab.command("sh").args(["-c", line])).map(drop)
}

fn command_that_removes_the_manager() -> Result<String> {
    let manual = std::fs::read_to_string(tools::repository().join("docs/reference/stack.md"))?;
    let mut blocks = manual.split("```").filter_map(|block| block.strip_prefix("sh\n"));
    Ok(blocks
        .find(|block| block.contains("managedFields"))
        .context("docs/reference/stack.md lacks the command")?
        .to_owned())
}

/// Checks that the stack has these interfaces and both tools' pools, and is not `Degraded`.
fn has_no_leftovers(platform: &Platform<'_>, interfaces: &[&str]) -> Result<()> {
    let stack = platform.wait_settled(DEFAULT_TIMEOUT)?;
    let (spec, degraded) = (&stack["spec"], condition(&stack, "Degraded"));
    ensure!(spec["l2Advertisements"][0]["interfaces"] == json!(interfaces), "{spec}");
    ensure!(spec["pools"].as_array().map(Vec::len) == Some(2), "{spec}");
    ensure!(degraded.0 != "True", "{degraded:?}");
    Ok(())
}
