//! Delivers the speakers' reports about a new configuration late and in any order.

use super::*;
use crate::address::Announcements;
use crate::stack::rollout::Participant;
use crate::stack::status::kstatus::{Debouncer, Ready};
use crate::testing::epoch;
use crds::SpeakerStatus;
use proptest::prelude::*;
use serde_json::{Value, json};
use std::time::Duration;

/// The last node is cordoned: the stack does not count it, but it announces.
const NODES: [&str; 3] = ["a", "b", "c"];

/// What configuration 7 changes. Configuration 6 works.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Commit {
    Harmless,
    WrongPeerAtOnce,
    WrongPeerStaged,
    WrongSelector,
}

/// The status of a node's speaker after `step` writes.
fn status(commit: Commit, node: usize, step: usize) -> Value {
    let mut status = json!({"configuration": if step == 0 { 6 } else { 7 }, "announcing": [{"address": "192.0.2.1"}]});
    let mut session = json!({"peer": "tor", "state": "Established", "prefixesSent": 1});
    match (commit, node, step) {
        (Commit::Harmless, ..) | (.., 0) => {}
        (Commit::WrongPeerAtOnce, ..) | (Commit::WrongPeerStaged, 0, 2) => session["state"] = json!("Idle"),
        (Commit::WrongPeerStaged, ..) => {
            status["warnings"] = json!([{"reason": "AwaitingTurn", "message": "", "peer": "tor"}])
        }
        (Commit::WrongSelector, ..) => status["announcing"] = json!([]),
    }
    status["bgp"] = json!({"sessions": [session]});
    status
}

/// The state when the stack controller and the Service controller have seen these steps of each node.
fn state(commit: Commit, seen: [[usize; 3]; 2]) -> StackState {
    let statuses = seen.map(|steps| [0, 1, 2].map(|node| status(commit, node, steps[node])));
    let [direct, relayed] = statuses.map(|all| all.map(|it| serde_json::from_value::<SpeakerStatus>(it).unwrap()));
    let mut world = World { is_working: true, is_unproved: true, ..World::good() };
    let holdings = world.holdings.as_mut().unwrap();
    holdings.by_address.insert([192, 0, 2, 1].into(), vec![ServiceKey::new("shop", "web")]);
    Announcements::of(NODES.into_iter().zip(&relayed)).fill(holdings);

    let spec = serde_json::from_value(json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254"})).unwrap();
    let content =
        Content { bgp_peers: vec![Accepted { name: "tor".into(), spec, ..Accepted::default() }], ..Content::default() };
    let participants = [0, 1, 2].map(|node| Participant {
        node: NODES[node].into(),
        is_live: true,
        is_counted: node < 2,
        configuration: direct[node].configuration.unwrap(),
        sessions: crate::cluster::progress(&direct[node]),
    });
    let nodes = NODES.map(|name| Node { name: name.into(), ..Node::default() });
    let reported = NODES.into_iter().zip(direct).map(|(node, status)| (node.into(), status.bgp.unwrap().sessions));
    world.sessions = Sessions::count(&content, &nodes, &world.fleet, &reported.collect()).with_rollout(&participants);
    world.acting = participants.into_iter().map(|it| (it.node, it.configuration)).collect();
    world.stack_state()
}

proptest! {
    #[test]
    fn only_a_configuration_that_works_gets_ready(
        commit in prop::sample::select(&[Commit::Harmless, Commit::WrongPeerAtOnce, Commit::WrongPeerStaged, Commit::WrongSelector][..]),
        // A delivery names a watch, a node, a step of that node, and the milliseconds before it.
        deliveries in prop::collection::vec((0..2_usize, 0..3_usize, 0..3_usize, 0..2_000_u64), 0..20),
    ) {
        let (mut seen, mut now, mut debouncer, mut ready) = ([[0; 3]; 2], epoch(), Debouncer::default(), Ready::True);
        let last = (0..7).map(|index| (index % 2, index % 3, 2, 6_000));
        for (watch, node, step, delay) in deliveries.into_iter().chain(last) {
            (seen[watch][node], now) = (step, now + Duration::from_millis(delay));
            let state = state(commit, seen);
            let update = debouncer.show(&state, ready, false, now);
            ready = update.ready.as_ref().map_or(ready, |(ready, _)| *ready);
            if commit == Commit::Harmless {
                prop_assert!(!matches!(state, StackState::Unproved(..)), "{state:?}");
            } else {
                prop_assert!(!update.is_observed && update.reconciling.is_some(), "{update:?}");
                prop_assert!(ready != Ready::True || seen.as_flattened().contains(&0), "{update:?}");
            }
        }
        prop_assert_eq!(ready, if commit == Commit::Harmless { Ready::True } else { Ready::False });
    }
}
