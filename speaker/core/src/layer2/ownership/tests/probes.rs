//! Probes for foreign hosts and unknown owners.

use super::*;
use crate::eligibility::Withheld;
use crate::layer2::election::{AddressDecision, Outcome};
use crate::layer2::ownership::new_addresses::SETTLE_TIME;
use crate::layer2::ownership::state::{CLAIM_TIMEOUT, CONFLICT_PROBE_TIMEOUT, YIELD_TIMEOUT};
use crate::view::{Objects, Service, ServiceName};

const ME: &str = "a";
const OTHER: &str = "b";
const FOREIGN: Mac = Mac([2, 9, 9, 9, 9, 9]);
const SECOND: Duration = Duration::from_secs(1);

#[test]
fn newly_allocated_address_is_probed_and_reported_once_unanswered() {
    let mut world = World::started();
    world.give("x", 1, Some(ME));
    assert_eq!((world.take("x"), world.reported("x")), (Take::IfSilent, Reported::Nothing));
    assert!(world.event(&Output::Taken { address: ip("x") }));
    world.update();
    assert_eq!((world.take("x"), world.reported("x")), (Take::IfSilent, Reported::Announced));
    assert_eq!(world.ownership.probe_timeout(), None);
}

#[test]
fn node_owns_the_addresses_that_it_answers_for_when_preemption_ends() {
    for (is_silenced, expected) in [(false, vec![ip("x")]), (true, vec![])] {
        let mut world = World::started();
        world.give("x", 1, Some(ME));
        world.give("y", 1, Some(OTHER));
        world.event(&Output::Taken { address: ip("x") });
        world.update();
        let wanted = [(ip("x"), Some(world.take("x"))), (ip("y"), None)];

        for view in [empty_view(false), empty_view(true)] {
            world.ownership.handle_preemption(&view, &world.reported);
            world.ownership.handle_wanted(&view, wanted, is_silenced, world.now);
        }
        let owned = world.ownership.current_owners(&empty_view(true), &[ip("x"), ip("y")]);
        assert_eq!(Vec::from_iter(owned.into_keys()), expected, "silenced: {is_silenced}");
    }
}

#[test]
fn address_is_reported_if_owners_become_unverified_just_after_it_was_taken() {
    let mut world = World::started();
    world.give("x", 1, Some(ME));
    world.event(&Output::Taken { address: ip("x") });
    world.owners_unverified = true;
    world.update();
    assert_eq!(world.reported("x"), Reported::Announced);
}

#[test]
fn at_a_start_only_addresses_that_were_never_in_service_are_probed() {
    let mut world = World::default();
    world.give("x", 7, Some(ME));
    assert_eq!((world.take("x"), world.reported("x")), (Take::IfSilent, Reported::Nothing));
    world.give("y", 0, Some(ME));
    assert_eq!((world.take("y"), world.reported("y")), (Take::AtOnce, Reported::Announced));
}

#[test]
fn address_in_use_by_a_foreign_host_is_withheld_until_that_host_is_silent() {
    let mut world = World::started();
    world.give("x", 1, Some(ME));
    assert!(world.event(&Output::InUse { address: ip("x"), mac: FOREIGN }));
    assert!(!world.event(&Output::InUse { address: ip("x"), mac: FOREIGN }), "no change");
    world.pass(60 * SECOND);
    assert_eq!((world.take("x"), world.reported("x")), (Take::IfSilent, Reported::InUse));
    assert_eq!(world.ownership.foreign_hosts(), BTreeMap::from([(ip("x"), FOREIGN)]));
    assert!(world.event(&Output::Taken { address: ip("x") }));
    world.update();
    assert_eq!(world.reported("x"), Reported::Announced);
    assert!(world.ownership.foreign_hosts().is_empty());
}

#[test]
fn an_address_without_endpoints_is_still_new_when_they_come() {
    let mut world = World::started();
    world.give("x", 1, None);
    world.pass(600 * SECOND);
    world.elect("x", Some(ME));
    assert_eq!(world.take("x"), Take::IfSilent);
}

#[test]
fn new_address_is_probed_unless_another_node_has_long_owned_it() {
    for (age, take) in [(SECOND, Take::IfSilent), (SETTLE_TIME, Take::AtOnce)] {
        let mut world = World::started();
        world.give("x", 1, Some(OTHER));
        world.now += age;
        world.elect("x", Some(ME));
        assert_eq!(world.take("x"), take, "after {age:?}");
    }
}

#[test]
fn address_that_was_taken_here_is_not_probed_when_it_returns() {
    let mut world = World::started();
    world.give("x", 1, Some(ME));
    world.event(&Output::Taken { address: ip("x") });
    world.elect("x", Some(OTHER));
    world.elect("x", Some(ME));
    assert_eq!((world.take("x"), world.reported("x")), (Take::AtOnce, Reported::Announced));
}

#[test]
fn address_that_another_service_already_held_is_not_new() {
    let mut world = World::started();
    world.give("x", 0, Some(ME));
    world.give("x", 1, Some(ME));
    assert_eq!((world.take("x"), world.reported("x")), (Take::AtOnce, Reported::Announced));
}

#[test]
fn address_reported_in_use_is_probed_even_after_a_start() {
    let mut world = World::default();
    world.service("x", 0, true);
    world.elect("x", Some(ME));
    assert_eq!((world.take("x"), world.reported("x")), (Take::IfSilent, Reported::Nothing));
    world.event(&Output::Taken { address: ip("x") });
    world.update();
    assert_eq!(world.reported("x"), Reported::Announced, "the Service still reports the conflict for a moment");
}

#[test]
fn announced_address_is_not_probed_when_its_service_reports_a_conflict() {
    let mut world = World::started();
    world.give("x", 0, Some(ME));
    world.service("x", 0, true);
    world.update();
    assert_eq!((world.take("x"), world.reported("x")), (Take::AtOnce, Reported::Announced));
}

#[test]
fn without_preemption_an_address_with_unknown_owner_is_probed_even_after_a_start() {
    let mut world = World { stay: true, ..World::default() };
    world.answering.insert(ip("y"), OTHER.into());
    world.give("x", 0, Some(ME));
    world.give("y", 0, Some(ME));
    assert_eq!((world.take("x"), world.reported("x")), (Take::IfSilent, Reported::Nothing));
    assert_eq!(
        (world.take("y"), world.reported("y")),
        (Take::AtOnce, Reported::Announced),
        "its last owner is not a candidate"
    );
}

#[test]
fn reply_from_a_member_that_lost_the_election_ends_the_probe_unless_a_conflict_is_possible() {
    let mut world = World { stay: true, ..World::started() };
    world.give("old", 0, Some(ME));
    world.give("new", 1, Some(ME));
    world.service("used", 0, true);
    world.elect("used", Some(ME));
    let all = ["old", "new", "used"];
    assert_eq!(all.map(|address| world.take(address)), [Take::IfSilent; 3]);
    world.answering.extend(all.map(|address| (ip(address), OTHER.into())));
    world.pass(SECOND);
    assert_eq!(
        world.ownership.probe_timeout(),
        Some(world.now + (CONFLICT_PROBE_TIMEOUT - SECOND)),
        "the probe continues and does not restart"
    );
    assert_eq!(all.map(|address| world.take(address)), [Take::AtOnce, Take::IfSilent, Take::IfSilent]);
}

#[test]
fn probe_without_a_result_times_out_and_the_address_is_reported() {
    let mut world = World::started();
    world.give("x", 1, Some(ME));
    let due = world.ownership.probe_timeout().unwrap();
    assert_eq!(due, world.now + CONFLICT_PROBE_TIMEOUT);
    world.now = due;
    world.update();
    assert_eq!(world.reported("x"), Reported::Announced);
}

#[test]
fn member_that_keeps_answering_after_a_yield_is_reported_as_another_speaker() {
    let mut world = World::started();
    world.give("x", 0, Some(ME));
    let (address, member) = (ip("x"), Mac([2, 0, 0, 0, 0, 2]));
    let after = |world: &mut World, time, event: Output| {
        world.pass(time);
        let changed = world.event(&event);
        world.update();
        (changed, world.reported.addresses[&address].outcome.withheld())
    };
    let heard = || Output::Heard { address, from: member };
    world.event(&Output::Conflict { address, mac: member, defended: true });
    assert_eq!(after(&mut world, SECOND, Output::Yielded { address, to: member }), (true, Some(Withheld::NotOwner)));
    assert!(world.ownership.foreign_hosts().is_empty(), "the claimant has turned out to be a member");
    assert_eq!(after(&mut world, YIELD_TIMEOUT - SECOND, heard()).1, Some(Withheld::NotOwner));
    assert_eq!(after(&mut world, SECOND, heard()), (true, Some(Withheld::AnotherSpeaker)));
    assert_eq!(after(&mut world, SECOND, heard()), (false, Some(Withheld::AnotherSpeaker)));
    assert_eq!(after(&mut world, SECOND, Output::TakenBack { address }), (true, None));
}

#[test]
fn claim_is_reported_until_it_expires() {
    let mut world = World::started();
    world.give("x", 0, Some(ME));
    let claim = Output::Conflict { address: ip("x"), mac: FOREIGN, defended: true };
    assert!(world.event(&claim));
    world.pass(CLAIM_TIMEOUT / 2);
    assert!(!world.event(&claim), "no change");
    world.pass(CLAIM_TIMEOUT - SECOND);
    assert_eq!(world.reported("x"), Reported::Announced, "this node keeps answering");
    assert_eq!(world.ownership.foreign_hosts(), BTreeMap::from([(ip("x"), FOREIGN)]));
    world.now = world.ownership.probe_timeout().unwrap();
    world.update();
    assert!(world.ownership.foreign_hosts().is_empty());
}

#[test]
fn lost_election_resets_probes_and_claims() {
    let mut world = World::started();
    world.give("x", 1, Some(ME));
    world.event(&Output::InUse { address: ip("x"), mac: FOREIGN });
    world.event(&Output::Conflict { address: ip("y"), mac: FOREIGN, defended: true });
    world.elect("x", Some(OTHER));
    assert!(world.ownership.foreign_hosts().is_empty());
    assert_eq!(world.ownership.probe_timeout(), None);
}

/// The report for an address.
#[derive(Debug, PartialEq, Eq)]
enum Reported {
    Nothing,
    Announced,
    InUse,
}

/// Node `a` and its inputs.
struct World {
    ownership: Ownership,
    services: Vec<Arc<Service>>,
    elected: Announcements,
    reported: Announcements,
    now: Instant,
    stay: bool,
    owners_unverified: bool,
    answering: BTreeMap<IpAddr, NodeName>,
}

impl Default for World {
    fn default() -> Self {
        Self {
            ownership: Ownership::default(),
            services: Vec::new(),
            elected: Announcements::default(),
            reported: Announcements::default(),
            stay: false,
            owners_unverified: false,
            answering: BTreeMap::new(),
            now: epoch(),
        }
    }
}

impl World {
    /// A node after its first election.
    fn started() -> Self {
        let mut world = Self::default();
        world.update();
        world
    }

    /// A Service gets an address, whose owner is elected.
    fn give(&mut self, address: &str, allocation: u32, owner: Option<&str>) {
        self.service(address, allocation, false);
        self.elect(address, owner);
    }

    fn service(&mut self, address: &str, allocation: u32, in_use: bool) {
        self.services.push(Arc::new(Service {
            addresses: [ip(address)].into(),
            allocation,
            in_use,
            ..Service::named(ServiceName::new("web", &format!("{address}-{}", self.services.len())))
        }));
    }

    fn elect(&mut self, address: &str, owner: Option<&str>) {
        let outcome = match owner {
            Some(ME) => Outcome::Announce { interfaces: Arc::new(["eth0".into()]), off_subnet: false },
            Some(_) => Outcome::Withheld(Withheld::NotOwner),
            None => Outcome::Withheld(Withheld::NoEndpoints),
        };
        let decision = AddressDecision { services: [].into(), owner: owner.map(Into::into), outcome };
        self.elected.addresses.insert(ip(address), decision);
        self.update();
    }

    fn update(&mut self) {
        let view = View {
            objects: Objects {
                services: self.services.iter().cloned().collect(),
                ..empty_view(self.stay).objects.clone()
            },
            ..empty_view(self.stay)
        };
        let (elected, held) = (&self.elected, self.elected.addresses.keys().copied());
        let addresses = &Vec::from_iter(BTreeSet::from_iter(held.chain(self.ownership.take_due(true, self.now))));
        let owners_unverified = self.owners_unverified;
        let owners = &Owners { answering: self.answering.clone(), ..Owners::default() };
        let election =
            Election { view: &view, owners, addresses, elected, reported: &self.reported, owners_unverified };
        self.ownership.handle_election(&election, self.now);
        self.reported = self.ownership.report(&view, elected, &self.reported);
    }

    fn pass(&mut self, time: Duration) {
        self.now += time;
        self.update();
    }

    fn event(&mut self, output: &Output) -> bool {
        self.ownership.reacts_to(output, self.now)
    }

    fn take(&self, address: &str) -> Take {
        self.ownership.take_new(ip(address))
    }

    fn reported(&self, address: &str) -> Reported {
        match self.reported.addresses.get(&ip(address)).map(|decision| (&decision.owner, &decision.outcome)) {
            None => Reported::Nothing,
            Some((Some(_), Outcome::Announce { .. })) => Reported::Announced,
            Some((None, Outcome::Withheld(Withheld::AddressInUse))) => Reported::InUse,
            other => panic!("{address}: {other:?}"),
        }
    }
}

/// The address with this nickname.
fn ip(name: &str) -> IpAddr {
    IpAddr::from([192, 0, 2, name.as_bytes()[0]])
}
