//! Reads the pods behind the Services with the user's rights, because the operator may not list pods.

use std::collections::BTreeMap;

use anyhow::anyhow;
use crds::names::label;
use operator_core::address::ServiceKey;
use operator_core::address::input::view::ServiceView;
use operator_core::forecast::{Lifecycle, Pod, Service};
use operator_core::json::{condition, name, text};
use serde_json::Value;

use crate::cluster::connection::{Cluster, is_forbidden};

/// The pods behind the Services of type LoadBalancer.
#[derive(Debug, Default)]
pub(crate) struct Workloads {
    pub(crate) services: BTreeMap<ServiceKey, Service>,
    pub(crate) templates: Vec<Template>,
    /// Why the templates are unknown.
    pub(crate) templates_error: Option<String>,
    /// The node of each ready operator.
    pub(crate) operator_nodes: Vec<String>,
    /// What could not be read, and what follows from that.
    pub(crate) notes: Vec<String>,
}

/// The pods behind all Services. `lbstack ui` polls these, and watches the Services.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Pods {
    /// `None` if the EndpointSlices cannot be read.
    pub(crate) ready: Option<BTreeMap<ServiceKey, Vec<Pod>>>,
    /// Read only if some Service has no ready pod.
    pub(crate) templates: Vec<Template>,
    pub(crate) templates_error: Option<String>,
    pub(crate) operator_nodes: Vec<String>,
    pub(crate) notes: Vec<String>,
}

/// The pod template of a Deployment or StatefulSet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Template {
    pub(crate) namespace: String,
    pub(crate) labels: Value,
    pub(crate) is_scaled_to_zero: bool,
}

/// The node of each ready pod of a Service, by the pod's name. A dual-stack Service lists each pod twice.
type Placement = BTreeMap<String, String>;

impl Workloads {
    /// Reads one namespace, or all. `operator_namespace` is that of lbstack.
    pub(crate) fn read(cluster: &Cluster, namespace: Option<&str>, operator_namespace: &str) -> Self {
        let mut services = BTreeMap::new();
        let listed = cluster.visit("v1", "services", namespace, |service| {
            if let Some(settings) = forecast_settings(service) {
                services.insert(ServiceKey::new(namespace_of(service), name(service)), settings);
            }
        });

        let pods = match listed {
            Ok(()) => Pods::read(cluster, namespace, operator_namespace).0,
            Err(error) => Pods::unknown(&error).with_operators(cluster, operator_namespace),
        };
        Self::new(services, &pods)
    }

    /// Gives each of the `services` its pods. If the pods are unknown, no Service is kept, so none gets a forecast.
    pub(crate) fn new(mut services: BTreeMap<ServiceKey, Service>, pods: &Pods) -> Self {
        if let Some(ready) = &pods.ready {
            for (key, service) in &mut services {
                service.pods = ready.get(key).cloned().unwrap_or_default();
            }
        } else {
            services.clear();
        }
        Self {
            services,
            templates: pods.templates.clone(),
            templates_error: pods.templates_error.clone(),
            operator_nodes: pods.operator_nodes.clone(),
            notes: pods.notes.clone(),
        }
    }

    /// Whether the Service selects workloads, and all of them have no replicas.
    pub(crate) fn is_scaled_to_zero(&self, service: &ServiceView) -> bool {
        let (key, selector) = (service.key(), service.selector());
        let is_selected = |template: &&Template| {
            template.namespace == key.namespace()
                && selector.iter().all(|(name, value)| template.labels[name] == *value)
        };
        let mut selected = self.templates.iter().filter(is_selected).peekable();
        !selector.is_empty() && selected.peek().is_some() && selected.all(|template| template.is_scaled_to_zero)
    }
}

impl Pods {
    /// Reads one namespace, or all. `operator_namespace` is that of lbstack. Also returns the number of pods and
    /// EndpointSlices that it has listed.
    pub(crate) fn read(cluster: &Cluster, namespace: Option<&str>, operator_namespace: &str) -> (Self, u32) {
        let (pods, listed_objects) =
            Self::read_ready_pods(cluster, namespace).unwrap_or_else(|error| (Self::unknown(&error), 0));
        (pods.with_operators(cluster, operator_namespace), listed_objects)
    }

    fn unknown(error: &anyhow::Error) -> Self {
        Self { notes: vec![format!("the cost of a drain or a death is unknown: {error}")], ..Self::default() }
    }

    fn with_operators(mut self, cluster: &Cluster, operator_namespace: &str) -> Self {
        let selector = format!("{}={}", label::COMPONENT, label::COMPONENT_OPERATOR);
        match cluster.select("v1", "pods", operator_namespace, &selector) {
            Ok(pods) => {
                let ready = pods.iter().filter(|pod| condition(pod, "Ready")["status"] == "True");
                self.operator_nodes = ready.map(|pod| text(&pod["spec"]["nodeName"])).collect();
            }
            Err(error) => self.notes.push(format!("the operators' nodes are unknown: {}", why_unlisted(&error))),
        }
        self
    }

    fn read_ready_pods(cluster: &Cluster, namespace: Option<&str>) -> anyhow::Result<(Self, u32)> {
        let mut listed_objects = 0;
        let mut placements: BTreeMap<ServiceKey, Placement> = BTreeMap::new();
        cluster.visit("discovery.k8s.io/v1", "endpointslices", namespace, |slice| {
            listed_objects += 1;
            let key = ServiceKey::new(namespace_of(slice), text(&slice["metadata"]["labels"][label::SERVICE_NAME]));
            placements.entry(key).or_default().extend(crds::endpoints::of_slice(slice).iter().filter_map(ready_pod));
        })?;

        let mut lifecycles = BTreeMap::new();
        let listed = cluster.visit("v1", "pods", namespace, |pod| {
            listed_objects += 1;
            lifecycles.insert(format!("{}/{}", namespace_of(pod), name(pod)), Lifecycle::read(pod));
        });
        let mut notes = Vec::new();
        if let Err(error) = listed {
            notes.push(format!("the costs assume plain Deployments without preStop hooks: {}", why_unlisted(&error)));
        }

        let (mut templates, mut templates_error) = (Vec::new(), None);
        if placements.values().any(Placement::is_empty) {
            match read_templates(cluster, namespace) {
                Ok(read) => templates = read,
                Err(error) => templates_error = Some(error.to_string()),
            }
        }

        let mut ready = BTreeMap::new();
        for (key, placement) in placements {
            let mut pods = Vec::new();
            for (pod, node) in placement {
                let lifecycle = lifecycles.get(&format!("{}/{pod}", key.namespace())).copied().unwrap_or_default();
                pods.push(Pod { node, lifecycle });
            }
            ready.insert(key, pods);
        }
        Ok((Self { ready: Some(ready), templates, templates_error, operator_nodes: Vec::new(), notes }, listed_objects))
    }
}

fn read_templates(cluster: &Cluster, namespace: Option<&str>) -> anyhow::Result<Vec<Template>> {
    let mut templates = Vec::new();
    for plural in ["deployments", "statefulsets"] {
        let listed = cluster.visit("apps/v1", plural, namespace, |workload| {
            templates.push(Template {
                namespace: namespace_of(workload).to_owned(),
                labels: workload["spec"]["template"]["metadata"]["labels"].clone(),
                is_scaled_to_zero: workload["spec"]["replicas"] == 0,
            });
        });
        listed
            .map_err(|error| if is_forbidden(&error) { anyhow!("this account cannot list {plural}") } else { error })?;
    }
    Ok(templates)
}

/// A Service without its pods; `None` unless it is of type LoadBalancer.
pub(crate) fn forecast_settings(service: &Value) -> Option<Service> {
    (service["spec"]["type"] == "LoadBalancer").then(|| Service::read(service))
}

/// Why the pods could not be listed. The role `lbstack-viewer` lacks that right by design, so its note is short.
fn why_unlisted(error: &anyhow::Error) -> String {
    if is_forbidden(error) { "this account cannot list the pods".to_owned() } else { error.to_string() }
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
