//! The clients of every address: new and open TCP connections, lasting UDP flows, and a host outside the source ranges.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use e2e::network::Plug;
use e2e::observers::connections::{Connections, RESET_LIMIT};
use e2e::observers::probe::Probe;
use jiff::Timestamp;

use super::cluster::{Cluster, OTHER, ROUTED, Target};

pub(super) const INTERVAL: Duration = Duration::from_millis(200);
pub(super) const UDP_PORT: u16 = 53;
/// With this many flows, one almost certainly leads to the failing pod.
const FLOWS: usize = 20;

pub(super) struct Clients<'a> {
    cluster: &'a Cluster<'a>,
    started: Timestamp,
    connections: Vec<Probe>,
    flows: Vec<UdpSocket>,
    excluded: (Vec<Probe>, Plug),
}

pub(super) fn url(address: IpAddr) -> String {
    format!("http://{}/", SocketAddr::new(address, 80))
}

impl<'a> Clients<'a> {
    pub(super) fn start(cluster: &'a Cluster<'a>) -> Result<Self> {
        let (targets, outsider) = (cluster.targets.iter(), cluster.platform.lab.add_client("outsider", 1)?);
        let flows = targets.clone().flat_map(|target| (0..FLOWS).map(|_| open_flow(target))).collect::<Result<_>>()?;
        let connections =
            targets.clone().map(|it| it.client.probe(&url(it.address), INTERVAL)).collect::<Result<_>>()?;
        let limited = targets.filter(|target| target.service != ROUTED);
        let excluded =
            limited.map(|it| Probe::start(outsider.netns(), &url(it.address), INTERVAL)).collect::<Result<_>>()?;
        Ok(Self { cluster, started: Timestamp::now(), connections, flows, excluded: (excluded, outsider) })
    }

    /// Checks that every flow works, that no connection fails from now on, and that the outsider was never served.
    pub(super) fn ensure_served_during(self, work: impl FnOnce() -> Result<()>) -> Result<()> {
        let since = Timestamp::now();
        self.flows.iter().try_for_each(echo)?;
        work()?;
        for (Target { service, address, .. }, probe) in self.cluster.targets.iter().zip(self.connections) {
            let report = probe.stop()?;
            let last = report.attempts().iter().rfind(|it| it.outcome.is_err()).map_or(self.started, |it| it.at);
            let (failed, all, time) = (report.failed(), report.attempts().len(), last.duration_since(self.started));
            let summary =
                format!("{service} at {address}: {failed} of {all} failed, within {:.1} s", time.as_secs_f64());
            ensure!(last <= since && failed < all, "{summary}: {report}");
            self.cluster.platform.lab.log(summary);
        }
        for probe in self.excluded.0 {
            ensure!(probe.answered() == 0, "a client outside the source ranges was served: {}", probe.stop()?);
        }
        Ok(())
    }
}

/// Open TCP connections to each target.
pub(super) struct Held<'a>(&'a Cluster<'a>, Vec<Connections>);

impl<'a> Held<'a> {
    pub(super) fn open(cluster: &'a Cluster<'a>) -> Result<Self> {
        let all = cluster.targets.iter().map(|it| Connections::open(it.client.netns(), &[it.address], FLOWS));
        Ok(Self(cluster, all.collect::<Result<_>>()?))
    }

    pub(super) fn request(&mut self) {
        self.1.iter_mut().for_each(|held| held.request("/version"));
    }

    /// Checks that each request gets a response or a reset, and a response if the connection does not need `victim`.
    /// The limit counts from `began`.
    pub(super) fn ensure_no_hang(self, victim: &str, began: Instant) -> Result<()> {
        for (Target { service, address, .. }, mut held) in self.0.targets.iter().zip(self.1) {
            let counts = held.wait_responses(RESET_LIMIT.saturating_sub(began.elapsed()));
            let summary =
                format!("open connections to {service} at {address}: {counts}, after {:.1?}", began.elapsed());
            let unaffected = held.counts(|it| *service == OTHER && it.node != victim);
            ensure!(counts.hung == 0 && unaffected.reset == 0, "{summary}");
            self.0.platform.lab.log(summary);
        }
        Ok(())
    }
}

fn open_flow(&Target { address, ref client, .. }: &Target) -> Result<UdpSocket> {
    let any = if address.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" };
    let socket = client.netns().within(move || Ok(UdpSocket::bind(any)?))?;
    socket.connect((address, UDP_PORT))?;
    socket.set_read_timeout(Some(Duration::from_secs(5)))?;
    echo(&socket).map(|()| socket)
}

fn echo(socket: &UdpSocket) -> Result<()> {
    socket.send(&[0])?;
    socket.recv(&mut [0]).map(drop).with_context(|| format!("the UDP flow to {:?} has no reply", socket.peer_addr()))
}
