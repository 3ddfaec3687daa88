//! Addresses that are inherited from the previous speaker on the node.

use super::*;

const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(192, 0, 2, 7));

/// The active configuration is read after the cached one, in which preemption may have been on.
#[test]
fn inherited_addresses_wait_for_the_configuration_and_are_passed_on_only_without_preemption() {
    let mut ownership = Ownership::default();
    ownership.handle_inherited([ADDRESS].into());
    for (stay, known) in [(false, 0), (true, 1)] {
        let view = empty_view(stay);
        ownership.handle_view(&view, None, epoch());
        assert_eq!(ownership.current_owners(&view, &[ADDRESS]).len(), known, "stay: {stay}");
        ownership.handle_wanted(&view, [(ADDRESS, None)], false, epoch());
    }
    ownership.handle_inherited([ADDRESS].into());
    ownership.handle_view(&empty_view(true), None, epoch());
    assert!(ownership.handle_wanted(&empty_view(false), [(ADDRESS, None)], false, epoch()).unwrap().is_empty());
}

/// A process joins membership a moment after it starts, and wants nothing until then.
#[test]
fn inherited_addresses_are_kept_until_the_process_may_answer() {
    let (mut ownership, view) = (Ownership::default(), empty_view(true));
    ownership.handle_inherited([ADDRESS].into());
    ownership.handle_view(&view, None, epoch());
    for (silent, take) in [(true, Take::AtOnce), (false, Take::IfSilent), (true, Take::IfSilent)] {
        ownership.handle_wanted(&view, [(ADDRESS, None)], silent, epoch());
        assert_eq!(ownership.take_new(ADDRESS), take, "silent: {silent}");
    }
}
