//! The day before a run: the operator turns the stack into a configuration, and allocates the addresses.

use std::net::Ipv4Addr;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use crds::names::{annotation, label, object};
use k8s_openapi::jiff::Timestamp;
use operator_core::memory::{Leader, Store};
use operator_core::operator::Setup;
use operator_core::stack::children::api_server::KUBERNETES;
use operator_core::time::Now;
use serde_json::{Value, json};

use super::storage::Storage;
use crate::layout::{Exposure, Layout, NAMESPACE};
use crate::model::objects::{APPLICATION_NAMESPACE, manifest};
use crate::model::pod::Workload;
use crate::model::{Cluster, Service, node};

/// No speaker runs yet, so the operator allocates once it has waited a minute for their reports.
const STEP: Duration = Duration::from_secs(30);
const MAX_STEPS: u32 = 10;

/// A cluster in which the operator has created its CRDs. That is slow, so all runs start from one.
static WITHOUT_STACK: LazyLock<Store> = LazyLock::new(|| {
    let mut store = Store::installed(NAMESPACE, Timestamp::UNIX_EPOCH);
    for name in [APPLICATION_NAMESPACE, NAMESPACE] {
        store.apply(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}));
    }
    let now = Now { instant: Instant::now(), wall: Timestamp::UNIX_EPOCH };
    Leader::start(Setup::new(NAMESPACE), now).run(&mut store, now);
    store
});

/// The Services of a cluster, without their addresses.
pub(crate) fn services(layout: &Layout) -> Vec<Service> {
    let mut services = Vec::new();
    for (number, application) in layout.applications.iter().enumerate() {
        for exposure in &application.services {
            let port = if exposure.is_shared { 100 + services.len() as u16 } else { 80 };
            services.push(Service {
                namespace: APPLICATION_NAMESPACE,
                name: format!("{exposure}-{}", services.len()),
                socket: (Ipv4Addr::UNSPECIFIED, port).into(),
                workload: Workload::Application(number),
                is_routed: exposure.is_routed,
                is_local: exposure.is_local,
                is_udp: exposure.is_udp,
            });
        }
    }
    if layout.has_api_address {
        services.push(Service {
            namespace: NAMESPACE,
            name: object::API_SERVER.to_owned(),
            socket: (Ipv4Addr::UNSPECIFIED, Workload::ApiServer.target_port()).into(),
            workload: Workload::ApiServer,
            is_routed: false,
            is_local: true,
            is_udp: false,
        });
    }
    services
}

/// Commits the stack and the Services, and runs an operator until each Service has its address.
pub(super) fn install(cluster: &mut Cluster) -> Storage {
    let mut storage = Storage::new(WITHOUT_STACK.clone());
    storage.store.apply(api_servers(&cluster.layout));
    let exposures = cluster.layout.applications.iter().flat_map(|application| &application.services);
    for (service, exposure) in cluster.services.iter().zip(exposures) {
        storage.store.apply(request(service, *exposure));
    }
    storage.copy_from(cluster, std::iter::empty());

    let mut now = Now { instant: cluster.now, wall: Timestamp::UNIX_EPOCH };
    let mut leader = Leader::start(Setup::new(NAMESPACE), now);
    for _ in 0..MAX_STEPS {
        let version = storage.store.version();
        leader.run(&mut storage.store, now);
        storage.copy_to(cluster, version);
        if cluster.services.iter().all(|service| !service.socket.ip().is_unspecified()) {
            return storage;
        }
        now = now + STEP;
    }
    panic!("a Service gets no address: {:?}, {:?}", cluster.api.stack_conditions, cluster.api.conditions);
}

fn request(service: &Service, exposure: Exposure) -> Value {
    let mut object = manifest(service);
    let annotations = &mut object["metadata"]["annotations"];
    annotations[annotation::ADDRESS_POOL] = json!(exposure.pool());
    if exposure.is_shared {
        let key = if exposure.is_local { service.workload.target_port() } else { 0 };
        annotations[annotation::ALLOW_SHARED_IP] = json!(key.to_string());
    }
    object
}

/// The EndpointSlice of `default/kubernetes`.
fn api_servers(layout: &Layout) -> Value {
    let endpoints = (0..layout.size.servers.into()).map(|id| json!({"addresses": [node::address(id)]}));
    json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": KUBERNETES, "namespace": "default", "labels": {label::SERVICE_NAME: KUBERNETES}},
        "addressType": "IPv4",
        "ports": [{"name": object::API_SERVER_PORT, "port": Workload::ApiServer.target_port()}],
        "endpoints": Value::from_iter(endpoints),
    })
}
