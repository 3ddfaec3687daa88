//! An nftables table that belongs to a netlink socket. The kernel deletes the table when the socket closes, so even a
//! killed speaker leaves nothing behind, and `nft flush ruleset` spares it.

use std::io::{self, Read};
use std::time::Duration;

use crds::names::object::SPEAKER;
use nix::sys::socket::{setsockopt, sockopt};
use socket2::Socket;
use speaker_core::node_rules::{Action, Table};
use tokio::time::Instant;

use super::batch::{Batch, TableFamily, list_tables};
use super::dialect::Dialect;
use crate::host::netlink::open;

/// The length of `struct nlmsghdr`. In an error message, the negated `errno` follows it.
const HEADER: usize = 16;

/// The wait after the kernel has refused a table. An administrator may load a missing module meanwhile.
pub(super) const RETRY: Duration = Duration::from_secs(10);

/// A table of this process.
pub(super) struct OwnedTable {
    family: TableFamily,
    name: String,
    /// The owning socket and the table's content, while the table exists.
    present: Option<(Socket, Table)>,
    has_deleted_stale: bool,
    best_dialect: Dialect,
    /// The dialect of the table that exists.
    dialect: Dialect,
    /// The error of the last attempt, and its time.
    failure: Option<(io::Error, Instant)>,
}

impl OwnedTable {
    pub(super) fn new(family: TableFamily, name: &str, best_dialect: Dialect) -> Self {
        Self {
            family,
            name: name.to_owned(),
            present: None,
            has_deleted_stale: false,
            best_dialect,
            dialect: best_dialect,
            failure: None,
        }
    }

    /// Why the kernel lacks the wanted table.
    pub(super) fn error(&self) -> Option<&io::Error> {
        self.failure.as_ref().map(|(error, _)| error)
    }

    /// Whether its rules report packets to the packet log.
    pub(super) fn reports(&self) -> bool {
        self.present.is_some() && self.dialect.log_group.is_some()
    }

    /// Whether [`OwnedTable::apply`] has something to do.
    pub(super) fn is_due(&self, wanted: &Table) -> bool {
        match (&self.present, &self.failure) {
            // Each attempt makes the kernel run modprobe for the modules that it lacks.
            (None, Some((_, at))) => wanted.chains.is_empty() || at.elapsed() >= RETRY,
            (None, None) => !self.has_deleted_stale || !wanted.chains.is_empty(),
            (Some((_, present)), failure) => failure.is_some() || present != wanted,
        }
    }

    /// Makes the kernel's table equal to `wanted`, and deletes it if that has no chains. After an error, the table is
    /// unchanged. This call blocks.
    pub(super) fn apply(&mut self, wanted: Table) {
        if self.is_due(&wanted) {
            self.failure = self.write(wanted).err().map(|error| (error, Instant::now()));
        }

        // A kernel that cannot relay accepts the table of a node without neighbors. Only a missing table waits for
        // `RETRY`, and one that only reports protects nothing.
        if self.failure.is_some() {
            self.present
                .take_if(|(_, table)| table.chains.values().flatten().all(|rule| rule.action == Action::Report));
        }
    }

    fn write(&mut self, wanted: Table) -> io::Result<()> {
        if !self.has_deleted_stale {
            delete_stale(self.family)?;
            self.has_deleted_stale = true;
        }
        let batch = |dialect| Batch::new(self.family, &self.name, dialect);
        match &mut self.present {
            _ if wanted.chains.is_empty() => self.present = None,
            Some((_, present)) if *present == wanted => {}
            Some((socket, present)) => {
                // Some kernels delete an egress chain together with its interface, and then refuse the difference.
                // A new rule may also need another dialect.
                if commit(socket, batch(self.dialect).update(present, &wanted)).is_err() {
                    self.dialect =
                        commit_in_any(socket, self.best_dialect, |dialect| batch(dialect).delete().create(&wanted))?;
                }
                *present = wanted;
            }
            None => {
                let socket = open()?;
                self.dialect = commit_in_any(&socket, self.best_dialect, |dialect| batch(dialect).create(&wanted))?;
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
        if commit(&socket, Batch::new(family, name, Dialect::default()).delete()).is_ok() {
            tracing::info!(table = name, "deleted a stale copy of a speaker's nftables table");
        }
    }
    Ok(())
}

/// Returns the first dialect that the kernel accepts, or its error for the best one.
fn commit_in_any<'a>(socket: &Socket, best: Dialect, batch: impl Fn(Dialect) -> Batch<'a>) -> io::Result<Dialect> {
    let Err(error) = commit(socket, batch(best)) else { return Ok(best) };
    best.fallbacks().into_iter().find(|dialect| commit(socket, batch(*dialect)).is_ok()).ok_or(error)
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
