//! The condition `Degraded` of the stack and of pools: what stops or weakens traffic without affecting `Ready`.

use crate::address::warnings::Warning;
use crate::address::{AddressRange, Holdings};
use crate::stack::conclude::ObservedState;
use crate::stack::status::ConditionUpdate;
use crate::text::listed_with;
use crds::condition::Reason;
use crds::configuration::Content;
use std::collections::BTreeSet;

/// Everything that makes the stack `Degraded`. The condition, `Ready`'s message and the metric show this list.
#[must_use]
pub fn warnings(observed: &ObservedState<'_>) -> Vec<Warning> {
    observed.holdings.map(Holdings::degrading).unwrap_or_default()
}

/// The stack's condition. It stays unchanged while the speakers' reports are unknown.
pub(super) fn of_stack(observed: &ObservedState<'_>) -> ConditionUpdate {
    match message(warnings(observed).iter()) {
        _ if observed.holdings.is_none() => ConditionUpdate::Unchanged,
        Some(message) => ConditionUpdate::Is(true, Reason::TrafficAtRisk, message),
        None => ConditionUpdate::Absent,
    }
}

/// The message for one pool, or `None` if no warning names one of its addresses.
pub(super) fn of_pool(content: &Content, holdings: &Holdings, name: &str) -> Option<String> {
    let pool = content.pools.iter().find(|pool| pool.name == name)?;
    let ranges = pool.spec.addresses.iter().chain(&pool.draining).filter_map(|text| AddressRange::parse_any(text).ok());
    let ranges: Vec<_> = ranges.map(|range| range.first()..=range.last()).collect();
    message(holdings.degrading().iter().filter(|warning| ranges.iter().any(|range| warning.names(range))))
}

/// The end of `Ready`'s message, which `kubectl get` shows; empty without warnings.
pub(super) fn summary(observed: &ObservedState<'_>) -> String {
    let reasons: BTreeSet<_> = warnings(observed).into_iter().map(|it| it.reason).collect();
    if reasons.is_empty() { String::new() } else { format!("; Degraded: {}", Vec::from_iter(reasons).join(", ")) }
}

fn message<'a>(warnings: impl Iterator<Item = &'a Warning>) -> Option<String> {
    let warnings: Vec<_> = warnings.map(Warning::to_string).collect();
    (!warnings.is_empty()).then(|| listed_with(&warnings, ". "))
}
