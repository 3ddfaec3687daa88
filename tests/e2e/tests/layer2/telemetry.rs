//! Traces, metrics and health endpoints of the operator and the speakers.

use std::net::SocketAddr;

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network;
use e2e::observers::collector::{Collector, Span};
use e2e::platform::served::{self, Served};
use e2e::platform::{
    DEFAULT_TIMEOUT, DIRECTORY, KUSTOMIZATION, KUSTOMIZATION_FILE, NAMESPACE, Platform, spec, workload,
};
use e2e::wait::until;
use serde_json::json;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("metrics_use_metallb_names_and_health_endpoints_respond @shared", metrics_and_health),
    ("reconcile_allocation_and_takeover_each_produce_one_trace", one_trace_each),
];

/// OpenTelemetry's port for OTLP over gRPC.
const OTLP: u16 = 4317;

/// The operator's metric families. They have MetalLB's names with the prefix `lbstack`.
const OPERATOR: &[&str] = &[
    "lbstack_allocator_addresses_total",
    "lbstack_allocator_addresses_in_use_total",
    "lbstack_k8s_client_updates_total",
    "lbstack_k8s_client_update_errors_total",
    "lbstack_k8s_client_config_loaded_bool",
    "lbstack_k8s_client_config_stale_bool",
];

const SPEAKER: &[&str] = &[
    "lbstack_speaker_announced",
    "lbstack_speaker_takeovers_total",
    "lbstack_membership_members",
    "lbstack_membership_heartbeat_gap_seconds_count",
    "lbstack_layer2_requests_received_total",
    "lbstack_layer2_responses_sent_total",
    "lbstack_layer2_gratuitous_sent_total",
    "lbstack_k8s_client_updates_total",
    "lbstack_k8s_client_config_loaded_bool",
    "lbstack_k8s_client_config_stale_bool",
];

fn metrics_and_health(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let served = Served::dual_stack(&platform)?;
    let (owner, address) = (served.wait_owner()?, served.address().to_owned());
    until("the operators' metrics", DEFAULT_TIMEOUT, || operator_metrics(lab))?;
    let url = format!("http://{}:7947/metrics", lab.node(&owner)?.host().ipv4());
    until("the speaker's metrics", DEFAULT_TIMEOUT, || {
        let metrics = lab.client().curl(&url)?;
        ensure_families(&metrics, SPEAKER)?;
        let ip = format!("ip=\"{address}\"");
        ensure!(
            value(&metrics, "lbstack_speaker_announced", &ip) == Some(1.0),
            "{owner} announces {address}:\n{metrics}"
        );
        let members = value(&metrics, "lbstack_membership_members", "liveness=\"Alive\"");
        ensure!(
            members == Some(lab.all_nodes().len() as f64 - 1.0),
            "{owner} must see all other members alive:\n{metrics}"
        );
        for family in ["lbstack_layer2_responses_sent_total", "lbstack_layer2_gratuitous_sent_total"] {
            ensure!(value(&metrics, family, &ip) > Some(0.0), "{family} of {address}:\n{metrics}");
        }
        Ok(())
    })?;
    only_the_node_itself_gets_names(lab, &owner, &address)
}

fn only_the_node_itself_gets_names(lab: &Lab, owner: &str, address: &str) -> Result<()> {
    let node = lab.node(owner)?;
    let name = format!("{}/", served::NAMESPACE);
    for path in ["metrics", "announcements"] {
        let text = lab.client().curl(&format!("http://{}:7947/{path}", node.host().ipv4()))?;
        ensure!(text.contains(address) && !text.contains(&name), "a host of the segment gets this /{path}:\n{text}");
    }
    let table = node.netns()?.run("curl", &["-fsS", "--noproxy", "*", "http://127.0.0.1:7947/announcements"])?;
    ensure!(table.contains(&name), "the node itself gets no names:\n{table}");
    Ok(())
}

/// Checks that both replicas are healthy and that the leader exports the pool metrics.
fn operator_metrics(lab: &Lab) -> Result<()> {
    let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=operator"])?;
    let mut leaders = 0;
    for pod in pods["items"].as_array().into_iter().flatten() {
        let name = pod["metadata"]["name"].as_str().context("a pod's name")?;
        let get = |path: &str| {
            lab.kubectl(&["get", "--raw", &format!("/api/v1/namespaces/{NAMESPACE}/pods/{name}:8080/proxy{path}")])
        };
        get("/healthz")?;
        get("/readyz")?;
        let metrics = get("/metrics")?;
        if value(&metrics, "lbstack_operator_leading", "") != Some(1.0) {
            continue;
        }
        leaders += 1;
        ensure_families(&metrics, OPERATOR)?;
        let in_pool = |family: &str, pool: &str| {
            value(&metrics, family, &format!("pool=\"{pool}\"")).with_context(|| format!("{family}:\n{metrics}"))
        };
        let (total, in_use) = ("lbstack_allocator_addresses_total", "lbstack_allocator_addresses_in_use_total");
        ensure!(in_pool(total, "production")? >= 40.0, "a pool of 40 addresses:\n{metrics}");
        ensure!(in_pool(in_use, served::NAMESPACE)? >= 1.0, "an address is in use:\n{metrics}");
        ensure!(
            value(&metrics, "lbstack_k8s_client_config_loaded_bool", "") == Some(1.0),
            "the configuration is not loaded:\n{metrics}"
        );
        ensure!(
            value(&metrics, "lbstack_k8s_client_config_stale_bool", "") == Some(0.0),
            "the configuration is stale:\n{metrics}"
        );
    }
    ensure!(leaders == 1, "{leaders} operators report that they are the leader");
    Ok(())
}

/// Returns the value of the family's first series that contains `label`.
fn value(metrics: &str, family: &str, label: &str) -> Option<f64> {
    let of_family = |line: &&str| line.strip_prefix(family).is_some_and(|rest| rest.starts_with([' ', '{']));
    let line = metrics.lines().filter(of_family).find(|line| line.contains(label))?;
    line.rsplit(' ').next()?.parse().ok()
}

fn ensure_families(metrics: &str, families: &[&str]) -> Result<()> {
    for family in families {
        ensure!(value(metrics, family, "").is_some(), "{family} is missing in:\n{metrics}");
    }
    Ok(())
}

fn one_trace_each(lab: &Lab) -> Result<()> {
    let platform = crate::installed_by_flux(lab)?;
    let collector = Collector::start(SocketAddr::new(network::api_address().into(), OTLP))?;
    deliver(&platform, "Trace", &format!("{KUSTOMIZATION_FILE}{}", patch(collector.endpoint())))?;
    wait_for_environment(&platform, true)?;
    lab.apply(&workload::manifest(&[
        workload::namespace("traced"),
        workload::deployment("traced", "web", 1),
        workload::service("traced", "web"),
    ]))?;
    let address = platform.wait_address("traced", "web", DEFAULT_TIMEOUT)?;
    let mut another = spec::usual();
    another["pools"]
        .as_array_mut()
        .context("pools")?
        .push(json!({"name": "traced", "addresses": ["192.168.33.240/31"]}));
    platform.replace_spec_and_wait(&another)?;

    let reconcile = wait_for_trace(&collector, "reconcile", &|root, spans| {
        root.service == "lbstack-operator"
            && has_attribute(root, "stack", "lbstack")
            && spans.iter().any(|span| has_attribute(span, "what", "IPAddressPool traced"))
    })?;
    let allocation = wait_for_trace(&collector, "allocate", &|root, spans| {
        has_attribute(root, "service", "traced/web") && spans.iter().any(|span| span.name == "write")
    })?;
    let takeover = wait_for_trace(&collector, "takeover", &|root, _| {
        root.service == "lbstack-speaker" && has_attribute(root, "example", &address)
    })?;
    let took = takeover.first().and_then(|root| root.attributes.get("event_to_first_frame_us")).cloned();
    lab.log(format_args!("a takeover from the watch's event to the first frame: {took:?} us"));
    ensure!(took.is_some(), "a takeover without a frame: {takeover:?}");
    lab.log(format_args!("a reconcile of {} spans, an allocation of {}", reconcile.len(), allocation.len()));
    Ok(())
}

/// Waits until the operator has copied its environment to the DaemonSet and all speakers have restarted. A starting
/// speaker takes over all of its node's addresses at once.
fn wait_for_environment(platform: &Platform<'_>, traced: bool) -> Result<()> {
    until("the operator to copy its environment to the speakers", DEFAULT_TIMEOUT, || {
        let daemonset = platform.lab.get_json(&["daemonset", "-n", NAMESPACE, "lbstack-speaker"])?;
        let environment = &daemonset["spec"]["template"]["spec"]["containers"][0]["env"];
        ensure!(environment.to_string().contains("OTEL_") == traced, "it is {environment}");
        Ok(())
    })?;
    platform.wait_speakers()?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

/// Waits for a trace with a single root of this name and all other spans below it.
fn wait_for_trace(collector: &Collector, name: &str, matches: &dyn Fn(&Span, &[Span]) -> bool) -> Result<Vec<Span>> {
    collector.wait_for(&format!("the trace of a {name}"), DEFAULT_TIMEOUT, |spans| {
        let roots: Vec<_> = spans.iter().filter(|span| span.parent.is_empty()).collect();
        let [root] = roots.as_slice() else { return false };
        let is_attached = |span: &Span| span.parent.is_empty() || spans.iter().any(|parent| parent.id == span.parent);
        let within = |span: &Span| root.start <= span.start && span.service == root.service;
        root.name == name && spans.iter().all(|span| is_attached(span) && within(span)) && matches(root, spans)
    })
}

fn has_attribute(span: &Span, key: &str, value: &str) -> bool {
    span.attributes.get(key).is_some_and(|actual| actual.contains(value))
}

/// A kustomize patch that enables tracing. The operator copies its `OTEL_…` variables to the speakers.
fn patch(endpoint: &str) -> String {
    format!(
        "patches:
  - target: {{kind: Deployment, name: lbstack-operator}}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {{name: OTEL_EXPORTER_OTLP_ENDPOINT, value: \"{endpoint}\"}}
"
    )
}

fn deliver(platform: &Platform<'_>, message: &str, kustomization: &str) -> Result<()> {
    let path = format!("{DIRECTORY}/kustomization.yaml");
    let commit = platform.gitops()?.git().commit(message, &[(&path, Some(kustomization))])?;
    platform.gitops()?.wait_for(&commit, KUSTOMIZATION, DEFAULT_TIMEOUT)?;
    let deployment = ["rollout", "status", "-n", NAMESPACE, "deployment/lbstack-operator", "--timeout=60s"];
    platform.lab.kubectl(&deployment).map(drop)
}
