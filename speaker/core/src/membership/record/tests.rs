use super::*;
use crate::mac::Mac;
use crate::membership::codec::MAX_PAYLOAD;
use crate::membership::message::Incarnation;
use crate::view::{Interface, KubeProxy};

mod properties;
mod truncation;

/// A record of release 1. These three files were generated from the layout by another program; never change them.
const RELEASE_1: &[u8] = include_bytes!("../../../tests/golden/membership-1/record.bin");
/// A record of a newer release, with unknown sections, extra fields and unknown flags.
const NEWER: &[u8] = include_bytes!("../../../tests/golden/membership-1/record-of-a-newer-release.bin");
/// The minimal record: node and revision.
const OLDER: &[u8] = include_bytes!("../../../tests/golden/membership-1/record-of-an-older-release.bin");

fn interface(name: &str, byte: u8, subnets: &[&str]) -> Interface {
    Interface {
        name: name.into(),
        mac: Mac([2, 0, 0, 0, 0, byte]),
        subnets: subnets.iter().map(|subnet| subnet.parse().unwrap()).collect(),
        carrier: false,
        default_route: false,
    }
}

fn record() -> Record {
    let uplink = Interface {
        carrier: true,
        default_route: true,
        ..interface("eth0", 1, &["192.0.2.11/24", "198.51.100.1/31", "2001:db8::11/64"])
    };
    Record {
        node: "node-1.example.org".into(),
        incarnation: Incarnation(7),
        version: 42,
        boot: BootId::new(0x0102_0304_0506_0708).unwrap(),
        keys: vec![KeyId(*b"\xa1\xa2\xa3\xa4\xa5\xa6\xa7\xa8"), KeyId(*b"\xb1\xb2\xb3\xb4\xb5\xb6\xb7\xb8")],
        hold_down: HoldDown::Holding { flaps: 3 },
        held_on: [].into(),
        confirmed_on: [].into(),
        med_counter: None,
        is_current: false,
        facts: MemberRecord {
            interfaces: vec![uplink, interface("br-lan", 2, &[])],
            draining: true,
            kube_proxy: KubeProxy::Unhealthy,
            fault: None,
            boot: None,
            api_server_not_ready: false,
            stays_with_pods: false,
            relays: false,
            own_pods: None,
            configuration: 1234,
            election_rule: 1,
            port_macs: [].into(),
        },
    }
}

fn bytes(record: &Record) -> Vec<u8> {
    let encoded = record.encode().unwrap();
    assert_eq!(encoded.omitted, Omitted::default());
    encoded.bytes
}

/// [`RELEASE_1`] without the retired section 3.
fn golden() -> Vec<u8> {
    let retired = [3, 0, 2, 1, 1];
    let start = RELEASE_1.windows(retired.len()).position(|window| window == retired).unwrap();
    [&RELEASE_1[..start], &RELEASE_1[start + retired.len()..]].concat()
}

/// A record of these sections.
fn sections(sections: &[(u8, &[u8])]) -> Vec<u8> {
    let mut out = vec![FORMAT];
    for (tag, contents) in sections {
        out.push(*tag);
        assert!(put_counted(&mut out, contents));
    }
    out
}

const REVISION_1: [u8; 24] = [0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1];

/// A record that is whole but for this section.
fn with(tag: u8, contents: &[u8]) -> Result<Record, RecordError> {
    Record::decode(&sections(&[(NODE, b"a"), (REVISION, &REVISION_1), (tag, contents)]))
}

#[test]
fn record_matches_the_golden_bytes() {
    assert_eq!(bytes(&record()), golden());
    assert_eq!(Record::decode(RELEASE_1), Ok(record()));
}

#[test]
fn additions_of_a_newer_release_are_skipped() {
    assert_eq!(Record::decode(NEWER), Ok(record()));
}

#[test]
fn sections_missing_from_an_older_release_have_defaults() {
    let record = record();
    let expected = Record {
        keys: Vec::new(),
        hold_down: HoldDown::Free,
        held_on: [].into(),
        confirmed_on: [].into(),
        facts: MemberRecord::default(),
        ..record
    };
    assert_eq!(Record::decode(OLDER), Ok(expected));
}

#[test]
fn med_counter_is_a_section_of_its_own() {
    assert_eq!(with(10, &[0, 0, 1, 2]).unwrap().med_counter, Some(MedCounter(258)));
    assert_eq!(with(10, &[0, 0, 1]), Err(RecordError::Malformed(Section::MedCounter)));
    let written = bytes(&Record { med_counter: Some(MedCounter(258)), ..record() });
    let (section, start) = ([10, 0, 4, 0, 0, 1, 2], record().fixed_part().len());
    assert_eq!(written, [&golden()[..start], &section, &golden()[start..]].concat());
}

#[test]
fn port_macs_are_a_section_of_their_own_and_identify_the_node() {
    let (mut record, port) = (record(), Mac([2, 0, 0, 0, 1, 1]));
    record.facts.port_macs.insert(port);
    assert_eq!(bytes(&record), [golden().as_slice(), &[11, 0, 6], &port.0].concat());
    let read = Record::decode(&bytes(&record)).unwrap().facts;
    assert_eq!(Vec::from_iter(read.macs()), [read.interfaces[0].mac, read.interfaces[1].mac, port]);
    assert_eq!(read.macs_of(|_| false).count(), 0);
    assert_eq!(with(11, &[2; 7]), Err(RecordError::Malformed(Section::PortMacs)));
}

#[test]
fn an_address_keeps_its_host_bits() {
    let read = Record::decode(RELEASE_1).unwrap();
    assert_eq!(read.facts.interfaces[0].subnets, record().facts.interfaces[0].subnets);
    assert_eq!(read.facts.interfaces[0].subnets[0].addr().to_string(), "192.0.2.11");
}

#[test]
fn a_record_that_is_cut_off_is_refused_wherever_it_is() {
    // A record that is cut at the end of a section is valid, with fewer sections.
    let mut ends = vec![1];
    let mut reader = Reader::new(&RELEASE_1[1..]);
    while let Some(contents) = reader.u8().and_then(|_| reader.counted()) {
        ends.push(ends.last().unwrap() + 3 + contents.len());
    }
    for length in 0..RELEASE_1.len() {
        let read = Record::decode(&RELEASE_1[..length]);
        match ends.iter().position(|end| *end == length) {
            Some(0) => assert_eq!(read, Err(RecordError::Missing(Section::Node))),
            Some(1) => assert_eq!(read, Err(RecordError::Missing(Section::Revision))),
            Some(_) => assert!(read.is_ok()),
            None => assert_eq!(read, Err(RecordError::Truncated), "{length}"),
        }
    }
}

#[test]
fn invalid_sections_are_malformed() {
    let eth0 = b"\x03\x02\0\0\0\0\x01\x04eth0";
    let bad_interface = |rest: &[u8]| with(INTERFACE, &[eth0.as_slice(), rest].concat());
    let interface = Err(RecordError::Malformed(Section::Interface));
    assert!(bad_interface(b"\x01\xc0\0\x02\x0b\x18\0").is_ok());
    assert_eq!(bad_interface(b"\x01\xc0\0\x02\x0b\x21\0"), interface, "a prefix of 33");
    assert_eq!(bad_interface(b"\x02\xc0\0\x02\x0b\x18\0"), interface, "fewer addresses than it says");
    assert_eq!(bad_interface(b"\x00\x01\xfe\x80"), interface, "half an IPv6 address");
    assert_eq!(bad_interface(b"\x00"), interface, "no number of IPv6 addresses");
    assert_eq!(with(INTERFACE, b"\x03\x02\0\0\0\0\x01\x04e/h0\0\0"), interface, "a name with a slash");
    assert_eq!(with(INTERFACE, b"\x03\x02\0\0\0\0\x01\0\0\0"), interface, "no name");
    assert_eq!(with(INTERFACE, b"\x03\x02\0\0\0\0\x01\x04eth\xff\0\0"), interface, "a name that is no UTF-8");
    assert_eq!(with(INTERFACE, b"\x03\x03\0\0\0\0\x01\x04eth0\0\0"), interface, "the MAC of a group");
    assert_eq!(with(KEYS, &[1; 9]), Err(RecordError::Malformed(Section::Keys)));
    assert_eq!(with(KEYS, &[1; 72]), Err(RecordError::Malformed(Section::Keys)), "nine keys");
    assert_eq!(with(STATUS, &[0, 0]), Err(RecordError::Malformed(Section::Status)));
    assert_eq!(with(CONFIGURATION, &[0; 11]), Err(RecordError::Malformed(Section::Configuration)));
    assert_eq!(with(NODE, b"b"), Err(RecordError::Twice(Section::Node)));
}

#[test]
fn a_node_has_a_name_of_kubernetes_and_a_boot() {
    let node = |name: &[u8]| Record::decode(&sections(&[(NODE, name), (REVISION, &REVISION_1)]));
    assert!(node(&[b'a'; 253]).is_ok());
    for name in [[b'a'; 254].as_slice(), b"", b"a b", b"A", b"a\n", b"\xc3\xa9"] {
        assert_eq!(node(name), Err(RecordError::Malformed(Section::Node)), "{name:?}");
    }
    let mut no_boot = REVISION_1;
    no_boot[23] = 0;
    let read = Record::decode(&sections(&[(NODE, b"a"), (REVISION, &no_boot)]));
    assert_eq!(read, Err(RecordError::Malformed(Section::Revision)));
}

#[test]
fn another_form_and_too_long_a_record_are_refused() {
    let mut other = RELEASE_1.to_vec();
    other[0] = 2;
    assert_eq!(Record::decode(&other), Err(RecordError::Format { format: 2 }));
    let mut long = RELEASE_1.to_vec();
    long.extend(sections(&[(200, &vec![0; MAX_RECORD - RELEASE_1.len() - 3])]).split_off(1));
    assert_eq!(long.len(), MAX_RECORD);
    assert!(Record::decode(&long).is_ok());
    long.push(0);
    assert_eq!(Record::decode(&long), Err(RecordError::Overlong { length: 1001 }));
}

#[test]
fn invalid_name_or_too_many_keys_fail_to_encode() {
    for name in ["", "Node", "a/b", &"a".repeat(254)] {
        let nameless = Record { node: name.into(), ..record() };
        assert_eq!(nameless.encode(), Err(EncodeError::NodeName { length: name.len() }));
    }
    let keys = Record { keys: vec![KeyId([1; 8]); 9], ..record() };
    assert_eq!(keys.encode(), Err(EncodeError::Keys { count: 9 }));
}

#[test]
fn a_newer_record_has_a_higher_incarnation_or_in_the_same_a_higher_version() {
    let at = |incarnation, version| Record { incarnation: Incarnation(incarnation), version, ..record() };
    for (new, old, expected) in [
        ((7, 43), (7, 42), true),
        ((7, 42), (7, 42), false),
        ((7, 41), (7, 42), false),
        ((8, 0), (7, 42), true),
        ((6, 99), (7, 42), false),
    ] {
        assert_eq!(at(new.0, new.1).supersedes(&at(old.0, old.1)), expected, "{new:?} over {old:?}");
    }
}

#[test]
fn several_records_travel_together() {
    let one = Record { node: "one".into(), ..record() };
    let two = Record { node: "two".into(), ..record() };
    let mut payload = Vec::new();
    assert!(append(&mut payload, &one.encode().unwrap()) && append(&mut payload, &two.encode().unwrap()));
    let mut torn = payload.clone();
    assert_eq!(records(&payload).collect::<Vec<_>>(), [Ok(one.clone()), Ok(two)]);
    torn.pop();
    assert_eq!(records(&torn).collect::<Vec<_>>(), [Ok(one.clone()), Err(RecordError::Truncated)]);
    let taken = (0..20).take_while(|_| append(&mut payload, &one.encode().unwrap())).count();
    assert_eq!(records(&payload).count(), 2 + taken);
    assert!(payload.len() <= MAX_PAYLOAD && payload.len() + golden().len() > MAX_PAYLOAD);
}

impl Record {
    /// Whether this is newer than another record of the same node.
    #[must_use]
    fn supersedes(&self, other: &Self) -> bool {
        (self.incarnation, self.version) > (other.incarnation, other.version)
    }
}

/// Appends a length-prefixed record to a payload. Returns false, and appends nothing, if it does not fit.
#[must_use]
fn append(payload: &mut Vec<u8>, record: &Encoded) -> bool {
    payload.len() + 2 + record.bytes.len() <= MAX_PAYLOAD && put_counted(payload, &record.bytes)
}

/// Decodes the records that [`append`] wrote. Stops at a length prefix that points past the end.
fn records(payload: &[u8]) -> impl Iterator<Item = Result<Record, RecordError>> {
    let mut bytes = Reader::new(payload);
    std::iter::from_fn(move || {
        if bytes.is_empty() {
            return None;
        }
        let Some(record) = bytes.counted() else {
            bytes = Reader::new(&[]);
            return Some(Err(RecordError::Truncated));
        };
        Some(Record::decode(record))
    })
}

#[test]
fn booting_node_publishes_its_fault_and_the_real_health_of_kube_proxy() {
    let mut booting = record();
    booting.facts.kube_proxy = KubeProxy::Healthy;
    booting.facts.fault = Some(NodeFault::Booting);

    let section = [STATUS, 0, 4, DRAINING | HOLDING, 1, 3, BOOTING];
    assert!(bytes(&booting).windows(section.len()).any(|window| window == section));
    assert_eq!(Record::decode(&bytes(&booting)), Ok(booting));
}
