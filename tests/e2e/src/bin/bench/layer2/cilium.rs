//! Cilium's L2 announcements with their default timers, as a reference for failover.

use anyhow::Result;
use e2e::lab::Lab;
use e2e::platform::Platform;
use serde_json::{Value, json};

use super::reference::{self, Reference};

pub(super) struct L2Announcements;

impl Reference for L2Announcements {
    /// The first agent to take the Lease owns the address, so the others may compete only afterwards.
    fn move_to(&mut self, platform: &Platform<'_>, node: &str) -> Result<()> {
        announce_from(platform.lab, &json!({"kubernetes.io/hostname": node}))?;
        reference::wait_owner(platform, node)?;
        announce_from(platform.lab, &json!({"kubernetes.io/os": "linux"}))?;
        reference::wait_owner(platform, node)
    }
}

fn announce_from(lab: &Lab, labels: &Value) -> Result<()> {
    let policy = json!({
        "apiVersion": "cilium.io/v2alpha1", "kind": "CiliumL2AnnouncementPolicy", "metadata": {"name": "reference"},
        "spec": {"externalIPs": true, "nodeSelector": {"matchLabels": labels}},
    });
    lab.apply(&policy.to_string())
}
