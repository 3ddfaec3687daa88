//! The flags of `lbstack speaker`. They describe where the process runs; its behaviour comes from the
//! LoadBalancerStack.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use speaker_core::view::NodeName;

/// The flags of `lbstack speaker`.
#[derive(Debug, Clone, clap::Args)]
pub struct Args {
    /// Name of the Node that this speaker runs on (`spec.nodeName`, from the downward API)
    #[arg(long, env = "NODE_NAME")]
    pub node_name: String,
    /// Namespace of the operator, the configuration and the speakers (from the downward API)
    #[arg(long, env = "POD_NAMESPACE")]
    pub namespace: String,
    /// Name of this pod, which distinguishes it from another speaker on the same node (from the downward API)
    #[arg(long, env = "POD_NAME")]
    pub pod_name: String,
    /// Host port for /metrics, /healthz, /readyz and /announcements; 0 disables it
    #[arg(long, env = "LBSTACK_METRICS_PORT", default_value_t = 7947)]
    pub metrics_port: u16,
    /// Host address to serve metrics on
    #[arg(long, env = "LBSTACK_METRICS_ADDRESS", default_value = "::")]
    pub metrics_address: IpAddr,
    /// Directory with tls.crt, tls.key and ca.crt; if set, the metrics port needs a client certificate of that CA
    #[arg(long, env = "LBSTACK_METRICS_TLS_DIR", value_name = "PATH")]
    pub metrics_tls_dir: Option<PathBuf>,
    /// Unix socket that `lbstack probe` connects to
    #[arg(long, env = "LBSTACK_PROBE_SOCKET", default_value = "/run/lbstack/probe.sock", value_name = "PATH")]
    pub probe_socket: PathBuf,
    /// Directory for the cached cluster state; it must survive a container restart
    #[arg(long, env = "LBSTACK_STATE_DIR", default_value = "/var/lib/lbstack", value_name = "PATH")]
    pub state_dir: PathBuf,
    /// Health endpoint of this node's kube-proxy
    #[arg(long, env = "LBSTACK_KUBE_PROXY_HEALTHZ", default_value = "127.0.0.1:10256", value_name = "ADDRESS:PORT")]
    pub kube_proxy_healthz: SocketAddr,
    /// Address at which other speakers reach this host (`status.hostIP`, from the downward API)
    #[arg(long, env = "HOST_IP", value_name = "ADDRESS")]
    pub host_ip: Option<IpAddr>,
    /// UDP port for heartbeats and gossip, the same on all nodes; with 0, only the API server detects dead nodes
    #[arg(long, env = "LBSTACK_GOSSIP_PORT", default_value_t = 0)]
    pub gossip_port: u16,
    /// Directory with the gossip encryption keys: every file whose name starts with `key`, sorted by name, oldest first
    #[arg(long, env = "LBSTACK_MEMBERSHIP_KEYS", default_value = "/etc/lbstack/membership", value_name = "PATH")]
    pub membership_keys: PathBuf,
    /// Keep nftables rules on this node, which needs the capability NET_ADMIN (`spec.nodeRules`)
    #[arg(long, env = "LBSTACK_NODE_RULES")]
    pub node_rules: bool,
    /// Port of the API server on this host, if it has one; the speaker uses it while the usual address fails
    #[arg(long, env = "LBSTACK_LOCAL_API_SERVER_PORT", value_name = "PORT")]
    pub local_api_server_port: Option<u16>,
    /// Logs.
    #[command(flatten)]
    pub log: runtime::telemetry::LogArgs,
}

/// Whether a response on the metrics port names Services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ServiceNames {
    Shown,
    Hidden,
}

impl Args {
    pub(crate) fn node(&self) -> NodeName {
        self.node_name.as_str().into()
    }

    /// What the metrics port may show to its clients. It is open on the host's network, so only the client certificate
    /// of TLS keeps other hosts out.
    pub(crate) fn service_names(&self) -> ServiceNames {
        if self.metrics_tls_dir.is_some() { ServiceNames::Shown } else { ServiceNames::Hidden }
    }
}
