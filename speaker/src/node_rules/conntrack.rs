//! Reads and deletes entries of the kernel's table of connections. The constants have their names from
//! `linux/netfilter/nfnetlink_conntrack.h`.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};

use rtnetlink::packet_core::parse_ip;
use speaker_core::node_rules::StaleFlows;
use speaker_core::node_rules::hangs::{Connection, Progress};
use speaker_core::view::Port;

use super::expressions::{ICMP, ICMPV6, SCTP, TCP, UDP};
use crate::host::netlink::{NLA_F_NESTED, NLM_F_DUMP, NLM_F_REQUEST, Writer, find, open, query};

/// `IPCTNL_MSG_CT_GET` and `_DELETE` of `NFNL_SUBSYS_CTNETLINK`.
const GET: u16 = 1 << 8 | 1;
const DELETE: u16 = 1 << 8 | 2;
/// `CTA_PROTOINFO`, `CTA_PROTOINFO_TCP`, `CTA_PROTOINFO_TCP_STATE`.
const TCP_STATE: [u16; 3] = [4, 1, 1];
const TCP_CONNTRACK_ESTABLISHED: u8 = 3;
/// The last state in which one side may still send.
const TCP_CONNTRACK_CLOSE_WAIT: u8 = 5;
/// `CTA_PROTOINFO_TCP_FLAGS_ORIGINAL`, and one of its bits.
const CLIENT_FLAGS: [u16; 3] = [4, 1, 4];
const IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED: u8 = 0x10;
/// `CTA_STATUS`, and its bit for a completed handshake. A stray segment also makes an entry that is established.
const STATUS: [u16; 1] = [3];
const IPS_ASSURED: u8 = 1 << 2;
const IPS_SEEN_REPLY: u8 = 1 << 1;
const CTA_TUPLE_ORIG: u16 = 1;
const CTA_TUPLE_REPLY: u16 = 2;
const CTA_TIMEOUT: u16 = 7;
const CTA_ID: u16 = 12;
const CTA_ZONE: u16 = 18;
const CTA_TUPLE_IP: u16 = 1;
const CTA_TUPLE_PROTO: u16 = 2;
const CTA_PROTO_NUM: u16 = 1;
/// `CTA_IP_V4_SRC`, `CTA_IP_V6_SRC` and `CTA_PROTO_SRC_PORT`, and the same for the destination.
const SOURCE: [u16; 3] = [1, 3, 2];
const DESTINATION: [u16; 3] = [2, 4, 3];

/// Counts the established TCP connections for whose source and original destination `counts` holds. This call blocks.
pub(super) fn count(counts: impl Fn(IpAddr, IpAddr) -> bool) -> io::Result<u32> {
    let mut total = 0;
    for_each(|_, entry| {
        if has_status(entry, IPS_ASSURED) == Some(true)
            && let Some(open) = connection(entry, TCP_CONNTRACK_ESTABLISHED)
        {
            total += u32::from(counts(open.client.ip(), open.service.ip()));
        }
        Ok(())
    })?;
    Ok(total)
}

/// The open or half-closed TCP connections that `selects` picks, and the entries of stray segments. This call blocks.
pub(super) fn open_connections(selects: impl Fn(&Connection) -> bool) -> io::Result<Vec<(Connection, Progress)>> {
    let (mut selected, full_timeout) =
        (Vec::new(), timeout_setting("unacknowledged").max(timeout_setting("max_retrans")));
    for_each(|_, entry| {
        let found = connection(entry, TCP_CONNTRACK_CLOSE_WAIT).zip(progress(entry, full_timeout));
        selected.extend(found.filter(|(connection, _)| selects(connection)));
        Ok(())
    })?;
    Ok(selected)
}

/// Deletes the entries of these connections. This call blocks.
pub(super) fn delete_connections(connections: &BTreeSet<Connection>) -> io::Result<()> {
    delete(|entry| connection(entry, TCP_CONNTRACK_CLOSE_WAIT).is_some_and(|it| connections.contains(&it)))
}

/// Deletes the entries of these flows. This call blocks.
pub(super) fn delete_flows(stale: &StaleFlows) -> io::Result<()> {
    delete(|entry| is_stale(entry, stale) == Some(true))
}

fn delete(selects: impl Fn(&[u8]) -> bool) -> io::Result<()> {
    // The replies stay unread. The kernel refuses a request only if its entry has ended meanwhile.
    let socket = open()?;
    for_each(|family, entry| {
        // A request without a tuple would delete all entries.
        let Some(tuple) = find(entry, &[CTA_TUPLE_ORIG]).filter(|_| selects(entry)) else {
            return Ok(());
        };
        let mut request = Writer::default();
        request.message((DELETE, NLM_F_REQUEST), (family, 0), |message| {
            message.bytes(CTA_TUPLE_ORIG | NLA_F_NESTED, tuple);
            for kind in [CTA_ID, CTA_ZONE] {
                find(entry, &[kind]).inspect(|value| _ = message.bytes(kind, value));
            }
        });
        socket.send(&request.into_bytes()).map(drop)
    })
}

/// Visits each entry with its family and its attributes.
fn for_each(visit: impl FnMut(u8, &[u8]) -> io::Result<()>) -> io::Result<()> {
    let mut request = Writer::default();
    request.message((GET, NLM_F_REQUEST | NLM_F_DUMP), (0, 0), |_| {});
    query(request, visit)
}

/// The entry's TCP connection, if it is past the handshake and has not passed `last_state`.
fn connection(entry: &[u8], last_state: u8) -> Option<Connection> {
    let state = find(entry, &TCP_STATE)?.first()?;
    let is_open = (TCP_CONNTRACK_ESTABLISHED..=last_state).contains(state);
    let (client, service) = (end(entry, CTA_TUPLE_ORIG, SOURCE)?, end(entry, CTA_TUPLE_ORIG, DESTINATION)?);
    is_open.then_some(Connection { client, service, pod: end(entry, CTA_TUPLE_REPLY, SOURCE)? })
}

/// Each packet sets an entry with unacknowledged data back to the full timeout. The kernel rounds what is left down.
fn progress(entry: &[u8], full_timeout: u32) -> Option<Progress> {
    if !has_status(entry, IPS_SEEN_REPLY)? {
        return Some(Progress::Unanswered);
    }
    if find(entry, &CLIENT_FLAGS)?.first()? & IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED == 0 {
        return Some(Progress::Acknowledged);
    }
    let left = u32::from_be_bytes(*find(entry, &[CTA_TIMEOUT])?.first_chunk()?);
    Some(if full_timeout.saturating_sub(left) > 1 { Progress::Stalled } else { Progress::Sending })
}

fn timeout_setting(name: &str) -> u32 {
    const DEFAULT_SECONDS: u32 = 300;
    let text = std::fs::read_to_string(format!("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_{name}"));
    text.ok().and_then(|it| it.trim().parse().ok()).unwrap_or(DEFAULT_SECONDS)
}

fn is_stale(entry: &[u8], stale: &StaleFlows) -> Option<bool> {
    let protocol = find(entry, &[CTA_TUPLE_ORIG, CTA_TUPLE_PROTO, CTA_PROTO_NUM])?;
    if let [ICMP | ICMPV6] = protocol {
        return Some(stale.contains_ping(address(entry, CTA_TUPLE_ORIG, DESTINATION)?));
    }

    let (service, pod) = (end(entry, CTA_TUPLE_ORIG, DESTINATION)?, end(entry, CTA_TUPLE_REPLY, SOURCE)?);
    let port = match protocol {
        [TCP] => Port::Tcp(service.port()),
        [UDP] => Port::Udp(service.port()),
        [SCTP] => Port::Sctp(service.port()),
        _ => return None,
    };
    Some(stale.contains(service.ip(), port, pod, has_status(entry, IPS_SEEN_REPLY)?))
}

fn has_status(entry: &[u8], bit: u8) -> Option<bool> {
    Some(find(entry, &STATUS)?.last()? & bit != 0)
}

/// The source or the destination of a tuple.
fn end(entry: &[u8], tuple: u16, side @ [.., port]: [u16; 3]) -> Option<SocketAddr> {
    let port = u16::from_be_bytes(*find(entry, &[tuple, CTA_TUPLE_PROTO, port])?.first_chunk()?);
    Some(SocketAddr::new(address(entry, tuple, side)?, port))
}

fn address(entry: &[u8], tuple: u16, [ipv4, ipv6, _]: [u16; 3]) -> Option<IpAddr> {
    parse_ip([ipv4, ipv6].into_iter().find_map(|kind| find(entry, &[tuple, CTA_TUPLE_IP, kind]))?).ok()
}
