use super::*;
use crate::address::allocator::tests::{ip, key, service, sharing as consenting, tcp, udp};
use proptest::prelude::*;

fn local(facts: ServiceFacts, app: &str) -> ServiceFacts {
    ServiceFacts { local: true, selector: [("app".to_owned(), app.to_owned())].into(), ..facts }
}

fn learned(all: &[ServiceFacts]) -> Sharing {
    let mut sharing = Sharing::default();
    all.iter().for_each(|facts| _ = sharing.learn(facts));
    sharing
}

fn room(sharing: &Sharing, service: &str) -> Vec<IpAddr> {
    sharing.joinable(&key(service), ip("192.0.2.0"), ip("192.0.2.255")).collect()
}

#[test]
fn each_sharing_conflict_has_a_message_and_the_first_is_reported() {
    let sharing = learned(&[
        consenting("web", 1, "k", &[tcp(80), tcp(443)]),
        consenting("udp", 1, "k", &[udp(80)]),
        consenting("clashes", 1, "k", &[tcp(22), tcp(80), tcp(443)]),
        consenting("other-key", 1, "l", &[tcp(80)]),
        local(consenting("local", 1, "k", &[tcp(80)]), "web"),
        local(consenting("local-too", 1, "k", &[udp(80)]), "web"),
        local(consenting("local-other", 1, "k", &[udp(80)]), "mail"),
        service("plain", 1),
    ]);
    let terms = |one: &str, other: &str| sharing.may_share(&key(one), &key(other)).map_err(|clash| clash.to_string());
    let backends = "to share it both must be externalTrafficPolicy Cluster, or Local with the same selector";
    for (one, other, why) in [
        ("web", "udp", None),
        ("local", "local-too", None),
        ("web", "clashes", Some("both have port 80/TCP")),
        ("web", "other-key", Some("their allow-shared-ip keys differ")),
        ("web", "local", Some(backends)),
        ("local", "local-other", Some(backends)),
        ("web", "plain", Some("both need the annotation allow-shared-ip to share it")),
        ("web", "unknown", Some("both need the annotation allow-shared-ip to share it")),
    ] {
        let expected = why.map_or(Ok(()), |why| Err(why.to_owned()));
        assert_eq!(terms(one, other), expected, "{one} and {other}");
        assert_eq!(terms(other, one), expected, "{other} and {one}");
    }
}

#[test]
fn only_a_change_of_sharing_terms_counts_as_a_change() {
    let mut sharing = Sharing::default();
    assert!(!sharing.learn(&service("web", 1)), "who does not consent says nothing");
    let web = consenting("web", 1, "k", &[tcp(80)]);
    assert!(sharing.learn(&web));
    assert!(!sharing.learn(&ServiceFacts { load_balancer_ip: Some("192.0.2.1".into()), ..web.clone() }));
    let selecting = ServiceFacts { selector: [("app".to_owned(), "web".to_owned())].into(), ..web.clone() };
    assert!(!sharing.learn(&selecting), "a selector counts with Local only");
    assert!(sharing.learn(&ServiceFacts { local: true, ..selecting }));
    assert!(sharing.learn(&consenting("web", 1, "k", &[udp(80)])));
    assert!(sharing.learn(&consenting("web", 1, "", &[udp(80)])), "an empty consent is none");
    assert!(!sharing.learn(&service("web", 1)));
}

#[test]
fn an_address_whose_holders_do_not_agree_can_be_joined_by_nobody() {
    let mut sharing = learned(&[
        consenting("web", 1, "k", &[tcp(80)]),
        consenting("mail", 1, "k", &[tcp(25)]),
        consenting("other", 1, "l", &[tcp(443)]),
        consenting("joins", 1, "k", &[tcp(22)]),
    ]);
    let at = ip("192.0.2.7");
    sharing.index_shared(at, &[key("mail"), key("web")]);
    assert_eq!(room(&sharing, "joins"), [at]);
    sharing.index_shared(at, &[key("mail"), key("other"), key("web")]);
    assert_eq!(room(&sharing, "joins"), Vec::<IpAddr>::new());
    sharing.index_shared(at, &[key("mail"), key("plain"), key("web")]);
    assert_eq!(room(&sharing, "joins"), Vec::<IpAddr>::new());
    sharing.index_shared(at, &[key("mail")]);
    assert_eq!((room(&sharing, "joins"), room(&sharing, "mail")), (vec![at], vec![]));
}

/// Few enough that they conflict often.
const SERVICES: u8 = 6;
const ADDRESSES: u8 = 5;

#[derive(Clone, Debug)]
enum Event {
    Terms { service: u8, consent: u8, local: u8, ports: u8 },
    Goes { service: u8 },
    Takes { service: u8, address: u8 },
    Leaves { service: u8, address: u8 },
}

fn events() -> impl Strategy<Value = Event> {
    prop_oneof![
        3 => (0..SERVICES, 0u8..3, 0u8..3, 0u8..16)
            .prop_map(|(service, consent, local, ports)| Event::Terms { service, consent, local, ports }),
        1 => (0..SERVICES).prop_map(|service| Event::Goes { service }),
        4 => (0..SERVICES, 0..ADDRESSES).prop_map(|(service, address)| Event::Takes { service, address }),
        2 => (0..SERVICES, 0..ADDRESSES).prop_map(|(service, address)| Event::Leaves { service, address }),
    ]
}

/// A reference model with plain numbers and linear search.
#[derive(Default)]
struct Plain {
    /// Consent (0: none), 0 for Cluster or else the number of a selector, a bit for each port.
    terms: BTreeMap<u8, (u8, u8, u8)>,
    sitting: BTreeSet<(u8, u8)>,
}

impl Plain {
    fn at(&self, address: u8) -> Vec<u8> {
        self.sitting.iter().filter(|(_, at)| *at == address).map(|(service, _)| *service).collect()
    }

    fn room(&self, service: u8) -> Vec<u8> {
        let Some((consent, local, ports)) = self.terms.get(&service).copied().filter(|terms| terms.0 > 0) else {
            return Vec::new();
        };
        let agrees = |other: &u8| {
            let terms = self.terms.get(other).copied().unwrap_or_default();
            (terms.0, terms.1) == (consent, local) && terms.2 & ports == 0
        };
        let is_free = |address: &u8| !self.at(*address).is_empty() && self.at(*address).iter().all(agrees);
        (0..ADDRESSES).filter(is_free).collect()
    }
}

fn name(service: u8) -> String {
    format!("s{service}")
}

fn address(number: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, number])
}

fn facts(service: u8, consent: u8, backends: u8, ports: u8) -> ServiceFacts {
    let all = [tcp(1), tcp(2), udp(1), udp(2)];
    let ports: Vec<ServicePort> =
        all.into_iter().enumerate().filter(|(bit, _)| ports & (1 << bit) != 0).map(|p| p.1).collect();
    let consent = if consent == 0 { String::new() } else { format!("k{consent}") };
    let facts = consenting(&name(service), 1, &consent, &ports);
    if backends == 0 { facts } else { local(facts, &backends.to_string()) }
}

fn apply(event: &Event, sharing: &mut Sharing, plain: &mut Plain) {
    let touched: Vec<u8> = match event {
        Event::Terms { service, consent, local, ports } => {
            plain.terms.insert(*service, (*consent, *local, *ports));
            sharing.learn(&facts(*service, *consent, *local, *ports));
            (0..ADDRESSES).collect()
        }
        Event::Goes { service } => {
            plain.terms.remove(service);
            plain.sitting.retain(|(sitting, _)| sitting != service);
            sharing.forget(&key(&name(*service)));
            (0..ADDRESSES).collect()
        }
        Event::Takes { service, address } => {
            plain.sitting.insert((*service, *address));
            vec![*address]
        }
        Event::Leaves { service, address } => {
            plain.sitting.remove(&(*service, *address));
            vec![*address]
        }
    };
    for number in touched {
        let holders: Vec<ServiceKey> = plain.at(number).into_iter().map(|service| key(&name(service))).collect();
        sharing.index_shared(address(number), &holders);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn the_seats_found_are_those_that_a_walk_finds(history in prop::collection::vec(events(), 1..60)) {
        let (mut sharing, mut plain) = (Sharing::default(), Plain::default());
        for event in &history {
            apply(event, &mut sharing, &mut plain);
            for service in 0..SERVICES {
                let found: Vec<IpAddr> = plain.room(service).into_iter().map(address).collect();
                prop_assert_eq!(room(&sharing, &name(service)), found, "{} after {:?}", service, event);
            }
        }
        for service in 0..SERVICES {
            apply(&Event::Goes { service }, &mut sharing, &mut plain);
        }
        let left = (sharing.combined.len(), sharing.groups.len(), sharing.terms.len());
        prop_assert_eq!(left, (0, 0, 0), "of those that are gone nothing stays");
    }

    #[test]
    fn only_seats_between_the_two_ends_are_found(first in 0u8..ADDRESSES, last in 0u8..ADDRESSES) {
        prop_assume!(first <= last);
        let mut sharing = learned(&[consenting("web", 1, "k", &[tcp(80)]), consenting("joins", 1, "k", &[tcp(22)])]);
        (0..ADDRESSES).for_each(|number| sharing.index_shared(address(number), &[key("web")]));
        let found: Vec<_> = sharing.joinable(&key("joins"), address(first), address(last)).collect();
        prop_assert_eq!(found, (first..=last).map(address).collect::<Vec<_>>());
    }
}

#[test]
fn an_address_with_many_ports_is_joined_by_whoever_has_none_of_them() {
    let ports = |from: u16| (from..from + 100).map(tcp).collect::<BTreeSet<_>>();
    let of = |name: &str, ports| ServiceFacts { ports, ..consenting(name, 1, "k", &[]) };
    let (first, last) = (ip("192.0.2.0"), ip("192.0.2.7"));
    let mut sharing = Sharing::default();
    for facts in [of("wide", ports(1_000)), of("late", [tcp(1_099)].into()), of("other", ports(2_000))] {
        sharing.learn(&facts);
    }
    sharing.index_shared(first, &[key("wide")]);
    assert_eq!(sharing.joinable(&key("late"), first, last).count(), 0, "it has the last one of them");
    assert_eq!(sharing.joinable(&key("other"), first, last).collect::<Vec<_>>(), [first]);
}
