//! Properties that hold for any sequence of inputs.

use proptest::prelude::*;

use super::*;
use crate::layer2::ndp;
use crate::testing::{advertisement, solicitation};

/// Anything that can happen to a responder. Numbers stand for addresses: see [`address`].
#[derive(Debug, Clone)]
enum Event {
    Wanted(Vec<(u8, bool)>, Vec<u8>),
    Members(bool),
    Frame(Vec<u8>),
    Arp { operation: u8, from: usize, sender: u8, target: u8, all: bool },
    Solicitation { from: usize, sender: u8, target: u8 },
    Advertisement { from: usize, target: u8, flags: u8, all: bool },
    Link(usize),
    Leave,
    Wait(u64),
}

const STATIONS: [Mac; 5] = [OURS, LOW, HIGH, FOREIGN, OTHER_OF_OURS];

fn event() -> impl Strategy<Value = Event> {
    let answer = prop::collection::vec((0..12_u8, any::<bool>()), 0..8);
    let hand_over = prop::collection::vec(0..12_u8, 0..8);
    let station = || 0..STATIONS.len();
    prop_oneof![
        4 => (answer, hand_over).prop_map(|(answer, hand_over)| Event::Wanted(answer, hand_over)),
        1 => any::<bool>().prop_map(Event::Members),
        2 => prop::collection::vec(any::<u8>(), 0..64).prop_map(Event::Frame),
        8 => (1..3_u8, station(), 0..7_u8, 0..7_u8, any::<bool>())
            .prop_map(|(operation, from, sender, target, all)| Event::Arp { operation, from, sender, target, all }),
        5 => (station(), 0..7_u8, 0..6_u8)
            .prop_map(|(from, sender, target)| Event::Solicitation { from, sender, target }),
        5 => (station(), 0..6_u8, 0..8_u8, any::<bool>())
            .prop_map(|(from, target, flags, all)| Event::Advertisement { from, target, flags: flags << 5, all }),
        1 => station().prop_map(Event::Link),
        1 => Just(Event::Leave),
        6 => (0..2_000_u64).prop_map(Event::Wait),
    ]
}

/// The first six are IPv4, the next six IPv6. Of those, pairs share a solicited-node group.
fn address(index: u8) -> IpAddr {
    if index < 6 { ipv4(index).into() } else { ipv6(index - 6).into() }
}

fn ipv4(index: u8) -> Ipv4Addr {
    if index == 6 { Ipv4Addr::UNSPECIFIED } else { Ipv4Addr::new(192, 0, 2, index) }
}

fn ipv6(index: u8) -> Ipv6Addr {
    let network = u16::from(index % 2);
    if index == 6 {
        Ipv6Addr::UNSPECIFIED
    } else {
        Ipv6Addr::new(0x2001, 0xdb8, network, 0, 0, 0, 0, (index / 2).into())
    }
}

/// The outputs that a responder may emit, given its earlier inputs and outputs.
#[derive(Debug, Default)]
struct Model {
    /// The addresses that it has taken, including those that it is handing over.
    answered: BTreeSet<IpAddr>,
    /// The addresses that it may probe, in addition to the answered ones.
    wanted: BTreeSet<IpAddr>,
    groups: BTreeSet<Ipv6Addr>,
}

impl Model {
    fn wanted(&mut self, set: &Wanted) {
        self.wanted = set.answer.keys().copied().collect();
        self.answered.retain(|address| set.hand_over.contains(address) || set.answer.contains_key(address));
        self.answered.extend(set.answer.iter().filter(|(_, take)| **take == Take::AtOnce).map(|(address, _)| *address));
    }

    fn check(&mut self, output: Output) -> Result<(), TestCaseError> {
        prop_assert_ne!(output, Output::Dropped(DropReason::OutputsFull));
        match output {
            Output::Taken { address } | Output::TakenBack { address } => {
                self.answered.insert(address);
            }
            Output::Yielded { address, .. } | Output::HandedOver { address, .. } => {
                self.answered.remove(&address);
            }
            Output::Join { group } => prop_assert!(self.groups.insert(group), "{} is joined", group),
            Output::Leave { group } => prop_assert!(self.groups.remove(&group), "{} is not joined", group),
            Output::Send { address, kind: FrameKind::Probe, .. } => {
                prop_assert!(self.wanted.contains(&address) || self.answered.contains(&address));
            }
            Output::Send { address, .. } => prop_assert!(self.answered.contains(&address), "{:?}", output),
            Output::Heard { .. }
            | Output::InUse { .. }
            | Output::Conflict { .. }
            | Output::LeaveComplete
            | Output::Unused { .. }
            | Output::Asked { .. }
            | Output::Dropped(_) => {}
        }
        Ok(())
    }
}

fn inject(event: Event, responder: &mut Responder, model: &mut Model, now: &mut Instant) {
    let sent_to = |all: bool| if all { Mac([0x33, 0x33, 0, 0, 0, 1]) } else { OURS };
    match event {
        Event::Wanted(answer, hand_over) => {
            let take = |asked| if asked { Take::IfSilent } else { Take::AtOnce };
            let answer = answer.iter().map(|(index, asked)| (address(*index), take(*asked))).collect();
            let hand_over = hand_over.iter().map(|index| address(*index)).collect();
            let set = Wanted { answer, hand_over, ..Wanted::default() };
            model.wanted(&set);
            responder.handle_wanted(&set, *now);
        }
        Event::Members(known) => {
            responder.handle_members(&if known { members() } else { Members::default() }, *now);
        }
        Event::Frame(bytes) => responder.handle_frame(&bytes, *now),
        Event::Arp { operation, from, sender, target, all } => {
            let to = if all { Mac::BROADCAST } else { OURS };
            let frame = arp(operation, (STATIONS[from], ipv4(sender)), (Mac::ZERO, ipv4(target)), to);
            responder.handle_frame(&frame, *now);
        }
        Event::Solicitation { from, sender, target } => {
            responder.handle_frame(&solicitation(STATIONS[from], ipv6(sender), ipv6(target)), *now);
        }
        Event::Advertisement { from, target, flags, all } => {
            let to = (sent_to(all), ipv6(0));
            responder.handle_frame(&advertisement(STATIONS[from], ipv6(target), flags, to), *now);
        }
        Event::Link(mac) => responder.handle_link(STATIONS[mac], *now),
        Event::Leave => responder.handle_leave(*now),
        Event::Wait(millis) => {
            *now += Duration::from_millis(millis);
            responder.handle_timeout(*now);
        }
    }
}

proptest! {
    #[test]
    fn no_input_sequence_panics_spins_sends_for_unwanted_addresses_or_leaks_a_group(
        events in prop::collection::vec(event(), 1..120),
    ) {
        let mut responder = Responder::new(OURS, 1);
        let (mut now, mut model) = (epoch(), Model::default());
        for event in events {
            inject(event, &mut responder, &mut model, &mut now);
            for output in drain(&mut responder) {
                model.check(output)?;
            }
            // A step may be overdue until the driver comes to it; once it has, none is.
            responder.handle_timeout(now);
            for output in drain(&mut responder) {
                model.check(output)?;
            }
            prop_assert!(responder.poll_timeout().is_none_or(|next| next > now));
        }
        now += SECOND;
        responder.handle_wanted(&Wanted::default(), now);
        for output in drain(&mut responder) {
            model.check(output)?;
        }
        // The next join leaves all unused groups. A leaving responder takes no address, so the test holds one itself.
        responder.addresses.groups.hold(SEVEN.into());
        responder.handle_timeout(now + groups::RETENTION);
        for output in drain(&mut responder) {
            model.check(output)?;
        }
        prop_assert_eq!(model.groups, BTreeSet::from([ndp::ALL_NODES, ndp::solicited_node(SEVEN)]));
    }

    #[test]
    fn arbitrary_frame_does_not_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let (mut responder, now) = answering(&[ONE]);
        responder.handle_frame(&bytes, now);
        drain(&mut responder);
    }
}
