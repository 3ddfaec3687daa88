//! The nodes that probe for a tentative address whose routes wait.

use super::cluster::interface;
use super::*;
use crate::bgp::{PeerAsn, PeerConfig, Target};
use crate::view::{BgpAdvertisement, ConfiguredPeer};

const NODES: [&str; 4] = ["a", "b", "c", "d"];

/// The address is tentative, and has an advertisement of each protocol.
fn routed() -> Facts {
    let mut facts = Facts::new(&NODES);
    let config = PeerConfig::new("router", 64512, PeerAsn::External, Target::Address([192, 0, 2, 254].into()));
    facts.configuration.peers = vec![ConfiguredPeer { config, node_selectors: Vec::new(), needs_password: false }];
    let pools = vec!["lan".into(), "away".into()];
    facts.configuration.bgp_advertisements = vec![BgpAdvertisement { pools, ..BgpAdvertisement::default() }];
    facts.services[0].tentative = [ip(ADDRESS)].into();
    facts
}

fn probers(facts: &Facts) -> Vec<&'static str> {
    NODES.into_iter().filter(|node| !facts.announce(node).probed.is_empty()).collect()
}

#[test]
fn two_nodes_probe_unless_a_layer_2_owner_does() {
    assert_eq!(probers(&routed()), [""; 0]);
    let without_owner: [fn(&mut Facts); 4] = [
        |facts| facts.configuration.l2_advertisements.clear(),
        |facts| facts.advertisement().node_selectors = vec![hostname("none")],
        |facts| facts.advertisement().service_selectors = vec![Selector::match_labels([("app", "other")])],
        |facts| facts.advertisement().interfaces = crate::view::InterfaceSelector::named(["eth9"]),
    ];
    for change in without_owner {
        let mut facts = routed();
        change(&mut facts);
        assert_eq!(probers(&facts).len(), 2);
    }
}

#[test]
fn only_live_nodes_with_a_carrier_in_the_subnet_probe() {
    let mut facts = routed();
    facts.configuration.l2_advertisements.clear();
    facts.members.get_mut("a").unwrap().liveness = Liveness::Dead;
    facts.record("b").interfaces[0].carrier = false;
    facts.interfaces("c", vec![interface("eth0", 1, &["203.0.113.1/24"], true)]);
    assert_eq!(probers(&facts), ["d"]);
}

#[test]
fn no_node_probes_unless_a_route_waits() {
    let no_route_waits: [fn(&mut Facts); 4] = [
        |facts| facts.services[0].tentative = Box::default(),
        |facts| facts.services[0].endpoints = Endpoints::default(),
        |facts| facts.configuration.pools[0].advertise = false,
        |facts| {
            facts.services[0].addresses = [ip("198.51.100.7")].into();
            facts.services[0].tentative = [ip("198.51.100.7")].into();
        },
    ];
    for change in no_route_waits {
        let mut facts = routed();
        facts.configuration.l2_advertisements.clear();
        change(&mut facts);
        assert_eq!(probers(&facts), [""; 0]);
    }
}
