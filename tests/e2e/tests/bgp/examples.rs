//! The stacks and router files of `examples/`, as users copy them.

use anyhow::{Context, Result, ensure};
use e2e::cluster::node::NodeOptions;
use e2e::gitops::flux::{Delivery, NAMESPACE as FLUX};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::router::{Bird, Frr, GoBgp, Router, TIMEOUT, example, example_with_bfd};
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, KUSTOMIZATION, NAMESPACE, Platform, condition, workload};
use e2e::system::command;
use e2e::wait::until;
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, expect, items, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::one_commit_gives_two_firewalls_a_route_over_five_nodes", two_firewalls),
    (
        "frr_bird_and_gobgp_get_routes_and_passwords_stay_secret @flannel @cilium @cilium-dsr @current-routers @shared",
        three_daemons,
    ),
];

const FIVE: &[&str] = &["a", "b", "c", "d", "e"];

fn two_firewalls(lab: &Lab) -> Result<()> {
    crate::installed_by_flux(lab)?;
    let platform = Cluster::prepare(lab)?.platform;
    let added = FIVE[3..].iter().try_for_each(|name| lab.add_node(&NodeOptions::worker(name)).map(drop));
    let outcome = added.and_then(|()| route_over_five_nodes(&platform));
    FIVE[3..].iter().try_for_each(|name| lab.remove_node(name))?;
    outcome
}

fn route_over_five_nodes(platform: &Platform<'_>) -> Result<()> {
    let (lab, configuration) = (platform.lab, example("routers/frr.conf")?);
    commit_podinfo(platform, "ClusterIP")?;
    let mut first = Router::<Frr>::start(lab, 2, &configuration)?;
    platform.commit_stack("Peer with both firewalls", &example("bgp-two-routers.yaml")?)?;

    // The second firewall is still off, so neither the stack nor Flux may report Ready.
    wait_sessions(platform, "5/10")?;
    let message = platform.wait_condition(("PeersEstablished", "False", ""), TIMEOUT)?;
    ensure!(message.contains("firewall-2"), "the condition does not name the peer: {message}");
    let kustomization = lab.get_json(&["kustomization", "-n", FLUX, KUSTOMIZATION])?;
    ensure!(condition(&kustomization, "Ready").0 != "True", "Flux reports {}", kustomization["status"]);

    let mut second = Router::<Frr>::start(lab, 4, &configuration)?;
    wait_sessions(platform, "10/10")?;
    let commit = commit_podinfo(platform, "LoadBalancer")?;
    let address = platform.wait_address("podinfo", "podinfo", TIMEOUT)?;
    ensure!(address.starts_with("192.168.32."), "{address} is not in the pool");
    for router in [&mut first, &mut second] {
        router.wait_route(&address, FIVE)?;
        let paths = router.daemon.paths(&address)?;
        ensure!(paths.len() == FIVE.len(), "{paths:?}");
        let attributes = [
            ("/community/string", json!("no-advertise")),
            ("/aspath/string", json!("64500")),
            ("/origin", json!("IGP")),
        ];
        paths.iter().try_for_each(|path| expect(path, &attributes))?;
        let client = router.add_client()?;
        until("a page behind the firewall", TIMEOUT, || client.pod_behind(&format!("http://{address}/")))?;
    }
    platform.gitops()?.flux().wait_ready(KUSTOMIZATION, &commit, DEFAULT_TIMEOUT)?;
    let shown = lab.kubectl(&["get", "lbs,speakers", "-n", NAMESPACE])?;
    ensure!(shown.contains("10/10") && shown.matches(" 2/2 ").count() == FIVE.len(), "kubectl shows {shown}");
    until("the Service to name all nodes", TIMEOUT, || {
        let (status, _, message) = platform.service_condition("podinfo", "podinfo", ANNOUNCED)?;
        ensure!(status == "True" && message.contains("a, b, c, d, e"), "{status}: {message}");
        Ok(())
    })?;
    FIVE.iter().try_for_each(|node| no_layer2_socket(lab, node))
}

fn commit_podinfo(platform: &Platform<'_>, type_: &str) -> Result<String> {
    let mut service = workload::service("podinfo", "podinfo");
    service["spec"]["type"] = json!(type_);
    let objects = [workload::namespace("podinfo"), workload::deployment("podinfo", "podinfo", 1), service];
    let (message, manifest) = (format!("Give podinfo a Service of type {type_}"), workload::manifest(&objects));
    let delivery = Delivery { wait: false, ..Delivery::new("podinfo", "./apps/podinfo") };
    Ok(platform
        .gitops()?
        .deliver(&message, &[("apps/podinfo/all.yaml", Some(&manifest))], &delivery, DEFAULT_TIMEOUT)?
        .commit)
}

fn wait_sessions(platform: &Platform<'_>, sessions: &str) -> Result<()> {
    until(&format!("{sessions} sessions"), TIMEOUT, || {
        expect(&platform.stack()?["status"], &[("/summary/peers", json!(sessions))])
    })
}

/// With BGP only, a speaker has no gossip port, and it does not listen on port 179. Its only packet sockets send its probes,
/// and get their IPv4 answers.
fn no_layer2_socket(lab: &Lab, node: &str) -> Result<()> {
    let sockets = lab.node(node)?.netns()?.run("ss", &["--listening", "--numeric", "--packet", "--udp", "--tcp"])?;
    ensure!(sockets.contains(":7947 "), "the metrics port is missing on {node}: {sockets}");
    let unwanted = ["p_raw", "p_dgr", ":7945 ", ":179 "];
    let mut others = sockets.lines().filter(|line| !line.contains(" [0]:* ") && !line.contains(" [2048]:* "));
    ensure!(!others.any(|line| unwanted.iter().any(|socket| line.contains(socket))), "sockets on {node}: {sockets}");
    Ok(())
}

/// The example's password, and one that is written inline in the stack.
const PASSWORDS: [&str; 2] = ["change-me", "inline-password"];

fn three_daemons(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let frr_file =
        example_with_bfd("routers/frr.conf")?.replace("! neighbor lbstack password", "neighbor lbstack password");
    let bird_file = example("routers/bird.conf")?.replace("# password", "password");
    let over_ipv6 = bird_file.replace("neighbor 192.168.33.", "neighbor fd00:33::").replace(PASSWORDS[0], PASSWORDS[1]);
    let frr = Router::<Frr>::start(lab, 2, &frr_file)?;
    let bird_ipv6 = Router::<Bird>::start(lab, 3, &over_ipv6)?;
    let mut bird = Router::<Bird>::start(lab, 4, &bird_file)?;
    let gobgp = Router::<GoBgp>::start(lab, 5, &gobgp_configuration())?;

    let file = example("bgp-bfd-password.yaml")?;
    let (stack, secret) = file.split_once("\n---\n").context("the example has a stack and a Secret")?;
    lab.apply(secret)?;
    let mut spec = serde_yaml::from_str::<Value>(stack)?["spec"].take();
    spec["bgpPeers"].as_array_mut().context("the example has peers")?.extend([
        peer("ipv6", 3, json!({"peerAddress": "fd00:33::3", "password": PASSWORDS[1], "bfdProfile": "fast"})),
        peer("gobgp", 5, json!({})),
    ]);
    cluster.configure(spec)?;
    let [ipv4, ipv6] = cluster.expose_dual_stack("web")?;

    let client = bird.add_client()?;
    for (address, host) in [(&ipv4, ipv4.clone()), (&ipv6, format!("[{ipv6}]"))] {
        frr.wait_route(address, NODES)?;
        bird.wait_route(address, NODES)?;
        until(&format!("a page from {address}"), TIMEOUT, || client.pod_behind(&format!("http://{host}/")))?;
    }
    bird_ipv6.wait_route(&ipv6, NODES)?;
    for router in [&bird, &bird_ipv6] {
        until("BFD to be up at BIRD", TIMEOUT, || {
            let sessions = router.daemon.run("show bfd sessions")?;
            ensure!(sessions.matches(" Up ").count() == NODES.len(), "{sessions}");
            Ok(())
        })?;
    }
    cluster.wait_bfd(NODES, "firewall-1")?;
    until("GoBGP to have a path over every node", TIMEOUT, || {
        let table = gobgp.daemon.show(&["global", "rib"])?;
        let attributes = items(&table[format!("{ipv4}/32")]).flat_map(|path| items(&path["attrs"]));
        let mut next_hops: Vec<_> = attributes.filter_map(|attribute| attribute["nexthop"].as_str()).collect();
        next_hops.sort_unstable();
        ensure!(next_hops == NODE_ADDRESSES, "its table is {table}");
        Ok(())
    })?;
    passwords_stay_secret(&cluster)
}

fn gobgp_configuration() -> String {
    let neighbor = |address: &&str| {
        format!(
            "[[neighbors]]
            config = {{ neighbor-address = '{address}', peer-as = 64500 }}
            transport.config.passive-mode = true\n"
        )
    };
    let neighbors: String = NODE_ADDRESSES.iter().map(neighbor).collect();
    format!("[global.config]\nas = 64501\nrouter-id = '192.168.33.5'\n{neighbors}")
}

fn passwords_stay_secret(cluster: &Cluster<'_>) -> Result<()> {
    let lab = cluster.lab;
    let get = |kinds: &str, output: &str| lab.kubectl(&["get", kinds, "-n", NAMESPACE, "-o", output]);
    let files = |pattern: &str| {
        let nodes = lab.site().directory.join("nodes");
        command::output(
            lab.command("find").arg(nodes).args(["-type", "f", "-path", pattern, "-exec", "cat", "{}", "+"]),
        )
    };
    let state_files = until("the state files to hold the peers", TIMEOUT, || {
        let text = files("*/kubernetes.io~empty-dir/state/*")?;
        ensure!(text.contains("firewall-1"), "they hold {} bytes", text.len());
        Ok(text)
    })?;
    // Each place has a marker word, which shows that the test read the right text.
    let places = [
        ("ConfigMaps", get("configmaps", "yaml")?, "firewall-1"),
        ("statuses", get("lbs,speakers,bgppeers", "jsonpath={.items[*].status}")?, "firewall-1"),
        ("events", lab.kubectl(&["get", "events", "-A", "-o", "yaml"])?, "lbstack"),
        ("logs", files(&format!("*/log/pods/{NAMESPACE}_*"))?, "firewall-1"),
        ("state files", state_files, "firewall-1"),
        ("metrics", lab.client().curl("http://192.168.33.21:7947/metrics")?, "bgp_session_up"),
    ];
    for (place, text, proof) in places {
        ensure!(text.contains(proof), "the {place} do not mention {proof}");
        ensure!(!PASSWORDS.iter().any(|password| text.contains(password)), "a password is in the {place}");
    }
    let speaker = format!("--as=system:serviceaccount:{NAMESPACE}:lbstack-speaker");
    let refusal = lab.kubectl(&["get", "secret", "bgp-password", "-n", NAMESPACE, &speaker]).err();
    ensure!(refusal.is_some_and(|error| error.to_string().contains("Forbidden")), "speakers can read a user's Secret");
    Ok(())
}
