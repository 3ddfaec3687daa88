//! The forms in which a repository can have one load balancer and its pods.

use serde_json::{Value, json};

/// What all forms describe.
#[derive(Clone)]
pub(super) struct App {
    pub(super) name: String,
    pub(super) kind: &'static str,
    pub(super) class: Option<&'static str>,
    pub(super) address: String,
    pub(super) ports: Vec<u16>,
    pub(super) protocol: &'static str,
    pub(super) target: &'static str,
    pub(super) selected: String,
    pub(super) container_port: &'static str,
    pub(super) replicas: u8,
    pub(super) image: &'static str,
}

impl App {
    pub(super) fn new(number: u8) -> Self {
        Self {
            name: format!("app{number}"),
            kind: "LoadBalancer",
            class: None,
            address: format!("192.0.2.{number}"),
            ports: vec![80, 443],
            protocol: "TCP",
            target: "web",
            selected: format!("app{number}"),
            container_port: "web",
            replicas: 1,
            image: "app:1",
        }
    }

    /// The objects of each form.
    pub(super) fn forms(&self) -> Vec<Vec<Value>> {
        let mut forms = vec![
            vec![self.service(), self.deployment()],
            vec![json!({"apiVersion": "v1", "kind": "List", "items": [self.service(), self.deployment()]})],
            vec![self.service(), self.helm_release(&json!({"controllers": {"main": self.pods()}}))],
            vec![self.gateway()],
            vec![self.object("example.com/v1", "Server", &json!({"service": self.service_spec()}))],
        ];
        forms.extend(self.notations().iter().flat_map(|values| self.installers(values)));
        forms
    }

    /// The values as different charts take them.
    fn notations(&self) -> [Value; 4] {
        let mut without_type = self.service_spec();
        without_type["type"].take();
        [
            json!({"service": {"main": self.service_spec()}, "controllers": {"main": self.pods()}}),
            json!({"service": {"type": self.kind, "spec": without_type}, "deployment": self.pods()}),
            json!({"serviceType": self.kind, "service": without_type, "deployment": self.pods()}),
            json!({"extraObjects": [self.service(), self.deployment()]}),
        ]
    }

    fn installers(&self, values: &Value) -> [Vec<Value>; 4] {
        let mut config_map = self.object("v1", "ConfigMap", &Value::Null);
        config_map["data"]["values.yaml"] = values.to_string().into();
        let mut referring = self.helm_release(&json!({}));
        referring["spec"]["valuesFrom"] = json!([{"kind": "ConfigMap", "name": self.name}]);

        let argo = json!({"destination": {"namespace": "web"}, "source": {"chart": "chart", "helm": {"valuesObject": values}}});
        let k3s = json!({"chart": "chart", "valuesContent": values.to_string()});
        [
            vec![self.helm_release(values)],
            vec![referring, config_map],
            vec![self.object("argoproj.io/v1alpha1", "Application", &argo)],
            vec![self.object("helm.cattle.io/v1", "HelmChart", &k3s)],
        ]
    }

    fn ports(&self) -> Vec<Value> {
        let port = |number| json!({"name": format!("p{number}"), "port": number, "protocol": self.protocol, "targetPort": self.target});
        self.ports.iter().map(port).collect()
    }

    fn service_spec(&self) -> Value {
        json!({
            "type": self.kind,
            "loadBalancerIP": self.address,
            "loadBalancerClass": self.class,
            "selector": {"app": self.selected},
            "ports": self.ports(),
        })
    }

    fn pods(&self) -> Value {
        let container = json!({"name": "main", "image": self.image, "ports": [{"name": self.container_port, "containerPort": 8080}]});
        json!({"replicas": self.replicas, "template": {"metadata": {"labels": {"app": self.name}}, "spec": {"containers": [container]}}})
    }

    fn service(&self) -> Value {
        self.object("v1", "Service", &self.service_spec())
    }

    fn deployment(&self) -> Value {
        self.object("apps/v1", "Deployment", &self.pods())
    }

    fn gateway(&self) -> Value {
        let listener = |port: &Value| json!({"name": port["name"], "port": port["port"], "protocol": port["protocol"]});
        let listeners = Vec::from_iter(self.ports().iter().map(listener));
        let spec = json!({"addresses": [{"value": self.address}], "listeners": listeners});
        self.object("gateway.networking.k8s.io/v1", "Gateway", &spec)
    }

    fn helm_release(&self, values: &Value) -> Value {
        let spec = json!({"chart": {"spec": {"chart": "chart"}}, "values": values});
        self.object("helm.toolkit.fluxcd.io/v2", "HelmRelease", &spec)
    }

    fn object(&self, api_version: &str, kind: &str, spec: &Value) -> Value {
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": self.name, "namespace": "web"}, "spec": spec})
    }
}
