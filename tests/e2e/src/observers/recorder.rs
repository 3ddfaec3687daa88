//! Records every ARP and Neighbor Discovery frame that passes the lab's bridge.
//!
//! The bridge is promiscuous, so the recorder also sees frames that are only forwarded between two ports. The socket is
//! bound to the bridge instead of its ports, so each frame appears once. Frames that the kernel drops are counted, so
//! that an incomplete capture fails the check.

pub mod frame;
pub mod pcap;
pub mod request;
pub mod solicitor;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{BufWriter, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use nix::cmsg_space;
use nix::sys::socket::{ControlMessageOwned, LinkAddr, MsgFlags, bind, recvmsg, setsockopt, sockopt};
use nix::sys::time::TimeSpec;
use socket2::{Domain, Protocol, SockFilter, Socket, Type};

use frame::Parsed;

/// A frame as it passed the bridge.
#[derive(Clone, Debug)]
pub struct Frame {
    /// When the kernel saw it.
    pub at: Timestamp,
    /// The whole frame from the Ethernet header on.
    pub bytes: Vec<u8>,
}

/// A parsed frame with its timestamp.
#[derive(Clone, Copy, Debug)]
pub struct Capture {
    /// When the kernel saw it.
    pub at: Timestamp,
    /// Its content.
    pub parsed: Parsed,
}

/// A running capture. Dropping it stops the capture.
pub struct Recorder {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    frames: Mutex<Vec<Frame>>,
    lost: AtomicU32,
    stop: AtomicBool,
}

impl Recorder {
    /// Starts recording on an interface in the calling thread's network namespace.
    ///
    /// # Errors
    /// The interface does not exist, or the process may not open packet sockets.
    pub fn start(interface: &str) -> Result<Self> {
        let socket = open(interface).with_context(|| format!("recording ARP and ND frames on {interface}"))?;
        let shared = Arc::new(Shared::default());
        let thread = std::thread::Builder::new().name("recorder".into()).spawn({
            let shared = Arc::clone(&shared);
            move || record(&socket, &shared)
        })?;
        Ok(Recorder { shared, thread: Some(thread) })
    }

    /// Returns the frames from `from` to `to`, inclusive, in the order of arrival.
    #[must_use]
    pub fn frames(&self, from: Timestamp, to: Timestamp) -> Vec<Frame> {
        let frames = self.shared.frames.lock().unwrap_or_else(PoisonError::into_inner);
        frames.iter().filter(|frame| from <= frame.at && frame.at <= to).cloned().collect()
    }

    /// Like [`Recorder::frames`], but parses the frames and skips invalid ones.
    #[must_use]
    pub fn captures(&self, from: Timestamp, to: Timestamp) -> Vec<Capture> {
        let parse = |frame: Frame| Some(Capture { at: frame.at, parsed: frame::parse(&frame.bytes)? });
        self.frames(from, to).into_iter().filter_map(parse).collect()
    }

    pub(super) fn forget(&self) {
        self.shared.frames.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }

    /// How many frames the kernel has dropped since the start because the recorder did not keep up.
    #[must_use]
    pub fn lost(&self) -> u32 {
        self.shared.lost.load(Ordering::Relaxed)
    }

    /// Writes the frames of a span of time as a pcap file.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write_pcap(&self, path: &Path, from: Timestamp, to: Timestamp) -> Result<()> {
        let file = File::create(path).with_context(|| format!("creating {}", path.display()))?;
        pcap::write(BufWriter::new(file), &self.frames(from, to)).with_context(|| format!("writing {}", path.display()))
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // If the thread panicked, the panic has already been printed.
            let _ = thread.join();
        }
    }
}

/// How often a blocked read checks the stop flag.
const READ_TIMEOUT: Duration = Duration::from_millis(100);
/// Holds about ten thousand frames, because the recorder can fall behind when the whole cluster shares two cores.
const RECEIVE_BUFFER: usize = 16 << 20;

fn open(interface: &str) -> Result<Socket> {
    let output = Command::new("ip").args(["link", "set", "dev", interface, "promisc", "on"]).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    let address = link_address(interface)?;
    let all_protocols = Protocol::from(i32::from((libc::ETH_P_ALL as u16).to_be()));
    let socket = Socket::new(Domain::PACKET, Type::RAW, Some(all_protocols)).context("opening a packet socket")?;
    // The socket receives from all interfaces until it is bound, so reject everything until then and drain it.
    socket.attach_filter(&[SockFilter::new(RETURN, 0, 0, 0)])?;
    bind(socket.as_raw_fd(), &address)?;
    socket.set_nonblocking(true)?;
    while socket.recv(&mut []).is_ok() {}
    socket.set_nonblocking(false)?;
    // In a user namespace, the buffer is limited to `net.core.rmem_max`.
    setsockopt(&socket, sockopt::RcvBufForce, &RECEIVE_BUFFER)
        .or_else(|_| socket.set_recv_buffer_size(RECEIVE_BUFFER))?;
    setsockopt(&socket, sockopt::ReceiveTimestampns, &true)?;
    setsockopt(&socket, sockopt::RxqOvfl, &1)?;
    socket.set_read_timeout(Some(READ_TIMEOUT))?;
    socket.attach_filter(&FILTER)?;
    Ok(socket)
}

/// The index and MAC of an interface.
fn link_address(interface: &str) -> Result<LinkAddr> {
    nix::ifaddrs::getifaddrs()?
        .filter(|entry| entry.interface_name == interface)
        .find_map(|entry| entry.address?.as_link_addr().copied())
        .with_context(|| format!("interface {interface} has no link-layer address"))
}

// Classic BPF opcodes (linux/bpf_common.h): load half-word and byte at an absolute offset, compare, return.
const LOAD_HALF: u16 = 0x28;
const LOAD_BYTE: u16 = 0x30;
const JUMP_EQUAL: u16 = 0x15;
const JUMP_GREATER_OR_EQUAL: u16 = 0x35;
const JUMP_GREATER: u16 = 0x25;
const RETURN: u16 = 0x06;

/// Accepts ARP, and ICMPv6 of the types 133 to 137 (RFC 4861 §4).
const FILTER: [SockFilter; 10] = [
    SockFilter::new(LOAD_HALF, 0, 0, 12),
    SockFilter::new(JUMP_EQUAL, 6, 0, 0x0806),
    SockFilter::new(JUMP_EQUAL, 0, 6, 0x86dd),
    SockFilter::new(LOAD_BYTE, 0, 0, 20),
    SockFilter::new(JUMP_EQUAL, 0, 4, 58),
    SockFilter::new(LOAD_BYTE, 0, 0, 54),
    SockFilter::new(JUMP_GREATER_OR_EQUAL, 0, 2, 133),
    SockFilter::new(JUMP_GREATER, 1, 0, 137),
    SockFilter::new(RETURN, 0, 0, u16::MAX as u32),
    SockFilter::new(RETURN, 0, 0, 0),
];

fn record(socket: &Socket, shared: &Shared) {
    let mut buffer = vec![0; usize::from(u16::MAX)];
    while !shared.stop.load(Ordering::Relaxed) {
        match receive(socket, &mut buffer, &shared.lost) {
            Ok(frame) => shared.frames.lock().unwrap_or_else(PoisonError::into_inner).push(frame),
            Err(nix::Error::EAGAIN | nix::Error::EINTR) => {}
            // The bridge can disappear before this thread stops when the lab shuts down.
            Err(nix::Error::ENETDOWN) => std::thread::sleep(READ_TIMEOUT),
            Err(error) => {
                tracing::error!(%error, "recording ARP and ND frames has stopped");
                shared.lost.fetch_add(1, Ordering::Relaxed);
                return;
            }
        }
    }
}

fn receive(socket: &Socket, buffer: &mut [u8], lost: &AtomicU32) -> nix::Result<Frame> {
    let mut control = cmsg_space!(TimeSpec, u32);
    let mut slices = [IoSliceMut::new(buffer)];
    let message = recvmsg::<()>(socket.as_fd().as_raw_fd(), &mut slices, Some(&mut control), MsgFlags::empty())?;
    let length = message.bytes;
    let mut at = Timestamp::now();
    for control in message.cmsgs()? {
        if let ControlMessageOwned::ScmTimestampns(time) = control {
            // If the kernel's timestamp is out of range, fall back to the time of the read.
            at = Timestamp::new(time.tv_sec(), time.tv_nsec() as i32).unwrap_or(at);
        } else if let ControlMessageOwned::RxqOvfl(dropped) = control {
            lost.store(dropped, Ordering::Relaxed);
        }
    }
    Ok(Frame { at, bytes: buffer[..length].to_vec() })
}
