use std::net::{Ipv4Addr, Ipv6Addr};

use super::output::QUEUE_LIMIT;
use super::*;
use crate::testing::{announcement, announces, answers_probe, arp, arp_request, asks, epoch, probes};

mod conflicts;
mod gateways;
mod hand_over;
mod ipv6;
mod minority;
mod partition;
mod probes_first;
mod properties;
mod segment;
mod stalls;

const OURS: Mac = Mac([2, 0, 0, 0, 0, 0x0b]);
const OTHER_OF_OURS: Mac = Mac([2, 0, 0, 0, 1, 0x0b]);
const LOW: Mac = Mac([2, 0, 0, 0, 0, 0x0a]);
const HIGH: Mac = Mac([2, 0, 0, 0, 0, 0x0c]);
const FOREIGN: Mac = Mac([2, 0, 0, 0, 0, 0xee]);
const HOST: Mac = Mac([2, 0, 0, 0, 0, 0xc1]);
const HOST_IP: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 200);
const ONE: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 10);
const TWO: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 11);
/// Two addresses of each family.
const FAMILIES: [[IpAddr; 2]; 2] = [[IpAddr::V4(ONE), IpAddr::V4(TWO)], [IpAddr::V6(SIX), IpAddr::V6(SEVEN)]];
const SIX: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 6);
const SEVEN: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 7);
const SECOND: Duration = Duration::from_secs(1);

#[test]
fn request_is_answered_with_our_mac() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_frame(&arp_request(HOST, HOST_IP, ONE), now);
    let Some(Output::Send { frame, address, kind: FrameKind::Reply }) = responder.poll_output() else { panic!() };
    assert_eq!(frame.as_bytes(), arp(2, (OURS, ONE), (HOST, HOST_IP), HOST));
    assert_eq!(address, IpAddr::V4(ONE));
    assert_eq!(responder.poll_output(), None);
}

#[test]
fn unicast_request_is_answered() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_frame(&arp(1, (HOST, HOST_IP), (Mac::ZERO, ONE), OURS), now);
    assert_eq!(kinds(&drain(&mut responder)), [FrameKind::Reply]);
}

#[test]
fn probe_is_answered_so_that_no_other_host_takes_the_address() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_frame(&arp_request(FOREIGN, Ipv4Addr::UNSPECIFIED, ONE), now);
    let Some(Output::Send { frame, .. }) = responder.poll_output() else { panic!() };
    assert_eq!(frame.as_bytes(), arp(2, (OURS, ONE), (FOREIGN, Ipv4Addr::UNSPECIFIED), FOREIGN));
}

#[test]
fn irrelevant_frames_are_dropped_with_a_reason() {
    let mut tagged = arp_request(HOST, HOST_IP, ONE);
    tagged[12..14].copy_from_slice(&[0x81, 0x00]);
    let mut ipv4 = arp_request(HOST, HOST_IP, ONE);
    ipv4[12..14].copy_from_slice(&[0x08, 0x00]);
    let mut token_ring = arp_request(HOST, HOST_IP, ONE);
    token_ring[15] = 6;
    let cases = [
        (arp_request(HOST, HOST_IP, ONE)[..20].to_vec(), DropReason::Truncated),
        (vec![1, 2, 3], DropReason::Truncated),
        (tagged, DropReason::VlanTagged),
        (ipv4, DropReason::OtherProtocol),
        (arp(1, (HOST, HOST_IP), (Mac::ZERO, ONE), HIGH), DropReason::NotForUs),
        (arp(1, (HOST, HOST_IP), (Mac::ZERO, ONE), Mac([0x01, 0, 0x5e, 0, 0, 1])), DropReason::NotForUs),
        (token_ring, DropReason::UnsupportedArp),
        (arp(3, (HOST, HOST_IP), (Mac::ZERO, ONE), Mac::BROADCAST), DropReason::UnknownOperation),
        (arp_request(Mac::BROADCAST, HOST_IP, ONE), DropReason::BadSender),
        (arp_request(Mac::ZERO, HOST_IP, ONE), DropReason::BadSender),
        (arp_request(HOST, Ipv4Addr::new(224, 0, 0, 1), ONE), DropReason::BadSender),
        (arp_request(HOST, Ipv4Addr::BROADCAST, ONE), DropReason::BadSender),
        (arp_request(HOST, Ipv4Addr::LOCALHOST, ONE), DropReason::BadSender),
        (announcement(OURS, ONE), DropReason::OwnFrame),
        (announcement(OTHER_OF_OURS, ONE), DropReason::OwnFrame),
        (arp_request(HOST, HOST_IP, TWO), DropReason::NotAnswered),
        (arp(2, (HOST, HOST_IP), (OURS, ONE), OURS), DropReason::UnrelatedReply),
        (arp(2, (LOW, ONE), (OURS, TWO), OURS), DropReason::MemberReply),
    ];
    for (frame, reason) in cases {
        let (mut responder, now) = answering(&[ONE]);
        responder.handle_frame(&frame, now);
        assert_eq!(drain(&mut responder), [Output::Dropped(reason)], "{frame:02x?}");
    }
}

#[test]
fn drop_reasons_and_frame_kinds_have_distinct_names() {
    let words: BTreeSet<_> = DropReason::ALL.iter().map(|reason| reason.as_str()).collect();
    assert_eq!(words.len(), DropReason::ALL.len());
    let kinds = [FrameKind::Reply, FrameKind::Gratuitous, FrameKind::Defence, FrameKind::Probe];
    let words: BTreeSet<_> = kinds.iter().map(|kind| kind.as_str()).collect();
    assert_eq!(words.len(), kinds.len());
}

#[test]
fn takeover_is_announced_six_times_in_both_forms_and_refreshed_in_one() {
    let mut responder = Responder::new(OURS, 1);
    let start = epoch();
    responder.handle_wanted(&wanted(&[ONE], &[]), start);
    let mut sent = Vec::new();
    let mut now = start;
    for forms in [2, 2, 2, 2, 2, 2, 1] {
        let frames: Vec<_> = frames(&drain(&mut responder));
        let reply = arp(2, (OURS, ONE), (OURS, ONE), Mac::BROADCAST);
        assert_eq!(frames, [announcement(OURS, ONE), reply][..forms]);
        sent.push((now - start).as_millis());
        now = responder.poll_timeout().unwrap();
        responder.handle_timeout(now);
    }
    assert_eq!(sent[..6], [0, 100, 300, 700, 1_500, 3_100]);
    assert!((303_100..333_100).contains(&sent[6]), "refresh after {} ms", sent[6]);
}

#[test]
fn unchanged_wanted_set_emits_nothing() {
    let (mut responder, now) = answering(&[ONE, TWO]);
    let before = responder.poll_timeout();
    responder.handle_wanted(&wanted(&[ONE, TWO], &[]), now);
    assert_eq!(drain(&mut responder), []);
    assert_eq!(responder.poll_timeout(), before);
}

#[test]
fn only_the_new_address_of_a_larger_set_is_announced() {
    let (mut responder, now) = answering(&[TWO]);
    responder.handle_wanted(&wanted(&[ONE, TWO], &[]), now);
    assert!(
        drain(&mut responder).iter().all(|output| matches!(output, Output::Send { address, .. } if *address == ONE))
    );
    assert!(answers(&mut responder, ONE, now) && answers(&mut responder, TWO, now));
}

#[test]
fn address_without_an_owner_is_released_immediately() {
    let (mut responder, now) = answering(&[ONE, TWO]);
    responder.handle_wanted(&wanted(&[TWO], &[]), now);
    assert!(!answers(&mut responder, ONE, now));
    assert!(answers(&mut responder, TWO, now));
}

#[test]
fn claim_to_an_address_released_during_the_grace_period_is_ignored() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_frame(&announcement(FOREIGN, ONE), now);
    responder.handle_wanted(&wanted(&[], &[]), now);
    responder.handle_timeout(now + SECOND);
    assert_eq!(drain(&mut responder), []);
    assert_eq!(responder.poll_timeout(), None);
}

#[test]
fn leaving_node_answers_until_each_new_owner_is_heard() {
    let (mut responder, now) = answering(&[ONE, TWO]);
    responder.handle_leave(now);
    responder.handle_frame(&announcement(LOW, ONE), now);
    assert_eq!(drain(&mut responder), [Output::HandedOver { address: ONE.into(), to: Some(LOW) }]);
    assert!(!answers(&mut responder, ONE, now));
    assert!(answers(&mut responder, TWO, now));
    responder.handle_frame(&announcement(HIGH, TWO), now);
    let expected = [Output::HandedOver { address: TWO.into(), to: Some(HIGH) }, Output::LeaveComplete];
    assert_eq!(drain(&mut responder), expected);
}

#[test]
fn leave_without_new_owners_completes_once_at_the_limit() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_leave(now);
    responder.handle_leave(now + SECOND);
    assert_eq!(responder.poll_timeout(), Some(now + LEAVE_LIMIT));
    responder.handle_timeout(now + LEAVE_LIMIT);
    responder.handle_timeout(now + LEAVE_LIMIT);
    assert_eq!(drain(&mut responder), [Output::HandedOver { address: ONE.into(), to: None }, Output::LeaveComplete]);
}

#[test]
fn leave_without_addresses_completes_immediately() {
    let (mut responder, now) = answering(&[]);
    responder.handle_leave(now);
    assert_eq!(drain(&mut responder), [Output::LeaveComplete]);
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_frame(&announcement(LOW, ONE), now);
    drain(&mut responder);
    responder.handle_leave(now);
    assert_eq!(drain(&mut responder), [Output::LeaveComplete]);
}

#[test]
fn leaving_node_takes_no_address_and_releases_unowned_ones() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_leave(now);
    responder.handle_wanted(&wanted(&[ONE, TWO], &[]), now);
    assert_eq!(drain(&mut responder), []);
    assert!(answers(&mut responder, ONE, now) && !answers(&mut responder, TWO, now));
    responder.handle_wanted(&wanted(&[], &[]), now);
    assert_eq!(drain(&mut responder), [Output::LeaveComplete]);
}

#[test]
fn new_mac_is_announced_and_used_in_replies() {
    let (mut responder, now) = answering(&[ONE]);
    responder.handle_link(FOREIGN, now);
    let sent = frames(&drain(&mut responder));
    assert_eq!(sent, [announcement(FOREIGN, ONE), arp(2, (FOREIGN, ONE), (FOREIGN, ONE), Mac::BROADCAST)]);
    responder.handle_frame(&arp_request(HOST, HOST_IP, ONE), now);
    assert_eq!(frames(&drain(&mut responder)), [arp(2, (FOREIGN, ONE), (HOST, HOST_IP), HOST)]);
    assert_eq!(responder.poll_timeout(), Some(now + SECOND / 10));
}

#[test]
fn five_thousand_addresses_are_announced_within_500_ms_at_a_bounded_rate_without_delaying_replies() {
    let many = addresses(0..5_000);
    let (mut responder, start) = (Responder::new(OURS, 1), epoch());
    responder.handle_wanted(&wanted(&many, &[]), start);
    let mut sent = Vec::new();
    let mut now = start;
    while now < start + 4 * SECOND {
        let outputs = drain(&mut responder);
        sent.extend(outputs.iter().filter_map(|output| Some((now - start, sent_for(output)?))));
        assert!(answers(&mut responder, many[4_999], now));
        let next = responder.poll_timeout().unwrap();
        assert!(next > now, "it would spin");
        now = next;
        responder.handle_timeout(now);
    }
    // In both forms.
    let first_round: BTreeSet<_> = sent[..2 * many.len()].iter().map(|(_, address)| *address).collect();
    assert_eq!(first_round.len(), many.len(), "something was repeated before every address was announced once");
    assert!(sent[2 * many.len() - 1].0 < SECOND / 2, "{:?}", sent[2 * many.len() - 1].0);
    let busiest = (0..30).map(|tenth| {
        let second = SECOND / 10 * tenth..SECOND / 10 * (tenth + 10);
        sent.iter().filter(|(at, _)| second.contains(at)).count()
    });
    assert!(busiest.max() <= Some(40_500), "more than 40,000 frames in a second");
}

#[test]
fn thousands_of_refreshes_are_batched_and_spread_over_30_s() {
    let many = addresses(0..3_000);
    let (mut responder, mut now) = (Responder::new(OURS, 1), epoch());
    responder.handle_wanted(&wanted(&many, &[]), now);
    let (mut refreshed, mut busy) = (BTreeSet::new(), BTreeSet::new());
    while now < epoch() + 336 * SECOND {
        let sent: Vec<_> = drain(&mut responder).iter().filter_map(sent_for).collect();
        if now > epoch() + 10 * SECOND && !sent.is_empty() {
            busy.insert((now - epoch()).as_millis() / 50);
            refreshed.extend(sent);
        }
        now = responder.poll_timeout().unwrap();
        responder.handle_timeout(now);
    }
    assert_eq!(refreshed.len(), many.len());
    assert!((15..=60).contains(&busy.len()), "{} moments", busy.len());
}

#[test]
fn first_announcement_goes_before_pending_repeats() {
    let (many, new) = (addresses(0..5_000), addresses(5_000..5_100));
    let (mut responder, start) = (Responder::new(OURS, 1), epoch());
    responder.handle_wanted(&wanted(&many, &[]), start);
    let mut now = start;
    while now < start + SECOND / 2 {
        drain(&mut responder);
        now = responder.poll_timeout().unwrap();
        responder.handle_timeout(now);
    }
    drain(&mut responder);
    responder.handle_wanted(&wanted(&[many, new.clone()].concat(), &[]), now);
    let mut next = drain(&mut responder);
    responder.handle_timeout(now + pacing::WINDOW);
    next.extend(drain(&mut responder));
    let sent: BTreeSet<_> = next.iter().filter_map(sent_for).take(2 * new.len()).collect();
    assert_eq!(sent, new.into_iter().map(IpAddr::V4).collect());
}

#[test]
fn request_to_another_port_of_the_bond_is_answered() {
    for [address, _] in FAMILIES {
        let (mut responder, now) = holding(&[address]);
        let mut request = asks(HOST, address);
        request[..6].copy_from_slice(&OTHER_OF_OURS.0);
        responder.handle_frame(&request, now);
        assert_eq!(kinds(&drain(&mut responder)), [FrameKind::Reply]);
    }
}

#[test]
fn full_output_queue_drops_frames_and_reports_it() {
    let (mut responder, now) = answering(&[ONE]);
    for _ in 0..2 * QUEUE_LIMIT {
        responder.handle_frame(&arp_request(HOST, HOST_IP, ONE), now);
    }
    let outputs = drain(&mut responder);
    assert_eq!(outputs.len(), QUEUE_LIMIT + 1);
    assert_eq!(outputs.last(), Some(&Output::Dropped(DropReason::OutputsFull)));
    assert!(answers(&mut responder, ONE, now));
}

#[test]
fn only_a_foreign_hosts_request_for_an_unasked_address_is_reported() {
    for [one, two] in FAMILIES {
        let (mut responder, now) = holding(&[one, two]);
        responder.handle_wanted(&Wanted { unasked: [one].into_iter().collect(), ..want(&[one, two], &[]) }, now);
        for frame in [asks(LOW, one), asks(HOST, two), asks(HOST, one)] {
            responder.handle_frame(&frame, now);
        }
        let mut outputs = drain(&mut responder);
        outputs.retain(|output| matches!(output, Output::Asked { .. }));
        assert_eq!(outputs, [Output::Asked { address: one }]);
    }
}

fn addresses(numbers: std::ops::Range<u32>) -> Vec<Ipv4Addr> {
    numbers.map(|number| Ipv4Addr::from(0x0a00_0000 + number)).collect()
}

/// A responder that answers for these addresses, its announcements drained.
fn answering(addresses: &[Ipv4Addr]) -> (Responder, Instant) {
    holding(&addresses.iter().copied().map(IpAddr::V4).collect::<Vec<_>>())
}

/// The same with addresses of any family.
fn holding(addresses: &[IpAddr]) -> (Responder, Instant) {
    let mut responder = Responder::new(OURS, 1);
    let now = epoch();
    responder.handle_members(&members(), now);
    responder.handle_wanted(&want(addresses, &[]), now);
    drain(&mut responder);
    (responder, now)
}

fn members() -> Members {
    Members { ours: [OURS, OTHER_OF_OURS].into(), others: [LOW, HIGH].into(), probers: 2, ..Members::default() }
}

fn wanted(answer: &[Ipv4Addr], hand_over: &[Ipv4Addr]) -> Wanted {
    let set = |addresses: &[Ipv4Addr]| addresses.iter().copied().map(IpAddr::V4).collect::<Vec<_>>();
    want(&set(answer), &set(hand_over))
}

fn want(answer: &[IpAddr], hand_over: &[IpAddr]) -> Wanted {
    Wanted {
        answer: answer.iter().map(|address| (*address, Take::AtOnce)).collect(),
        hand_over: hand_over.iter().copied().collect(),
        ..Wanted::default()
    }
}

fn drain(responder: &mut Responder) -> Vec<Output> {
    std::iter::from_fn(|| responder.poll_output()).collect()
}

fn answers(responder: &mut Responder, address: Ipv4Addr, now: Instant) -> bool {
    replies(responder, IpAddr::V4(address), now)
}

fn replies(responder: &mut Responder, address: IpAddr, now: Instant) -> bool {
    responder.handle_frame(&asks(HOST, address), now);
    let outputs = drain(responder);
    outputs.iter().any(|output| kind(output) == Some(FrameKind::Reply))
}

/// An announcement in each of its forms.
fn announcements_of(mac: Mac, address: IpAddr) -> Vec<Vec<u8>> {
    match address {
        IpAddr::V4(ipv4) => vec![announces(mac, address), arp(2, (mac, ipv4), (mac, ipv4), Mac::BROADCAST)],
        IpAddr::V6(_) => vec![announces(mac, address)],
    }
}

fn kind(output: &Output) -> Option<FrameKind> {
    if let Output::Send { kind, .. } = output { Some(*kind) } else { None }
}

fn sent_for(output: &Output) -> Option<IpAddr> {
    if let Output::Send { address, .. } = output { Some(*address) } else { None }
}

fn kinds(outputs: &[Output]) -> Vec<FrameKind> {
    outputs.iter().filter_map(kind).collect()
}

fn frames(outputs: &[Output]) -> Vec<Vec<u8>> {
    let frame = |output: &Output| {
        if let Output::Send { frame, .. } = output { Some(frame.as_bytes().to_vec()) } else { None }
    };
    outputs.iter().filter_map(frame).collect()
}

fn handed_over(outputs: &[Output]) -> Vec<Option<Mac>> {
    let to = |output: &Output| if let Output::HandedOver { to, .. } = output { Some(*to) } else { None };
    outputs.iter().filter_map(to).collect()
}
