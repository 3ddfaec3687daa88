//! A session against a scripted router. The router's messages are written by hand; ours are read by the library.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use ipnet::IpNet;
use netgauze_bgp_pkt::BgpMessage;
use netgauze_bgp_pkt::capabilities::BgpCapability;
use netgauze_bgp_pkt::path_attribute::{MpReach, MpUnreach, PathAttributeValue};
use netgauze_bgp_pkt::update::BgpUpdateMessage;
use netgauze_bgp_pkt::wire::deserializer::BgpParsingContext;
use netgauze_parse_utils::reader::SliceReader;
use netgauze_parse_utils::traits::ParseFromWithOneInput;
use proptest::prelude::*;

use super::*;
use crate::testing::epoch;

mod hold_time;
mod silence;
mod staged;

const NODE_ID: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 10);
const IPV4: &[u8] = &[1, 4, 0, 1, 0, 1];
const IPV6: &[u8] = &[1, 4, 0, 2, 0, 1];
const AS_64500: &[u8] = &[65, 4, 0, 0, 0xfb, 0xf4];
const EXTENDED_NEXT_HOP: &[u8] = &[5, 6, 0, 1, 0, 1, 0, 2];

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[0xff; 16][..], &(19 + body.len() as u16).to_be_bytes(), &[kind], body].concat()
}

fn keepalive() -> Vec<u8> {
    message(4, &[])
}

/// The OPEN of router 192.0.2.1 in AS 64500, with a hold time of 9 s.
fn open(capabilities: &[&[u8]]) -> Vec<u8> {
    let parameters: Vec<u8> = capabilities.iter().flat_map(|it| [&[2, it.len() as u8], *it].concat()).collect();
    message(1, &[&[4, 0xfb, 0xf4, 0, 9, 192, 0, 2, 1, parameters.len() as u8][..], &parameters].concat())
}

fn config() -> PeerConfig {
    PeerConfig::new("router", 64512, PeerAsn::Exactly(64500), Target::Address([192, 0, 2, 1].into()))
}

fn prefixes(texts: &[&str]) -> Vec<IpNet> {
    texts.iter().map(|text| text.parse().unwrap()).collect()
}

fn table(prefixes: &[IpNet], attributes: Attributes) -> RouteTable {
    let attributes = Arc::new(attributes);
    prefixes.iter().map(|prefix| (*prefix, Arc::clone(&attributes))).collect()
}

fn plain(texts: &[&str]) -> RouteTable {
    table(&prefixes(texts), Attributes::default())
}

fn hosts(range: std::ops::Range<u32>) -> Vec<IpNet> {
    range.map(|index| IpAddr::V4((0x0a00_0000 + index).into()).into()).collect()
}

fn local(connection: &str) -> LocalAddresses {
    LocalAddresses { connection: connection.parse().unwrap(), ipv4: None, ipv6: None }
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn decode(mut bytes: &[u8]) -> Vec<BgpMessage> {
    let mut messages = Vec::new();
    while !bytes.is_empty() {
        let (first, rest) = bytes.split_at(u16::from_be_bytes([bytes[16], bytes[17]]).into());
        assert!(first.len() <= 4096);
        messages.push(BgpMessage::parse(&mut SliceReader::new(first), &mut BgpParsingContext::default()).unwrap());
        bytes = rest;
    }
    messages
}

fn updates(bytes: &[u8]) -> Vec<BgpUpdateMessage> {
    decode(bytes).into_iter().filter_map(|it| if let BgpMessage::Update(it) = it { Some(it) } else { None }).collect()
}

/// The announced and the withdrawn prefixes.
fn changes(bytes: &[u8]) -> (Vec<IpNet>, Vec<IpNet>) {
    let (mut announced, mut withdrawn) = (Vec::new(), Vec::new());
    for update in updates(bytes) {
        announced.extend(update.nlri().iter().map(|it| IpNet::V4(it.network().address())));
        withdrawn.extend(update.withdraw_routes().iter().map(|it| IpNet::V4(it.network().address())));
        for value in update.path_attributes().iter().map(|it| it.value()) {
            if let PathAttributeValue::MpReach(MpReach::Ipv6Unicast { nlri, .. }) = value {
                announced.extend(nlri.iter().map(|it| IpNet::V6(it.network().address())));
            } else if let PathAttributeValue::MpUnreach(MpUnreach::Ipv6Unicast { nlri }) = value {
                withdrawn.extend(nlri.iter().map(|it| IpNet::V6(it.network().address())));
            }
        }
    }
    (announced, withdrawn)
}

struct Rig {
    session: Session,
    now: Instant,
}

impl Rig {
    fn new(config: PeerConfig, routes: RouteTable) -> Self {
        let now = epoch();
        Self { session: Session::new(Peer { stage: Default::default(), config, routes }, 1, now), now }
    }

    /// An established IPv4 session that has sent its routes.
    fn established(config: PeerConfig, routes: RouteTable) -> Self {
        let mut rig = Self::new(config, routes);
        rig.establish(local("192.0.2.10"), &[IPV4, AS_64500]);
        rig
    }

    /// Waits for the next attempt, and returns how long that took.
    fn attempt(&mut self) -> Duration {
        let waited = self.wait();
        assert_eq!(self.session.poll_output(), Some(Output::Connect));
        waited
    }

    /// Returns our OPEN.
    fn connect(&mut self, local: LocalAddresses) -> Vec<u8> {
        self.attempt();
        self.session.handle_connected(local, NODE_ID, self.now);
        self.read()
    }

    /// Returns what follows our OPEN.
    fn establish(&mut self, local: LocalAddresses, capabilities: &[&[u8]]) -> Vec<u8> {
        self.connect(local);
        self.write(&[open(capabilities), keepalive()].concat());
        assert_eq!(self.session.state(), State::Established, "{:?}", self.session.error());
        self.read()
    }

    fn wait(&mut self) -> Duration {
        let waited = self.session.poll_timeout().unwrap().saturating_duration_since(self.now);
        self.now += waited;
        self.session.handle_timeout(self.now);
        waited
    }

    fn write(&mut self, bytes: &[u8]) {
        self.session.handle_received(bytes, self.now);
    }

    fn read(&mut self) -> Vec<u8> {
        let mut bytes = Vec::new();
        while !self.session.pending().is_empty() {
            let length = self.session.pending().len().min(1000);
            bytes.extend(&self.session.pending()[..length]);
            self.session.handle_sent(length, self.now);
        }
        bytes
    }

    fn set_routes(&mut self, routes: RouteTable) {
        self.session
            .handle_peer(Peer { stage: Default::default(), config: self.session.config().clone(), routes }, self.now);
    }

    /// The code and subcode of the NOTIFICATION with which the connection was closed.
    fn closed_with(&mut self) -> Option<(u8, u8)> {
        let Some(Output::Close(last)) = self.session.poll_output() else { panic!("the connection is still open") };
        let mut rest = last.as_slice();
        while let Some((message, next)) = message::split(rest).unwrap() {
            if let message::Message::Notification { code, subcode, .. } = message {
                return Some((code, subcode));
            }
            rest = next;
        }
        None
    }

    fn error(&self) -> String {
        self.session.error().unwrap().to_string()
    }
}

#[test]
fn open_offers_the_family_route_refresh_and_four_byte_as() {
    let sent = Rig::new(PeerConfig { local_asn: 4_200_000_001, ..config() }, plain(&[])).connect(local("192.0.2.10"));
    let fixed = [4, 0x5b, 0xa0, 0, 9, 192, 0, 2, 10, 16, 2, 14];
    assert_eq!(sent, message(1, &[&fixed, IPV4, &[2, 0], &[65, 4, 0xfa, 0x56, 0xea, 0x01]].concat()));
}

#[test]
fn session_that_another_speaker_held_connects_within_five_seconds_of_its_release() {
    for connect_time in [None, Some(Duration::from_secs(120))] {
        let mut rig = Rig::new(PeerConfig { connect_time, ..config() }, plain(&[]));
        let reject = |rig: &mut Rig| {
            rig.connect(local("192.0.2.10"));
            rig.session.handle_closed("the router closed it", rig.now);
            assert!(rig.closed_with().is_none() && rig.session.is_rejected());
        };
        for _ in 0..10 {
            reject(&mut rig);
            rig.session.handle_held_locally(rig.now);
            assert!(rig.error().starts_with("another BGP speaker on this node holds the session"));
            assert!(!rig.session.starts_bfd_first());
        }
        // The other speaker exits, and the router is not ready for the first attempt after that.
        let released = rig.now;
        reject(&mut rig);
        assert_eq!(rig.session.error(), Some(&Error::ClosedEarly));
        rig.establish(local("192.0.2.10"), &[IPV4, AS_64500]);
        assert!(rig.now - released < Duration::from_secs(5), "{:?}", rig.now - released);
    }
}

#[test]
fn external_peer_gets_origin_igp_and_no_local_pref() {
    let attributes = Attributes { local_pref: 200, ..Attributes::default() };
    let mut rig = Rig::new(config(), table(&prefixes(&["198.51.100.7/32"]), attributes));
    let sent = rig.establish(local("192.0.2.10"), &[IPV4, AS_64500]);
    let path = [0x40, 1, 1, 0, 0x40, 2, 6, 2, 1, 0, 0, 0xfc, 0, 0x40, 3, 4, 192, 0, 2, 10];
    let update = message(2, &[&[0, 0, 0, 20][..], &path, &[32, 198, 51, 100, 7]].concat());
    assert_eq!(sent, [keepalive(), update, message(2, &[0; 4])].concat());
}

#[test]
fn internal_peer_gets_an_empty_path_and_local_pref_100_until_a_drain() {
    let one = prefixes(&["198.51.100.7/32"]);
    let attributes = Attributes { prepend: 3, ..Attributes::default() };
    let mut rig = Rig::new(PeerConfig { local_asn: 64500, ..config() }, table(&one, attributes.clone()));
    let sent = rig.establish(local("192.0.2.10"), &[IPV4, AS_64500]);
    assert!(contains(&sent, &[0x40, 2, 0, 0x40, 3]) && contains(&sent, &[0x40, 5, 4, 0, 0, 0, 100]));
    rig.set_routes(table(&one, Attributes { graceful_shutdown: true, ..attributes }));
    assert!(contains(&rig.read(), &[0x40, 5, 4, 0, 0, 0, 0, 0xc0, 8, 4, 0xff, 0xff, 0, 0]));
}

#[test]
fn every_optional_attribute_is_encoded() {
    let attributes = Attributes {
        med: Some(7),
        prepend: 1,
        communities: [0xfc00_0001].into(),
        large_communities: [[1, 2, 3]].into(),
        link_bandwidth: Some(2),
        ..Attributes::default()
    };
    let mut rig = Rig::new(config(), table(&hosts(0..1), attributes));
    let sent = rig.establish(local("192.0.2.10"), &[IPV4, AS_64500]);
    assert!(contains(&sent, &[0x40, 2, 10, 2, 2, 0, 0, 0xfc, 0, 0, 0, 0xfc, 0]));
    assert!(contains(&sent, &[0x80, 4, 4, 0, 0, 0, 7]));
    assert!(contains(&sent, &[0xc0, 8, 4, 0xfc, 0, 0, 1]));
    assert!(contains(&sent, &[&[0xc0, 16, 8, 0x40, 4, 0xfc, 0][..], &250_000_f32.to_be_bytes()].concat()));
    assert!(contains(&sent, &[0xc0, 32, 12, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3]));
}

#[test]
fn router_without_capabilities_gets_ipv4_only_and_two_byte_paths() {
    assert_eq!(open(&[]).len(), 29);
    let both = LocalAddresses { ipv6: "2001:db8::10".parse().ok(), ..local("192.0.2.10") };
    let routes = plain(&["198.51.100.7/32", "2001:db8:1::7/128"]);
    let mut rig = Rig::new(PeerConfig { dual_stack: true, ..config() }, routes.clone());
    assert!(contains(&rig.establish(both, &[]), &[0x40, 2, 4, 2, 1, 0xfc, 0]));
    assert_eq!(rig.session.prefixes_sent(), 1);
    assert_eq!(rig.session.limitation(), Some(Limitation::FamilyNotNegotiated(Family::V6)));

    let sent = Rig::new(PeerConfig { local_asn: 4_200_000_001, ..config() }, routes).establish(both, &[]);
    assert!(contains(&sent, &[0x40, 2, 4, 2, 1, 0x5b, 0xa0]), "AS_PATH has AS_TRANS");
    assert!(contains(&sent, &[0xc0, 17, 6, 2, 1, 0xfa, 0x56, 0xea, 0x01]), "AS4_PATH has the real number");
}

#[test]
fn router_that_rejects_capabilities_gets_an_open_without_them() {
    let mut rig = Rig::new(config(), plain(&[]));
    rig.connect(local("192.0.2.10"));
    rig.write(&message(3, &[2, 4]));
    assert_eq!(rig.closed_with(), None);
    assert_eq!(rig.connect(local("192.0.2.10")).len(), 29);
}

#[test]
fn unknown_and_broken_capabilities_do_not_hide_later_ones() {
    let capabilities = [&[200, 1, 9][..], &[1, 4, 0x77, 0x77, 0, 1], &[8, 4, 0, 1, 4, 1], IPV4, AS_64500].concat();
    let sent =
        Rig::new(config(), table(&hosts(0..1), Attributes::default())).establish(local("192.0.2.10"), &[&capabilities]);
    assert_eq!(changes(&sent).0, hosts(0..1));
}

#[test]
fn open_with_extended_parameter_lengths_is_accepted() {
    let mut rig = Rig::new(config(), plain(&[]));
    rig.connect(local("192.0.2.10"));
    rig.write(&message(1, &[&[4, 0x5b, 0xa0, 0, 9, 192, 0, 2, 1, 255, 255, 0, 9, 2, 0, 6], AS_64500].concat()));
    assert_eq!(rig.session.state(), State::OpenConfirm);
}

#[test]
fn ten_thousand_prefixes_are_packed_and_a_change_sends_only_the_difference() {
    let mut rig = Rig::new(config(), table(&hosts(0..10_000), Attributes::default()));
    let sent = rig.establish(local("192.0.2.10"), &[IPV4, AS_64500]);
    assert_eq!(changes(&sent), (hosts(0..10_000), Vec::new()));
    assert_eq!(updates(&sent).len(), 13 + 1, "810 prefixes in each, and End-of-RIB");
    rig.set_routes(table(&hosts(2000..10_001), Attributes::default()));
    assert_eq!(changes(&rig.read()), (hosts(10_000..10_001), hosts(0..2000)));
    assert_eq!(rig.session.prefixes_sent(), 8001);
    rig.set_routes(table(&hosts(2000..10_001), Attributes::default()));
    assert!(rig.read().is_empty());
}

#[test]
fn ipv6_prefixes_with_many_communities_fit_their_messages() {
    let host = |index: u128| IpNet::from(IpAddr::V6((0x2001_0db8 << 96 | index).into()));
    let many: Vec<_> = (0..1000).map(host).collect();
    let config = PeerConfig { target: Target::Address("2001:db8::1".parse().unwrap()), ..config() };
    let mut rig = Rig::new(config, plain(&[]));
    rig.establish(local("2001:db8::10"), &[IPV6, AS_64500]);
    for count in 55..80 {
        rig.set_routes(table(&many, Attributes { communities: (0..count).collect(), ..Attributes::default() }));
        assert_eq!(changes(&rig.read()).0, many);
    }
    rig.set_routes(table(&many, Attributes { communities: (0..1100).collect(), ..Attributes::default() }));
    assert_eq!(changes(&rig.read()), (Vec::new(), many));
    assert_eq!((rig.session.prefixes_sent(), rig.session.limitation()), (0, Some(Limitation::Oversized(1000))));
}

#[test]
fn ipv6_routes_over_ipv4_wait_for_an_ipv6_address_of_the_interface() {
    let mut rig = Rig::new(PeerConfig { dual_stack: true, ..config() }, plain(&["2001:db8:1::7/128"]));
    assert!(changes(&rig.establish(local("192.0.2.10"), &[IPV4, IPV6, AS_64500])).0.is_empty());
    assert!(rig.session.limitation().unwrap().to_string().contains("has no IPv6 address"));
    let address: std::net::Ipv6Addr = "2001:db8::10".parse().unwrap();
    rig.session.handle_local_addresses(LocalAddresses { ipv6: Some(address), ..local("192.0.2.10") }, rig.now);
    assert!(contains(&rig.read(), &[&[0, 2, 1, 16][..], &address.octets()].concat()));
    assert_eq!((rig.session.prefixes_sent(), rig.session.limitation()), (1, None));
}

#[test]
fn unnumbered_session_sends_ipv4_routes_with_an_ipv6_next_hop_only_if_the_router_agrees() {
    let config = PeerConfig { target: Target::Unnumbered { interface: "eth1".into() }, ..config() };
    let routes = plain(&["198.51.100.7/32"]);
    assert!(contains(&Rig::new(config.clone(), routes.clone()).connect(local("fe80::10")), EXTENDED_NEXT_HOP));

    let mut rig = Rig::new(config.clone(), routes.clone());
    let sent = rig.establish(local("fe80::10"), &[IPV4, AS_64500, EXTENDED_NEXT_HOP]);
    let hop = "fe80::10".parse::<std::net::Ipv6Addr>().unwrap().octets();
    assert!(contains(&sent, &[&[0, 1, 1, 32][..], &hop, &hop, &[0, 32, 198, 51, 100, 7]].concat()));
    rig.set_routes(plain(&[]));
    assert!(contains(&rig.read(), &[0x80, 15, 8, 0, 1, 1, 32, 198, 51, 100, 7]));

    let mut rig = Rig::new(config, routes);
    rig.establish(local("fe80::10"), &[IPV4, AS_64500]);
    assert_eq!(rig.session.limitation(), Some(Limitation::NoNextHop(Family::V4)));
}

#[test]
fn daemon_on_loopback_gets_the_nodes_address_as_next_hop() {
    let addresses = LocalAddresses { ipv4: Some(NODE_ID), ..local("127.0.0.1") };
    let sent = Rig::new(config(), plain(&["198.51.100.7/32"])).establish(addresses, &[IPV4, AS_64500]);
    assert!(contains(&sent, &[0x40, 3, 4, 192, 0, 2, 10]));
}

#[test]
fn mute_router_is_left_at_hold_time_and_the_next_connection_gets_all_routes() {
    let mut rig = Rig::established(hold_time::with_hold_time(9), table(&hosts(0..3), Attributes::default()));
    for _ in 0..2 {
        assert_eq!((rig.wait(), rig.read()), (Duration::from_secs(3), keepalive()));
    }
    assert_eq!((rig.wait(), rig.closed_with()), (Duration::from_secs(3), Some((4, 0))));
    assert_eq!(rig.error(), "hold timer expired: no message from the router for 9 s");
    assert_eq!(changes(&rig.establish(local("192.0.2.10"), &[IPV4, AS_64500])).0, hosts(0..3));
    assert_eq!(rig.session.error(), None);
}

#[test]
fn hold_time_zero_runs_no_timer() {
    let rig = Rig::established(PeerConfig { hold_time: Duration::ZERO, first_hold_time: None, ..config() }, plain(&[]));
    assert_eq!(rig.session.poll_timeout(), None);
}

#[test]
fn router_that_stops_reading_gets_no_backlog_and_is_left() {
    let mut rig = Rig::established(config(), plain(&[]));
    rig.set_routes(table(&hosts(0..100), Attributes::default()));
    let waiting = rig.session.pending().len();
    for second in 1..18 {
        rig.now += Duration::from_secs(1);
        rig.set_routes(table(&hosts(second..second + 100), Attributes::default()));
        rig.write(&[keepalive(), message(5, &[0, 1, 0, 1])].concat());
        rig.session.handle_timeout(rig.now);
        assert_eq!(rig.session.pending().len(), waiting);
    }
    assert_eq!((rig.wait(), rig.closed_with()), (Duration::from_secs(1), Some((8, 0))));
}

#[test]
fn received_routes_are_neither_kept_nor_sent_on() {
    let mut rig = Rig::established(config(), plain(&["198.51.100.7/32"]));
    let before = rig.session.snapshot(rig.now);
    for index in 0..100_000_u32 {
        let path = [0, 0, 0, 14, 0x40, 1, 1, 0, 0x40, 2, 0, 0x40, 3, 4, 192, 0, 2, 1, 32];
        let update = message(2, &[&path[..], &(0x0a00_0000 + index).to_be_bytes()].concat());
        let (first, second) = update.split_at(index as usize % update.len());
        rig.write(first);
        rig.write(second);
    }
    assert_eq!(rig.session.counters().updates_received, 100_000);
    assert_eq!(rig.session.snapshot(rig.now), before);
}

#[test]
fn route_refresh_sends_the_family_again() {
    let mut rig = Rig::established(config(), table(&hosts(0..3), Attributes::default()));
    rig.write(&message(5, &[0, 2, 0, 1]));
    assert!(rig.read().is_empty(), "IPv6 was not negotiated");
    rig.write(&message(5, &[0, 1, 0, 1]));
    assert_eq!(changes(&rig.read()).0, hosts(0..3));
}

#[test]
fn only_a_graceful_restart_closes_without_cease() {
    for (graceful_restart, shutdown, expected) in [
        (true, Shutdown::Restart, None),
        (false, Shutdown::Restart, Some((6, 2))),
        (true, Shutdown::Leave, Some((6, 2))),
        (true, Shutdown::Deconfigured, Some((6, 3))),
    ] {
        let mut rig = Rig::established(PeerConfig { graceful_restart, ..config() }, plain(&[]));
        rig.session.handle_shutdown(shutdown);
        assert_eq!((rig.closed_with(), rig.session.poll_timeout()), (expected, None));
    }
}

#[test]
fn first_open_has_the_restart_bit_and_end_of_rib_follows_the_last_route() {
    let bits = |sent: Vec<u8>| {
        let [BgpMessage::Open(open)] = &decode(&sent)[..] else { panic!("not an OPEN") };
        let Some(BgpCapability::GracefulRestartCapability(it)) = open.capabilities().pop() else { panic!("missing") };
        (it.restart(), it.address_families()[0].forwarding_state(), it.time())
    };
    let routes = table(&hosts(0..2000), Attributes::default());
    let mut rig = Rig::new(PeerConfig { graceful_restart: true, ..config() }, routes);
    assert_eq!(bits(rig.connect(local("192.0.2.10"))), (true, true, 120));
    rig.write(&[open(&[IPV4, AS_64500]), keepalive()].concat());
    let markers: Vec<_> = updates(&rig.read()).iter().map(|update| update.end_of_rib().is_some()).collect();
    assert_eq!(markers, [false, false, false, true]);
    rig.session.handle_closed("reset", rig.now);
    rig.closed_with();
    assert_eq!(bits(rig.connect(local("192.0.2.10"))), (false, true, 120));
}

#[test]
fn only_settings_of_the_connection_reset_it() {
    let mut rig = Rig::established(config(), plain(&[]));
    let timers = Some(Duration::from_secs(2));
    let harmless =
        PeerConfig { bfd: Some(Default::default()), connect_time: timers, keepalive_time: timers, ..config() };
    rig.session.handle_peer(Peer { stage: Default::default(), config: harmless, routes: plain(&[]) }, rig.now);
    let (output, bfd_start, keepalive) = (rig.session.poll_output(), rig.wait(), rig.wait());
    assert_eq!((output, bfd_start + keepalive), (None, Duration::from_secs(2)));
    let config = PeerConfig { password: Some(Password::new("secret")), ..config() };
    assert!(!format!("{config:?}").contains("secret"));
    rig.session.handle_peer(Peer { stage: Default::default(), config, routes: plain(&[]) }, rig.now);
    assert_eq!((rig.closed_with(), rig.attempt()), (Some((6, 6)), Duration::ZERO));
}

#[test]
fn reset_with_bfd_leaves_the_router_time_to_delete_its_neighbor() {
    let old = PeerConfig { bfd: Some(Default::default()), ..config() };
    let mut rig = Rig::established(old.clone(), plain(&[]));
    let config = PeerConfig { password: Some(Password::new("secret")), ..old };
    rig.session.handle_peer(Peer { stage: Default::default(), config, routes: plain(&[]) }, rig.now);
    assert_eq!((rig.closed_with(), rig.attempt()), (Some((6, 6)), Duration::from_millis(500)));
}

/// The fixed settings of [`config`], as every release hashes them.
const SETTINGS: &str = "64512 64500 192.0.2.1 179   90 false false   false ";

fn with_password(password: &str, digest: u8) -> PeerConfig {
    PeerConfig { password: Some(Password::new(password).with_digest([digest; 32])), ..config() }
}

fn snapshot_json(config: PeerConfig) -> serde_json::Value {
    let rig = Rig::established(config, plain(&[]));
    serde_json::to_value(rig.session.snapshot(rig.now).unwrap()).unwrap()
}

fn state_after_handover(snapshot: &serde_json::Value, config: PeerConfig) -> State {
    let snapshot = serde_json::from_str(&snapshot.to_string()).unwrap();
    Session::resume(Peer { stage: Default::default(), config, routes: plain(&[]) }, snapshot, 1, epoch()).state()
}

#[test]
fn fingerprint_is_the_same_in_every_release() {
    assert_eq!(snapshot_json(config())["fingerprint"], crate::hash::fnv1a(SETTINGS.as_bytes()));
}

#[test]
fn handover_depends_on_the_password_only_through_its_keyed_digest() {
    let snapshot = snapshot_json(with_password("secret", 1));
    assert_eq!(snapshot, snapshot_json(with_password("other", 1)));
    assert_eq!(state_after_handover(&snapshot, with_password("secret", 1)), State::Established);
    assert_eq!(state_after_handover(&snapshot, with_password("other", 2)), State::Idle);
    assert_eq!(state_after_handover(&snapshot, config()), State::Idle);
    assert_eq!(state_after_handover(&snapshot_json(config()), with_password("secret", 1)), State::Idle);
}

#[test]
fn new_digest_of_the_same_password_keeps_the_session() {
    let mut rig = Rig::established(with_password("secret", 1), plain(&[]));
    rig.session.handle_peer(
        Peer { stage: Default::default(), config: with_password("secret", 2), routes: plain(&[]) },
        rig.now,
    );
    assert_eq!(rig.session.state(), State::Established);
}

#[test]
fn timeout_names_a_line_break_in_the_password_first_and_hides_the_password() {
    let error = ConnectFailure::TimedOut { on_link: true }.explain(&with_password("secret\n", 1)).to_string();
    assert!(error.starts_with("the TCP MD5 password ends in a line break") && !error.contains("secret"), "{error}");
}

#[test]
fn unsupported_capability_blames_the_family_only_if_the_router_lacks_it() {
    let lacks_ipv4 = "has not enabled IPv4 unicast";
    for (first, data, expected) in [
        (open(&[IPV6, AS_64500]), &[][..], lacks_ipv4),
        (Vec::new(), &[], lacks_ipv4),
        (open(&[IPV4, IPV6, AS_64500]), IPV6, "requires a capability"),
        (Vec::new(), &[64, 0], "requires a capability"),
    ] {
        let mut rig = Rig::new(config(), plain(&[]));
        rig.connect(local("192.0.2.10"));
        rig.write(&[first, message(3, &[&[2, 7], data].concat())].concat());
        assert!(rig.error().contains(expected), "{}", rig.error());
    }
}

#[test]
fn bfd_down_from_the_router_names_the_missing_profile() {
    let error = Error::Notified(Notification::new(super::message::BFD_DOWN));
    assert!(error.describe(&config(), None).contains("remove BFD from the router"));
    assert_eq!(error.describe(&PeerConfig { bfd: Some(Default::default()), ..config() }, None), error.to_string());
}

#[test]
fn rejected_session_names_strict_mode_only_if_bfd_starts_after_bgp() {
    let names_it = |bfd, bfd_strict| {
        Error::ClosedEarly.describe(&PeerConfig { bfd, bfd_strict, ..config() }, None).contains("bfdStrictMode")
    };
    let profile = Some(Default::default());
    assert_eq!([names_it(profile, false), names_it(profile, true), names_it(None, false)], [true, false, false]);
}

#[test]
fn bfd_starts_first_once_the_router_has_closed_every_connection_for_five_seconds() {
    let mut rig = Rig::new(PeerConfig { connect_time: Some(Duration::from_secs(3)), ..config() }, plain(&[]));
    for expected in [false, false, true] {
        rig.attempt();
        rig.session.handle_connected(local("192.0.2.10"), NODE_ID, rig.now);
        rig.session.handle_closed("reset", rig.now);
        rig.closed_with();
        assert_eq!(rig.session.starts_bfd_first(), expected);
    }
    rig.attempt();
    rig.session.handle_connect_failed(ConnectFailure::Refused, rig.now);
    assert!(!rig.session.starts_bfd_first());
}

#[test]
fn bfd_starts_200_ms_after_bgp_and_outlives_only_a_path_failure() {
    let with_bfd = || Rig::established(PeerConfig { bfd: Some(Default::default()), ..config() }, plain(&[]));
    let mut rig = with_bfd();
    assert!(!rig.session.needs_bfd(false));
    assert_eq!(rig.wait(), Duration::from_millis(200));
    assert!(rig.session.needs_bfd(false));
    rig.session.handle_bfd_down(rig.now);
    assert_eq!((rig.session.needs_bfd(true), rig.session.needs_bfd(false)), (true, false));

    let mut rig = with_bfd();
    rig.session.handle_closed("reset", rig.now);
    assert!(!rig.session.needs_bfd(true));
}

#[test]
fn next_hops_come_from_the_connections_interface_and_avoid_floating_addresses() {
    let all = [(1, "192.0.2.5/32"), (1, "192.0.2.10/24"), (1, "2001:db8::10/64"), (2, "10.0.0.1/8")].map(
        |(interface, text)| {
            let subnet: IpNet = text.parse().unwrap();
            InterfaceAddress { interface, address: subnet.addr(), subnet, is_stable: true }
        },
    );
    let chosen = LocalAddresses::choose(&all, all[2].address, 0, None);
    assert_eq!((chosen.ipv4, chosen.ipv6), (Some(NODE_ID), "2001:db8::10".parse().ok()));
}

#[test]
fn bfd_down_ends_the_connection_and_bfd_up_ends_the_wait() {
    let mut rig = Rig::established(config(), plain(&[]));
    rig.session.handle_bfd_down(rig.now);
    assert_eq!(rig.closed_with(), Some((6, 10)));
    rig.session.handle_bfd_up(rig.now);
    assert_eq!(rig.attempt(), Duration::ZERO);
}

#[test]
fn rejected_connection_is_named_and_retried_ever_more_slowly() {
    let mut rig = Rig::new(config(), plain(&[]));
    rig.attempt();
    for limit in [1, 2, 4, 5, 5, 5, 5].map(Duration::from_secs) {
        rig.session.handle_connected(local("192.0.2.10"), NODE_ID, rig.now);
        rig.write(&message(3, &[6, 5]));
        rig.closed_with();
        assert!((limit * 3 / 4..=limit).contains(&rig.attempt()));
    }
    assert!(rig.error().contains("Connection Rejected") && rig.error().contains("another BGP daemon"));
}

#[test]
fn silent_router_gets_hints_that_fit_the_settings() {
    let explain = |config: PeerConfig, on_link| ConnectFailure::TimedOut { on_link }.explain(&config).to_string();
    let off_link = explain(config(), false);
    assert!(off_link.contains("set ebgpMultiHop") && off_link.contains("set ttlSecurity"), "{off_link}");
    assert!(!explain(config(), true).contains("ebgpMultiHop"));
    let protected = explain(PeerConfig { password: Some(Password::new("secret")), multihop: true, ..config() }, false);
    assert_eq!(protected, "connection to port 179 timed out; check that the router has the same TCP MD5 password");
}

#[test]
fn multihop_and_ttl_security_each_work_alone() {
    let ttls = |config: PeerConfig| (config.ttl(), config.minimum_ttl(), config.bfd_is_multihop(true));
    assert_eq!(ttls(config()), (1, None, false));
    assert_eq!(ttls(PeerConfig { multihop: true, ..config() }), (255, None, true));
    assert_eq!(ttls(PeerConfig { ttl_security: Some(1), ..config() }), (255, Some(255), false));
    assert_eq!(ttls(PeerConfig { ttl_security: Some(3), ..config() }), (255, Some(253), true));
    assert_eq!(ttls(PeerConfig { bfd_multihop: Some(true), ..config() }), (1, None, true));
    assert_eq!(ttls(PeerConfig { multihop: true, bfd_multihop: Some(false), ..config() }), (255, None, false));
}

#[test]
fn wrong_as_is_reported_with_both_numbers_and_not_hidden_by_later_closes() {
    let mut rig = Rig::new(PeerConfig { peer_asn: PeerAsn::Exactly(64501), ..config() }, plain(&[]));
    rig.connect(local("192.0.2.10"));
    rig.write(&open(&[AS_64500]));
    assert_eq!(rig.closed_with(), Some((2, 2)));
    rig.connect(local("192.0.2.10"));
    rig.session.handle_closed("reset", rig.now);
    assert_eq!(rig.error(), "bad peer AS: the router is in AS 64500, but peerASN is 64501");
}

#[test]
fn dynamic_asn_accepts_only_its_side() {
    for (local_asn, peer_asn, state) in [
        (64512, PeerAsn::External, State::OpenConfirm),
        (64500, PeerAsn::External, State::Idle),
        (64500, PeerAsn::Internal, State::OpenConfirm),
        (64512, PeerAsn::Internal, State::Idle),
    ] {
        let mut rig = Rig::new(PeerConfig { local_asn, peer_asn, ..config() }, plain(&[]));
        rig.connect(local("192.0.2.10"));
        rig.write(&open(&[AS_64500]));
        assert_eq!(rig.session.state(), state);
    }
}

#[test]
fn notifications_are_put_into_words() {
    for (notification, expected) in [
        (&[2, 3][..], "the router (ID 192.0.2.1) rejected this node's ID 192.0.2.10"),
        (&[2, 2], "the router (AS 64500) rejected this node's AS 64512"),
        (b"\x06\x02\x08new\ncard", "Administrative Shutdown (6/2): \"new card\""),
        (&[99, 1], "unknown error (99/1)"),
    ] {
        let mut rig = Rig::new(config(), plain(&[]));
        rig.connect(local("192.0.2.10"));
        rig.write(&[open(&[AS_64500]), message(3, notification)].concat());
        assert!(rig.error().contains(expected), "{}", rig.error());
    }
}

#[test]
fn default_router_id_differs_between_nodes() {
    assert_eq!(local("192.0.2.10").default_router_id("a", None), NODE_ID);
    assert_eq!(local("2001:db8::10").default_router_id("a", Some(NODE_ID.into())), NODE_ID);
    for connection in ["2001:db8::10", "127.0.0.1"] {
        assert_ne!(local(connection).default_router_id("a", None), local(connection).default_router_id("b", None));
    }
}

#[test]
fn malformed_open_gets_its_notification() {
    for (body, expected) in [
        (&[3, 0xfb, 0xf4, 0, 9, 192, 0, 2, 1, 0][..], (2, 1)),
        (&[4, 0xfb, 0xf4, 0, 2, 192, 0, 2, 1, 0], (2, 6)),
        (&[4, 0xfb, 0xf4, 0, 9, 0, 0, 0, 0, 0], (2, 3)),
        (&[4, 0xfb, 0xf4, 0, 9, 192, 0, 2, 1, 2, 1, 0], (2, 4)),
        (&[4, 0xfb, 0xf4, 0, 9, 192, 0, 2, 1, 4, 2, 2, 1, 4], (2, 0)),
        (&[4, 0xfb, 0xf4], (1, 2)),
    ] {
        let mut rig = Rig::new(config(), plain(&[]));
        rig.connect(local("192.0.2.10"));
        rig.write(&message(1, body));
        assert_eq!(rig.closed_with(), Some(expected), "{body:?}");
    }
}

#[test]
fn malformed_message_resets_the_session_only_where_rfc_7606_says_so() {
    let attributes = |list: &[u8]| message(2, &[&[0, 0, 0, list.len() as u8], list].concat());
    let unreach = [0x80, 15, 3, 0, 2, 1];
    for (bytes, expected) in [
        (vec![0; 19], Some((1, 1))),
        ([&[0xff; 16][..], &[0x10, 1, 2]].concat(), Some((1, 2))),
        (message(4, &[0]), Some((1, 2))),
        (message(9, &[]), Some((1, 3))),
        (open(&[]), Some((5, 3))),
        (message(2, &[0, 9, 0, 0]), Some((3, 1))),
        (message(2, &[0, 0, 0, 0, 33, 1, 2, 3, 4, 5]), Some((3, 10))),
        (attributes(&[unreach, unreach].concat()), Some((3, 1))),
        (attributes(&[0x80, 14, 7, 0, 2, 1, 2, 0, 0, 0]), Some((3, 9))),
        (attributes(&[0x40, 99, 0]), Some((3, 2))),
        (attributes(&[0x40, 1, 1, 9]), None),
        (attributes(&[0x40, 3, 3, 1, 2, 3]), None),
        (attributes(&[0xc0, 8, 200, 1]), None),
        (attributes(&[0xc0, 99, 0]), None),
    ] {
        let mut rig = Rig::established(config(), plain(&[]));
        rig.write(&bytes);
        let reset = rig.session.state() != State::Established;
        assert_eq!(reset.then(|| rig.closed_with().unwrap()), expected, "{bytes:?}");
    }
}

#[test]
fn resumed_session_finishes_partial_messages_and_withdraws_only_what_is_gone() {
    let mut old = Rig::established(config(), table(&hosts(0..2), Attributes::default()));
    old.set_routes(table(&hosts(0..3), Attributes::default()));
    let started = old.session.pending()[..7].to_vec();
    old.session.handle_sent(7, old.now);
    old.write(&keepalive()[..10]);

    let peer = Peer { stage: Default::default(), config: config(), routes: table(&hosts(1..4), Attributes::default()) };
    let mut new =
        Rig { session: Session::resume(peer, old.session.snapshot(old.now).unwrap(), 2, old.now), now: old.now };
    assert_eq!(new.session.prefixes_sent(), 3);
    new.write(&keepalive()[10..]);
    assert_eq!(changes(&[started, new.read()].concat()), ([hosts(2..3), hosts(1..4)].concat(), hosts(0..1)));
    assert_eq!((new.session.state(), new.session.poll_output()), (State::Established, None));
}

#[test]
fn resumed_session_with_other_settings_is_reset() {
    let old = Rig::established(config(), plain(&[]));
    let peer =
        Peer { stage: Default::default(), config: PeerConfig { local_asn: 64513, ..config() }, routes: plain(&[]) };
    let mut new =
        Rig { session: Session::resume(peer, old.session.snapshot(old.now).unwrap(), 2, old.now), now: old.now };
    assert_eq!(new.closed_with(), Some((6, 6)));
}

proptest! {
    #[test]
    fn router_ends_up_with_the_last_table_however_it_reads(
        steps in prop::collection::vec((prop::collection::btree_map(0..20_u32, 0..3_u32, 0..20), any::<bool>()), 1..10)
    ) {
        let mut rig = Rig::established(config(), plain(&[]));
        let (mut stream, mut last) = (Vec::new(), RouteTable::default());
        for (routes, reads) in steps {
            let route = |(host, med)| (hosts(host..host + 1)[0], Arc::new(Attributes { med: Some(med), ..Attributes::default() }));
            last = routes.into_iter().map(route).collect();
            rig.set_routes(last.clone());
            if reads {
                stream.extend(rig.read());
            }
        }
        stream.extend(rig.read());
        let mut router = std::collections::BTreeMap::new();
        for update in updates(&stream) {
            let med = update.path_attributes().iter().find_map(|it| {
                if let PathAttributeValue::MultiExitDiscriminator(med) = it.value() { Some(med.metric()) } else { None }
            });
            router.retain(|prefix, _| update.withdraw_routes().iter().all(|it| IpNet::V4(it.network().address()) != *prefix));
            router.extend(update.nlri().iter().map(|it| (IpNet::V4(it.network().address()), med)));
        }
        prop_assert_eq!(Vec::from_iter(router), Vec::from_iter(last.routes().map(|(prefix, it)| (*prefix, it.med))));
    }
}
