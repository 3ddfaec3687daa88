//! Watches the endpoints of the API servers.
//!
//! The snapshot keeps no addresses or ports of endpoints, which ten thousand Services would make expensive.

use std::collections::BTreeMap;
use std::future::ready;
use std::net::SocketAddr;

use crds::names::label::SERVICE_NAME;
use crds::names::object::{API_SERVER, API_SERVER_PORT};
use futures::StreamExt;
use futures::stream::BoxStream;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::runtime::watcher::Event;
use kube::{Api, Client, Resource, ResourceExt};
use serde::Deserialize;
use speaker_core::view::NodeName;
use tokio::sync::watch::Sender;

use super::{config, events};
use crate::cluster::object::{Endpoint, lean};
use crate::cluster::snapshot::Snapshots;

#[derive(Debug, Clone, Deserialize, Resource)]
#[resource(inherit = EndpointSlice)]
struct Slice {
    #[serde(deserialize_with = "lean")]
    metadata: ObjectMeta,
    endpoints: Option<Vec<Endpoint>>,
    ports: Option<Vec<Port>>,
}

#[derive(Debug, Clone, Deserialize)]
struct Port {
    name: Option<String>,
    port: Option<u16>,
}

/// Where the Service lists API servers. Of several slices, the one with the lowest value counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Listing {
    /// This node's server is listed.
    Here(SocketAddr),
    /// Only the servers of other nodes are listed.
    Elsewhere,
    /// No server is listed, or the list is not known yet.
    #[default]
    Nowhere,
}

impl Listing {
    pub(crate) const fn here(self) -> Option<SocketAddr> {
        if let Self::Here(server) = self { Some(server) } else { None }
    }
}

impl Slice {
    fn listing(&self, node: &NodeName) -> Listing {
        let has_servers = self.endpoints.iter().flatten().next().is_some();
        self.server_on(node).map_or(if has_servers { Listing::Elsewhere } else { Listing::Nowhere }, Listing::Here)
    }

    fn server_on(&self, node: &NodeName) -> Option<SocketAddr> {
        self.server(self.endpoints.iter().flatten().find(|it| it.node_name.as_deref() == Some(node.as_str()))?)
    }

    fn server(&self, endpoint: &Endpoint) -> Option<SocketAddr> {
        let port = self.ports.iter().flatten().find(|it| it.name.as_deref() == Some(API_SERVER_PORT))?.port?;
        Some(SocketAddr::new(endpoint.addresses.first()?.parse().ok()?, port))
    }
}

/// The listing for `node` after each change. Of two families, IPv4 is taken.
pub(crate) fn watch(client: Client, namespace: &str, node: NodeName) -> BoxStream<'static, Listing> {
    let config = config().labels(&format!("{SERVICE_NAME}={API_SERVER}"));
    let mut by_slice = BTreeMap::new();
    // The main watches report an outage of the API server.
    let events = events::<Slice>(Api::namespaced(client, namespace), config).filter_map(|event| ready(event.ok()));
    let servers = events.filter_map(move |event| {
        let is_complete = !matches!(event, Event::Init | Event::InitApply(_));
        match event {
            Event::Init => by_slice.clear(),
            Event::InitApply(slice) | Event::Apply(slice) => {
                _ = by_slice.insert(slice.name_any(), slice.listing(&node))
            }
            Event::Delete(slice) => _ = by_slice.remove(&slice.name_any()),
            Event::InitDone => {}
        }
        ready(is_complete.then(|| by_slice.values().min().copied().unwrap_or_default()))
    });
    servers.boxed()
}

/// Publishes the servers behind the ClusterIP, from the moment that `fastFailover.paths` is on. A node that has lost its
/// proxy's rules has lost that address too, and must still learn that it is taken out.
pub(crate) async fn follow_endpoints(client: Client, mut snapshots: Snapshots, servers: Sender<Vec<SocketAddr>>) {
    let wanted = snapshots.wait_for(|it| it.iter().flat_map(|it| &it.configuration).any(|it| it.takes_nodes_out));
    if wanted.await.is_err() {
        return;
    }
    let mut events = events::<Slice>(Api::namespaced(client, "default"), config().fields("metadata.name=kubernetes"));
    while let Some(event) = events.next().await {
        if let Ok(Event::InitApply(slice) | Event::Apply(slice)) = event {
            servers.send_replace(slice.endpoints.iter().flatten().filter_map(|it| slice.server(it)).collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn server_is_the_endpoint_of_this_node_with_the_https_port() {
        let slice = json!({
            "metadata": {},
            "endpoints": [{"addresses": ["2001:db8::1"], "nodeName": "a"}, {"addresses": ["2001:db8::2"], "nodeName": "b"}],
            "ports": [{"name": "tcp-9345", "port": 9345}, {"name": "https", "port": 6443}],
        });
        let slice: Slice = serde_json::from_value(slice).unwrap();
        assert_eq!(slice.server_on(&"b".into()), "[2001:db8::2]:6443".parse().ok());
        assert_eq!(slice.listing(&"c".into()), Listing::Elsewhere);
    }
}
