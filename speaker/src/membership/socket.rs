//! The dual-stack UDP socket for gossip. Only one speaker binds it at a time; a rollout hands it over.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::host::readable;

/// Room for one heartbeat from each of a thousand members.
const RECEIVE_BUFFER: usize = 1 << 20;
/// The most datagrams that are discarded after a stall.
const DISCARDED: usize = 65_536;

/// The address that listens on both families, or on IPv4 alone if the host has no IPv6.
pub(crate) fn wildcard_address() -> IpAddr {
    match Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP)) {
        Ok(_closed_again) => Ipv6Addr::UNSPECIFIED.into(),
        Err(_) => Ipv4Addr::UNSPECIFIED.into(),
    }
}

/// The bound port. Callers see plain IPv4 addresses, never IPv4-mapped ones.
#[derive(Debug)]
pub(super) struct Port {
    socket: AsyncFd<UdpSocket>,
    domain: Domain,
}

impl Port {
    /// Binds the port. Must be called inside a tokio runtime.
    pub(super) fn open(address: SocketAddr) -> io::Result<Self> {
        let domain = Domain::for_address(address);
        let socket = Socket::new(domain, Type::DGRAM.nonblocking().cloexec(), Some(Protocol::UDP))?;
        if domain == Domain::IPV6 {
            socket.set_only_v6(false)?;
        }
        // The kernel caps the size at net.core.rmem_max.
        let _as_it_is = socket.set_recv_buffer_size(RECEIVE_BUFFER);
        socket.bind(&address.into())?;
        Ok(Self { socket: readable::register(socket.into())?, domain })
    }

    /// Receives a datagram, and returns its length and source.
    ///
    /// # Errors
    /// Socket errors, including those of an earlier send. The port stays open.
    pub(super) async fn receive(&self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let (length, from) = self.socket.async_io(Interest::READABLE, |socket| socket.recv_from(buffer)).await?;
        Ok((length, SocketAddr::new(from.ip().to_canonical(), from.port())))
    }

    /// Sends a datagram without blocking.
    pub(super) fn send(&self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        let ip = match to.ip() {
            IpAddr::V4(ip) if self.domain == Domain::IPV6 => ip.to_ipv6_mapped().into(),
            ip @ (IpAddr::V4(_) | IpAddr::V6(_)) => ip,
        };
        self.socket.get_ref().send_to(datagram, SocketAddr::new(ip, to.port())).map(drop)
    }

    /// Discards the queued datagrams.
    pub(super) fn discard(&self) {
        let mut buffer = [0; 1];
        for _ in 0..DISCARDED {
            if self.socket.get_ref().recv_from(&mut buffer).is_err() {
                return;
            }
        }
    }
}
