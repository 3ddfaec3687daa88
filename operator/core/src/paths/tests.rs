use crds::SpeakerStatus;
use crds::reachability::{ProbeResult, ReachableReason};
use serde_json::json;

use super::*;
use crate::address::status::forwarding;

struct Leader {
    paths: Paths,
    now: Instant,
    events: Vec<(String, String)>,
}

impl Leader {
    fn new() -> Self {
        Self { paths: Paths::default(), now: crate::testing::epoch(), events: Vec::new() }
    }

    /// The nodes that are out after `seconds`. `states` has a letter for each of the nodes a, b and so on: `.` works, `B`
    /// is blamed, `S` silent, `D` drained, `C` drained and blamed, `U` unhealthy and `X` dead.
    fn after(&mut self, seconds: u64, states: &str) -> String {
        let nodes = Vec::from_iter(('a'..).map(String::from).zip(states.chars()));
        let result = |node: &str, port, reason| ProbeResult::new(node, port, reason, &[[192, 0, 2, 7].into()]);
        let mut probes = vec![result("other", "80/TCP", ReachableReason::Answered)];
        for (node, state) in nodes.iter().filter(|(_, state)| "BCS".contains(*state)) {
            probes.push(result(node, if *state == 'S' { "81/TCP" } else { "80/TCP" }, ReachableReason::NoAnswer));
        }
        let status = |(_, state): &(String, char)| -> SpeakerStatus {
            let member = json!({"rule": 1, "draining": "CD".contains(*state), "kubeProxy": if *state == 'U' { "Sick" } else { "Healthy" }});
            serde_json::from_value(json!({"member": member, "probes": probes})).unwrap()
        };
        let statuses = Vec::from_iter(nodes.iter().map(status));
        let speakers = nodes.iter().map(|(node, _)| node.as_str()).zip(&statuses);
        let live = forwarding::of_cluster(speakers, |node| !nodes.contains(&(node.to_owned(), 'X')));
        self.events.extend(self.paths.handle_nodes(&live, self.now));
        self.now += Duration::from_secs(seconds);
        while let Some(due) = self.paths.poll_timeout().filter(|due| *due <= self.now) {
            self.events.extend(self.paths.handle_nodes(&live, due));
        }
        self.paths.taken_out().nodes.into_iter().collect()
    }

    fn replace(&mut self) {
        self.paths = Paths::resume(&TakenOut::read(Some(&json!(self.paths.taken_out()).to_string())), self.now);
    }
}

#[test]
fn blamed_nodes_are_taken_out_at_once_up_to_a_third_or_one() {
    for (states, out) in [(".B", "b"), ("BB.", "a"), ("BB...", "a"), ("BBB...", "ab"), ("BB.XXX", "a"), ("S..", "")] {
        assert_eq!(Leader::new().after(0, states), out, "{states}");
    }
}

#[test]
fn nothing_moves_unless_another_node_works() {
    for states in ["B", "BBB", "BSS", "BCC", "BUU", "BXX"] {
        assert_eq!(Leader::new().after(60, states), "", "{states}");
    }
}

#[test]
fn drained_node_is_taken_out_and_replaces_another_like_any_node() {
    for states in ["C.", "BD", "BDD", "CC."] {
        let mut leader = Leader::new();
        assert_eq!([0, 60].map(|seconds| leader.after(seconds, states)), ["a", "a"], "{states}");
        assert_eq!(leader.events.len(), 1, "{states}");
    }
}

#[test]
fn silence_keeps_a_node_out_and_restarts_its_pause_without_another_event() {
    let mut leader = Leader::new();
    for (seconds, states) in [(600, "B.."), (600, "SSS"), (19, "U.."), (1, "B.."), (19, "U..")] {
        assert_eq!(leader.after(seconds, states), "a", "{states}");
    }
    assert_eq!((leader.after(1, "U..").as_str(), leader.events.len()), ("", 1));
    assert!(leader.events[0].1.contains("for 20 s: 192.0.2.7 port 80/TCP"), "{:?}", leader.events);
}

#[test]
fn pause_doubles_across_leaders_and_is_forgotten_after_an_hour() {
    let mut leader = Leader::new();
    for pause in [20, 40, 80, 160, 320, 320] {
        leader.after(1, "B..");
        leader.replace();
        assert_eq!([pause - 1, 1].map(|seconds| leader.after(seconds, "...")), ["a", ""], "{pause}");
        leader.replace();
    }
    leader.after(3600, "...");
    assert_eq!(leader.paths.taken_out(), TakenOut::default());
}

#[test]
fn dead_or_drained_node_gives_up_its_place_when_another_needs_it() {
    for (absent, needed) in [("..X", "B.X"), ("..D", "B.D")] {
        let mut leader = Leader::new();
        assert_eq!(["..B", "B.B", absent, needed].map(|states| leader.after(5, states)), ["c", "c", "c", "a"]);
    }
}

#[test]
fn dead_node_keeps_its_place_until_the_blame_for_its_pods_can_end() {
    for (later, out) in [("..X", "c"), ("B.X", "a")] {
        let mut leader = Leader::new();
        let steps = [(1, "..B"), (30, "B.B"), (4, "B.X"), (1, later)];
        assert_eq!(steps.map(|(seconds, states)| leader.after(seconds, states)), ["c", "c", "c", out]);
    }
}

#[test]
fn waiting_node_gets_the_place_of_one_that_returns() {
    let mut leader = Leader::new();
    assert_eq!(["..B", "B..", "B.."].map(|states| leader.after(10, states)), ["c", "c", "a"]);
}

#[test]
fn pause_of_a_rebooting_node_starts_when_it_is_back() {
    let mut leader = Leader::new();
    let steps = [(1, "B.."), (600, "X.."), (19, "U.."), (1, "U..")];
    assert_eq!(steps.map(|(seconds, states)| leader.after(seconds, states)), ["a", "a", "a", ""]);
}

#[test]
fn extent_of_a_fault_outlasts_its_blame_and_the_leader() {
    let works = Forwarding { is_healthy: true, ..Forwarding::default() };
    let blamed =
        Forwarding { is_silent: true, blame: Some(String::new()), own_pods: Some(OwnPods::Answering), ..works };
    let mut leader = Leader::new();
    leader.paths.handle_nodes(&[("a".into(), works), ("b".into(), blamed)].into(), leader.now);
    leader.replace();
    assert_eq!(leader.after(1, ".."), "b");
    assert_eq!(leader.paths.taken_out().own_pods["b"], OwnPods::Answering);
    leader.after(1, ".B");
    assert_eq!(leader.paths.taken_out().own_pods["b"], OwnPods::Failing, "a speaker of 0.6.0 reports no extent");
}

#[test]
fn accused_node_that_serves_its_own_pods_replaces_only_one_that_does_not() {
    for (own_pods, is_taken_out) in [(OwnPods::Failing, true), (OwnPods::Answering, false)] {
        let accused = Forwarding {
            is_healthy: true,
            is_silent: true,
            own_pods: Some(OwnPods::Answering),
            ..Forwarding::default()
        };
        let blamed = Forwarding { blame: Some(String::new()), own_pods: Some(own_pods), ..accused };
        let live = [("a".into(), accused), ("b".into(), blamed)].into();
        assert_eq!(Paths::default().handle_nodes(&live, crate::testing::epoch()).len(), usize::from(is_taken_out));
    }
}
