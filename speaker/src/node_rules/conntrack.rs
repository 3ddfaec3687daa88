//! Reads the kernel's table of connections. The constants have their names from `linux/netfilter/nfnetlink_conntrack.h`.

use std::io::{self, Read};
use std::net::IpAddr;

use rtnetlink::packet_core::{
    NLA_HEADER_SIZE, NLMSG_DONE, NLMSG_ERROR, NetlinkBuffer, NlasIterator, parse_i32, parse_ip,
};

use super::netlink::{NLM_F_DUMP, NLM_F_REQUEST, Writer, open};

/// `IPCTNL_MSG_CT_GET` of `NFNL_SUBSYS_CTNETLINK`.
const GET: u16 = 1 << 8 | 1;
/// The length of `struct nfgenmsg`, which precedes the attributes.
const HEADER: usize = 4;
/// `CTA_PROTOINFO`, `CTA_PROTOINFO_TCP`, `CTA_PROTOINFO_TCP_STATE`.
const TCP_STATE: [u16; 3] = [4, 1, 1];
const TCP_CONNTRACK_ESTABLISHED: u8 = 3;
/// `CTA_STATUS`, and its bit for a completed handshake. A stray segment also makes an entry that is established.
const STATUS: [u16; 1] = [3];
const IPS_ASSURED: u8 = 1 << 2;
/// `CTA_TUPLE_ORIG`, `CTA_TUPLE_IP`.
const ADDRESSES: [u16; 2] = [1, 1];
/// `CTA_IP_V4_SRC` and `CTA_IP_V6_SRC`, and the same for the destination.
const SOURCE: [u16; 2] = [1, 3];
const DESTINATION: [u16; 2] = [2, 4];

/// Counts the established TCP connections for whose source and original destination `counts` holds. This call blocks.
pub(super) fn count(counts: impl Fn(IpAddr, IpAddr) -> bool) -> io::Result<u32> {
    let (mut socket, mut request) = (open()?, Writer::default());
    request.message((GET, NLM_F_REQUEST | NLM_F_DUMP), (0, 0), |_| {});
    socket.send(&request.into_bytes())?;
    let (mut datagram, mut total) = (vec![0; 32 * 1_024], 0);
    loop {
        let length = socket.read(&mut datagram)?;
        let mut rest = &datagram[..length];
        while let Ok(message) = NetlinkBuffer::new_checked(rest) {
            if matches!(message.message_type(), NLMSG_DONE | NLMSG_ERROR) {
                let code = parse_i32(message.payload().get(..4).unwrap_or_default()).map_err(io::Error::other)?;
                return if code < 0 { Err(io::Error::from_raw_os_error(code.saturating_neg())) } else { Ok(total) };
            }
            total += u32::from(established(message.payload()).is_some_and(|(from, to)| counts(from, to)));
            rest = rest.get((message.length() as usize).next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

fn established(payload: &[u8]) -> Option<(IpAddr, IpAddr)> {
    let entry = payload.get(HEADER..)?;
    let is_open =
        find(entry, &TCP_STATE)? == [TCP_CONNTRACK_ESTABLISHED] && find(entry, &STATUS)?.last()? & IPS_ASSURED != 0;
    let addresses = find(entry, &ADDRESSES).filter(|_| is_open)?;
    let address = |kinds: [u16; 2]| parse_ip(kinds.into_iter().find_map(|kind| find(addresses, &[kind]))?).ok();
    address(SOURCE).zip(address(DESTINATION))
}

/// The value at a path of nested attributes.
fn find<'a>(attributes: &'a [u8], path: &[u16]) -> Option<&'a [u8]> {
    path.iter().try_fold(attributes, |attributes, kind| {
        let found = NlasIterator::new(attributes).map_while(Result::ok).find(|it| it.kind() == *kind)?;
        let length = usize::from(found.length());
        found.into_inner().get(NLA_HEADER_SIZE..length)
    })
}
