//! Produces every reason for withholding an address from real objects, and reads it from the `Speaker` status.
//!
//! An address that no node announces is listed in
//! `status.withheld`. If another node announces it, the reason is only counted in `status.withheldReasons`.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, spec, workload};
use e2e::wait::until;
use serde_json::{Value, json};

mod watched;

use watched::Watched;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::node_reasons_are_reported_and_cleared_with_their_cause", node_reasons),
    ("long::address_reasons_are_reported_per_address @shared", address_reasons),
    ("long::speaker_reports_its_deleted_node_and_resumes_when_it_returns", deleted_node),
];

/// How a reason is produced.
enum Proof {
    /// This Service from [`world`]. Its address appears in `status.withheld` of the named speaker, or of all.
    Address(&'static str, Option<&'static str>),
    /// A change that affects node `b`, which counts the reason until the change is undone.
    Node(Change),
    /// A change after which no node announces the address.
    Everywhere(Change),
    /// Deleting the Node. That also deletes its Speaker, so the reason appears only in the speaker's metrics.
    NodeDeleted,
}

/// The `kubectl` arguments that make a change and undo it.
struct Change {
    make: &'static [&'static str],
    undo: &'static [&'static str],
}

const EXCLUDE: &str = "node.kubernetes.io/exclude-from-external-load-balancers=";
const INCLUDE: &str = "node.kubernetes.io/exclude-from-external-load-balancers-";

/// Each reason with its proof, in the order in which the speaker checks them.
const PROOFS: &[(&str, Proof)] = &[
    ("NotInAnyPool", Proof::Address("foreign", None)),
    ("PoolSilenced", Proof::Address("silenced", None)),
    ("NoEndpoints", Proof::Address("empty", None)),
    ("NoAdvertisement", Proof::Address("direct", None)),
    (
        "AllNodesExcluded",
        Proof::Everywhere(Change {
            make: &["label", "nodes", "--all", EXCLUDE],
            undo: &["label", "nodes", "--all", INCLUDE],
        }),
    ),
    ("NodeUnknown", Proof::NodeDeleted),
    (
        "NodeNetworkUnavailable",
        Proof::Node(Change {
            make: &["patch", "node", "b", "--subresource=status", "--patch", NETWORK_UNAVAILABLE],
            undo: &["patch", "node", "b", "--subresource=status", "--patch", NETWORK_AVAILABLE],
        }),
    ),
    ("NodeNotSelected", Proof::Address("picky", Some("b"))),
    (
        "NodeExcluded",
        Proof::Node(Change { make: &["label", "node", "b", EXCLUDE], undo: &["label", "node", "b", INCLUDE] }),
    ),
    ("NoLocalEndpoints", Proof::Address("local", Some("a"))),
    ("NoInterface", Proof::Address("lost", None)),
    ("NoCarrier", Proof::Address("dark", Some("a"))),
    (
        "Draining",
        Proof::Node(Change {
            make: &["annotate", "node", "b", "lbstack.dev/drain=true"],
            undo: &["annotate", "node", "b", "lbstack.dev/drain-"],
        }),
    ),
    // kube-proxy answers 503 on a Node that is about to be deleted (KEP-3836).
    (
        "KubeProxySick",
        Proof::Node(Change {
            make: &["taint", "node", "b", "ToBeDeletedByClusterAutoscaler=now:PreferNoSchedule"],
            undo: &["taint", "node", "b", "ToBeDeletedByClusterAutoscaler-"],
        }),
    ),
    // Applies to any address that another node owns.
    ("NotOwner", Proof::Node(Change { make: &["scale", "-n", WORLD, "deployment/web", "--replicas=3"], undo: &[] })),
];

const NETWORK_UNAVAILABLE: &str =
    r#"{"status":{"conditions":[{"type":"NetworkUnavailable","status":"True","reason":"Test"}]}}"#;
const NETWORK_AVAILABLE: &str =
    r#"{"status":{"conditions":[{"type":"NetworkUnavailable","status":"False","reason":"Test"}]}}"#;

/// The namespace of these tests.
const WORLD: &str = "mute";
/// An address outside every pool.
const FOREIGN: &str = "192.168.33.254";

fn address_reasons(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    // A veth interface has no carrier while its peer is down.
    lab.node("a")?.netns()?.run("ip", &["link", "add", "dark0", "type", "veth", "peer", "name", "dark1"])?;
    lab.node("a")?.netns()?.run("ip", &["link", "set", "dark0", "up"])?;
    platform.replace_spec_and_wait(&many_pools())?;
    lab.apply(&workload::manifest(&world()))?;
    let outcome = prove_addresses(&platform);
    lab.node("a")?.netns()?.run("ip", &["link", "delete", "dark0"])?;
    outcome
}

fn prove_addresses(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    for deployment in ["deployment/web", "deployment/at-b"] {
        lab.kubectl(&["rollout", "status", "-n", WORLD, deployment, "--timeout=60s"])?;
    }
    write_status_address(platform, "foreign", FOREIGN)?;
    for (reason, proof) in PROOFS {
        let Proof::Address(service, node) = proof else { continue };
        let address = platform.wait_address(WORLD, service, DEFAULT_TIMEOUT)?;
        let nodes = lab.all_nodes();
        for node in nodes.iter().map(|node| node.name()).filter(|name| node.is_none_or(|only| only == *name)) {
            until(&format!("{node} to withhold {address} of {service} for {reason}"), DEFAULT_TIMEOUT, || {
                let status = status(platform, node)?;
                let reported =
                    status["withheld"].as_array().into_iter().flatten().find(|one| one["address"] == address.as_str());
                let reported = reported.with_context(|| format!("the address is not listed: {status}"))?;
                ensure!(reported["reason"] == *reason, "the entry is {reported}");
                ensure!(
                    reported["message"].as_str().is_some_and(|text| !text.is_empty()),
                    "the entry has no message: {reported}"
                );
                Ok(())
            })?;
        }
    }
    Ok(())
}

/// Creates a Service with `replicas` pods, waits until it is announced, and returns its address.
fn announced_service(platform: &Platform<'_>, replicas: u32) -> Result<String> {
    platform.lab.apply(&workload::manifest(&[
        workload::namespace(WORLD),
        workload::deployment(WORLD, "web", replicas),
        workload::service(WORLD, "web"),
    ]))?;
    let address = platform.wait_address(WORLD, "web", DEFAULT_TIMEOUT)?;
    platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
    Ok(address)
}

fn node_reasons(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let address = announced_service(&platform, 3)?;
    let speaker = Watched::start(lab, "b")?;
    for (reason, proof) in PROOFS {
        let (change, everywhere) = match proof {
            Proof::Node(change) => (change, false),
            Proof::Everywhere(change) => (change, true),
            Proof::Address(..) | Proof::NodeDeleted => {
                continue;
            }
        };
        speaker.forget();
        lab.kubectl(change.make)?;
        until(&format!("b to report {reason}"), DEFAULT_TIMEOUT, || match everywhere {
            true => withheld(&platform, "b", &address, reason),
            false => speaker.has_counted(reason),
        })?;
        undo(&platform, change, reason)?;
        platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
    }
    Ok(())
}

fn deleted_node(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    // One pod per node. If the only pod were on the deleted node, `NoEndpoints` would take precedence.
    let address = announced_service(&platform, 3)?;
    let mut node = lab.get_json(&["node", "b"])?;
    let metadata = &node["metadata"];
    node["metadata"] = json!({"name": "b", "labels": metadata["labels"], "annotations": metadata["annotations"]});
    node["status"] = Value::Null;
    let url = format!("http://{}:7947/metrics", lab.node("b")?.host().ipv4());
    lab.kubectl(&["delete", "node", "b"])?;
    let reasons = PROOFS.iter().filter(|(_, proof)| matches!(proof, Proof::NodeDeleted)).map(|(reason, _)| *reason);
    let reported = until("b's speaker to report that its Node is missing", DEFAULT_TIMEOUT, || {
        let metrics = lab.client().curl(&url)?;
        for reason in reasons.clone() {
            let line = format!("lbstack_speaker_withheld{{reason=\"{reason}\"}}");
            let count = metrics.lines().find_map(|one| one.strip_prefix(&line)?.trim().parse::<f64>().ok());
            ensure!(count > Some(0.0), "{line} is {count:?}");
        }
        Ok(())
    });
    // Register the Node again, even after a failure. The running kubelet does not.
    lab.apply(&node.to_string())?;
    reported?;
    lab.wait_node("b", true, DEFAULT_TIMEOUT)?;
    platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
    until("b's speaker to find its Node again", DEFAULT_TIMEOUT, || reason_cleared(&platform, "b", "NodeUnknown"))?;
    platform.lab.remove_namespace(WORLD)?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

/// Checks that a node's speaker withholds the address for this reason. Ignores the other Services in the shared lab.
fn withheld(platform: &Platform<'_>, node: &str, address: &str, reason: &str) -> Result<()> {
    let status = status(platform, node)?;
    let ours = status["withheld"].as_array().into_iter().flatten().find(|entry| entry["address"] == address);
    ensure!(ours.is_some_and(|entry| entry["reason"] == reason), "its status is {status}");
    Ok(())
}

/// Undoes a change, if it has an undo command, and waits until the reason is cleared.
fn undo(platform: &Platform<'_>, change: &Change, reason: &str) -> Result<()> {
    if change.undo.is_empty() {
        return Ok(());
    }
    platform.lab.kubectl(change.undo)?;
    until(&format!("b to clear {reason}"), DEFAULT_TIMEOUT, || reason_cleared(platform, "b", reason))
}

/// Checks that a node's speaker withholds no address for this reason.
fn reason_cleared(platform: &Platform<'_>, node: &str, reason: &str) -> Result<()> {
    let status = status(platform, node)?;
    let counts = status["withheldReasons"].as_array().cloned().unwrap_or_default();
    let is = counts.iter().any(|one| one["reason"] == reason && one["count"].as_i64() > Some(0));
    ensure!(!is, "its status is {status}");
    Ok(())
}

fn status(platform: &Platform<'_>, node: &str) -> Result<Value> {
    Ok(platform.lab.get_json(&["speaker", "-n", NAMESPACE, node])?["status"].clone())
}

/// Writes an address into a Service's status, bypassing the operator.
fn write_status_address(platform: &Platform<'_>, service: &str, address: &str) -> Result<()> {
    let patch = json!({"status": {"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"}]}}}).to_string();
    let arguments = ["patch", "service", "-n", WORLD, service, "--subresource=status", "--patch", &patch];
    platform.lab.kubectl(&arguments).map(drop)
}

/// Pools that cannot be announced, each for a different reason, and the usual pool.
fn many_pools() -> Value {
    let pool = |name: &str, addresses: &str| json!({"name": name, "addresses": [addresses], "autoAssign": false});
    let mut silenced = pool("silenced", "192.168.33.240-192.168.33.241");
    silenced["advertise"] = json!("None");
    json!({
        "pools": [
            spec::usual_pool(),
            silenced,
            pool("lost", "192.168.33.242-192.168.33.243"),
            pool("dark", "192.168.33.244-192.168.33.245"),
            pool("picky", "192.168.33.246-192.168.33.247"),
            pool("local", "192.168.33.248-192.168.33.249"),
        ],
        "l2Advertisements": [
            {"name": "lost", "ipAddressPools": ["lost"], "interfaces": ["nosuch0"]},
            {"name": "dark", "ipAddressPools": ["dark"], "interfaces": ["dark0"]},
            {"name": "picky", "ipAddressPools": ["picky"], "nodeSelectors": [{"matchLabels": {"nobody": "has"}}]},
            // This pool's Service has endpoints only on b, which the advertisement does not select.
            {"name": "local", "ipAddressPools": ["local"], "nodeSelectors": [on_node("a")]},
        ],
    })
}

fn on_node(name: &str) -> Value {
    json!({"matchLabels": {"kubernetes.io/hostname": name}})
}

/// A Service for each [`Proof::Address`], with its backends.
fn world() -> Vec<Value> {
    let direct = json!({
        "apiVersion": "lbstack.dev/v1alpha1",
        "kind": "IPAddressPool",
        "metadata": {"name": "direct", "namespace": NAMESPACE},
        "spec": {"addresses": ["192.168.33.250-192.168.33.251"], "autoAssign": false},
    });
    let mut objects = vec![workload::namespace(WORLD), direct, workload::deployment(WORLD, "web", 1)];
    let mut pinned = workload::deployment(WORLD, "at-b", 1);
    pinned["spec"]["template"]["spec"]["nodeName"] = json!("b");
    objects.push(pinned);
    for name in ["silenced", "direct", "lost", "dark", "picky"] {
        objects.push(in_pool(service(name, "web"), name));
    }
    let mut local = in_pool(service("local", "at-b"), "local");
    local["spec"]["externalTrafficPolicy"] = json!("Local");
    objects.extend([local, in_pool(service("empty", "nobody"), "production")]);
    // The Service requests a missing pool, so the operator leaves a foreign address in its status untouched.
    objects.push(in_pool(service("foreign", "web"), "nosuch"));
    objects
}

fn service(name: &str, app: &str) -> Value {
    let mut service = workload::service(WORLD, name);
    service["spec"]["selector"]["app"] = json!(app);
    service
}

fn in_pool(mut service: Value, pool: &str) -> Value {
    service["metadata"]["annotations"]["lbstack.dev/address-pool"] = json!(pool);
    service
}
