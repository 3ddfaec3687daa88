//! The ways to reach a peer, and what the status reports when a peer cannot be reached.

use anyhow::{Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::netns::Netns;
use e2e::network::router::{Bird, Daemon, Frr, Router, TIMEOUT};
use e2e::wait::until;
use serde_json::{Value, json};

use crate::bgp::cluster::{
    Cluster, NODE_ADDRESSES, NODES, bfd_profile, expect, frr, items, merged, no_reset_since, on, peer,
};

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::ipv6_and_unnumbered_peers_install_routes @current-routers @shared", ipv6_peers),
    // FRR 10.3 installs no route from a neighbor that is configured by its link-local address.
    ("long::link_local_peer_installs_routes @shared", link_local_peer),
    ("long::gateway_multihop_ttl_source_and_device_settings_reach_their_peers @current-routers @shared", ipv4_peers),
    ("long::status_names_why_each_session_is_down @current-routers @shared", errors),
    (
        "long::second_peer_for_one_router_names_the_first_and_does_not_reset_its_session @current-routers @shared",
        duplicate_peers,
    ),
    ("long::speaker_works_beside_a_routing_daemon_on_its_node @current-routers @shared", daemon_on_the_node),
];

fn ipv6_peers(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let global =
        Router::<Frr>::start(lab, 2, &frr(&["fd00:33::21", "fd00:33::22", "fd00:33::23"], "neighbor nodes bfd"))?;
    let lines = "neighbor nodes bfd\ninterface fabric\nipv6 nd ra-interval 1";
    let unnumbered = Router::<Frr>::start(lab, 4, &frr(&["fabric interface v6only"], lines))?;
    cable(lab, "a", unnumbered.netns(), "fabric")?;
    let fabric = json!({"peerAddress": null, "interface": "fabric", "bfdProfile": "bfd", "nodeSelectors": on(&["a"])});
    let peers =
        [peer("global", 2, json!({"peerAddress": "fd00:33::2", "bfdProfile": "bfd"})), peer("unnumbered", 4, fabric)];
    cluster.configure(json!({"bgpPeers": peers, "bfdProfiles": [bfd_profile()]}))?;
    let [ipv4, ipv6] = cluster.expose_dual_stack("web")?;

    global.wait_route(&ipv6, NODES)?;
    global.wait_route(&ipv4, &[])?;
    unnumbered.wait_route(&ipv6, &["a"])?;
    unnumbered.wait_route(&ipv4, &["a"])?;
    wait_bfd_at(&global.daemon, "fd00:33::21")?;
    wait_bfd_at(&unnumbered.daemon, &lab.node("a")?.host().link_local().to_string())
}

fn link_local_peer(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let node = lab.node("b")?.host().link_local().to_string();
    let router = Router::<Frr>::start(lab, 3, &frr(&[&node], &format!("neighbor {node} interface eth0")))?;
    let scoped = format!("{}%eth0", router.host().link_local());
    let settings = json!({"peerAddress": scoped, "nodeSelectors": on(&["b"])});
    cluster.configure(json!({"bgpPeers": [peer("link-local", 3, settings)]}))?;
    let [_, ipv6] = cluster.expose_dual_stack("web")?;
    router.wait_route(&ipv6, &["b"])
}

/// Joins a node and a router by a link of their own. The node's end has the node's MAC, and so its link-local address.
fn cable(lab: &Lab, node: &str, router: &Netns, name: &str) -> Result<()> {
    let node = lab.node(node)?;
    ip(
        router,
        &format!("link add {name} up type veth peer name {name} address {} netns {}", node.host().mac(), node.name()),
    )?;
    ip(&node.netns()?, &format!("link set {name} up"))
}

fn ip(netns: &Netns, line: &str) -> Result<()> {
    netns.run("ip", &line.split(' ').collect::<Vec<_>>()).map(drop)
}

/// Waits until FRR's BFD session with an address is up with the timers of [`bfd_profile`].
fn wait_bfd_at(frr: &Frr, address: &str) -> Result<()> {
    let expected = [
        ("/status", json!("up")),
        ("/remote-receive-interval", json!(700)),
        ("/remote-transmit-interval", json!(250)),
        ("/remote-detect-multiplier", json!(8)),
    ];
    until(&format!("BFD with {address}"), TIMEOUT, || {
        let sessions = frr.show("bfd peers")?;
        expect(items(&sessions).find(|session| session["peer"] == address).unwrap_or(&sessions), &expected)
    })
}

/// A route on a node that a test has changed; dropping it runs the line of `ip` that undoes the change.
struct Rerouted(Netns, &'static str);

impl Rerouted {
    fn new(lab: &Lab, node: &str, route: &str, undo: &'static str) -> Result<Self> {
        let netns = lab.node(node)?.netns()?;
        ip(&netns, &format!("route replace {route}"))?;
        Ok(Self(netns, undo))
    }
}

impl Drop for Rerouted {
    fn drop(&mut self) {
        if let Err(error) = ip(&self.0, self.1) {
            eprintln!("lab: {error:#}");
        }
    }
}

fn ipv4_peers(lab: &Lab) -> Result<()> {
    const USUAL_GATEWAY: &str = "route replace default via 192.168.33.1";
    let cluster = Cluster::prepare(lab)?;
    let rack_a = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let rack_b = Router::<Frr>::start(lab, 3, &frr(NODE_ADDRESSES, "").replace("64501", "64502"))?;
    let _gateway_a = Rerouted::new(lab, "a", "default via 192.168.33.2", USUAL_GATEWAY)?;
    let _gateway_b = Rerouted::new(lab, "b", "default via 192.168.33.3", USUAL_GATEWAY)?;
    let guarded = Router::<Frr>::start(lab, 4, &frr(NODE_ADDRESSES, "neighbor nodes ttl-security hops 1"))?;
    let mut sourced = Router::<Frr>::start(lab, 5, &frr(&["10.252.252.23"], "neighbor nodes bfd"))?;
    let far = far_router(lab, sourced.add_client()?.netns())?;

    // The node's route to this peer leads elsewhere, so only a socket that is bound to the device reaches it.
    let bound = Router::<Frr>::start(lab, 6, &frr(&["10.99.6.2"], ""))?;
    cable(lab, "c", bound.netns(), "blue")?;
    ip(bound.netns(), "address add 10.99.6.1/24 dev blue")?;
    ip(&lab.node("c")?.netns()?, "address add 10.99.6.2/24 dev blue")?;
    let _detour = Rerouted::new(lab, "c", "10.99.6.1 via 192.168.33.1", "route delete 10.99.6.1")?;

    cluster.configure(ipv4_spec())?;
    let address = cluster.expose("web")?;
    rack_a.wait_route(&address, &["a"])?;
    rack_b.wait_route(&address, &["b"])?;
    guarded.wait_route(&address, NODES)?;
    bound.wait_route(&address, &["10.99.6.2"])?;
    sourced.wait_route(&address, &["c"])?;
    expect(&json!(sourced.daemon.paths(&address)?), &[("/0/nexthops/0/ip", json!("10.252.252.23"))])?;
    wait_bfd_at(&sourced.daemon, "10.252.252.23")?;
    until("the far router to have the route", TIMEOUT, || {
        expect(&json!(far.paths(&address)?), &[("/0/nexthops/0/ip", json!("192.168.33.23")), ("/0/valid", json!(true))])
    })?;
    wait_bfd_at(&far, "192.168.33.23")
}

/// FRR on port 1179 of the host behind router 5, three hops from the nodes.
fn far_router(lab: &Lab, netns: &Netns) -> Result<Frr> {
    ip(netns, "route add 192.168.33.0/24 via 10.99.5.1")?;
    let lines = "neighbor nodes ebgp-multihop 5
        neighbor nodes update-source 10.99.5.2
        neighbor nodes bfd profile far
        bfd
        profile far
        minimum-ttl 250";
    Frr::start_on_port(lab.site(), netns, &frr(&["192.168.33.23"], lines), 1179)
}

fn ipv4_spec() -> Value {
    let on_c = |changes| merged(json!({"nodeSelectors": on(&["c"])}), changes);
    let gateway = json!({
        "peerAddress": null, "defaultGateway": "IPv4", "peerASN": null, "dynamicASN": "external",
        "nodeSelectors": on(&["a", "b"]),
    });
    let far = json!({"peerAddress": "10.99.5.2", "peerPort": 1179, "ebgpMultiHop": true, "bfdProfile": "far"});
    json!({
        "bfdProfiles": [bfd_profile(), merged(bfd_profile(), json!({"name": "far", "minimumTtl": 250, "passiveMode": true}))],
        "bgpPeers": [
            peer("gateway", 0, gateway),
            peer("guarded", 4, json!({"ttlSecurity": 1})),
            peer("sourced", 5, on_c(json!({"sourceAddress": "10.252.252.23", "bfdProfile": "bfd"}))),
            peer("far", 0, on_c(far)),
            peer("bound", 0, on_c(json!({"peerAddress": "10.99.6.1", "vrf": "blue"}))),
        ],
    })
}

fn errors(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let mut external = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    external.add_client()?;
    let _locked =
        Router::<Frr>::start(lab, 3, &frr(&["192.168.33.21", "10.252.252.21"], "neighbor nodes password right"))?;
    let ipv4_only = frr(&["fd00:33::21"], "").replace("neighbor nodes activate", "");
    let _ipv4_only = Router::<Frr>::start(lab, 6, &ipv4_only)?;
    let internal = frr(NODE_ADDRESSES, "bgp router-id 10.0.0.4").replace("64501", "64500");
    let _internal = Router::<Frr>::start(lab, 4, &internal)?;
    // FRR checks the TTL only after it has accepted a connection. Hardware routers drop the SYN, as this rule does.
    let guarded = Router::<Frr>::start(lab, 5, &frr(NODE_ADDRESSES, ""))?;
    let rule = "table ip gtsm { chain input { type filter hook input priority 0; ip ttl < 255 drop; }; }";
    guarded.netns().run("nft", &[rule])?;
    let cases: [(&str, u8, Value, &[&str]); 8] = [
        ("wrong-as", 2, json!({"peerASN": 64999}), &["64501", "64999"]),
        ("wrong-password", 3, json!({"password": "wrong"}), &["MD5"]),
        ("line-break", 3, json!({"password": "right\n", "sourceAddress": "10.252.252.21"}), &["ends in a line break"]),
        ("no-ipv6", 6, json!({"peerAddress": "fd00:33::6"}), &["has not enabled IPv6 unicast"]),
        ("same-identifier", 4, json!({"peerASN": 64500, "routerID": "10.0.0.4"}), &["dentifier", "10.0.0.4"]),
        ("needs-ttl-security", 5, json!({}), &["ttlSecurity"]),
        ("not-listening", 100, json!({}), &["refused"]),
        ("off-link", 0, json!({"peerAddress": "10.99.2.2"}), &["ebgpMultiHop"]),
    ];
    let spec = |optional: bool| {
        let shared = json!({"nodeSelectors": on(&["a"]), "optional": optional});
        let peers =
            cases.iter().map(|(name, router, changes, _)| merged(peer(name, *router, changes.clone()), shared.clone()));
        json!({"bgpPeers": peers.collect::<Vec<_>>()})
    };
    cluster.submit(spec(false))?;
    for (name, _, _, words) in &cases {
        let session = cluster.wait_session(("a", name), "lastError", words)?;
        ensure!(session["state"] != "Established", "{session}");
        lab.log(format_args!("{name}: {}", session["lastError"]));
    }
    cluster.platform.wait_condition(("Ready", "False", "PeersNotEstablished"), TIMEOUT)?;
    cluster.configure(spec(true))
}

/// The operator cannot tell that the two selectors overlap. With graceful restart, FRR would drop the first session.
fn duplicate_peers(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let router = Router::<Frr>::start(lab, 2, &frr(NODE_ADDRESSES, ""))?;
    let from = |name, nodes| peer(name, 2, json!({"nodeSelectors": on(nodes), "enableGracefulRestart": true}));
    cluster.configure(json!({"bgpPeers": [from("left", &["a", "b"])]}))?;
    cluster.submit(json!({"bgpPeers": [from("left", &["a", "b"]), from("right", &["b", "c"])]}))?;
    cluster.wait_session(("b", "right"), "lastError", &["peer left already connects this node"])?;
    router.wait_route(&cluster.expose("web")?, NODES)?;
    no_reset_since(&router.daemon, 0)
}

/// BIRD on node `a`, as Calico runs it: it has port 179, the BFD port, and the node's only session with router 2.
const BIRD_ON_THE_NODE: &str = "router id 192.168.33.21;
    protocol device {}
    protocol bfd { interface \"*\" { interval 300 ms; multiplier 10; }; neighbor 192.168.33.2; }
    protocol bgp uplink {
      local 192.168.33.21 as 64500; neighbor 192.168.33.2 as 64501; connect delay time 1;
      ipv4 { import none; export all; };
    }
    protocol bgp speaker {
      local as 64500; neighbor 127.0.0.1 as 64499; multihop; passive on;
      ipv4 { import all; export none; };
    }";

fn daemon_on_the_node(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    let lines = "bfd\npeer 192.168.33.21\ndetect-multiplier 10";
    let router = Router::<Frr>::start(lab, 2, &frr(&["192.168.33.21", "10.252.252.21"], lines))?;
    let bird = Bird::start(lab.site(), &lab.node("a")?.netns()?, BIRD_ON_THE_NODE)?;
    until("BIRD's own session", TIMEOUT, || {
        expect(&router.daemon.show("bfd peers")?, &[("/0/status", json!("up"))])?;
        expect(&router.daemon.neighbor("192.168.33.21")?, &[("/bgpState", json!("Established"))])
    })?;
    let only = |changes: Value| {
        let peer = merged(peer("router", 2, json!({"nodeSelectors": on(&["a"])})), changes);
        json!({"bgpPeers": [peer], "bfdProfiles": [bfd_profile()]})
    };

    cluster.submit(only(json!({})))?;
    let session = cluster.wait_session(("a", "router"), "lastError", &["another BGP speaker on this node"])?;
    lab.log(format_args!("second session from one address: {}", session["lastError"]));

    cluster.configure(only(json!({"sourceAddress": "10.252.252.21", "bfdProfile": "bfd"})))?;
    let address = cluster.expose("web")?;
    router.wait_route(&address, &["a"])?;
    cluster.wait_session(("a", "router"), "lastError", &["3784"])?;

    cluster.submit(only(json!({"peerAddress": "127.0.0.1", "myASN": 64499, "peerASN": 64500})))?;
    cluster.platform.approve_if_held()?;
    until("BIRD to pass the route on", TIMEOUT, || {
        let passed_on = [("/0/aspath/string", json!("64500 64499")), ("/0/nexthops/0/ip", json!("192.168.33.21"))];
        expect(&json!(router.daemon.paths(&address)?), &passed_on)
            .map_err(|error| error.context(format!("{:?}", bird.run("show route all"))))
    })?;
    expect(&router.daemon.show("bfd peers counters")?, &[("/0/session-down", json!(0))])?;
    expect(&router.daemon.neighbor("192.168.33.21")?, &[("/connectionsDropped", json!(0))])
}
