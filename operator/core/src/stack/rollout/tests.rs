use super::Progress::{Failing, Waiting, Working};
use super::*;
use crate::testing::epoch;
use std::net::IpAddr;

/// Nodes that are named by their index, and all wait for their turn with the peer `tor`.
struct Cluster {
    nodes: Vec<Participant>,
    holdings: Holdings,
    turns: Turns,
    number: u64,
}

impl Cluster {
    fn of(size: usize) -> Self {
        let sessions = || [("tor".to_owned(), Waiting)].into();
        let node = |index: usize| Participant {
            node: index.to_string(),
            is_live: true,
            is_counted: true,
            configuration: 2,
            sessions: sessions(),
        };
        Self { nodes: (0..size).map(node).collect(), holdings: Holdings::default(), turns: Turns::default(), number: 2 }
    }

    fn route(&mut self, last: u8, nodes: &[usize]) {
        let address = IpAddr::from([192, 0, 2, last]);
        self.holdings.by_address.insert(address, Vec::new());
        for node in nodes {
            self.holdings
                .routed
                .entry(node.to_string())
                .or_default()
                .push(AddressRange::new(address, address).unwrap());
        }
    }

    fn set(&mut self, node: usize, progress: Progress) {
        self.nodes[node].sessions.insert("tor".to_owned(), progress);
    }

    fn commit(&mut self) {
        self.number += 1;
        self.nodes.iter_mut().for_each(|node| node.configuration = self.number);
    }

    /// Lets a new operator work for `time`. Returns the nodes that reset, whose sessions then have this `outcome`.
    fn wave_within(&mut self, time: Duration, outcome: Progress) -> Vec<usize> {
        let (mut stager, start) = (Stager::default(), epoch());
        for now in [start, start + time] {
            self.turns = stager.turns(self.turns.clone(), self.number, (&self.nodes, &self.holdings), now);
        }
        let resets = |it: &Participant| {
            it.is_live && it.sessions["tor"] == Waiting && self.turns.allows(self.number, "tor", &it.node)
        };
        let wave = Vec::from_iter((0..self.nodes.len()).filter(|index| resets(&self.nodes[*index])));
        wave.iter().for_each(|node| self.set(*node, outcome));
        wave
    }

    fn wave(&mut self, outcome: Progress) -> Vec<usize> {
        self.wave_within(SOAK, outcome)
    }
}

#[test]
fn waves_double_and_leave_no_turns_behind() {
    let mut cluster = Cluster::of(100);
    assert_eq!([(); 9].map(|()| cluster.wave(Working).len()), [1, 1, 2, 4, 8, 16, 32, 36, 0]);
    assert!(cluster.turns.nodes.is_empty());
}

#[test]
fn first_node_changes_at_once_and_the_next_after_the_soak() {
    let mut cluster = Cluster::of(2);
    assert_eq!(cluster.wave_within(Duration::ZERO, Working), [0]);
    assert!(cluster.wave_within(SOAK / 2, Working).is_empty());
    assert_eq!(cluster.wave(Working), [1]);
}

#[test]
fn failed_node_stays_the_only_one_through_its_restart_and_further_commits() {
    let mut cluster = Cluster::of(3);
    assert_eq!(cluster.wave(Failing), [0]);
    cluster.nodes[0].is_live = false;
    assert!(cluster.wave(Failing).is_empty());
    cluster.nodes[0].is_live = true;
    cluster.commit();
    assert!(cluster.wave(Failing).is_empty());
    cluster.set(0, Working);
    assert_eq!(cluster.wave(Working), [1]);
}

#[test]
fn commit_in_the_middle_starts_with_one_node_again() {
    let mut cluster = Cluster::of(8);
    assert_eq!([(); 3].map(|()| cluster.wave(Working).len()), [1, 1, 2]);
    cluster.number += 1;
    assert!(cluster.wave(Failing).is_empty(), "the reports are of the old configuration");
    cluster.commit();
    (0..4).for_each(|node| cluster.set(node, Waiting));
    assert_eq!(cluster.wave(Failing).len(), 1);
}

#[test]
fn session_that_was_down_before_and_node_that_dies_in_its_turn_block_nothing() {
    let mut cluster = Cluster::of(3);
    cluster.set(0, Failing);
    assert_eq!(cluster.wave(Waiting), [1]);
    cluster.nodes[1].is_live = false;
    assert_eq!(cluster.wave(Working), [2]);
}

#[test]
fn only_announcer_goes_last_and_no_wave_has_all_announcers_of_an_address() {
    let mut cluster = Cluster::of(6);
    cluster.route(1, &[0, 1, 2, 3, 4, 5]);
    cluster.route(2, &[0]);
    cluster.route(3, &[3, 4]);
    assert_eq!([(); 4].map(|()| cluster.wave(Working)), [vec![1], vec![2], vec![3, 5], vec![0, 4]]);
}
