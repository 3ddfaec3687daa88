//! Addresses that several Services share.

use super::*;
use crate::view::OwnPods;

#[test]
fn a_shared_address_is_announced_if_one_partner_has_endpoints() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services.push(service("web/idle", &[ADDRESS], TrafficPolicy::Local, &[]));
    assert_eq!(facts.owner().as_deref(), Some(FIRST), "a partner without endpoints asks for nothing");
    let services = facts.decision_for(ADDRESS, "a").services;
    assert_eq!(services.as_ref(), [ServiceName::new("web", "idle"), ServiceName::new("web", "shop")]);
}

#[test]
fn candidates_for_a_shared_address_are_common_to_its_local_partners() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services = vec![
        service("web/one", &[ADDRESS], TrafficPolicy::Local, &["a", "b"]),
        service("web/two", &[ADDRESS], TrafficPolicy::Local, &["b", "c"]),
        service("web/three", &[ADDRESS], TrafficPolicy::Cluster, &["a"]),
    ];
    assert_eq!(facts.owner().as_deref(), Some("b"));
    assert_eq!(facts.withheld("a"), Some(Withheld::NoLocalEndpoints));
}

#[test]
fn address_stays_with_its_first_holder_if_a_local_partner_has_no_common_node() {
    for (joiner, owner, other) in [(0, "c", "a"), (1, "a", "c")] {
        let mut facts = Facts::new(&["a", "b", "c"]);
        facts.services = vec![
            service("web/one", &[ADDRESS], TrafficPolicy::Local, &["a"]),
            service("web/two", &[ADDRESS], TrafficPolicy::Local, &["c"]),
        ];
        facts.services[joiner].held_since = 1;
        assert_eq!((facts.owner().as_deref(), facts.withheld(other)), (Some(owner), Some(Withheld::NoCommonNode)));

        let mut unserved = UnservedByAddress::default();
        find_unserved(&mut unserved, &facts.view("b"), &facts.announce("b"), &[ip(ADDRESS)]);
        let service = facts.services[joiner].name.clone();
        assert_eq!(*unserved[&ip(ADDRESS)], [Unserved { service, address: ip(ADDRESS), cause: Cause::NoCommonNode }]);
    }
}

#[test]
fn partner_that_joins_with_its_second_address_ranks_behind_a_younger_first_holder() {
    let mut facts = Facts::new(&["a", "b", "c"]);
    facts.services = vec![
        service("web/first", &[ADDRESS], TrafficPolicy::Local, &["a"]),
        service("web/joiner", &[ADDRESS], TrafficPolicy::Local, &["c"]),
    ];
    facts.services[0].held_since = 1;
    facts.services[0].ranks = [(ip("2001:db8::1"), 3)].into();
    facts.services[1].ranks = [(ip(ADDRESS), 2)].into();
    assert_eq!(facts.owner().as_deref(), Some("a"));
}

#[test]
fn local_partner_whose_only_node_cannot_announce_costs_the_other_nothing() {
    let faults: [fn(&mut Facts); 3] = [
        |facts| facts.record("b").own_pods = Some(OwnPods::Failing),
        |facts| facts.members.get_mut("b").unwrap().liveness = Liveness::Dead,
        |facts| facts.label("b", EXCLUDE_LABEL, ""),
    ];
    for fault in faults {
        for single in ["web/earlier", "web/later"] {
            let mut facts = Facts::new(&["a", "b", "c"]);
            facts.services = vec![
                service(single, &[ADDRESS], TrafficPolicy::Local, &["b"]),
                service("web/ingress", &[ADDRESS], TrafficPolicy::Local, &["a", "b"]),
            ];
            fault(&mut facts);
            assert_eq!(facts.owner().as_deref(), Some("a"), "{single}");
        }
    }
}

#[test]
fn advertisements_of_any_partner_with_endpoints_cover_a_shared_address() {
    let mut facts = Facts::new(&["a"]);
    facts.advertisement().service_selectors = vec![Selector::match_labels([("app", "blog")])];
    facts.services.push(service("web/blog", &[ADDRESS], TrafficPolicy::Cluster, &["a"]));
    assert_eq!(facts.withheld("a"), None);
    facts.services[1].endpoints = Endpoints::default();
    assert_eq!(facts.withheld("a"), Some(Withheld::NoAdvertisement), "the covered one has no endpoints");
}

#[test]
fn edit_of_one_holder_changes_no_announcement_until_the_operator_accepts_it() {
    for (was_selected, edited) in [(false, 1), (false, 2), (true, 1), (true, 2)] {
        let mut facts = Facts::new(&["a"]);
        facts.advertisement().service_selectors = vec![Selector::match_labels([("expose", "true")])];
        facts.services.push(service("web/partner", &[ADDRESS], TrafficPolicy::Cluster, &["a"]));
        for (number, holder) in facts.services.iter_mut().enumerate() {
            holder.labels = [("expose", was_selected.to_string())].into_iter().collect();
            holder.accepted_selection = Some(facts.configuration.selection(&holder.labels));
            if number < edited {
                holder.labels = [("expose", (!was_selected).to_string())].into_iter().collect();
            }
        }
        let are_all_edited = edited == 2;
        assert_eq!(facts.owner().is_some(), was_selected != are_all_edited, "{was_selected}, {edited}");
    }
}
