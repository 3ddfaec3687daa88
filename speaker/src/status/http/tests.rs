use std::net::IpAddr;

use speaker_core::eligibility::Withheld;
use speaker_core::layer2::election::AddressDecision;
use speaker_core::view::ServiceName;

use super::*;

#[test]
fn every_address_has_a_line_with_outcome_owner_interfaces_and_services() {
    let mut decision = Decision::nothing("a".into());
    let mut add = |address: &str, owner: Option<&str>, outcome: Outcome| {
        let services = [ServiceName::new("web", "shop"), ServiceName::new("web", "cart")].into();
        let entry = AddressDecision { services, owner: owner.map(Into::into), outcome };
        decision.insert(address.parse::<IpAddr>().unwrap(), entry);
    };
    let on = |off_subnet| Outcome::Announce { interfaces: ["eth0".into(), "eth1".into()].into(), off_subnet };
    add("192.0.2.1", Some("a"), on(false));
    add("192.0.2.2", Some("a"), on(true));
    add("192.0.2.3", Some("b"), Outcome::Withheld(Withheld::NotOwner));
    add("192.0.2.4", None, Outcome::Withheld(Withheld::NoEndpoints));
    let hidden = table(&decision, ServiceNames::Hidden);
    assert!(hidden.contains("192.0.2.1\tAnnounced\ta\teth0,eth1\t(hidden)\n") && !hidden.contains("web"), "{hidden}");
    assert_eq!(
        table(&decision, ServiceNames::Shown),
        "ADDRESS\tVERDICT\tOWNER\tINTERFACES\tSERVICES\n\
         192.0.2.1\tAnnounced\ta\teth0,eth1\tweb/shop,web/cart\n\
         192.0.2.2\tAnnounced (OffSubnet)\ta\teth0,eth1\tweb/shop,web/cart\n\
         192.0.2.3\tNotOwner\tb\t-\tweb/shop,web/cart\n\
         192.0.2.4\tNoEndpoints\t-\t-\tweb/shop,web/cart\n"
    );
}

#[test]
fn an_address_of_bgp_has_a_line_with_its_peers() {
    let decision = speaker_core::bgp::routes::Decision {
        address: [192, 0, 2, 1].into(),
        services: [ServiceName::new("web", "shop")].into(),
        peers: Ok(["left".to_owned(), "right".to_owned()].into()),
        has_other_node: true,
        has_layer2: false,
        is_leading: true,
    };
    let report = Report { addresses: [(decision.address, decision)].into(), ..Report::default() };
    assert_eq!(bgp_rows(&report, ServiceNames::Hidden), "192.0.2.1\tAnnounced (BGP)\t-\tleft,right\t(hidden)\n");
    assert_eq!(bgp_rows(&report, ServiceNames::Shown), "192.0.2.1\tAnnounced (BGP)\t-\tleft,right\tweb/shop\n");
}

#[test]
fn without_tls_only_a_client_on_loopback_gets_names() {
    let shows = |client: &str, of_port| names_for(client.parse().unwrap(), of_port) == ServiceNames::Shown;
    for client in ["127.0.0.1", "::1", "::ffff:127.0.0.1"] {
        assert!(shows(client, ServiceNames::Hidden), "{client}");
    }
    for client in ["192.0.2.7", "::ffff:192.0.2.7", "2001:db8::7", "fe80::1"] {
        assert!(!shows(client, ServiceNames::Hidden) && shows(client, ServiceNames::Shown), "{client}");
    }
}
