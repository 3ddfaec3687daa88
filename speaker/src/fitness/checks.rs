//! Asks the health ports of this node's service proxy and of Cilium's agents, and looks for this node's pods.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use futures::future::join_all;
use speaker_core::fitness::{AgentPorts, Check, ListedPods, PodAnswer};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time;

pub(super) const CILIUM_PORT: u16 = 4240;
const TIMEOUT: Duration = Duration::from_secs(1);
/// This node's own kernel answers for its pods. The result must come before the first verdict.
const POD_TIMEOUT: Duration = Duration::from_millis(200);
/// Some of the other nodes may be down, or booting too.
const COMPARED_NODES: usize = 5;

/// On a node with an IPv6 address, k3s binds ::1 in place of 127.0.0.1.
pub(super) async fn proxy(address: SocketAddr) -> Check {
    let check = ask(address).await;
    if check != Check::Refused || address.ip() != Ipv4Addr::LOCALHOST {
        return check;
    }
    Some(ask((Ipv6Addr::LOCALHOST, address.port()).into()).await)
        .filter(|it| matches!(it, Check::Good | Check::Bad))
        .unwrap_or(check)
}

pub(super) async fn agents(own: IpAddr, nodes: &[IpAddr], port: u16, has_interface: bool) -> AgentPorts {
    let is_closed = is_open(own, port).await == Some(false);
    let others = nodes.iter().copied().filter(|node| is_closed && *node != own).take(COMPARED_NODES);
    let answers = join_all(Vec::from_iter(others.map(|node| is_open(node, port)))).await;
    AgentPorts { is_closed, is_open_elsewhere: answers.into_iter().flatten().max(), has_interface }
}

/// The first listed pod that does not exist.
pub(super) async fn missing_pod(pods: ListedPods) -> Option<IpAddr> {
    let checks = pods.into_iter().map(|(address, pod)| async move {
        let answers = join_all(pod.ports.iter().map(|port| ask_pod((address, *port).into()))).await;
        let best = answers.into_iter().max()?;
        (!pod.exists(best)).then_some(address)
    });
    join_all(checks).await.into_iter().flatten().next()
}

async fn ask_pod(address: SocketAddr) -> PodAnswer {
    match runtime::tcp::connect(address, POD_TIMEOUT).await {
        Ok(_) => PodAnswer::Accepted,
        Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => PodAnswer::Refused,
        Err(_) => PodAnswer::None,
    }
}

/// `None` if the node does not answer.
async fn is_open(node: IpAddr, port: u16) -> Option<bool> {
    match time::timeout(TIMEOUT, TcpStream::connect((node, port))).await.ok()? {
        Ok(_) => Some(true),
        Err(error) => (error.kind() == io::ErrorKind::ConnectionRefused).then_some(false),
    }
}

async fn ask(address: SocketAddr) -> Check {
    match time::timeout(TIMEOUT, async { status_code(TcpStream::connect(address).await?).await }).await {
        Ok(Ok(Some(200))) => Check::Good,
        Ok(Ok(Some(503))) => Check::Bad,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => Check::Refused,
        Ok(_) => Check::Unclear,
        Err(_) => Check::Timeout,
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
