//! Holds keep-alive connections to podinfo, and finds out which of them still work.
//!
//! The connections are idle between two checks. [`super::transfer`] has the busy ones.

use std::fmt;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use socket2::{Domain, SockRef, Socket, TcpKeepalive, Type};

use crate::network::netns::Netns;

/// A connection that is silent for this long hangs. TCP retransmits five times meanwhile.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(10);
/// Once a fault's limit has passed, a request gets a response or a reset within this time, unless its pod's node failed.
pub const RESPONSE_LIMIT: Duration = Duration::from_secs(5);
/// A pod's node may be away for this long without any reset, according to docs/concepts/guarantees.md.
pub const TOLERATED_ABSENCE: Duration = Duration::from_secs(10);
/// If that node stays away, a client that has another pod to go to gets its reset within this time of the fault.
pub const RESET_LIMIT: Duration = Duration::from_secs(20);

/// The result of a connection's last request. A connection that has failed gets no further request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// The pod responded.
    Working,
    /// The connection was reset or closed.
    Reset,
    /// Neither a response nor a reset arrived.
    Hung,
}

/// One held connection.
#[derive(Debug)]
pub struct Connection {
    /// The Service's address.
    pub address: IpAddr,
    /// The pod at the other end.
    pub pod: String,
    /// The node of that pod.
    pub node: String,
    /// The result of the last request.
    pub state: State,
    stream: TcpStream,
}

impl Connection {
    /// The client's port, under which a node tracks the connection.
    #[must_use]
    pub fn client_port(&self) -> Option<u16> {
        self.stream.local_addr().ok().map(|address| address.port())
    }

    /// Each connection gets a port of its own. Linux would otherwise reuse a port for another address, and Cilium
    /// breaks the older connection if both lead to the same pod.
    fn open(address: IpAddr) -> Result<Self> {
        let server = SocketAddr::new(address, 80);
        let any: IpAddr = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let socket = Socket::new(Domain::for_address(server), Type::STREAM, None)?;
        if address.is_ipv6() {
            socket.set_only_v6(true)?;
        }
        socket.bind(&SocketAddr::new(any, 0).into())?;
        socket.connect_timeout(&server.into(), HANG_TIMEOUT)?;

        let stream = TcpStream::from(socket);
        send(&stream, "/")?;
        let page: Value = serde_json::from_slice(&receive(&stream, HANG_TIMEOUT)?)?;
        let field = |name: &str| page[name].as_str().map(str::to_owned).with_context(|| format!("no {name} in {page}"));
        Ok(Self { address, pod: field("hostname")?, node: field("message")?, state: State::Working, stream })
    }
}

/// Held connections. Dropping them closes them.
#[derive(Debug)]
pub struct Connections(Vec<Connection>);

impl Connections {
    /// Opens `count` connections to port 80 of each address, and fetches a page over each.
    ///
    /// # Errors
    /// A connection gets no page from podinfo.
    pub fn open(client: &Netns, addresses: &[IpAddr], count: usize) -> Result<Self> {
        let addresses = addresses.repeat(count);
        let open = |address: IpAddr| Connection::open(address).with_context(|| format!("connecting to {address}"));
        client.within(move || addresses.into_iter().map(open).collect::<Result<Vec<_>>>()).map(Self)
    }

    /// All connections, also those that have failed.
    pub fn iter(&self) -> impl Iterator<Item = &Connection> {
        self.0.iter()
    }

    /// Makes each connection send a TCP keepalive whenever it has been silent for [`HANG_TIMEOUT`]. It gives up only
    /// after ten minutes, so the caller's timeout decides whether it hangs.
    ///
    /// # Errors
    /// The kernel refuses the option.
    pub fn keep_alive(&self) -> Result<()> {
        let keepalive = TcpKeepalive::new().with_time(HANG_TIMEOUT).with_interval(HANG_TIMEOUT).with_retries(60);
        Ok(self.iter().try_for_each(|connection| SockRef::from(&connection.stream).set_tcp_keepalive(&keepalive))?)
    }

    /// Requests a page over each connection, and counts the results.
    pub fn check(&mut self) -> Counts {
        self.request("/version");
        self.wait_responses(HANG_TIMEOUT)
    }

    /// Sends a request over each connection. [`Connections::wait_responses`] must follow.
    pub fn request(&mut self, path: &str) {
        self.update(|stream| send(stream, path));
    }

    /// Reads the responses to [`Connections::request`], and counts the results. All connections share the timeout.
    pub fn wait_responses(&mut self, timeout: Duration) -> Counts {
        let deadline = Instant::now() + timeout;
        self.update(|stream| receive(stream, deadline.saturating_duration_since(Instant::now())).map(drop));
        self.counts(|_| true)
    }

    /// Counts the last results of some connections.
    pub fn counts(&self, is_selected: impl Fn(&Connection) -> bool) -> Counts {
        let count = |state: State| self.iter().filter(|it| it.state == state && is_selected(it)).count();
        Counts { working: count(State::Working), reset: count(State::Reset), hung: count(State::Hung) }
    }

    fn update(&mut self, step: impl Fn(&TcpStream) -> io::Result<()>) {
        for connection in self.0.iter_mut().filter(|it| it.state == State::Working) {
            if let Err(error) = step(&connection.stream) {
                let is_silent = matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
                connection.state = if is_silent { State::Hung } else { State::Reset };
            }
        }
    }
}

/// The number of connections in each [`State`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct Counts {
    /// See [`State::Working`].
    pub working: usize,
    /// See [`State::Reset`].
    pub reset: usize,
    /// See [`State::Hung`].
    pub hung: usize,
}

impl Counts {
    /// Checks that all connections are in one state.
    ///
    /// # Errors
    /// A connection is in another state, or there is no connection.
    pub fn ensure_all(self, state: State) -> Result<()> {
        let count = match state {
            State::Working => self.working,
            State::Reset => self.reset,
            State::Hung => self.hung,
        };
        ensure!(count > 0 && count == self.working + self.reset + self.hung, "expected only {state:?}, but got {self}");
        Ok(())
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} working, {} reset, {} hung", self.working, self.reset, self.hung)
    }
}

fn send(mut stream: &TcpStream, path: &str) -> io::Result<()> {
    stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: lab\r\n\r\n").as_bytes())
}

/// Reads the body of one response. podinfo states the length of every short body.
fn receive(stream: &TcpStream, timeout: Duration) -> io::Result<Vec<u8>> {
    // A socket refuses a timeout of zero.
    stream.set_read_timeout(Some(timeout.max(Duration::from_millis(1))))?;
    let (mut reader, mut length) = (BufReader::new(stream), None);
    for line in reader.by_ref().lines() {
        let line = line?;
        if line.is_empty() {
            break;
        }
        length = line.strip_prefix("Content-Length: ").and_then(|text| text.parse::<usize>().ok()).or(length);
    }
    let mut body = vec![0; length.ok_or(ErrorKind::UnexpectedEof)?];
    reader.read_exact(&mut body)?;
    Ok(body)
}
