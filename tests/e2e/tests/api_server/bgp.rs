//! The API server's address behind a router.

use std::thread::sleep;

use anyhow::Result;
use e2e::cluster::control_plane::on_nodes::ROUTED_ADDRESS as ADDRESS;
use e2e::faults::status;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router};
use e2e::platform::Platform;
use e2e::platform::installed::installed;
use serde_json::{Value, json};

use crate::api_server::layer2::NOTICED;

pub(crate) const TESTS: &[(&str, Test)] = &[
    ("long::kubectl_works_after_a_power_cut", power_cut),
    ("long::route_of_a_killed_server_is_withdrawn", killed_server),
    ("long::routes_stay_while_all_servers_are_down", all_servers_down),
];

pub(crate) const FRR: &str = "router bgp 64501
    no bgp ebgp-requires-policy
    neighbor nodes peer-group
    neighbor nodes remote-as 64500
    neighbor nodes timers 3 9
    bgp listen range 192.168.33.0/24 peer-group nodes
";

/// A spec that announces the address to the router with the number 2.
pub(crate) fn spec() -> Value {
    json!({
        "pools": [{"name": "routed", "addresses": ["192.168.32.0/25"]}],
        "bgpPeers": [{"name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2"}],
        "bgpAdvertisements": [{"name": "all"}],
        "apiServer": {"addresses": [ADDRESS]},
    })
}

/// The address, announced to one router with a client behind it.
struct Routed<'lab> {
    platform: Platform<'lab>,
    router: Router<'lab, Frr>,
    client: Client,
}

impl<'lab> Routed<'lab> {
    fn start(lab: &'lab Lab) -> Result<Self> {
        let platform = installed(lab)?;
        let mut router = Router::start(lab, 2, FRR)?;
        let client = router.add_client()?;
        platform.replace_spec_and_wait(&spec())?;
        // Ready does not wait for kube-proxy's rules, and the router may choose any of these nodes.
        for node in lab.api_server_nodes() {
            platform.wait_kubectl_through(&Client::new(node.netns()?), ADDRESS)?;
        }
        let routed = Self { platform, router, client };
        routed.works_over(&["a", "b", "c"])?;
        Ok(routed)
    }

    /// Waits until the route leads to exactly these nodes, then runs kubectl behind the router.
    fn works_over(&self, nodes: &[&str]) -> Result<()> {
        self.router.wait_route(&ADDRESS.to_string(), nodes)?;
        self.platform.kubectl_through(&self.client, ADDRESS)
    }
}

fn power_cut(lab: &Lab) -> Result<()> {
    let routed = Routed::start(lab)?;
    lab.node("c")?.power_off()?;
    routed.works_over(&["a", "b"])?;
    lab.repair()?;
    routed.works_over(&["a", "b", "c"])
}

fn killed_server(lab: &Lab) -> Result<()> {
    let routed = Routed::start(lab)?;
    routed.platform.without_operator(|| {
        lab.node("c")?.kill_api_server()?;
        routed.works_over(&["a", "b"])?;
        lab.restore_api_servers()?;
        routed.works_over(&["a", "b", "c"])
    })?;
    routed.platform.wait_operators()
}

fn all_servers_down(lab: &Lab) -> Result<()> {
    let routed = Routed::start(lab)?;
    let unknown = status::unknown("the API server is down");
    lab.control_plane().api_server().stop()?;
    lab.api_server_nodes().iter().try_for_each(|node| node.kill_api_server())?;
    sleep(NOTICED);
    routed.router.wait_route(&ADDRESS.to_string(), &["a", "b", "c"])?;
    lab.node("b")?.start_api_server()?;
    routed.works_over(&["b"])?;
    lab.control_plane().api_server().start_again(lab.site())?;
    // Until then, kube-proxy sends connections to servers that refuse them.
    lab.restore_api_servers()?;
    drop(unknown);
    lab.repair()?;
    routed.works_over(&["a", "b", "c"])
}
