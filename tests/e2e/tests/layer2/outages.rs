//! An API server outage, combined with packet loss between the nodes.

use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::faults::GOSSIP_PORT;
use e2e::faults::firewall::{Direction, Firewall};
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::observers::api_metrics::{ApiMetrics, Sample};
use e2e::observers::probe::report::Outage;
use e2e::platform::served::{self, Served};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE};
use e2e::wait::until;
use jiff::Timestamp;
use nix::sys::signal::Signal;

use crate::layer2::membership::wait_takeover;
use crate::layer2::speakers::ensure_no_reply_gap;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::speakers_answer_through_an_api_server_outage_and_ignore_not_ready_nodes_afterwards", without_api),
    ("long::restarted_speaker_takes_its_addresses_back_in_an_outage_without_a_profile", |lab| {
        crate::installed_unprotected(lab).and_then(|_| without_api(lab))
    }),
];

/// Duration of each period of packet loss. Shorter than a speaker's hold-down.
const LOSSY: Duration = Duration::from_secs(7);
/// Time for the cluster to mark all nodes NotReady after the outage.
const MARKING: Duration = Duration::from_secs(12);
/// How long Kubernetes' own components may take to refill their caches after a long outage. Their informers back off
/// for up to a minute before they watch again, and for another minute before they list.
const RECOVERY: Duration = Duration::from_secs(120);
/// The watches from which Kubernetes decides whether a node is Ready and which pods get connections, by resource and
/// scope. Narrower watches of EndpointSlices are lbstack's own, and a restarted speaker may need fewer of them.
const WATCHED: [(&str, Option<&str>); 5] =
    [("nodes", None), ("leases", None), ("pods", None), ("services", None), ("endpointslices", Some("cluster"))];
/// Percentage of gossip datagrams that are dropped.
const LOSS_PERCENT: u8 = 20;
/// How many times the owner's node is marked NotReady.
const FLAPS: u32 = 2;

/// Checks three things in one outage: speakers keep answering, a killed speaker fails over, and it restarts from its
/// state file.
fn without_api(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::dual_stack(&platform)?;
    let owner = served.wait_owner()?;
    let speaker = lab.pod_processes(NAMESPACE, &platform.speaker_pod(&owner)?, "lbstack")?;
    let (probe, _solicitor) = (served.probe()?, served.solicit()?);
    let watches = open_watches(lab)?;
    ensure!(!watches.contains(&0.0), "the API server reports {watches:?} watches of {WATCHED:?}");
    let unknown = status::unknown("the API server is down, or Kubernetes acts on stale caches");
    lab.control_plane().api_server().stop()?;
    let killed = served.mark()?;
    speaker.iter().try_for_each(|process| process.signal(Signal::SIGKILL))?;
    let successor = wait_takeover(&platform, &served, &[&owner], killed)?;
    let (since, losses) = (served.mark()?, lossy(lab)?);
    sleep(LOSSY);
    served
        .ensure_only_claimant(&successor, since)
        .with_context(|| format!("while {LOSS_PERCENT} % of all datagrams got lost"))?;
    ensure_no_reply_gap(lab, &served, since)?;
    drop(losses);
    let owner = served.wait_return(&owner, &successor)?.to_owned();
    let returned = Timestamp::now();
    lab.log(format_args!("a speaker that was killed and started without API is back after {}", returned - killed));
    lab.control_plane().api_server().start_again(lab.site())?;
    let (back, losses) = (Timestamp::now(), lossy(lab)?);
    sleep(MARKING);
    drop(losses);
    wait_kubernetes(lab, watches)?;
    served.answers()?;
    let (recovered, lost) = (Timestamp::now(), nodes_with_ready_transition(lab, back)?);
    lab.log(format_args!("Kubernetes has recovered after {}; briefly NotReady: {lost:?}", recovered - back));
    drop(unknown);
    let losses = lossy(lab)?;
    flap_ready_condition(lab, &owner)?;
    drop(losses);
    served.wait_owner_is(&owner, DEFAULT_TIMEOUT)?;
    platform.wait_speakers()?;
    let report = probe.stop()?;
    lab.log(format_args!("without API for a while: {report}"));
    // A request can fail between the kill and the failover.
    let moving = |outage: &Outage| killed <= outage.from && outage.from <= returned;
    // If heartbeats arrive late, the cluster marks nodes NotReady, and kube-proxy rejects connections to their pods.
    let refused = |outage: &Outage| lost.iter().any(|node| *node != owner) && (back..=recovered).contains(&outage.from);
    let excused = |outage: &Outage| moving(outage) || refused(outage);
    ensure!(report.outages().iter().all(excused), "outages outside {killed} to {returned}: {:?}", report.outages());
    served.ensure_only_claimant(&owner, returned)?;
    ensure_no_reply_gap(lab, &served, returned)?;
    served.ensure_addresses_unchanged()
}

/// Waits until as many watches are open as `before` the outage, and then until the nodes and the served pods are Ready.
fn wait_kubernetes(lab: &Lab, before: [f64; WATCHED.len()]) -> Result<()> {
    until(&format!("{before:?} watches of {WATCHED:?}"), RECOVERY, || {
        let now = open_watches(lab)?;
        ensure!(now.iter().zip(&before).all(|(now, before)| now >= before), "{now:?} are open");
        Ok(())
    })?;
    lab.all_nodes().iter().try_for_each(|node| lab.wait_node(node.name(), true, DEFAULT_TIMEOUT))?;
    lab.kubectl(&["wait", "-n", served::NAMESPACE, "pods", "--selector=app=web", "--for=condition=Ready"]).map(drop)
}

/// Counts the open watches for each entry of [`WATCHED`]. An informer keeps one open only while its cache is current.
fn open_watches(lab: &Lab) -> Result<[f64; WATCHED.len()]> {
    let metrics = ApiMetrics::read(lab)?;
    let watches = Vec::from_iter(metrics.samples().filter(Sample::counts_watches));
    Ok(WATCHED.map(|(resource, scope)| {
        let of_resource = watches.iter().filter(|it| it.label("resource") == resource);
        of_resource.filter(|it| scope.is_none_or(|scope| it.label("scope") == scope)).map(|it| it.value).sum()
    }))
}

/// Drops one in five gossip datagrams on every node until the returned guards are dropped.
fn lossy(lab: &Lab) -> Result<Vec<Firewall>> {
    let nodes = lab.all_nodes();
    nodes
        .iter()
        .map(|node| Firewall::lose_datagrams(&node.netns()?, (Direction::In, GOSSIP_PORT), LOSS_PERCENT))
        .collect()
}

/// Marks a node NotReady and waits for its kubelet to correct that, [`FLAPS`] times.
fn flap_ready_condition(lab: &Lab, node: &str) -> Result<()> {
    const NOT_READY: &str = r#"{"status":{"conditions":[{"type":"Ready","status":"False","reason":"Test"}]}}"#;
    for _ in 0..FLAPS {
        lab.kubectl(&["patch", "node", node, "--subresource=status", "--patch", NOT_READY])?;
        lab.wait_node(node, true, DEFAULT_TIMEOUT)?;
    }
    Ok(())
}

/// Returns the nodes whose `Ready` condition has changed since `since`.
fn nodes_with_ready_transition(lab: &Lab, since: Timestamp) -> Result<Vec<String>> {
    let nodes = lab.get_json(&["nodes"])?;
    let mut lost = Vec::new();
    for node in nodes["items"].as_array().context("no nodes")? {
        let conditions = node["status"]["conditions"].as_array().context("no conditions")?;
        let ready = conditions.iter().find(|condition| condition["type"] == "Ready").context("no Ready")?;
        let changed: Timestamp = ready["lastTransitionTime"].as_str().context("no time")?.parse()?;
        // The timestamp has a resolution of one second.
        if changed.as_second() >= since.as_second() {
            lost.extend(node["metadata"]["name"].as_str().map(str::to_owned));
        }
    }
    Ok(lost)
}
