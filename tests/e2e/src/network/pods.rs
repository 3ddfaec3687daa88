//! The choice of the network that connects the pods, and of the service proxy that comes with it.

use anyhow::{Result, bail};

/// The ranges that contain the pod ranges of all nodes.
pub const POD_RANGES: [&str; 2] = ["10.244.0.0/16", "fd00:10:244::/48"];

/// The pod network of a lab, which `LBSTACK_NETWORK` selects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodNetwork {
    /// The default: the plugin `ptp` with static routes between the nodes, and kube-proxy in nftables mode.
    Ptp,
    /// The network of k3s: Flannel with VXLAN, and kube-proxy in iptables mode. See also `is_like_k3s`.
    Flannel,
    /// Cilium with VXLAN, and without kube-proxy.
    Cilium,
    /// Cilium with native routing and direct server return.
    CiliumDsr,
}

impl PodNetwork {
    /// Reads `LBSTACK_NETWORK`.
    ///
    /// # Errors
    /// The variable names no network of the lab.
    pub fn selected() -> Result<Self> {
        match std::env::var("LBSTACK_NETWORK").unwrap_or_default().as_str() {
            "" | "ptp" => Ok(Self::Ptp),
            "flannel" => Ok(Self::Flannel),
            "cilium" => Ok(Self::Cilium),
            "cilium-dsr" => Ok(Self::CiliumDsr),
            other => bail!("LBSTACK_NETWORK is {other}; set it to flannel, cilium or cilium-dsr, or unset it for ptp"),
        }
    }

    /// Whether Cilium runs, in either mode.
    #[must_use]
    pub fn is_cilium(self) -> bool {
        matches!(self, Self::Cilium | Self::CiliumDsr)
    }

    /// Whether the lab has the other parts of a hardened k3s too: a current Kubernetes, kine, and its API server's flags.
    pub(crate) fn is_like_k3s(self) -> bool {
        self == Self::Flannel
    }

    /// The name of the program that implements Services.
    #[must_use]
    pub fn service_proxy(self) -> &'static str {
        if self.is_cilium() { "cilium-agent" } else { "kube-proxy" }
    }

    /// The sets in `tests/e2e/tools/sets` that have its programs.
    pub(crate) fn tool_sets(self) -> &'static [&'static str] {
        match self {
            Self::Ptp => &[],
            Self::Flannel => &["flannel", "kine"],
            Self::Cilium | Self::CiliumDsr => &["cilium"],
        }
    }
}
