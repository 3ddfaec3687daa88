//! Access to the host: raw sockets, network interfaces, kernel settings and kube-proxy's health.
//!
//! All of the speaker's unsafe code is in this module.

pub(crate) mod address_change;
pub(crate) mod alarm;
pub(crate) mod cilium;
pub(crate) mod descriptors;
pub(crate) mod health_ports;
pub(crate) mod kube_proxy;
pub(crate) mod links;
pub(crate) mod multicast_listener;
pub(crate) mod packet_socket;
pub(crate) mod preflight;
pub(crate) mod readable;
pub(crate) mod router_discovery;
mod routes;
pub(crate) mod settings;
pub(crate) mod socket_options;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use crds::speaker::KubeProxyHealth;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// The latest state of this host.
pub(crate) struct Watches {
    pub(crate) links: watch::Receiver<links::Links>,
    pub(crate) kube_proxy: watch::Receiver<Option<KubeProxyHealth>>,
    /// Whether kube-proxy passed its latest check; `None` before the first.
    pub(crate) kube_proxy_answers: watch::Receiver<Option<bool>>,
    /// The input of the preflight checks.
    pub(crate) settings: watch::Receiver<Option<Arc<settings::Host>>>,
}

/// Reads the interfaces once, and starts the tasks that follow the host's state.
pub(crate) async fn start(
    tasks: &mut JoinSet<()>,
    host_ip: Option<IpAddr>,
    kube_proxy_healthz: SocketAddr,
    nodes: impl Fn() -> Option<Vec<IpAddr>> + Send + 'static,
) -> Result<Watches, links::LinksError> {
    let (links, addresses) = links::read_once(host_ip).await?;
    let (links_tx, links) = watch::channel(links);
    let (addresses_tx, addresses) = watch::channel(addresses);
    let (kube_proxy_tx, kube_proxy) = watch::channel(None);
    let (answers_tx, kube_proxy_answers) = watch::channel(None);
    let (settings_tx, settings) = watch::channel(None);
    tasks.spawn(links::follow(host_ip, links_tx, addresses_tx));
    let cilium = cilium::Startup { own: host_ip, links: links.clone(), nodes };
    tasks.spawn(kube_proxy::follow(kube_proxy_healthz, cilium, kube_proxy_tx, answers_tx));
    tasks.spawn(preflight::follow(links.clone(), addresses, settings_tx));
    Ok(Watches { links, kube_proxy, kube_proxy_answers, settings })
}
