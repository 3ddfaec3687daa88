//! Feeds arbitrary control packets to a session. Decoded packets round-trip, and the session must not panic or spin.
#![no_main]

use std::num::NonZeroU32;
use std::time::Duration;

use libfuzzer_sys::fuzz_target;
use speaker_core::bfd::{Output, Packet, Profile, Session};
use speaker_core::testing::epoch;

// The input is a sequence of packets: a delay byte (in units of 10 ms), then up to 26 bytes of payload.
fuzz_target!(|input: &[u8]| {
    let mut now = epoch();
    let mut session = Session::new(Profile::default(), NonZeroU32::MIN, now);
    for chunk in input.chunks(27) {
        now += Duration::from_millis(u64::from(chunk[0]) * 10);
        if let Some(packet) = Packet::decode(&chunk[1..]) {
            assert_eq!(Packet::decode(&packet.encode()), Some(packet));
            session.handle_packet(&packet, now);
        }
        session.handle_timeout(now);
        while let Some(Output::Send(packet)) = session.poll_output() {
            assert_eq!(Packet::decode(&packet.encode()), Some(packet));
        }
        assert!(session.poll_timeout().is_none_or(|next| next > now), "it would spin");
    }
});
