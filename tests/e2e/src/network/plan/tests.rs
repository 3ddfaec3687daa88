use std::collections::BTreeSet;

use super::*;

#[test]
fn addresses_match_the_documented_plan() {
    let (first, client) = (Host::node("a", 1).unwrap(), Host::client("client", 0));
    assert_eq!((first.ipv4().to_string(), first.ipv6().to_string()), ("192.168.33.21".into(), "fd00:33::21".into()));
    assert_eq!(client.ipv4().to_string(), "192.168.33.100");
    assert_eq!(client.ipv6().to_string(), "fd00:33::100");
    assert_eq!(
        (first.second_ipv4().to_string(), client.second_ipv4().to_string()),
        ("10.252.252.21".into(), "10.252.252.10".into())
    );
    assert_eq!(first.pods().unwrap().ipv6(), "fd00:10:244:1::/64");
}

#[test]
fn no_two_hosts_share_an_address_or_a_mac() {
    let nodes = (1..=MAX_NODES).map(|number| Host::node("n", number).unwrap());
    let hosts: Vec<Host> = nodes.chain((0..9).map(|number| Host::client("c", number))).collect();
    let distinct = |key: fn(&Host) -> String| hosts.iter().map(key).collect::<BTreeSet<_>>().len();
    assert_eq!(distinct(|host| host.ipv4().to_string()), hosts.len());
    assert_eq!(distinct(|host| host.ipv6().to_string()), hosts.len());
    assert_eq!(distinct(|host| host.second_ipv4().to_string()), hosts.len());
    assert_eq!(distinct(Host::mac), hosts.len());
}

#[test]
fn no_host_has_an_address_of_the_tutorial_pool() {
    let pool: Vec<Ipv4Addr> = (100..104).map(|last| Ipv4Addr::new(10, 252, 252, last)).collect();
    let nodes = (1..=MAX_NODES).map(|number| Host::node("n", number).unwrap());
    for host in nodes.chain((0..9).map(|number| Host::client("c", number))) {
        assert!(!pool.contains(&host.second_ipv4()), "{host:?}");
    }
}

#[test]
fn node_routes_to_all_pod_ranges_except_its_own() {
    let own = PodRange { number: 2 };
    let lines = pod_routes(Some(own));
    assert_eq!(lines.len(), 2 * (usize::from(MAX_NODES) - 1));
    assert!(!lines.iter().any(|line| line.contains(&own.ipv4()) || line.contains(&own.ipv6())));
}

#[test]
fn error_for_too_many_nodes_names_the_limit() {
    let error = Host::node("q", MAX_NODES + 1).unwrap_err().to_string();
    assert!(error.contains("16"), "{error}");
}
