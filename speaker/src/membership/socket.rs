//! The dual-stack UDP port for gossip, with one socket for each VRF. Only one speaker binds it at a time; a rollout hands
//! it over.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::task::Poll;

use ipnet::IpNet;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::io::unix::AsyncFd;

use crate::host::links::Link;
use crate::host::{readable, vrf};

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
    default: AsyncFd<UdpSocket>,
    in_vrfs: BTreeMap<String, AsyncFd<UdpSocket>>,
    /// The subnets of this node with their VRFs, in the order in which they are matched.
    subnets: Vec<(IpNet, Option<String>)>,
    /// The position of the socket that is read first, so that a flood in one VRF cannot starve the others.
    turn: usize,
    domain: Domain,
}

impl Port {
    /// Binds the port. Must be called inside a tokio runtime.
    pub(super) fn open(address: SocketAddr) -> io::Result<Self> {
        let domain = Domain::for_address(address);
        let socket = socket(domain, None)?;
        socket.bind(&address.into())?;
        let default = readable::register(socket.into())?;
        Ok(Self { default, in_vrfs: BTreeMap::new(), subnets: Vec::new(), turn: 0, domain })
    }

    /// Keeps the port open in the VRFs of these links. If a subnet is in several VRFs, the default VRF wins.
    pub(super) fn set_links(&mut self, links: &[&Link]) {
        let subnets = links.iter().flat_map(|link| link.subnets.iter().map(|subnet| (*subnet, link.vrf.clone())));
        self.subnets = subnets.collect();
        self.subnets.sort_by_key(|(subnet, vrf)| (std::cmp::Reverse(subnet.prefix_len()), vrf.is_some()));
        let needed = self.subnets.iter().filter_map(|(_, vrf)| vrf.as_ref());
        self.in_vrfs.retain(|vrf, socket| needed.clone().any(|it| it == vrf) && !vrf::is_orphaned(socket.get_ref()));
        for vrf in needed {
            if self.in_vrfs.contains_key(vrf) {
                continue;
            }
            match self.open_in(vrf) {
                Ok(socket) => _ = self.in_vrfs.insert(vrf.clone(), socket),
                Err(error) => tracing::warn!(%vrf, %error, "cannot open the gossip port in a VRF"),
            }
        }
    }

    fn open_in(&self, vrf: &str) -> io::Result<AsyncFd<UdpSocket>> {
        let socket = socket(self.domain, Some(vrf))?;
        vrf::bind_beside(&socket, self.default.get_ref())?;
        readable::register(socket.into())
    }

    fn sockets(&self) -> impl Iterator<Item = &AsyncFd<UdpSocket>> + Clone {
        std::iter::once(&self.default).chain(self.in_vrfs.values())
    }

    /// Receives a datagram, and returns its length and source.
    ///
    /// # Errors
    /// Socket errors, including those of an earlier send. The port stays open.
    pub(super) async fn receive(&mut self, buffer: &mut [u8]) -> io::Result<(usize, SocketAddr)> {
        let count = 1 + self.in_vrfs.len();
        self.turn = (self.turn + 1) % count;
        let received = std::future::poll_fn(|context| {
            for socket in self.sockets().cycle().skip(self.turn).take(count) {
                while let Poll::Ready(mut ready) = socket.poll_read_ready(context)? {
                    if let Ok(received) = ready.try_io(|socket| socket.get_ref().recv_from(buffer)) {
                        return Poll::Ready(received);
                    }
                }
            }
            Poll::Pending
        });
        let (length, from) = received.await?;
        Ok((length, SocketAddr::new(from.ip().to_canonical(), from.port())))
    }

    /// Sends a datagram without blocking, in the VRF that has the destination's subnet.
    pub(super) fn send(&self, datagram: &[u8], to: SocketAddr) -> io::Result<()> {
        let ip = match to.ip() {
            IpAddr::V4(ip) if self.domain == Domain::IPV6 => ip.to_ipv6_mapped().into(),
            ip @ (IpAddr::V4(_) | IpAddr::V6(_)) => ip,
        };
        let vrf = self.subnets.iter().find(|(subnet, _)| subnet.contains(&to.ip())).and_then(|(_, vrf)| vrf.as_ref());
        let socket = vrf.and_then(|vrf| self.in_vrfs.get(vrf)).unwrap_or(&self.default);
        socket.get_ref().send_to(datagram, SocketAddr::new(ip, to.port())).map(drop)
    }

    /// Discards the queued datagrams.
    pub(super) fn discard(&self) {
        let mut buffer = [0; 1];
        for socket in self.sockets() {
            std::iter::from_fn(|| socket.get_ref().recv_from(&mut buffer).ok()).take(DISCARDED).for_each(drop);
        }
    }
}

fn socket(domain: Domain, vrf: Option<&str>) -> io::Result<Socket> {
    let socket = vrf::socket(domain, Type::DGRAM, vrf)?;
    if domain == Domain::IPV6 {
        socket.set_only_v6(false)?;
    }
    // The kernel caps the size at net.core.rmem_max.
    let _as_it_is = socket.set_recv_buffer_size(RECEIVE_BUFFER);
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rtnetlink::LinkUnspec;

    use super::*;
    use crate::testing::{cable, in_own_network, link, netlink};

    /// Ordinary devices stand in for VRFs. Only a socket that is bound to a device can send without a route.
    #[test]
    fn datagrams_use_the_socket_of_their_subnets_vrf() {
        in_own_network(|| async {
            cable(&netlink(), "red", "peer").await;
            netlink().link().set(LinkUnspec::new_with_name("lo").up().build()).execute().await.unwrap();
            let mut port = Port::open(SocketAddr::new(wildcard_address(), 7945)).unwrap();
            let [red, lo] = [("red", "192.0.2.0/24"), ("lo", "127.0.0.0/8")].map(|(vrf, subnet)| Link {
                vrf: Some(vrf.to_owned()),
                subnets: vec![subnet.parse().unwrap()],
                ..link(1)
            });
            let [member, own] = ["192.0.2.2:7945", "127.0.0.1:7945"].map(|it| it.parse::<SocketAddr>().unwrap());
            port.set_links(&[&red, &lo]);
            port.send(b"a", member).unwrap();
            port.send(b"bc", own).unwrap();
            let received = tokio::time::timeout(Duration::from_secs(10), port.receive(&mut [0; 8])).await;
            assert_eq!(received.unwrap().unwrap(), (2, own));
            port.set_links(&[]);
            assert!(port.in_vrfs.is_empty() && port.send(b"a", member).is_err());
        });
    }
}
