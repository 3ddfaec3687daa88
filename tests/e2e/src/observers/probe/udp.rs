//! Clients of the workload's UDP server.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use jiff::Timestamp;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::report::{Answer, Attempt, Failure, Report};
use super::{CONNECT_TIMEOUT, Probe};
use crate::network::netns::Netns;

/// The port of the Service, and of its pods.
pub const PORT: u16 = 5353;

/// Where the requests of a client come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ports {
    /// Each has a new port, as with DNS.
    New,
    /// All are one flow, as with WireGuard.
    Same,
}

impl Probe {
    /// Starts sending one request at a time, at most one in `every`. The `message` of each answer is the source that the
    /// pod has seen.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start_udp(netns: &Netns, address: IpAddr, ports: Ports, every: Duration) -> Result<Self> {
        let (stop, mut stopped) = oneshot::channel();
        let answered = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&answered);
        let thread = netns.thread(move || {
            let started = Timestamp::now();
            let mut socket = connect(address)?;
            let mut attempts = Vec::new();
            while stopped.try_recv() == Err(TryRecvError::Empty) {
                let attempt = attempt(&socket, attempts.len());
                count.fetch_add(usize::from(attempt.outcome.is_ok()), Ordering::Relaxed);
                sleep(every.saturating_sub(attempt.latency));
                attempts.push(attempt);
                if ports == Ports::New {
                    socket = connect(address)?;
                }
            }
            Ok(Report::new(started, Timestamp::now(), attempts))
        })?;
        Ok(Self { stop: Some(stop), thread: Some(thread), answered })
    }
}

/// Takes the ports below the kernel's own range in turn. The kernel would soon repeat a port, and a node would then take
/// the request for a part of the earlier flow.
fn connect(address: IpAddr) -> io::Result<UdpSocket> {
    const FIRST_PORT: usize = 10_000;
    const PORTS: usize = 20_000;
    static USED: AtomicUsize = AtomicUsize::new(0);
    let port = FIRST_PORT + USED.fetch_add(1, Ordering::Relaxed) % PORTS;
    let socket = UdpSocket::bind(format!("{}:{port}", if address.is_ipv4() { "0.0.0.0" } else { "[::]" }))?;
    socket.connect((address, PORT))?;
    socket.set_read_timeout(Some(CONNECT_TIMEOUT))?;
    Ok(socket)
}

fn attempt(socket: &UdpSocket, number: usize) -> Attempt {
    let at = Timestamp::now();
    let began = Instant::now();
    let outcome = exchange(socket, &number.to_string()).map_err(|error| {
        if error.kind() == ErrorKind::WouldBlock { Failure::TimedOut } else { Failure::from_io(&error) }
    });
    Attempt { at, latency: began.elapsed(), outcome }
}

/// Skips the late replies to earlier requests.
fn exchange(socket: &UdpSocket, request: &str) -> io::Result<Answer> {
    socket.send(request.as_bytes())?;
    let mut buffer = [0; 256];
    loop {
        let length = socket.recv(&mut buffer)?;
        let reply = String::from_utf8_lossy(&buffer[..length]);
        if let [echo, pod, source] = Vec::from_iter(reply.split(' '))[..]
            && echo == request
        {
            return Ok(Answer { pod: pod.to_owned(), message: source.to_owned() });
        }
    }
}
