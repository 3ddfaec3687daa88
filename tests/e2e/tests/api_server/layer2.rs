//! The API server's address on the nodes' segment.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::cluster::control_plane::on_nodes::LAYER2_ADDRESS as ADDRESS;
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router;
use e2e::platform::api_server::layer2_spec;
use e2e::platform::installed::installed;
use e2e::platform::service::ALLOCATED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, TOLERATED_OUTAGE, workload};
use e2e::wait::until;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::kubectl_works_after_a_power_cut_of_the_owner @cilium", power_cut),
    ("kubectl_works_after_the_owners_server_is_killed @flannel", killed_server),
    ("long::address_stays_while_all_servers_are_down", all_servers_down),
    ("long::extra_port_of_the_example_reaches_the_owner @shared", extra_port),
    ("long::status_reports_an_address_missing_from_the_certificate @shared", missing_from_certificate),
    ("long::tainted_servers_of_k3s_and_rke2_announce_the_address @shared", tainted_servers),
    ("long::warning_stays_while_a_node_has_lost_its_server", lost_redundancy),
    ("long::requests_for_the_address_and_a_nodes_address_get_advice_that_can_be_followed @shared", advice),
];

/// Longer than a speaker needs to notice that its node's API server is down.
pub(crate) const NOTICED: Duration = Duration::from_secs(10);

/// Applies the spec and checks that kubectl works through the address. Returns the address's owner.
fn serve(platform: &Platform<'_>, spec: &Value) -> Result<String> {
    platform.replace_spec_and_wait(spec)?;
    platform.wait_kubectl_through(&platform.lab.client(), ADDRESS)?;
    platform.wait_owner(&ADDRESS.to_string(), DEFAULT_TIMEOUT)
}

fn power_cut(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let owner = serve(&platform, &layer2_spec(ADDRESS))?;
    lab.node(&owner)?.power_off()?;
    platform.wait_other_owner(&ADDRESS.to_string(), &owner)?;
    platform.kubectl_through(&lab.client(), ADDRESS)?;
    lab.repair()?;
    platform.kubectl_through(&lab.client(), ADDRESS)
}

/// The taints evict the speakers, which return only with `spec.apiServer`.
fn tainted_servers(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    platform.restore()?;
    let taint = |taints: [&str; 2]| lab.kubectl(&[&["taint", "nodes", "a", "b", "c"], &taints[..]].concat());
    taint(["CriticalAddonsOnly=true:NoExecute", "node-role.kubernetes.io/etcd:NoExecute"])?;
    let evicted = until("the servers to run no speaker", DEFAULT_TIMEOUT, || {
        let pods = lab.get_json(&["pods", "-n", NAMESPACE, "-l", "lbstack.dev/component=speaker"])?["items"].take();
        ensure!(pods[0]["spec"]["nodeName"] == "d" && pods[1].is_null(), "some still do");
        Ok(())
    });
    let served = evicted.and_then(|()| serve(&platform, &layer2_spec(ADDRESS)));
    taint(["CriticalAddonsOnly-", "node-role.kubernetes.io/etcd-"])?;
    served?;
    platform.wait_operators()
}

fn killed_server(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let owner = serve(&platform, &layer2_spec(ADDRESS))?;
    platform.without_operator(|| {
        lab.node(&owner)?.kill_api_server()?;
        platform.wait_other_owner(&ADDRESS.to_string(), &owner)?;
        platform.kubectl_through(&lab.client(), ADDRESS)?;
        until("the former owner to report why it withdrew", DEFAULT_TIMEOUT, || {
            let status = lab.get_json(&["speaker", "-n", NAMESPACE, &owner])?["status"].take();
            let has_reason = |list: &str| {
                let mut entries = status[list].as_array().into_iter().flatten();
                entries.any(|entry| entry["reason"] == "APIServerNotReady")
            };
            ensure!(has_reason("withheldReasons") && has_reason("warnings"), "its status is {status}");
            Ok(())
        })
    })?;
    lab.repair()?;
    platform.kubectl_through(&lab.client(), ADDRESS)
}

fn all_servers_down(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let address = ADDRESS.to_string();
    serve(&platform, &layer2_spec(ADDRESS))?;
    let unknown = status::unknown("the API server is down");
    lab.control_plane().api_server().stop()?;
    lab.api_server_nodes().iter().try_for_each(|node| node.kill_api_server())?;
    // The address may move while the checks fail one after another.
    let killed = Instant::now();
    let mut owner = platform.wait_owner(&address, TOLERATED_OUTAGE)?;
    while killed.elapsed() < NOTICED {
        owner = platform.wait_owner(&address, TOLERATED_OUTAGE)?;
    }

    let nodes = lab.api_server_nodes();
    let first_back = nodes.iter().find(|node| node.name() != owner).context("the lab has one node")?;
    first_back.start_api_server()?;
    platform.wait_kubectl_through(&lab.client(), ADDRESS)?;
    let now = platform.wait_owner(&address, DEFAULT_TIMEOUT)?;
    ensure!(now == first_back.name(), "{now} answers, but only {} has an API server", first_back.name());
    lab.control_plane().api_server().start_again(lab.site())?;
    // Until then, kube-proxy sends connections to servers that refuse them.
    lab.restore_api_servers()?;
    drop(unknown);
    lab.repair()
}

fn extra_port(lab: &Lab) -> Result<()> {
    const PORT: u16 = 9345;
    let platform = installed(lab)?;
    let example: Value = serde_yaml::from_str(&router::example("api-server.yaml")?)?;
    let owner = lab.node(&serve(&platform, &example["spec"])?)?;
    let local = SocketAddr::from((owner.host().ipv4(), PORT));
    let listener = owner.netns()?.within(move || Ok(TcpListener::bind(local)?))?;
    listener.set_nonblocking(true)?;
    let connect = || Ok(TcpStream::connect_timeout(&(ADDRESS, PORT).into(), TOLERATED_OUTAGE)?);
    let stream = lab.client().netns().within(connect)?;
    let (_, source) = until("the owner to accept the connection", DEFAULT_TIMEOUT, || Ok(listener.accept()?))?;
    ensure!(source == stream.local_addr()?, "the connection comes from {source}, not from the client");
    let warnings = platform.service_warnings(NAMESPACE, "lbstack-api-server")?;
    ensure!(warnings.is_empty(), "the example's Service has the warnings {warnings:?}");
    platform.ensure_not_degraded()
}

fn missing_from_certificate(lab: &Lab) -> Result<()> {
    const UNCERTIFIED: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 241);
    let platform = installed(lab)?;
    platform.replace_spec(&layer2_spec(UNCERTIFIED))?;
    platform.wait_degraded(&["AddressNotInCertificate", &UNCERTIFIED.to_string(), "tls-san"])?;
    until("kubectl to refuse the certificate", DEFAULT_TIMEOUT, || {
        let error = platform.kubectl_through(&lab.client(), UNCERTIFIED).err().context("kubectl works")?;
        ensure!(format!("{error:#}").contains("x509: certificate is valid for"), "{error:#}");
        Ok(())
    })?;

    lab.observers().declare(|declared| declared.changes_everywhere = true);
    platform.replace_spec_approved(&layer2_spec(ADDRESS))?;
    serve(&platform, &layer2_spec(ADDRESS))?;
    platform.wait_not_degraded()
}

fn lost_redundancy(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    let owner = serve(&platform, &layer2_spec(ADDRESS))?;
    lab.node(&owner)?.kill_api_server()?;
    let warning = format!("APIServerNotReady on node {owner}");
    // The speaker says this only after Kubernetes has dropped the server from its endpoints.
    platform.wait_degraded(&[&warning, "cannot take over the address"])?;
    platform.shows(&["status"], &[&warning])?;
    platform.shows(&["why", &ADDRESS.to_string()], &["is announced, with warnings", &warning])?;
    lab.repair()?;
    platform.wait_not_degraded()
}

fn advice(lab: &Lab) -> Result<()> {
    let platform = installed(lab)?;
    serve(&platform, &layer2_spec(ADDRESS))?;
    let mut ingress = workload::service("default", "ingress");
    ingress["metadata"]["annotations"] = json!({"lbstack.dev/allow-shared-ip": "shared"});
    ingress["spec"]["loadBalancerIP"] = json!(ADDRESS);
    lab.apply(&ingress.to_string())?;
    let (_, message) = platform.wait_reason(("default", "ingress"), ALLOCATED, "AddressReserved")?;
    ensure!(message.contains("spec.apiServer is not shared"), "{message}");
    platform.delete_service("default", "ingress")?;

    platform.replace_spec(&layer2_spec(lab.node("a")?.host().ipv4()))?;
    let (_, message) = platform.wait_stalled("InvalidValue", DEFAULT_TIMEOUT)?;
    ensure!(message.contains("spec.apiServer.addresses[0]") && message.contains("of node a"), "{message}");
    platform.kubectl_through(&lab.client(), ADDRESS)?;
    platform.replace_spec_and_wait(&layer2_spec(ADDRESS)).map(drop)
}
