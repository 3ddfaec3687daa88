//! The Kubernetes client of the operator, the speaker and the command line.
//!
//! An API server that loses power closes no connection, and stays behind the ClusterIP for up to 25 s. TCP keepalive
//! ends such connections. The kernel of a live machine answers the probes, so a server that is only slow is kept.
//!
//! The client repeats a request only if the server asks for that, and only within [`Timeouts::throttled`]. kube's own
//! retries would hide a failing server from the caller for minutes.

pub mod error;
mod proxy;
mod restore;
mod retry_after;
mod utf8;
pub mod watch;

use std::net::SocketAddr;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::select_ok;
use http::{Request, Uri};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::{self, connect::HttpConnector};
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ClientBuilder, ConfigExt as _};
use kube::config::KubeconfigError;
use kube::{Client, Config};
use runtime::hedge::hedged;
use tower::{BoxError, ServiceBuilder, ServiceExt as _};

/// The idle time before a keepalive probe, and the time between probes. Linux allows no less.
const KEEPALIVE: Duration = Duration::from_secs(1);
/// The wait before another connection is tried beside a silent one (RFC 8305 §5). TCP would repeat its SYN to the same
/// server, whereas the service proxy picks a server for each connection.
const CONNECT_INTERVAL: Duration = Duration::from_millis(250);
const CONNECT_REPEATS: u32 = 7;
/// The wait before the [`Endpoints`] are tried beside the usual address.
const ENDPOINT_DELAY: Duration = Duration::from_secs(1);

/// The API servers' own addresses, which work without the node's service proxy.
pub type Endpoints = tokio::sync::watch::Receiver<Vec<SocketAddr>>;

/// When the client gives up a connection.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// How long the server's machine may acknowledge nothing.
    pub dead: Duration,
    /// The limit for the TCP and TLS handshakes together.
    pub connect: Duration,
    /// How long the server may send no data. It must exceed the duration of a watch request.
    pub read: Duration,
    /// How long one request may wait in all because of `Retry-After`.
    pub throttled: Duration,
}

impl Timeouts {
    /// For a pod. A connection survives the loss of one keepalive probe. Controllers have their own backoff.
    pub const IN_CLUSTER: Self = Self {
        dead: Duration::from_secs(3),
        connect: Duration::from_secs(5),
        read: Duration::from_secs(90),
        throttled: Duration::ZERO,
    };
    /// For a workstation, whose Wi-Fi or VPN may stall for some seconds.
    pub const REMOTE: Self = Self {
        dead: Duration::from_secs(10),
        connect: Duration::from_secs(10),
        read: Duration::from_secs(60),
        throttled: Duration::from_secs(10),
    };
}

/// Creates a client. Call it within a Tokio runtime.
///
/// # Errors
/// The configuration's certificates, credentials or proxy cannot be used.
pub fn new(config: Config, timeouts: Timeouts) -> kube::Result<Client> {
    with_endpoints(config, timeouts, tokio::sync::watch::Sender::default().subscribe())
}

/// Creates a client that connects to the `endpoints` if the usual address fails. It verifies the same certificate there.
///
/// # Errors
/// As [`new`].
pub fn with_endpoints(mut config: Config, timeouts: Timeouts, endpoints: Endpoints) -> kube::Result<Client> {
    (config.connect_timeout, config.read_timeout) = (Some(timeouts.connect), Some(timeouts.read));
    (config.default_retry, config.reset_reader_on_write) = (false, true);
    let client = layers(config, timeouts.dead, endpoints)?;
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |request| send(client.clone(), request, timeouts.throttled));
    Ok(ClientBuilder::new(service, namespace).with_layer(&utf8::layer()).build())
}

/// kube's builder offers no way to configure the TCP connector, so this stacks the same layers on our own.
fn layers(config: Config, dead: Duration, endpoints: Endpoints) -> kube::Result<Client> {
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_keepalive(Some(KEEPALIVE));
    tcp.set_keepalive_interval(Some(KEEPALIVE));
    #[cfg(target_os = "linux")]
    tcp.set_tcp_user_timeout(Some(dead));
    #[cfg(not(target_os = "linux"))]
    tcp.set_keepalive_retries(u32::try_from(dead.as_secs() / KEEPALIVE.as_secs()).ok());
    let proxy = proxy::of(&config, |name| std::env::var(name).ok())?;
    let tcp = tower::service_fn(move |server: Uri| {
        let (tcp, proxy, endpoints) = (tcp.clone(), proxy.clone(), endpoints.borrow().clone());
        async move {
            match proxy {
                Some(proxy) => proxy::connect(proxy, tcp, server).await,
                None => {
                    let mut attempts = Vec::new();
                    for endpoint in endpoints {
                        let attempt = tcp.clone().oneshot(format!("https://{endpoint}").parse()?);
                        attempts.push(tokio::time::sleep(ENDPOINT_DELAY).then(|()| attempt).boxed());
                    }
                    attempts.push(
                        hedged(CONNECT_INTERVAL, CONNECT_REPEATS, move || tcp.clone().oneshot(server.clone())).boxed(),
                    );
                    Ok(select_ok(attempts).await?.0)
                }
            }
        }
    });
    let mut connector = TimeoutConnector::new(config.rustls_https_connector_with_connector(tcp)?);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    connector.set_reset_reader_on_write(config.reset_reader_on_write);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(legacy::Builder::new(TokioExecutor::new()).build(connector));
    Ok(Client::new(service, config.default_namespace))
}

/// Makes a streaming list a consistent read, as a paged list is. kube asks for `resourceVersion=0`, which a server may
/// answer from a stale cache, and a new leader would then miss an address that its predecessor gave out.
async fn send(client: Client, mut request: Request<Body>, throttled: Duration) -> kube::Result<http::Response<Body>> {
    if request.uri().query().is_some_and(|query| query.contains("sendInitialEvents=true")) {
        let latest = request.uri().to_string().replace("&resourceVersion=0", "");
        *request.uri_mut() = Uri::try_from(latest).map_err(|error| kube::Error::HttpError(error.into()))?;
    }
    if let Some(refusal) = restore::refusal(&client, request.uri(), throttled).await? {
        return Ok(refusal);
    }
    retry_after::send(&client, request, throttled).await
}

/// Describes why a kubeconfig is unusable. The parser's own error quotes the file, which holds tokens.
#[must_use]
pub fn redact(error: &KubeconfigError) -> String {
    if matches!(error, KubeconfigError::Parse(_)) {
        "the kubeconfig cannot be parsed; `kubectl config view` shows where".to_owned()
    } else {
        format!("cannot use the kubeconfig: {error}")
    }
}

#[cfg(test)]
mod tests;
