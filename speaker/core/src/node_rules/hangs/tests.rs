//! Runs the rounds of node 1 on a model of its conntrack table. Node N has pod N.

use std::sync::Arc;

use super::Progress::{Acknowledged, Sending, Stalled, Unanswered};
use super::*;
use crate::nodes::failures::Failure;
use crate::testing::epoch;
use crate::view::{OwnPods, PodSlice};

struct World {
    hangs: Hangs,
    view: View,
    failed: FailedNodes,
    is_recovering: bool,
    conntrack: Vec<(Connection, Progress)>,
    silent: BTreeSet<SocketAddr>,
    rounds: u32,
    now: Instant,
}

fn pod(node: u8) -> SocketAddr {
    ([10, 0, node, 1], 8080).into()
}

impl World {
    /// Each of these pods is ready, and has one connection of each [`Progress`].
    fn new(pods: &[u8]) -> Self {
        let mut conntrack = Vec::new();
        for &node in pods {
            for (port, progress) in (40_000..).zip([Acknowledged, Sending, Stalled]) {
                let client = ([203, 0, 113, node], port).into();
                conntrack
                    .push((Connection { client, service: ([198, 51, 100, 10], 80).into(), pod: pod(node) }, progress));
            }
        }
        let mut world = Self {
            hangs: Hangs::default(),
            view: View { node: "1".into(), ..View::default() },
            failed: FailedNodes::new(),
            is_recovering: false,
            conntrack,
            silent: BTreeSet::new(),
            rounds: 0,
            now: epoch(),
        };
        world.list(pods, &[]);
        world
    }

    fn list(&mut self, ready: &[u8], unready: &[u8]) -> &mut Self {
        let endpoints =
            |nodes: &[u8]| nodes.iter().map(|node| (pod(*node).ip(), Some(node.to_string().into()))).collect();
        let slice = PodSlice { pods: endpoints(ready), unready: endpoints(unready), ..PodSlice::default() };
        let mut service = crate::node_rules::tests::World::new().service;
        service.backends.slices = [Arc::new(slice)].into();
        self.view.services = [service].into_iter().collect();
        self
    }

    /// Node 3 has this failure, and its pod is silent.
    fn fail(&mut self, failure: Failure) -> &mut Self {
        self.failed.insert("3".into(), failure);
        self.silent.insert(pod(3));
        self
    }

    fn recover(&mut self) -> &mut Self {
        self.fail(Failure::Returning).silent.clear();
        self
    }

    /// The connections that end within this time.
    fn run(&mut self, seconds: u64) -> Vec<Progress> {
        let end = self.now + Duration::from_secs(seconds);
        let mut ended = Vec::new();
        while self.now < end {
            self.hangs.handle_view(&self.view, &self.failed, self.is_recovering, self.now);
            let Some(suspects) = self.hangs.poll_round() else {
                self.now = self.hangs.poll_timeout().map_or(end, |timeout| timeout.min(end));
                continue;
            };
            let listed = Vec::from_iter(self.conntrack.iter().copied().filter(|(open, _)| suspects.contains(open)));
            let hung = self.hangs.hung(&listed);
            ended.extend(self.conntrack.extract_if(.., |(open, _)| hung.contains(open)).map(|(_, progress)| progress));
            self.hangs.handle_round(&listed, &self.silent);
            self.rounds += 1;
            self.now += ROUND;
        }
        ended
    }
}

const ALL: [Progress; 3] = [Acknowledged, Sending, Stalled];
const WEEK: u64 = 7 * 24 * 3_600;

#[test]
fn outages_of_ten_seconds_end_nothing_even_if_the_pod_is_marked() {
    let mut world = World::new(&[2, 3]);
    for pause in [1, 5, 600] {
        assert_eq!(world.fail(Failure::Dead).list(&[2], &[3]).run(10), []);
        assert_eq!(world.recover().run(pause), []);
    }
}

#[test]
fn longer_outage_ends_the_connections_that_have_another_pod_to_go_to() {
    let mut world = World::new(&[2, 3]);
    assert_eq!(world.fail(Failure::Dead).run(13), ALL);
    assert!(world.conntrack.iter().all(|(open, _)| open.pod == pod(2)));
}

#[test]
fn connections_to_the_last_pod_end_only_when_it_is_given_up_or_gets_a_substitute() {
    for (ready, unready) in [(&[][..], &[3][..]), (&[], &[]), (&[2, 3], &[])] {
        let mut world = World::new(&[3]);
        assert_eq!(
            (world.fail(Failure::Dead).run(WEEK), world.rounds),
            (vec![], 1),
            "one round looks for unlisted pods"
        );
        assert_eq!(world.list(ready, unready).run(3), ALL);
    }
}

#[test]
fn boot_ends_the_connections_to_the_last_pod_once_that_is_unlisted() {
    let mut world = World::new(&[3]);
    assert_eq!(world.fail(Failure::Dead).run(5), []);
    assert_eq!(world.fail(Failure::Returning).run(100), []);
    assert_eq!(world.list(&[], &[]).run(3), ALL);
}

#[test]
fn overloaded_pod_on_a_healthy_node_keeps_its_connections_while_another_node_is_off() {
    let mut world = World::new(&[1, 2]);
    world.fail(Failure::Dead).silent.insert(pod(2));
    assert_eq!(world.list(&[1, 3], &[2]).run(600), []);
}

#[test]
fn pod_that_has_answered_after_its_outage_is_no_suspect_any_more() {
    let mut world = World::new(&[2, 3]);
    world.fail(Failure::Dead).run(4);
    world.recover().run(10);
    assert_eq!(world.fail(Failure::Returning).list(&[2], &[3]).run(60), []);
}

#[test]
fn pod_without_connections_is_forgotten_when_its_node_returns() {
    let mut world = World::new(&[2, 3]);
    world.conntrack.clear();
    world.fail(Failure::Dead).run(60);
    assert!(world.hangs.affected_pods().values().any(|pods| pods.contains_key(&pod(3).ip())));

    world.recover().run(1);
    assert!(world.hangs.affected_pods().values().all(BTreeMap::is_empty));
}

#[test]
fn pod_must_ignore_four_syns_in_a_row() {
    let mut world = World::new(&[2, 3]);
    assert_eq!(world.fail(Failure::Dead).run(11), []);
    world.silent.clear();
    assert_eq!(world.run(60), []);
    assert_eq!(world.fail(Failure::Dead).run(2), []);
    assert_eq!(world.run(1), ALL);
}

#[test]
fn take_out_ends_only_stalled_connections() {
    assert_eq!(World::new(&[2, 3]).fail(Failure::TakenOut).run(60), [Stalled]);

    let mut taken_out = World::new(&[2]);
    Arc::make_mut(&mut taken_out.view.taken_out).insert("1".into(), OwnPods::Failing);
    assert_eq!(taken_out.run(60), [Stalled]);
}

#[test]
fn return_from_a_take_out_ends_the_connections_to_pods_that_have_exited() {
    let mut world = World::new(&[1, 2, 3, 4]);
    world.conntrack.retain(|(_, progress)| *progress == Acknowledged);
    // Pod 2 is overloaded, pod 3 has exited, and pod 4 has only lost its label.
    world.list(&[1, 2], &[]).silent.extend([pod(2), pod(3)]);
    Arc::make_mut(&mut world.view.taken_out).insert("1".into(), OwnPods::Failing);
    assert_eq!(world.run(20), []);

    Arc::make_mut(&mut world.view.taken_out).clear();
    assert_eq!(world.run(3), [Acknowledged]);
    assert_eq!(Vec::from_iter(world.conntrack.iter().map(|(open, _)| open.pod)), [1, 2, 4].map(pod));

    world.run(1);
    world.rounds = 0;
    world.run(WEEK);
    assert_eq!(world.rounds, 0);
}

#[test]
fn pod_that_left_before_its_node_was_taken_out_loses_its_connections() {
    let mut world = World::new(&[2, 3]);
    assert_eq!(world.list(&[2], &[]).fail(Failure::TakenOut).run(10), []);
    assert_eq!(world.run(3), ALL);
}

#[test]
fn pod_that_exited_while_this_node_was_cut_off_loses_its_connections_after_the_hold_down() {
    let mut world = World::new(&[1, 2]);
    world.list(&[2], &[]).silent.insert(pod(1));
    assert_eq!((world.run(60), world.rounds), (vec![], 0), "a pod's exit alone causes no round");

    world.is_recovering = true;
    assert_eq!(world.run(10), []);
    world.is_recovering = false;
    assert_eq!(world.run(3), ALL);
}

#[test]
fn entries_of_stray_segments_to_earlier_pods_end_at_once_after_a_boot() {
    let mut world = World::new(&[1, 2]);
    world.conntrack.iter_mut().for_each(|(_, progress)| *progress = Unanswered);
    world.is_recovering = true;
    assert_eq!(world.list(&[2], &[]).run(10), []);

    world.is_recovering = false;
    assert_eq!(world.run(1), [Unanswered; 3]);
    assert!(world.conntrack.iter().all(|(open, _)| open.pod == pod(2)));
}

#[test]
fn entry_of_a_stray_segment_that_comes_back_causes_no_further_round() {
    let mut world = World::new(&[2, 3]);
    world.conntrack.iter_mut().for_each(|(_, progress)| *progress = Unanswered);
    assert_eq!((world.fail(Failure::Dead).run(WEEK), world.rounds), (vec![], 1));
}

#[test]
fn speaker_that_knows_no_pods_yet_ends_nothing() {
    let mut world = World::new(&[3]);
    world.is_recovering = true;
    assert_eq!(world.list(&[], &[]).fail(Failure::Dead).run(60), []);
}

#[test]
fn node_that_stays_off_causes_no_round_once_its_connections_have_ended() {
    let mut world = World::new(&[2, 3]);
    world.fail(Failure::Dead).run(15);
    world.rounds = 0;
    for ready in [&[2][..], &[1, 2], &[1]] {
        world.list(ready, &[3]).run(WEEK);
    }
    assert_eq!((world.rounds, world.hangs.poll_timeout()), (0, None));
}
