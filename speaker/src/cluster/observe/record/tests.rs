use super::*;
use crate::testing::link;

#[test]
fn only_interfaces_that_could_answer_are_published() {
    let port = Link { name: "eth1".to_owned(), can_answer: false, ..link(2) };
    let overlay = Link { name: "flannel.1".to_owned(), ..link(3) };
    let excluded = Link { name: "wg0".to_owned(), ..link(4) };
    let filter = InterfaceFilter::new(&["^wg".to_owned()]).unwrap();
    let record = own(&[link(1), port, overlay, excluded], &filter);
    assert_eq!(record.interfaces.iter().map(|one| one.name.as_str()).collect::<Vec<_>>(), ["eth0"]);
}

#[test]
fn a_record_comes_back_as_it_was_written() {
    let down = Link { name: "eth1".to_owned(), carrier: false, default_route: false, ..link(2) };
    let written = Written {
        draining: true,
        kube_proxy: KubeProxyHealth::Unhealthy,
        ..own(&[link(1), down], &InterfaceFilter::default())
    };
    let facts = record(&written, Some(7));
    assert_eq!(facts.configuration, 7);
    assert_eq!(facts.election_rule, ELECTION_RULE);
    assert_eq!(facts.kube_proxy, KubeProxy::Unhealthy);
    assert!(facts.draining);
    let [first, second] = &facts.interfaces[..] else { panic!("two interfaces: {facts:?}") };
    assert_eq!((first.mac, first.carrier, first.default_route), (link(1).mac, true, true));
    assert_eq!(first.subnets, link(1).subnets);
    assert_eq!((second.carrier, second.default_route), (false, false));
}

#[test]
fn unreadable_parts_of_a_record_are_skipped() {
    let mut written = own(&[link(1)], &InterfaceFilter::default());
    written.interfaces[0].subnets.push("fancy".to_owned());
    written.interfaces.push(MemberInterface {
        name: "ib0".to_owned(),
        mac: "80:00:02".to_owned(),
        ..Default::default()
    });
    let facts = record(&written, None);
    assert_eq!(facts.interfaces.len(), 1);
    assert_eq!(facts.interfaces[0].subnets, link(1).subnets);
}

#[test]
fn a_record_of_sixteen_interfaces_with_both_families_is_not_above_four_kilobytes() {
    let links: Vec<_> = (0..16)
        .map(|number| Link {
            name: format!("enp{number}s0f0"),
            subnets: vec!["192.0.2.0/24".parse().unwrap(), "2001:db8:ffff:ffff::/64".parse().unwrap()],
            ..link(number)
        })
        .collect();
    let written = serde_json::to_vec(&own(&links, &InterfaceFilter::default())).unwrap();
    assert!(written.len() < 4096, "{} bytes", written.len());
}

#[test]
fn the_gossip_record_holds_the_hosts_addresses_which_name_its_segment() {
    let segment = |link: &Link| speaker_core::membership::segments::segment(&interface(link));
    assert_eq!(interface(&link(7)).subnets, ["192.0.2.7/24".parse().unwrap()]);
    assert_eq!(segment(&link(7)), segment(&link(9)), "the same on all nodes of the segment");
    let addresses = ["192.0.2.7/24", "10.0.0.7/24"].map(|address| address.parse().unwrap()).into();
    assert_eq!(segment(&Link { addresses, ..link(7) }), segment(&link(9)), "even with an additional, lower subnet");
}

fn own(links: &[Link], filter: &InterfaceFilter) -> Written {
    own_record(links, filter, &MemberRecord { kube_proxy: KubeProxy::Healthy, ..MemberRecord::default() })
}

#[test]
fn booting_or_taken_out_node_has_the_real_health_of_kube_proxy_also_in_the_record_of_0_9() {
    for fault in [NodeFault::Booting, NodeFault::TakenOut] {
        let own = MemberRecord { kube_proxy: KubeProxy::Healthy, fault: Some(fault), ..MemberRecord::default() };
        let written = own_record(&[], &InterfaceFilter::default(), &own);
        assert_eq!(written.kube_proxy, KubeProxyHealth::Healthy);

        let of_previous_release = Written { kube_proxy: KubeProxyHealth::Unhealthy, ..written.clone() };
        for read in [record(&written, None), record(&of_previous_release, None)] {
            assert_eq!((read.kube_proxy, read.fault), (KubeProxy::Healthy, Some(fault)));
        }
    }
}
