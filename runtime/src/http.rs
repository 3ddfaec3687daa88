//! Serves `/metrics`, `/healthz` and `/readyz`.
//!
//! No response depends on the API server or contains a secret, so plain HTTP is the default. A [`Port`] can require
//! TLS, and a handler can extract its client's address as `ConnectInfo<SocketAddr>`. A bind error names the port and the setting that changes it.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

pub use axum::{Router, extract, routing};
use axum::{
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
    serve::{Listener, ListenerExt as _},
};
use tokio::{net::TcpListener, time};
use tokio_util::sync::CancellationToken;

use crate::{
    health::Health,
    metrics::{CONTENT_TYPE, Metrics},
};

mod bounded;
mod port;
mod tls;

pub use port::Port;

/// How often [`bind_when_free`] retries.
const RETRY: Duration = Duration::from_secs(1);
/// How long requests in flight may take during shutdown.
const GRACE: Duration = Duration::from_secs(1);

/// The errors of binding `[::]` with `ipv6.disable=1` and with `net.ipv6.conf.all.disable_ipv6=1`.
const EAFNOSUPPORT: i32 = 97;
const EADDRNOTAVAIL: i32 = 99;

/// Why the HTTP port could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Another process listens there.
    #[error("cannot listen on {address} for metrics: another process has the port; set {setting} to a free one")]
    Taken {
        /// The requested address.
        address: SocketAddr,
        /// The flag or field that sets the address.
        setting: String,
    },
    /// Anything else, such as an address that this machine does not have.
    #[error("cannot listen on {address} for metrics (set by {setting})")]
    Refused {
        /// The requested address.
        address: SocketAddr,
        /// The flag or field that sets the address.
        setting: String,
        /// The operating system's error.
        source: io::Error,
    },
}

/// The routes of the server.
#[derive(Debug, Clone)]
pub struct Endpoints {
    routes: Router,
}

impl Endpoints {
    /// Creates the three endpoints that every component has.
    #[must_use]
    pub fn new(metrics: Metrics, health: Health) -> Self {
        Self::probes(health).with(Router::new().route("/metrics", routing::get(scrape)).with_state(Arc::new(metrics)))
    }

    /// Creates only `/healthz` and `/readyz`.
    #[must_use]
    pub fn probes(health: Health) -> Self {
        let routes = Router::new().route("/healthz", routing::get(healthz)).route("/readyz", routing::get(readyz));
        Self { routes: routes.with_state(health) }
    }

    /// Adds the component's own routes.
    #[must_use]
    pub fn with(mut self, routes: Router) -> Self {
        self.routes = self.routes.merge(routes);
        self
    }
}

/// Opens the port. `setting` is the flag or stack field that sets the address, and appears in errors.
///
/// # Errors
/// Fails if the port is in use or the address is not local.
pub async fn bind(address: SocketAddr, setting: &str) -> Result<TcpListener, BindError> {
    let mut bound = TcpListener::bind(address).await;
    if let Some(ipv4) = bound.as_ref().err().and_then(|error| without_ipv6(address, error)) {
        bound = TcpListener::bind(ipv4).await;
    }
    bound.map_err(|source| {
        let setting = setting.to_owned();
        if source.kind() == io::ErrorKind::AddrInUse {
            BindError::Taken { address, setting }
        } else {
            BindError::Refused { address, setting, source }
        }
    })
}

/// The IPv4 wildcard address to use instead of `[::]` if the kernel has no IPv6.
fn without_ipv6(address: SocketAddr, error: &io::Error) -> Option<SocketAddr> {
    let no_ipv6 = matches!(error.raw_os_error(), Some(EAFNOSUPPORT | EADDRNOTAVAIL));
    (no_ipv6 && address.is_ipv6() && address.ip().is_unspecified())
        .then(|| SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port())))
}

/// Opens the port as soon as it is free. During a rollout on the host network, the old pod still holds it.
///
/// Retries every second and passes each failure to `on_error`. Returns `None` if `stop` is cancelled first.
async fn bind_when_free(
    address: SocketAddr,
    setting: &str,
    stop: &CancellationToken,
    mut on_error: impl FnMut(BindError),
) -> Option<TcpListener> {
    loop {
        match bind(address, setting).await {
            Ok(listener) => return Some(listener),
            Err(error) => on_error(error),
        }
        tokio::select! { () = stop.cancelled() => return None, () = time::sleep(RETRY) => {} }
    }
}

/// Serves until `stop` is cancelled, then gives requests in flight one second to finish.
///
/// # Errors
/// Fails if the listener fails.
pub async fn serve(listener: TcpListener, endpoints: Endpoints, stop: CancellationToken) -> io::Result<()> {
    serve_on(bounded::Bounded::new(listener), endpoints, stop).await
}

async fn serve_on(
    listener: impl Listener<Addr = SocketAddr>,
    endpoints: Endpoints,
    stop: CancellationToken,
) -> io::Result<()> {
    // axum passes on the address of a client only from its own listeners, of which `tap_io` makes one.
    let routes = endpoints.routes.into_make_service_with_connect_info::<SocketAddr>();
    let server = axum::serve(listener.tap_io(|_| {}), routes);
    let server = server.with_graceful_shutdown(stop.clone().cancelled_owned());
    let deadline = async {
        stop.cancelled().await;
        time::sleep(GRACE).await;
    };
    tokio::select! { served = server.into_future() => served, () = deadline => Ok(()) }
}

async fn scrape(State(metrics): State<Arc<Metrics>>) -> Response {
    match metrics.encode() {
        Ok(text) => ([(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("cannot render the metrics: {error}")).into_response()
        }
    }
}

async fn healthz(State(health): State<Health>) -> (StatusCode, String) {
    health_response("silent", &health.liveness.expired())
}

async fn readyz(State(health): State<Health>) -> (StatusCode, String) {
    health_response("waiting for", &health.readiness.missing())
}

fn health_response(what: &str, names: &[&str]) -> (StatusCode, String) {
    if names.is_empty() {
        (StatusCode::OK, "ok\n".to_owned())
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, format!("{what}: {}\n", names.join(", ")))
    }
}

#[cfg(test)]
mod tests;
