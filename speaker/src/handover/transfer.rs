//! Passes sockets with their state over the handover socket, for BGP and BFD.
//!
//! ```text
//! new: version 1                                   (bytes, big-endian)
//! old: lists, each: count 4 | items, each: 0 with a descriptor attached | length 4 | state as JSON
//! new: confirmation 1
//! ```
//! The confirmation decides who owns the sockets. The new speaker uses them only if it could send it, and the old one
//! keeps them only if it has not arrived and no longer can.

use std::io::{self, Read};
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;
use socket2::SockRef;
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::UnixStream;
use tokio::time;

use crate::host::descriptors;

const VERSION: u8 = 1;
const CONFIRMATION: u8 = 1;
/// The limit for each step. Sessions send no keepalives meanwhile.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Sockets, each with the state that belongs to it.
pub(crate) type Sockets<T> = Vec<(T, OwnedFd)>;

/// The name under which the speaker that runs BGP listens.
pub(crate) fn name(namespace: &str) -> String {
    format!("lbstack-bgp/{namespace}")
}

/// Asks the old speaker for its sockets.
pub(crate) async fn request(stream: &mut UnixStream) -> io::Result<()> {
    stream.write_u8(VERSION).await
}

/// Waits for the request of a new speaker.
pub(crate) async fn await_request(stream: &mut UnixStream) -> io::Result<()> {
    match time::timeout(TIMEOUT, stream.read_u8()).await?? {
        VERSION => Ok(()),
        other => Err(io::Error::other(format!("the new speaker asks for handover version {other}, not {VERSION}"))),
    }
}

/// Sends a list. The sockets stay open here as well.
pub(crate) async fn send<T: Serialize>(stream: &mut UnixStream, sockets: &Sockets<T>) -> io::Result<()> {
    stream.write_u32(sockets.len() as u32).await?;
    for (state, socket) in sockets {
        let json = serde_json::to_vec(state)?;
        let item = async {
            stream.async_io(Interest::WRITABLE, || descriptors::send(stream.as_fd(), socket.as_fd())).await?;
            stream.write_u32(json.len() as u32).await?;
            stream.write_all(&json).await
        };
        time::timeout(TIMEOUT, item).await??;
    }
    Ok(())
}

/// Receives a list.
pub(crate) async fn receive<T: DeserializeOwned>(stream: &mut UnixStream) -> io::Result<Sockets<T>> {
    let mut sockets = Vec::new();
    for _ in 0..time::timeout(TIMEOUT, stream.read_u32()).await?? {
        let item = async {
            let socket = stream.async_io(Interest::READABLE, || descriptors::receive(stream.as_fd())).await?;
            let length = stream.read_u32().await?;
            let mut json = Vec::new();
            (&mut *stream).take(length.into()).read_to_end(&mut json).await?;
            io::Result::Ok((serde_json::from_slice(&json)?, socket))
        };
        sockets.push(time::timeout(TIMEOUT, item).await??);
    }
    Ok(sockets)
}

/// Claims the received sockets.
pub(crate) async fn confirm(stream: &mut UnixStream) -> io::Result<()> {
    stream.write_u8(CONFIRMATION).await
}

/// Succeeds if the new speaker has claimed the sockets.
pub(crate) async fn await_confirmation(stream: &mut UnixStream) -> io::Result<()> {
    if let Ok(read) = time::timeout(TIMEOUT, stream.read_u8()).await {
        return read.map(drop);
    }
    // After this shutdown a late confirmation fails at the sender; an earlier one can still be read.
    let socket = SockRef::from(&*stream);
    socket.shutdown(Shutdown::Read)?;
    (&*socket).read_exact(&mut [0]).map_err(|_| io::ErrorKind::TimedOut.into())
}
