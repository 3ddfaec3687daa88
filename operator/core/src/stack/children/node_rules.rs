//! What `spec.nodeRules` adds to the speakers' DaemonSet, if the install allows it.

use super::daemonset::push;
use crate::json::items;
use crate::stack::object::Child;
use serde_json::{Value, json};

/// The resource on which `kustomize/components/node-rules` grants the operator [`VERB`]. The API server does not serve
/// it. Only the operator and the policy `lbstack-operator-speakers` ask for the permission.
pub const RESOURCE: &str = "noderules";
/// See [`RESOURCE`].
pub const VERB: &str = "use";

const FLAG: &str = "--node-rules";
/// A node keeps these taints until its network plugin runs, which may first need the API server's address.
const STARTUP_TAINTS: [&str; 2] = ["node.kubernetes.io/not-ready", "node.cilium.io/agent-not-ready"];

/// Adds the capability and the flag. `api_server_port` is set if the stack has `spec.apiServer`.
pub(super) fn enable(mut daemonset: Child, api_server_port: Option<u64>) -> Child {
    let pod = &mut daemonset.object["spec"]["template"]["spec"];
    push(&mut pod["containers"][0]["securityContext"]["capabilities"]["add"], json!("NET_ADMIN"));
    push(&mut pod["containers"][0]["args"], json!(FLAG));
    if let Some(port) = api_server_port {
        push(&mut pod["containers"][0]["args"], json!(format!("--local-api-server-port={port}")));
        for key in STARTUP_TAINTS {
            push(&mut pod["tolerations"], json!({"key": key, "operator": "Exists", "effect": "NoSchedule"}));
        }
    }
    daemonset.with_digest()
}

/// Whether the speakers of this DaemonSet program their nodes.
#[must_use]
pub fn is_enabled(daemonset: &Value) -> bool {
    items(&daemonset["spec"]["template"]["spec"]["containers"][0]["args"]).any(|argument| argument == FLAG)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stack::children::daemonset::{OwnPod, speakers};
    use crate::stack::object::{Owner, Ownership};
    use crds::stack::SpeakersSpec;

    fn plain() -> Child {
        let owner = Owner { name: "stacks.example".to_owned(), uid: "crd-uid".to_owned() };
        let ownership = Ownership { namespace: "lb".to_owned(), stack: None, owner };
        speakers(&ownership, &SpeakersSpec::default(), &OwnPod::default())
    }

    #[test]
    fn node_rules_add_only_the_capability_and_the_flag() {
        let plain = plain();
        let enabled = enable(plain.clone(), None);
        assert!(is_enabled(&enabled.object) && !is_enabled(&plain.object));
        assert_ne!(enabled.digest(), plain.digest());
        let mut expected = plain.object["spec"].clone();
        let container = &mut expected["template"]["spec"]["containers"][0];
        container["securityContext"]["capabilities"]["add"] = json!(["NET_RAW", "NET_ADMIN"]);
        container["args"].as_array_mut().unwrap().push(json!("--node-rules"));
        assert_eq!(enabled.object["spec"], expected);
    }

    #[test]
    fn speakers_of_an_api_address_start_before_the_network_plugin_and_know_the_servers_port() {
        let enabled = enable(plain(), Some(8443));
        let pod = &enabled.object["spec"]["template"]["spec"];
        assert!(items(&pod["containers"][0]["args"]).any(|it| it == "--local-api-server-port=8443"));
        assert!(items(&pod["tolerations"]).any(|it| it["key"] == "node.kubernetes.io/not-ready"));
    }
}
