//! In which order timers are due.

use std::time::Duration;

use super::*;
use crate::testing::epoch;
use foca::Timer;

#[test]
fn timers_fire_in_order_with_the_second_stage_before_the_next_probe() {
    let now = epoch();
    let mut timers = Timers::default();
    timers.set(Purpose::Probe, now + Duration::from_secs(1), Timer::ProbeRandomMember(0));
    timers.set(Purpose::Gossip, now, Timer::PeriodicGossip(0));
    timers.set(Purpose::IndirectProbe, now + Duration::from_secs(1), Timer::PeriodicAnnounce(0));
    assert_eq!(timers.next(true), Some(now));
    assert_eq!(timers.next(false), Some(now + Duration::from_secs(1)), "no wake-up without a backlog");
    let later = now + Duration::from_secs(5);
    let taken: Vec<_> = std::iter::from_fn(|| timers.take_due(later)).collect();
    assert_eq!(taken, [Timer::PeriodicGossip(0), Timer::PeriodicAnnounce(0), Timer::ProbeRandomMember(0)]);
}

#[test]
fn last_timer_of_a_kind_wins_and_none_fires_early() {
    let now = epoch();
    let mut timers = Timers::default();
    timers.set(Purpose::Probe, now, Timer::ProbeRandomMember(0));
    timers.set(Purpose::Probe, now + Duration::from_secs(1), Timer::ProbeRandomMember(1));
    assert_eq!(timers.take_due(now), None);
    assert_eq!(timers.take_due(now + Duration::from_secs(1)), Some(Timer::ProbeRandomMember(1)));
    assert_eq!(timers.next(true), None);
}
