//! Tests whether a TCP port is open, without the server noticing.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use socket2::SockRef;
use tokio::net::TcpSocket;
use tokio::time;

/// Answers the SYN-ACK with an RST in place of an ACK, so that the server has no connection to log.
///
/// # Errors
/// The connection fails, or `timeout` expires.
pub async fn connect(server: SocketAddr, timeout: Duration) -> io::Result<()> {
    let socket = if server.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    #[cfg(target_os = "linux")]
    SockRef::from(&socket).set_tcp_quickack(false)?;
    SockRef::from(&socket).set_linger(Some(Duration::ZERO))?;
    time::timeout(timeout, socket.connect(server)).await?.map(drop)
}
