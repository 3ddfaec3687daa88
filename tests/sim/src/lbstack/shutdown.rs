//! How a speaker ends after SIGTERM. The times are those of the product's `handover` and `node_rules`.

use std::time::{Duration, Instant};

use speaker_core::speaker::Input;

use super::speaker::{Process, Surroundings};

pub(crate) const LEAVE_WAIT: Duration = Duration::from_secs(4);
const KUBELET_INTERVAL: Duration = Duration::from_millis(100);
const CEASE_DELAY: Duration = Duration::from_millis(250);
const LINGER: Duration = Duration::from_secs(1);

pub(super) struct Shutdown {
    close_session_at: Option<Instant>,
    /// When layer 2 has released its addresses, or gives up.
    released_at: Instant,
}

impl Process {
    pub(super) fn handle_released(&mut self, now: Instant) {
        if let Some(shutdown) = &mut self.shutdown {
            shutdown.released_at = shutdown.released_at.min(now);
        }
    }

    pub(super) fn shut_down(&mut self, around: &mut Surroundings<'_>) {
        let now = around.cluster.now;
        if around.cluster.pods[&self.pod].running().is_none_or(|container| container.terminating_since.is_none()) {
            return;
        }
        if self.is_superseded {
            return self.exit(around);
        }

        let shutdown = self.shutdown.get_or_insert_with(|| {
            self.speaker.handle_input(Input::Leave, now);
            let wait = if around.cluster.nodes[self.node].runs_kubelet(now) { LEAVE_WAIT } else { KUBELET_INTERVAL };
            Shutdown { close_session_at: Some(now + CEASE_DELAY), released_at: now + wait }
        });
        let released_at = shutdown.released_at;
        if shutdown.close_session_at.take_if(|time| *time <= now).is_some() {
            self.close_session(around.cluster);
        }

        if released_at <= now && self.responding.take().is_some() {
            self.speaker.handle_input(Input::Layer2Stopped, now);
            self.leave_gossip(around);
        }

        // A drained node ends its connections.
        if released_at + LINGER <= now {
            let conntrack = &around.cluster.nodes[self.node].conntrack;
            let is_drained = around.cluster.api.nodes[&self.node].is_cordoned;
            let relayed = conntrack.iter().filter(|(_, entry)| is_drained && self.lists.contains(entry.service.ip()));
            self.end_connections(&Vec::from_iter(relayed.map(|(client, _)| *client)), around);
            self.exit(around);
        }
    }

    fn exit(&self, around: &mut Surroundings<'_>) {
        around.cluster.pods.entry(self.pod).and_modify(|pod| pod.container = None);
    }
}
