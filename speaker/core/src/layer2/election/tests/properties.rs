//! Properties of any cluster: all nodes agree on one owner, whatever the order of the input.

use proptest::prelude::*;

use super::cluster::interface;
use super::*;

/// Facts of one node, drawn at random.
type Drawn = (u8, bool, bool, bool, u8, bool);

const NODES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
const ADDRESSES: [&str; 3] = [ADDRESS, "192.0.2.12", "198.51.100.7"];

proptest! {
    #[test]
    fn all_nodes_name_the_same_owner_and_it_alone_answers(facts in facts()) {
        for address in ADDRESSES {
            if facts.services.iter().any(|service| service.addresses.contains(&ip(address))) {
                // Asks every node and compares.
                facts.owner_of(address);
            }
        }
    }

    #[test]
    fn the_order_of_services_pools_and_advertisements_changes_nothing(facts in facts()) {
        let mut turned = facts.clone();
        turned.services.reverse();
        turned.configuration.pools.reverse();
        turned.configuration.l2_advertisements.reverse();
        for node in NODES {
            prop_assert_eq!(facts.announce(node), turned.announce(node));
        }
    }

    #[test]
    fn a_node_that_does_not_own_an_address_can_die_and_nothing_moves(facts in facts()) {
        for dying in NODES {
            let mut left = facts.clone();
            left.members.get_mut(dying).unwrap().liveness = Liveness::Dead;
            for (address, decision) in facts.announce("a").addresses.iter() {
                let after = left.decision_for(&address.to_string(), "a");
                let owner = decision.owner.clone().filter(|owner| owner.as_str() != dying);
                if let Some(owner) = owner {
                    prop_assert_eq!(after.owner, Some(owner), "{} after the death of {}", address, dying);
                }
            }
        }
    }
}

fn facts() -> impl Strategy<Value = Facts> {
    let node = (0..4_u8, any::<bool>(), any::<bool>(), any::<bool>(), 0..4_u8, any::<bool>());
    let service = (prop::collection::vec(0..3_usize, 1..3), any::<bool>(), prop::collection::vec(0..6_usize, 0..5));
    (prop::collection::vec(node, 6), prop::collection::vec(service, 1..5), any::<bool>(), any::<bool>())
        .prop_map(|(nodes, services, named, selective)| draw(&nodes, services, named, selective))
}

fn draw(nodes: &[Drawn], services: Vec<(Vec<usize>, bool, Vec<usize>)>, named: bool, selective: bool) -> Facts {
    let mut facts = Facts::new(&NODES);
    for (node, (liveness, excluded, draining, unhealthy, segment, carrier)) in NODES.iter().zip(nodes) {
        facts.members.get_mut(*node).unwrap().liveness = match liveness {
            0 => Liveness::Dead,
            1 => Liveness::Unreachable.or_pod(Liveness::ALIVE),
            _ => Liveness::ALIVE,
        };
        if *excluded && *segment == 0 {
            facts.label(node, EXCLUDE_LABEL, "");
        }
        facts.set_availability(node, if *draining { Availability::Draining } else { Availability::Ready });
        facts.record(node).kube_proxy = if *unhealthy { KubeProxy::Unhealthy } else { KubeProxy::Unknown };
        let subnet = if *segment == 1 { "203.0.113.1/24" } else { "192.0.2.1/24" };
        let mut eth0 = interface("eth0", 1, &[subnet], *segment != 2);
        eth0.carrier = *carrier || *segment == 3;
        facts.interfaces(node, vec![eth0, interface("eth1", 2, &[], *segment == 2)]);
    }
    facts.services = services
        .into_iter()
        .enumerate()
        .map(|(index, (addresses, local, endpoints))| {
            let addresses: Vec<_> = addresses.into_iter().map(|it| ADDRESSES[it]).collect();
            let endpoints: Vec<_> = endpoints.into_iter().map(|it| NODES[it]).collect();
            let policy = if local { TrafficPolicy::Local } else { TrafficPolicy::Cluster };
            service(&format!("web/shop-{index}"), &addresses, policy, &endpoints)
        })
        .collect();
    let mut second = facts.advertisement().clone();
    if named {
        second.interfaces = resolved::InterfaceSelector::named(["eth1"]);
        second.node_selectors = vec![hostname("c"), hostname("d")];
        second.preferred_nodes = vec![PreferredNodes { weight: 3, preference: hostname("d") }];
    }
    if selective {
        facts.advertisement().node_selectors = vec![hostname("a"), hostname("b"), hostname("c")];
    }
    facts.configuration.l2_advertisements.push(second);
    facts
}
