//! Tests of the whole operator against the API server in memory, with virtual time.

#![expect(clippy::unwrap_used, reason = "a missing object or field fails the test")]

mod operator {
    mod cluster;
    mod objects;
    mod stack;
}
