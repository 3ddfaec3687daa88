//! Feeds gossip arbitrary datagrams, with and without a valid header. It must not panic, overflow, spin or exceed the
//! datagram size.
#![no_main]

use std::net::SocketAddr;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use speaker_core::membership::gossip::{ClusterId, Config, DropReason, Gossip, Identity, MAX_PAYLOAD, Output, Seed};
use speaker_core::membership::message::{Incarnation, Message, NodeId};
use speaker_core::testing::epoch;
use speaker_core::view::NodeName;

const HEAD: [u8; 5] = [1, 0, 0, 0, 7];

// The input is a sequence of datagrams, each with one byte for its kind and delay, and a two-byte length.
fuzz_target!(|input: &[u8]| {
    let mut now = epoch();
    let address = |last: u8| SocketAddr::from(([10, 0, 0, last], 7945));
    let own = Identity::new(NodeId(1), Incarnation(1), 1, address(1));
    let mut gossip = Gossip::new(own, ClusterId(7), &Config::default(), 1, now);
    gossip.handle_seeds(&[Seed { node: NodeName::from("n2"), address: address(2) }], now);
    gossip.handle_own([1, 2, 3].into(), 1, now);
    let mut rest = input;
    while let [how, high, low, tail @ ..] = rest {
        let length = usize::from(u16::from_be_bytes([*high, *low]));
        let (bytes, next) = tail.split_at(tail.len().min(length));
        rest = next;
        now += Duration::from_millis(u64::from(how >> 3) * 20);
        let datagram = if how & 4 == 0 { [&HEAD, bytes].concat() } else { bytes.to_vec() };
        match how & 3 {
            0 | 1 => gossip.handle_gossip(address(2), &datagram, now),
            2 => gossip.handle_records(address(2), &datagram, now),
            _ => gossip.handle_timeout(now),
        }
        while let Some(output) = gossip.poll_output() {
            assert_ne!(output, Output::Dropped(DropReason::OutputsFull));
            if let Output::Send { message: Message::Gossip(bytes) | Message::Records(bytes), .. } = output {
                assert!(bytes.len() <= MAX_PAYLOAD);
            }
        }
        assert!(gossip.poll_timeout().is_none_or(|next| next > now), "it would spin");
    }
});
