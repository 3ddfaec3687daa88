//! A slow upload or download that lasts as long as a test needs, and whose content is verified.
//!
//! Both post the same content to podinfo's `/echo`, which reads all of it before it sends it back. An upload paces the
//! request, and a download paces the response.

use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::LazyLock;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use socket2::{Domain, Socket, Type};

use super::connections::HANG_TIMEOUT;
use crate::network::netns::Netns;

/// The bytes of one transfer.
pub const SIZE: usize = 4_000_000;
/// A transfer pauses here, after about 30 s, so that a part is always left for [`Transfer::finish`].
const PACED: usize = 3_000_000;
const STEP: usize = 500;
const INTERVAL: Duration = Duration::from_millis(5);
/// With the default buffer, the client's kernel would receive much of a download ahead of the reader.
const RECEIVE_BUFFER: usize = 32 * 1024;

/// A counter, so that a misplaced part changes the content.
static CONTENT: LazyLock<Vec<u8>> = LazyLock::new(|| (0..u64::MAX).flat_map(u64::to_be_bytes).take(SIZE).collect());

/// The direction that is paced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the client to the pod.
    Upload,
    /// From the pod to the client.
    Download,
}

/// A running transfer.
#[derive(Debug)]
pub struct Transfer {
    name: String,
    /// Dropping this ends the pacing.
    pacing: Sender<()>,
    thread: JoinHandle<Result<usize>>,
}

impl Transfer {
    /// Connects to port 80 of an address, and returns once the paced part has begun.
    ///
    /// # Errors
    /// The connection fails.
    pub fn start(client: &Netns, address: IpAddr, direction: Direction) -> Result<Self> {
        let name = format!("{direction:?} through {address}");
        let stream = client.within(move || begin((address, 80).into(), direction)).context(name.clone())?;
        let (pacing, paced) = channel();
        Ok(Self { name, pacing, thread: thread::spawn(move || complete(stream, direction, &paced)) })
    }

    /// Transfers the rest at full speed, and returns the number of bytes in that rest.
    ///
    /// # Errors
    /// The connection was reset or hangs, or the content differs.
    pub fn finish(self) -> Result<usize> {
        drop(self.pacing);
        self.thread.join().map_err(|_| anyhow!("a transfer panicked"))?.context(self.name)
    }
}

/// Runs `event` during an upload and a download through each address.
///
/// # Errors
/// `event` fails, or a transfer does not arrive whole.
pub fn ensure_whole_during(client: &Netns, addresses: &[IpAddr], event: impl FnOnce() -> Result<()>) -> Result<()> {
    let both =
        |address: &IpAddr| [Direction::Upload, Direction::Download].map(|it| Transfer::start(client, *address, it));
    let transfers = addresses.iter().flat_map(both).collect::<Result<Vec<_>>>()?;
    event()?;
    transfers.into_iter().try_for_each(|transfer| transfer.finish().map(drop))
}

fn begin(server: SocketAddr, direction: Direction) -> Result<TcpStream> {
    let socket = Socket::new(Domain::for_address(server), Type::STREAM, None)?;
    socket.set_recv_buffer_size(RECEIVE_BUFFER)?;
    socket.connect_timeout(&server.into(), HANG_TIMEOUT)?;
    let mut stream = TcpStream::from(socket);
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(HANG_TIMEOUT))?;
    stream.set_write_timeout(Some(HANG_TIMEOUT))?;
    // With HTTP/1.0, the response has no chunks and ends with the connection.
    stream.write_all(format!("POST /echo HTTP/1.0\r\nContent-Length: {}\r\n\r\n", CONTENT.len()).as_bytes())?;
    if direction == Direction::Download {
        stream.write_all(&CONTENT)?;
        stream.peek(&mut [0])?;
    }
    Ok(stream)
}

fn complete(mut stream: TcpStream, direction: Direction, paced: &Receiver<()>) -> Result<usize> {
    let (mut done, mut response) = (0, Vec::new());
    while paced.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let end = PACED.min(done + STEP);
        let step = match direction {
            Direction::Upload => stream.write_all(&CONTENT[done..end]),
            Direction::Download => {
                response.resize(end, 0);
                stream.read_exact(&mut response[done..])
            }
        };
        step.with_context(|| format!("after {done} bytes"))?;
        done = end;
    }
    if direction == Direction::Upload {
        stream.write_all(&CONTENT[done..]).context("sending the rest")?;
    }
    stream.read_to_end(&mut response).context("receiving the rest")?;
    let is_whole = response.strip_suffix(CONTENT.as_slice()).is_some_and(|head| head.ends_with(b"\r\n\r\n"));
    ensure!(is_whole, "the response of {} bytes differs from the {SIZE} bytes that were sent", response.len());
    Ok(SIZE - done)
}
