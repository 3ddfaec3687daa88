//! `bench data-path`: how fast a node with a speaker forwards, compared with two nodes of the same cluster that have none.
//!
//! Each of the three has a cable to a client of its own, because the lab's switch would hide the difference.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::annotation::REACHABILITY_PROBES;
use e2e::lab::{Lab, LabOptions};
use e2e::network::client::Client;
use e2e::network::netns::Netns;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::system::tools::repository;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::options::{Area, Part};
use crate::report::Report;

mod traffic;

use traffic::{Kind, PORT, Traffic};

pub(crate) const AREA: Area = Area {
    name: "data-path",
    parts: &[Part { name: "packets", what: "the CPU time of packets, with and without lbstack", measure }],
    lab: || LabOptions::with_nodes(5).with_default_timing(),
    tools: &[],
};

const WITH_SPEAKERS: [&str; 3] = ["a", "b", "c"];
/// The node with lbstack, the reference, and a second reference that shows the error.
const COMPARED: [&str; 3] = ["a", "d", "e"];
/// Each of these namespaces has a pod on every node.
const SERVERS: &str = "servers";
const CLIENTS: &str = "clients";
/// The Services' addresses on the clients' cables.
const IPV4: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 10));
const IPV6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfd00, 0x51, 0, 0, 0, 0, 0, 0x10));
/// These Services on the lab's segment keep the probes busy, and have a pod on the node that dies.
const OTHER_SERVICES: usize = 10;
const PORTS_PER_SERVICE: usize = 100;
/// The nodes take this many turns for one sample, so that a change of the machine's speed affects all alike.
const TURNS: usize = 450;
/// The time in which the cluster finishes its reaction to a change.
const PAUSE: Duration = Duration::from_secs(5);

fn measure(platform: &Platform<'_>, rounds: usize, report: &mut Report) -> Result<()> {
    let lab = platform.lab;
    run_pods(lab)?;
    let ends: Vec<Ends> = COMPARED.iter().map(|node| Ends::connect(lab, node)).collect::<Result<_>>()?;
    let mut compare = |name: &str, kind: Kind, vip: Option<IpAddr>| {
        sleep(PAUSE);
        let traffic: Vec<Traffic> = ends.iter().map(|ends| ends.traffic(kind, vip)).collect::<Result<_>>()?;
        (0..rounds).try_for_each(|_| sample(name, &traffic, report)).context(name.to_owned())
    };

    lab.kubectl(&[&["label", "nodes"], &WITH_SPEAKERS[..], &["speaker=true"]].concat())?;
    set_profile(platform, "Recommended")?;
    (0..OTHER_SERVICES).try_for_each(|number| expose(platform, CLIENTS, &other_service(number)))?;
    expose(platform, SERVERS, &measured_service("IPv4"))?;
    compare("pod_to_pod_recommended", Kind::Upload, None)?;

    platform.permit_node_rules(true)?;
    let marking = repository().join("kustomize/components/fast-failover");
    lab.kubectl(&["apply", "--server-side", "-k", &marking.to_string_lossy()])?;
    set_profile(platform, "Production")?;
    platform.wait_relaying(COMPARED[0], &[IPV4])?;
    compare("pod_to_pod", Kind::Upload, None)?;
    compare("upload", Kind::Upload, Some(IPV4))?;
    compare("udp", Kind::Datagrams, Some(IPV4))?;

    lab.node("c")?.power_off()?;
    until("the rules for the dead node's pods", DEFAULT_TIMEOUT, || ensure_avoiding(platform))?;
    compare("node_down", Kind::Connections, Some(IPV4))?;
    ensure_avoiding(platform)?;
    lab.node("c")?.power_on()?;
    platform.wait_not_degraded()?;

    expose(platform, SERVERS, &measured_service("IPv6"))?;
    ensure!(Client::new(ends[0].client.clone()).responders(IPV6)?.len() == 1, "the speaker does not answer NDP");
    compare("upload_ipv6", Kind::Upload, Some(IPV6))?;
    compare("upload_dual_stack", Kind::Upload, Some(IPV4))
}

fn sample(name: &str, traffic: &[Traffic], report: &mut Report) -> Result<()> {
    let mut times = [Duration::ZERO; COMPARED.len()];
    for turn in 0..TURNS {
        for node in (0..COMPARED.len()).cycle().skip(turn).take(COMPARED.len()) {
            times[node] += traffic[node].cpu_time_of_a_turn()?;
        }
    }

    let [ours, reference, second_reference] = times;
    report.sample(format!("{name}_throughput_ratio"), reference.div_duration_f64(ours));
    report.sample("reference_error_percent", 100.0 * (reference.div_duration_f64(second_reference) - 1.0).abs());
    Ok(())
}

/// The hosts whose traffic passes one node.
struct Ends {
    client: Netns,
    client_pod: Netns,
    server_pod: Netns,
    server_address: IpAddr,
}

impl Ends {
    /// The client has routes to the Services, because a node without a speaker answers no ARP request for them.
    fn connect(lab: &Lab, node: &str) -> Result<Self> {
        let client = Netns::create(&format!("client-of-{node}"))?;
        let on_node = format!(
            "ip link add eth9 up type veth peer eth0 netns {}
            ip address add 198.51.100.1/24 dev eth9; ip address add fd00:51::1/64 dev eth9 nodad",
            client.name()
        );
        let on_client = format!(
            "ip link set eth0 up
            ip address add 198.51.100.2/24 dev eth0; ip address add fd00:51::2/64 dev eth0 nodad
            ip route add {IPV4} via 198.51.100.1; ip route add {IPV6} via fd00:51::1"
        );
        lab.node(node)?.netns()?.run("sh", &["-ec", &on_node])?;
        client.run("sh", &["-ec", &on_client])?;

        let (client_pod, _) = pod(lab, CLIENTS, node)?;
        let (server_pod, server_address) = pod(lab, SERVERS, node)?;
        Ok(Self { client, client_pod, server_pod, server_address })
    }

    /// Without a VIP, the traffic goes from pod to pod.
    fn traffic(&self, kind: Kind, vip: Option<IpAddr>) -> Result<Traffic> {
        let client = if vip.is_some() { &self.client } else { &self.client_pod };
        Traffic::open(kind, client, &self.server_pod, vip.unwrap_or(self.server_address))
    }
}

fn pod(lab: &Lab, namespace: &str, node: &str) -> Result<(Netns, IpAddr)> {
    let pod =
        lab.get_json(&["pods", "-n", namespace, &format!("--field-selector=spec.nodeName={node}")])?["items"][0].take();
    let netns = lab.workload_netns(namespace)?.into_iter().find(|netns| pod["metadata"]["name"] == netns.name());
    let address = pod["status"]["podIP"].as_str().context("the pod has no address")?.parse()?;
    Ok((netns.with_context(|| format!("node {node} has no pod in {namespace}"))?, address))
}

fn run_pods(lab: &Lab) -> Result<()> {
    for namespace in [SERVERS, CLIENTS] {
        lab.apply(&workload::manifest(&[workload::namespace(namespace), workload::daemon_set(namespace, "web")]))?;
        lab.kubectl(&["rollout", "status", "-n", namespace, "daemonset/web", "--timeout=2m"])?;
    }
    Ok(())
}

fn set_profile(platform: &Platform<'_>, profile: &str) -> Result<()> {
    let cable =
        json!({"name": "cable", "addresses": [format!("{IPV4}/32"), format!("{IPV6}/128")], "autoAssign": false});
    let speakers = json!({"nodeSelector": {"speaker": "true"}});
    platform
        .replace_spec_and_wait(&json!({"profile": profile, "pools": [usual_pool(), cable], "speakers": speakers}))?;
    platform.wait_speakers()
}

fn expose(platform: &Platform<'_>, namespace: &str, service: &Value) -> Result<()> {
    platform.lab.apply(&service.to_string())?;
    let name = service["metadata"]["name"].as_str().context("the Service has no name")?;
    platform.wait_reason((namespace, name), ANNOUNCED, "Announced").map(drop)
}

/// It has no probes, because its pods listen only during a measurement.
fn measured_service(family: &str) -> Value {
    let mut service = workload::service(SERVERS, "web");
    service["metadata"]["name"] = json!(family.to_lowercase());
    service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": "cable", REACHABILITY_PROBES: "false"});
    service["spec"]["ipFamilies"] = json!([family]);
    service["spec"]["externalTrafficPolicy"] = json!("Local");
    service["spec"]["ports"] = json!([{"name": "tcp", "port": PORT}, {"name": "udp", "port": PORT, "protocol": "UDP"}]);
    service
}

fn other_service(number: usize) -> Value {
    let mut service = workload::service(CLIENTS, "web");
    let target = service["spec"]["ports"][0]["targetPort"].take();
    let port = |number| json!({"name": format!("port-{number}"), "port": number, "targetPort": target});
    service["metadata"]["name"] = json!(format!("other-{number}"));
    service["spec"]["allocateLoadBalancerNodePorts"] = json!(false);
    service["spec"]["ports"] = (80..).take(PORTS_PER_SERVICE).map(port).collect();
    service
}

fn ensure_avoiding(platform: &Platform<'_>) -> Result<()> {
    let node = platform.lab.node(COMPARED[0])?;
    let rules = node.netns()?.run("nft", &["list", "table", "inet", &platform.speaker_pod(node.name())?])?;
    let ports = rules.matches("chain pods_").count();
    ensure!(ports >= OTHER_SERVICES * PORTS_PER_SERVICE, "only {ports} ports have rules");
    Ok(())
}
