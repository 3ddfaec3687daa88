//! The table of node 1, in which node 3 comes and goes.

use std::time::Duration;

use super::Failure::{Dead, Hung, Returning};
use super::KubeletAnswer::{Kernel, Process, Refused};
use super::*;
use crate::membership::{MembershipSnapshot, RemoteMember, message::Incarnation};
use crate::testing::epoch;
use crate::view::{Boot, Liveness, MemberRecord, Node, NodeFault, Objects};

const SILENCE: KubeletAnswer = KubeletAnswer::None;
const ROUND_TRIP: Duration = Duration::from_millis(1);

pub(crate) struct Observer {
    lives: Lives,
    pub(crate) view: View,
    pub(crate) now: Instant,
    kubelet: KubeletAnswer,
    has_carrier: bool,
    /// The checks whose answers are under way, each with the time of its arrival.
    pending: Vec<(Instant, KubeletCheck, KubeletAnswer)>,
}

impl Observer {
    pub(crate) fn new(kubelet: KubeletAnswer) -> Self {
        let node = Node { kubelet_port: Some(11_250), ..Node::default() };
        let record = MemberRecord { boot: Some(Boot(1)), ..MemberRecord::default() };
        let view = View {
            objects: Objects { node: "1".into(), nodes: [("3".into(), node)].into(), ..Objects::default() },
            members: [("3".into(), Member::alive(record))].into(),
            ..View::default()
        };
        let mut observer =
            Self { lives: Lives::default(), view, now: epoch(), kubelet, has_carrier: true, pending: Vec::new() };
        observer.wait(5_000);
        observer
    }

    pub(crate) fn set(&mut self, liveness: Liveness, kubelet: KubeletAnswer) -> &mut Self {
        self.view.members.get_mut("3").unwrap().liveness = liveness;
        self.kubelet = kubelet;
        self
    }

    pub(crate) fn record(&mut self) -> &mut MemberRecord {
        Arc::make_mut(self.view.members.get_mut("3").unwrap().record.as_mut().unwrap())
    }

    /// Runs for this many milliseconds, and returns the failure of node 3.
    pub(crate) fn wait(&mut self, milliseconds: u64) -> Option<Failure> {
        let address = Some([192, 0, 2, 3].into());
        let pods = [SpeakerEndpoint { node: "3".into(), address, pod: None, ready: true, leaving: false }];
        let end = self.now + Duration::from_millis(milliseconds);
        loop {
            for (_, check, answer) in self.pending.extract_if(.., |(at, ..)| *at <= self.now) {
                self.lives.handle_check(&check, answer, self.now);
            }
            self.lives.handle_view(&self.view, &pods, self.has_carrier, self.now);
            for check in self.lives.poll_checks(self.now) {
                assert_eq!(check.address.to_string(), "192.0.2.3:11250");
                let answer = if self.kubelet == Process && !check.asks_process { Kernel } else { self.kubelet };
                let times_out = answer == SILENCE || (answer == Kernel && check.asks_process);
                self.pending.push((self.now + if times_out { check.timeout } else { ROUND_TRIP }, check, answer));
            }
            if self.now == end {
                return self.outages().failed.get("3").copied();
            }

            let next = self.pending.iter().map(|(at, ..)| *at).chain(self.lives.poll_timeout()).fold(end, Instant::min);
            assert!(self.now < next, "it would spin");
            self.now = next;
        }
    }

    pub(crate) fn outages(&self) -> Outages {
        self.lives.outages()
    }

    fn is_awaited(&self) -> bool {
        self.lives.awaited().contains("3")
    }

    /// Node 3 has lost its power or its cable a minute ago.
    fn after_death() -> Self {
        let mut observer = Self::new(Process);
        assert_eq!(observer.set(Liveness::Dead, SILENCE).wait(60_000), Some(Dead));
        observer
    }
}

#[test]
fn node_has_failed_only_if_both_its_speaker_and_its_kubelet_are_silent() {
    for liveness in [Liveness::ALIVE, Liveness::Unreachable] {
        assert_eq!(Observer::new(Process).set(liveness, SILENCE).wait(100_000), None);
    }
    for down in [Liveness::Dead, Liveness::Lost] {
        let mut observer = Observer::new(Process);
        assert_eq!((observer.set(down.clone(), Process).wait(5_000), observer.is_awaited()), (None, false));
        assert_eq!(observer.set(down, SILENCE).wait(2_000), Some(Dead));
    }
}

#[test]
fn death_is_known_after_the_first_check_and_a_late_answer_ends_that_alarm() {
    let mut observer = Observer::new(Process);
    assert_eq!((observer.set(Liveness::Dead, SILENCE).wait(19), observer.is_awaited()), (None, true));
    assert_eq!([1, 1].map(|time| observer.set(Liveness::Dead, Process).wait(time)), [Some(Dead), None]);
    assert!(!observer.is_awaited());
}

#[test]
fn death_is_reported_only_after_a_slow_kubelet_could_have_responded() {
    let mut observer = Observer::new(Process);
    observer.set(Liveness::Dead, SILENCE);
    let reports = [219, 1].map(|time| (observer.wait(time), observer.outages().reported.get("3").copied()));
    assert_eq!(reports, [(Some(Dead), None), (Some(Dead), Some(Dead))]);
}

#[test]
fn node_is_hung_from_the_second_check_that_only_its_kernel_answers() {
    let mut observer = Observer::new(Process);
    assert_eq!([1_000, 100].map(|time| observer.set(Liveness::Dead, Kernel).wait(time)), [None, Some(Hung)]);
    assert_eq!(observer.set(Liveness::Dead, Process).wait(2_000), None);
}

#[test]
fn failure_outlasts_a_moment_in_which_the_speaker_only_seems_to_be_back() {
    for (kubelet, failure) in [(Kernel, Hung), (SILENCE, Dead)] {
        let mut observer = Observer::new(Process);
        observer.set(Liveness::Lost, kubelet).wait(5_000);
        for liveness in [Liveness::ALIVE, Liveness::Dead, Liveness::Dead, Liveness::Dead] {
            assert_eq!(observer.set(liveness, kubelet).wait(500), Some(failure));
        }
    }
}

#[test]
fn node_that_returns_with_the_same_boot_has_its_pods_at_once_even_without_a_kubelet() {
    for kubelet in [Process, Refused] {
        assert_eq!(Observer::after_death().set(Liveness::ALIVE, kubelet).wait(1), None);
    }
}

#[test]
fn booted_node_is_avoided_from_its_death_until_ten_seconds_after_its_pods_are_listed() {
    let mut observer = Observer::after_death();
    assert_eq!(observer.set(Liveness::Dead, Process).wait(100_000), Some(Returning));

    observer.record().boot = Some(Boot(2));
    observer.record().fault = Some(NodeFault::Booting);
    assert_eq!(observer.set(Liveness::ALIVE, Process).wait(99_000), Some(Returning));
    observer.record().fault = None;
    assert_eq!([9_999, 1].map(|time| observer.wait(time)), [Some(Returning), None]);
}

#[test]
fn boot_counts_also_for_a_speaker_that_has_missed_the_death() {
    let signs: [fn(&mut MemberRecord); 2] =
        [|record| record.boot = Some(Boot(2)), |record| record.fault = Some(NodeFault::Booting)];
    for show_boot in signs {
        let mut observer = Observer::new(Process);
        show_boot(observer.record());
        assert_eq!((observer.wait(1), observer.outages().lost["3"].cause), (Some(Returning), PodLoss::Booted));
    }
}

#[test]
fn return_of_a_speaker_without_a_boot_in_its_record_counts_as_a_boot() {
    let mut observer = Observer::after_death();
    observer.record().boot = None;
    assert_eq!([9_999, 1].map(|time| observer.set(Liveness::ALIVE, Process).wait(time)), [Some(Returning), None]);
}

#[test]
fn booted_node_stays_avoided_while_the_view_may_be_outdated() {
    let mut observer = Observer::new(Process);
    observer.record().boot = Some(Boot(2));
    observer.view.may_be_outdated = true;
    assert_eq!(observer.wait(600_000), Some(Returning));
    observer.view.may_be_outdated = false;
    assert_eq!(observer.wait(0), None);
}

#[test]
fn crash_of_a_speaker_causes_no_wait_and_no_failure_if_a_firewall_hides_its_kubelet() {
    let mut closed_later = Observer::new(Process);
    closed_later.set(Liveness::ALIVE, SILENCE).wait(35_000);

    for mut observer in [Observer::new(SILENCE), Observer::new(Refused), closed_later] {
        assert!(observer.outages().reaches_no_kubelet);
        observer.set(Liveness::Dead, observer.kubelet);
        assert_eq!((observer.wait(0), observer.is_awaited(), observer.wait(60_000)), (None, false, None));
    }
}

#[test]
fn kubelet_that_has_stopped_before_its_node_does_not_count_as_hidden() {
    let mut observer = Observer::new(Process);
    observer.set(Liveness::ALIVE, Refused).wait(100_000);
    assert_eq!(observer.set(Liveness::Dead, SILENCE).wait(20), Some(Dead));
}

#[test]
fn time_without_a_carrier_counts_toward_no_wait() {
    let mut observer = Observer::new(Process);
    observer.has_carrier = false;
    observer.set(Liveness::Lost, SILENCE).wait(600_000);

    observer.has_carrier = true;
    let states = [9_999, 1, 4_999, 1].map(|time| {
        observer.wait(time);
        (observer.outages().lost.contains_key("3"), observer.is_awaited())
    });
    assert_eq!(states, [(false, true), (true, true), (true, true), (true, false)]);
}

#[test]
fn successor_continues_the_waits_of_its_predecessor() {
    let mut observer = Observer::new(Process);
    observer.set(Liveness::Dead, SILENCE).wait(6_000);
    let saved = serde_json::to_string(&observer.lives.save(observer.now)).unwrap();
    let outages = observer.outages();

    observer.lives = Lives::default();
    observer.pending.clear();
    observer.lives.restore(serde_json::from_str(&saved).unwrap(), observer.now);
    observer.wait(0);
    assert_eq!(observer.outages(), outages);
    assert_eq!([4_000, 100].map(|time| (observer.wait(time), observer.outages().lost.len()).1), [0, 1]);
    assert_eq!([4_800, 100].map(|time| (observer.wait(time), observer.is_awaited()).1), [true, false]);
}

#[test]
fn inherited_death_holds_until_membership_reaches_the_member_or_its_pod_is_not_ready() {
    let knowing = |liveness| {
        let remote = RemoteMember { liveness, incarnation: Incarnation(1), facts: Arc::default(), holding: None };
        let snapshot = MembershipSnapshot { members: [("3".into(), remote)].into(), ..MembershipSnapshot::default() };
        MembershipState::Running(Arc::new(snapshot))
    };
    let unheard = knowing(Liveness::Unreachable);

    for (membership, by_pod) in [(knowing(Liveness::ALIVE), Liveness::ALIVE), (unheard.clone(), Liveness::Dead)] {
        let (dead, mut lives) = (Observer::after_death(), Lives::default());
        lives.restore(dead.lives.save(dead.now), dead.now);
        let mut corrected = |membership: &MembershipState, liveness| {
            let mut members = [("3".into(), Member { liveness, ..Member::alive(MemberRecord::default()) })].into();
            lives.correct_members(&mut members, membership);
            members["3"].liveness.clone()
        };
        assert_eq!(corrected(&MembershipState::Starting, Liveness::ALIVE), Liveness::Dead);
        assert_eq!(corrected(&unheard, Liveness::ALIVE), Liveness::Dead);
        corrected(&membership, by_pod);
        assert_eq!(corrected(&unheard, Liveness::ALIVE), Liveness::ALIVE);
    }
}
