//! How the cluster of a run differs from `Production` with kube-proxy and BFD.

use anyhow::Result;
use e2e::network::PodNetwork;
use serde_json::{Value, json};

use crate::production;

#[derive(Clone, Copy)]
pub(super) struct Variant {
    pub(super) is_production: bool,
    /// Without BFD, the stack has `fastFailover.routes`.
    pub(super) has_bfd: bool,
    pub(super) has_cilium: bool,
}

impl Variant {
    /// Reads the words `recommended` and `fast-routes` of a shape.
    pub(super) fn of(shape: &str) -> Result<Self> {
        let has = |wanted| shape.split_whitespace().any(|word| word == wanted);
        Ok(Self {
            is_production: !has("recommended"),
            has_bfd: !has("fast-routes"),
            has_cilium: PodNetwork::selected()?.is_cilium(),
        })
    }

    /// Whether the relay, the resets and the rule for dead pods work.
    pub(super) fn has_node_rules(self) -> bool {
        self.is_production && !self.has_cilium
    }

    pub(super) fn stack(self) -> Result<Value> {
        let mut stack = production::stack()?;
        let spec = &mut stack["spec"];
        if !self.is_production {
            spec["profile"] = json!("Recommended");
            spec["speakers"]["drainOn"] = json!({"cordon": true});
        }
        if !self.has_bfd
            && let Some(peer) = spec["bgpPeers"][0].as_object_mut()
        {
            peer.remove("bfdProfile");
            spec["fastFailover"] = json!({"routes": true});
        }
        Ok(stack)
    }

    pub(super) fn router_configuration(self) -> String {
        let with_bfd = production::router_configuration();
        if self.has_bfd { with_bfd } else { with_bfd.replace("neighbor nodes bfd\n", "") }
    }
}
