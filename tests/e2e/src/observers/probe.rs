//! An HTTP probe that opens a new TCP connection at a fixed interval and records the result of each attempt.
//!
//! Attempts start on schedule even while earlier ones hang, so the probe sees the start and end of every outage. The
//! report includes every attempt. Connections are never reused or retried.

pub mod report;
#[cfg(test)]
mod tests;
pub mod udp;

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use hyper::Uri;
use jiff::Timestamp;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, timeout};
use tokio_rustls::TlsConnector;

use crate::faults::api_proxy::relay::client_tls;
use crate::network::netns::Netns;
use report::{Answer, Attempt, Failure, Report};

/// The connect timeout. Kernels complete a handshake in microseconds, even under load. The timeout is below the SYN
/// retransmission after one second (RFC 6298 §2), which would let an attempt that started during an outage succeed.
pub const CONNECT_TIMEOUT: Duration = Duration::from_millis(900);
/// The timeout for the page after connecting. It is long, because an overloaded machine delays the server process.
pub const PAGE_TIMEOUT: Duration = Duration::from_secs(5);

/// A running probe. Dropping it stops it, and [`Probe::stop`] also returns its report.
pub struct Probe {
    stop: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<Result<Report>>>,
    answered: Arc<AtomicUsize>,
}

impl Probe {
    /// Starts requesting `url` (`http://ADDRESS[:PORT]/…`, without host names) from a namespace, at the interval
    /// `every`.
    ///
    /// # Errors
    /// The URL is not of that form, or the thread cannot be started.
    pub fn start(netns: &Netns, url: &str, every: Duration) -> Result<Self> {
        Self::spawn(netns, Target::parse(url)?, every)
    }

    /// Like [`Probe::start`] for an `https://` URL. It trusts the certificate authority in the file `authority`.
    ///
    /// # Errors
    /// As [`Probe::start`], or the file cannot be read.
    pub fn start_tls(netns: &Netns, url: &str, authority: &Path, every: Duration) -> Result<Self> {
        let plain = Target::parse(&url.replacen("https://", "http://", 1))?;
        let tls = TlsConnector::from(Arc::new(client_tls(authority)?));
        Self::spawn(netns, Target { tls: Some(tls), ..plain }, every)
    }

    fn spawn(netns: &Netns, target: Target, every: Duration) -> Result<Self> {
        let (stop, stopped) = oneshot::channel();
        let answered = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&answered);
        let thread = netns.thread(move || run(Arc::new(target), every, (stopped, count)))?;
        Ok(Probe { stop: Some(stop), thread: Some(thread), answered })
    }

    /// How many attempts were answered so far.
    #[must_use]
    pub fn answered(&self) -> usize {
        self.answered.load(Ordering::Relaxed)
    }

    /// Stops the probe and returns its report. Running attempts may take [`CONNECT_TIMEOUT`] plus [`PAGE_TIMEOUT`] to
    /// finish.
    ///
    /// # Errors
    /// The probe could not run at all.
    pub fn stop(mut self) -> Result<Report> {
        self.stop.take();
        let thread = self.thread.take().context("the probe is already stopped")?;
        thread.join().map_err(|_| anyhow!("the probe panicked"))?
    }
}

struct Target {
    address: SocketAddr,
    request: String,
    tls: Option<TlsConnector>,
}

impl Target {
    fn parse(url: &str) -> Result<Self> {
        let uri: Uri = url.parse().with_context(|| format!("URL {url}"))?;
        ensure!(uri.scheme_str() == Some("http"), "URL {url}: probes only support http");
        let host = uri.host().with_context(|| format!("URL {url} has no host"))?;
        let ip =
            host.trim_matches(['[', ']']).parse().with_context(|| format!("URL {url}: {host} is not an IP address"))?;
        let path = uri.path_and_query().map_or("/", |path| path.as_str());
        let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\nAccept: */*\r\n\r\n");
        let address = SocketAddr::new(ip, uri.port_u16().unwrap_or(80));
        Ok(Target { address, request, tls: None })
    }
}

/// The stop signal, and the counter of successful attempts.
type Control = (oneshot::Receiver<()>, Arc<AtomicUsize>);

fn run(target: Arc<Target>, every: Duration, control: Control) -> Result<Report> {
    // Use a single thread, because only this thread has entered the namespace.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting a probe")?;
    runtime.block_on(probe(target, every, control))
}

async fn probe(target: Arc<Target>, every: Duration, (mut stopped, answered): Control) -> Result<Report> {
    let started = Timestamp::now();
    let mut ticks = interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Burst);
    let mut running = JoinSet::new();
    let mut attempts = Vec::new();
    loop {
        tokio::select! {
            // Poll the timer first, so that every interval gets its attempt, even under load.
            biased;
            _ = ticks.tick() => { running.spawn(attempt(Arc::clone(&target))); }
            // The probe was stopped or dropped.
            _ = &mut stopped => break,
            Some(ended) = running.join_next() => {
                let attempt: Attempt = ended.context("an attempt panicked")?;
                answered.fetch_add(usize::from(attempt.outcome.is_ok()), Ordering::Relaxed);
                attempts.push(attempt);
            }
        }
    }
    while let Some(ended) = running.join_next().await {
        attempts.push(ended.context("an attempt panicked")?);
    }
    Ok(Report::new(started, Timestamp::now(), attempts))
}

async fn attempt(target: Arc<Target>) -> Attempt {
    let (at, began) = (Timestamp::now(), Instant::now());
    let outcome = fetch(&target).await.and_then(|page| Answer::parse(&page));
    Attempt { at, latency: began.elapsed(), outcome }
}

async fn fetch(target: &Target) -> Result<Vec<u8>, Failure> {
    let stream = within(CONNECT_TIMEOUT, TcpStream::connect(target.address)).await?;
    within(PAGE_TIMEOUT, async {
        match &target.tls {
            Some(tls) => {
                // Nagle's algorithm would hold the request until the server acknowledges the end of the handshake.
                stream.set_nodelay(true)?;
                exchange(tls.connect(target.address.ip().into(), stream).await?, &target.request).await
            }
            None => exchange(stream, &target.request).await,
        }
    })
    .await
}

async fn exchange(mut stream: impl AsyncRead + AsyncWrite + Unpin, request: &str) -> io::Result<Vec<u8>> {
    stream.write_all(request.as_bytes()).await?;
    let mut page = Vec::new();
    stream.read_to_end(&mut page).await?;
    Ok(page)
}

async fn within<T>(limit: Duration, step: impl Future<Output = io::Result<T>>) -> Result<T, Failure> {
    match timeout(limit, step).await {
        Ok(outcome) => outcome.map_err(|error| Failure::from_io(&error)),
        Err(_elapsed) => Err(Failure::TimedOut),
    }
}
