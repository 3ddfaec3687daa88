//! A metrics port that the process can run without. It stays closed while it is in use or lacks its certificates.

use std::error::Error as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::bounded::Bounded;
use super::tls::{Files, TlsListener};
use super::{BindError, Endpoints, bind_when_free, serve, serve_on};

/// How often the certificates are read again. A Secret's volume is in memory, so this touches no disk.
const RELOAD: Duration = Duration::from_secs(2);

/// Where and how to serve metrics.
#[derive(Debug)]
pub struct Port {
    /// The address to listen on.
    pub address: SocketAddr,
    /// The flag or field that sets the address, for messages.
    pub setting: &'static str,
    /// The directory with `tls.crt`, `tls.key` and `ca.crt`, or `None` for plain HTTP.
    pub tls_dir: Option<PathBuf>,
}

impl Port {
    /// Serves whenever that is possible, and closes the port as soon as `stop` is cancelled.
    ///
    /// `has_predecessor` says whether the previous pod of a rollout may still hold the port, which needs no warning.
    pub async fn serve(self, endpoints: Endpoints, mut has_predecessor: impl FnMut() -> bool, stop: CancellationToken) {
        let Some(directory) = &self.tls_dir else {
            return self.listen(None, endpoints, &mut has_predecessor, stop).await;
        };
        // Each version of the files gets a new server, so no connection outlives the CA that admitted it.
        while !stop.is_cancelled() {
            let (files, outdated) = (Files::read(directory), stop.child_token());
            let server = async {
                match files.acceptor() {
                    Ok(tls) => {
                        tracing::info!(directory = %directory.display(), "loaded the TLS certificates for metrics");
                        self.listen(Some(tls), endpoints.clone(), &mut has_predecessor, outdated.clone()).await;
                    }
                    Err(error) => tracing::warn!(
                        directory = %directory.display(),
                        %error,
                        "no metrics until the metricsTLSSecret has a valid tls.crt, tls.key and ca.crt"
                    ),
                }
            };
            let reload = async {
                stop.run_until_cancelled(changed(directory, &files)).await;
                outdated.cancel();
            };
            tokio::join!(server, reload);
        }
    }

    async fn listen(
        &self,
        tls: Option<TlsAcceptor>,
        endpoints: Endpoints,
        has_predecessor: &mut impl FnMut() -> bool,
        stop: CancellationToken,
    ) {
        let mut has_warned = false;
        let warn_once = move |error: BindError| {
            let is_expected = matches!(error, BindError::Taken { .. }) && has_predecessor();
            if !is_expected && !has_warned {
                has_warned = true;
                let cause = error.source().map(ToString::to_string);
                tracing::warn!(%error, cause, "no metrics until the port is free; announcements continue");
            }
        };
        let Some(listener) = bind_when_free(self.address, self.setting, &stop, warn_once).await else { return };
        let served = match tls {
            Some(tls) => serve_on(TlsListener::new(Bounded::new(listener), tls), endpoints, stop).await,
            None => serve(listener, endpoints, stop).await,
        };
        if let Err(error) = served {
            tracing::warn!(%error, "metrics are no longer served");
        }
    }
}

async fn changed(directory: &Path, known: &Files) {
    while Files::read(directory) == *known {
        tokio::time::sleep(RELOAD).await;
    }
}

#[cfg(test)]
mod tests;
