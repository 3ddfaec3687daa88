//! Tests of the whole operator against the API server in memory, with virtual time.

#![expect(clippy::unwrap_used, reason = "a missing object or field fails the test")]

mod operator {
    mod cluster;
    mod history;
    mod holders;
    mod invalid;
    mod ledger;
    mod objects;
    mod paths;
    mod requests;
    mod segment;
    mod service;
    mod shutdown;
    mod sources;
    mod speakers;
    mod stack;
    mod statuses;
    mod user_inputs;
}
