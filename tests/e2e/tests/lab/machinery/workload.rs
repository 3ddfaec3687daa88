//! Three podinfo pods on three nodes behind one Service. The test sets its addresses and the receiving node directly.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use e2e::lab::Lab;
use e2e::wait::{DEFAULT_TIMEOUT, until};

/// One address of each range: on the segment in both families, in its second range, and off every subnet.
pub(crate) const ADDRESSES: [&str; 4] = ["192.168.33.200", "10.252.252.100", "192.168.32.5", "fd00:33::200"];

const NAME: &str = "machinery";

pub(crate) struct Workload<'lab> {
    lab: &'lab Lab,
}

impl<'lab> Workload<'lab> {
    pub(crate) fn deploy(lab: &'lab Lab) -> Result<Self> {
        lab.apply(MANIFESTS)?;
        lab.kubectl(&["rollout", "status", "deployment", NAME, "--timeout=60s"])?;
        let ingress: Vec<_> = ADDRESSES.iter().map(|address| serde_json::json!({"ip": address})).collect();
        let status = serde_json::json!({"status": {"loadBalancer": {"ingress": ingress}}}).to_string();
        lab.kubectl(&["patch", "service", NAME, "--subresource=status", "--type=merge", "--patch", &status])?;
        Ok(Self { lab })
    }

    /// Points the client's neighbor entries for the addresses at this node.
    pub(crate) fn point_at(&self, node: &str) -> Result<()> {
        let mac = self.lab.node(node)?.host().mac();
        for address in ADDRESSES {
            self.lab.client().run("ip", &["neigh", "replace", address, "lladdr", &mac, "dev", "eth0"])?;
        }
        Ok(())
    }

    /// The name of the pod on a node.
    pub(crate) fn pod_on(&self, node: &str) -> Result<String> {
        let on_node = format!("spec.nodeName={node}");
        self.lab.kubectl(&[
            "get",
            "pods",
            "-l",
            "app=machinery",
            "--field-selector",
            &on_node,
            "-o",
            "jsonpath={.items[0].metadata.name}",
        ])
    }

    /// Sends one request and returns the node of the pod that answered.
    pub(crate) fn ask(&self, address: &str) -> Result<String> {
        let host = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
        let page = self.lab.client().run("curl", &["-s", "-S", "--max-time", "1", &format!("http://{host}/")])?;
        let page: serde_json::Value = serde_json::from_str(&page)?;
        Ok(page["message"].as_str().unwrap_or_default().to_owned())
    }

    /// Sends requests until a pod on each of these nodes has answered.
    pub(crate) fn wait_for_answers_from(&self, address: &str, nodes: &[&str]) -> Result<()> {
        let mut seen = BTreeSet::new();
        until(&format!("answers for {address} from {nodes:?}"), DEFAULT_TIMEOUT, || {
            seen.insert(self.ask(address)?);
            ensure!(nodes.iter().all(|node| seen.contains(*node)), "so far from {seen:?}");
            Ok(())
        })
    }
}

/// Each pod's response has the node's name as its message.
const MANIFESTS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: machinery}
spec:
  replicas: 3
  selector: {matchLabels: {app: machinery}}
  template:
    metadata: {labels: {app: machinery}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: machinery}}}
      containers:
        - name: podinfo
          image: ghcr.io/stefanprodan/podinfo:6.9.2
          command: [./podinfo, --port=80]
          env: [{name: PODINFO_UI_MESSAGE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          readinessProbe: {httpGet: {path: /readyz, port: 80}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: machinery}
spec:
  type: LoadBalancer
  ipFamilyPolicy: RequireDualStack
  selector: {app: machinery}
  ports: [{port: 80}]
";
