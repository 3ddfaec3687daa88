//! The TCP segments that the node rules' tasks send along the host's routes.

use std::net::SocketAddr;

use socket2::{Domain, Socket, Type};
use speaker_core::node_rules::hangs::Connection;

/// Sends each client its [`Connection::tickle`]. A client that does not get it learns of the end when it next sends.
pub(super) fn tickle<'a>(connections: impl IntoIterator<Item = &'a Connection>) {
    let mut outcome = Ok(0);
    for connection in connections {
        // A shared socket's buffer would fill up with the packets for clients that no longer answer ARP.
        let client = SocketAddr::new(connection.client.ip(), 0);
        let socket = Socket::new(Domain::for_address(client), Type::RAW.nonblocking(), Some(libc::IPPROTO_RAW.into()));
        outcome = outcome.and(socket.and_then(|it| it.send_to(&connection.tickle().encode(), &client.into())));
    }
    if let Err(error) = outcome {
        tracing::warn!(%error, "cannot notify a client that its connection has ended; check the outbound firewall");
    }
}
