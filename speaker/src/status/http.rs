//! `/announcements`: a table of every address, with this node's decision about it. It is meant for troubleshooting and,
//! unlike the lists in the `Speaker` status, is not capped.

use std::fmt::Write;
use std::sync::Arc;

use runtime::http::extract::State;
use runtime::http::{Router, routing};
use speaker_core::layer2::election::Outcome;
use tokio::sync::watch;

use super::reasons;
use crate::bgp::advertiser::{Report, Reports};
use crate::layer2::announcer::Decision;

type Decisions = watch::Receiver<Arc<Decision>>;

/// The route, which is served on the metrics port.
pub(crate) fn router(decisions: Decisions, reports: Reports) -> Router {
    Router::new().route("/announcements", routing::get(announcements)).with_state((decisions, reports))
}

async fn announcements(State((decisions, reports)): State<(Decisions, Reports)>) -> String {
    let decision = Arc::clone(&decisions.borrow());
    let report = reports.borrow().clone().unwrap_or_default();
    table(&decision) + &bgp_rows(&report)
}

/// The BGP addresses, in the same columns. They have no owner, and the interface column shows their peers.
fn bgp_rows(report: &Report) -> String {
    let rows = report.addresses.values().map(|decision| {
        let (outcome, peers) = match &decision.peers {
            Ok(peers) => ("Announced", peers.join(",")),
            Err(reason) => (reasons::of_route(*reason).as_str(), "-".to_owned()),
        };
        let services: Vec<&str> = decision.services.iter().map(|service| service.as_str()).collect();
        format!("{}\t{outcome} (BGP)\t-\t{peers}\t{}\n", decision.address, services.join(","))
    });
    rows.collect()
}

/// The layer-2 addresses as tab-separated lines, sorted by address.
fn table(decision: &Decision) -> String {
    let mut text = String::from("ADDRESS\tVERDICT\tOWNER\tINTERFACES\tSERVICES\n");
    for (address, entry) in decision.announcements.addresses.iter() {
        let owner = entry.owner.as_ref().map_or("-", |owner| owner.as_str());
        let (outcome, interfaces) = match &entry.outcome {
            Outcome::Announce { interfaces, off_subnet } => {
                let names: Vec<&str> = interfaces.iter().map(|interface| interface.as_str()).collect();
                (if *off_subnet { "Announced (OffSubnet)" } else { "Announced" }, names.join(","))
            }
            Outcome::Withheld(reason) => (reasons::of_withheld(*reason).as_str(), "-".to_owned()),
        };
        let services: Vec<&str> = entry.services.iter().map(|service| service.as_str()).collect();
        // Writing to a String cannot fail.
        let _infallible = writeln!(text, "{address}\t{outcome}\t{owner}\t{interfaces}\t{}", services.join(","));
    }
    text
}

#[cfg(test)]
mod tests;
