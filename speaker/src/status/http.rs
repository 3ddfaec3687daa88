//! `/announcements`: a table of every address, with this node's decision about it. It is meant for troubleshooting and,
//! unlike the lists in the `Speaker` status, is not capped. Without TLS, only a client on the node itself gets the names
//! of Services.

use std::fmt::Write;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use runtime::http::extract::{ConnectInfo, State};
use runtime::http::{Router, routing};
use speaker_core::layer2::election::Outcome;
use speaker_core::view::ServiceName;
use tokio::sync::watch;

use super::reasons;
use crate::args::ServiceNames;
use crate::bgp::advertiser::{Report, Reports};
use crate::layer2::announcer::Decision;

type Decisions = watch::Receiver<Arc<Decision>>;

/// The route, which is served on the metrics port.
pub(crate) fn router(decisions: Decisions, reports: Reports, names: ServiceNames) -> Router {
    Router::new().route("/announcements", routing::get(announcements)).with_state((decisions, reports, names))
}

async fn announcements(
    State((decisions, reports, names)): State<(Decisions, Reports, ServiceNames)>,
    ConnectInfo(client): ConnectInfo<SocketAddr>,
) -> String {
    let names = names_for(client.ip(), names);
    let decision = Arc::clone(&decisions.borrow());
    let report = reports.borrow().clone().unwrap_or_default();
    table(&decision, names) + &bgp_rows(&report, names)
}

/// A client on loopback has a login on the node, or has come through `kubectl port-forward`. The socket shows an IPv4
/// client as an IPv4-mapped address.
fn names_for(client: IpAddr, of_port: ServiceNames) -> ServiceNames {
    if client.to_canonical().is_loopback() { ServiceNames::Shown } else { of_port }
}

fn services_column(services: &[ServiceName], names: ServiceNames) -> String {
    match names {
        ServiceNames::Shown => services.iter().map(ServiceName::as_str).collect::<Vec<_>>().join(","),
        ServiceNames::Hidden => "(hidden)".to_owned(),
    }
}

/// The BGP addresses, in the same columns. They have no owner, and the interface column shows their peers.
fn bgp_rows(report: &Report, names: ServiceNames) -> String {
    let rows = report.addresses.values().map(|decision| {
        let (outcome, peers) = match &decision.peers {
            Ok(peers) => ("Announced", peers.join(",")),
            Err(reason) => (reasons::of_route(*reason).as_str(), "-".to_owned()),
        };
        format!("{}\t{outcome} (BGP)\t-\t{peers}\t{}\n", decision.address, services_column(&decision.services, names))
    });
    rows.collect()
}

/// The layer-2 addresses as tab-separated lines, sorted by address.
fn table(decision: &Decision, names: ServiceNames) -> String {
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
        let services = services_column(&entry.services, names);
        // Writing to a String cannot fail.
        let _infallible = writeln!(text, "{address}\t{outcome}\t{owner}\t{interfaces}\t{services}");
    }
    text
}

#[cfg(test)]
mod tests;
