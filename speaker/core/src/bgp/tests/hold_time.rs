//! The hold time of a peer without timers, in new connections and in handovers from and to release 0.9.0.

use serde_json::{Value, json};

use super::*;

pub(super) const SECOND: Duration = Duration::from_secs(1);

pub(super) fn with_hold_time(seconds: u64) -> PeerConfig {
    PeerConfig { hold_time: Duration::from_secs(seconds), first_hold_time: None, ..config() }
}

pub(super) fn peer(config: PeerConfig, must_wait: bool) -> Peer {
    Peer { config, routes: plain(&[]), stage: Stage { configuration: 2, must_wait } }
}

impl Rig {
    /// Opens the next connection, and returns the hold time in our OPEN.
    pub(super) fn offer(&mut self) -> u16 {
        let [BgpMessage::Open(open)] = &decode(&self.connect(local("192.0.2.10")))[..] else { panic!("not an OPEN") };
        open.hold_time()
    }

    /// Answers as a router with FRR's traditional hold time of 180 s.
    pub(super) fn accept(&mut self) {
        let mut open = open(&[IPV4, AS_64500]);
        open[23] = 180;
        self.write(&[open, keepalive()].concat());
        assert_eq!(self.session.state(), State::Established);
        self.read();
    }

    fn refuse(&mut self) {
        self.write(&message(3, &[2, 6]));
        assert_eq!(self.closed_with(), None);
    }

    fn lose_connection(&mut self) {
        self.session.handle_closed("reset", self.now);
        self.closed_with();
    }

    /// Returns how long the session outlives a silent router.
    pub(super) fn expire(&mut self) -> Duration {
        let start = self.now;
        while matches!(self.session.state(), State::Established | State::Silent) {
            self.wait();
            self.read();
        }
        assert_eq!(self.closed_with(), Some((4, 0)));
        self.now - start
    }

    pub(super) fn snapshot(&self) -> Value {
        serde_json::to_value(self.session.snapshot(self.now).unwrap()).unwrap()
    }

    pub(super) fn resumed(snapshot: &Value, peer: Peer) -> Self {
        let snapshot = serde_json::from_str(&snapshot.to_string()).unwrap();
        let now = epoch() + 1000 * SECOND;
        let mut rig = Self { session: Session::resume(peer, snapshot, 1, now), now };
        rig.read();
        rig
    }
}

pub(super) fn accepted(config: PeerConfig) -> Rig {
    let mut rig = Rig::new(config, plain(&[]));
    rig.offer();
    rig.accept();
    rig
}

/// The session of [`config`] with a router that offers 180 s, in the form of release 0.9.0.
fn snapshot_of_0_9() -> Value {
    json!({
        "fingerprint": crate::hash::fnv1a(SETTINGS.as_bytes()),
        "settings": {
            "name": "router", "local_asn": 64512, "peer_asn": {"Exactly": 64500}, "target": {"Address": "192.0.2.1"},
            "port": 179, "source_address": null, "router_id": null, "hold_time": {"secs": 90, "nanos": 0},
            "keepalive_time": null, "connect_time": null, "bfd": null, "bfd_multihop": null, "bfd_strict": false,
            "graceful_restart": false, "multihop": false, "ttl_security": null, "vrf": null, "dual_stack": false,
            "first_hold_time": {"secs": 9, "nanos": 0},
        },
        "offered_hold_time": 9, "first_offer": "NotRefused",
        "offer": {"router_id": "192.0.2.10", "over": Family::V4, "restarted": true, "capabilities": true},
        "local": local("192.0.2.10"),
        "router": {
            "asn": 64500, "hold_time": 9, "router_id": "192.0.2.1", "families": [Family::V4], "four_byte_asn": true,
            "extended_next_hop": false,
        },
        "sent": [], "inbox": [], "outbox": [],
    })
}

#[test]
fn peer_without_timers_offers_nine_seconds_and_keeps_them_alive() {
    let mut rig = Rig::new(config(), plain(&[]));
    assert_eq!((rig.offer(), rig.session.hold_time()), (9, None));
    rig.accept();
    assert_eq!((rig.session.hold_time(), rig.wait(), rig.read()), (Some(9), 3 * SECOND, keepalive()));
    assert_eq!(rig.expire(), 87 * SECOND);
    assert_eq!(rig.offer(), 9);
}

#[test]
fn refusal_leads_to_ninety_seconds_at_once_whatever_the_connect_time() {
    let mut rig = Rig::new(PeerConfig { connect_time: Some(120 * SECOND), ..config() }, plain(&[]));
    let start = rig.now;
    rig.offer();
    rig.refuse();
    assert_eq!(rig.error(), "the router refused the hold time of 9 s; the next attempt offers 90 s");
    // Routers close new connections for a moment after an error.
    assert_eq!(rig.offer(), 90);
    rig.lose_connection();
    assert_eq!(rig.offer(), 90);
    rig.accept();
    assert!(rig.now - start <= 3 * SECOND, "{:?}", rig.now - start);
    assert_eq!((rig.session.error(), rig.session.hold_time()), (None, Some(90)));
    assert_eq!(rig.expire(), 90 * SECOND);
}

#[test]
fn refusal_outlasts_connections_and_handovers_but_not_the_router() {
    let mut rig = Rig::new(config(), plain(&[]));
    rig.offer();
    rig.refuse();
    rig.offer();
    rig.accept();

    let mut rig = Rig::resumed(&rig.snapshot(), peer(config(), false));
    rig.lose_connection();
    assert_eq!(rig.offer(), 90);

    let other_router = PeerConfig { target: Target::Address([192, 0, 2, 2].into()), ..config() };
    rig.session.handle_peer(peer(other_router, false), rig.now);
    rig.closed_with();
    assert_eq!(rig.offer(), 9);
}

#[test]
fn hold_time_of_the_user_is_never_replaced_and_its_refusal_names_the_fix() {
    let mut rig = Rig::new(with_hold_time(9), plain(&[]));
    for _ in 0..2 {
        assert_eq!(rig.offer(), 9);
        rig.refuse();
        assert!(rig.error().ends_with("9 s; set holdTime to the router's minimum or more"), "{}", rig.error());
    }
}

#[test]
fn router_whose_keepalives_are_too_slow_gets_ninety_seconds_after_two_expiries() {
    let mut rig = accepted(config());
    rig.expire();
    // BIRD turns connections away after an error.
    rig.offer();
    rig.lose_connection();
    assert_eq!(rig.offer(), 9);
    rig.accept();
    rig.expire();
    assert_eq!(rig.offer(), 90);
}

#[test]
fn router_that_dies_repeatedly_keeps_nine_seconds() {
    let mut rig = accepted(config());
    for _ in 0..3 {
        for _ in 0..4 {
            rig.wait();
            rig.read();
            rig.write(&keepalive());
        }
        rig.expire();
        assert_eq!(rig.offer(), 9);
        rig.accept();
    }
}

#[test]
fn router_whose_keepalives_are_too_slow_counts_as_up_from_its_second_silence() {
    let mut rig = accepted(config());
    for state in [State::Silent, State::Established, State::Established] {
        rig.pass(30 * SECOND);
        assert_eq!(rig.session.state(), state);
        rig.write(&keepalive());
    }
    rig.lose_connection();
    assert_eq!(rig.offer(), 90);
}

#[test]
fn session_of_release_0_9_continues_and_outlasts_a_pause() {
    for must_wait in [false, true] {
        let mut rig = Rig::resumed(&snapshot_of_0_9(), peer(config(), must_wait));
        // The next speaker of this release continues it as well.
        for _ in 0..2 {
            rig.session.handle_peer(peer(config(), must_wait), rig.now);
            assert_eq!((rig.session.poll_output(), rig.session.awaits_turn()), (None, false));
            rig = Rig::resumed(&rig.snapshot(), peer(config(), must_wait));
        }
        assert_eq!((rig.session.hold_time(), rig.expire()), (Some(9), 90 * SECOND));
        assert_eq!(rig.offer(), 9);
    }
}

#[test]
fn upgrade_together_with_a_hold_time_of_nine_seconds_resets_nothing() {
    let mut rig = Rig::resumed(&snapshot_of_0_9(), peer(with_hold_time(9), false));
    assert_eq!((rig.session.poll_output(), rig.session.hold_time()), (None, Some(9)));
}

/// Release 0.9.0 ignores a field that it does not know.
#[test]
fn rollback_to_release_0_9_gets_its_own_form_and_one_more_field() {
    let mut snapshot = accepted(config()).snapshot();
    assert!(snapshot.as_object_mut().unwrap().remove("silent_for").is_some());
    assert_eq!(snapshot, snapshot_of_0_9());
}

#[test]
fn new_timers_reset_only_a_connection_whose_offer_they_exclude() {
    for (old, new, resets) in [
        (config(), with_hold_time(9), false),
        (config(), with_hold_time(90), true),
        (with_hold_time(9), config(), false),
        (with_hold_time(90), config(), false),
        (with_hold_time(30), config(), true),
    ] {
        let mut rig = accepted(old.clone());
        let inherited = Rig::resumed(&rig.snapshot(), peer(new.clone(), true));
        rig.session.handle_peer(peer(new.clone(), true), rig.now);
        assert_eq!([rig.session.awaits_turn(), inherited.session.awaits_turn()], [resets; 2], "{old:?} to {new:?}");
        assert!(!resets || old.resetting_changes(&new) == ["holdTime"], "plan misses {old:?} to {new:?}");
    }
}
