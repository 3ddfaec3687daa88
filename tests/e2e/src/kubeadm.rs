//! A cluster that the real kubeadm builds, on nodes that boot systemd. It uses only the segment of its lab.

mod machine;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::cluster::image::Images;
use crate::cluster::kubectl::Kubectl;
use crate::lab::Lab;
use crate::network::{API_PORT, POD_RANGES};
use crate::platform::workload::manifest;
use crate::system::site;
pub use machine::Machine;

/// The kernel belongs to the lab's host, and may lack the configuration file that kubeadm wants to read.
const PREFLIGHT: &str = "--ignore-preflight-errors=SystemVerification,Swap";

/// The server `a`, and the workers `b` and `c`.
pub struct Cluster<'lab> {
    /// The lab.
    pub lab: &'lab Lab,
    /// The machines, whether they have joined or not.
    pub machines: [Machine; 3],
    /// The administrator's kubeconfig, with the server's own address.
    pub kubeconfig: PathBuf,
    /// kubectl with that file.
    pub kubectl: Kubectl,
}

impl<'lab> Cluster<'lab> {
    /// Boots the machines with their images. None runs Kubernetes yet.
    ///
    /// # Errors
    /// A machine does not boot.
    pub fn boot(lab: &'lab Lab) -> Result<Self> {
        let site = lab.site();
        let machines = [Machine::new(site, "a", 1)?, Machine::new(site, "b", 2)?, Machine::new(site, "c", 3)?];
        let of_kubeadm = |name: &str| site.tools.path("kubeadm-images").join(name).with_extension("tar");

        let mut images = Images::of_lab(site)?.files;
        images.extend(["pause", "kube-proxy"].map(of_kubeadm));
        for machine in &machines {
            machine.power_on()?;
            images.iter().try_for_each(|image| machine.import(image))?;
        }
        for program in ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"] {
            machines[0].import(&of_kubeadm(program))?;
        }

        let kubeconfig = site.directory.join("kubeconfig/kubeadm");
        Ok(Self { lab, machines, kubectl: Kubectl::new(site.tools.path("kubectl"), kubeconfig.clone()), kubeconfig })
    }

    /// Runs `kubeadm init` on the server, which may then run all pods.
    ///
    /// # Errors
    /// kubeadm fails.
    pub fn init(&self, control_plane_endpoint: &str) -> Result<()> {
        let [server, ..] = &self.machines;
        let version = server.run("kubeadm version --output short")?;
        server.write("/root/kubeadm.yaml", &configuration(server, version.trim(), control_plane_endpoint))?;
        server.run(&format!("kubeadm init --config /root/kubeadm.yaml {PREFLIGHT}"))?;

        let through_endpoint = server.run("cat /etc/kubernetes/admin.conf")?;
        site::write(
            &self.kubeconfig,
            through_endpoint.replace(control_plane_endpoint, &server.host().ipv4().to_string()),
        )?;
        self.register(server)
    }

    /// Runs `kubeadm join` on a worker.
    ///
    /// # Errors
    /// kubeadm fails.
    pub fn join(&self, worker: &Machine) -> Result<()> {
        let command = self.machines[0].run("kubeadm token create --print-join-command")?;
        worker.run(&format!("{} {PREFLIGHT}", command.trim()))?;
        self.register(worker)
    }

    /// The output of `kubectl get WHAT -o json`.
    ///
    /// # Errors
    /// kubectl fails.
    pub fn get(&self, what: &str) -> Result<Value> {
        let line = format!("get {what} --output=json --request-timeout=10s");
        Ok(serde_json::from_str(&self.kubectl.run(&Vec::from_iter(line.split(' ')))?)?)
    }

    /// Copies each machine's journal and the logs of its pods to a directory.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn save_logs(&self, directory: &Path) -> Result<()> {
        std::fs::create_dir_all(directory)?;
        for machine in &self.machines {
            let logs = machine
                .run("journalctl --output=short-precise; tail -n 2000 /var/log/pods/*/*/*.log; nft list ruleset");
            site::write(&directory.join(machine.name()), logs.unwrap_or_else(|error| format!("{error:#}")))?;
        }
        Ok(())
    }

    /// The routes to the pods are static, so the Node gets the ranges of its machine.
    fn register(&self, machine: &Machine) -> Result<()> {
        let pods = machine.host().pods().context("the machine is no node")?;
        let patch = json!({"spec": {"podCIDR": pods.ipv4(), "podCIDRs": [pods.ipv4(), pods.ipv6()]}}).to_string();
        // `kubeadm join` can end before the kubelet has created its Node.
        self.kubectl.run(&["wait", "node", machine.name(), "--for=create", "--timeout=2m"])?;
        self.kubectl.run(&["patch", "node", machine.name(), "--patch", &patch])?;
        self.kubectl.run(&["wait", "node", machine.name(), "--for=condition=Ready", "--timeout=2m"]).map(drop)
    }
}

fn configuration(server: &Machine, version: &str, control_plane_endpoint: &str) -> String {
    let kubeadm = "kubeadm.k8s.io/v1beta4";
    manifest(&[
        json!({
            "apiVersion": kubeadm, "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": server.host().ipv4(), "bindPort": API_PORT},
            "nodeRegistration": {"taints": []},
        }),
        json!({
            "apiVersion": kubeadm, "kind": "ClusterConfiguration",
            "kubernetesVersion": version,
            "controlPlaneEndpoint": control_plane_endpoint,
            "networking": {"podSubnet": POD_RANGES.join(","), "serviceSubnet": "10.96.0.0/16,fd00:10:96::/112"},
            "controllerManager": {"extraArgs": [{"name": "allocate-node-cidrs", "value": "false"}]},
            "dns": {"disabled": true},
        }),
        json!({
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            // The disks are in memory, and no registry could replace an image.
            "evictionHard": {"nodefs.available": "0%", "imagefs.available": "0%"},
            "imageGCHighThresholdPercent": 100,
            "failSwapOn": false,
        }),
        json!({
            "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
            "mode": "nftables",
            // The size of the table belongs to the lab's host.
            "conntrack": {"maxPerCore": 0},
        }),
    ])
}
