//! Socket options of routing protocols. None needs more than `CAP_NET_RAW`.

use std::io;
use std::mem::offset_of;
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::os::fd::AsRawFd;
use std::time::Duration;

use libc::{c_int, tcp_info};
use socket2::{Domain, SockAddr, Socket, Type};

/// DSCP CS6, network control (RFC 4594 §3.2), as a TOS byte.
const NETWORK_CONTROL: u32 = 0xc0;

/// An address with a port. `scope` is the interface index of a link-local address.
pub(crate) fn socket_address(address: IpAddr, port: u16, scope: u32) -> SocketAddr {
    match address {
        IpAddr::V6(address) if address.is_unicast_link_local() => SocketAddrV6::new(address, port, 0, scope).into(),
        IpAddr::V4(_) | IpAddr::V6(_) => SocketAddr::new(address, port),
    }
}

/// A non-blocking socket of this address's family that sends network control traffic with this TTL.
pub(crate) fn control_socket(address: IpAddr, kind: Type, ttl: u8, device: Option<&str>) -> io::Result<Socket> {
    let socket = super::vrf::socket(Domain::for_address(SocketAddr::new(address, 0)), kind, device)?;
    if address.is_ipv4() {
        socket.set_ttl_v4(ttl.into())?;
        socket.set_tos_v4(NETWORK_CONTROL)?;
    } else {
        socket.set_unicast_hops_v6(ttl.into())?;
        socket.set_tclass_v6(NETWORK_CONTROL)?;
    }
    Ok(socket)
}

/// Makes the kernel drop TCP segments that arrive with a lower TTL (RFC 5082).
pub(crate) fn set_minimum_ttl(socket: &Socket, peer: IpAddr, ttl: u8) -> io::Result<()> {
    let (level, name) = match peer {
        IpAddr::V4(_) => (libc::IPPROTO_IP, libc::IP_MINTTL),
        IpAddr::V6(_) => (libc::IPPROTO_IPV6, libc::IPV6_MINHOPCOUNT),
    };
    set(socket, level, name, &c_int::from(ttl))
}

/// Makes the kernel sign and check the segments exchanged with one peer (RFC 2385).
pub(crate) fn set_md5_password(socket: &Socket, peer: IpAddr, password: &[u8]) -> io::Result<()> {
    if !(1..=libc::TCP_MD5SIG_MAXKEYLEN).contains(&password.len()) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it must have 1 to 80 bytes"));
    }
    // struct tcp_md5sig of tcp(7): sockaddr_storage | flags 1 | prefix length 1 | key length 2 | interface 4 | key 80
    let mut option = Vec::from(SockAddr::from(SocketAddr::new(peer, 0)).family().to_ne_bytes());
    match peer {
        IpAddr::V4(address) => option.extend([0; 2].into_iter().chain(address.octets())),
        IpAddr::V6(address) => option.extend([0; 6].into_iter().chain(address.octets())),
    }
    option.resize(size_of::<libc::sockaddr_storage>() + 2, 0);
    option.extend((password.len() as u16).to_ne_bytes());
    option.extend([0; 4]);
    option.extend(password);
    option.resize(option.len() + libc::TCP_MD5SIG_MAXKEYLEN - password.len(), 0);
    set(socket, libc::IPPROTO_TCP, libc::TCP_MD5SIG, option.as_slice())
}

/// The number that identifies the socket's network namespace until the kernel stops.
pub(super) fn namespace_cookie(socket: &Socket) -> io::Result<u64> {
    get(socket, libc::SOL_SOCKET, libc::SO_NETNS_COOKIE).map(u64::from_ne_bytes)
}

/// The time since the peer's last acknowledgment, or `None` if no TCP segment or probe waits for one.
pub(crate) fn unacknowledged_for(socket: &Socket) -> io::Result<Option<Duration>> {
    let info: [u8; size_of::<tcp_info>()] = get(socket, libc::IPPROTO_TCP, libc::TCP_INFO)?;
    let number = |offset: usize| info[offset..].first_chunk().copied().map_or(0, u32::from_ne_bytes);
    let is_waiting = number(offset_of!(tcp_info, tcpi_unacked)) > 0 || info[offset_of!(tcp_info, tcpi_probes)] > 0;
    Ok(is_waiting.then(|| Duration::from_millis(number(offset_of!(tcp_info, tcpi_last_ack_recv)).into())))
}

/// Reads the first bytes of an option that has no safe wrapper.
#[allow(unsafe_code)]
fn get<const N: usize>(socket: &Socket, level: c_int, name: c_int) -> io::Result<[u8; N]> {
    let (mut value, mut length) = ([0; N], N as libc::socklen_t);
    // SAFETY: the descriptor is open, and the kernel writes at most `length` bytes, which the value has.
    let result =
        unsafe { libc::getsockopt(socket.as_raw_fd(), level, name, value.as_mut_ptr().cast(), &raw mut length) };
    if result == 0 { Ok(value) } else { Err(io::Error::last_os_error()) }
}

/// Sets an option that has no safe wrapper. `value` must have the layout that the kernel expects.
#[allow(unsafe_code)]
pub(super) fn set<T: ?Sized>(socket: &Socket, level: c_int, name: c_int, value: &T) -> io::Result<()> {
    let (pointer, length) = (std::ptr::from_ref(value).cast::<libc::c_void>(), size_of_val(value) as libc::socklen_t);
    // SAFETY: the descriptor is open, and the kernel reads at most `length` bytes, which the value has.
    let result = unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, pointer, length) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}
