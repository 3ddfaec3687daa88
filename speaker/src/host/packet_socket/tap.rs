//! A packet socket for one protocol on one interface.
//!
//! The filter is attached before the socket is bound to its protocol, so that no unfiltered frame is queued.

use std::io::{self, Read};

use socket2::{Domain, Protocol, SockAddr, SockAddrStorage, SockFilter, Socket, Type};
use speaker_core::Mac;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::host::{readable, socket_options};

/// A socket that is bound and filtered.
#[derive(Debug)]
pub(super) struct Tap {
    socket: AsyncFd<Socket>,
    index: u32,
}

/// Additional multicast frames for the interface to accept while the socket is open (packet(7),
/// `PACKET_ADD_MEMBERSHIP`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Multicast {
    Group(Mac),
    AllGroups,
}

impl Tap {
    /// Opens a socket on the interface with this index for this EtherType. Must be called inside a tokio runtime.
    pub(super) fn open(index: u32, ethertype: libc::c_int, filter: &[SockFilter]) -> io::Result<Self> {
        let socket = open_unbound()?;
        socket.attach_filter(filter)?;
        socket.bind(&link_layer_address(index, ethertype, Mac::ZERO))?;
        Ok(Self { socket: readable::register(socket)?, index })
    }

    /// Replaces the filter. Frames that are already queued remain.
    pub(super) fn set_filter(&self, filter: &[SockFilter]) -> io::Result<()> {
        self.socket.get_ref().attach_filter(filter)
    }

    /// Waits for a frame.
    pub(super) async fn readable(&self) -> io::Result<&Self> {
        self.socket.readable().await.map(|_stays_ready| self)
    }

    /// Reads a queued frame, if there is one. An interface that is down is not an error (packet(7)).
    pub(super) fn receive_now(&self, buffer: &mut [u8]) -> io::Result<Option<usize>> {
        match self.socket.try_io(Interest::READABLE, |mut socket| socket.read(buffer)) {
            Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::NetworkDown) => Ok(None),
            read => read.map(Some),
        }
    }

    /// Sends a frame, whatever its EtherType.
    pub(super) fn send(&self, frame: &[u8]) -> io::Result<()> {
        self.socket.get_ref().send(frame).map(|_| ())
    }

    pub(super) fn join(&self, multicast: Multicast) -> io::Result<()> {
        self.set_membership(libc::PACKET_ADD_MEMBERSHIP, multicast)
    }

    pub(super) fn leave(&self, multicast: Multicast) -> io::Result<()> {
        self.set_membership(libc::PACKET_DROP_MEMBERSHIP, multicast)
    }

    fn set_membership(&self, option: libc::c_int, multicast: Multicast) -> io::Result<()> {
        let (kind, length, Mac([a, b, c, d, e, f])) = match multicast {
            Multicast::Group(mac) => (libc::PACKET_MR_MULTICAST, 6, mac),
            Multicast::AllGroups => (libc::PACKET_MR_ALLMULTI, 0, Mac::ZERO),
        };
        let request = libc::packet_mreq {
            mr_ifindex: interface(self.index),
            mr_type: kind as libc::c_ushort,
            mr_alen: length,
            mr_address: [a, b, c, d, e, f, 0, 0],
        };
        socket_options::set(self.socket.get_ref(), libc::SOL_PACKET, option, &request)
    }
}

/// Opens a socket without a protocol, which receives nothing until it is bound.
pub(super) fn open_unbound() -> io::Result<Socket> {
    Socket::new(Domain::PACKET, Type::RAW.nonblocking().cloexec(), Some(Protocol::from(0)))
}

/// The address of one EtherType on one interface. Binding a socket to it ignores `mac`.
pub(super) fn link_layer_address(index: u32, ethertype: libc::c_int, Mac(mac): Mac) -> SockAddr {
    let mut storage = SockAddrStorage::zeroed();
    // SAFETY: sockaddr_ll is a plain C structure for which all-zero is valid, and it is smaller than sockaddr_storage.
    let address = unsafe { storage.view_as::<libc::sockaddr_ll>() };
    address.sll_family = libc::AF_PACKET as libc::sa_family_t;
    address.sll_protocol = (ethertype as u16).to_be();
    address.sll_ifindex = interface(index);
    address.sll_halen = 6;
    address.sll_addr[..6].copy_from_slice(&mac);
    // SAFETY: the storage was just filled with a sockaddr_ll of exactly this length.
    unsafe { SockAddr::new(storage, size_of::<libc::sockaddr_ll>() as libc::socklen_t) }
}

/// Converts an interface index. One that is out of range becomes an index that no interface has.
fn interface(index: u32) -> libc::c_int {
    i32::try_from(index).unwrap_or(i32::MAX)
}
