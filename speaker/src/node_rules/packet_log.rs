//! Receives the packets that a rule with `log group` reports. Unlike a packet socket, this costs other packets nothing.
//!
//! The constants have their names from `linux/netfilter/nfnetlink_log.h`.

use std::io::{self, Read as _};
use std::ops::Range;

use socket2::Socket;
use speaker_core::Mac;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

use crate::host::netlink::{self, NLM_F_ACK, NLM_F_REQUEST, Writer, find};
use crate::host::readable;

/// `NFULNL_MSG_CONFIG` of `NFNL_SUBSYS_ULOG`.
const CONFIG: u16 = 4 << 8 | 1;
const NFULA_CFG_CMD: u16 = 1;
const NFULA_CFG_MODE: u16 = 2;
const NFULA_CFG_QTHRESH: u16 = 5;
const NFULNL_CFG_CMD_BIND: u8 = 1;
const NFULNL_COPY_PACKET: u8 = 2;
const NFULA_HWADDR: u16 = 8;
const NFULA_PAYLOAD: u16 = 9;

/// Each speaker of a rollout binds the first free one of these groups. Firewalls and network plugins use low numbers.
const GROUPS: Range<u16> = 7_945..7_961;
/// The longest IPv4 header, and a TCP header without its options.
const COPIED_BYTES: u8 = 80;
/// The length of `struct nlmsghdr` and `struct nfgenmsg`.
const HEADERS: usize = 20;

pub(super) struct PacketLog {
    socket: AsyncFd<Socket>,
    pub(super) group: u16,
}

impl PacketLog {
    /// Fails if the kernel lacks the module `nfnetlink_log`.
    pub(super) fn open() -> io::Result<Self> {
        let socket = netlink::open()?;
        for group in GROUPS {
            match bind(&socket, group) {
                Ok(()) => return Ok(Self { socket: readable::register(socket)?, group }),
                // The kernel gives this error for the group of another socket.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
                Err(error) => return Err(error),
            }
        }
        Err(io::ErrorKind::AddrInUse.into())
    }

    /// The start of the next IP packet, and the source address of its frame.
    pub(super) async fn receive(&self) -> io::Result<(Vec<u8>, Mac)> {
        let mut message = [0; 1_024];
        let length = self.socket.async_io(Interest::READABLE, |mut socket| socket.read(&mut message)).await?;
        message.get(HEADERS..length).and_then(packet).ok_or_else(|| io::ErrorKind::InvalidData.into())
    }
}

/// With a threshold of one, the kernel sends each packet at once, and in a datagram of its own.
fn bind(socket: &Socket, group: u16) -> io::Result<()> {
    let mut request = Writer::default();
    request.message((CONFIG, NLM_F_REQUEST | NLM_F_ACK), (0, group), |message| {
        message.bytes(NFULA_CFG_CMD, &[NFULNL_CFG_CMD_BIND]).number(NFULA_CFG_QTHRESH, 1);
        message.bytes(NFULA_CFG_MODE, &[0, 0, 0, COPIED_BYTES, NFULNL_COPY_PACKET, 0]);
    });
    netlink::query_on(socket, request, |_, _| Ok(()))
}

fn packet(attributes: &[u8]) -> Option<(Vec<u8>, Mac)> {
    // `struct nfulnl_msg_packet_hw` has a length and padding before the address.
    let source = find(attributes, &[NFULA_HWADDR])?.get(4..)?.first_chunk()?;
    Some((find(attributes, &[NFULA_PAYLOAD])?.to_vec(), Mac(*source)))
}
