//! Health probes over a Unix socket, which `lbstack probe ready|live` connects to.
//!
//! The kubelet uses an exec probe because the old and new speaker share the host network during a rollout, and cannot
//! both listen on one port. The client sends one line, `ready` or `live`. The server replies with `ok` or `no:
//! <reason>` from its in-memory state, and closes the connection.

use std::{
    borrow::Borrow,
    fs,
    io::{self, BufRead, BufReader, Write},
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt},
    net::{self, UnixListener},
    time,
};
use tokio_util::sync::CancellationToken;

use crate::health::Health;

/// How long each side waits for the other. The kubelet's timeout should be one second longer.
pub const TIMEOUT: Duration = Duration::from_secs(2);

/// How long a healthy process may take to become ready. The timeout of the startup probe must be longer.
pub const STARTUP: Duration = Duration::from_secs(10);
/// How often [`ask_after_startup`] asks.
const POLL_PERIOD: Duration = Duration::from_millis(100);

/// The kind of probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Check {
    /// Check that startup has finished.
    Ready,
    /// Check that the main loops are still running.
    Live,
}

impl Check {
    /// The word on the socket and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Live => "live",
        }
    }
}

/// The result of a probe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The check passed.
    Yes,
    /// The check failed, for this human-readable reason.
    No(String),
}

/// Why a probe got no answer, or could not be served.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// The socket could not be created.
    #[error("cannot create the probe socket {path} (set by --probe-socket)", path = path.display())]
    Listen {
        /// The socket path.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The server did not respond.
    #[error("no answer from the probe socket {path}: is the process running?", path = path.display())]
    Ask {
        /// The socket path.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

/// Creates the socket at `path`, replacing one that an earlier process left behind.
///
/// # Errors
/// Fails if the directory is missing or not writable.
pub fn listen(path: &Path) -> Result<UnixListener, ProbeError> {
    match fs::remove_file(path) {
        Err(source) if source.kind() != io::ErrorKind::NotFound => {
            return Err(ProbeError::Listen { path: path.to_owned(), source });
        }
        Ok(()) | Err(_) => {}
    }
    UnixListener::bind(path).map_err(|source| ProbeError::Listen { path: path.to_owned(), source })
}

/// Answers probes until `stop`.
pub async fn serve(listener: UnixListener, health: Health, stop: CancellationToken) {
    loop {
        let accepted = tokio::select! { () = stop.cancelled() => return, accepted = listener.accept() => accepted };
        match accepted {
            // Serve one client at a time: a reply takes microseconds, and a slow client times out.
            Ok((stream, _)) => {
                if let Ok(Err(error)) | Err(error) =
                    time::timeout(TIMEOUT, answer(stream, &health)).await.map_err(io::Error::from)
                {
                    tracing::debug!(%error, "cannot reply to a probe");
                }
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a probe");
                time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Probes the process that listens at `path`. Each step blocks for at most [`TIMEOUT`].
///
/// # Errors
/// Fails if the server does not respond.
pub fn ask(path: &Path, check: Check) -> Result<Answer, ProbeError> {
    exchange(path, check).map_err(|source| ProbeError::Ask { path: path.to_owned(), source })
}

/// Like [`ask`], but waits for a process that is starting, because the kubelet emits a Warning event for each failed probe.
///
/// It waits for [`TIMEOUT`] if nothing listens yet, and for readiness until the socket is as old as [`STARTUP`].
///
/// # Errors
/// Fails if the server does not respond.
pub fn ask_after_startup(path: &Path, check: Check) -> Result<Answer, ProbeError> {
    let began = Instant::now();
    let age = || fs::metadata(path).ok()?.modified().ok()?.elapsed().ok();
    loop {
        match (check, ask(path, check)) {
            (Check::Ready, Err(_)) if began.elapsed() < TIMEOUT => {}
            (Check::Ready, Ok(Answer::No(_))) if age().is_some_and(|age| age < STARTUP) => {}
            (_, answer) => return answer,
        }
        thread::sleep(POLL_PERIOD);
    }
}

fn exchange(path: &Path, check: Check) -> io::Result<Answer> {
    let mut stream = UnixStream::connect(path)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    writeln!(stream, "{}", check.as_str())?;
    let mut line = String::new();
    BufReader::new(stream).read_line(&mut line)?;
    match line.trim_end() {
        "ok" => Ok(Answer::Yes),
        "" => Err(io::ErrorKind::UnexpectedEof.into()),
        other => Ok(Answer::No(other.strip_prefix("no: ").unwrap_or(other).to_owned())),
    }
}

async fn answer(stream: net::UnixStream, health: &Health) -> io::Result<()> {
    let (read, mut write) = stream.into_split();
    let mut line = String::new();
    tokio::io::BufReader::new(read).read_line(&mut line).await?;
    let reply = match line.trim_end() {
        "ready" => reply("waiting for", &health.readiness.awaited()),
        "live" => reply("silent", &health.liveness.expired()),
        other => format!("no: cannot answer {other:?}, only \"ready\" and \"live\"\n"),
    };
    write.write_all(reply.as_bytes()).await
}

fn reply(what: &str, names: &[impl Borrow<str>]) -> String {
    if names.is_empty() { "ok\n".to_owned() } else { format!("no: {what} {}\n", names.join(", ")) }
}

#[cfg(test)]
mod tests;
