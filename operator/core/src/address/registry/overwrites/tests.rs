use super::*;
use crate::address::allocator::tests::{ip, service};
use crate::testing::epoch;
use crds::names::field_manager::OPERATOR_STATUS;

fn shows(address: &str, writer: &str) -> ServiceFacts {
    let mut facts = service("s", 1);
    facts.status.addresses = vec![ip(address)];
    facts.status.writer = Some(writer.to_owned());
    facts
}

fn held() -> Vec<IpAddr> {
    vec![ip("192.0.2.1")]
}

#[test]
fn three_overwrites_count_only_within_a_minute() {
    let (ours, theirs) = (shows("192.0.2.1", OPERATOR_STATUS), shows("203.0.113.1", "other"));
    let start = epoch();
    for (third, lost) in [(59, true), (60, false)] {
        let mut overwrites = Overwrites::default();
        for seconds in [0, 30, third] {
            overwrites.watch(&ours, &theirs, &held(), start + Duration::from_secs(seconds));
        }
        assert_eq!(overwrites.lost_to().is_some(), lost, "third overwrite after {third} s");
    }
}

#[test]
fn our_own_write_is_not_an_overwrite() {
    let mut overwrites = Overwrites::default();
    let (before, after) = (shows("192.0.2.1", OPERATOR_STATUS), shows("192.0.2.2", OPERATOR_STATUS));
    for _ in 0..5 {
        overwrites.watch(&before, &after, &held(), epoch());
    }
    assert_eq!(overwrites.lost_to(), None);
}

#[test]
fn we_go_on_when_the_status_shows_our_address_again() {
    let mut overwrites = Overwrites::default();
    let (ours, theirs) = (shows("192.0.2.1", OPERATOR_STATUS), shows("203.0.113.1", "other"));
    for _ in 0..3 {
        overwrites.watch(&ours, &theirs, &held(), epoch());
    }
    assert_eq!(overwrites.lost_to(), Some("field manager other"));
    overwrites.watch(&theirs, &shows("192.0.2.1", "other"), &held(), epoch());
    assert_eq!(overwrites.lost_to(), None);
}

#[test]
fn removing_one_of_several_addresses_is_an_overwrite() {
    let given = vec![ip("192.0.2.9"), ip("192.0.2.1")];
    let mut ours = shows("192.0.2.9", OPERATOR_STATUS);
    ours.status.addresses.clone_from(&given);
    let mut overwrites = Overwrites::default();
    for _ in 0..3 {
        overwrites.watch(&ours, &shows("192.0.2.9", "other"), &given, epoch());
    }
    assert_eq!(overwrites.lost_to(), Some("field manager other"));
}

#[test]
fn an_edit_of_ports_is_no_other_request() {
    let mut overwrites = Overwrites::default();
    let (ours, theirs) = (shows("192.0.2.1", OPERATOR_STATUS), shows("203.0.113.1", "other"));
    for _ in 0..3 {
        overwrites.watch(&ours, &theirs, &held(), epoch());
    }
    let mut edited = theirs.clone();
    edited.ports = [crate::address::allocator::tests::tcp(80)].into();
    overwrites.watch(&theirs, &edited, &held(), epoch());
    assert_eq!(overwrites.lost_to(), Some("field manager other"));
    let asks = ServiceFacts { load_balancer_ip: Some("192.0.2.1".into()), ..edited.clone() };
    overwrites.watch(&edited, &asks, &held(), epoch());
    assert_eq!(overwrites.lost_to(), None);
}

#[test]
fn we_go_on_when_the_other_takes_its_address_away_but_not_when_it_takes_ours() {
    let (ours, theirs) = (shows("192.0.2.1", OPERATOR_STATUS), shows("203.0.113.1", "other"));
    let mut empty = shows("192.0.2.1", "other");
    empty.status.addresses.clear();
    let mut overwrites = Overwrites::default();
    for _ in 0..3 {
        overwrites.watch(&ours, &theirs, &held(), epoch());
    }
    overwrites.watch(&theirs, &empty, &held(), epoch());
    assert_eq!(overwrites.lost_to(), None);
    for _ in 0..3 {
        overwrites.watch(&ours, &empty, &held(), epoch());
    }
    overwrites.watch(&empty, &empty, &held(), epoch());
    assert_eq!(overwrites.lost_to(), Some("field manager other"));
}
