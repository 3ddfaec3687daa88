//! Backs up and restores the etcd of the default lab, so that revisions go back as in k3s' move from SQLite to etcd.

use anyhow::{Result, ensure};
use nix::sys::signal::Signal;

use super::{Backup, Lab};
use crate::cluster::control_plane::etcd;
use crate::faults::status;
use crate::network::client::Client;
use crate::network::{self, PodNetwork};
use crate::wait::{DEFAULT_TIMEOUT, until};

/// More revisions than a lab writes during a test.
const AGE: usize = 5_000;

impl Lab {
    /// Raises etcd's revision to that of an older cluster. A new lab has hardly more revisions than keys, so a restore
    /// could not go far back. Call this before the watches under test start.
    ///
    /// # Errors
    /// As [`Lab::back_up_datastore`].
    pub fn age_datastore(&self) -> Result<()> {
        self.ensure_restorable()?;
        etcd::advance(&self.site, AGE)
    }

    /// Reads all keys under `/registry/`.
    ///
    /// # Errors
    /// The lab has another pod network than the default, or its nodes run etcd, or etcd refuses.
    pub fn back_up_datastore(&self) -> Result<Backup> {
        self.ensure_restorable()?;
        Backup::read(&self.site)
    }

    /// Puts the backup into an empty etcd, and restarts the control plane, the kubelets and kube-proxy. The pods that
    /// are in the backup keep running. Flux is not restarted, so it may apply no further commit.
    ///
    /// # Errors
    /// A component does not return, or the revision does not fall below half; see [`Lab::age_datastore`].
    pub fn restore_datastore(&self, backup: &Backup) -> Result<()> {
        let _unknown = status::unknown("the datastore is being restored");
        self.control_plane.restore(&self.site, backup)?;
        self.observers.allocations().list_again();
        for node in self.all_nodes().iter().filter(|node| node.is_on()) {
            self.restart_kube_proxy(node.name(), &network::api_url())?;
            self.signal_on(node, "kubelet", Signal::SIGKILL)?;
            until(&format!("the new kubelet on {}", node.name()), DEFAULT_TIMEOUT, || {
                Client::new(node.netns()?).curl("http://127.0.0.1:10248/healthz")
            })?;
        }
        self.log("the datastore is restored");
        Ok(())
    }

    fn ensure_restorable(&self) -> Result<()> {
        ensure!(self.site.tools.network == PodNetwork::Ptp, "only the default lab can restore; unset LBSTACK_NETWORK");
        ensure!(self.api_server_nodes().is_empty(), "a restore needs a lab whose nodes run no API server");
        Ok(())
    }
}
