//! Service fields that only concern kube-proxy: lbstack allocates and announces the address, and ignores the fields.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::served::{self, Served};
use e2e::platform::{DEFAULT_TIMEOUT, workload};
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[(
    "long::service_with_manual_endpoints_and_no_node_port_serves_only_allowed_sources @flannel @cilium @shared",
    manual_endpoints_and_source_ranges,
)];

const NAMESPACE: &str = "unusual";

fn manual_endpoints_and_source_ranges(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let _pods = Served::dual_stack(&platform)?;
    let pods = lab.get_json(&["pods", "-n", served::NAMESPACE, "-l", "app=web"])?;
    let pod = pods["items"][0]["status"]["podIP"].as_str().context("a pod's address")?;
    lab.apply(&workload::manifest(&[workload::namespace(NAMESPACE), service("192.168.33.0/24"), slice(pod)]))?;
    let address = platform.wait_address(NAMESPACE, "web", DEFAULT_TIMEOUT)?;
    let url = format!("http://{address}/");
    until(&format!("a page from {url}"), DEFAULT_TIMEOUT, || lab.client().pod_behind(&url))?;
    let spec = lab.get_json(&["service", "-n", NAMESPACE, "web"])?["spec"].take();
    ensure!(spec["ports"][0]["nodePort"].is_null(), "it has a node port: {spec}");

    lab.apply(&service("203.0.113.0/24").to_string())?;
    let short_request = ["--silent", "--fail", "--noproxy", "*", "--max-time", "1", &url];
    until("requests from a disallowed source to fail", DEFAULT_TIMEOUT, || {
        ensure!(lab.client().run("curl", &short_request).is_err(), "the request succeeded");
        Ok(())
    })?;
    platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
    Ok(())
}

fn service(sources: &str) -> Value {
    let mut service = workload::service(NAMESPACE, "web");
    service["spec"] = json!({
        "type": "LoadBalancer",
        "ports": [{"port": 80, "targetPort": 9898}],
        "allocateLoadBalancerNodePorts": false,
        "loadBalancerSourceRanges": [sources],
    });
    service
}

/// A manually managed endpoint without a node name.
fn slice(address: &str) -> Value {
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": "web", "namespace": NAMESPACE, "labels": {"kubernetes.io/service-name": "web"}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": true}}],
        "ports": [{"port": 9898, "protocol": "TCP"}],
    })
}
