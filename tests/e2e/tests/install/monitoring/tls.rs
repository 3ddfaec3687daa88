//! Metrics over TLS, from the chart's values to a real Prometheus.

use std::fs::{create_dir_all, read_to_string};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::cluster::pki::{Authority, Pair};
use e2e::harness::{Suite, Test};
use e2e::lab::{Lab, LabOptions};
use e2e::platform::served::Served;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, spec};
use e2e::system::command;
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

use super::prometheus::Prometheus;
use crate::bgp::cluster::items;
use crate::install::{cluster, helm, release};

const TESTS: &[(&str, Test)] = &[("long::prometheus_scrapes_and_a_client_without_a_certificate_is_refused", scrapes)];

pub(crate) const SUITE: Suite = Suite {
    name: "install",
    areas: &[("metrics_tls", TESTS)],
    lab: || LabOptions { tool_sets: &["installers", "prometheus"], ..LabOptions::default() },
};

/// The name of the servers' Secret, and the name in their certificate.
const SERVER: &str = "lbstack-metrics";
const CLIENT: &str = "lbstack-metrics-client";

fn scrapes(lab: &Lab) -> Result<()> {
    let platform = cluster::empty(lab)?;
    let values = json!({
        "operator": {"metricsTLSSecret": SERVER},
        "stack": {"pools": [spec::usual_pool()], "speakers": {"metricsTLSSecret": SERVER}},
        "monitoring": {"clientTLSSecret": CLIENT},
    });
    helm::upgrade(lab, &values, helm::WAIT)?;
    ensure!(platform.condition("Ready")?.0 == "True", "the stack is not Ready without the Secret");

    let directory = lab.site().directory.join("metrics-pki");
    create_dir_all(&directory)?;
    let ca = Authority::create(&directory)?;
    apply_secret(lab, SERVER, &ca, &ca.server("server", &[SERVER], &[])?)?;
    apply_secret(lab, CLIENT, &ca, &ca.client("client", "prometheus", "monitoring")?)?;
    let prometheus = Prometheus::from_pod_monitors(lab, &pod_monitors(lab, &values)?)?;
    // A kubelet can take 90 s to update a volume.
    let targets = until("a scrape of every pod", DEFAULT_TIMEOUT + Duration::from_secs(90), || {
        let targets = prometheus.query("lbstack_build_info", &["instance"])?;
        ensure!(targets.len() == lab.all_nodes().len() + 2, "{:?}", prometheus.query("up", &["instance"])?);
        Ok(targets)
    })?;

    let served = Served::dual_stack(&platform)?;
    until("the name of the Service", DEFAULT_TIMEOUT, || {
        let series = format!("lbstack_speaker_announced{{ip=\"{}\", service!=\"\"}}", served.address());
        ensure!(!prometheus.query(&series, &["service"])?.is_empty(), "{series} is missing");
        Ok(())
    })?;

    let ensure_refused = |url: String, expected: &[&str]| -> Result<()> {
        let mut curl = lab.command("curl");
        let output = curl.args(["-fsS", "--insecure", "--noproxy", "*", "--max-time", "20", &url]).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.stdout.is_empty() && expected.iter().any(|it| error.contains(it)), "{url}: {output:?}");
        Ok(())
    };
    for target in targets.keys() {
        // curl notices the refusal in the handshake (35), while it sends (55), or while it receives (56).
        ensure_refused(format!("https://{target}/metrics"), &["(35)", "(55)", "(56)"])?;
        if let Some(operator) = target.strip_suffix(":8443") {
            ensure_refused(format!("http://{operator}:8080/metrics"), &["404"])?;
        }
    }
    for pod in items(&lab.get_json(&["pods", "-n", NAMESPACE])?["items"]) {
        ensure!(pod["status"]["containerStatuses"][0]["restartCount"] == 0, "{} restarted", pod["metadata"]["name"]);
    }
    Ok(())
}

fn apply_secret(lab: &Lab, name: &str, ca: &Authority, pair: &Pair) -> Result<()> {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": NAMESPACE},
        "type": "kubernetes.io/tls",
        "stringData": {
            "ca.crt": read_to_string(ca.certificate())?,
            "tls.crt": read_to_string(&pair.certificate)?,
            "tls.key": read_to_string(&pair.key)?,
        },
    });
    lab.apply(&secret.to_string())
}

/// The lab lacks the PodMonitors' CRD, so the test only renders them.
fn pod_monitors(lab: &Lab, values: &Value) -> Result<String> {
    let mut template = release::tool(lab, "helm");
    template.arg("template").arg(repository().join("charts/lbstack")).arg(format!("--set-json={values}"));
    template.args(["--set=monitoring.podMonitors=true", "--show-only=templates/monitoring.yaml"]);
    command::output(&mut template).context("render the PodMonitors")
}
