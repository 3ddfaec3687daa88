//! Truncation of a record that is too long.

use super::*;

/// A name as long as there is room for.
fn long_named(interfaces: Vec<Interface>) -> Record {
    let record = record();
    Record {
        node: "n".repeat(253).as_str().into(),
        keys: vec![KeyId([1; 8]); 8],
        facts: MemberRecord { interfaces, ..record.facts },
        ..record
    }
}

fn read(record: &Record) -> (Vec<String>, Omitted) {
    let encoded = record.encode().unwrap();
    assert!(encoded.bytes.len() <= MAX_RECORD);
    let read = Record::decode(&encoded.bytes).unwrap();
    assert_eq!(Record { facts: MemberRecord { interfaces: Vec::new(), ..read.facts.clone() }, ..read.clone() }, {
        let facts = MemberRecord { interfaces: Vec::new(), ..record.facts.clone() };
        Record { facts, ..record.clone() }
    });
    assert_eq!(read.facts.interfaces.len() + encoded.omitted.interfaces, record.facts.interfaces.len());
    (read.facts.interfaces.iter().map(|interface| interface.name.to_string()).collect(), encoded.omitted)
}

#[test]
fn oversized_record_prefers_interfaces_with_addresses_then_with_carrier() {
    // Bridges of containers, with carrier and without, and in the midst of them three that matter.
    let mut interfaces: Vec<Interface> = (0..200_u8)
        .map(|number| Interface { carrier: number % 50 == 3, ..interface(&format!("veth{number:03}"), number, &[]) })
        .collect();
    interfaces[150].subnets = vec!["192.0.2.11/24".parse().unwrap(), "2001:db8::11/64".parse().unwrap()];
    interfaces[151].subnets = vec!["198.51.100.11/24".parse().unwrap()];
    interfaces[199].default_route = true;
    let (names, omitted) = read(&long_named(interfaces));
    let mut expected: Vec<String> =
        ["veth003", "veth053", "veth103", "veth150", "veth151", "veth153", "veth199"].map(Into::into).into();
    // The rest of the room goes to the others by name.
    expected.extend((0..).filter(|number| *number != 3).take(names.len() - 7).map(|number| format!("veth{number:03}")));
    expected.sort();
    assert_eq!(names, expected);
    assert!(names.len() > 20, "{} of 200", names.len());
    assert_eq!(omitted, Omitted { interfaces: 200 - names.len(), subnets: 0, port_macs: 0 });
}

#[test]
fn oversized_record_prefers_carrier_among_interfaces_with_addresses() {
    let interfaces = (0..200_u8)
        .map(|number| Interface {
            carrier: number >= 195,
            ..interface(&format!("vlan{number:03}"), number, &[&format!("10.0.{number}.1/24")])
        })
        .collect();
    let (names, _cut) = read(&long_named(interfaces));
    assert!(names.len() > 10);
    assert_eq!(names[names.len() - 5..], ["vlan195", "vlan196", "vlan197", "vlan198", "vlan199"]);
    assert_eq!(names[0], "vlan000");
}

#[test]
fn an_interface_with_more_subnets_than_there_is_room_for_keeps_the_first() {
    let subnets: Vec<String> = (0..100).map(|number| format!("2001:db8:{number:x}::1/64")).collect();
    let mut many: Vec<&str> = subnets.iter().map(String::as_str).collect();
    many.push("192.0.2.11/24");
    let record = long_named(vec![interface("eth0", 1, &many), interface("eth1", 2, &["198.51.100.1/24"])]);
    let (names, omitted) = read(&record);
    assert_eq!(names, ["eth0"]);
    let read = Record::decode(&record.encode().unwrap().bytes).unwrap().facts.interfaces.remove(0).subnets;
    assert_eq!(read[0], "192.0.2.11/24".parse().unwrap(), "IPv4 comes first");
    assert_eq!(read[1], "2001:db8::1/64".parse().unwrap());
    assert_eq!(omitted, Omitted { interfaces: 1, subnets: 101 - read.len(), port_macs: 0 });
    assert!(read.len() > 30);
}

#[test]
fn first_address_of_a_subnet_represents_the_others() {
    let uplink = interface("eth0", 1, &["192.0.2.12/24", "192.0.2.11/24", "192.0.2.11/25", "192.0.2.13/24"]);
    let record = Record { facts: MemberRecord { interfaces: vec![uplink], ..MemberRecord::default() }, ..record() };
    let encoded = record.encode().unwrap();
    assert_eq!(encoded.omitted, Omitted::default());
    let read = Record::decode(&encoded.bytes).unwrap();
    let expected = interface("eth0", 1, &["192.0.2.12/24", "192.0.2.11/25"]);
    assert_eq!(read.facts.interfaces, [expected]);
}

#[test]
fn invalid_interface_is_omitted_and_counted() {
    let group = Interface { mac: Mac([1, 0, 0x5e, 0, 0, 1]), ..interface("eth1", 1, &[]) };
    let long = interface("an-interface-name", 2, &[]);
    let nameless = interface("", 3, &[]);
    let interfaces = vec![group, long, interface("eth0", 4, &[]), nameless];
    assert_eq!(
        read(&long_named(interfaces)),
        (vec!["eth0".to_owned()], Omitted { interfaces: 3, subnets: 0, port_macs: 0 })
    );
}
