//! The first reconcile: turns the stack into a configuration, and allocates the addresses.

use std::net::Ipv4Addr;
use std::time::Instant;

use crds::Configuration;
use crds::names::{annotation, object};
use k8s_openapi::jiff::Timestamp;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Holdings, ServiceFacts, ServiceKey};
use operator_core::simulation::{Commit, Inputs, Simulation};
use operator_core::stack::input::manifests::Stack;
use serde_json::{Value, json};

use crate::layout::{Exposure, Layout, NAMESPACE};
use crate::model::Service;
use crate::model::objects::{APPLICATION_NAMESPACE, manifest};
use crate::model::pod::Workload;

pub(crate) struct Installation {
    pub(crate) configuration: Configuration,
    pub(crate) services: Vec<Service>,
    pub(crate) holdings: Holdings,
}

pub(crate) fn install(layout: &Layout, stack: &Value, now: Instant) -> Installation {
    let mut services = Vec::new();
    let mut commit = Commit { stack: Some(Stack::read(stack)), ..Commit::default() };
    commit.namespaces = [APPLICATION_NAMESPACE, NAMESPACE].map(|name| (name.to_owned(), Default::default())).into();
    for (number, application) in layout.applications.iter().enumerate() {
        for exposure in &application.services {
            let port = if exposure.is_shared { 100 + services.len() as u16 } else { 80 };
            let service = Service {
                namespace: APPLICATION_NAMESPACE,
                name: format!("{exposure}-{}", services.len()),
                socket: (Ipv4Addr::UNSPECIFIED, port).into(),
                workload: Workload::Application(number),
                is_routed: exposure.is_routed,
                is_local: exposure.is_local,
                is_udp: exposure.is_udp,
            };
            commit.services.push(request(&service, *exposure));
            services.push(service);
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

    let mut operator = Simulation::new(Inputs::default(), now, Timestamp::UNIX_EPOCH);
    let decision = operator.apply(commit);
    assert!(decision.evaluation.errors.is_empty(), "the stack is refused: {:?}", decision.evaluation.errors);
    for service in &mut services {
        let outcome = &decision.services[&ServiceKey::new(service.namespace, &service.name)];
        assert!(!outcome.addresses.is_empty(), "{} gets no address: {:?}", service.name, outcome.allocation);
        service.socket.set_ip(outcome.addresses[0]);
    }
    Installation { configuration: decision.configuration.unwrap_or_default(), services, holdings: operator.holdings() }
}

fn request(service: &Service, exposure: Exposure) -> ServiceFacts {
    let mut object = manifest(service);
    let annotations = &mut object["metadata"]["annotations"];
    annotations[annotation::ADDRESS_POOL] = json!(exposure.pool());
    if exposure.is_shared {
        let key = if exposure.is_local { service.workload.target_port() } else { 0 };
        annotations[annotation::ALLOW_SHARED_IP] = json!(key.to_string());
    }
    serde_json::from_value::<ServiceView>(object).expect("the model writes valid objects").facts()
}
