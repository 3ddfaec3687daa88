//! An nftables table that belongs to a netlink socket. The kernel deletes the table when the socket closes, so even a
//! killed speaker leaves nothing behind, and `nft flush ruleset` spares it.

use std::io::{self, Read};

use crds::names::object::SPEAKER;
use nix::sys::socket::{setsockopt, sockopt};
use socket2::Socket;
use speaker_core::node_rules::Table;

use super::batch::{Batch, TableFamily, list_tables};
use super::netlink::open;

/// The length of `struct nlmsghdr`. In an error message, the negated `errno` follows it.
const HEADER: usize = 16;

/// A table of this process.
pub(super) struct OwnedTable {
    family: TableFamily,
    name: String,
    /// The owning socket and the table's content, while the table exists.
    present: Option<(Socket, Table)>,
    has_deleted_stale: bool,
}

impl OwnedTable {
    pub(super) fn new(family: TableFamily, name: &str) -> Self {
        Self { family, name: name.to_owned(), present: None, has_deleted_stale: false }
    }

    /// Whether [`OwnedTable::apply`] would have nothing to do.
    pub(super) fn has(&self, wanted: &Table) -> bool {
        self.has_deleted_stale && self.present.as_ref().map_or(wanted.chains.is_empty(), |(_, it)| it == wanted)
    }

    /// Makes the kernel's table equal to `wanted`, and deletes it if that has no chains. After an error, the table is
    /// unchanged. This call blocks.
    pub(super) fn apply(&mut self, wanted: Table) -> io::Result<()> {
        if !self.has_deleted_stale {
            delete_stale(self.family)?;
            self.has_deleted_stale = true;
        }
        let batch = || Batch::new(self.family, &self.name);
        match &mut self.present {
            _ if wanted.chains.is_empty() => self.present = None,
            Some((_, present)) if *present == wanted => {}
            Some((socket, present)) => {
                // Some kernels delete an egress chain together with its interface, and then refuse the difference.
                commit(socket, batch().update(present, &wanted))
                    .or_else(|_| commit(socket, batch().delete().create(&wanted)))?;
                *present = wanted;
            }
            None => {
                let socket = open()?;
                commit(&socket, batch().create(&wanted))?;
                self.present = Some((socket, wanted));
            }
        }
        Ok(())
    }
}

/// Deletes the copies of speakers' tables that a saved ruleset has brought back. The kernel refuses to delete the table of
/// a running speaker.
fn delete_stale(family: TableFamily) -> io::Result<()> {
    let (mut socket, mut listing) = (open()?, Vec::new());
    socket.send(&list_tables(family))?;
    let mut datagram = vec![0; 32 * 1_024];
    while let Ok(length) = socket.read(&mut datagram) {
        listing.extend_from_slice(&datagram[..length]);
    }
    // A name follows the zero byte of its attribute's type, and ends with another.
    let texts = listing.split(|byte| *byte == 0).filter_map(|bytes| str::from_utf8(bytes).ok());
    for name in texts.filter(|text| text.strip_prefix(SPEAKER).is_some_and(|rest| rest.starts_with('-'))) {
        if commit(&socket, Batch::new(family, name).delete()).is_ok() {
            tracing::info!(table = name, "deleted a stale copy of a speaker's nftables table");
        }
    }
    Ok(())
}

/// The kernel processes a batch within `send`. No message asks for an acknowledgement, so every reply is an error.
fn commit(mut socket: &Socket, batch: Batch<'_>) -> io::Result<()> {
    let bytes = batch.finish();
    // A batch is one datagram, and 10,000 addresses exceed the default buffer.
    if bytes.len() > socket.send_buffer_size()? / 2 {
        setsockopt(socket, sockopt::SndBufForce, &bytes.len()).or_else(|_| socket.set_send_buffer_size(bytes.len()))?;
    }
    socket.send(&bytes)?;
    let mut outcome = Ok(());
    // All replies are read, so that none is taken for the result of the next batch. The first one names the cause.
    loop {
        let mut reply = [0; HEADER + 4];
        let error = match socket.read(&mut reply) {
            Ok(_) => {
                let [.., a, b, c, d] = reply;
                io::Error::from_raw_os_error(i32::from_ne_bytes([a, b, c, d]).saturating_neg())
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return outcome,
            // The replies overflowed the receive buffer.
            Err(error) if error.raw_os_error() == Some(libc::ENOBUFS) => error,
            Err(error) => return Err(error),
        };
        outcome = outcome.and(Err(error));
    }
}
