//! Finds the open connections through this node whose pod is out of reach since a node failed.
//!
//! Such a pod sends no reset, and each retransmission renews the conntrack entry, so the client would wait for minutes.
//! A false alarm must break no working connection. A suspect therefore ends only if its pod also ignores this node's SYNs.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use crate::reachability::{Kind, Segment};
use crate::view::{NodeName, View};

/// The length of one round: a look at all connections, and a SYN to each pod of a suspect.
pub const ROUND: Duration = Duration::from_millis(500);
/// The rounds for which a pod must be silent. They end before a Linux client's retransmission after 3 s.
const SILENT_ROUNDS: u8 = 4;
/// How long the rounds go on after a failure. The EndpointSlices list the previous pods of a node that has just booted.
const AFTERMATH: Duration = Duration::from_secs(60);

/// An open TCP connection that this node has translated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Connection {
    /// The client.
    pub client: SocketAddr,
    /// The address and port to which it connected.
    pub service: SocketAddr,
    /// The pod.
    pub pod: SocketAddr,
}

impl Connection {
    /// A segment that makes the client send one, which a node can then reset.
    #[must_use]
    pub const fn tickle(&self) -> Segment {
        Segment { source: self.service, destination: self.client, kind: Kind::Tickle, probe: 0 }
    }
}

/// Whether the pod acknowledges a client's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// It has acknowledged all.
    Acknowledged,
    /// Some is unacknowledged, and packets keep passing. A working upload looks like this too.
    Sending,
    /// Some is unacknowledged, and no packet has passed for a second, as between two retransmissions.
    Stalled,
}

/// Which connections to a pod are suspects.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Suspicion {
    None,
    /// The pod may return, as after a switch's reboot, so an idle connection stays.
    Unacknowledged,
    /// The pod is no serving endpoint any more.
    All,
}

fn has_failed(view: &View, node: &NodeName) -> bool {
    let state = view.node_state(node);
    state.is_down() || state.is_taken_out()
}

fn suspicion(view: &View, address: IpAddr, pod: IpAddr) -> Suspicion {
    let slices = view.services.holders(address).iter().flat_map(|service| &service.backends.slices);
    match slices.flat_map(|it| it.pods.iter().chain(&it.terminating)).find(|(serving, _)| *serving == pod) {
        None => Suspicion::All,
        Some((_, node)) if node.iter().chain([&view.node]).any(|it| has_failed(view, it)) => Suspicion::Unacknowledged,
        Some(_) => Suspicion::None,
    }
}

/// The test for a suspect.
pub fn is_suspect(view: &View) -> impl FnMut(&Connection, Progress) -> bool {
    let mut known = BTreeMap::new();
    move |connection, progress| {
        let (address, pod) = (connection.service.ip(), connection.pod.ip());
        let suspicion = *known.entry((address, pod)).or_insert_with(|| suspicion(view, address, pod));
        suspicion == Suspicion::All || (suspicion == Suspicion::Unacknowledged && progress != Progress::Acknowledged)
    }
}

/// The state between two rounds.
#[derive(Debug, Default)]
pub struct Hangs {
    rounds_until: Option<Instant>,
    silent_rounds: BTreeMap<Connection, u8>,
}

impl Hangs {
    /// Whether a round is due. A healthy cluster needs none.
    pub fn handle_view(&mut self, view: &View, now: Instant) -> bool {
        if view.members.keys().any(|node| *node != view.node && has_failed(view, node)) || !view.taken_out.is_empty() {
            self.rounds_until = Some(now + AFTERMATH);
        }
        self.rounds_until > Some(now) || !self.silent_rounds.is_empty()
    }

    /// The suspects to end at the start of a round.
    #[must_use]
    pub fn hung(&self, suspects: &[(Connection, Progress)]) -> BTreeSet<Connection> {
        let quiet = suspects.iter().filter(|(_, progress)| *progress != Progress::Sending).map(|(it, _)| it);
        quiet.filter(|it| self.silent_rounds.get(it) >= Some(&SILENT_ROUNDS)).copied().collect()
    }

    /// Takes the pods that have ignored this round's SYN.
    pub fn handle_round(&mut self, suspects: &[(Connection, Progress)], silent: &BTreeSet<SocketAddr>) {
        let count = |it: &Connection| (*it, self.silent_rounds.get(it).map_or(1, |rounds| rounds.saturating_add(1)));
        self.silent_rounds =
            suspects.iter().map(|(it, _)| it).filter(|it| silent.contains(&it.pod)).map(count).collect();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::testing::epoch;
    use crate::view::{Liveness, Member, MemberRecord, OwnPods, PodSlice};

    /// Node 1 of three. Each has one ready pod.
    fn view(third: Liveness) -> View {
        let mut service = crate::node_rules::tests::World::new().service;
        let pods = (1..=3).map(|node| (to(node).pod.ip(), Some(node.to_string().into()))).collect();
        service.backends.slices = [Arc::new(PodSlice { ports: [].into(), pods, terminating: [].into() })].into();
        let members = [("1", Liveness::ALIVE), ("2", Liveness::ALIVE), ("3", third)];
        let members = members
            .map(|(node, liveness)| (node.into(), Member { liveness, ..Member::alive(MemberRecord::default()) }));
        View { node: "1".into(), services: [service].into_iter().collect(), members: members.into(), ..View::default() }
    }

    fn to(pod: u8) -> Connection {
        let (client, service) = (([203, 0, 113, 1], 40_000).into(), ([198, 51, 100, 10], 80).into());
        Connection { client, service, pod: ([10, 0, pod, 1], 8080).into() }
    }

    #[test]
    fn idle_connection_is_a_suspect_only_once_its_pod_is_no_serving_endpoint() {
        let mut view = view(Liveness::Dead);
        let suspects = |view: &View, waits| Vec::from_iter((2..=4).filter(|pod| is_suspect(view)(&to(*pod), waits)));
        assert_eq!(
            (suspects(&view, Progress::Acknowledged), suspects(&view, Progress::Sending)),
            (vec![4], vec![3, 4])
        );
        Arc::make_mut(&mut view.taken_out).insert("1".into(), OwnPods::Answering);
        assert_eq!(suspects(&view, Progress::Sending), [2, 3, 4]);
    }

    #[test]
    fn suspect_ends_after_four_silent_rounds_in_a_row_unless_its_packets_keep_passing() {
        let (mut hangs, suspects) = (Hangs::default(), [(to(3), Progress::Stalled)]);
        let ended = [true, false, true, true, true, true].map(|is_silent| {
            hangs.handle_round(&suspects, &is_silent.then_some(to(3).pod).into_iter().collect());
            hangs.hung(&suspects).len()
        });
        assert_eq!(ended, [0, 0, 0, 0, 0, 1]);
        assert!(hangs.hung(&[(to(3), Progress::Sending)]).is_empty());
    }

    #[test]
    fn rounds_run_only_during_a_failure_and_its_aftermath() {
        let (mut hangs, now) = (Hangs::default(), epoch());
        let steps = [(Liveness::ALIVE, 0), (Liveness::Lost, 1), (Liveness::ALIVE, 60), (Liveness::ALIVE, 61)];
        let due = steps.map(|(third, second)| hangs.handle_view(&view(third), now + Duration::from_secs(second)));
        assert_eq!(due, [false, true, true, false]);
    }
}
