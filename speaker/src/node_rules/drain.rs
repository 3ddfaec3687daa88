//! Counts the connections that still pass through this node while it is drained.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use speaker_core::node_rules::relay::Lists;
use speaker_core::view::InterfaceFilter;
use tokio::sync::watch;
use tokio::{task, time};

use super::{Inputs, conntrack, is_bypassed};
use crate::bgp::advertiser::Report;
use crate::cluster::observe;
use crate::host::links::Link;

/// Each count reads all of the node's connections, and a new result is a write of the status.
const INTERVAL: Duration = Duration::from_secs(2);

/// Runs for as long as the process does.
pub(super) async fn count(mut inputs: Inputs, lists: watch::Receiver<Lists>, counts: watch::Sender<Option<u32>>) {
    let mut is_failing = false;
    loop {
        let pass = inputs.passes.borrow_and_update().clone();
        let Some(pass) = pass.filter(|it| observe::is_drained(&it.snapshot, &it.view.node) && !is_bypassed(&it.links))
        else {
            counts.send_if_modified(|count| count.take().is_some());
            let Ok(()) = inputs.passes.changed().await else { return };
            continue;
        };
        // Clients get the interval to follow the last withdrawal, so that no connection begins after a count of 0.
        let lists = lists.borrow().clone();
        let is_routed = |report: &Arc<Report>| report.announced().any(|route| lists.contains(route.address));
        let attracts_clients = pass.announcements.announced().any(|address| lists.contains(address))
            || inputs.reports.borrow().as_ref().is_none_or(is_routed);
        time::sleep(INTERVAL).await;
        let counting = move || conntrack::count(|from, to| lists.contains(to) && !is_own(&pass.links, from));
        let Ok(counted) = task::spawn_blocking(counting).await else { return };
        if let (false, Err(error)) = (std::mem::replace(&mut is_failing, counted.is_err()), &counted) {
            tracing::warn!(%error, "cannot count the open connections; load the kernel module nf_conntrack_netlink");
        }
        let counted = counted.ok().filter(|count| *count > 0 || !attracts_clients);
        counts.send_if_modified(|count| std::mem::replace(count, counted) != counted);
    }
}

/// Whether the client is this node or one of its pods. No drain ends such a connection.
fn is_own(links: &[Link], client: IpAddr) -> bool {
    let leads_to_pods = |link: &Link| !InterfaceFilter::default().admits(&link.name);
    let has_subnet = |link: &Link| link.subnets.iter().any(|subnet| subnet.contains(&client));
    links.iter().any(|link| link.bound.contains(&client) || (has_subnet(link) && leads_to_pods(link)))
}
