//! Traffic whose two ends one thread drives. A write carries its packets all the way to the other socket, so that
//! thread's CPU time is the cost of the whole path.

use std::io::{self, Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use e2e::network::netns::Netns;
use e2e::observers::connections::HANG_TIMEOUT;
use nix::time::ClockId;
use socket2::SockRef;

pub(super) const PORT: u16 = 9000;
/// This fits into the sockets' buffers, so a write never waits for the reader.
const BLOCK: usize = 32 * 1024;
const DATAGRAM: usize = 1_200;

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Upload,
    /// One UDP flow, in which each datagram gets a reply.
    Datagrams,
    /// New TCP connections without data.
    Connections,
}

pub(super) struct Traffic {
    client: Netns,
    sockets: Arc<Sockets>,
}

enum Sockets {
    Upload { client: TcpStream, server: TcpStream },
    Datagrams { client: UdpSocket, server: UdpSocket },
    Connections { address: SocketAddr, server: TcpListener },
}

impl Traffic {
    pub(super) fn open(kind: Kind, client: &Netns, server: &Netns, address: IpAddr) -> Result<Self> {
        // With segmentation offload, a whole block would pass the node as one packet.
        client.run("ip", &["link", "set", "eth0", "gso_max_segs", "1"])?;
        let address = SocketAddr::new(address, PORT);
        let listener = server.within(|| Ok(TcpListener::bind(("::", PORT))?))?;
        SockRef::from(&listener).set_read_timeout(Some(HANG_TIMEOUT))?;

        let sockets = match kind {
            Kind::Upload => {
                let client = client.within(move || Ok(TcpStream::connect_timeout(&address, HANG_TIMEOUT)?))?;
                // The machine's default may be BBR, whose pacing would send from a timer.
                SockRef::from(&client).set_tcp_congestion(b"reno")?;
                client.set_nodelay(true)?;
                client.set_write_timeout(Some(HANG_TIMEOUT))?;
                Sockets::Upload { client, server: listener.accept()?.0 }
            }
            Kind::Datagrams => {
                let client = udp_socket(client)?;
                client.connect(address)?;
                Sockets::Datagrams { client, server: udp_socket(server)? }
            }
            Kind::Connections => Sockets::Connections { address, server: listener },
        };
        Ok(Self { client: client.clone(), sockets: Arc::new(sockets) })
    }

    /// Each turn does the same work, for a few milliseconds.
    pub(super) fn cpu_time_of_a_turn(&self) -> Result<Duration> {
        let sockets = Arc::clone(&self.sockets);
        self.client.within(move || {
            let repetitions = if matches!(*sockets, Sockets::Datagrams { .. }) { 150 } else { 20 };
            let mut block = vec![0; BLOCK];
            // The first exchange fills the processor's caches.
            sockets.exchange(&mut block)?;

            let began = ClockId::CLOCK_THREAD_CPUTIME_ID.now()?;
            (0..repetitions).try_for_each(|_| sockets.exchange(&mut block))?;
            Ok((ClockId::CLOCK_THREAD_CPUTIME_ID.now()? - began).into())
        })
    }
}

impl Sockets {
    fn exchange(&self, block: &mut [u8]) -> io::Result<()> {
        match self {
            Self::Upload { client, server } => {
                let [mut client, mut server] = [client, server];
                client.write_all(block)?;
                server.read_exact(block)
            }
            Self::Datagrams { client, server } => {
                client.send(&block[..DATAGRAM])?;
                let (length, sender) = server.recv_from(block)?;
                server.send_to(&block[..length], sender)?;
                client.recv(block).map(drop)
            }
            Self::Connections { address, server } => {
                let _client = TcpStream::connect_timeout(address, HANG_TIMEOUT)?;
                // A reset frees the client's port at once.
                SockRef::from(&server.accept()?.0).set_linger(Some(Duration::ZERO))
            }
        }
    }
}

fn udp_socket(netns: &Netns) -> Result<UdpSocket> {
    let socket = netns.within(|| Ok(UdpSocket::bind(("::", PORT))?))?;
    socket.set_read_timeout(Some(HANG_TIMEOUT))?;
    Ok(socket)
}
