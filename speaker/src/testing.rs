//! Test helpers: small clusters, and private network namespaces.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;

use rtnetlink::{Handle, LinkUnspec, LinkVeth};
use serde_json::{Value, json};
use speaker_core::Mac;
use speaker_core::bgp::Family;
use speaker_core::view::{self, Endpoints, NodeName, Service, ServiceName};
use tokio::time::Instant;

use crate::cluster::observe;
use crate::cluster::snapshot::{DrainSignals, Identity, NodeFacts, PublishedSpeaker, Snapshot, SpeakerEndpoint};
use crate::host::links::Link;
use crate::host::tables;

#[path = "../../tests/support/user_namespace.rs"]
mod user_namespace;

/// The only release whose speakers run beside this one.
pub(crate) const PREVIOUS_RELEASE: &str = "0.9.0";

/// The directory of what a release stored and sent.
pub(crate) fn fixtures(release: &str) -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "../tests/fixtures/releases", release].iter().collect()
}

pub(crate) fn fixture(release: &str, name: &str) -> Value {
    serde_json::from_slice(&std::fs::read(fixtures(release).join(name)).unwrap()).unwrap()
}

/// A configuration document with one pool, 192.0.2.100–192.0.2.199, that every node may announce.
pub(crate) fn document(number: u64) -> String {
    document_with(number, &json!({}))
}

/// The same with this advertisement.
pub(crate) fn document_with(number: u64, l2_advertisement: &Value) -> String {
    json!({
        "number": number,
        "digest": "",
        "pools": [{"name": "lan", "origin": "Stack", "spec": {"addresses": ["192.0.2.100-192.0.2.199"]}}],
        "l2Advertisements": [{"name": "lan", "origin": "Stack", "pools": ["lan"], "spec": l2_advertisement}],
    })
    .to_string()
}

/// A configuration document that announces the same pool with BGP only, to this peer named `tor`.
pub(crate) fn bgp_document(peer: &Value) -> String {
    json!({
        "number": 1,
        "digest": "",
        "pools": [{"name": "lan", "origin": "Stack", "spec": {"addresses": ["192.0.2.100-192.0.2.199"]}}],
        "bgpAdvertisements": [{"name": "lan", "origin": "Stack", "pools": ["lan"], "spec": {}}],
        "bgpPeers": [{"name": "tor", "origin": "Stack", "spec": peer}],
    })
    .to_string()
}

/// An interface `eth0` that can announce. `byte` is the last byte of its MAC address and of its address in
/// 192.0.2.0/24.
pub(crate) fn link(byte: u8) -> Link {
    Link {
        name: "eth0".to_owned(),
        index: 2,
        mac: Mac([2, 0, 0, 0, 0, byte]),
        mtu: 1500,
        can_answer: true,
        is_bond_port: false,
        vrf: None,
        carrier: true,
        addresses: vec![format!("192.0.2.{byte}/24").parse().unwrap()],
        subnets: vec!["192.0.2.0/24".parse().unwrap()],
        default_route: true,
        bound: [IpAddr::from([192, 0, 2, byte])].into(),
        gateways: [].into(),
        routes: ["0.0.0.0/0", "192.0.2.0/24"].map(|prefix| prefix.parse().unwrap()).into(),
    }
}

/// The record that a node with this interface publishes.
pub(crate) fn record_of(link: &Link) -> crds::speaker::MemberRecord {
    let own = view::MemberRecord { kube_proxy: view::KubeProxy::Unknown, ..view::MemberRecord::default() };
    observe::own_record(std::slice::from_ref(link), &view::InterfaceFilter::default(), &own)
}

/// A `Speaker` object with this member record, and a session with the peer `tor`.
pub(crate) fn published(record: crds::speaker::MemberRecord) -> PublishedSpeaker {
    PublishedSpeaker {
        identity: Identity { uid: "u".to_owned(), generation: Some(1), version: Some(1) },
        record: Some(Arc::new(observe::record(&record, Some(1)))),
        written: Some(record),
        node_addresses: Vec::new(),
        established: [("tor".to_owned(), Family::ALL.into())].into(),
        without_password: Vec::new(),
        without_relay: Vec::new(),
        awaits_turn: false,
    }
}

/// A Service `default/<name>` with an endpoint on node `a`.
pub(crate) fn service(name: &str, address: &str) -> Service {
    Service {
        addresses: [address.parse::<IpAddr>().unwrap()].into(),
        endpoints: Endpoints::from_iter([NodeName::from("a")]),
        ..Service::named(ServiceName::new("default", name))
    }
}

/// A speaker's pod.
pub(crate) fn endpoint(node: &str, pod: &str, ready: bool) -> SpeakerEndpoint {
    SpeakerEndpoint { node: node.into(), address: None, pod: Some(pod.into()), ready, leaving: false }
}

/// A cluster of these nodes, each with a ready speaker `<node>-1` and `eth0`; no Services.
pub(crate) fn snapshot(nodes: &[&str]) -> Snapshot {
    let facts =
        NodeFacts { node: view::Node::default(), labels: BTreeMap::new(), drain_signals: DrainSignals::default() };
    let numbered = || nodes.iter().zip(1_u8..);
    Snapshot {
        configuration: Some(Arc::new(observe::configuration(&document(1)).unwrap())),
        configuration_error: None,
        turns: Arc::default(),
        taken_out: Arc::default(),
        services: view::Services::default(),
        nodes: Arc::new(nodes.iter().map(|name| (NodeName::from(*name), Arc::new(facts.clone()))).collect()),
        speakers: Arc::new(
            numbered()
                .map(|(name, byte)| (NodeName::from(*name), Arc::new(published(record_of(&link(byte))))))
                .collect(),
        ),
        endpoints: nodes.iter().map(|name| endpoint(name, &format!("{name}-1"), true)).collect(),
        failures: None,
        seen: Instant::now(),
        restored: false,
    }
}

/// Runs a future on a new thread in a new network namespace. It must be the test's only statement with side effects.
pub(crate) fn in_own_network<F, T>(test: F)
where
    F: FnOnce() -> T + Send + 'static,
    T: Future<Output = ()>,
{
    user_namespace::in_own_network(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(test());
    });
}

/// A netlink socket of this namespace.
pub(crate) fn netlink() -> Handle {
    let (connection, handle, _) = rtnetlink::new_connection().unwrap();
    tokio::spawn(connection);
    handle
}

/// Creates a veth pair, sets both ends up and returns their indices.
pub(crate) async fn cable(handle: &Handle, left: &str, right: &str) -> (u32, u32) {
    handle.link().add(LinkVeth::new(left, right).build()).execute().await.unwrap();
    for name in [left, right] {
        handle.link().set(LinkUnspec::new_with_name(name).up().build()).execute().await.unwrap();
    }
    (index(handle, left).await, index(handle, right).await)
}

/// The index of an interface.
pub(crate) async fn index(handle: &Handle, name: &str) -> u32 {
    tables::link(handle, name).await.unwrap().header.index
}

impl crate::layer2::announcer::Decision {
    pub(crate) fn insert(&mut self, address: IpAddr, decision: speaker_core::layer2::election::AddressDecision) {
        self.announcements.addresses.insert(address, decision);
    }
}
