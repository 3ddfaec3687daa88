//! The UDP sockets of BFD: one receiving port for each family, mode and VRF, and one sending socket for each session.

use std::io::{self, IoSliceMut};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::ops::RangeInclusive;
use std::os::fd::AsRawFd;

use nix::sys::socket::{ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, setsockopt, sockopt};
use serde::{Deserialize, Serialize};
use socket2::{Socket, Type};
use speaker_core::bfd::{self, Packet};
use speaker_core::bgp::Family;

use crate::host::socket_options::{control_socket, socket_address};
use crate::host::vrf;

/// RFC 5881 §4.
const SOURCE_PORTS: RangeInclusive<u16> = 49152..=65535;

/// The two ends of a session.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Endpoints {
    pub(crate) local: IpAddr,
    pub(crate) peer: IpAddr,
    /// The interface index, if the addresses are link-local.
    pub(crate) scope: u32,
    pub(crate) multihop: bool,
    /// The VRF.
    pub(crate) device: Option<String>,
}

impl Endpoints {
    pub(super) fn port(&self) -> Port {
        Port { family: Family::of(self.peer), number: bfd::port(self.multihop) }
    }

    /// The port that the router sends to if it uses the other mode.
    pub(super) fn other_port(&self) -> Port {
        Port { number: bfd::port(!self.multihop), ..self.port() }
    }

    pub(super) fn destination(&self) -> SocketAddr {
        socket_address(self.peer, self.port().number, self.scope)
    }

    /// Whether a packet travelled between these ends.
    pub(super) fn carried(&self, datagram: &Datagram) -> bool {
        let is_link_local = matches!(self.peer, IpAddr::V6(address) if address.is_unicast_link_local());
        (self.peer, self.local) == (datagram.source, datagram.destination)
            && (!is_link_local || self.scope == datagram.interface)
    }

    /// Opens the sending socket, whose port stays the same for the life of the session.
    pub(super) fn open_sender(&self) -> io::Result<UdpSocket> {
        let socket = control_socket(self.peer, Type::DGRAM, u8::MAX, self.device.as_deref())?;
        for port in SOURCE_PORTS.rev() {
            match socket.bind(&socket_address(self.local, port, self.scope).into()) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                bound => return bound.map(|()| socket.into()),
            }
        }
        Err(io::Error::other("no source port is free"))
    }
}

/// A receiving port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Port {
    family: Family,
    number: u16,
}

impl Port {
    fn any_address(self) -> IpAddr {
        match self.family {
            Family::V4 => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            Family::V6 => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
        }
    }

    fn socket(self, vrf: Option<&str>) -> io::Result<Socket> {
        let any = self.any_address();
        let socket = control_socket(any, Type::DGRAM, u8::MAX, vrf)?;
        if any.is_ipv4() {
            setsockopt(&socket, sockopt::Ipv4RecvTtl, &true)?;
            setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?;
        } else {
            socket.set_only_v6(true)?;
            setsockopt(&socket, sockopt::Ipv6RecvHopLimit, &true)?;
            setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?;
        }
        Ok(socket)
    }

    /// Opens the port in a VRF, beside the socket from [`Self::open`].
    pub(super) fn open_in(self, vrf: &str, default: &UdpSocket) -> io::Result<UdpSocket> {
        let socket = self.socket(Some(vrf))?;
        vrf::bind_beside(&socket, default)?;
        Ok(socket.into())
    }

    /// Binds without `SO_REUSEADDR` and `SO_REUSEPORT`. With them the bind could succeed beside another BFD daemon, and
    /// the kernel would give us that daemon's packets.
    pub(super) fn open(self) -> io::Result<UdpSocket> {
        let socket = self.socket(None)?;
        socket.bind(&SocketAddr::new(self.any_address(), self.number).into()).map_err(|error| {
            if error.kind() != io::ErrorKind::AddrInUse {
                return error;
            }
            let number = self.number;
            io::Error::other(format!(
                "UDP port {number} of this node is taken; stop the other BFD daemon or remove bfdProfile"
            ))
        })?;
        Ok(socket.into())
    }
}

/// A datagram and how it arrived.
#[derive(Debug)]
pub(super) struct Datagram {
    /// `None` if it is no valid control packet.
    pub(super) packet: Option<Packet>,
    pub(super) ttl: u8,
    source: IpAddr,
    destination: IpAddr,
    interface: u32,
}

/// Reads one datagram; `None` if its addresses are unknown. Fails when none is waiting.
pub(super) fn receive(socket: &UdpSocket) -> io::Result<Option<Datagram>> {
    let mut payload = [0; 256];
    let mut data = [IoSliceMut::new(&mut payload)];
    let mut control = nix::cmsg_space!(libc::c_int, libc::in6_pktinfo);
    let message = recvmsg::<SockaddrStorage>(socket.as_raw_fd(), &mut data, Some(&mut control), MsgFlags::empty())?;
    let (mut ttl, mut arrival) = (0, None);
    for control in message.cmsgs()? {
        if let ControlMessageOwned::Ipv4Ttl(hops) | ControlMessageOwned::Ipv6HopLimit(hops) = control {
            ttl = u8::try_from(hops).unwrap_or_default();
        } else if let ControlMessageOwned::Ipv4PacketInfo(info) = control {
            arrival = Some((IpAddr::from(info.ipi_addr.s_addr.to_ne_bytes()), info.ipi_ifindex.unsigned_abs()));
        } else if let ControlMessageOwned::Ipv6PacketInfo(info) = control {
            arrival = Some((IpAddr::from(info.ipi6_addr.s6_addr), info.ipi6_ifindex));
        }
    }
    let source = message.address.and_then(|address| {
        let ipv4 = address.as_sockaddr_in().map(|address| IpAddr::V4(address.ip()));
        ipv4.or(address.as_sockaddr_in6().map(|address| IpAddr::V6(address.ip())))
    });
    let length = message.bytes;
    let packet = Packet::decode(&payload[..length]);
    Ok(source.zip(arrival).map(|(source, (destination, interface))| Datagram {
        packet,
        ttl,
        source,
        destination,
        interface,
    }))
}
