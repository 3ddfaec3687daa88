//! A real Prometheus with the shipped rules, on shortened times.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::NAMESPACE;
use e2e::system::process::Process;
use e2e::system::{command, site};
use k8s_openapi::api::core::v1::Secret;
use serde_json::{Value, json};

use crate::bgp::cluster::items;
use crate::install::release::shipped;

/// The seconds that stand for one minute of the rules.
const MINUTE: u32 = 10;

pub(super) struct Prometheus<'lab> {
    lab: &'lab Lab,
    address: String,
    _process: Process,
}

impl<'lab> Prometheus<'lab> {
    /// Scrapes as the shipped PodMonitors say.
    pub(super) fn with_pod_monitors(lab: &'lab Lab) -> Result<Self> {
        Self::from_pod_monitors(lab, &shipped("kustomize/monitoring/pod-monitors/pod-monitors.yaml")?)
    }

    /// Translates PodMonitors as the Prometheus Operator would.
    pub(super) fn from_pod_monitors(lab: &'lab Lab, manifest: &str) -> Result<Self> {
        let text = manifest.replace("sourceLabels", "source_labels").replace("targetLabel", "target_label");
        let mut jobs = Vec::new();
        for document in text.split("\n---\n") {
            let spec = serde_yaml::from_str::<Value>(document)?["spec"].take();
            let component = spec["selector"]["matchLabels"]["lbstack.dev/component"].as_str().context("no selector")?;
            let endpoint = &spec["podMetricsEndpoints"][0];
            let mut rules = vec![keep("pod_label_lbstack_dev_component", component), copy("pod_name", "pod")];
            rules.extend(endpoint["port"].as_str().map(|port| keep("pod_container_port_name", port)));
            rules.extend(items(&endpoint["relabelings"]).cloned());
            let mut job = job(lab, component, "pod", &rules);
            job["honor_labels"] = json!(endpoint["honorLabels"] == true);
            if let Some(tls) = endpoint.get("tlsConfig") {
                job["scheme"] = endpoint["scheme"].clone();
                job["tls_config"] = json!({
                    "server_name": tls["serverName"],
                    "ca_file": secret_file(lab, &tls["ca"]["secret"])?,
                    "cert_file": secret_file(lab, &tls["cert"]["secret"])?,
                    "key_file": secret_file(lab, &tls["keySecret"])?,
                });
            }
            jobs.push(job);
        }
        Self::start(lab, 9090, &jobs)
    }

    /// Scrapes the operator by its annotations, and the speakers through their Service. As in common configurations,
    /// the operator's series get its own node as a label, and the speakers' series get that Service.
    pub(super) fn without_pod_monitors(lab: &'lab Lab) -> Result<Self> {
        let sources = ["__meta_kubernetes_pod_ip", "__meta_kubernetes_pod_annotation_prometheus_io_port"];
        let address = json!({"source_labels": sources, "separator": ":", "target_label": "__address__"});
        let pods = [keep("pod_annotation_prometheus_io_scrape", "true"), address, copy("pod_node_name", "node")];
        let endpoints = [
            keep("service_name", "lbstack-speakers"),
            keep("endpoint_port_name", "metrics"),
            copy("service_name", "service"),
        ];
        Self::start(lab, 9091, &[job(lab, "operator", "pod", &pods), job(lab, "speaker", "endpoints", &endpoints)])
    }

    fn start(lab: &'lab Lab, port: u16, jobs: &[Value]) -> Result<Self> {
        let (name, address) = (format!("prometheus-{port}"), format!("127.0.0.1:{port}"));
        let directory = lab.site().directory.join(&name);
        std::fs::create_dir_all(&directory)?;
        let rules: Value = serde_yaml::from_str(&shortened(&shipped("kustomize/monitoring/alerts/alerts.yaml")?))?;
        site::write(&directory.join("rules.yaml"), rules["spec"].to_string())?;
        let global = json!({"scrape_interval": "2s", "evaluation_interval": "2s"});
        let configuration = json!({"global": global, "rule_files": ["rules.yaml"], "scrape_configs": jobs});
        site::write(&directory.join("prometheus.yml"), configuration.to_string())?;
        let mut command = lab.command("prometheus");
        let process = lab.spawn(&name, command.current_dir(directory).args(["--web.listen-address", &address]))?;
        Ok(Self { lab, address, _process: process })
    }

    /// The value of each series, under the values of these of its labels, joined by spaces.
    pub(super) fn query(&self, query: &str, labels: &[&str]) -> Result<BTreeMap<String, String>> {
        let (url, query) = (format!("http://{}/api/v1/query", self.address), format!("query={query}"));
        let arguments = ["-sS", "--noproxy", "*", "--max-time", "20", "--data-urlencode", &query, &url];
        let answer: Value = serde_json::from_str(&command::output(self.lab.command("curl").args(arguments))?)?;
        ensure!(answer["status"] == "success", "{query} gave {answer}");
        let entry = |series: &Value| {
            let key = Vec::from_iter(labels.iter().filter_map(|label| series["metric"][label].as_str())).join(" ");
            (key, series["value"][1].as_str().unwrap_or_default().to_owned())
        };
        Ok(items(&answer["data"]["result"]).map(entry).collect())
    }
}

fn job(lab: &Lab, name: &str, role: &str, rules: &[Value]) -> Value {
    let kubeconfig = lab.site().admin_kubeconfig();
    let discovery = json!({"role": role, "kubeconfig_file": kubeconfig, "namespaces": {"names": [NAMESPACE]}});
    json!({"job_name": name, "kubernetes_sd_configs": [discovery], "relabel_configs": rules})
}

/// Writes the selected key of a Secret to a file.
fn secret_file(lab: &Lab, selector: &Value) -> Result<PathBuf> {
    let (name, key) = selector["name"].as_str().zip(selector["key"].as_str()).context("no Secret or key")?;
    let secret: Secret = serde_json::from_value(lab.get_json(&["secret", "-n", NAMESPACE, name])?)?;
    let value = secret.data.unwrap_or_default().remove(key).with_context(|| format!("{name} has no {key}"))?;
    let file = lab.site().directory.join(format!("{name}-{key}"));
    site::write(&file, value.0)?;
    Ok(file)
}

fn keep(source: &str, value: &str) -> Value {
    json!({"action": "keep", "source_labels": [format!("__meta_kubernetes_{source}")], "regex": value})
}

fn copy(source: &str, target: &str) -> Value {
    json!({"source_labels": [format!("__meta_kubernetes_{source}")], "target_label": target})
}

/// Shortens each duration in minutes or seconds.
fn shortened(rules: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric();
    let shorten = |part: &str| {
        let (word, separator) = part.split_at(part.find(is_separator).unwrap_or(part.len()));
        let number = |unit| word.strip_suffix(unit)?.parse::<u32>().ok();
        let seconds = number('m').map(|minutes| minutes * 60).or_else(|| number('s'));
        seconds.map_or_else(|| part.to_owned(), |seconds| format!("{}s{separator}", (seconds * MINUTE).div_ceil(60)))
    };
    rules.split_inclusive(is_separator).map(shorten).collect()
}
