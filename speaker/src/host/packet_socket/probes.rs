//! Sends the TCP segments of reachability probes and of the relay's self-test, and receives them before netfilter does.

use std::io;
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr};

use socket2::{Domain, Socket, Type};
use speaker_core::Mac;
use speaker_core::bgp::Family;
use speaker_core::node_rules::relay::self_test;
use speaker_core::reachability::SEQUENCE_TAG;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use super::filter;
use super::tap::link_layer_address;
use crate::host::socket_options::set_minimum_ttl;
use crate::host::{readable, vrf};

/// The longest IPv4 header, and a TCP header without its options.
const CAPACITY: usize = 80;
/// An answer may return through another interface, such as an overlay's.
const ALL_INTERFACES: u32 = 0;
const SYN_OR_RST: u8 = 0x06;
const ACK: u8 = 0x10;

/// A socket for the IP packets of one family. The kernel adds and removes the link-layer header.
pub(crate) struct ProbeSocket {
    socket: AsyncFd<Socket>,
    ethertype: libc::c_int,
}

impl ProbeSocket {
    pub(crate) fn for_probes(family: Family) -> io::Result<Self> {
        Self::open(family, SEQUENCE_TAG, SYN_OR_RST)
    }

    pub(crate) fn for_self_test(family: Family) -> io::Result<Self> {
        Self::open(family, self_test::TAG, ACK)
    }

    fn open(family: Family, tag: u16, flags: u8) -> io::Result<Self> {
        let ethertype = if family == Family::V4 { libc::ETH_P_IP } else { libc::ETH_P_IPV6 };
        let socket = Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), None)?;
        socket.attach_filter(&filter::tagged_segments(family, tag, flags))?;
        socket.bind(&link_layer_address(ALL_INTERFACES, ethertype, Mac::ZERO))?;
        Ok(Self { socket: readable::register(socket)?, ethertype })
    }

    pub(crate) fn send(&self, packet: &[u8], interface: u32, to: Mac) -> io::Result<()> {
        self.socket.get_ref().send_to(packet, &link_layer_address(interface, self.ethertype, to)).map(drop)
    }

    /// The start of the next packet, and the source address of its frame.
    pub(crate) async fn receive(&self) -> io::Result<(Vec<u8>, Mac)> {
        let mut buffer = [MaybeUninit::new(0); CAPACITY];
        let (length, sender) = self.socket.async_io(Interest::READABLE, |socket| socket.recv_from(&mut buffer)).await?;
        // SAFETY: every byte was initialized above.
        let packet = buffer.iter().take(length).map(|byte| unsafe { byte.assume_init() }).collect();
        let mut sender = sender.as_storage();
        // SAFETY: a packet socket reports its senders as sockaddr_ll.
        let [mac @ .., _, _] = unsafe { sender.view_as::<libc::sockaddr_ll>() }.sll_addr;
        Ok((packet, Mac(mac)))
    }
}

/// [`ProbeSocket::receive`] for a socket that may be closed.
pub(crate) async fn receive(socket: Option<&ProbeSocket>) -> io::Result<(Vec<u8>, Mac)> {
    socket.ok_or(io::ErrorKind::NotConnected)?.receive().await
}

/// Reserves a source port until the socket is dropped.
///
/// The socket listens, and discards the answers by their TTL. The kernel would otherwise answer a SYN-ACK with an RST of
/// its own, and route that to another node than the probed one. On new kernels, a filter here would need `NET_ADMIN`.
pub(crate) fn reserve_port(address: IpAddr, vrf: Option<&str>) -> io::Result<(Socket, SocketAddr)> {
    let any_port = SocketAddr::new(address, 0);
    let socket = vrf::socket(Domain::for_address(any_port), Type::STREAM, vrf)?;
    set_minimum_ttl(&socket, address, u8::MAX)?;
    socket.bind(&any_port.into())?;
    socket.listen(0)?;
    let reserved = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
    Ok((socket, reserved))
}
