//! The flags for a lab whose nodes run the control plane, as those of a small k3s or Talos cluster do.
//!
//! Each such node has an etcd member, an API server, a controller manager and a scheduler, with leader election and
//! default timers. Only the nodes' servers are endpoints of `default/kubernetes`, so pods depend on them.
//!
//! The lab's own server stands in for the local load balancer that those distributions give their kubelets, and lets
//! tests watch the cluster while nodes fail. It reaches etcd by Unix sockets, which close when a node loses power.

use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;

use anyhow::Result;

use super::flags::{self, Grace, flag};
use crate::network::{API_PORT, Host};
use crate::system::site::{Site, write};

/// An address on the segment that is in the certificates of the nodes' API servers.
pub const LAYER2_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 33, 240);
/// An address outside the segment that is in those certificates.
pub const ROUTED_ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 168, 32, 240);
/// The programs that elect a leader, each with a Lease of its name in `kube-system`.
pub const ELECTED: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];

/// Logs the start and the end of lbstack's watches.
const AUDIT_POLICY: &str = "apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{level: Metadata, verbs: [watch], userGroups: ['system:serviceaccounts:lbstack-system']}]
";

/// The audit log of a node's API server. Several servers cannot share one.
#[must_use]
pub fn audit_log(site: &Site, node: &str) -> PathBuf {
    site.log(&format!("watches-{node}"))
}

/// The URL of a node's API server.
#[must_use]
pub fn api_url(host: &Host) -> String {
    format!("https://{}:{API_PORT}", host.ipv4())
}

/// The flags that connect the lab's own server to the nodes' etcd, and keep it out of `default/kubernetes`.
pub(super) fn own_server(site: &Site, members: &[Host]) -> Vec<String> {
    let sockets: Vec<_> = members.iter().map(|host| etcd_socket(site, host)).collect();
    vec![format!("--etcd-servers={}", sockets.join(",")), "--endpoint-reconciler-type=none".into()]
}

/// Issues the certificates of a node's API server and returns its flags.
pub(crate) fn api_server(site: &Site, host: &Host, members: &[Host]) -> Result<Vec<String>> {
    let addresses: [IpAddr; 4] = [host.ipv4().into(), host.ipv6().into(), LAYER2_ADDRESS.into(), ROUTED_ADDRESS.into()];
    let policy = site.directory.join("audit-watches.yaml");
    write(&policy, AUDIT_POLICY)?;
    // kine listens on only one address.
    let datastore = if runs_kine(site, members) { etcd_socket(site, host) } else { flags::ETCD.to_owned() };
    let own = vec![
        format!("--etcd-servers={datastore}"),
        format!("--advertise-address={}", host.ipv4()),
        flag("audit-policy-file", &policy),
        flag("audit-log-path", &audit_log(site, &host.name)),
    ];
    Ok(flags::replace(flags::api_server(site, &format!("apiserver-{}", host.name), &addresses)?, own))
}

/// The other programs of a node's control plane, with their flags.
pub(crate) fn programs(
    site: &Site,
    host: &Host,
    members: &[Host],
    grace: Grace,
) -> Result<[(&'static str, Vec<String>); 3]> {
    let [manager, scheduler] = ELECTED.map(|program| {
        let name = format!("{program}-{}", host.name);
        site.identity(&name, &format!("system:{program}"), "lab")?;
        site.set_server(&name, &api_url(host))
    });
    let with_defaults = |mut flags: Vec<String>| {
        flags.retain(|flag| !flag.starts_with("--leader-elect") && !flag.starts_with("--node-monitor-period"));
        flags
    };
    let datastore = if runs_kine(site, members) {
        ("kine", flags::kine(site, &etcd_socket(site, host)))
    } else {
        ("etcd", etcd(site, host, members))
    };
    Ok([
        datastore,
        (ELECTED[0], with_defaults(flags::controller_manager(site, &manager?, grace))),
        (ELECTED[1], with_defaults(flags::scheduler(&scheduler?))),
    ])
}

/// Several servers cannot share SQLite, so they run etcd, as in k3s.
fn runs_kine(site: &Site, members: &[Host]) -> bool {
    site.tools.network.is_like_k3s() && members.len() == 1
}

fn etcd(site: &Site, host: &Host, members: &[Host]) -> Vec<String> {
    let peer = |host: &Host| format!("http://{}:2380", host.ipv4());
    let cluster: Vec<_> = members.iter().map(|member| format!("{}={}", member.name, peer(member))).collect();
    let own = vec![
        format!("--name={}", host.name),
        flag("data-dir", &site.directory.join(format!("etcd-{}", host.name))),
        format!("--listen-client-urls={},{}", flags::ETCD, etcd_socket(site, host)),
        format!("--listen-peer-urls={}", peer(host)),
        format!("--initial-advertise-peer-urls={}", peer(host)),
        format!("--initial-cluster={}", cluster.join(",")),
    ];
    flags::replace(flags::etcd(site), own)
}

fn etcd_socket(site: &Site, host: &Host) -> String {
    format!("unix://{}/etcd-{}.sock", site.directory.display(), host.name)
}
