use super::*;
use crate::testing::epoch;

const ONE: &str = "2001:db8::10";
/// Ends in the same three bytes.
const SAME_GROUP: &str = "2001:db8:1::10";
const GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 0x10);

#[test]
fn group_is_joined_once_however_often_its_addresses_come_and_go() {
    let mut groups = Groups::default();
    groups.hold(address(ONE));
    assert_eq!(drain(&mut groups), [join(ndp::ALL_NODES), join(GROUP)]);
    groups.hold(address(SAME_GROUP));
    groups.release(address(ONE));
    assert_eq!(drain(&mut groups), []);
    groups.release(address(SAME_GROUP));
    assert_eq!(drain(&mut groups), []);
    groups.hold(address(ONE));
    assert_eq!(drain(&mut groups), []);
}

#[test]
fn unused_group_is_left_with_the_first_join_after_its_retention() {
    let (mut groups, start) = (Groups::default(), epoch());
    let changes = |groups: &mut Groups, after| {
        groups.grant(start + after);
        Vec::from_iter(std::iter::from_fn(|| groups.pop()))
    };
    groups.hold(address(ONE));
    changes(&mut groups, Duration::ZERO);
    groups.release(address(ONE));
    assert_eq!(changes(&mut groups, Duration::ZERO), []);
    groups.hold(address("2001:db8::11"));
    assert_eq!(changes(&mut groups, RETENTION / 2), [join("ff02::1:ff00:11".parse().unwrap())]);
    assert_eq!((changes(&mut groups, RETENTION), groups.next()), (vec![], None), "time alone changes no filter");
    groups.hold(address("2001:db8::12"));
    assert_eq!(changes(&mut groups, RETENTION), [leave(GROUP), join("ff02::1:ff00:12".parse().unwrap())]);
}

#[test]
fn pending_join_and_leave_cancel_out() {
    let mut groups = Groups::default();
    groups.hold(address(ONE));
    groups.release(address(ONE));
    assert_eq!(drain(&mut groups), []);
    groups.hold(address(ONE));
    drain(&mut groups);
    groups.release(address(ONE));
    groups.hold(address(SAME_GROUP));
    assert_eq!(drain(&mut groups), []);
}

#[test]
fn changes_are_emitted_in_small_batches() {
    let mut groups = Groups::default();
    for number in 0..1_000_u16 {
        groups.hold(IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, number)));
    }
    let start = epoch();
    let (mut now, mut emitted) = (start, 0);
    loop {
        // However often it is called.
        groups.grant(now);
        groups.grant(now);
        let batch = std::iter::from_fn(|| groups.pop()).count();
        assert!((1..=BATCH).contains(&batch), "{batch}");
        emitted += batch;
        let Some(next) = groups.next() else { break };
        assert!(next > now, "it would spin");
        now = next;
    }
    assert_eq!((emitted, now - start), (1_001, SPACING * 31));
}

#[test]
fn ipv4_has_no_groups() {
    let mut groups = Groups::default();
    groups.hold(address("192.0.2.1"));
    groups.release(address("192.0.2.1"));
    assert_eq!(drain(&mut groups), []);
}

#[test]
fn an_address_that_was_not_held_is_not_released() {
    let mut groups = Groups::default();
    groups.release(address(ONE));
    assert_eq!(drain(&mut groups), []);
}

fn address(text: &str) -> IpAddr {
    text.parse().unwrap()
}

/// Collects the changes of all batches.
fn drain(groups: &mut Groups) -> Vec<Output> {
    let mut now = epoch();
    let mut emitted = Vec::new();
    loop {
        groups.grant(now);
        emitted.extend(std::iter::from_fn(|| groups.pop()));
        match groups.next() {
            Some(next) => now = next,
            None => return emitted,
        }
    }
}

fn join(group: Ipv6Addr) -> Output {
    Output::Join { group }
}

fn leave(group: Ipv6Addr) -> Output {
    Output::Leave { group }
}
