//! Gives every BGP and BFD metric a series, for the table in the manual.

use tokio::sync::watch;

use super::{Metrics, Report, bfd};

impl Metrics {
    pub(crate) fn add_session_with_bfd(&self) {
        let bfd = bfd::Status { state: Default::default(), counters: Default::default(), problem: None, not_up: None };
        let report = Report {
            session: Default::default(),
            address: None,
            vrf: None,
            prefixes_wanted: 0,
            counters: Default::default(),
            bfd: Some(watch::channel(bfd).1),
        };
        self.0.send_replace([("router".to_owned(), report)].into());
    }
}
