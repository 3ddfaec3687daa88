//! Finds out whether another process on this node, such as MetalLB's speaker, has the session with a router.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};

/// `TCP_ESTABLISHED`, as `/proc/net/tcp` writes it (net/tcp_states.h).
const ESTABLISHED: &str = "01";
/// The port on which a routing daemon accepts a router's connection.
const BGP_PORT: u16 = 179;

/// Whether the node has a BGP connection from `local` to `router`. The caller must have closed its own.
///
/// A busy node has many sockets, so the table is read off the sessions' thread. An unreadable table counts as empty.
pub(super) async fn is_connected(local: IpAddr, router: SocketAddr) -> bool {
    let search = move || {
        // A dual-stack socket lists its IPv4 connection in the second table.
        let tables =
            ["tcp", "tcp6"].into_iter().filter_map(|name| File::open(format!("/proc/thread-self/net/{name}")).ok());
        tables
            .flat_map(|table| BufReader::new(table).lines().map_while(Result::ok))
            .any(|row| joins(&row, local, router))
    };
    tokio::task::spawn_blocking(search).await.unwrap_or(false)
}

/// Whether a row (`sl local_address rem_address st …`) is a BGP connection between the two, in either direction.
fn joins(row: &str, local: IpAddr, router: SocketAddr) -> bool {
    let fields: Vec<_> = row.split_whitespace().take(4).collect();
    let [_, near, far, ESTABLISHED] = fields[..] else { return false };
    let Some((near, far)) = endpoint(near).zip(endpoint(far)) else { return false };
    near.ip() == local && far.ip() == router.ip() && (far.port() == router.port() || near.port() == BGP_PORT)
}

/// The kernel writes an address as hexadecimal words of 32 bits in the host's byte order.
fn endpoint(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let word = |start: usize| Some(u32::from_str_radix(address.get(start..start + 8)?, 16).ok()?.to_ne_bytes());
    let bytes = (0..address.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.concat();
    let ipv4 = <[u8; 4]>::try_from(&bytes[..]).map(IpAddr::from);
    let address = ipv4.or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from)).ok()?;
    Some(SocketAddr::new(address.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpListener, TcpStream};

    use super::*;

    #[tokio::test]
    async fn open_connection_is_found_until_it_is_closed() {
        let local = IpAddr::from(Ipv4Addr::LOCALHOST);
        // Other tests keep connecting to closed ports of 127.0.0.1, and this listener could get one of those.
        let listener = TcpListener::bind("127.0.179.1:0").unwrap();
        let router = listener.local_addr().unwrap();
        let connection = TcpStream::connect(router).unwrap();
        assert!(is_connected(local, router).await);
        assert!(!is_connected([127, 0, 0, 2].into(), router).await);
        drop(connection);
        assert!(!is_connected(local, router).await);
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn connection_that_the_router_opened_to_a_dual_stack_socket_counts() {
        let row = "0: 0000000000000000FFFF00000A0200C0:00B3 0000000000000000FFFF0000010200C0:D431 01 00000000:00000000";
        let (local, router) = ([192, 0, 2, 10].into(), SocketAddr::from(([192, 0, 2, 1], 179)));
        assert!(joins(row, local, router));
        assert!(!joins(&row.replace(":00B3", ":0016"), local, router), "the router's SSH connection");
    }
}
