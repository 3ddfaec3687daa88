//! Sends the TCP segments of reachability probes and of the relay's self-test, and receives them before netfilter does.

use std::collections::BTreeMap;
use std::io;
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use socket2::{Domain, SockFilter, Socket, Type};
use speaker_core::Mac;
use speaker_core::bgp::Family;
use speaker_core::reachability::Segment;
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

/// A socket that sends IP packets past netfilter and the routes. It receives nothing, so it costs other packets nothing.
#[derive(Default)]
pub(crate) struct Sender(Option<Socket>);

impl Sender {
    pub(crate) fn send(&mut self, segment: &Segment, interface: u32, to: Mac) -> io::Result<()> {
        let socket = self.0.take().map_or_else(open_unbound, Ok)?;
        let destination = link_layer_address(interface, ethertype(Family::of(segment.source.ip())), to);
        self.0.insert(socket).send_to(&segment.encode(), &destination).map(drop)
    }
}

/// A socket that receives IP packets of one family. While it is open, the kernel clones every packet of that family on
/// its interfaces, whatever the filter says.
pub(crate) struct Listener(AsyncFd<Socket>);

impl Listener {
    pub(crate) fn for_probes(family: Family) -> io::Result<Self> {
        Self::open(ALL_INTERFACES, family, &filter::probe_answers(family))
    }

    pub(crate) fn for_self_test(interface: u32, family: Family) -> io::Result<Self> {
        Self::open(interface, family, &filter::self_test(family))
    }

    fn open(interface: u32, family: Family, filter: &[SockFilter]) -> io::Result<Self> {
        let socket = open_unbound()?;
        socket.attach_filter(filter)?;
        socket.bind(&link_layer_address(interface, ethertype(family), Mac::ZERO))?;
        readable::register(socket).map(Self)
    }

    /// Closes the socket on another thread, because the kernel blocks that call for an RCU grace period.
    pub(crate) fn close(self) {
        let socket = self.0.into_inner();
        tokio::task::spawn_blocking(move || drop(socket));
    }

    /// An error means that the interface has gone down. The kernel reports it once, and the socket stays bound.
    async fn receive(&self) -> io::Result<(Vec<u8>, Mac)> {
        let mut buffer = [MaybeUninit::new(0); CAPACITY];
        let (length, sender) = self.0.async_io(Interest::READABLE, |socket| socket.recv_from(&mut buffer)).await?;
        // SAFETY: every byte was initialized above.
        let packet = buffer.iter().take(length).map(|byte| unsafe { byte.assume_init() }).collect();
        let mut sender = sender.as_storage();
        // SAFETY: a packet socket reports its senders as sockaddr_ll.
        let [mac @ .., _, _] = unsafe { sender.view_as::<libc::sockaddr_ll>() }.sll_addr;
        Ok((packet, Mac(mac)))
    }
}

/// The start of the next packet on any of these sockets, and the source address of its frame. Returns `None` if there
/// is no socket.
pub(crate) async fn receive<K>(listeners: &BTreeMap<K, Listener>) -> Option<io::Result<(Vec<u8>, Mac)>> {
    let mut receiving = FuturesUnordered::from_iter(listeners.values().map(Listener::receive));
    receiving.next().await
}

/// The kernel adds and removes the link-layer header.
fn open_unbound() -> io::Result<Socket> {
    Socket::new(Domain::PACKET, Type::DGRAM.nonblocking(), None)
}

fn ethertype(family: Family) -> libc::c_int {
    if family == Family::V4 { libc::ETH_P_IP } else { libc::ETH_P_IPV6 }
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
