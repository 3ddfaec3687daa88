//! The previous release upgrades to this version by one commit, and rolls back, while clients probe.
//!
//! That release is built only if a test is selected, which `make ci` never does. With `LBSTACK_WRITE_FIXTURES=1`, the
//! test with BGP sessions also rewrites the release's directory in `tests/fixtures/releases`, which unit tests read.

mod fixtures;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::gitops::flux::Delivery;
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::network::router::{Frr, Router};
use e2e::observers::connections::{Connections, State};
use e2e::observers::transfer::ensure_whole_during;
use e2e::platform::service::{ALLOCATED, ANNOUNCED};
use e2e::platform::{
    DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, KUSTOMIZATION_FILE, NAMESPACE, Platform, STACK, spec, workload,
};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

const SHOP: &str = "shop";
const SERVICES: [(&str, u16); 4] = [("web", 80), ("shared-a", 81), ("shared-b", 82), ("draining", 83)];

#[derive(Clone, Copy)]
struct Release {
    version: &'static str,
    commit: &'static str,
}

impl Release {
    fn lab(self) -> LabOptions {
        let tool_sets = vec!["routers", format!("released={}", self.commit).leak()].leak();
        LabOptions { tool_sets, ..LabOptions::default() }
    }

    fn mirror(self) -> String {
        format!("mirrors/{}", self.commit)
    }

    fn kustomization(self) -> String {
        KUSTOMIZATION_FILE.replace("mirrors/lbstack", &self.mirror())
            + &format!("images: [{{name: lbstack, newTag: \"{}\"}}]\n", self.commit)
    }
}

const RELEASE_0_9: Release = Release { version: "0.9.0", commit: "f5678b18" };

const ROUTER: &str = "router bgp 64501
    no bgp ebgp-requires-policy
    neighbor nodes peer-group
    neighbor nodes remote-as 64500
    neighbor nodes passive
    neighbor nodes password secret
    neighbor nodes bfd
    neighbor 192.168.33.21 peer-group nodes
    neighbor 192.168.33.22 peer-group nodes
    neighbor 192.168.33.23 peer-group nodes
";

const FROM_0_9: &[(&str, Test)] = &[
    ("long::from_0_9_and_back_no_bgp_session_resets_and_no_connection_fails", |lab| and_back(lab, RELEASE_0_9)),
    ("long::from_0_9_with_every_default_no_address_moves_and_no_session_resets", defaults_from_0_9),
    ("long::from_0_9_and_back_no_address_of_a_single_pod_changes_its_owner", single_pod_from_0_9),
    ("long::from_0_9_and_back_no_open_connection_breaks", open_connections_from_0_9),
];

/// The earlier release is built without optimization, so these labs side by side would starve each other.
pub(crate) const SUITE: Suite =
    Suite { name: "upgrade", areas: &[("releases @alone", FROM_0_9)], lab: || RELEASE_0_9.lab() };

/// The switches make the release store and send the optional parts of its formats.
fn and_back(lab: &Lab, release: Release) -> Result<()> {
    let platform = Platform::new(lab)?;
    let router = Router::<Frr>::start(lab, 2, ROUTER)?;
    let mut spec = routed_spec();
    spec["fastFailover"] = json!({"routes": true});
    spec["speakers"] = json!({"preempt": false});
    install(&platform, release, &spec)?;
    spec["requireApproval"] = true.into();
    platform.change_stack("Require approval", &stack(&spec)?)?;
    upgrade_with_sessions(&platform, &router, release)?;
    keeps_sessions(&platform, &router, || roll_back(&platform, release))
}

/// The stack sets no profile and the peer no timers, so a changed default would show.
fn defaults_from_0_9(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let router = Router::<Frr>::start(lab, 2, ROUTER)?;
    install(&platform, RELEASE_0_9, &routed_spec())?;
    let address = platform.wait_address(SHOP, "web", DEFAULT_TIMEOUT)?;
    router.wait_route(&address, &["a", "b", "c"])?;
    until("BFD to be up", DEFAULT_TIMEOUT, || of_each_node(&router.daemon.show("bfd peers")?, "status", &json!("up")))?;

    let names = SERVICES.map(|(name, _)| name);
    let before = owners(&platform, &names)?;
    keeps_sessions(&platform, &router, || upgrade(&platform))?;
    let after = owners(&platform, &names)?;
    ensure!(after == before, "{before:?} became {after:?}");
    keeps_sessions(&platform, &router, || roll_back(&platform, RELEASE_0_9))
}

/// The nodes that answer for these Services.
fn owners(platform: &Platform<'_>, names: &[&str]) -> Result<Vec<String>> {
    let owner =
        |name: &&str| platform.wait_owner(&platform.wait_address(SHOP, name, DEFAULT_TIMEOUT)?, DEFAULT_TIMEOUT);
    names.iter().map(owner).collect()
}

/// Only a new address goes to the node of its Service's pods. There is no relay that could hide a move.
fn single_pod_from_0_9(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    install(&platform, RELEASE_0_9, &spec::usual())?;
    let old_services = SERVICES.map(|(name, _)| name);
    // The addresses have gone to the first ready pod, and a rolling update leaves them there.
    let node = if owners(&platform, &old_services)?.iter().all(|owner| owner == "a") { "b" } else { "a" };
    let mut pod = workload::deployment(SHOP, "web", 1);
    pod["spec"]["template"]["spec"]["nodeName"] = json!(node);
    lab.apply(&pod.to_string())?;
    until("a single pod", DEFAULT_TIMEOUT, || {
        let nodes = lab.kubectl(&["get", "pods", "-n", SHOP, "-o", "jsonpath={..nodeName} {..ready}"])?;
        ensure!(nodes.trim() == format!("{node} true"), "the pods have {nodes}");
        Ok(())
    })?;

    let before = owners(&platform, &old_services)?;
    ensure!(before.iter().any(|owner| owner != node), "every address is with the pod already");
    let ensure_owners = || {
        let (old, new) = (owners(&platform, &old_services)?, owners(&platform, &["new", "deleted"])?);
        ensure!(old == before && new == [node, node], "{before:?} became {old:?}, and the new Services have {new:?}");
        Ok(())
    };

    upgrade(&platform)?;
    ensure_owners()?;
    roll_back(&platform, RELEASE_0_9)?;
    ensure_owners()
}

/// Each rollout begins with direct and with relayed connections, and the next
/// move shows that the new speakers relay those of the old ones.
fn open_connections_from_0_9(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let mut spec = json!({"profile": "Recommended", "pools": [spec::usual_pool()]});
    install(&platform, RELEASE_0_9, &spec)?;
    platform.permit_node_rules(true)?;
    spec["nodeRules"] = true.into();
    platform.change_stack("Turn the node rules on", &stack(&spec)?)?;

    let address = platform.wait_address(SHOP, "web", DEFAULT_TIMEOUT)?;
    let (client, addresses) = (lab.client().netns().clone(), [address.parse()?]);
    let mut held = Vec::new();
    let mut hold_through = |event: &str, cause: &dyn Fn() -> Result<()>| {
        held.push(Connections::open(&client, &addresses, 30)?);
        ensure_whole_during(&client, &addresses, cause).with_context(|| format!("during {event}"))?;
        for (batch, connections) in held.iter_mut().enumerate() {
            let counts = connections.check();
            lab.log(format_args!("after {event}, batch {batch}: {counts}"));
            counts.ensure_all(State::Working).with_context(|| format!("after {event}, batch {batch}"))?;
        }
        anyhow::Ok(())
    };
    let move_address = || {
        platform.wait_node_rules(true)?;
        lab.all_nodes().iter().try_for_each(|node| platform.wait_relaying(node.name(), &addresses))?;
        platform.wait_not_degraded()?;

        let owner = platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
        lab.set_draining(&owner, true)?;
        platform.wait_other_owner(&address, &owner)?;
        lab.set_draining(&owner, false)
    };

    hold_through("a move before the upgrade", &move_address)?;
    hold_through("the upgrade", &|| upgrade(&platform))?;
    hold_through("a move after the upgrade", &move_address)?;
    hold_through("the rollback", &|| roll_back(&platform, RELEASE_0_9))?;
    hold_through("a move after the rollback", &move_address)
}

fn routed_spec() -> Value {
    json!({
        "pools": [spec::usual_pool()],
        "valuesFrom": [{"kind": "ConfigMap", "name": "values", "optional": true}],
        "bfdProfiles": [{"name": "slow", "receiveInterval": 500, "transmitInterval": 500, "detectMultiplier": 10}],
        "bgpPeers": [{
            "name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2",
            "password": "secret", "bfdProfile": "slow",
        }],
    })
}

fn upgrade_with_sessions(platform: &Platform<'_>, router: &Router<'_, Frr>, release: Release) -> Result<()> {
    let address = platform.wait_address(SHOP, "web", DEFAULT_TIMEOUT)?;
    router.wait_route(&address, &["a", "b", "c"])?;
    until("BFD to be up", DEFAULT_TIMEOUT, || of_each_node(&router.daemon.show("bfd peers")?, "status", &json!("up")))?;
    fixtures::write_if_requested(platform, release)?;
    keeps_sessions(platform, router, || upgrade(platform))
}

/// Fails if a route changes during `change`, or if a BGP or BFD session has ever gone down.
fn keeps_sessions(
    platform: &Platform<'_>,
    router: &Router<'_, Frr>,
    change: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let (address, since) = (platform.wait_address(SHOP, "web", DEFAULT_TIMEOUT)?, Timestamp::now());
    change()?;
    let changes = router.route_changes(&address, since)?;
    ensure!(changes.is_empty(), "the route changed: {changes:?}");
    of_each_node(&router.daemon.show("bgp neighbors")?, "connectionsDropped", &json!(0))?;
    of_each_node(&router.daemon.show("bfd peers counters")?, "session-down", &json!(0))
}

/// Checks a field of the three sessions in one of FRR's lists or maps.
fn of_each_node(sessions: &Value, field: &str, expected: &Value) -> Result<()> {
    let all =
        sessions.as_array().into_iter().flatten().chain(sessions.as_object().into_iter().flat_map(|map| map.values()));
    let found: Vec<_> = all.map(|session| &session[field]).collect();
    ensure!(found == [expected; 3], "{field} is {found:?}");
    Ok(())
}

fn upgrade(platform: &Platform<'_>) -> Result<()> {
    roll_out(platform, "Upgrade", KUSTOMIZATION_FILE, env!("CARGO_PKG_VERSION"))?;
    // The old ledger still counts: the deleted Service gets its address back, and a new one does not take it.
    for (name, address) in [("new", "192.168.33.203"), ("deleted", "192.168.33.200")] {
        platform.lab.apply(&service(name, 84, &json!({})).to_string())?;
        let found = platform.wait_address(SHOP, name, DEFAULT_TIMEOUT)?;
        ensure!(found == address, "{name} got {found}");
    }
    Ok(())
}

fn roll_back(platform: &Platform<'_>, release: Release) -> Result<()> {
    roll_out(platform, "Roll back", &release.kustomization(), release.commit)
}

/// Commits a kustomization whose image has this `tag`, while a client probes each of [`SERVICES`].
fn roll_out(platform: &Platform<'_>, message: &str, kustomization: &str, tag: &str) -> Result<()> {
    let lab = platform.lab;
    let before = addresses(platform)?;
    ensure!(before["shared-a"] == before["shared-b"], "the Services do not share: {before:?}");
    let mut probes = Vec::new();
    for (name, port) in SERVICES {
        let url = format!("http://{}:{port}/", before[name]);
        until("a page", DEFAULT_TIMEOUT, || lab.client().pod_behind(&url))?;
        probes.push((name, lab.client().probe(&url, Duration::from_millis(100))?));
    }

    let commit = lab.commit(message, &[(&format!("{DIRECTORY}/kustomization.yaml"), Some(kustomization))])?;
    platform.gitops()?.wait_for(&commit, KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    until(&format!("every pod to run {tag}"), DEFAULT_TIMEOUT, || {
        let images =
            lab.kubectl(&["get", "pods", "-n", NAMESPACE, "-o", "jsonpath={.items[*].spec.containers[0].image}"])?;
        ensure!(images.split(' ').eq([format!("lbstack:{tag}").as_str(); 5]), "{images}");
        Ok(())
    })?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;

    let after = addresses(platform)?;
    ensure!(after == before, "{before:?} became {after:?}");
    platform.wait_reason((SHOP, "draining"), ALLOCATED, "Draining")?;
    for (name, probe) in probes {
        let report = probe.stop()?;
        lab.log(format_args!("{name}: {} connections", report.attempts().len()));
        ensure!(report.attempts().len() > 10 && report.failed() == 0, "{name}: {:?}", report.outages());
    }
    Ok(())
}

/// Installs a release with this spec and the pool `old`, creates the Services, and removes that pool again.
fn install(platform: &Platform<'_>, release: Release, spec: &Value) -> Result<()> {
    let released = platform.lab.site().tools.path(&format!("release-{}", release.commit));
    platform.lab.import(&released.join("image.tar"))?;
    platform.commit_directory("Mirror an earlier release", &released.join("kustomize"), &release.mirror())?;
    let kustomization = release.kustomization();
    let mut with_old = spec.clone();
    with_old["pools"] =
        json!([spec["pools"][0], {"name": "old", "addresses": ["192.168.33.246"], "autoAssign": false}]);
    let with_old = stack(&with_old)?;
    let [list, file] = ["kustomization.yaml", "stack.yaml"].map(|name| format!("{DIRECTORY}/{name}"));
    let files = [(list.as_str(), Some(kustomization.as_str())), (&file, Some(&with_old))];
    platform.gitops()?.deliver("Install", &files, &Delivery::new(KUSTOMIZATION, DIRECTORY), DEFAULT_TIMEOUT)?;

    create_services(platform)?;
    platform.change_stack("Remove the old pool", &stack(spec)?)?;
    platform.wait_reason((SHOP, "draining"), ALLOCATED, "Draining")?;
    SERVICES.into_iter().try_for_each(|(name, _)| platform.wait_reason((SHOP, name), ANNOUNCED, "Announced").map(drop))
}

fn stack(spec: &Value) -> Result<String> {
    let mut stack: Value = serde_yaml::from_str(STACK)?;
    stack["spec"] = spec.clone();
    Ok(stack.to_string())
}

/// Creates [`SERVICES`], and deletes one more.
fn create_services(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    lab.apply(&workload::manifest(&[workload::namespace(SHOP), workload::deployment(SHOP, "web", 3)]))?;
    for (name, port) in [("deleted", 84)].into_iter().chain(SERVICES) {
        let annotations = match name {
            "shared-a" | "shared-b" => json!({"lbstack.dev/allow-shared-ip": "shop"}),
            "draining" => json!({"lbstack.dev/address-pool": "old"}),
            _ => json!({}),
        };
        lab.apply(&service(name, port, &annotations).to_string())?;
        platform.wait_address(SHOP, name, DEFAULT_TIMEOUT)?;
    }
    platform.delete_service(SHOP, "deleted")?;
    lab.kubectl(&["rollout", "status", "-n", SHOP, "deployment/web", "--timeout=60s"]).map(drop)
}

fn service(name: &str, port: u16, annotations: &Value) -> Value {
    let mut service = workload::service(SHOP, "web");
    service["metadata"] = json!({"name": name, "namespace": SHOP, "annotations": annotations});
    service["spec"]["ports"][0]["port"] = port.into();
    service
}

fn addresses(platform: &Platform<'_>) -> Result<BTreeMap<&'static str, String>> {
    SERVICES.into_iter().map(|(name, _)| Ok((name, platform.addresses(SHOP, name)?.join(",")))).collect()
}
