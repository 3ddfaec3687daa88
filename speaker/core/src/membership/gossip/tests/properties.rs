//! Whatever arrives in whatever order.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;

/// Anything that can happen to a speaker.
#[derive(Debug, Clone)]
enum Event {
    Gossip(Vec<u8>),
    Records(Vec<u8>),
    Message {
        incarnation: u64,
        from: u64,
        kind: u8,
        updates: Vec<(u64, u64, u8)>,
        records: Vec<(u64, u64, u64, usize)>,
    },
    SyncPacket {
        kind: u8,
        of: Vec<(u64, u64, u64)>,
    },
    Mutated {
        records: bool,
        at: prop::sample::Index,
        byte: u8,
    },
    Own(u64, usize),
    Incarnation(u64),
    Seeds(u8),
    Leave,
    Wait(u64),
}

fn event() -> impl Strategy<Value = Event> {
    let bytes = || prop::collection::vec(any::<u8>(), 0..200);
    let updates = prop::collection::vec((0..9_u64, 0..4_u64, 0..3_u8), 0..6);
    let records = prop::collection::vec((0..9_u64, 0..4_u64, 1..4_u64, 0..300_usize), 0..3);
    prop_oneof![
        2 => bytes().prop_map(Event::Gossip),
        2 => bytes().prop_map(Event::Records),
        12 => (0..4_u64, 0..9_u64, 0..11_u8, updates, records)
            .prop_map(|(incarnation, from, kind, updates, records)| Event::Message { incarnation, from, kind, updates, records }),
        8 => (0..6_u8, prop::collection::vec((0..9_u64, 0..4_u64, 0..4_u64), 0..8))
            .prop_map(|(kind, of)| Event::SyncPacket { kind, of }),
        4 => (any::<bool>(), any::<prop::sample::Index>(), any::<u8>())
            .prop_map(|(records, at, byte)| Event::Mutated { records, at, byte }),
        2 => (0..5_u64, 0..1_100_usize).prop_map(|(version, length)| Event::Own(version, length)),
        1 => (0..6_u64).prop_map(Event::Incarnation),
        1 => (0..4_u8).prop_map(Event::Seeds),
        1 => Just(Event::Leave),
        8 => (0..5_000_u64).prop_map(Event::Wait),
    ]
}

fn with_incarnation(node: u64, incarnation: u64) -> Identity {
    identity(node).with_incarnation(Incarnation(incarnation))
}

fn message(kind: u8, other: Identity) -> foca::Message<Identity> {
    match kind {
        0 => foca::Message::Ping(1),
        1 => foca::Message::Ack(1),
        2 => foca::Message::PingReq { target: other, probe_number: 1 },
        3 => foca::Message::IndirectPing { origin: other, probe_number: 1 },
        4 => foca::Message::IndirectAck { target: other, probe_number: 1 },
        5 => foca::Message::ForwardedAck { origin: other, probe_number: 1 },
        6 => foca::Message::Announce,
        7 => foca::Message::Feed,
        8 => foca::Message::TurnUndead,
        _ => foca::Message::Gossip,
    }
}

fn packet(kind: u8, of: &[(u64, u64, u64)]) -> SyncPacket {
    let entry = |(node, incarnation, version): &(u64, u64, u64)| match *version {
        0 => Entry::Down(with_incarnation(*node, *incarnation)),
        version => record(with_incarnation(*node, *incarnation), version, 20),
    };
    match kind {
        0 => SyncPacket::Sums(Box::new([0; wire::BUCKETS])),
        1 => {
            let stamps: BTreeMap<_, _> =
                of.iter().map(|(node, incarnation, version)| (*node, (*incarnation, *version))).collect();
            let stamps = stamps.into_iter().map(|(node, (incarnation, version))| wire::Stamp {
                node: NodeId(node),
                incarnation: Incarnation(incarnation),
                version,
            });
            SyncPacket::Digest(vec![wire::Digest { low: NodeId(0), high: NodeId(u64::MAX), stamps: stamps.collect() }])
        }
        2 => SyncPacket::Want(of.iter().map(|(node, ..)| NodeId(*node)).collect()),
        3 => of.first().map_or(SyncPacket::Want(Vec::new()), |first| SyncPacket::Push(entry(first))),
        _ => SyncPacket::Entries(of.iter().map(entry).collect()),
    }
}

fn happen(speaker: &mut Gossip, event: &Event, now: &mut Instant) {
    let from = identity(2).address();
    match event {
        Event::Gossip(bytes) => speaker.handle_gossip(from, &[&[1, 0, 0, 0, 7], &bytes[..]].concat(), *now),
        Event::Records(bytes) => speaker.handle_records(from, &[&[1, 0, 0, 0, 7], &bytes[..]].concat(), *now),
        Event::Message { incarnation, from: source, kind, updates, records } => {
            let states = [foca::State::Alive, foca::State::Suspect, foca::State::Down];
            let updates: Vec<_> = updates
                .iter()
                .map(|(node, incarnation, state)| {
                    Update::new(with_incarnation(*node, *incarnation), 0, states[usize::from(*state)])
                })
                .collect();
            let records: Vec<_> = records
                .iter()
                .map(|(node, incarnation, version, length)| {
                    record(with_incarnation(*node, *incarnation), *version, *length)
                })
                .collect();
            let header =
                header(with_incarnation(*source, *incarnation), speaker.identity(), message(*kind, identity(5)));
            speaker.handle_gossip(from, &datagram(&header, &updates, &records), *now);
        }
        Event::SyncPacket { kind, of } => speaker.handle_records(from, &packet(*kind, of).encode(CLUSTER), *now),
        Event::Mutated { records: true, at, byte } => {
            let mut bytes = packet(4, &[(3, 1, 1), (4, 2, 0)]).encode(CLUSTER);
            bytes[at.index(bytes.len())] = *byte;
            speaker.handle_records(from, &bytes, *now);
        }
        Event::Mutated { records: false, at, byte } => {
            let updates = [Update::alive(identity(6)), Update::down(identity(7))];
            let mut bytes = gossip_of(identity(3), &updates, &[record(identity(3), 1, 30)]);
            let at = at.index(bytes.len());
            bytes[at] = *byte;
            speaker.handle_gossip(from, &bytes, *now);
        }
        Event::Own(version, length) => speaker.handle_own(vec![1; *length].into(), *version, *now),
        Event::Incarnation(incarnation) => speaker.handle_incarnation(Incarnation(*incarnation), *now),
        Event::Seeds(count) => {
            speaker.handle_seeds(&(0..*count).map(|last| seed(&format!("n{last}"), last)).collect::<Vec<_>>(), *now);
        }
        Event::Leave => speaker.handle_leave(*now),
        Event::Wait(millis) => {
            *now += Duration::from_millis(*millis);
            speaker.handle_timeout(*now);
        }
    }
}

fn play(events: &[Event]) -> Result<Vec<Output>, TestCaseError> {
    let mut now = epoch();
    let mut speaker = speaker(now);
    let (mut sent, mut incarnation) = (Vec::new(), Incarnation(1));
    for event in events {
        happen(&mut speaker, event, &mut now);
        let outputs = drain(&mut speaker);
        prop_assert!(!outputs.contains(&Output::Dropped(DropReason::OutputsFull)));
        prop_assert!(!outputs.contains(&Output::Dropped(DropReason::Refused)), "foca would call it a bug of ours");
        prop_assert!(speaker.poll_timeout().is_none_or(|next| next > now), "it would spin");
        for output in &outputs {
            if let Output::Send { message: Message::Gossip(bytes) | Message::Records(bytes), .. } = output {
                prop_assert!(bytes.len() <= MAX_PAYLOAD);
            }
            if let Output::NewIncarnation(next) = output {
                prop_assert!(*next > incarnation);
                incarnation = *next;
            }
        }
        prop_assert_eq!(speaker.identity().incarnation(), incarnation, "each change was reported");
        sent.extend(outputs);
        let here = speaker.foca.iter_members().map(|member| *member.id()).collect::<BTreeSet<_>>();
        let table = speaker.members().filter(|member| member.is_up()).map(|member| member.identity);
        prop_assert_eq!(here, table.collect::<BTreeSet<_>>(), "foca and we agree");
        let mut all = speaker.foca.iter_membership_state();
        prop_assert!(all.all(|member| speaker.member(member.id().node()).is_some()), "foca keeps nobody else");
    }
    Ok(sent)
}

proptest! {
    #[test]
    fn no_order_of_events_makes_it_panic_spin_overflow_or_differ_from_foca(
        events in prop::collection::vec(event(), 1..80),
    ) {
        play(&events)?;
    }

    #[test]
    fn same_events_give_the_same_outputs(events in prop::collection::vec(event(), 1..40)) {
        let now = epoch();
        let play = |events: &[Event]| {
            let mut now = now;
            let mut speaker = speaker(now);
            events.iter().flat_map(|event| { happen(&mut speaker, event, &mut now); drain(&mut speaker) }).collect::<Vec<_>>()
        };
        prop_assert_eq!(play(&events), play(&events));
    }
}
