//! Asks the service proxies of nodes whether they forward to a `Local` Service's new endpoint.
//!
//! [`speaker_core::eligibility::Arrivals`] decides what to ask, and what an answer means.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::{self, AbortHandle, BoxStream, SelectAll};
use speaker_core::eligibility::{Health, HealthCheck};
use speaker_core::view::SpeakerEndpoint;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use super::checks::status_code;

/// The pause before each request. The speakers' answers differ by up to this time, so it is below the overlap of routes.
const INTERVAL: Duration = Duration::from_millis(200);
/// The timeout of the connect, and that of the response. A stalled proxy must show before the core's timer ends.
const TIMEOUT: Duration = Duration::from_millis(500);
/// The most checks that run at once. If more endpoints are new, the others wait for a place or for their timer.
const MAX_RUNNING: usize = 64;

/// The running checks.
#[derive(Default)]
pub(super) struct HealthPorts {
    running: BTreeMap<HealthCheck, AbortHandle>,
    results: SelectAll<BoxStream<'static, (HealthCheck, Health)>>,
}

impl HealthPorts {
    /// Repeats the `wanted` checks, and ends all others. A node has the address of its speaker's pod.
    pub(super) fn set(&mut self, wanted: impl Iterator<Item = HealthCheck>, speakers: &[SpeakerEndpoint]) {
        let mut previous = std::mem::take(&mut self.running);
        for check in wanted.take(MAX_RUNNING) {
            let address = speakers.iter().filter(|speaker| speaker.node == check.node).find_map(|it| it.address);
            let handle = previous.remove(&check).or_else(|| Some(self.start(&check, (address?, check.port).into())));
            self.running.extend(handle.map(|handle| (check, handle)));
        }
        previous.values().for_each(AbortHandle::abort);
    }

    /// The next results; `None` while no check runs.
    pub(super) async fn next(&mut self) -> Option<Vec<(HealthCheck, Health)>> {
        self.results.by_ref().ready_chunks(MAX_RUNNING).next().await
    }

    fn start(&mut self, check: &HealthCheck, socket: SocketAddr) -> AbortHandle {
        let (results, handle) = stream::abortable(stream::repeat(check.clone()).then(move |check| async move {
            sleep(INTERVAL).await;
            (check, ask(socket).await)
        }));
        self.results.push(results.boxed());
        handle
    }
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
