//! Checks the API server on this node while the stack has `spec.apiServer`: its `/readyz`, and its certificate.
//!
//! The checks use the speaker's own credentials and the cluster's CA, so the token goes to no other server.

use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use std::{io, iter};

use api_client::Timeouts;
use crds::announcement::AnnouncementReason;
use crds::speaker::Warning;
use futures::StreamExt;
use kube::client::Body;
use kube::{Client, Config};
use rustls::CertificateError;
use speaker_core::api_server::{CHECK_INTERVAL, CHECK_TIMEOUT, Monitor};
use speaker_core::node_rules::LocalApiServer;
use speaker_core::view::NodeName;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{self, MissedTickBehavior};

use crate::args::Args;
use crate::cluster::client;
use crate::cluster::snapshot::{Snapshot, Snapshots};
use crate::cluster::watch::api_server::{self as endpoints, Listing};

/// Time between checks of the certificate. A server reloads its certificate without a restart.
const CERTIFICATE_INTERVAL: Duration = Duration::from_secs(10);

const UNLISTED: &str = "the node's API server is down, so the node cannot take over the address of spec.apiServer";
const UNLISTED_FIX: &str = "start that API server; if the node is no longer meant to run one, remove its label \
                            node-role.kubernetes.io/control-plane and restart its speaker";

/// The state of this node's API server. The default stands for a node without one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LocalServer {
    /// Where the Service lists servers. A server that is removed from the list is still checked, so that its warning
    /// stays and the other nodes already know its state when it is listed again.
    listing: Listing,
    /// Whether `listing` has been read.
    has_listing: bool,
    /// The address at which it is checked.
    address: Option<SocketAddr>,
    /// Why it is not ready.
    failure: Option<String>,
    /// The addresses of `spec.apiServer` that its certificate lacks, ascending.
    not_in_certificate: Vec<IpAddr>,
}

impl LocalServer {
    pub(crate) fn has_listing(&self) -> bool {
        self.has_listing
    }

    pub(crate) fn is_not_ready(&self) -> bool {
        self.failure.is_some()
    }

    pub(crate) fn for_rules(&self) -> Option<LocalApiServer> {
        self.address.map(|address| LocalApiServer { address, is_ready: !self.is_not_ready() })
    }

    /// A speaker that starts while its server is down has none to check, so it goes by the Node's role.
    pub(crate) fn warnings(&self, is_control_plane: bool) -> Vec<Warning> {
        let reason = AnnouncementReason::ApiServerNotReady;
        let is_unlisted = self.listing == Listing::Elsewhere;
        let failure = match &self.failure {
            Some(why) if !is_unlisted => Some(Warning::new(reason, why)),
            None if !is_unlisted || !is_control_plane => None,
            Some(_) | None => Some(Warning::new(reason, UNLISTED).with_fix(UNLISTED_FIX)),
        };
        let reason = AnnouncementReason::AddressNotInCertificate;
        let lacking = Some(&self.not_in_certificate).filter(|addresses| !addresses.is_empty());
        failure.into_iter().chain(lacking.map(|it| Warning::new(reason, reason.meaning()).for_addresses(it))).collect()
    }
}

/// Starts the task. `config` is the one that `client` was built from.
pub(crate) fn start(
    tasks: &mut JoinSet<()>,
    args: &Args,
    (client, config): (Client, Config),
    snapshots: Snapshots,
) -> watch::Receiver<LocalServer> {
    let (state, receiver) = watch::channel(LocalServer::default());
    let checker = Checker { client, config, namespace: args.namespace.clone(), node: args.node(), snapshots, state };
    tasks.spawn(checker.run());
    receiver
}

struct Checker {
    client: Client,
    config: Config,
    namespace: String,
    node: NodeName,
    snapshots: Snapshots,
    state: watch::Sender<LocalServer>,
}

impl Checker {
    async fn run(self) {
        let mut snapshots = self.snapshots.clone();
        while snapshots.wait_for(|it| !addresses(it.as_deref()).is_empty()).await.is_ok() {
            tokio::select! {
                () = self.follow() => {}
                () = async { drop(snapshots.wait_for(|it| addresses(it.as_deref()).is_empty()).await) } => {}
            }
            self.state.send_replace(LocalServer::default());
        }
    }

    /// Checks the server that was last listed for this node, which needs no other API server.
    async fn follow(&self) {
        let listed = endpoints::watch(self.client.clone(), &self.namespace, self.node.clone());
        let listed =
            listed.inspect(|listing| self.update(|state| (state.listing, state.has_listing) = (*listing, true)));
        let mut servers = listed.filter_map(|listing| std::future::ready(listing.here()));
        let mut current = servers.next().await;
        while let Some(server) = current {
            self.update(|state| state.address = Some(server));
            let mut others = servers.by_ref().filter(|other| std::future::ready(*other != server));
            current = tokio::select! {
                other = others.next() => other,
                _ = async { tokio::join!(self.check_readiness(server), self.check_certificate(server)) } => None,
            };
        }
    }

    async fn check_readiness(&self, server: SocketAddr) {
        let client = self.connect(server, client::server_name(&self.config));
        let mut monitor = Monitor::default();
        let mut tick = time::interval(CHECK_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            let error = match &client {
                Ok(client) => readyz(client).await.err().map(|error| root_cause(&*error)),
                Err(error) => Some(root_cause(&**error)),
            };
            let is_ready = monitor.handle_check(error.is_none());
            if is_ready == self.state.borrow().is_not_ready() {
                tracing::info!(%server, is_ready, error, "the readiness of this node's API server changed");
                self.update(|state| {
                    state.failure = error.map(|error| format!("/readyz of the API server fails: {error}"))
                });
            }
        }
    }

    /// Verifies the certificate as a client of each address would. A server that does not answer keeps its last result.
    async fn check_certificate(&self, server: SocketAddr) {
        loop {
            let mut wanted = addresses(self.snapshots.borrow().as_deref()).to_vec();
            wanted.sort_unstable();
            let mut lacking = Vec::new();
            for address in wanted {
                let Ok(client) = self.connect(server, &address.to_string()) else { continue };
                let was_lacking = self.state.borrow().not_in_certificate.contains(&address);
                let result = request(&client).await;
                lacking.extend(result.is_err_and(|error| was_lacking || is_wrong_name(&*error)).then_some(address));
            }
            self.update(|state| state.not_in_certificate = lacking);
            time::sleep(CERTIFICATE_INTERVAL).await;
        }
    }

    /// A client of `server` that expects `name` in its certificate.
    fn connect(&self, server: SocketAddr, name: &str) -> Result<Client, Failure> {
        Ok(api_client::new(client::direct(&self.config, server, name)?, Timeouts::IN_CLUSTER)?)
    }

    fn update(&self, change: impl FnOnce(&mut LocalServer)) {
        self.state.send_if_modified(|state| {
            let before = state.clone();
            change(state);
            *state != before
        });
    }
}

type Failure = Box<dyn Error + Send + Sync>;

/// The addresses of `spec.apiServer`.
fn addresses(snapshot: Option<&Snapshot>) -> &[IpAddr] {
    snapshot.and_then(|it| it.configuration.as_deref()).map_or(&[], |accepted| &accepted.api_server_addresses)
}

async fn readyz(client: &Client) -> Result<(), Failure> {
    let status = request(client).await?;
    if status.is_success() { Ok(()) } else { Err(format!("status {status}").into()) }
}

async fn request(client: &Client) -> Result<http::StatusCode, Failure> {
    let exchange = async {
        let (head, body) = client.send(http::Request::get("/readyz").body(Body::empty())?).await?.into_parts();
        // The connection is used again only if the body was read.
        body.collect_bytes().await?;
        Ok(head.status)
    };
    time::timeout(CHECK_TIMEOUT, exchange).await.map_err(|_| format!("no answer within {CHECK_TIMEOUT:?}"))?
}

/// The error and its causes. `io::Error::source` skips the error that it wraps.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    iter::successors(Some(error), |&error| match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(wrapped) => Some(wrapped),
        None => error.source(),
    })
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    causes(error).last().unwrap_or(error).to_string()
}

fn is_wrong_name(error: &(dyn Error + 'static)) -> bool {
    causes(error).filter_map(|cause| cause.downcast_ref()).any(|error| {
        matches!(
            error,
            rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
            )
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wrong_name_counts_as_a_missing_address() {
        let failure = |error| {
            let tls = io::Error::new(io::ErrorKind::InvalidData, rustls::Error::InvalidCertificate(error));
            kube::Error::Service(Box::new(io::Error::other(tls)))
        };
        assert!(is_wrong_name(&failure(CertificateError::NotValidForName)));
        assert!(!is_wrong_name(&failure(CertificateError::UnknownIssuer)));
    }

    #[test]
    fn failed_server_keeps_its_warning_after_kubernetes_has_dropped_it() {
        let listing = Listing::Here(([192, 0, 2, 1], 6443).into());
        let not_in_certificate = vec![[192, 0, 2, 240].into()];
        let failed = LocalServer {
            listing,
            has_listing: true,
            address: listing.here(),
            failure: Some("status 500".to_owned()),
            not_in_certificate,
        };
        for server in [failed.clone(), LocalServer { listing: Listing::Elsewhere, ..failed }] {
            let warnings = server.warnings(false);
            let found: Vec<_> = warnings.iter().map(|it| (it.reason.as_str(), it.addresses.as_deref())).collect();
            assert_eq!(found, [("APIServerNotReady", None), ("AddressNotInCertificate", Some("192.0.2.240"))]);
        }
    }

    #[test]
    fn new_speaker_misses_a_server_only_on_a_control_plane_node() {
        let new = LocalServer { listing: Listing::Elsewhere, ..LocalServer::default() };
        assert_eq!([true, false].map(|is_control_plane| new.warnings(is_control_plane).len()), [1, 0]);
        assert!(LocalServer::default().warnings(true).is_empty());
    }
}
