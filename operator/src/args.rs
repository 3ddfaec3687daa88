//! The flags and environment variables of `lbstack operator`. They describe where the process runs and the defaults
//! that apply without a stack. All other settings belong in the stack.

use crate::leader::{LEASE_SECONDS, LeaseTimes};
use operator_core::operator::Setup;
use runtime::telemetry::LogArgs;
use std::net::SocketAddr;
use std::path::PathBuf;

/// Kubernetes limits for the two parts of a qualified name.
const MAX_PREFIX: usize = 253;
const MAX_NAME: usize = 63;

/// Runs the operator, which reconciles the LoadBalancerStack and allocates addresses to Services. It runs in the
/// cluster with two replicas, or anywhere else with a kubeconfig.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Namespace in which the operator runs and creates its objects. It must exist.
    #[arg(long, env = "POD_NAMESPACE")]
    pub namespace: String,
    /// Name of the operator's pod. The speakers use this pod's image by default. Omit it outside a cluster, and set
    /// spec.speakers.image in the stack instead.
    #[arg(long, env = "POD_NAME")]
    pub pod_name: Option<String>,
    /// Load balancer class to serve while there is no stack, in addition to lbstack.dev/lbstack. If empty, Services
    /// without a class are served. A stack's spec.loadBalancerClass overrides it.
    #[arg(long, env = "LBSTACK_LOAD_BALANCER_CLASS", default_value = "", value_name = "NAME", value_parser = class)]
    pub load_balancer_class: String,
    /// How long the objects of a deleted stack are kept at least, even with onDeletion: Clear. A stack that is created in
    /// that time, under any name, adopts them.
    #[arg(long, env = "LBSTACK_ADOPTION_SECONDS", default_value_t = Setup::ADOPTION_SECONDS, value_name = "SECONDS")]
    pub adoption_seconds: u32,
    /// Duration of the leader's Lease, from 10 to 60. The leader renews it five times in that time. A longer Lease
    /// causes fewer writes, and delays the replacement of a dead leader.
    #[arg(long, env = "LBSTACK_LEASE_SECONDS", default_value_t = LeaseTimes::DEFAULT_SECONDS, value_name = "SECONDS")]
    #[arg(value_parser = clap::value_parser!(u64).range(LEASE_SECONDS))]
    pub lease_seconds: u64,
    /// Address on which to serve /metrics, /healthz and /readyz.
    #[arg(long, env = "LBSTACK_LISTEN", default_value = "[::]:8080")]
    pub listen: SocketAddr,
    /// Directory with tls.crt, tls.key and ca.crt. If set, /metrics moves to --metrics-tls-listen, and needs a client
    /// certificate of that CA.
    #[arg(long, env = "LBSTACK_METRICS_TLS_DIR", value_name = "PATH")]
    pub metrics_tls_dir: Option<PathBuf>,
    /// Address on which to serve /metrics with --metrics-tls-dir.
    #[arg(long, env = "LBSTACK_METRICS_TLS_LISTEN", default_value = "[::]:8443", value_name = "ADDRESS:PORT")]
    pub metrics_tls_listen: SocketAddr,
    /// Logging options.
    #[command(flatten)]
    pub log: LogArgs,
}

/// Accepts the empty string or a valid `spec.loadBalancerClass`, which is a name with an optional prefix.
fn class(text: &str) -> Result<String, String> {
    let (prefix, name) = text.split_once('/').map_or((None, text), |(prefix, name)| (Some(prefix), name));
    let is_prefix =
        |prefix: &str| prefix.len() <= MAX_PREFIX && prefix.split('.').all(|part| is_plain(part, "-", false));
    let is_class =
        text.is_empty() || (name.len() <= MAX_NAME && is_plain(name, "-_.", true) && prefix.is_none_or(is_prefix));
    let why = "not a valid class; use a name such as internal-vip or example.org/internal-vip, or leave it empty";
    if is_class { Ok(text.to_owned()) } else { Err(why.to_owned()) }
}

/// Whether `text` is alphanumeric, apart from the characters of `between` in its interior.
fn is_plain(text: &str, between: &str, has_capitals: bool) -> bool {
    let is_end = |c: char| c.is_ascii_digit() || c.is_ascii_lowercase() || (has_capitals && c.is_ascii_uppercase());
    text.starts_with(is_end) && text.ends_with(is_end) && text.chars().all(|c| is_end(c) || between.contains(c))
}

#[cfg(test)]
mod tests;
