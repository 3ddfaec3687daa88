//! The README's quick start, and the files of `make dist`. These tests use neither Flux nor a registry.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use e2e::cluster::image;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, workload};
use e2e::system::tools::repository;
use e2e::system::{command, site};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::cluster::{self, APPS};
use crate::release::{self, ARCH, VERSION};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("readme_commands_give_a_client_a_page", readme_commands),
    ("unpacked_command_line_works_outside_the_checkout", unpacked_command_line),
    ("init_reads_a_populated_cluster_with_a_read_only_account", populated_cluster),
];

/// The directory that replaces `target/dist`.
fn dist(lab: &Lab) -> PathBuf {
    lab.site().directory.join("quick-start")
}

/// Runs a command line as a user types it, in the checkout. `make dist` packs a prebuilt binary.
fn shell(lab: &Lab, line: &str) -> Result<String> {
    let mut bash = release::tool(lab, "bash");
    bash.current_dir(repository()).env("DIST", dist(lab)).env("BINARIES", release::binaries(lab)?);
    command::output(bash.env_remove("MAKEFLAGS").args(["-o", "pipefail", "-c", line]))
}

/// The commands of the README's first code block.
fn quick_start() -> Result<Vec<String>> {
    let readme = release::shipped("README.md")?;
    let block = readme.split("```").nth(1).and_then(|block| block.strip_prefix("sh\n")).context("no sh block")?;
    Ok(block.lines().map(|line| line.split(" # ").next().unwrap_or(line).trim().to_owned()).collect())
}

fn readme_commands(lab: &Lab) -> Result<()> {
    let commands = quick_start()?;
    ensure!(commands.len() <= 5, "the quick start has more than five commands: {commands:?}");
    for line in commands {
        let line = line.replace("target/dist", &dist(lab).display().to_string());
        match line.strip_prefix("kind load image-archive ") {
            // kind runs `ctr images import` on each node.
            Some(archive) => lab.import(Path::new(archive))?,
            None => _ = shell(lab, &line)?,
        }
        lab.log(line);
    }
    let web = [workload::namespace(APPS), workload::deployment(APPS, "web", 1), workload::service(APPS, "web")];
    lab.apply(&workload::manifest(&web))?;
    until("a page", DEFAULT_TIMEOUT, || lab.client().pod_behind("http://192.168.33.240/"))?;
    pods_run_the_archive(lab)?;

    let again = shell(lab, &format!("{}/lbstack init", dist(lab).display()));
    ensure!(again.as_ref().is_err_and(|error| error.to_string().contains("--force")), "a second init: {again:?}");
    cluster::remove(lab, || {
        shell(lab, &format!("kubectl delete --wait=false -f {}/install.yaml", dist(lab).display())).map(drop)
    })?;
    lab.import(&image::lbstack()?.context("the lab's own image is missing")?)
}

/// The lab's nodes start with another image of the same name. Only the archive's has an SBOM.
fn pods_run_the_archive(lab: &Lab) -> Result<()> {
    let pods: Vec<_> = cluster::names(&lab.get_json(&["pods", "-n", NAMESPACE])?).collect();
    ensure!(pods.iter().filter(|pod| pod.starts_with("lbstack-speaker")).count() == 3, "{pods:?}");
    for pod in pods {
        until(&format!("{pod} to run the archive's image"), DEFAULT_TIMEOUT, || {
            let pid = lab.pod_processes(NAMESPACE, &pod, "lbstack")?[0].pid;
            Ok(std::fs::metadata(format!("/proc/{pid}/root/sbom.cdx.json"))?)
        })?;
    }
    Ok(())
}

fn unpacked_command_line(lab: &Lab) -> Result<()> {
    let archive = format!("lbstack-{VERSION}-linux-{ARCH}.tar.gz");
    if !dist(lab).join(&archive).exists() {
        shell(lab, "make dist")?;
    }
    let checked = shell(lab, "cd \"$DIST\" && sha256sum --check checksums.txt")?;
    for file in [&archive, "lbstack-image.tar", "install.yaml", "lbstack.yaml", &format!("lbstack-{VERSION}.tgz")] {
        ensure!(checked.contains(&format!("{file}: OK")), "{checked}");
    }
    let krew: Value = serde_yaml::from_str(&std::fs::read_to_string(dist(lab).join("lbstack.yaml"))?)?;
    let platform = &krew["spec"]["platforms"][0];
    let digest = shell(lab, &format!("sha256sum < \"$DIST/{archive}\""))?;
    ensure!(platform["uri"] == archive && platform["sha256"] == digest[..64], "{platform}");

    let home = lab.site().directory.join("home");
    std::fs::create_dir_all(&home)?;
    shell(lab, &format!("tar -xzf \"$DIST/{archive}\" -C {0} && cp examples/plan/* {0}", home.display()))?;
    let program = home.join(platform["bin"].as_str().context("the krew manifest names no program")?);
    let lbstack =
        |line: &str| command::output(Command::new(&program).env_clear().current_dir(&home).args(line.split(' ')));
    lbstack("validate after.yaml")?;
    ensure!(lbstack("plan before.yaml after.yaml --offline")?.contains("192.0.2.240"), "the plan lacks the address");

    // kustomize gives both sides one order and format, except that it adds blank lines to folded strings.
    site::write(&home.join("all.yaml"), lbstack("manifests")?)?;
    site::write(&home.join("kustomization.yaml"), "resources: [all.yaml]")?;
    let compare = "diff --ignore-blank-lines <(kubectl kustomize kustomize/base) -";
    shell(lab, &format!("kubectl kustomize {} | {compare}", home.display())).map(drop)
}

fn populated_cluster(lab: &Lab) -> Result<()> {
    let existing_objects = workload::manifest(&existing_objects());
    let file = lab.site().directory.join("existing.yaml");
    site::write(&file, &existing_objects)?;
    lab.apply(&existing_objects)?;
    let mut init = lab.command("lbstack");
    init.arg("init").env("KUBECONFIG", lab.site().identity("reader", "reader", "readers")?);
    let output = until("the account's rights to apply", DEFAULT_TIMEOUT, || {
        let output = init.output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(output)
    })?;
    lab.kubectl(&["delete", "-f", &file.display().to_string()])?;

    let stack: Value = serde_yaml::from_str(&String::from_utf8(output.stdout)?)?;
    let addresses = &stack["spec"]["pools"][0]["addresses"];
    ensure!(addresses[0] == "192.168.33.241-192.168.33.249", "{addresses}");
    ensure!(stack["spec"]["loadBalancerClass"] == crds::names::LOAD_BALANCER_CLASS, "{stack}");
    let warnings = String::from_utf8(output.stderr)?;
    for part in ["lbstack convert", "strictARP", "DHCP", "cannot check the operator's namespace"] {
        ensure!(warnings.contains(part), "no warning has {part:?}: {warnings}");
    }
    Ok(())
}

/// MetalLB's DaemonSet without pods, kube-proxy's ConfigMap, a Service that uses an address, and the account `reader`.
fn existing_objects() -> [Value; 5] {
    let (rbac, labels) = ("rbac.authorization.k8s.io", json!({"app": "metallb"}));
    let metadata = |name| json!({"name": name, "namespace": "kube-system"});
    let speaker = json!({"name": "speaker", "image": "example.com/metallb/speaker"});
    let pod = json!({"metadata": {"labels": labels}, "spec": {"nodeSelector": labels, "containers": [speaker]}});
    let readable = ["nodes", "services", "daemonsets", "configmaps", "loadbalancerstacks", "ipaddresspools"];
    [
        json!({
            "apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata("speaker"),
            "spec": {"selector": {"matchLabels": labels}, "template": pod},
        }),
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata("kube-proxy"),
            "data": {"config.conf": "kind: KubeProxyConfiguration\nmode: ipvs\n"},
        }),
        json!({
            "apiVersion": "v1", "kind": "Service", "metadata": metadata("legacy"),
            "spec": {"externalIPs": ["192.168.33.240"], "ports": [{"port": 80}]},
        }),
        json!({
            "apiVersion": format!("{rbac}/v1"), "kind": "ClusterRole", "metadata": {"name": "reader"},
            "rules": [{"apiGroups": ["*"], "resources": readable, "verbs": ["get", "list"]}],
        }),
        json!({
            "apiVersion": format!("{rbac}/v1"), "kind": "ClusterRoleBinding", "metadata": {"name": "reader"},
            "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "reader"},
            "subjects": [{"apiGroup": rbac, "kind": "User", "name": "reader"}],
        }),
    ]
}
