//! The election for the address of `spec.apiServer`.

use super::*;

const NODES: [&str; 3] = ["a", "b", "c"];

fn control_plane() -> Facts {
    let mut facts = Facts::new(&NODES);
    facts.services = vec![service("lb/api", &[ADDRESS], TrafficPolicy::Local, &NODES)];
    facts.configuration.settings.api_server = Some(facts.services[0].name.clone());
    facts
}

#[test]
fn exclude_label_is_ignored_for_the_configured_service_alone() {
    let mut facts = control_plane();
    for node in NODES {
        facts.label(node, EXCLUDE_LABEL, "");
    }
    assert_eq!((facts.owner().as_deref(), facts.withheld("a")), (Some(FIRST), Some(Withheld::NotOwner)));
    facts.services.push(service("web/api", &[ADDRESS], TrafficPolicy::Local, &NODES));
    assert_eq!(facts.withheld(FIRST), Some(Withheld::AllNodesExcluded), "sharing the address");
    facts.services.remove(0);
    assert_eq!(facts.withheld(FIRST), Some(Withheld::AllNodesExcluded), "the same name in another namespace");
}

#[test]
fn failing_api_server_ranks_last_for_its_own_address_only() {
    let mut facts = control_plane();
    facts.record(FIRST).api_server_not_ready = true;
    facts.record("a").api_server_not_ready = true;
    facts.set_availability("c", Availability::Draining);
    assert_eq!((facts.owner().as_deref(), facts.withheld(FIRST)), (Some("c"), Some(Withheld::ApiServerNotReady)));
    facts.services = vec![service("web/shop", &[ADDRESS], TrafficPolicy::Local, &NODES)];
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn address_stays_when_no_ready_api_server_can_take_it() {
    let mut facts = control_plane();
    for node in NODES {
        facts.record(node).api_server_not_ready = true;
    }
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
    facts.record("a").api_server_not_ready = false;
    facts.interfaces("a", Vec::new());
    assert_eq!(facts.owner().as_deref(), Some(FIRST));
}

#[test]
fn api_server_address_needs_membership_with_bgp_alone() {
    let mut facts = control_plane();
    facts.configuration.l2_advertisements.clear();
    assert!(facts.configuration.needs_membership());
}
