//! The handover socket. Both ends accept only a process of the same user: any other on the host's network could
//! silence the node or take its sessions.

use std::io;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net;
use std::time::Duration;

use tokio::io::AsyncReadExt;
use tokio::net::{UnixListener, UnixStream};

/// The wait after a failed accept, such as for lack of descriptors.
const ACCEPT_RETRY: Duration = Duration::from_secs(1);

/// Listens under an abstract name. Fails if another process has it.
pub(crate) fn listen(name: &str) -> io::Result<UnixListener> {
    let listener = net::UnixListener::bind_addr(&net::SocketAddr::from_abstract_name(name)?)?;
    listener.set_nonblocking(true)?;
    UnixListener::from_std(listener)
}

/// Whether a process listens under this name. Unlike a connection, the check does not start a handover.
pub(crate) fn is_taken(name: &str) -> bool {
    listen(name).is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse)
}

/// The next speaker that connects. Cancel-safe.
pub(crate) async fn accept(listener: &UnixListener) -> UnixStream {
    loop {
        match listener.accept().await {
            Ok((stream, _)) if is_same_user(&stream) => return stream,
            Ok(_) => tracing::warn!("refused a handover to a process of another user"),
            Err(_) => tokio::time::sleep(ACCEPT_RETRY).await,
        }
    }
}

/// Connects to the speaker that listens under this name, if there is one.
pub(crate) fn connect(name: &str) -> Option<UnixStream> {
    let stream = net::UnixStream::connect_addr(&net::SocketAddr::from_abstract_name(name).ok()?).ok()?;
    stream.set_nonblocking(true).ok()?;
    UnixStream::from_std(stream).ok().filter(is_same_user)
}

/// Resolves when the other speaker has closed the connection or ended.
pub(crate) async fn closed(stream: &mut UnixStream) {
    while stream.read_u8().await.is_ok() {}
}

fn is_same_user(stream: &UnixStream) -> bool {
    let own = std::fs::metadata("/proc/self").map(|own| own.uid());
    stream.peer_cred().is_ok_and(|peer| own.is_ok_and(|own| own == peer.uid()))
}
