//! The TCP side of a session: finding the peer, connecting, reading, writing and closing.

use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use socket2::{SockRef, Socket, TcpKeepalive, Type};
use speaker_core::bgp::{ConnectFailure, PeerConfig};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time;

use super::path::{self, Path};
use crate::host::socket_options::{
    control_socket, set_md5_password, set_minimum_ttl, socket_address, unacknowledged_for,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a closing connection may take to deliver its last bytes.
const LINGER: Duration = Duration::from_millis(500);
/// How long the router's TCP may stay silent. With hold time 0, nothing else notices a router that lost its power. Data
/// sent just before the end restarts the count, so twice this time must stay below a minute.
const SILENCE_LIMIT: Duration = Duration::from_secs(25);
/// The time between TCP keepalive probes on an idle connection.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// The connection of a session, or the present step towards one.
pub(super) enum Transport {
    Closed,
    Resolving(BoxFuture<'static, Result<Path, ConnectFailure>>),
    Connecting(Path, BoxFuture<'static, Result<TcpStream, ConnectFailure>>),
    Open(TcpStream),
}

pub(super) enum Event {
    Resolved(Path),
    Connected(Path),
    ConnectFailed(ConnectFailure),
    /// This many bytes are in the buffer.
    Received(usize),
    /// This many bytes went out.
    Sent(usize),
    Lost(String),
    /// The router was silent for [`SILENCE_LIMIT`]. The connection had this local port.
    Silent(Option<u16>),
}

impl Transport {
    pub(super) fn start(config: PeerConfig, host: Option<IpAddr>) -> Self {
        let resolve = async move { path::resolve(&config, host).await.map_err(|error| local(&error)) };
        Self::Resolving(resolve.boxed())
    }

    /// Continues a connection of the previous speaker. The socket keeps its options.
    pub(super) fn adopt(socket: OwnedFd) -> io::Result<Self> {
        TcpStream::from_std(socket.into()).map(Self::Open)
    }

    /// Waits for the next event, and sends `pending` meanwhile. A new connection prefers the local `port`. Cancel-safe.
    pub(super) async fn next(
        &mut self,
        config: &PeerConfig,
        port: Option<u16>,
        pending: &[u8],
        buffer: &mut [u8],
    ) -> Event {
        let (next, event) = match self {
            Self::Closed => std::future::pending().await,
            Self::Resolving(resolving) => match resolving.await {
                Ok(path) => {
                    (Self::Connecting(path, connect(config.clone(), path, port).boxed()), Event::Resolved(path))
                }
                Err(failure) => (Self::Closed, Event::ConnectFailed(failure)),
            },
            Self::Connecting(path, connecting) => match connecting.await {
                Ok(stream) => (Self::Open(stream), Event::Connected(*path)),
                Err(failure) => (Self::Closed, Event::ConnectFailed(failure)),
            },
            Self::Open(stream) => match exchange(stream, pending, buffer).await {
                Ok(Event::Received(0)) => (Self::Closed, Event::Lost("the router closed it".to_owned())),
                Ok(event) => return event,
                Err(error) if is_silence(&error) => {
                    (Self::Closed, Event::Silent(stream.local_addr().ok().map(|local| local.port())))
                }
                Err(error) => (Self::Closed, Event::Lost(error.to_string())),
            },
        };
        *self = next;
        event
    }

    /// How long the router's TCP has owed an acknowledgment, if it owes one.
    pub(super) fn unacknowledged_for(&self) -> Option<Duration> {
        let Self::Open(stream) = self else { return None };
        unacknowledged_for(&SockRef::from(stream)).ok()?
    }

    /// Closes at once, which frees the local port. Returns that port.
    pub(super) fn abort(&mut self) -> Option<u16> {
        let Self::Open(stream) = std::mem::replace(self, Self::Closed) else { return None };
        SockRef::from(&stream).set_linger(Some(Duration::ZERO)).ok()?;
        stream.local_addr().ok().map(|local| local.port())
    }

    /// Sends the last bytes and closes.
    pub(super) async fn close(&mut self, last: &[u8]) {
        let Self::Open(mut stream) = std::mem::replace(self, Self::Closed) else { return };
        let orderly = async {
            stream.write_all(last).await?;
            stream.shutdown().await?;
            // Closing with unread data sends a reset, which can make the router discard our NOTIFICATION.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        let _closed_anyway = time::timeout(LINGER, orderly).await;
    }
}

async fn exchange(stream: &mut TcpStream, pending: &[u8], buffer: &mut [u8]) -> io::Result<Event> {
    let (mut reader, mut writer) = stream.split();
    tokio::select! {
        read = reader.read(buffer) => read.map(Event::Received),
        written = writer.write(pending), if !pending.is_empty() => written.map(Event::Sent),
    }
}

/// The kernel reports the last routing or ARP error in place of the timeout, if there was one.
fn is_silence(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable)
}

/// The reason of [`Event::Silent`], for `lastError`.
pub(super) fn silence() -> String {
    format!("the router did not answer TCP for {} s", SILENCE_LIMIT.as_secs())
}

async fn connect(config: PeerConfig, path: Path, port: Option<u16>) -> Result<TcpStream, ConnectFailure> {
    let socket = socket(&config, path, port).map_err(|error| local(&error))?;
    let connecting =
        TcpSocket::from_std_stream(socket.into()).connect(socket_address(path.peer, config.port, path.scope));
    let connected = time::timeout(CONNECT_TIMEOUT, connecting).await.unwrap_or_else(|elapsed| Err(elapsed.into()));
    connected.map_err(|error| {
        let (kind, on_link) = (error.kind(), path.on_link);
        if kind == ErrorKind::ConnectionRefused {
            ConnectFailure::Refused
        } else if kind == ErrorKind::TimedOut {
            ConnectFailure::TimedOut { on_link }
        } else if matches!(kind, ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable) {
            ConnectFailure::Unreachable { on_link }
        } else {
            ConnectFailure::Local(format!("cannot connect: {error}"))
        }
    })
}

/// A socket with every protection that the settings ask for, or none at all.
fn socket(config: &PeerConfig, path: Path, port: Option<u16>) -> io::Result<Socket> {
    let socket = control_socket(path.peer, Type::STREAM, config.ttl(), config.vrf.as_deref())?;
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(PROBE_INTERVAL).with_interval(PROBE_INTERVAL))?;
    socket.set_tcp_user_timeout(Some(SILENCE_LIMIT))?;
    if let Some(ttl) = config.minimum_ttl() {
        set_minimum_ttl(&socket, path.peer, ttl).map_err(|error| context("cannot enable ttlSecurity", &error))?;
    }
    if let Some(password) = &config.password {
        set_md5_password(&socket, path.peer, password.expose()).map_err(|error| match error.raw_os_error() {
            Some(libc::ENOPROTOOPT) => io::Error::other("this node's kernel has no TCP MD5 (CONFIG_TCP_MD5SIG)"),
            _ => context("cannot set the TCP MD5 password", &error),
        })?;
    }
    let bind = |port| socket.bind(&socket_address(path.local.connection, port, path.scope).into());
    if port.is_none_or(|port| bind(port).is_err()) {
        bind(0).map_err(|error| context("cannot bind the source address", &error))?;
    }
    Ok(socket)
}

fn context(step: &str, error: &io::Error) -> io::Error {
    io::Error::other(format!("{step}: {error}"))
}

fn local(error: &dyn std::error::Error) -> ConnectFailure {
    ConnectFailure::Local(error.to_string())
}
