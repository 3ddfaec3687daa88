//! `lbstack convert` against a real API server: its results are accepted, and a move from MetalLB keeps every address.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::plain::{OTHER_CLASS, plain};
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, definitions, workload};
use e2e::system::command;
use e2e::system::tools::repository;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::api_server_accepts_every_converted_stack @shared", results_are_accepted),
    ("takeover_of_metallb_services_moves_no_address @shared", takeover_keeps_addresses),
];

const NAMESPACE: &str = "old-metallb";
const METALLB_KINDS: [&str; 2] = ["IPAddressPool", "L2Advertisement"];

/// Not the addresses that lbstack would choose: it starts at the lowest, and never picks from the pool `named`.
const HOLDERS: [(&str, &str); 4] = [
    ("web", "192.168.33.173"),
    ("dns-tcp", "192.168.33.171"),
    ("dns-udp", "192.168.33.171"),
    ("named", "192.168.33.186"),
];

fn convert(lab: &Lab) -> Command {
    let mut command = lab.command("lbstack");
    command.arg("convert");
    command
}

fn results_are_accepted(lab: &Lab) -> Result<()> {
    crate::installed(lab)?;
    let mut cases = entries(&repository().join("cli/tests/conversions"))?;
    cases.retain(|path| path.is_dir());
    ensure!(cases.len() >= 27, "only {} cases were found", cases.len());
    let stacks = cases.iter().map(|case| converted(lab, case)).collect::<Result<Vec<_>>>()?;
    let dry_run = ["create", "--dry-run=server", "--validate=strict", "-o", "name", "-f"];
    let file = lab.site().directory.join("converted.yaml");
    fs::write(&file, workload::manifest(&stacks))?;
    let accepted = lab.kubectl(&[&dry_run[..], &[&file.display().to_string()]].concat())?;
    ensure!(accepted.lines().count() == cases.len(), "of {} stacks these were accepted: {accepted}", cases.len());
    Ok(())
}

fn entries(directory: &Path) -> Result<Vec<PathBuf>> {
    fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect()
}

/// The stack of one case, named after it, with its variables filled in.
fn converted(lab: &Lab, case: &Path) -> Result<Value> {
    let expect: Value = serde_yaml::from_str(&fs::read_to_string(case.join("expect.yaml"))?)?;
    let inputs = entries(case)?.into_iter().filter(|path| !path.ends_with("expect.yaml"));
    let mut text = command::output(convert(lab).args(inputs))?;
    for (name, value) in expect["vars"].as_object().into_iter().flatten() {
        text = text.replace(&format!("${{{name}}}"), value.as_str().context("a variable's value")?);
    }
    let mut stack: Value = serde_yaml::from_str(&text)?;
    stack["metadata"]["name"] = case.file_name().and_then(|name| name.to_str()).into();
    Ok(stack)
}

fn takeover_keeps_addresses(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    // With another class, lbstack ignores these Services, as if it were not installed yet.
    platform.replace_spec_and_wait(&json!({"loadBalancerClass": OTHER_CLASS, "pools": [usual_pool()]}))?;
    create_metallb_leftovers(lab)?;

    add_holder(lab, "stray", "192.168.33.250")?;
    let refused = convert(lab).arg("--from-cluster").output()?;
    let errors = String::from_utf8_lossy(&refused.stderr);
    let names_stray = errors.contains(&format!("Service {NAMESPACE}/stray: holds 192.168.33.250"));
    ensure!(refused.status.code() == Some(3) && names_stray, "{}: {errors}", refused.status);
    platform.delete_service(NAMESPACE, "stray")?;

    let stack: Value = serde_yaml::from_str(&command::output(convert(lab).arg("--from-cluster"))?)?;
    platform.replace_spec_and_wait(&stack["spec"])?;
    for (name, address) in HOLDERS {
        platform.wait_reason((NAMESPACE, name), "lbstack.dev/Allocated", "Allocated")?;
        let addresses = platform.addresses(NAMESPACE, name)?;
        ensure!(addresses == [address], "{name} held {address} and now has {addresses:?}");
    }
    platform.wait_owner(HOLDERS[0].1, DEFAULT_TIMEOUT)?;
    lab.apply(&workload::service(NAMESPACE, "new").to_string())?;
    let address = platform.wait_address(NAMESPACE, "new", DEFAULT_TIMEOUT)?;
    ensure!(address == "192.168.33.170", "a new Service got {address}, not the lowest free address");

    lab.kubectl(&["delete", "service,deployment", "-n", NAMESPACE, "--all"])?;
    for kind in METALLB_KINDS {
        definitions::delete(lab, &format!("{}s.metallb.io", kind.to_lowercase()))?;
    }
    Ok(())
}

/// MetalLB's objects and Services, as they are once its controller and speakers have stopped.
fn create_metallb_leftovers(lab: &Lab) -> Result<()> {
    let mut objects = METALLB_KINDS.map(definition).to_vec();
    objects.extend([workload::namespace(NAMESPACE), workload::deployment(NAMESPACE, "web", 1)]);
    lab.apply(&workload::manifest(&objects))?;
    lab.wait_crds()?;
    let object = |kind: &str, name: &str, spec: Value| {
        let metadata = json!({"name": name, "namespace": NAMESPACE});
        json!({"apiVersion": "metallb.io/v1beta1", "kind": kind, "metadata": metadata, "spec": spec})
    };
    lab.apply(&workload::manifest(&[
        object("IPAddressPool", "lan", json!({"addresses": ["192.168.33.170-192.168.33.179"]})),
        object("IPAddressPool", "named", json!({"addresses": ["192.168.33.184/30"], "autoAssign": false})),
        object("L2Advertisement", "all", json!({})),
    ]))?;
    HOLDERS.iter().try_for_each(|(name, address)| add_holder(lab, name, address))
}

fn definition(kind: &str) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.metallb.io")},
        "spec": {
            "group": "metallb.io",
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1beta1", "served": true, "storage": true, "schema": schema}],
        },
    })
}

/// Creates a Service, then writes its address and pool in one update of its status, as MetalLB's `controller` does.
fn add_holder(lab: &Lab, name: &str, address: &str) -> Result<()> {
    let shared = [("metallb.universe.tf/allow-shared-ip", "dns")];
    let mut service = match name {
        "dns-tcp" => plain(json!({"ports": [{"port": 53, "protocol": "TCP"}]}), &shared),
        "dns-udp" => plain(json!({"ports": [{"port": 53, "protocol": "UDP"}]}), &shared),
        "named" => plain(json!({}), &[("metallb.io/address-pool", "named")]),
        _ => workload::service(NAMESPACE, name),
    };
    service["metadata"]["name"] = name.into();
    service["metadata"]["namespace"] = NAMESPACE.into();
    lab.apply(&service.to_string())?;
    let pool = if name == "named" { "named" } else { "lan" };
    let patch = json!({
        "metadata": {"annotations": {"metallb.io/ip-allocated-from-pool": pool}},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}},
    });
    let write = ["patch", "service", "-n", NAMESPACE, name, "--subresource=status", "--field-manager=controller"];
    lab.kubectl(&[&write[..], &["--type=merge", "--patch", &patch.to_string()]].concat()).map(drop)
}
