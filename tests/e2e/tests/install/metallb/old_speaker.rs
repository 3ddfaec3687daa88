//! A stand-in for MetalLB's speaker: BIRD holds the node's BGP session, and a thread answers ARP from the node's MAC.

use std::io::Read as _;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd as _;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use anyhow::{Context, Result};
use e2e::lab::Lab;
use e2e::network::router::{Bird, Daemon as _};
use e2e::observers::recorder::frame::{self, Message};
use socket2::{Domain, Protocol, Socket, Type};

const REQUEST: u8 = 1;
const REPLY: u8 = 2;
const BROADCAST: [u8; 6] = [0xff; 6];

/// A running stand-in. Dropping it stops both protocols.
pub(super) struct OldSpeaker {
    bird: Bird,
    responder: Arc<Responder>,
}

struct Responder {
    socket: Socket,
    mac: [u8; 6],
    owned: OnceLock<Ipv4Addr>,
}

impl OldSpeaker {
    /// Advertises `routed` to router 2, and listens for ARP.
    pub(super) fn start(lab: &Lab, node: &str, routed: Ipv4Addr) -> Result<Self> {
        let node = lab.node(node)?;
        let (netns, local) = (node.netns()?, node.host().ipv4());
        let configuration = format!(
            "router id {local};
            protocol device {{}}
            protocol static {{ ipv4; route {routed}/32 blackhole; }}
            protocol bgp uplink {{
              local {local} as 64500; neighbor 192.168.33.2 as 64501;
              connect delay time 1; connect retry time 2; error wait time 1, 2;
              ipv4 {{ import none; export all; }};
            }}"
        );
        let responder = Arc::new(netns.within(Responder::open)?);
        let weak = Arc::downgrade(&responder);
        std::thread::spawn(move || answer(&weak));
        Ok(Self { bird: Bird::start(lab.site(), &netns, &configuration)?, responder })
    }

    /// Makes this node the owner of a layer-2 address, as MetalLB's election does.
    pub(super) fn announce(&self, address: Ipv4Addr) -> Result<()> {
        self.responder.owned.get_or_init(|| address);
        [REQUEST, REPLY]
            .into_iter()
            .try_for_each(|operation| self.responder.send(operation, address, (BROADCAST, address)))
    }

    pub(super) fn has_session(&self) -> Result<bool> {
        Ok(self.bird.run("show protocols uplink")?.contains("Established"))
    }
}

impl Responder {
    fn open() -> Result<Self> {
        let mut interfaces = nix::ifaddrs::getifaddrs()?.filter(|entry| entry.interface_name == "eth0");
        let link =
            interfaces.find_map(|entry| entry.address?.as_link_addr().copied()).context("the node has no eth0")?;
        let arp = Protocol::from(i32::from(u16::try_from(libc::ETH_P_ARP)?.to_be()));
        let socket = Socket::new(Domain::PACKET, Type::RAW, Some(arp))?;
        nix::sys::socket::bind(socket.as_raw_fd(), &link)?;
        socket.set_read_timeout(Some(Duration::from_millis(100)))?;
        Ok(Self { socket, mac: link.addr().context("eth0 has no MAC")?, owned: OnceLock::new() })
    }

    fn send(&self, operation: u8, address: Ipv4Addr, (to, target): ([u8; 6], Ipv4Addr)) -> Result<()> {
        let header = [0x08, 0x06, 0, 1, 0x08, 0, 6, 4, 0, operation];
        let frame = [&to[..], &self.mac, &header, &self.mac, &address.octets(), &to, &target.octets()].concat();
        self.socket.send(&frame).map(drop).context("send an ARP frame")
    }
}

/// Replies to every request for the owned address, including probes and announcements, until the speaker is dropped.
fn answer(responder: &Weak<Responder>) -> Result<()> {
    let mut buffer = [0; 128];
    while let Some(responder) = responder.upgrade() {
        let received = (&responder.socket).read(&mut buffer).ok().and_then(|length| frame::parse(&buffer[..length]));
        if let Some(Message::ArpRequest(request)) = received.map(|parsed| parsed.message)
            && responder.owned.get() == Some(&request.target)
        {
            responder.send(REPLY, request.target, (request.sender_mac.0, request.sender))?;
        }
    }
    Ok(())
}
