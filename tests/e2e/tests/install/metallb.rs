//! The move from MetalLB. This file goes node by node, as in `docs/reference/migration.md`, while clients probe a routed
//! and a layer-2 address.

pub(crate) mod home;
mod objects;
mod old_speaker;
mod two_commits;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{self, Frr, Router};
use e2e::observers::checker::Span;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, TOLERATED_OUTAGE, spec, workload};
use e2e::wait::until;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::install::cluster::{self, APPS};
use crate::install::helm;
use old_speaker::OldSpeaker;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::speakers_are_replaced_node_by_node_and_back_without_an_outage", |lab| move_in(lab, true)),
    ("long::speakers_are_replaced_without_preemption", |lab| move_in(lab, false)),
    ("tutorials_objects_serve_clients_and_survive_a_bad_edit", objects::tutorial),
    ("long::legacy_config_maps_serve_clients", objects::config_maps),
    ("long::nothing_is_allocated_while_metallbs_controller_runs", objects::controller),
    ("long::two_commits_and_deleted_crds_move_no_address", two_commits::under_load),
];

const NODES: [&str; 3] = ["a", "b", "c"];
const ON_LINK: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 205);
const ROUTED: Ipv4Addr = Ipv4Addr::new(192, 168, 32, 5);

type OldSpeakers = BTreeMap<&'static str, OldSpeaker>;

fn move_in(lab: &Lab, preempt: bool) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let mut router = Router::<Frr>::start(lab, 2, &router::example("routers/frr.conf")?)?;
    let behind = router.add_client()?;
    let mut old = start_metallb(lab)?;
    router.wait_route(&ROUTED.to_string(), &NODES)?;
    let mut probes = Vec::new();
    for (client, address) in [(lab.client(), ON_LINK), (behind, ROUTED)] {
        let url = format!("http://{address}/");
        until("a page through the old speakers", DEFAULT_TIMEOUT, || client.pod_behind(&url))?;
        probes.push((address, client.probe(&url, Duration::from_millis(50))?));
    }
    let began = Timestamp::now();

    helm::upgrade(lab, &json!({"stack": stack(preempt)}), &[])?;
    if preempt {
        wait_until_the_stack_names_the_old_speakers(&platform)?;
    } else {
        until("the speakers to start", DEFAULT_TIMEOUT, || platform.wait_speakers())?;
    }
    remove_old_speakers(&platform, &router, &mut old)?;
    // Both products answered until now.
    lab.observers().declare(|declared| declared.partitions.push(Span { from: began, to: Timestamp::now() }));
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    platform.wait_owner(&ON_LINK.to_string(), DEFAULT_TIMEOUT)?;
    give_node_a_back(&platform, &router, stack(preempt))?;

    let changes = router.route_changes(&ROUTED.to_string(), began)?;
    ensure!(changes.iter().all(|(_, nodes)| !nodes.is_empty()), "the router lost the route: {changes:?}");
    for (address, probe) in probes {
        let report = probe.stop()?;
        lab.log(format_args!("{address}: {} of {} connections failed", report.failed(), report.attempts().len()));
        ensure!(report.longest_outage() < TOLERATED_OUTAGE, "{address}: {:?}", report.outages());
    }
    lab.observers().declare(|declared| _ = declared.changes.insert(format!("{APPS}/routed")));
    cluster::remove(lab, || helm::uninstall(lab))
}

fn stack(preempt: bool) -> Value {
    json!({
        "speakers": {"preempt": preempt},
        "pools": [spec::usual_pool(), {"name": "routed", "addresses": ["192.168.32.0/24"]}],
        "l2Advertisements": [{"name": "lan", "ipAddressPools": ["production"]}],
        "bgpAdvertisements": [{"name": "routed", "ipAddressPools": ["routed"]}],
        "bgpPeers": [{"name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2"}],
    })
}

/// MetalLB with its controller stopped: two Services with their addresses, and a speaker on each node.
fn start_metallb(lab: &Lab) -> Result<OldSpeakers> {
    lab.apply(&workload::manifest(&[workload::namespace(APPS), workload::deployment(APPS, "web", 3)]))?;
    for (name, pool, address) in [("web", "production", ON_LINK), ("routed", "routed", ROUTED)] {
        let mut service = workload::service(APPS, "web");
        let annotations = json!({"metallb.io/ip-allocated-from-pool": pool});
        service["metadata"] = json!({"name": name, "namespace": APPS, "annotations": annotations});
        lab.apply(&service.to_string())?;
        let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}).to_string();
        let write = ["patch", "service", "-n", APPS, name, "--subresource=status", "--field-manager=controller"];
        lab.kubectl(&[&write[..], &["--type=merge", "--patch", &status]].concat())?;
    }
    lab.kubectl(&["rollout", "status", "-n", APPS, "deployment/web", "--timeout=60s"])?;
    let old = NODES.into_iter().map(|node| Ok((node, OldSpeaker::start(lab, node, ROUTED)?)));
    let old: OldSpeakers = old.collect::<Result<_>>()?;
    old["a"].announce(ON_LINK)?;
    Ok(old)
}

/// The old speaker on node a owns the layer-2 address, for which lbstack elects another node.
fn wait_until_the_stack_names_the_old_speakers(platform: &Platform<'_>) -> Result<()> {
    let (_, message) = platform.wait_reason((APPS, "web"), ANNOUNCED, "AnotherSpeaker")?;
    ensure!(message.contains("node a keeps answering"), "{message}");
    let reports = ["another BGP speaker on this node holds the session", "AnotherSpeaker", "AnotherResponder"];
    reports.into_iter().try_for_each(|words| wait_until_the_stack_reports(platform, words))
}

fn wait_until_the_stack_reports(platform: &Platform<'_>, words: &str) -> Result<()> {
    until(&format!("the stack to report {words:?}"), DEFAULT_TIMEOUT, || {
        let conditions = platform.stack()?["status"]["conditions"].to_string();
        ensure!(conditions.contains(words), "{conditions}");
        Ok(())
    })
}

/// When an old speaker goes, the next one announces the layer-2 address.
fn remove_old_speakers(platform: &Platform<'_>, router: &Router<'_, Frr>, old: &mut OldSpeakers) -> Result<()> {
    while let Some((node, speaker)) = old.pop_first() {
        drop(speaker);
        let released = Instant::now();
        old.values().next().map_or(Ok(()), |next| next.announce(ON_LINK))?;
        until(&format!("the speaker on {node} to take its session"), router::TIMEOUT, || {
            let speaker = platform.lab.get_json(&["speaker", "-n", NAMESPACE, node])?;
            let session = &speaker["status"]["bgp"]["sessions"][0];
            ensure!(session["state"] == "Established", "{session}");
            Ok(())
        })?;
        router.wait_route(&ROUTED.to_string(), &NODES)?;
        platform.lab.log(format_args!("{node} is a next hop again after {:.1} s", released.elapsed().as_secs_f64()));
    }
    platform.wait_reason((APPS, "web"), ANNOUNCED, "Announced").map(drop)
}

/// The way back: the old speaker returns, and then an affinity keeps lbstack's off the node.
fn give_node_a_back(platform: &Platform<'_>, router: &Router<'_, Frr>, mut stack: Value) -> Result<()> {
    let returned = OldSpeaker::start(platform.lab, "a", ROUTED)?;
    let term = json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "NotIn", "values": ["a"]}]});
    stack["speakers"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] =
        json!({"nodeSelectorTerms": [term]});
    helm::upgrade(platform.lab, &json!({"stack": stack}), helm::WAIT)?;
    until("the old speaker to have its session", router::TIMEOUT, || {
        returned.has_session()?.then_some(()).context("it has none")
    })?;
    router.wait_route(&ROUTED.to_string(), &NODES)
}
