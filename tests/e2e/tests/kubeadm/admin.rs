//! The administrator's shell, with the command line of the image under test, and the network around the cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::cluster::image;
use e2e::kubeadm::Cluster;
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router};
use e2e::platform::condition;
use e2e::wait::until;

use crate::bgp::cluster::items;
use crate::install::manual::{self, Shell};
use crate::production;

pub(super) const API_ADDRESS: &str = "192.168.33.60";
/// Covers a boot, a hold-down and the pause of a taken-out node.
pub(super) const RECOVERY: Duration = Duration::from_secs(180);

pub(super) struct Admin<'lab> {
    pub(super) lab: &'lab Lab,
    pub(super) cluster: Cluster<'lab>,
    pub(super) router: Router<'lab, Frr>,
    pub(super) routed_client: Client,
    pub(super) shell: Shell<'lab>,
    image: String,
}

impl<'lab> Admin<'lab> {
    /// Takes the files of `make dist` from the image, so that `LBSTACK_IMAGE` can name an earlier release.
    pub(super) fn arrive(lab: &'lab Lab) -> Result<Self> {
        let cluster = Cluster::boot(lab)?;
        let mut router = Router::start(lab, 2, &production::router_configuration())?;
        let shell = Shell::new(lab, &lab.site().directory).with("KUBECONFIG", &cluster.kubeconfig.to_string_lossy());

        let archive = image::lbstack()?.context("lbstack's image is missing; run `make image`")?;
        shell.run(&format!("mkdir -p archive cargo/bin target/dist && tar -xf {} -C archive", archive.display()))?;
        shell.run("tar -xf $(ls -S archive/blobs/sha256/* | sed -n 1p) -C cargo/bin ./lbstack")?;
        let image = shell.run(r#"jq -j '.manifests[0].annotations["io.containerd.image.name"]' archive/index.json"#)?;
        shell.run(&format!(
            "ln cargo/bin/lbstack target/dist && lbstack manifests --image {image} > target/dist/install.yaml"
        ))?;

        Ok(Self { lab, cluster, routed_client: router.add_client()?, router, shell, image })
    }

    /// The shell blocks of a section of the manual, with the lab's addresses and image in place of the examples.
    pub(super) fn manual<const N: usize>(&self, page: &str, heading: &str) -> Result<[String; N]> {
        Ok(manual::blocks(page, heading, "sh")?.map(|block| self.localize(&block)))
    }

    pub(super) fn localize(&self, text: &str) -> String {
        text.replace("registry.example.com/lbstack", &self.image)
            .replace("192.0.2.10", API_ADDRESS)
            .replace("192.0.2.1 ", &format!("{} ", self.router.host().ipv4()))
            .replace("192.0.2.0/", "192.168.33.0/")
    }

    /// What a command prints, whatever its exit code.
    pub(super) fn output(&self, command: &str) -> Result<String> {
        self.shell.run(&format!("({command}) 2>&1 || true"))
    }

    /// Waits until `why` has these words for a Service, and returns all that it says.
    pub(super) fn wait_why(&self, service: &str, words: &str) -> Result<String> {
        until(&format!("`why` to say {words:?}"), Duration::from_secs(45), || {
            std::thread::sleep(Duration::from_secs(2));
            let shown = self.output(&format!("lbstack why {service}"))?;
            ensure!(shown.contains(words), "{shown}");
            self.lab.log(&shown);
            Ok(shown)
        })
    }

    /// The nodes of the ready pods that a label selects.
    pub(super) fn nodes_of(&self, label: &str) -> Result<BTreeSet<String>> {
        let pods = self.cluster.get(&format!("pods --all-namespaces --selector={label}"))?;
        let ready = items(&pods["items"])
            .filter(|pod| condition(pod, "Ready").0 == "True" && pod["metadata"]["deletionTimestamp"].is_null());
        Ok(ready.filter_map(|pod| pod["spec"]["nodeName"].as_str()).map(str::to_owned).collect())
    }

    /// Waits until a Service has addresses.
    pub(super) fn addresses(&self, service: &str) -> Result<Vec<IpAddr>> {
        let addresses = until(&format!("an address for {service}"), Duration::from_secs(30), || {
            let status = self.cluster.get(&format!("service {service}"))?["status"].take();
            let ingress = items(&status["loadBalancer"]["ingress"]);
            let addresses = Vec::from_iter(ingress.filter_map(|entry| entry["ip"].as_str()?.parse::<IpAddr>().ok()));
            ensure!(!addresses.is_empty(), "{status}");
            Ok(addresses)
        })?;
        self.expect_claims(&addresses);
        Ok(addresses)
    }

    /// The lab's checker knows only the allocations in the lab's own API server.
    pub(super) fn expect_claims(&self, addresses: &[IpAddr]) {
        self.lab.observers().declare(|declared| declared.hosts.extend(addresses));
    }
}
