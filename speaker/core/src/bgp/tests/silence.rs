//! A router that pauses, loses its power or restarts.

use super::hold_time::{SECOND, accepted, peer, with_hold_time};
use super::*;

impl Rig {
    /// Lets time pass while the router's TCP takes everything, and returns what it got.
    pub(super) fn pass(&mut self, time: Duration) -> Vec<u8> {
        let (end, mut sent) = (self.now + time, Vec::new());
        while self.session.poll_timeout().is_some_and(|due| due <= end) {
            self.wait();
            sent.extend(self.read());
        }
        self.now = end;
        sent
    }

    fn exchange_keepalives(&mut self) {
        for _ in 0..2 {
            self.write(&keepalive());
            self.pass(3 * SECOND);
        }
        self.write(&keepalive());
    }
}

#[test]
fn paused_router_counts_as_down_after_nine_seconds_and_keeps_its_connection() {
    let mut rig = Rig::established(config(), plain(&["198.51.100.1/32"]));
    let status = |it: &Session| (it.state(), it.hold_time(), it.prefixes_sent(), it.sends(Family::V4));
    for _ in 0..3 {
        rig.pass(8 * SECOND);
        assert_eq!((status(&rig.session), rig.session.error()), ((State::Established, Some(9), 1, true), None));
        rig.pass(SECOND);
        assert_eq!(status(&rig.session), (State::Silent, None, 0, false));
        assert!(rig.error().starts_with("no message from the router for the hold time of 9 s"), "{}", rig.error());

        assert_eq!(rig.pass(78 * SECOND), keepalive().repeat(26));
        rig.exchange_keepalives();
        assert_eq!((rig.session.state(), rig.session.poll_output()), (State::Established, None));
    }
    assert_eq!((rig.expire(), rig.offer()), (90 * SECOND, 9));
}

#[test]
fn paused_router_gets_the_routes_that_change_and_may_read_them_late() {
    let mut rig = accepted(config());
    rig.set_routes(plain(&["198.51.100.1/32"]));
    assert_eq!((rig.wait(), rig.session.poll_timeout()), (9 * SECOND, Some(rig.now + 81 * SECOND)));
    rig.set_routes(plain(&["198.51.100.2/32"]));

    rig.now += 60 * SECOND;
    rig.write(&keepalive());
    rig.session.handle_timeout(rig.now);
    assert_eq!(
        changes(&rig.read()),
        (prefixes(&["198.51.100.1/32", "198.51.100.2/32"]), prefixes(&["198.51.100.1/32"]))
    );
}

#[test]
fn successor_continues_the_silence_where_its_predecessor_was() {
    for (seconds, state) in [(5, State::Established), (9, State::Silent), (80, State::Silent)] {
        let mut old = accepted(config());
        old.pass(seconds * SECOND);
        let mut new = Rig::resumed(&old.snapshot(), peer(config(), false));
        assert_eq!((new.session.state(), new.session.error()), (state, old.session.error()));

        new.pass(4 * SECOND);
        assert_eq!((new.session.state(), new.expire()), (State::Silent, (86 - seconds) * SECOND));
    }
}

#[test]
fn peer_with_timers_is_never_silent_and_gets_a_whole_hold_time_after_a_handover() {
    let mut old = accepted(with_hold_time(9));
    old.pass(8 * SECOND);
    old.session.handle_unacknowledged(8 * SECOND, old.now);
    assert_eq!(Rig::resumed(&old.snapshot(), peer(with_hold_time(9), false)).expire(), 9 * SECOND);
    assert_eq!(old.expire(), SECOND);
}

#[test]
fn silent_session_waits_for_its_turn_and_keeps_bfd() {
    let with_bfd = PeerConfig { bfd: Some(Default::default()), ..config() };
    let mut rig = accepted(with_bfd.clone());
    rig.pass(10 * SECOND);
    rig.session.handle_peer(peer(PeerConfig { port: 1179, ..with_bfd }, true), rig.now);
    assert_eq!((rig.session.state(), rig.session.poll_output()), (State::Silent, None));
    assert!(rig.session.awaits_turn() && rig.session.needs_bfd(true));
}

/// The router's TCP never answers again, as after a reboot with TCP MD5.
#[test]
fn router_without_power_is_left_at_the_hold_time_or_within_nine_seconds_of_a_pause() {
    for milliseconds in (0..60_000).step_by(250) {
        let mut rig = accepted(config());
        let last_message = rig.now;
        rig.pass(Duration::from_millis(milliseconds));
        let last_acknowledgment = rig.now;
        while rig.session.state() != State::Idle {
            rig.wait();
            rig.session.handle_unacknowledged(rig.now - last_acknowledgment, rig.now);
            rig.read();
        }

        let since = if milliseconds <= 3000 { last_message } else { last_acknowledgment };
        assert!(rig.now - since <= 9 * SECOND, "{milliseconds} ms: {:?}", rig.now - since);
        assert_eq!((rig.session.poll_output(), rig.session.counters().notifications_sent), (Some(Output::Abort), 0));
        assert!(rig.attempt() <= SECOND);
    }
}

proptest! {
    /// An attempt without an answer takes 10 s, and sends its last SYN after 7 s. FRR closes connections at its start.
    #[test]
    fn router_has_its_routes_within_fifteen_seconds_of_its_return(
        away in 0..600_000_u64,
        starting in 0..5000_u64,
        answers_tcp: bool,
    ) {
        let mut rig = accepted(config());
        let back = rig.now + Duration::from_millis(away);
        rig.session.handle_closed("reset", rig.now);
        loop {
            rig.closed_with();
            rig.attempt();
            let syn = [0, 1, 3, 7].map(|delay| rig.now + delay * SECOND).into_iter().find(|syn| *syn >= back);
            if answers_tcp && rig.now < back {
                rig.session.handle_connect_failed(ConnectFailure::Refused, rig.now);
            } else if let Some(syn) = syn {
                rig.now = syn;
                if syn >= back + Duration::from_millis(starting) {
                    break;
                }
                rig.session.handle_connected(local("192.0.2.10"), NODE_ID, rig.now);
                rig.session.handle_closed("the router closed it", rig.now);
            } else {
                rig.now += 10 * SECOND;
                rig.session.handle_connect_failed(ConnectFailure::TimedOut { on_link: true }, rig.now);
            }
        }
        prop_assert!(rig.now - back <= 14 * SECOND, "{:?}", rig.now - back);
    }
}

#[test]
fn router_that_drops_every_session_is_retried_ever_more_slowly() {
    let mut rig = Rig::new(config(), plain(&[]));
    rig.attempt();
    for limit in [1, 2, 4, 8, 16, 30, 30].map(Duration::from_secs) {
        rig.session.handle_connected(local("192.0.2.10"), NODE_ID, rig.now);
        rig.accept();
        rig.write(&message(3, &[6, 1]));
        rig.closed_with();
        assert!((limit * 3 / 4..=limit).contains(&rig.attempt()));
    }
}
