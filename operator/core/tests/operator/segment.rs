//! A cluster as users have it: three nodes on one segment, a stack with a profile, and Services without pods.

use super::cluster::*;
use super::objects::*;
use operator_core::operator::EventType;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(crate) const ALLOCATED: &str = "lbstack.dev/Allocated";
pub(crate) const POOL_ANNOTATION: &str = "lbstack.dev/address-pool";
/// The name and the address of each node.
pub(crate) const NODES: [(&str, &str); 3] = [("a", "192.168.33.21"), ("b", "192.168.33.22"), ("c", "192.168.33.23")];
/// An address on `eth0` of node a that its Node does not list.
const SECOND_ADDRESS: &str = "10.252.252.21";
const GATEWAY: &str = "192.168.33.1";

/// The only pool of [`Cluster::on_segment`].
pub(crate) fn production() -> Value {
    json!({"name": "production", "addresses": ["192.168.33.200-192.168.33.239"]})
}

impl Cluster {
    /// The nodes, without a stack or a leader.
    pub(crate) fn with_segment_nodes() -> Self {
        let mut cluster = Self::empty();
        for (name, address) in NODES {
            cluster.put_node(name, &[address]);
        }
        cluster
    }

    /// The nodes, a leader, and a stack with the pool [`production`] that is Ready.
    pub(crate) fn on_segment() -> Self {
        let mut cluster = Self::with_segment_nodes();
        cluster.start();
        cluster.commit_ready(json!({"pools": [production()]}));
        cluster
    }

    /// Replaces the stack's spec, with the profile that `lbstack init` proposes, and converges.
    pub(crate) fn commit(&mut self, mut spec: Value) {
        spec["profile"] = json!("Recommended");
        self.set_spec(spec);
        self.converge();
    }

    /// The same for a spec that must become Ready.
    #[track_caller]
    pub(crate) fn commit_ready(&mut self, spec: Value) {
        self.commit(spec);
        self.assert_settled();
    }

    /// Lets the operator and the speakers react to each other for ten seconds.
    pub(crate) fn converge(&mut self) {
        for _ in 0..4 {
            self.run(secs(2));
            self.play_segment();
        }
        self.run(secs(2));
    }

    /// Acts as the DaemonSet controller, and as speakers that withhold every address because it has no endpoints.
    fn play_segment(&mut self) {
        if !self.has(SET) {
            return self.serve(&[]);
        }
        self.edit(SET, |set| set["status"] = json!({"observedGeneration": set["metadata"]["generation"]}));
        self.serve(&NODES.map(|(name, _)| name));

        let addresses = self.store.list("v1", "Service").flat_map(ingress);
        let withheld = Vec::from_iter(addresses.map(|address| json!({"address": address, "reason": "NoEndpoints"})));
        let on_eth0 = |address: &str, role: &str| json!({"address": address, "interface": "eth0", "role": role});
        for (name, address) in NODES {
            let mut known = vec![on_eth0(address, "Interface"), on_eth0(GATEWAY, "Gateway")];
            if name == "a" {
                known.push(on_eth0(SECOND_ADDRESS, "Interface"));
            }
            let status = json!({
                "configuration": self.configuration()["number"], "member": member(&format!("{address}/24")),
                "nodeAddresses": known, "withheldCount": withheld.len(), "withheld": withheld,
            });
            self.report(name, status);
        }
    }

    /// Creates or replaces a Service, with the defaults that the API server adds.
    pub(crate) fn apply_service(&mut self, name: Name, written: &Value) {
        let spec = json!({
            "type": "LoadBalancer", "ports": [{"port": 80}], "ipFamilies": ["IPv4"], "ipFamilyPolicy": "SingleStack",
            "externalTrafficPolicy": "Cluster",
        });
        let mut object = json!({"spec": spec});
        json_patch::merge(&mut object, written);
        self.put(Name::new("v1", "Namespace", &name.target().namespace).within(""), json!({}));
        self.put(name, object);
    }

    /// Creates a Service that requests a pool, converges, and returns its addresses.
    pub(crate) fn request(&mut self, name: Name, pool: &str) -> Vec<String> {
        self.apply_service(name, &json!({"metadata": {"annotations": {POOL_ANNOTATION: pool}}}));
        self.converge();
        self.held_by(name)
    }

    /// Replaces the addresses in a Service's status as another controller.
    pub(crate) fn overwrite_addresses(&mut self, name: Name, manager: &str, addresses: &[&str]) {
        let ingress = Vec::from_iter(addresses.iter().map(|address| json!({"ip": address, "ipMode": "VIP"})));
        let fields = json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}});
        self.edit(name, |service| {
            service["status"]["loadBalancer"] = json!({"ingress": ingress});
            service["metadata"]["managedFields"] = json!([{"manager": manager, "fieldsV1": fields}]);
        });
    }
}

/// What a test looks at.
impl Cluster {
    #[track_caller]
    pub(crate) fn held_by(&self, name: Name) -> Vec<String> {
        assert!(self.has(name), "there is no {name:?}");
        ingress(&self.get(name)).collect()
    }

    /// The messages of an object's Warning events with this reason.
    pub(crate) fn warnings(&self, name: Name, reason: &str) -> Vec<&str> {
        let target = name.target();
        let subject = [target.kind, target.namespace, target.name].map(Some);
        let mut messages = Vec::new();
        for event in &self.events {
            let about = [&event.subject.kind, &event.subject.namespace, &event.subject.name];
            if about == subject.each_ref() && event.type_ == EventType::Warning && event.reason == reason {
                messages.push(event.message.as_str());
            }
        }
        messages
    }

    /// The addresses that the operator has written to each Service, by `namespace/name` and in order.
    pub(crate) fn written_addresses(&self) -> BTreeMap<String, Vec<Vec<String>>> {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for sent in self.requests.iter().filter(|sent| sent.caller.is_none() && sent.has_written()) {
            if sent.body["status"].get("loadBalancer").is_some() {
                let [namespace, name] = ["namespace", "name"].map(|field| text(&sent.body["metadata"][field]));
                all.entry(format!("{namespace}/{name}")).or_default().push(ingress(&sent.body).collect());
            }
        }
        all
    }

    /// Checks that only these Services, as `namespace/name`, have had their addresses changed or taken away.
    #[track_caller]
    pub(crate) fn assert_moved(&self, expected: &[&str]) {
        let mut moved = self.written_addresses();
        moved.retain(|_, writes| writes.iter().any(|addresses| *addresses != writes[0]));
        assert_eq!(Vec::from_iter(moved.keys()), expected, "{moved:?}");
    }

    /// Checks a condition's status and reason, as in `True/Announced`, and that its message has these words.
    #[track_caller]
    pub(crate) fn assert_condition(&self, name: Name, type_: &str, state: &str, words: &[&str]) {
        assert_eq!(self.state(name, type_), state, "{type_} in {}", self.get(name)["status"]);
        assert_mentions(&text(&self.condition(name, type_)["message"]), words);
    }

    /// Checks that the stack's current generation is Ready and not reconciling.
    #[track_caller]
    pub(crate) fn assert_settled(&self) {
        let stack = self.get(STACK);
        assert_eq!(stack["status"]["observedGeneration"], stack["metadata"]["generation"]);
        assert!(self.is_ready() && self.is("Reconciling") == "absent", "{}", stack["status"]);
    }
}

#[track_caller]
pub(crate) fn assert_mentions(message: &str, words: &[&str]) {
    for word in words {
        assert!(message.contains(word), "{message:?} lacks {word:?}");
    }
}
