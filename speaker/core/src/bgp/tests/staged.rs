//! Settings that wait for the node's turn.

use super::*;

fn peer(config: PeerConfig, must_wait: bool) -> Peer {
    Peer { config, routes: plain(&["10.0.0.1/32"]), stage: Stage { configuration: 2, must_wait } }
}

fn old() -> PeerConfig {
    with_password("old", 1)
}

fn edits() -> [PeerConfig; 2] {
    [PeerConfig { local_asn: 64999, ..old() }, with_password("new", 2)]
}

fn waiting_for(new: &PeerConfig) -> Rig {
    let mut rig = Rig::established(old(), plain(&[]));
    rig.session.handle_peer(peer(new.clone(), true), rig.now);
    assert!(rig.session.awaits_turn() && rig.session.poll_output().is_none());
    rig
}

#[test]
fn established_session_sends_new_routes_with_its_old_settings_until_its_turn() {
    for new in edits() {
        let mut rig = waiting_for(&new);
        assert_eq!((changes(&rig.read()).0, rig.session.config()), (prefixes(&["10.0.0.1/32"]), &old()));
        rig.session.handle_peer(peer(new.clone(), false), rig.now);
        assert_eq!((rig.closed_with(), rig.session.config()), (Some((6, 6)), &new));
    }
}

#[test]
fn session_that_is_down_uses_the_newest_settings() {
    let [first, second] = edits();
    let mut rig = waiting_for(&first);
    rig.session.handle_closed("reset", rig.now);
    assert_eq!((rig.session.config(), rig.session.awaits_turn()), (&first, false));
    rig.session.handle_peer(peer(second.clone(), true), rig.now);
    assert_eq!(rig.session.config(), &second);
}

#[test]
fn waiting_session_survives_handovers_and_a_revert() {
    for new in edits() {
        let mut rig = waiting_for(&new);
        for _ in 0..2 {
            let snapshot = serde_json::to_string(&rig.session.snapshot(rig.now)).unwrap();
            rig.session =
                Session::resume(peer(new.clone(), true), serde_json::from_str(&snapshot).unwrap(), 2, rig.now);
            assert!(rig.session.awaits_turn());
            assert!(contains(&rig.read(), &old().local_asn.to_be_bytes()), "the AS path has changed");
        }
        rig.session.handle_peer(peer(old(), true), rig.now);
        assert_eq!((rig.session.poll_output(), rig.session.awaits_turn()), (None, false));
        assert_eq!(rig.session.config(), &old());
    }
}
