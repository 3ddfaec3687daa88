//! Asks the service proxies of nodes whether they forward to a `Local` Service's new endpoint.
//!
//! [`speaker_core::eligibility::Arrivals`] decides what to ask, and what an answer means.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crds::speaker::NodeAddressRole;
use futures::StreamExt as _;
use futures::stream::{self, AbortHandle, BoxStream, SelectAll};
use speaker_core::eligibility::{Health, HealthCheck};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::checks::status_code;
use crate::cluster::snapshot::Snapshot;

/// The pause before each request. The speakers' answers differ by up to this time, so it is below the overlap of routes.
const INTERVAL: Duration = Duration::from_millis(200);
/// The timeout of the connect, and that of the response. A stalled proxy must show before the core's timer ends.
const TIMEOUT: Duration = Duration::from_millis(500);
/// The most addresses of one node that a check asks. kube-proxy may listen on only one of several IPv6 addresses.
const MAX_ADDRESSES: usize = 4;

/// The running checks.
#[derive(Default)]
pub(super) struct HealthPorts {
    running: BTreeMap<HealthCheck, AbortHandle>,
    results: SelectAll<BoxStream<'static, (HealthCheck, Health)>>,
}

impl HealthPorts {
    /// Repeats the `wanted` checks, and ends all others.
    pub(super) fn set(&mut self, wanted: Vec<HealthCheck>, snapshot: &Snapshot) {
        let mut previous = std::mem::take(&mut self.running);
        for check in wanted {
            let handle = previous.remove(&check).or_else(|| Some(self.start(&check, sockets(&check, snapshot)?)));
            self.running.extend(handle.map(|handle| (check, handle)));
        }
        previous.values().for_each(AbortHandle::abort);
    }

    /// The next result; `None` while no check runs.
    pub(super) async fn next(&mut self) -> Option<(HealthCheck, Health)> {
        self.results.next().await
    }

    fn start(&mut self, check: &HealthCheck, sockets: Vec<SocketAddr>) -> AbortHandle {
        let (results, handle) =
            stream::abortable(stream::repeat((check.clone(), sockets)).then(|(check, sockets)| async move {
                sleep(INTERVAL).await;
                (check, ask_all(sockets).await)
            }));
        self.results.push(results.boxed());
        handle
    }
}

/// The address of the node's speaker pod and, if needed, those of the other family on the same interface.
fn sockets(check: &HealthCheck, snapshot: &Snapshot) -> Option<Vec<SocketAddr>> {
    let first = snapshot.endpoints.iter().filter(|speaker| speaker.node == check.node).find_map(|it| it.address)?;
    let published = snapshot.speakers.get(&check.node).filter(|_| check.is_dual_stack);
    let bound = published.iter().flat_map(|it| &it.node_addresses).filter(|it| it.role == NodeAddressRole::Interface);
    let bound = bound.filter_map(|it| Some((&it.interface, it.address.parse::<IpAddr>().ok()?)));
    let interface = bound.clone().find(|(_, address)| *address == first).map(|(name, _)| name);
    let others = bound.filter(|(name, address)| Some(*name) == interface && address.is_ipv6() != first.is_ipv6());
    let addresses = [first].into_iter().chain(others.map(|(_, address)| address)).take(MAX_ADDRESSES);
    Some(addresses.map(|address| SocketAddr::new(address, check.port)).collect())
}

async fn ask_all(sockets: Vec<SocketAddr>) -> Health {
    let answers = futures::future::join_all(sockets.into_iter().map(ask)).await;
    [Health::Pending, Health::Programmed].into_iter().find(|it| answers.contains(it)).unwrap_or(Health::NotServed)
}

async fn ask(socket: SocketAddr) -> Health {
    let Ok(Ok(stream)) = timeout(TIMEOUT, TcpStream::connect(socket)).await else { return Health::NotServed };
    match timeout(TIMEOUT, status_code(stream)).await {
        Ok(Ok(Some(200))) => Health::Programmed,
        // The kernel accepts connections for a proxy that has stalled.
        Ok(Ok(Some(503))) | Err(_) => Health::Pending,
        Ok(Ok(_) | Err(_)) => Health::NotServed,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use speaker_core::view::ServiceName;

    use super::*;
    use crate::cluster::observe::own_addresses;
    use crate::host::links::Link;
    use crate::testing::{link, snapshot};

    #[test]
    fn dual_stack_check_asks_both_families_of_the_node() {
        let [ipv4, second, ipv6] = ["192.0.2.1", "192.0.2.2", "2001:db8::1"].map(|it| it.parse::<IpAddr>().unwrap());
        let mut snapshot = snapshot(&["a"]);
        Arc::make_mut(&mut snapshot.endpoints)[0].address = Some(ipv4);
        Arc::make_mut(Arc::make_mut(&mut snapshot.speakers).get_mut("a").unwrap()).node_addresses =
            own_addresses(&[Link { bound: [ipv4, second, ipv6].into(), ..link(1) }]);
        for (is_dual_stack, expected) in [(false, vec![ipv4]), (true, vec![ipv4, ipv6])] {
            let check =
                HealthCheck { service: ServiceName::new("shop", "web"), node: "a".into(), port: 1, is_dual_stack };
            assert_eq!(Vec::from_iter(sockets(&check, &snapshot).unwrap().iter().map(SocketAddr::ip)), expected);
        }
    }
}
