//! Follows marked pods until their kubelet restores `Ready`, and pauses marking on a node that was not dead.

use super::view::{Cluster, Pod, PodRef};
use pauses::Backoff;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The pause after a node's first false alarm. It doubles with each further one.
/// A node that has had no false alarm for `longest` after its pause starts again from the first.
const PAUSE: Backoff = Backoff { first: Duration::from_mins(1), longest: Duration::from_hours(1) };

#[derive(Debug, Default)]
pub(super) struct FalseAlarms {
    marked: BTreeMap<PodRef, Marked>,
    pauses: BTreeMap<String, Pause>,
}

#[derive(Debug)]
struct Marked {
    pod: Pod,
    /// This replica sent the patch. Every replica pauses, but only this one counts the false alarm.
    is_own: bool,
    progress: Progress,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// The EndpointSlices do not show the patch yet.
    Patched,
    NotReady,
    /// The pod is ready again, and is being read.
    Restored,
}

#[derive(Clone, Copy, Debug)]
struct Pause {
    length: Duration,
    until: Instant,
}

impl FalseAlarms {
    pub(super) fn follow(&mut self, pod: Pod, is_own: bool) {
        self.marked.insert(pod.id.clone(), Marked { pod, is_own, progress: Progress::Patched });
    }

    pub(super) fn is_followed(&self, pod: &PodRef) -> bool {
        self.marked.contains_key(pod)
    }

    /// The pod, if it is marked and has not been restored.
    pub(super) fn marked(&self, pod: &PodRef) -> Option<&Pod> {
        self.marked.get(pod).filter(|marked| marked.progress != Progress::Restored).map(|marked| &marked.pod)
    }

    /// Forgets the node's pods whose patch never showed in the EndpointSlices, so that a new death can mark them.
    pub(super) fn forget_unseen(&mut self, node: &str) {
        self.marked.retain(|_, marked| marked.pod.node != node || marked.progress != Progress::Patched);
    }

    pub(super) fn is_paused(&self, node: &str, now: Instant) -> bool {
        self.pauses.get(node).is_some_and(|pause| now < pause.until)
    }

    /// Returns the marked pods that have just become ready again, and forgets those that are gone.
    pub(super) fn restored(&mut self, cluster: &Cluster) -> Vec<PodRef> {
        let mut restored = Vec::new();
        self.marked.retain(|id, marked| {
            let endpoints = cluster.slices_in(&id.namespace).flat_map(|slice| &slice.endpoints);
            let of_pod = endpoints.filter(|endpoint| endpoint.pod.as_ref() == Some(&id.name));
            let Some(is_ready) = of_pod.map(|endpoint| endpoint.is_ready).min() else { return false };
            match (marked.progress, is_ready) {
                (Progress::Patched, false) => marked.progress = Progress::NotReady,
                (Progress::NotReady, true) => {
                    marked.progress = Progress::Restored;
                    restored.push(id.clone());
                }
                _ => {}
            }
            true
        });
        restored
    }

    /// Evaluates a restored pod: if it still has the same containers, its node never went down. Returns the pod if this
    /// replica must report a false alarm.
    pub(super) fn evaluate(&mut self, id: &PodRef, current: Option<&Pod>, now: Instant) -> Option<Pod> {
        let Marked { pod, is_own, .. } = self.marked.remove(id)?;
        current.filter(|current| current.uid == pod.uid && current.containers == pod.containers)?;
        self.pauses.retain(|_, pause| now < pause.until + PAUSE.longest);
        // The pods of one node are restored together, and are one false alarm for the pause.
        if !self.is_paused(&pod.node, now) {
            let length = self.pauses.get(&pod.node).map_or(PAUSE.first, |last| PAUSE.after(last.length));
            self.pauses.insert(pod.node.clone(), Pause { length, until: now + length });
        }
        is_own.then_some(pod)
    }
}
