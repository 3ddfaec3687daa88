//! The remarks in a Service's condition: ignored annotations, and what is special about each of its addresses.

use super::choice;
use super::settings::Settings;
use crate::address::input::request;
use crate::address::registry::records::Record;
use crate::address::registry::{NAMED_PARTNERS, Registry};
use crate::address::status::allocation::{Grant, Notes, Risk};
use crate::address::{Held, ServiceKey};
use crds::announcement::AnnouncementReason;
use std::net::IpAddr;

/// The grant of `held` to a Service, with all remarks but without the sharing terms.
pub(super) fn grant(registry: &Registry, settings: &Settings, record: &Record, held: Vec<Held>) -> Grant {
    let notes = Notes {
        disagreements: request::disagreements(&record.facts.annotations),
        ignored: ignored(registry, record),
        risks: record.assigned().flat_map(|address| registry.risks(record, address)).collect(),
        ranks: record.assigned().filter_map(|address| Some((address, *record.ranks.get(&address)?))).collect(),
        terms: None,
    };
    let mut grant = Grant { retiring: record.retiring.clone(), notes, ..Grant::default() };
    for held in &held {
        grant.draining |= remark_place(registry, settings, record, held.address, &mut grant.remarks);
        let is_missing = |risk: &Risk| risk.reason == AnnouncementReason::NodeAddressMissing;
        let found = registry.addresses.node_address(held.address);
        let found = found.filter(|found| found.is_bound || !grant.notes.risks.iter().any(is_missing));
        grant.remarks.extend(found.map(|found| found.remark()));
        grant.remarks.extend(partners(registry, &record.facts.key, held.address));
    }
    Grant { held, ..grant }
}

/// The annotations and fields of a Service that ask for something and have no effect.
fn ignored(registry: &Registry, record: &Record) -> Vec<String> {
    let facts = &record.facts;
    if registry.addresses.pool_index.is_none() || (facts.annotations.is_empty() && facts.external_ips.is_empty()) {
        return Vec::new();
    }
    let request = choice::request(registry, record, &record.held);
    if request.is_err() && record.held.is_empty() {
        // The refusal names the annotation to correct first. That one is not ignored, even if it is unknown.
        return Vec::new();
    }

    let mut ignored = request::unknown_annotations(&facts.annotations);
    if let Ok(request) = request {
        let holds = |address| record.assigned().any(|held| held == address);
        ignored.extend(request::unread_addresses(facts, &request, holds, |a| {
            registry.addresses.pool_offering(a).is_some()
        }));
    }
    ignored
}

/// Adds remarks about the pool of `address`. Returns true if no pool offers the address any more.
fn remark_place(
    registry: &Registry,
    settings: &Settings,
    record: &Record,
    address: IpAddr,
    remarks: &mut Vec<String>,
) -> bool {
    let Some(pool_index) = &registry.addresses.pool_index else { return false };
    let namespace = record.facts.key.namespace();
    let Some(pool) = pool_index.offering(address) else {
        remarks.push(format!("no pool offers {address} any more; it stays until the Service releases it"));
        return true;
    };
    let name = &pool.name;
    if !pool.serves(&record.facts, settings.labels(namespace)) {
        remarks.push(format!("pool {name} would not serve this Service any more; {address} stays"));
    }
    if let Some(quota) = pool.quota.filter(|quota| pool.used.get(namespace) > Some(quota)) {
        remarks.push(format!(
            "namespace {namespace} holds more than its quota of {quota} in pool {name}; {address} stays"
        ));
    }
    false
}

/// A remark that names the other Services on a shared address.
fn partners(registry: &Registry, key: &ServiceKey, address: IpAddr) -> Option<String> {
    let others = registry.addresses.holders_of(address).iter().filter(|holder| *holder != key);
    let others: Vec<_> = others.filter(|holder| registry.records.is_assigned(holder, address)).collect();
    let named: Vec<_> = others.iter().take(NAMED_PARTNERS).map(ToString::to_string).collect();
    let more = if others.len() > named.len() { " and others" } else { "" };
    (!named.is_empty()).then(|| format!("{address} is shared with {}{more}", named.join(", ")))
}
