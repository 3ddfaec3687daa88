//! The connections that still pass through this node while it is drained: counts them, and ends them with the speaker.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use speaker_core::node_rules::DataPath;
use speaker_core::node_rules::relay::Lists;
use speaker_core::view::InterfaceFilter;
use tokio::sync::watch;
use tokio::{task, time};

use super::{conntrack, tcp};
use crate::bgp::advertiser::{Report, Reports};
use crate::cluster::observe::{self, data_path};
use crate::handover::shutdown::Ending;
use crate::host::links::Link;
use crate::layer2::announcer::{Pass, Passes};

/// Each count reads all of the node's connections, and a new result is a write of the status.
const INTERVAL: Duration = Duration::from_secs(2);
/// The other speakers drop this one up to 350 ms after it has left. They may be in a pause then, and must still write
/// their rules.
const LINGER: Duration = Duration::from_secs(1);
/// The second tickle makes up for a lost segment.
const TICKLES: usize = 2;
/// The pause after each tickle, in which this node's rules reset the client's segment. Linux answers at most one tickle
/// in 500 ms.
const TICKLE_PAUSE: Duration = Duration::from_millis(600);

/// The channels that show whether this node is drained, and which connections it keeps.
#[derive(Clone)]
pub(crate) struct Drain {
    pub(super) passes: Passes,
    pub(super) reports: Reports,
    pub(super) lists: watch::Receiver<Lists>,
}

impl Drain {
    /// The latest pass, if this node is drained and conntrack knows its connections.
    fn pass(&mut self) -> Option<Arc<Pass>> {
        let pass = self.passes.borrow_and_update().clone();
        pass.filter(|it| observe::is_drained(&it.snapshot, &it.view.node) && data_path(&it.links) != DataPath::Ebpf)
    }

    /// Runs for as long as the announcer does.
    pub(super) async fn count(mut self, counts: watch::Sender<Option<u32>>) {
        let mut is_failing = false;
        loop {
            // A node without a relay resets the connections, and this node's entries never learn of that.
            let others_relay = |it: &Arc<Pass>| it.view.without_relay.keys().all(|node| *node == it.view.node);
            let Some(pass) = self.pass().filter(others_relay) else {
                super::publish(&counts, None);
                let Ok(()) = self.passes.changed().await else { return };
                continue;
            };
            // Clients get the interval to follow the last withdrawal, so that no connection begins after a count of 0.
            let lists = self.lists.borrow().clone();
            let is_routed = |report: &Arc<Report>| report.announced().any(|route| lists.contains(route.address));
            let attracts_clients = pass.announcements.announced().any(|address| lists.contains(address))
                || self.reports.borrow().as_ref().is_none_or(is_routed);
            time::sleep(INTERVAL).await;
            let counting = move || conntrack::count(|from, to| lists.contains(to) && !is_own(&pass.links, from));
            let Ok(counted) = task::spawn_blocking(counting).await else { return };
            if let (false, Err(error)) = (std::mem::replace(&mut is_failing, counted.is_err()), &counted) {
                tracing::warn!(%error, "cannot count the open connections; load the kernel module nf_conntrack_netlink");
            }
            super::publish(&counts, counted.ok().filter(|count| *count > 0 || !attracts_clients));
        }
    }

    /// Keeps the rules of a speaker that has left, until the other nodes have taken its node out of their rings.
    ///
    /// A drained node is about to go, and a client that only receives would never learn of that. So the node forgets its
    /// connections, and makes each client send a segment, which then gets a reset.
    pub(crate) async fn finish(mut self, ending: Ending) {
        if ending == Ending::Superseded {
            return;
        }
        time::sleep(LINGER).await;
        let Some(lists) = self.pass().map(|_| self.lists.borrow().clone()) else { return };
        let open = conntrack::open_connections(|it| lists.contains(it.service.ip())).unwrap_or_default();
        let open = BTreeSet::from_iter(open.into_iter().map(|(connection, _)| connection));
        if open.is_empty() {
            return;
        }

        tracing::info!(connections = open.len(), "ending the connections through this drained node");
        if let Err(error) = conntrack::delete_connections(&open) {
            tracing::warn!(%error, "cannot end the connections through this drained node");
        }
        for _ in 0..TICKLES {
            tcp::tickle(&open);
            time::sleep(TICKLE_PAUSE).await;
        }
    }
}

/// Whether the client is this node or one of its pods. No drain ends such a connection.
fn is_own(links: &[Link], client: IpAddr) -> bool {
    let leads_to_pods = |link: &Link| !InterfaceFilter::default().admits(&link.name);
    let has_subnet = |link: &Link| link.subnets.iter().any(|subnet| subnet.contains(&client));
    links.iter().any(|link| link.bound.contains(&client) || (has_subnet(link) && leads_to_pods(link)))
}
