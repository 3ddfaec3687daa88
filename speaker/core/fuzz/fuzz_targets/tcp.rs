//! Decodes arbitrary IP packets as answers to reachability probes. Decoded segments round-trip.
#![no_main]

use libfuzzer_sys::fuzz_target;
use speaker_core::reachability::Segment;

fuzz_target!(|packet: &[u8]| {
    if let Some(segment) = Segment::decode(packet) {
        assert_eq!(Segment::decode(&segment.encode()), Some(segment));
    }
});
