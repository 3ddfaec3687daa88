//! When all speakers start together, each preempts as it becomes fit. The first one would otherwise keep every address.
//!
//! Only the node that takes an address decides, and the owner yields as it does to any announcement. Nodes that disagree
//! about a cold start therefore leave no address unanswered.

use std::time::{Duration, Instant};

use crate::membership::MembershipSnapshot;
use crate::view::{KubeProxy, View};

/// The most seconds by which another speaker may be older. A rolling reboot takes longer from one node to the next.
const SAME_START: u64 = 30;
/// A node that needs longer to become fit counts as returning.
const FIT_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a node preempts. It outlasts the previous owner's burst of announcements.
const PREEMPTION: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, Default)]
pub(super) enum ColdStart {
    #[default]
    New,
    Possible {
        until: Instant,
        fit_since: Option<Instant>,
    },
    Over,
}

impl ColdStart {
    pub(super) fn preempts_until(self) -> Option<Instant> {
        if let Self::Possible { fit_since, .. } = self { fit_since.map(|since| since + PREEMPTION) } else { None }
    }

    /// Returns whether this node preempts now. Until owners are verified, it may not know all members.
    pub(super) fn preempts(
        &mut self,
        view: &View,
        membership: Option<&MembershipSnapshot>,
        is_verified: bool,
        now: Instant,
    ) -> bool {
        let lead = membership.and_then(|it| {
            let oldest = it.members.values().map(|member| member.incarnation.0).min()?;
            Some(it.incarnation?.0.saturating_sub(oldest))
        });
        match (&mut *self, membership) {
            // This is final, because a speaker is young again after a crash, or after a rollout of an earlier release.
            (_, Some(it)) if it.is_in_hold_down() || lead > Some(SAME_START) => *self = Self::Over,
            (Self::New, _) => *self = Self::Possible { until: now + FIT_TIMEOUT, fit_since: None },
            (Self::Possible { until, fit_since }, Some(_)) if is_verified => {
                let own = view.node_state(&view.node);

                // A node that has worked must not preempt again after a fault, because the addresses have clients by then.
                let has_preempted = fit_since.is_some_and(|since| since + PREEMPTION <= now);
                let has_proxy = own.record.is_some_and(|record| record.kube_proxy == KubeProxy::Healthy);
                if (has_preempted && has_proxy) || own.is_taken_out() {
                    *self = Self::Over;
                    return false;
                }

                // A node without a service proxy counts as fit until that of another node has started. It then
                // preempts again once its own proxy works.
                let is_due = now < *until && lead.is_some() && own.is_fit();
                *fit_since = fit_since.filter(|_| !own.reports_fault()).or(is_due.then_some(now));
                return self.preempts_until() > Some(now);
            }
            (Self::Possible { .. } | Self::Over, _) => {}
        }
        false
    }
}
