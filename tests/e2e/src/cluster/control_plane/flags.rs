//! The command-line flags of the control plane's components.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::Result;

use crate::network::{API_PORT, api_address, api_names};
use crate::system::site::{Site, write};

/// The node monitor grace period. Kubernetes' default of 50 s is too long for tests that wait for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Grace(pub Duration);

impl Default for Grace {
    /// Eight kubelet heartbeats, so that a busy machine does not lose a node.
    fn default() -> Self {
        Self(Duration::from_secs(8))
    }
}

/// Logs each request once, on completion, without its body.
pub(super) const AUDIT_POLICY: &str = "apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived, ResponseStarted]
rules: [{level: Metadata}]
";

/// A namespace without a label is `restricted`. Tests run their own pods in `default`.
const POD_SECURITY: &str = "apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: {enforce: restricted, enforce-version: latest}
      exemptions: {namespaces: [kube-system, default]}
";

/// kine's defaults, which a file name replaces, but without fsync.
const SQLITE_OPTIONS: &str =
    "_journal_mode=WAL&_busy_timeout=30000&_synchronous=OFF&_txlock=immediate&_stmt_cache_size=20&cache=shared";

/// The URL of etcd or kine, in the network namespace where it runs.
pub(crate) const ETCD: &str = "http://127.0.0.1:2379";

pub(super) fn etcd(site: &Site) -> Vec<String> {
    let peers = "http://127.0.0.1:2380";
    vec![
        "--name=lab".into(),
        flag("data-dir", &site.directory.join("etcd")),
        format!("--listen-client-urls={ETCD}"),
        format!("--advertise-client-urls={ETCD}"),
        format!("--listen-peer-urls={peers}"),
        format!("--initial-advertise-peer-urls={peers}"),
        format!("--initial-cluster=lab={peers}"),
        "--unsafe-no-fsync".into(),
        "--log-level=warn".into(),
    ]
}

pub(super) fn kine(site: &Site, url: &str) -> Vec<String> {
    vec![
        format!("--listen-address={}", url.trim_start_matches("http://")),
        format!("--endpoint=sqlite://{}/kine.db?{SQLITE_OPTIONS}", site.directory.display()),
        "--metrics-bind-address=0".into(),
    ]
}

/// Issues certificates in files called `name`, valid for `addresses` as well as the usual ones.
pub(super) fn api_server(site: &Site, name: &str, addresses: &[IpAddr]) -> Result<Vec<String>> {
    let names = [
        "localhost",
        "kubernetes",
        "kubernetes.default",
        "kubernetes.default.svc",
        "kubernetes.default.svc.cluster.local",
    ];
    let serving = site.authority.server(name, &names, &[&api_names(), addresses].concat())?;
    let kubelet =
        site.authority.client(&format!("{name}-kubelet"), "kube-apiserver-kubelet-client", "system:masters")?;
    let tokens = site.authority.service_accounts();
    let mut flags = vec![
        format!("--etcd-servers={ETCD}"),
        // Listen on all addresses, because tests also use the bridge's IPv6 address.
        "--bind-address=::".into(),
        format!("--secure-port={API_PORT}"),
        format!("--advertise-address={}", api_address()),
        flag("tls-cert-file", &serving.certificate),
        flag("tls-private-key-file", &serving.key),
        flag("client-ca-file", &site.authority.certificate()),
        "--authorization-mode=Node,RBAC".into(),
        "--enable-admission-plugins=NodeRestriction".into(),
        "--allow-privileged=true".into(),
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local".into(),
        flag("service-account-key-file", &tokens.certificate),
        flag("service-account-signing-key-file", &tokens.key),
        "--service-cluster-ip-range=10.96.0.0/16,fd00:10:96::/112".into(),
        "--kubelet-preferred-address-types=InternalIP".into(),
        flag("kubelet-client-certificate", &kubelet.certificate),
        flag("kubelet-client-key", &kubelet.key),
        flag("audit-policy-file", &site.directory.join("audit.yaml")),
        flag("audit-log-path", &site.audit_log()),
        // In MiB. The log must never rotate, or tests would miss the earlier requests.
        "--audit-log-maxsize=100000".into(),
        // The default limits apply per priority level and would throttle tests that create 1,000 Services at once.
        "--max-requests-inflight=2000".into(),
        "--max-mutating-requests-inflight=1000".into(),
        // With one worker, deleting 1,000 Services takes half a minute.
        "--delete-collection-workers=16".into(),
        "--profiling=false".into(),
        "--v=1".into(),
    ];
    if site.tools.network.is_like_k3s() {
        flags = replace(flags, hardening(site)?);
    }
    flags.extend(site.api_server_flags.iter().map(ToString::to_string));
    Ok(flags)
}

fn hardening(site: &Site) -> Result<Vec<String>> {
    let admission = site.directory.join("admission.yaml");
    write(&admission, POD_SECURITY)?;
    Ok(vec![
        flag("admission-control-config-file", &admission),
        "--enable-admission-plugins=NodeRestriction,OwnerReferencesPermissionEnforcement".into(),
        "--anonymous-auth=false".into(),
        "--tls-min-version=VersionTLS13".into(),
    ])
}

pub(super) fn controller_manager(site: &Site, kubeconfig: &Path, grace: Grace) -> Vec<String> {
    vec![
        flag("kubeconfig", kubeconfig),
        "--leader-elect=false".into(),
        "--secure-port=0".into(),
        "--use-service-account-credentials=true".into(),
        flag("service-account-private-key-file", &site.authority.service_accounts().key),
        flag("root-ca-file", &site.authority.certificate()),
        // The lab derives each node's pod ranges from its number.
        "--allocate-node-cidrs=false".into(),
        "--node-monitor-period=1s".into(),
        format!("--node-monitor-grace-period={}s", grace.0.as_secs_f64()),
        // The default of 20 requests a second is a bottleneck with thousands of Services.
        "--kube-api-qps=500".into(),
        "--kube-api-burst=1000".into(),
        "--v=1".into(),
    ]
}

pub(super) fn scheduler(kubeconfig: &Path) -> Vec<String> {
    vec![
        flag("kubeconfig", kubeconfig),
        "--leader-elect=false".into(),
        "--secure-port=0".into(),
        "--kube-api-qps=500".into(),
        "--kube-api-burst=1000".into(),
        "--v=1".into(),
    ]
}

/// Adds `own` to `flags`, in place of those with the same names.
pub(super) fn replace(mut flags: Vec<String>, own: Vec<String>) -> Vec<String> {
    flags.retain(|flag| own.iter().all(|other| flag.split('=').next() != other.split('=').next()));
    [flags, own].concat()
}

pub(super) fn flag(name: &str, value: &Path) -> String {
    format!("--{name}={}", value.display())
}
