//! Waits until every part of the lab has caught up, so that a test never observes one part and relies on another.

use std::sync::atomic::Ordering;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::{Lab, registration};
use crate::cluster::cilium;
use crate::platform::{NAMESPACE, Platform, condition};
use crate::wait::{DEFAULT_TIMEOUT, until};

impl Lab {
    /// Waits for the nodes, their API servers and kube-proxies. If lbstack is installed, it also waits for both
    /// operators and a leader, for the end of all hold-downs, and until every speaker runs the active configuration.
    ///
    /// A new lab, [`installed`](crate::platform::installed::installed) and [`Lab::repair`] end with this.
    ///
    /// # Errors
    /// A part does not settle. The error names it.
    pub fn settle(&self) -> Result<()> {
        let nodes = self.all_nodes();
        nodes.iter().try_for_each(|node| self.wait_cilium(node.name()))?;
        nodes.iter().try_for_each(|node| self.wait_node(node.name(), true, DEFAULT_TIMEOUT))?;
        self.restore_api_servers()?;
        self.block_on(registration::wait_service_account(&self.kube(), DEFAULT_TIMEOUT))?;
        for node in &nodes {
            // kube-proxy is live before its first sync, so only a rule shows that it works.
            let connect = ["--silent", "--insecure", "--max-time", "1", "https://10.96.0.1/livez"];
            until(&format!("the service proxy on {}", node.name()), DEFAULT_TIMEOUT, || {
                node.netns()?.run("curl", &connect)
            })?;
        }
        let platform = Platform { lab: self };
        if !self.has_lbstack_pods.load(Ordering::Relaxed) || platform.stack().is_err() {
            return Ok(());
        }
        platform.wait_operators()?;
        platform.wait_leader()?;
        platform.wait_speakers()?;
        platform.end_hold_downs()?;
        until("every speaker to run the active configuration", DEFAULT_TIMEOUT, || {
            let active = Value::from(platform.active_configuration()?.number);
            nodes.iter().try_for_each(|node| {
                let speaker = self.get_json(&["speaker", "-n", NAMESPACE, node.name()])?;
                let is_current = speaker["status"]["configuration"] == active;
                ensure!(is_current && condition(&speaker, "Ready").0 == "True", "{speaker}");
                Ok(())
            })
        })?;
        platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
    }

    /// Restores the power of all nodes, and waits until the lab has settled.
    ///
    /// # Errors
    /// A node does not boot, or as [`Lab::settle`].
    pub fn repair(&self) -> Result<()> {
        self.all_nodes().iter().filter(|node| !node.is_on()).try_for_each(|node| node.power_on())?;
        self.settle()
    }

    /// Waits until Cilium has attached its programs to a node's interface, if the lab runs Cilium.
    ///
    /// # Errors
    /// [`cilium::COMPILE_TIMEOUT`] expires.
    pub fn wait_cilium(&self, node: &str) -> Result<()> {
        if self.cilium.is_none() {
            return Ok(());
        }
        until(&format!("Cilium's programs on {node}"), cilium::COMPILE_TIMEOUT, || {
            Ok(self.node(node)?.path(cilium::LAST_PROGRAM)?.metadata().map(drop)?)
        })
    }
}
