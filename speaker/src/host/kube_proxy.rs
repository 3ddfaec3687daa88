//! Polls the health endpoint of this node's kube-proxy.
//!
//! The result is `Unhealthy` if kube-proxy returns 503, and `Unknown` if it refuses connections. The announcer treats a
//! refusal as unhealthy while kube-proxy is healthy on another node. Either result takes [`FAILURE_THRESHOLD`]
//! consecutive failures, because a restarting kube-proxy briefly does both while its rules keep working. Timeouts and
//! other status codes change nothing. A Cilium agent that does not forward yet counts as `Unhealthy` at once.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use crds::speaker::KubeProxyHealth;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time;

use super::cilium;

/// Time between checks.
const INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of one check.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Consecutive failures that change the health.
const FAILURE_THRESHOLD: u32 = 5;

/// The result of one check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CheckResult {
    /// Status 200.
    Good,
    /// Status 503.
    Bad,
    /// The connection was refused.
    Refused,
    /// A timeout or any other outcome.
    Unclear,
}

/// Derives the health from consecutive check results.
#[derive(Debug, Default)]
pub(crate) struct Monitor {
    health: Option<KubeProxyHealth>,
    failures: u32,
}

impl Monitor {
    /// Records a result and returns the current health, if it is known.
    pub(crate) fn record(&mut self, result: CheckResult) -> Option<KubeProxyHealth> {
        match result {
            CheckResult::Good => {
                self.failures = 0;
                self.health = Some(KubeProxyHealth::Healthy);
            }
            CheckResult::Bad => self.record_failure(KubeProxyHealth::Unhealthy),
            CheckResult::Refused => self.record_failure(KubeProxyHealth::Unknown),
            CheckResult::Unclear => {}
        }
        self.health
    }

    fn record_failure(&mut self, health: KubeProxyHealth) {
        self.failures = self.failures.saturating_add(1);
        if self.failures >= FAILURE_THRESHOLD {
            self.health = Some(health);
        }
    }
}

/// Polls forever. `health` is `None` until it is known. `answers` follows every check at once, and is false after a
/// refusal or a 503.
pub(super) async fn follow(
    address: SocketAddr,
    mut cilium: cilium::Startup<impl Fn() -> Option<Vec<IpAddr>>>,
    health: watch::Sender<Option<KubeProxyHealth>>,
    answers: watch::Sender<Option<bool>>,
) {
    let mut monitor = Monitor::default();
    let mut tick = time::interval(INTERVAL);
    tick.set_missed_tick_behavior(time::MissedTickBehavior::Delay);
    loop {
        tick.tick().await;
        let result = check(address).await;
        let answered = !matches!(result, CheckResult::Bad | CheckResult::Refused);
        answers.send_if_modified(|answers| answers.replace(answered) != Some(answered));
        let (before, checked) = (*health.borrow(), monitor.record(result));
        let now = if cilium.is_loading().await { Some(KubeProxyHealth::Unhealthy) } else { checked.or(before) };
        if before != now {
            tracing::info!(?before, ?now, "kube-proxy's health changed");
            health.send_replace(now);
        }
    }
}

pub(crate) async fn check(address: SocketAddr) -> CheckResult {
    match time::timeout(TIMEOUT, async { status_code(TcpStream::connect(address).await?).await }).await {
        Ok(Ok(Some(200))) => CheckResult::Good,
        Ok(Ok(Some(503))) => CheckResult::Bad,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => CheckResult::Refused,
        Ok(Ok(_)) | Ok(Err(_)) | Err(_) => CheckResult::Unclear,
    }
}

/// The status code of `GET /healthz`. With HTTP/1.0 the server closes the connection after its response.
pub(super) async fn status_code(mut stream: TcpStream) -> io::Result<Option<u16>> {
    stream.write_all(b"GET /healthz HTTP/1.0\r\nHost: localhost\r\n\r\n").await?;
    // "HTTP/1.1 200" is all that is needed.
    let mut start = [0; 12];
    stream.read_exact(&mut start).await?;
    let code = std::str::from_utf8(&start).ok().and_then(|line| line.rsplit(' ').next());
    Ok(code.and_then(|code| code.parse().ok()))
}

#[cfg(test)]
mod tests;
