//! A healthy cluster causes no Warning event and no warning in the logs.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::PathBuf;

use anyhow::{Result, ensure};
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::network::router::{self, Frr, Router};
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, STACK, rolling, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::bgp::cluster::{NODE_ADDRESSES, bfd_profile, frr, items, peer};

const TESTS: &[(&str, Test)] = &[
    ("long::install_application_and_rollouts_warn_of_nothing_on_layer_2", layer2),
    ("long::install_application_and_rollouts_warn_of_nothing_with_bgp_and_node_rules", bgp),
];

pub(crate) const SUITE: Suite = Suite {
    name: "quiet",
    areas: &[("healthy", TESTS)],
    lab: || LabOptions { tool_sets: router::TOOLS, ..LabOptions::default().with_default_timing() },
};

fn layer2(lab: &Lab) -> Result<()> {
    let mut logs = install_and_roll_out(&Platform::new(lab)?, STACK)?;
    // A real fault must show in the same logs. kube's own text for a denied request has debug format.
    lab.kubectl(&["delete", "rolebinding", "-n", NAMESPACE, "lbstack-operator"])?;
    until("a warning about the denied lease", DEFAULT_TIMEOUT, || {
        logs.read(lab)?;
        ensure!(logs.lines(is_warning).contains("forbidden"), "the warnings are {}", logs.lines(is_warning));
        Ok(())
    })?;
    logs.ensure_no_debug_format()
}

fn bgp(lab: &Lab) -> Result<()> {
    let _router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, "neighbor nodes bfd"))?;
    let platform = Platform::new(lab)?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    platform.permit_node_rules(true)?;
    let mut stack: Value = serde_yaml::from_str(STACK)?;
    stack["spec"] = json!({
        "nodeRules": true,
        "pools": [{"name": "routed", "addresses": ["192.168.32.0/24"]}],
        "bgpPeers": [peer("router", 2, json!({"bfdProfile": "bfd"}))],
        "bfdProfiles": [bfd_profile()],
        "bgpAdvertisements": [{"name": "all"}],
    });
    install_and_roll_out(&platform, &serde_yaml::to_string(&stack)?)?;
    platform.wait_node_rules(true)
}

fn install_and_roll_out(platform: &Platform<'_>, stack: &str) -> Result<Logs> {
    let lab = platform.lab;
    // One application is older than lbstack.
    let early =
        [workload::namespace("early"), workload::deployment("early", "web", 1), workload::service("early", "web")];
    lab.apply(&workload::manifest(&early))?;
    platform.install(stack)?;
    platform.wait_reason(("early", "web"), ANNOUNCED, "Announced")?;
    start_slow_application(platform)?;

    let mut logs = Logs::default();
    logs.read(lab)?;
    let old = logs.0.len();
    let of_install = warning_events(lab, &Value::Null)?;
    let old_pods = lab.get_json(&["pods", "-n", NAMESPACE])?;
    platform.roll_out_speakers()?;
    lab.kubectl(&["rollout", "restart", "-n", NAMESPACE, "deployment/lbstack-operator"])?;
    lab.kubectl(&["rollout", "status", "-n", NAMESPACE, "deployment/lbstack-operator", "--timeout=60s"])?;
    lab.settle()?;
    platform.wait_settled(DEFAULT_TIMEOUT)?;
    logs.read(lab)?;
    ensure!(old > lab.all_nodes().len() && logs.0.len() == 2 * old, "{old} logs became {:#?}", logs.0.keys());

    let warnings = logs.lines(is_warning) + &of_install + &warning_events(lab, &old_pods)?;
    ensure!(warnings.is_empty(), "a healthy cluster warned:\n{warnings}");
    logs.ensure_no_debug_format()?;
    Ok(logs)
}

/// Starts a `Local` Service whose pods need longer than the 15 s for which the operator holds back an install's warnings.
fn start_slow_application(platform: &Platform<'_>) -> Result<()> {
    let mut pods = workload::daemon_set(rolling::NAMESPACE, "web");
    pods["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]["initialDelaySeconds"] = json!(20);
    platform.serve_locally(pods)?;
    for reason in ["NoEndpoints", "Announced"] {
        platform.wait_reason((rolling::NAMESPACE, "web"), ANNOUNCED, reason)?;
    }
    Ok(())
}

/// What a failed liveness probe says if the process replied or hung, and so had not exited: first for the operator's
/// HTTP probe, then for a speaker's command.
const SIGNS_OF_A_RUNNING_PROCESS: [&str; 6] =
    ["statuscode", "deadline exceeded", "Client.Timeout", "not live", "timed out", "temporarily unavailable"];

/// The operator's Warning events, and anyone's about lbstack's own objects.
///
/// Two races in Kubernetes can hit any pod, and do not count. The kubelet may ask for a volume before the node authorizer
/// knows the pod, and may probe one of the `deleted` pods before it notices that the container has exited.
fn warning_events(lab: &Lab, deleted: &Value) -> Result<String> {
    let events = lab.get_json(&["events", "-A", "--field-selector=type=Warning"])?;
    let is_ours =
        |it: &&Value| it["metadata"]["namespace"] == NAMESPACE || it["reportingComponent"] == "lbstack-operator";
    let is_race = |event: &Value| {
        let message = event["message"].as_str().unwrap_or_default();
        let is_deleted = items(&deleted["items"]).any(|pod| pod["metadata"]["uid"] == event["involvedObject"]["uid"]);
        let was_running = SIGNS_OF_A_RUNNING_PROCESS.iter().any(|sign| message.contains(sign));
        let is_probe =
            message.starts_with("Readiness probe") || (message.starts_with("Liveness probe") && !was_running);
        (event["reason"] == "FailedMount" && message.contains("failed to sync")) || (is_deleted && is_probe)
    };
    let line = |it: &Value| format!("{} {}: {}\n", it["involvedObject"]["name"], it["reason"], it["message"]);
    Ok(items(&events["items"]).filter(is_ours).filter(|it| !is_race(it)).map(line).collect())
}

fn is_warning(line: &str) -> bool {
    !line.contains(r#""level":"INFO""#)
}

/// Finds `None`, `Name(…)` and `Name { … }`.
fn has_debug_format(line: &str) -> bool {
    let ends_with_name = |text: &str| {
        text.rsplit(|c: char| !c.is_alphanumeric()).next().is_some_and(|word| word.starts_with(char::is_uppercase))
    };
    let mut openings = line.match_indices("(").chain(line.match_indices(" { "));
    line.contains(r#":"None""#) || openings.any(|(at, _)| ends_with_name(&line[..at]))
}

/// The logs of lbstack's pods. The files stay open, because the kubelet deletes a log together with its pod.
#[derive(Default)]
struct Logs(BTreeMap<PathBuf, (File, String)>);

impl Logs {
    /// Finds new containers, and reads the new lines of all.
    fn read(&mut self, lab: &Lab) -> Result<()> {
        let entries = |directory: PathBuf| fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path());
        let pods = lab.all_nodes().into_iter().flat_map(|node| entries(node.pod_logs()));
        let ours = pods.filter(|pod| pod.to_string_lossy().contains(&format!("/{NAMESPACE}_")));
        for path in ours.flat_map(entries).flat_map(entries) {
            if let Ok(file) = File::open(&path) {
                self.0.entry(path).or_insert((file, String::new()));
            }
        }
        self.0.values_mut().try_for_each(|(file, text)| Ok(file.read_to_string(text).map(drop)?))
    }

    fn lines(&self, is_selected: fn(&str) -> bool) -> String {
        self.0.values().flat_map(|(_, text)| text.split_inclusive('\n')).filter(|line| is_selected(line)).collect()
    }

    fn ensure_no_debug_format(&self) -> Result<()> {
        let lines = self.lines(has_debug_format);
        ensure!(lines.is_empty(), "these lines have debug format:\n{lines}");
        Ok(())
    }
}
