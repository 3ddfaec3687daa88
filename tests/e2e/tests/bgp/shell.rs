//! The commands of `make lab`'s shell.

use anyhow::{Context, Result, ensure};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::lab::console;
use e2e::network::router::TIMEOUT;
use e2e::system::command;
use e2e::wait::until;
use serde_json::json;

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, peer};

pub(crate) const TESTS: &[(&str, Test)] = &[("long::commands_start_routers_and_switch_a_node_off_and_on", commands)];

fn commands(lab: &Lab) -> Result<()> {
    let cluster = Cluster::prepare(lab)?;
    console::serve(lab, |socket| {
        let shell = |line: &str| command::output(lab.command("sh").env(console::SOCKET, socket).args(["-c", line]));
        let greetings = [shell("lab start-router frr 2")?, shell("lab start-router bird 3")?];
        cluster.configure(json!({"bgpPeers": [peer("frr", 2, json!({})), peer("bird", 3, json!({}))]}))?;
        let address = cluster.expose("web")?;
        for hint in greetings.iter().flat_map(|greeting| greeting.lines().skip(1)) {
            let (_, line) = hint.split_once(':').context("a hint has a label")?;
            until(hint, TIMEOUT, || shell(&line.replace("ADDRESS", &address)))?;
        }
        let wait_path_of_c = |wanted: bool| {
            until("the path of node c to change", TIMEOUT, || {
                let route = shell(&format!("ip -n router2 route show {address}"))?;
                ensure!(route.contains(NODE_ADDRESSES[2]) == wanted, "the route is {route}");
                Ok(())
            })
        };
        wait_path_of_c(true)?;
        shell("lab power-off c")?;
        wait_path_of_c(false)?;
        shell("lab power-on c")?;
        wait_path_of_c(true)?;

        shell("lab stop-router 3")?;
        let refused =
            [("stop-router 3", "does not run"), ("start-router frr 2", "runs already"), ("reboot", "power-off NODE")];
        refused.iter().try_for_each(|(line, words)| {
            let error = shell(&format!("lab {line}")).err().with_context(|| format!("`lab {line}` succeeded"))?;
            ensure!(error.to_string().contains(words), "{error}");
            Ok(())
        })
    })?
}
