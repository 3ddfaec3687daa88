//! Installs the production stack, with layer 2 and a router.

use anyhow::Result;
use e2e::gitops::flux::Delivery;
use e2e::lab::Lab;
use e2e::network::router::example;
use e2e::platform::{DIRECTORY, KUSTOMIZATION, KUSTOMIZATION_FILE, NAMESPACE, Platform, workload};
use e2e::wait::DEFAULT_TIMEOUT;
use serde_json::{Value, json};

use crate::node_rules::cluster::FRR;

const PASSWORD: &str = "production";
/// The two privileges of the profile.
const COMPONENTS: [&str; 2] = ["node-rules", "fast-failover"];

pub(crate) fn router_configuration() -> String {
    format!("{FRR}neighbor nodes password {PASSWORD}\nneighbor nodes bfd\n")
}

/// The profile of the example, with the lab's addresses and a router that has BFD and a password.
pub(crate) fn stack() -> Result<Value> {
    let mut stack: Value = serde_yaml::from_str(&example("production.yaml")?)?;
    let spec = &mut stack["spec"];
    // Tests edit the fields of this object by their JSON pointers.
    spec["speakers"] = json!({});
    spec["pools"] = json!([
        {"name": "lan", "addresses": ["192.168.33.200-192.168.33.209", "fd00:33::200/124"]},
        {"name": "routed", "addresses": ["192.168.32.16/28", "fd00:32::10/124"]},
    ]);
    spec["l2Advertisements"] = json!([{"name": "lan", "ipAddressPools": ["lan"]}]);
    spec["bgpAdvertisements"] = json!([{"name": "routed", "ipAddressPools": ["routed"]}]);
    spec["bfdProfiles"] = json!([{"name": "default"}]);
    spec["bgpPeers"] = json!([{
        "name": "router", "myASN": 64500, "peerASN": 64501, "peerAddress": "192.168.33.2",
        "dualStackAddressFamily": true, "bfdProfile": "default", "passwordSecret": {"name": "router"},
    }]);
    Ok(stack)
}

pub(crate) fn secret() -> Value {
    json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "router", "namespace": NAMESPACE},
        "type": "kubernetes.io/basic-auth", "stringData": {"password": PASSWORD},
    })
}

pub(crate) fn installed(lab: &Lab, stack: Value) -> Result<Platform<'_>> {
    crate::installed_with(lab, &COMPONENTS, &workload::manifest(&[secret(), stack]))
}

pub(crate) fn install_by_flux(platform: &Platform<'_>, stack: &Value) -> Result<()> {
    let components = json!(COMPONENTS.map(|name| format!("../../mirrors/lbstack/components/{name}")));
    let kustomization = format!("{KUSTOMIZATION_FILE}  - secret.yaml\ncomponents: {components}\n");
    let files = [("kustomization", kustomization), ("stack", stack.to_string()), ("secret", secret().to_string())];
    let files = files.map(|(name, text)| (format!("{DIRECTORY}/{name}.yaml"), text));
    let (files, path) = (files.each_ref().map(|(name, text)| (&**name, Some(&**text))), format!("./{DIRECTORY}"));
    let delivery = Delivery::new(KUSTOMIZATION, &path);
    platform.gitops()?.deliver("Add a load balancer", &files, &delivery, 2 * DEFAULT_TIMEOUT).map(drop)
}
