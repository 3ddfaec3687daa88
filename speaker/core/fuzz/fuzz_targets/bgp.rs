//! Feeds arbitrary bytes to a session, before and after it is established. It must not panic or spin.
#![no_main]

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use libfuzzer_sys::fuzz_target;
use speaker_core::bgp::{LocalAddresses, Peer, PeerAsn, PeerConfig, Session, State, Target};
use speaker_core::testing::epoch;

const NODE: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 10);

// The input is a sequence of messages: one byte of type, one of length, then the body. Type 0 passes the body on
// without a header. The fuzzer would rarely find a valid header by itself.
fuzz_target!(|input: &[u8]| {
    let now = epoch();
    let target = Target::Address([192, 0, 2, 1].into());
    let config = PeerConfig { dual_stack: true, ..PeerConfig::new("router", 64512, PeerAsn::External, target) };
    let routes = [(IpAddr::from([198, 51, 100, 7]).into(), Arc::default())].into_iter().collect();
    let mut session = Session::new(Peer { stage: Default::default(), config, routes }, 1, now);
    session.handle_timeout(now);
    session.handle_connected(LocalAddresses { connection: NODE.into(), ipv4: None, ipv6: None }, NODE, now);
    let mut rest = input;
    while let [kind, length, tail @ ..] = rest {
        let (body, next) = tail.split_at(tail.len().min(usize::from(*length)));
        rest = next;
        if *kind != 0 {
            session
                .handle_received(&[&[0xff; 16][..], &(19 + body.len() as u16).to_be_bytes(), &[*kind]].concat(), now);
        }
        session.handle_received(body, now);
        session.handle_sent(session.pending().len(), now);
        assert!(session.poll_timeout().is_none_or(|next| next > now), "it would spin");
    }
    let explained = session.error().is_some_and(|error| !error.to_string().is_empty());
    assert_eq!(session.state() == State::Idle, explained);
});
