//! Tests which addresses the checker ignores.

use super::*;

#[test]
fn lab_hosts_are_exempt_and_pool_addresses_are_not() {
    let own = own_addresses().unwrap();
    let is_own = |address: &str| {
        let address: IpAddr = address.parse().unwrap();
        own.iter().any(|network| network.contains(&address))
    };
    for address in [
        "192.168.33.1",
        "192.168.33.21",
        "192.168.33.100",
        "10.252.252.1",
        "10.252.252.23",
        "10.252.252.10",
        "fd00:33::1",
        "fd00:33::22",
    ] {
        assert!(is_own(address), "{address}");
    }
    for address in ["192.168.33.50", "10.252.252.100", "192.168.32.7", "fd00:33::50"] {
        assert!(!is_own(address), "{address}");
    }
}
