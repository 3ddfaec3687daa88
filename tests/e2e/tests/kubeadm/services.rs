//! The applications and Services of the scenarios, and the healthy state in which each scenario begins.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use crds::names::annotation::DRAIN;
use e2e::kubeadm::Machine;
use e2e::platform::rolling::with_pre_stop;
use e2e::platform::served::probes::url;
use e2e::platform::{condition, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use super::admin::{Admin, RECOVERY};
use super::clients::Target;
use crate::bgp::cluster::items;

const NAMESPACE: &str = "default";

/// A Service with both address families.
#[derive(Clone, Copy)]
pub(super) struct Service {
    pub(super) name: &'static str,
    app: &'static str,
    pool: &'static str,
    policy: &'static str,
}

pub(super) const LOCAL: Service = Service { name: "local", app: "web", pool: "lan", policy: "Local" };
pub(super) const CLUSTER: Service = Service { name: "cluster", policy: "Cluster", ..LOCAL };
pub(super) const HOST_NETWORK: Service = Service { name: "host", app: "host", ..LOCAL };
pub(super) const ONLY_ON_C: Service = Service { name: "only-on-c", app: "only-on-c", ..CLUSTER };
/// No other node can take these addresses, so the speaker of `b` still has them when it stops.
pub(super) const ONLY_ON_B: Service = Service { name: "only-on-b", app: "only-on-b", ..LOCAL };
pub(super) const ALL_KINDS: &[Service] = &[
    LOCAL,
    CLUSTER,
    Service { name: "routed-local", pool: "routed", ..LOCAL },
    Service { name: "routed-cluster", pool: "routed", ..CLUSTER },
    ONLY_ON_B,
    ONLY_ON_C,
];

impl Service {
    pub(super) fn manifest(self) -> Value {
        let mut service = workload::service(NAMESPACE, self.app);
        service["metadata"] = json!({
            "name": self.name, "labels": {"service": self.name}, "annotations": {"metallb.io/address-pool": self.pool},
        });
        service["spec"]["externalTrafficPolicy"] = json!(self.policy);
        service["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
        service
    }
}

/// `web` and `host` have a pod on each node.
pub(super) fn applications() -> String {
    let mut web = with_pre_stop(workload::deployment(NAMESPACE, "web", 3), 5);
    let spec = &mut web["spec"]["template"]["spec"];
    let siblings = json!({"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}});
    spec["affinity"] = json!({"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [siblings]}});
    // At this level, podinfo exits on SIGTERM without its usual pause, as most servers do.
    spec["containers"][0]["args"] = json!(["--level=debug"]);
    // Without a request, the pod beside the API server gets no CPU time while that is busy.
    spec["containers"][0]["resources"] = json!({"requests": {"cpu": "300m"}});

    let mut host = workload::daemon_set(NAMESPACE, HOST_NETWORK.app);
    host["spec"]["template"]["spec"]["hostNetwork"] = json!(true);

    let pinned = |service: Service, node: &str| {
        let mut deployment = workload::deployment(NAMESPACE, service.app, 1);
        deployment["spec"]["template"]["spec"]["nodeSelector"] = json!({"kubernetes.io/hostname": node});
        deployment
    };
    workload::manifest(&[web, host, pinned(ONLY_ON_B, "b"), pinned(ONLY_ON_C, "c")])
}

impl Admin<'_> {
    /// Leaves exactly these Services in a healthy cluster, with the layer-2 addresses of `web` on one machine.
    pub(super) fn serve(&self, services: &[Service], owner: &Machine) -> Result<Vec<Target>> {
        self.cluster.machines.iter().try_for_each(Machine::power_on)?;
        let names = Vec::from_iter(services.iter().map(|service| service.name)).join(",");
        self.shell
            .run(&format!("kubectl uncordon a b c && kubectl delete services -l 'service,service notin ({names})'"))?;
        self.cluster
            .kubectl
            .apply(&workload::manifest(&Vec::from_iter(services.iter().map(|service| service.manifest()))))?;

        let mut targets = Vec::new();
        let mut movable = Vec::new();
        for service in services {
            let is_routed = service.pool == "routed";
            let client = if is_routed { self.routed_client.clone() } else { self.lab.client() };
            for address in self.addresses(service.name)? {
                targets.push(Target { name: service.name, url: url(address), client: client.clone() });
                movable.extend((service.app == "web" && !is_routed).then_some(address));
            }
        }
        self.wait_healthy(&targets)?;

        let others = format!("nodes -l kubernetes.io/hostname!={}", owner.name());
        self.shell.run(&format!("kubectl annotate {others} {DRAIN}=true"))?;
        let moved = until("the addresses to move", RECOVERY, || {
            for address in &movable {
                let responders = self.lab.client().responders(*address)?;
                ensure!(responders == [owner.host().mac()], "{responders:?} answer for {address}");
            }
            Ok(())
        });
        self.shell.run(&format!("kubectl annotate {others} {DRAIN}-"))?;
        moved.and_then(|()| self.wait_healthy(&targets)).map(|()| targets)
    }

    pub(super) fn wait_healthy(&self, targets: &[Target]) -> Result<()> {
        until("a healthy cluster", RECOVERY, || {
            std::thread::sleep(std::time::Duration::from_secs(1));
            self.ensure_good_status()?;
            targets.iter().try_for_each(|target| self.ensure_served(target))
        })
    }

    fn ensure_good_status(&self) -> Result<()> {
        let objects = self.cluster.get("lbs,speakers,services --all-namespaces")?;
        for object in items(&objects["items"]) {
            let has = |kind: &str| condition(object, kind).0 == "True";
            let is_good = match object["kind"].as_str() {
                Some("LoadBalancerStack") => has("Ready") && !has("Degraded"),
                Some("Speaker") => has("Ready") && object["status"]["member"]["draining"] != true,
                _ => object["metadata"]["labels"]["service"].is_null() || has("lbstack.dev/Reachable"),
            };
            ensure!(is_good, "{} has {}", object["metadata"]["name"], object["status"]["conditions"]);
        }
        ensure!(self.nodes_of("app=web")?.len() == 3, "a node has no ready pod");

        let sessions = self.router.daemon.show("bfd peers")?;
        ensure!(items(&sessions).filter(|session| session["status"] == "up").count() == 3, "BFD has {sessions}");
        Ok(())
    }

    /// Checks that every connection succeeds, and that no node is still avoided.
    fn ensure_served(&self, target: &Target) -> Result<()> {
        let uses_all_nodes = target.name == CLUSTER.name || target.name.starts_with("routed");
        let mut nodes = BTreeSet::new();
        for _ in 0..30 {
            nodes.insert(target.client.pod_behind(&target.url)?.message);
            if !uses_all_nodes || nodes.len() == self.cluster.machines.len() {
                return Ok(());
            }
        }
        anyhow::bail!("only the pods on {nodes:?} serve {}", target.name)
    }
}
