//! Decoding arbitrary bytes as a record terminates without a panic, and a decoded record round-trips.
#![no_main]

use libfuzzer_sys::fuzz_target;
use speaker_core::membership::record::Record;

fuzz_target!(|input: &[u8]| {
    let Ok(record) = Record::decode(input) else { return };
    let written = record.encode().expect("a decoded record can be encoded");
    let again = Record::decode(&written.bytes).expect("an encoded record can be decoded");
    assert_eq!(again.encode().expect("a decoded record can be encoded").bytes, written.bytes);
});
