//! Ordinary inputs from users' reports about other load balancers. Each file in `user_inputs/` states its expected
//! result.

use std::fs;

use anyhow::{Context, Result, ensure};
use crds::names::object::CONFIGURATION;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::service::{ALLOCATED, ANNOUNCED};
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, condition, workload};
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::service_that_predates_the_install_does_not_get_the_gateway", first_install),
    ("long::services_get_the_addresses_that_they_request @shared", requests),
    ("long::pools_accept_common_ways_to_write_a_range @shared", typed_pools),
    ("long::pool_with_only_a_node_address_names_the_node @shared", pools_of_nodes),
    ("long::foreign_condition_without_a_time_blocks_no_service", condition_without_time),
];

/// The namespace of the inputs' Services.
const SHOP: &str = "shop";

fn first_install(lab: &Lab) -> Result<()> {
    let platform = Platform::new(lab)?;
    let input = Input::read("gateway-taken-at-first-install")?;
    input.apply_services(lab)?;
    let is_first = platform.stack().is_err();
    let before = lab.kubectl(&["get", "service", "-n", SHOP, "early", "-o", "jsonpath={.metadata.resourceVersion}"])?;
    platform.install(&input.stack.context("the input has no stack")?)?;
    // .0 is the network's address, and .1 the gateway's.
    has(&platform, "early", "192.168.33.2")?;
    let replay = format!("/api/v1/namespaces/{SHOP}/services?watch=true&timeoutSeconds=1&resourceVersion={before}");
    let history = lab.kubectl(&["get", "--raw", &replay])?;
    ensure!(!is_first || history.contains("WaitingForSpeakers"), "the Service never reported why it waited: {history}");
    Ok(())
}

fn requests(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let moving = ["pinned", "one", "two"].map(|service| format!("{SHOP}/{service}"));
    lab.observers().declare(|declared| declared.changes.extend(moving));
    // While the pool is paused, the Services wait as they do in a new cluster.
    let mut paused = usual_pool();
    paused["paused"] = json!(true);
    platform.replace_spec_and_wait(&json!({"pools": [paused]}))?;
    for name in [
        "named-address-given-to-another",
        "annotation-of-another-product",
        "external-ip-only",
        "misspelt-annotation",
        "own-external-ip-blocks-request",
        "status-left-by-servicelb",
    ] {
        Input::read(name)?.apply_services(lab)?;
    }
    let nodes = ["192.168.33.21", "192.168.33.22", "192.168.33.23"].map(|ip| json!({"ip": ip}));
    patch_status(lab, "pinned", "k3s", &json!({"loadBalancer": {"ingress": nodes}}))?;
    let swap = Input::read("two-services-swap-addresses")?;
    lab.apply(&swap.services.replace(".229", ".OTHER").replace(".228", ".229").replace(".OTHER", ".228"))?;
    platform.restore()?;

    let named =
        [("b-ingress", 200), ("pinned", 225), ("gw", 230), ("ext-only", 231), ("kubevip", 234), ("cilium", 235)];
    for (service, host) in named.into_iter().chain([("one", 228), ("two", 229)]) {
        has(&platform, service, &format!("192.168.33.{host}"))?;
    }
    platform.wait_address(SHOP, "a-app", DEFAULT_TIMEOUT)?;
    let warning = platform.wait_warning(SHOP, "singular", "InvalidRequest")?;
    let names_both =
        warning.contains("metallb.universe.tf/loadBalancerIP ") && warning.ends_with(".tf/loadBalancerIPs");
    ensure!(names_both, "the Warning is {warning:?}");
    ensure!(platform.addresses(SHOP, "singular")?.is_empty(), "the Service with the misspelt key has an address");

    swap.apply_services(lab)?;
    has(&platform, "one", "192.168.33.229")?;
    has(&platform, "two", "192.168.33.228")?;
    Ok(())
}

fn typed_pools(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    for (name, expected) in [
        ("range-short", &["192.168.33.240-192.168.33.250"][..]),
        ("cidr-with-trailing-space", &["192.168.33.240/28"]),
        ("range-with-en-dash", &["192.168.33.240-192.168.33.250"]),
        ("ranges-in-one-string", &["192.168.33.240-192.168.33.245", "192.168.33.248-192.168.33.250"]),
        ("cidr-with-host-bits", &["192.168.33.192/28"]),
    ] {
        Input::read(name)?.apply(&platform)?;
        let map = lab.get_json(&["configmap", "-n", NAMESPACE, CONFIGURATION])?;
        let accepted: Value = serde_json::from_str(map["data"]["configuration.json"].as_str().unwrap_or_default())?;
        let addresses = &accepted["pools"][0]["spec"]["addresses"];
        ensure!(*addresses == json!(expected), "{name} was accepted as {addresses}");
    }
    has(&platform, "hostbits", "192.168.33.200")?;
    until("the pool to state its real range", DEFAULT_TIMEOUT, || {
        let (_, _, message) = condition(&lab.get_json(&["lbpool", "-n", NAMESPACE, "production"])?, "Ready");
        ensure!(message.contains("gives out 192.168.33.200-192.168.33.207"), "the message is {message:?}");
        Ok(())
    })
}

fn pools_of_nodes(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    for (name, service, cause) in [
        ("pool-is-the-nodes-address", "own", "192.168.33.21 is an address of node a"),
        ("second-address-of-a-node", "second", "10.252.252.21 is an address of node a on eth0"),
    ] {
        Input::read(name)?.apply(&platform)?;
        let (status, message) = platform.wait_reason((SHOP, service), ALLOCATED, "NoFreeAddress")?;
        ensure!(status == "False" && message.contains(cause), "{name}: {status}: {message}");
    }
    Ok(())
}

/// The API server does not validate the conditions of a Service. The restart makes the operator list all Services
/// again.
fn condition_without_time(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::manifest(&[workload::namespace(SHOP), workload::service(SHOP, "odd")]))?;
    platform.wait_reason((SHOP, "odd"), ANNOUNCED, "NoEndpoints")?;
    let conditions = json!([{"type": "example.org/Checked", "status": "True", "reason": "Checked", "message": ""}]);
    patch_status(lab, "odd", "checker", &json!({"conditions": conditions}))?;
    platform.restart_operator()?;
    lab.kubectl(&["annotate", "service", "-n", SHOP, "odd", "lbstack.dev/loadBalancerIPs=192.168.33.236"])?;
    lab.apply(&workload::service(SHOP, "next").to_string())?;
    platform.wait_address(SHOP, "next", DEFAULT_TIMEOUT)?;
    has(&platform, "odd", "192.168.33.236")?;
    let odd = lab.get_json(&["service", "-n", SHOP, "odd"])?;
    let mut conditions = odd["status"]["conditions"].as_array().into_iter().flatten();
    let is_kept = conditions.any(|c| c["type"] == "example.org/Checked" && c["lastTransitionTime"].is_null());
    ensure!(is_kept, "the foreign condition has changed: {}", odd["status"]);
    Ok(())
}

/// The documents of one file in `user_inputs/`.
struct Input {
    stack: Option<String>,
    services: String,
}

impl Input {
    fn read(name: &str) -> Result<Self> {
        let path = repository().join(format!("tests/e2e/tests/reconfiguration/user_inputs/{name}.yaml"));
        let text = fs::read_to_string(&path).with_context(|| format!("reading {}", path.display()))?;
        let of_kind = |kind: &'static str| text.split("---\n").filter(move |document| document.contains(kind));
        Ok(Self {
            stack: of_kind("kind: LoadBalancerStack\n").next().map(str::to_owned),
            services: of_kind("kind: Service\n").map(|service| format!("---\n{service}")).collect(),
        })
    }

    /// Applies the stack, waits until its configuration is active, and applies the Services.
    fn apply(&self, platform: &Platform<'_>) -> Result<()> {
        let stack: Value = serde_yaml::from_str(self.stack.as_deref().context("the input has no stack")?)?;
        let before = platform.active_configuration()?.digest;
        platform.replace_spec(&stack["spec"])?;
        until("the stack to be accepted", DEFAULT_TIMEOUT, || {
            ensure!(
                platform.active_configuration()?.digest != before,
                "{:?}",
                platform.condition("ConfigurationValid")?
            );
            Ok(())
        })?;
        self.apply_services(platform.lab)
    }

    fn apply_services(&self, lab: &Lab) -> Result<()> {
        if self.services.is_empty() {
            return Ok(());
        }
        lab.apply(&(workload::manifest(&[workload::namespace(SHOP)]) + &self.services)).map(drop)
    }
}

/// Waits until the status of a Service holds exactly this address.
fn has(platform: &Platform<'_>, service: &str, address: &str) -> Result<()> {
    until(&format!("{SHOP}/{service} to have {address}"), DEFAULT_TIMEOUT, || {
        let addresses = platform.addresses(SHOP, service)?;
        ensure!(
            addresses == [address],
            "it has {addresses:?}: {:?}",
            platform.service_condition(SHOP, service, ALLOCATED)?
        );
        Ok(())
    })
}

fn patch_status(lab: &Lab, service: &str, manager: &str, status: &Value) -> Result<()> {
    let (manager, patch) = (format!("--field-manager={manager}"), json!({"status": status}).to_string());
    lab.kubectl(&["patch", "service", "-n", SHOP, service, "--subresource=status", &manager, "--patch", &patch])
        .map(drop)
}
