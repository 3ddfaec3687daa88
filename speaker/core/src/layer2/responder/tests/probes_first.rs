//! Addresses that are probed before they are taken.

use super::*;

#[test]
fn address_is_probed_three_times_within_200_ms_and_then_taken() {
    for [one, _] in FAMILIES {
        let mut responder = Responder::new(OURS, 1);
        let (start, mut outputs_seen) = (epoch(), Vec::new());
        responder.handle_wanted(&if_silent(&[one]), start);
        let mut now = start;
        loop {
            let elapsed = (now - start).as_millis();
            outputs_seen.extend(drain(&mut responder).into_iter().map(|output| (elapsed, output)));
            if replies(&mut responder, one, now) {
                break;
            }
            now = responder.poll_timeout().unwrap();
            responder.handle_timeout(now);
        }
        let at =
            |wanted| outputs_seen.iter().filter(move |(_, output)| kind(output) == Some(wanted)).map(|(at, _)| *at);
        assert_eq!(at(FrameKind::Probe).collect::<Vec<_>>(), [0, 60, 120]);
        assert!(outputs_seen.contains(&(180, Output::Taken { address: one })), "{outputs_seen:?}");
        assert_eq!(at(FrameKind::Gratuitous).next(), Some(180));
    }
}

#[test]
fn address_that_returns_during_its_hand_over_is_reported_as_taken_back_without_a_probe() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = holding(&[one]);
        responder.handle_wanted(&want(&[], &[one]), now);
        responder.handle_wanted(&if_silent(&[one]), now);
        let outputs = drain(&mut responder);
        assert!(outputs.contains(&Output::TakenBack { address: one }), "{outputs:?}");
        assert!(!kinds(&outputs).contains(&FrameKind::Probe), "{outputs:?}");
        assert!(replies(&mut responder, one, now));
    }
}

#[test]
fn probes_do_not_claim_the_address() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = holding(&[]);
        responder.handle_wanted(&if_silent(&[one]), now);
        assert_eq!(frames(&drain(&mut responder)), [probes(OURS, one)]);
    }
}

#[test]
fn address_that_a_member_answers_is_neither_taken_nor_reported_in_use() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = probing(one);
        let mut outputs = answered_by(HIGH, one, &mut responder, start, 20 * SECOND);
        outputs.retain(|output| *output != Output::Heard { address: one, from: HIGH });
        assert!(outputs.iter().all(|output| kind(output) == Some(FrameKind::Probe)), "{outputs:?}");
        assert!((20..=30).contains(&outputs.len()), "{} probes in 20 seconds", outputs.len());
    }
}

#[test]
fn foreign_host_is_reported_once_and_again_when_it_changes() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = probing(one);
        let mut in_use = answered_by(FOREIGN, one, &mut responder, start, 10 * SECOND);
        in_use.extend(answered_by(HOST, one, &mut responder, start + 10 * SECOND, 10 * SECOND));
        in_use.retain(|output| kind(output).is_none());
        let reported = [FOREIGN, HOST].map(|mac| Output::InUse { address: one, mac });
        assert_eq!(in_use, reported);
        assert!(!replies(&mut responder, one, start + 20 * SECOND));
    }
}

#[test]
fn address_is_taken_once_the_foreign_host_stops_replying() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = probing(one);
        answered_by(FOREIGN, one, &mut responder, start, 5 * SECOND);
        let silent = start + 5 * SECOND;
        let outputs = run(&mut responder, silent, SECOND);
        assert!(outputs.contains(&Output::Taken { address: one }), "{outputs:?}");
        assert!(replies(&mut responder, one, silent + SECOND));
    }
}

#[test]
fn foreign_host_that_uses_a_probed_address_keeps_it() {
    for [one, two] in FAMILIES {
        for claim in announcements_of(FOREIGN, one).into_iter().chain([speaks_from(FOREIGN, one, two)]) {
            let (mut responder, start) = probing(one);
            responder.handle_frame(&claim, start + Duration::from_millis(150));
            let outputs = run(&mut responder, start + Duration::from_millis(150), Duration::from_millis(400));
            let reported = outputs.iter().filter(|output| !matches!(output, Output::Dropped(_)));
            assert_eq!(reported.collect::<Vec<_>>(), [&Output::InUse { address: one, mac: FOREIGN }]);
        }
    }
}

#[test]
fn unknown_sender_that_becomes_a_member_is_not_reported() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = probing(one);
        responder.handle_frame(&answers_probe(FOREIGN, one, OURS), now);
        let mut members = members();
        members.others.insert(FOREIGN);
        responder.handle_members(&members, now);
        let outputs = run(&mut responder, now, SECOND / 2);
        assert!(!outputs.iter().any(|output| matches!(output, Output::InUse { .. })), "{outputs:?}");
    }
}

#[test]
fn simultaneous_probes_let_the_lower_mac_continue_and_restart_the_higher() {
    for [one, _] in FAMILIES {
        for (rival, taken_after) in [(HIGH, 180), (LOW, 120 + 450 + 180)] {
            let (mut responder, start) = probing(one);
            run(&mut responder, start, Duration::from_millis(120));
            responder.handle_frame(&probes(rival, one), start + Duration::from_millis(120));
            let due = Duration::from_millis(taken_after);
            let before = run(&mut responder, start + Duration::from_millis(120), due - Duration::from_millis(121));
            assert!(!before.contains(&Output::Taken { address: one }));
            responder.handle_timeout(start + due);
            assert!(drain(&mut responder).contains(&Output::Taken { address: one }), "rival {rival}");
        }
    }
}

#[test]
fn foreign_probe_does_not_delay_the_takeover() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = probing(one);
        let lower = Mac([2, 0, 0, 0, 0, 1]);
        responder.handle_frame(&probes(lower, one), start + Duration::from_millis(120));
        let outputs = run(&mut responder, start, Duration::from_millis(180));
        assert!(outputs.contains(&Output::Taken { address: one }), "{outputs:?}");
    }
}

#[test]
fn answered_or_handed_over_address_is_not_probed() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = holding(&[one]);
        responder.handle_wanted(&if_silent(&[one]), now);
        assert_eq!(drain(&mut responder), []);
        responder.handle_wanted(&want(&[], &[one]), now);
        responder.handle_wanted(&if_silent(&[one]), now);
        assert_eq!(kinds(&drain(&mut responder))[0], FrameKind::Gratuitous);
        assert!(replies(&mut responder, one, now));
    }
}

#[test]
fn probed_address_is_taken_immediately_when_wanted_at_once() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = probing(one);
        responder.handle_wanted(&want(&[one], &[]), now);
        assert!(replies(&mut responder, one, now));
    }
}

#[test]
fn address_that_a_member_announced_is_still_probed_when_wanted_at_once() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = probing(one);
        responder.handle_frame(&announces(HIGH, one), now);
        responder.handle_wanted(&want(&[one], &[]), now);
        assert!(!replies(&mut responder, one, now));
        let outputs = run(&mut responder, now, 2 * SECOND);
        assert!(outputs.contains(&Output::TakenBack { address: one }), "{outputs:?}");
    }
}

#[test]
fn address_that_is_wanted_at_once_and_left_to_a_member_is_reported_once_as_yielded() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = probing(one);
        responder.handle_frame(&announces(HIGH, one), now);
        let yielded = Output::Yielded { address: one, to: HIGH };
        assert!(!drain(&mut responder).contains(&yielded));

        responder.handle_wanted(&want(&[one], &[]), now);
        responder.handle_frame(&announces(HIGH, one), now);
        responder.handle_frame(&announces(HIGH, one), now);
        assert_eq!(drain(&mut responder).iter().filter(|output| **output == yielded).count(), 1);
    }
}

#[test]
fn probed_address_is_forgotten_when_no_longer_wanted() {
    for [one, _] in FAMILIES {
        for set in [want(&[], &[]), want(&[], &[one])] {
            let (mut responder, now) = probing(one);
            responder.handle_wanted(&set, now);
            drain(&mut responder);
            assert_eq!(responder.poll_timeout(), None);
        }
        let (mut responder, now) = probing(one);
        responder.handle_leave(now);
        assert!(drain(&mut responder).contains(&Output::LeaveComplete));
    }
}

#[test]
fn probes_sent_on_a_dead_link_do_not_count() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = probing(one);
        let back = start + Duration::from_millis(150);
        run(&mut responder, start, Duration::from_millis(150));
        responder.handle_link(OURS, back);
        let outputs = run(&mut responder, back, SECOND);
        assert_eq!(kinds(&outputs).iter().filter(|kind| **kind == FrameKind::Probe).count(), 3);
    }
}

#[test]
fn yielded_address_is_taken_back_although_a_foreign_host_replies() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = holding(&[one]);
        responder.handle_frame(&announces(HIGH, one), start);
        let outputs = answered_by(FOREIGN, one, &mut responder, start, 2 * SECOND);
        assert!(outputs.contains(&Output::TakenBack { address: one }), "{outputs:?}");
        assert!(outputs.iter().any(|output| matches!(output, Output::Conflict { .. })), "then it is a conflict");
    }
}

#[test]
fn probes_of_fifty_nodes_for_a_thousand_addresses_are_paced() {
    let all: Vec<_> = addresses(0..1_000).into_iter().map(IpAddr::V4).collect();
    let (mut responder, start) = holding(&[]);
    let others = (0..49).map(|node| Mac([2, 0, 0, 0, 9, node])).chain([HIGH]);
    responder.handle_members(&Members { others: others.collect(), probers: 50, ..members() }, start);
    responder.handle_wanted(&if_silent(&all), start);
    let mut probed: Vec<(Duration, IpAddr)> = Vec::new();
    while let Some(now) = responder.poll_timeout().filter(|now| *now < start + 60 * SECOND) {
        responder.handle_timeout(now);
        for address in drain(&mut responder).iter().filter_map(sent_for) {
            probed.push((now - start, address));
            responder.handle_frame(&answers_probe(HIGH, address, OURS), now);
            // The owner's repeated announcements must not use up probe slots.
            responder.handle_frame(&announces(HIGH, address), now);
        }
    }
    let within = |from: u64, to: u64| {
        let sent = probed.iter().filter(|(at, _)| (from..to).contains(&at.as_secs()));
        sent.map(|(_, address)| *address).collect::<Vec<_>>()
    };
    let first: BTreeSet<_> = within(0, 3).into_iter().collect();
    assert_eq!(first.len(), all.len(), "each is probed soon");
    assert!(within(0, 1).len() <= 450, "{} in the first second", within(0, 1).len());
    let later = within(10, 60);
    assert!((1_000..=2_100).contains(&later.len()), "{} in fifty seconds: of fifty nodes, 2,000 a second", later.len());
    assert_eq!(later.into_iter().collect::<BTreeSet<_>>().len(), all.len(), "none is left out");
}

/// A responder that has just sent its first probe for an address.
fn probing(address: IpAddr) -> (Responder, Instant) {
    let (mut responder, now) = holding(&[]);
    responder.handle_wanted(&if_silent(&[address]), now);
    assert_eq!(kinds(&drain(&mut responder)), [FrameKind::Probe]);
    (responder, now)
}

fn if_silent(addresses: &[IpAddr]) -> Wanted {
    let answer = addresses.iter().map(|address| (*address, Take::IfSilent)).collect();
    Wanted { answer, ..Wanted::default() }
}

/// Collects the outputs of this period.
fn run(responder: &mut Responder, start: Instant, time: Duration) -> Vec<Output> {
    let mut outputs = drain(responder);
    while let Some(now) = responder.poll_timeout().filter(|now| *now <= start + time) {
        responder.handle_timeout(now);
        outputs.extend(drain(responder));
    }
    outputs
}

/// Like [`run`], while `mac` replies to each probe.
fn answered_by(mac: Mac, address: IpAddr, responder: &mut Responder, start: Instant, time: Duration) -> Vec<Output> {
    let mut outputs = Vec::new();
    let mut now = start;
    while now < start + time {
        let outputs_seen = drain(responder);
        if kinds(&outputs_seen).contains(&FrameKind::Probe) {
            responder.handle_frame(&answers_probe(mac, address, OURS), now);
        }
        outputs.extend(outputs_seen);
        outputs.extend(drain(responder));
        let Some(next) = responder.poll_timeout() else { break };
        now = next;
        responder.handle_timeout(now);
    }
    outputs
}

/// A request for `target` whose sender address is `address`.
fn speaks_from(mac: Mac, address: IpAddr, target: IpAddr) -> Vec<u8> {
    match (address, target) {
        (IpAddr::V4(address), IpAddr::V4(target)) => arp_request(mac, address, target),
        (IpAddr::V6(address), IpAddr::V6(target)) => crate::testing::solicitation(mac, address, target),
        (IpAddr::V4(_) | IpAddr::V6(_), _) => unreachable!("of one family"),
    }
}

fn never(address: IpAddr) -> Wanted {
    Wanted { answer: [(address, Take::Never)].into(), ..Wanted::default() }
}

#[test]
fn probe_for_a_route_reports_an_unused_address_whatever_members_reply_and_never_takes_it() {
    for [one, _] in FAMILIES {
        let (mut responder, start) = holding(&[]);
        responder.handle_wanted(&never(one), start);
        let outputs = answered_by(HIGH, one, &mut responder, start, 3 * SECOND);
        assert!(outputs.contains(&Output::Unused { address: one }), "{outputs:?}");
        assert!(kinds(&outputs).iter().all(|kind| *kind == FrameKind::Probe), "{outputs:?}");
        assert!(!replies(&mut responder, one, start + 3 * SECOND));
    }
}

#[test]
fn foreign_host_is_reported_to_the_probe_for_a_route_and_again_to_the_probe_of_an_owner() {
    for [one, _] in FAMILIES {
        let (mut responder, mut now) = holding(&[]);
        for wanted in [never(one), if_silent(&[one]), never(one)] {
            responder.handle_wanted(&wanted, now);
            let mut events = answered_by(FOREIGN, one, &mut responder, now, 5 * SECOND);
            events
                .retain(|output| matches!(output, Output::InUse { .. } | Output::Unused { .. } | Output::Taken { .. }));
            assert_eq!(events, [Output::InUse { address: one, mac: FOREIGN }]);
            now += 5 * SECOND;
        }
    }
}

#[test]
fn answered_address_falls_silent_when_it_is_only_to_be_probed() {
    for [one, _] in FAMILIES {
        let (mut responder, now) = holding(&[one]);
        responder.handle_wanted(&never(one), now);
        assert!(!replies(&mut responder, one, now));
    }
}
