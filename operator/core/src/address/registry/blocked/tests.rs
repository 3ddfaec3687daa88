use super::*;

fn set(addresses: &[&str]) -> BTreeSet<IpAddr> {
    addresses.iter().map(|a| a.parse().unwrap()).collect()
}

#[test]
fn an_address_stays_blocked_until_its_last_source_is_removed() {
    let mut blocked = Blocked::default();
    let (a, b) = (Blocker::Node("a".into()), Blocker::Node("b".into()));
    let address: IpAddr = "192.0.2.1".parse().unwrap();
    assert_eq!(blocked.replace(a.clone(), set(&["192.0.2.1"])), [address]);
    assert_eq!(blocked.replace(b.clone(), set(&["192.0.2.1"])), [address]);
    assert_eq!(blocked.replace(b.clone(), set(&["192.0.2.1"])), [] as [IpAddr; 0]);
    assert_eq!(blocked.replace(a, set(&[])), [address]);
    assert!(blocked.contains(address));
    assert_eq!(blocked.replace(b, set(&[])), [address]);
    assert!(!blocked.contains(address));
}

#[test]
fn a_services_own_status_does_not_keep_an_address_from_it() {
    let mut blocked = Blocked::default();
    let service = ServiceKey::new("web", "shop");
    let address: IpAddr = "192.0.2.1".parse().unwrap();
    blocked.replace(Blocker::Status(service.clone()), set(&["192.0.2.1"]));
    assert_eq!(blocked.against(address, &service), None);
    assert_eq!(blocked.against(address, &ServiceKey::new("web", "other")), Some(&Blocker::Status(service)));
}

#[test]
fn network_and_broadcast_address_of_a_subnet_are_blocked_but_not_of_a_point_to_point_link() {
    assert_eq!(subnet_addresses("192.0.2.0/24".parse().unwrap()), set(&["192.0.2.0", "192.0.2.255"]));
    assert_eq!(subnet_addresses("192.0.2.77/30".parse().unwrap()), set(&["192.0.2.76", "192.0.2.79"]));
    assert_eq!(subnet_addresses("2001:db8::5/64".parse().unwrap()), set(&["2001:db8::"]));
    for text in ["192.0.2.0/31", "192.0.2.0/32", "2001:db8::/127", "2001:db8::/128"] {
        assert_eq!(subnet_addresses(text.parse().unwrap()), set(&[]), "{text}");
    }
}

#[test]
fn only_possible_network_and_broadcast_addresses_are_blocked_for_an_unknown_subnet() {
    let possible = possible_subnet_addresses("192.0.2.11".parse().unwrap());
    let last_octets = possible.range("192.0.2.0".parse::<IpAddr>().unwrap()..="192.0.2.255".parse().unwrap());
    let last_octets: Vec<u8> =
        last_octets.map(|address| address.to_string().rsplit('.').next().unwrap().parse().unwrap()).collect();
    assert_eq!(last_octets, [0, 8, 11, 15, 31, 63, 127, 255]);
    let possible = possible_subnet_addresses("2001:db8::5".parse().unwrap());
    assert!(possible.contains(&"2001:db8::".parse().unwrap()) && !possible.contains(&"2001:db8::1".parse().unwrap()));
}
