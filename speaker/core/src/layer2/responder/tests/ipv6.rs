//! IPv6 only: the destination of replies, multicast groups and dropped frames.

use super::*;
use crate::testing::{advertisement, icmpv6, solicitation, solicited_advertisement};

const HOST_SIX: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0xc1);
const ALL_NODES: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1);
const GROUP: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 1, 0xff00, 6);
const TO_ALL: (Mac, Ipv6Addr) = (Mac([0x33, 0x33, 0, 0, 0, 1]), ALL_NODES);
const SOLICITED: u8 = 0x40;
const OVERRIDE: u8 = 0x20;

#[test]
fn solicitation_is_answered_by_unicast() {
    let (mut responder, now) = holding(&[SIX.into()]);
    responder.handle_frame(&solicitation(HOST, HOST_SIX, SIX), now);
    let Some(Output::Send { frame, address, kind: FrameKind::Reply }) = responder.poll_output() else { panic!() };
    assert_eq!(frame.as_bytes(), solicited_advertisement(OURS, SIX, (HOST, HOST_SIX)));
    assert_eq!((address, responder.poll_output()), (IpAddr::V6(SIX), None));
}

#[test]
fn unicast_solicitation_without_an_option_is_answered_to_the_ethernet_source() {
    let (mut responder, now) = holding(&[SIX.into()]);
    responder.handle_frame(&without_options(135, (OURS, HOST), (HOST_SIX, SIX)), now);
    assert_eq!(frames(&drain(&mut responder)), [solicited_advertisement(OURS, SIX, (HOST, HOST_SIX))]);
}

#[test]
fn foreign_probe_is_answered_to_all_nodes() {
    let (mut responder, now) = holding(&[SIX.into()]);
    responder.handle_frame(&probes(FOREIGN, SIX.into()), now);
    assert_eq!(frames(&drain(&mut responder)), [advertisement(OURS, SIX, OVERRIDE, TO_ALL)]);
    // During a hand-over, the reply must not override caches or make the new owner yield.
    responder.handle_wanted(&want(&[], &[SIX.into()]), now);
    responder.handle_frame(&probes(FOREIGN, SIX.into()), now);
    assert_eq!(frames(&drain(&mut responder)), [advertisement(OURS, SIX, 0, TO_ALL)]);
}

#[test]
fn member_probe_is_answered_by_unicast() {
    let (mut responder, now) = holding(&[SIX.into()]);
    responder.handle_frame(&probes(LOW, SIX.into()), now);
    assert_eq!(frames(&drain(&mut responder)), [advertisement(OURS, SIX, OVERRIDE, (LOW, ALL_NODES))]);
}

#[test]
fn only_an_unsolicited_overriding_multicast_advertisement_is_an_announcement() {
    let answers = [
        advertisement(LOW, SIX, SOLICITED | OVERRIDE, (OURS, HOST_SIX)),
        advertisement(LOW, SIX, OVERRIDE, (OURS, ALL_NODES)),
        advertisement(LOW, SIX, 0, TO_ALL),
        solicitation(LOW, SIX, HOST_SIX),
    ];
    for frame in answers {
        let (mut responder, now) = holding(&[SIX.into()]);
        responder.handle_frame(&frame, now);
        assert_eq!(drain(&mut responder)[0], Output::Dropped(DropReason::MemberReply), "{frame:02x?}");
        assert!(replies(&mut responder, SIX.into(), now));
    }
    let (mut responder, now) = holding(&[SIX.into()]);
    responder.handle_frame(&advertisement(LOW, SIX, OVERRIDE, TO_ALL), now);
    assert_eq!(drain(&mut responder), [Output::Yielded { address: SIX.into(), to: LOW }]);
}

#[test]
fn foreign_claim_in_any_form_is_a_conflict_and_is_defended() {
    let claims = [
        advertisement(FOREIGN, SIX, OVERRIDE, TO_ALL),
        advertisement(FOREIGN, SIX, SOLICITED, (OURS, HOST_SIX)),
        without_options(136, (OURS, FOREIGN), (SIX, HOST_SIX)),
        solicitation(FOREIGN, SIX, HOST_SIX),
    ];
    for claim in claims {
        let (mut responder, now) = holding(&[SIX.into()]);
        responder.handle_frame(&claim, now);
        drain(&mut responder);
        let resolved = now + claims::GRACE_PERIOD;
        responder.handle_timeout(resolved);
        let outputs = drain(&mut responder);
        assert_eq!(outputs[0], Output::Conflict { address: SIX.into(), mac: FOREIGN, defended: true });
        assert_eq!(kind(&outputs[1]), Some(FrameKind::Defence));
        assert_eq!(frames(&outputs[..2]), [advertisement(OURS, SIX, OVERRIDE, TO_ALL)]);
        assert!(replies(&mut responder, SIX.into(), resolved));
    }
}

#[test]
fn irrelevant_frames_are_dropped_with_a_reason() {
    let mut wrong_sum = solicitation(HOST, HOST_SIX, SIX);
    wrong_sum[56] ^= 1;
    let mut forwarded = solicitation(HOST, HOST_SIX, SIX);
    forwarded[21] = 64;
    let mut fragment = solicitation(HOST, HOST_SIX, SIX);
    fragment[20] = 44;
    let mut to_all_by_broadcast = solicitation(HOST, HOST_SIX, SIX);
    to_all_by_broadcast[0..6].fill(0xff);
    let mut from_a_group = solicitation(HOST, HOST_SIX, SIX);
    from_a_group[6] |= 1;
    let cases = [
        (solicitation(HOST, HOST_SIX, SIX)[..60].to_vec(), DropReason::Truncated),
        (wrong_sum, DropReason::BadChecksum),
        (forwarded, DropReason::Forwarded),
        (fragment, DropReason::OtherProtocol),
        (without_options(128, (OURS, HOST), (HOST_SIX, SIX)), DropReason::UnknownOperation),
        (to_all_by_broadcast, DropReason::NotForUs),
        (without_options(135, (HIGH, HOST), (HOST_SIX, SIX)), DropReason::NotForUs),
        (without_options(135, (OURS, HOST), (HOST_SIX, ALL_NODES)), DropReason::InvalidNdp),
        (without_options(135, (OURS, Mac::ZERO), (HOST_SIX, SIX)), DropReason::BadSender),
        (solicitation(HOST, ALL_NODES, SIX), DropReason::BadSender),
        (solicitation(HOST, Ipv6Addr::LOCALHOST, SIX), DropReason::BadSender),
        (solicitation(Mac::BROADCAST, HOST_SIX, SIX), DropReason::BadSender),
        (advertisement(OURS, SIX, OVERRIDE, TO_ALL), DropReason::OwnFrame),
        (advertisement(OTHER_OF_OURS, SIX, OVERRIDE, TO_ALL), DropReason::OwnFrame),
        (solicitation(HOST, HOST_SIX, SEVEN), DropReason::NotAnswered),
        (solicited_advertisement(HOST, HOST_SIX, (OURS, SIX)), DropReason::UnrelatedReply),
    ];
    for (frame, reason) in cases {
        let (mut responder, now) = holding(&[SIX.into()]);
        responder.handle_frame(&frame, now);
        assert_eq!(drain(&mut responder), [Output::Dropped(reason)], "{frame:02x?}");
    }
    // The link-layer address option takes precedence over the Ethernet source.
    let (mut responder, now) = holding(&[SIX.into()]);
    let mut proxied = solicitation(HOST, HOST_SIX, SIX);
    proxied[6..12].copy_from_slice(&HIGH.0);
    responder.handle_frame(&proxied, now);
    assert_eq!(frames(&drain(&mut responder)), [solicited_advertisement(OURS, SIX, (HOST, HOST_SIX))]);
}

#[test]
fn groups_are_joined_after_the_first_announcements_and_outlast_their_addresses() {
    let mut responder = Responder::new(OURS, 1);
    let now = epoch();
    responder.handle_members(&members(), now);
    responder.handle_wanted(&want(&[ONE.into(), SIX.into()], &[]), now);
    let outputs = drain(&mut responder);
    assert!(outputs[..3].iter().all(|output| kind(output) == Some(FrameKind::Gratuitous)));
    assert_eq!(outputs[3..], [Output::Join { group: ALL_NODES }, Output::Join { group: GROUP }]);
    // A yielded address keeps its groups, which receive the replies to its probes.
    responder.handle_frame(&announces(LOW, SIX.into()), now);
    assert_eq!(drain(&mut responder), [Output::Yielded { address: SIX.into(), to: LOW }]);
    responder.handle_wanted(&want(&[ONE.into()], &[SIX.into()]), now);
    assert_eq!(drain(&mut responder), []);
}

#[test]
fn a_group_is_kept_while_an_address_is_handed_over() {
    let (mut responder, now) = holding(&[SIX.into()]);
    responder.handle_wanted(&want(&[], &[SIX.into()]), now);
    assert_eq!(drain(&mut responder), []);
    responder.handle_timeout(now + HAND_OVER_LIMIT);
    assert_eq!(drain(&mut responder), [Output::HandedOver { address: SIX.into(), to: None }]);
    responder.handle_wanted(&want(&[SEVEN.into()], &[]), now + HAND_OVER_LIMIT + groups::RETENTION);
    assert!(drain(&mut responder).contains(&Output::Leave { group: GROUP }));
}

#[test]
fn thousands_are_announced_and_answered_while_their_groups_are_being_joined() {
    let mut responder = Responder::new(OURS, 1);
    let many: Vec<_> = (0..5_000_u16).map(|it| Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, it).into()).collect();
    let start = epoch();
    responder.handle_wanted(&want(&many, &[]), start);
    let (mut announced, mut joined) = (Vec::new(), 0);
    let mut now = start;
    while joined < 5_001 || announced.len() < 5_000 {
        let outputs = drain(&mut responder);
        let joins = outputs.iter().filter(|output| matches!(output, Output::Join { .. })).count();
        announced.extend(outputs.iter().filter_map(sent_for).map(|_| now - start));
        joined += joins;
        assert!(joins <= 32, "{joins} at a time");
        assert!(replies(&mut responder, many[4_999], now));
        let next = responder.poll_timeout().unwrap();
        assert!(next > now, "it would spin");
        now = next;
        responder.handle_timeout(now);
    }
    assert!(announced[4_999] < SECOND / 2, "{:?}", announced[4_999]);
}

/// A message without options. `macs` is (destination, source). The target is `to` in a solicitation and `from` in an
/// advertisement.
fn without_options(kind: u8, macs: (Mac, Mac), (from, to): (Ipv6Addr, Ipv6Addr)) -> Vec<u8> {
    let mut message = vec![kind, 0, 0, 0, 0, 0, 0, 0];
    message.extend(if kind == 136 { from } else { to }.octets());
    icmpv6(macs, (from, to), &message)
}
