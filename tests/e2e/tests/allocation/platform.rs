//! The commands read the platform's objects from a real API server, and report the same findings.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::served::{self, Served};
use e2e::platform::{definitions, workload};
use e2e::system::command;
use e2e::system::tools::repository;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] =
    &[("long::status_why_init_and_convert_report_the_platform @shared", commands)];

const POOLS: &str = "ciliumloadbalancerippools";
const DEVICES: &str = "Cilium forwards only on its devices \"eth9\", but traffic arrives on eth0";
const ALLOCATOR: &str = "CiliumLoadBalancerIPPool lan";
const RANGES: &str = "--loadbalancer-ip-range";

fn commands(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let _served = Served::shared(&platform)?;
    let before = findings(lab)?;
    ensure!(before.is_null(), "the lab itself has findings: {before}");

    lab.apply(&pool_definition().to_string())?;
    lab.wait_crds()?;
    let mut cilium = objects("cilium")?;
    cilium[1]["data"]["devices"] = json!("eth9");
    let pool = objects("cilium-load-balancer")?.remove(0);
    lab.apply(&workload::manifest(&[cilium, vec![pool], objects("kube-router")?].concat()))?;

    let outcome = expect_findings(lab);
    lab.kubectl(&[
        "delete",
        "-n",
        "kube-system",
        "daemonset/cilium",
        "daemonset/kube-router",
        "configmap/cilium-config",
    ])?;
    definitions::delete(lab, &format!("{POOLS}.cilium.io"))?;
    outcome
}

fn expect_findings(lab: &Lab) -> Result<()> {
    let found = findings(lab)?;
    let reasons: Vec<_> = found.as_array().into_iter().flatten().map(|finding| &finding["reason"]).collect();
    ensure!(reasons == ["NotForwarded", "NotForwarded", "SecondAllocator"], "{found}");
    let why = format!("why {}/web", served::NAMESPACE);
    let commands: [(&str, &[&str]); 4] = [
        ("status", &[DEVICES, RANGES, ALLOCATOR]),
        (&why, &["with warnings", DEVICES, RANGES, ALLOCATOR]),
        ("init --force", &["loadBalancerClass", RANGES, ALLOCATOR]),
        ("convert --from-cluster", &["192.0.2.16", RANGES]),
    ];
    for (line, parts) in commands {
        let output = lab.command("lbstack").args(line.split(' ')).output()?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        lab.log(format_args!("lbstack {line}\n{text}"));
        ensure!(parts.iter().all(|part| text.contains(part)), "`lbstack {line}` lacks some of {parts:?}");
        ensure!(parts.contains(&ALLOCATOR) || !text.contains("Cilium gives"), "convert warns of what it replaces");
    }
    Ok(())
}

fn findings(lab: &Lab) -> Result<Value> {
    let status = command::output(lab.command("lbstack").args(["status", "-o", "json"]))?;
    Ok(serde_json::from_str::<Value>(&status)?["platform"].take())
}

/// The objects of a file in `cli/tests/platforms`. Its DaemonSets get a selector that matches no node.
fn objects(name: &str) -> Result<Vec<Value>> {
    let text = std::fs::read_to_string(repository().join(format!("cli/tests/platforms/{name}.yaml")))?;
    let mut objects: Vec<Value> = serde_yaml::from_multiple(&text)?;
    for daemon_set in objects.iter_mut().filter(|object| object["kind"] == "DaemonSet") {
        daemon_set["spec"]["template"]["spec"]["nodeSelector"] = json!({"example.com/absent": "true"});
    }
    Ok(objects)
}

fn pool_definition() -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{POOLS}.cilium.io")},
        "spec": {
            "group": "cilium.io",
            "scope": "Cluster",
            "names": {"kind": "CiliumLoadBalancerIPPool", "plural": POOLS},
            "versions": [{"name": "v2", "served": true, "storage": true, "schema": schema}],
        },
    })
}
