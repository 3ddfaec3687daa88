use super::Progress::{Failing, Waiting, Working};
use super::*;
use crate::testing::epoch;

/// Nodes that are named by their index, and all wait for their turn with the peer `tor`.
struct Cluster {
    nodes: Vec<Participant>,
    holdings: Holdings,
    turns: Turns,
    active: Configuration,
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
        Self {
            nodes: (0..size).map(node).collect(),
            holdings: Holdings::default(),
            turns: Turns::default(),
            active: Configuration { number: 2, ..Configuration::default() },
        }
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
        self.nodes[node].sessions.values_mut().for_each(|session| *session = progress);
    }

    /// Gives each run of `size` nodes a peer of its own.
    fn split(&mut self, size: usize) {
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.sessions = node.sessions.values().map(|it| (format!("rack{}", index / size), *it)).collect();
        }
    }

    fn kill(&mut self, node: usize) {
        (self.nodes[node].is_live, self.nodes[node].is_counted) = (false, false);
    }

    fn commit(&mut self) {
        self.active.number += 1;
        self.nodes.iter_mut().for_each(|node| node.configuration = self.active.number);
    }

    /// Lets a new operator work for `time`. Returns the nodes that reset, whose sessions then have this `outcome`.
    fn wave_within(&mut self, time: Duration, outcome: Progress) -> Vec<usize> {
        let (mut stager, start) = (Stager::default(), epoch());
        for now in [start, start + time] {
            self.turns = stager.turns(self.turns.clone(), &self.active, (&self.nodes, &self.holdings), now);
        }
        let resets = |it: &Participant| {
            it.is_live && it.peers(Waiting).any(|peer| self.turns.allows(self.active.number, peer, &it.node))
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
    cluster.active.number += 1;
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

#[test]
fn peers_of_single_nodes_share_one_sequence_of_waves() {
    let mut cluster = Cluster::of(8);
    cluster.split(1);
    assert_eq!([(); 2].map(|()| cluster.wave(Failing).len()), [1, 0]);
    cluster.set(0, Working);
    assert_eq!([(); 4].map(|()| cluster.wave(Working).len()), [1, 2, 4, 0]);
}

#[test]
fn each_rack_starts_with_one_node_and_an_address_in_two_racks_keeps_a_route() {
    let mut cluster = Cluster::of(6);
    cluster.split(2);
    cluster.route(1, &[0, 1, 2, 3, 4, 5]);
    cluster.route(2, &[2, 4]);
    assert_eq!([(); 4].map(|()| cluster.wave(Working)), [vec![0], vec![1], vec![2, 5], vec![3, 4]]);
}

#[test]
fn rename_during_a_stopped_rollout_costs_no_further_node() {
    let mut cluster = Cluster::of(3);
    assert_eq!(cluster.wave(Failing), [0]);
    cluster.split(1);
    cluster.commit();
    assert!(cluster.wave(Failing).is_empty());
}

#[test]
fn node_that_dies_during_its_reset_blocks_only_a_sole_survivor() {
    for (size, expected) in [(3, [vec![1], vec![2]]), (2, [vec![], vec![]])] {
        let mut cluster = Cluster::of(size);
        assert_eq!(cluster.wave(Failing), [0]);
        cluster.kill(0);
        assert_eq!([(); 2].map(|()| cluster.wave(Working)), expected);
    }
}

#[test]
fn last_undrained_node_does_not_try_the_settings_of_a_dead_one() {
    let mut cluster = Cluster::of(3);
    cluster.nodes[2].is_counted = false;
    assert_eq!(cluster.wave(Failing), [0]);
    cluster.kill(0);
    assert!(cluster.wave(Working).is_empty());

    cluster.nodes[2].is_counted = true;
    assert_eq!(cluster.wave(Working), [1]);
}

#[test]
fn router_whose_nodes_each_have_a_peer_starts_with_one_node() {
    let mut cluster = Cluster::of(4);
    cluster.split(1);
    for node in 0..4 {
        let spec = serde_json::json!({"myASN": 1, "peerASN": 2, "peerAddress": format!("192.0.2.{}", 1 + node / 2)});
        let peer = serde_json::json!({"name": format!("rack{node}"), "origin": "Stack", "spec": spec});
        cluster.active.content.bgp_peers.push(serde_json::from_value(peer).unwrap());
    }
    assert_eq!([(); 4].map(|()| cluster.wave(Working)), [[0], [1], [2], [3]]);
}
