//! Reads the pods behind the Services with the user's rights, because the operator may not list pods.

use std::collections::BTreeMap;

use crds::names::label;
use operator_core::address::ServiceKey;
use operator_core::forecast::{Lifecycle, Pod, Service};
use operator_core::json::{condition, items, name, text};
use serde_json::Value;

use crate::cluster::connection::Cluster;

/// The pods behind the Services of type LoadBalancer.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Workloads {
    pub(crate) services: BTreeMap<ServiceKey, Service>,
    /// The node of each ready operator.
    pub(crate) operator_nodes: Vec<String>,
    /// What could not be read, and what follows from that.
    pub(crate) notes: Vec<String>,
}

/// The node of each ready pod of a Service, by the pod's name. A dual-stack Service lists each pod twice.
type Placement = BTreeMap<String, String>;

impl Workloads {
    /// Reads one namespace, or all. `operator_namespace` is that of lbstack.
    pub(crate) fn read(cluster: &Cluster, namespace: Option<&str>, operator_namespace: &str) -> Self {
        let mut workloads = Self::default();
        if let Err(error) = workloads.read_services(cluster, namespace) {
            workloads.services.clear();
            workloads.notes.push(format!("the cost of a drain or a death is unknown: {error}"));
        }

        let selector = format!("{}={}", label::COMPONENT, label::COMPONENT_OPERATOR);
        match cluster.select("v1", "pods", operator_namespace, &selector) {
            Ok(pods) => {
                let ready = pods.iter().filter(|pod| condition(pod, "Ready")["status"] == "True");
                workloads.operator_nodes = ready.map(|pod| text(&pod["spec"]["nodeName"])).collect();
            }
            Err(error) => workloads.notes.push(format!("the operators' nodes are unknown: {error}")),
        }
        workloads
    }

    fn read_services(&mut self, cluster: &Cluster, namespace: Option<&str>) -> anyhow::Result<()> {
        let mut placements = BTreeMap::new();
        cluster.visit("v1", "services", namespace, |service| {
            if service["spec"]["type"] == "LoadBalancer" {
                let key = ServiceKey::new(namespace_of(service), name(service));
                placements.insert(key.clone(), Placement::new());
                self.services.insert(key, Service::read(service));
            }
        })?;

        cluster.visit("discovery.k8s.io/v1", "endpointslices", namespace, |slice| {
            let key = ServiceKey::new(namespace_of(slice), text(&slice["metadata"]["labels"][label::SERVICE_NAME]));
            if let Some(placement) = placements.get_mut(&key) {
                placement.extend(items(&slice["endpoints"]).filter_map(ready_pod));
            }
        })?;

        let mut lifecycles = BTreeMap::new();
        let listed = cluster.visit("v1", "pods", namespace, |pod| {
            lifecycles.insert(format!("{}/{}", namespace_of(pod), name(pod)), Lifecycle::read(pod));
        });
        if let Err(error) = listed {
            self.notes.push(format!("the costs assume plain Deployments without preStop hooks: {error}"));
        }

        for (key, service) in &mut self.services {
            for (pod, node) in placements.remove(key).unwrap_or_default() {
                let lifecycle = lifecycles.get(&format!("{}/{pod}", key.namespace())).copied().unwrap_or_default();
                service.pods.push(Pod { node, lifecycle });
            }
        }
        Ok(())
    }
}

fn namespace_of(object: &Value) -> &str {
    object["metadata"]["namespace"].as_str().unwrap_or_default()
}

/// The name and the node of the pod behind an endpoint.
fn ready_pod(endpoint: &Value) -> Option<(String, String)> {
    let pod = endpoint["targetRef"]["name"].as_str()?;
    let node = endpoint["nodeName"].as_str()?;
    (endpoint["conditions"]["ready"] != false).then(|| (pod.to_owned(), node.to_owned()))
}
