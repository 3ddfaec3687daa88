//! Resolves defaults and references. This is the only place that does so for pools, peers and BGP advertisements.
//!
//! The results are types of the crate [`resolved`], and are as public as these functions.

mod bgp;
mod pool;

pub use bgp::{
    CommunityValue, FieldError, advertisement, advertisements, aggregation_length, community, local_pref, peer, peers,
    session, timer,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
pub use pool::{PoolError, pool, range, ranges};
use resolved::{InterfaceSelector, Operator, PatternError, Requirement, Selector};

/// Translates the `interfaces` and `interfacePatterns` of a layer-2 advertisement.
///
/// # Errors
/// The first pattern that is not a regular expression.
pub fn interfaces(spec: &crate::L2AdvertisementSpec) -> Result<InterfaceSelector, PatternError> {
    InterfaceSelector::named(&spec.interfaces).with_patterns(&spec.interface_patterns)
}

/// Translates a label selector.
///
/// # Errors
/// The operator of an expression, if it is unknown.
pub fn selector(written: &LabelSelector) -> Result<Selector, String> {
    let labels = written.match_labels.iter().flatten();
    let mut selector = Selector::match_labels(labels.map(|(key, value)| (key.as_str(), value.as_str())));
    for expression in written.match_expressions.iter().flatten() {
        let values = || expression.values.iter().flatten().cloned().collect();
        let operator = match expression.operator.as_str() {
            "In" => Operator::In(values()),
            "NotIn" => Operator::NotIn(values()),
            "Exists" => Operator::Exists,
            "DoesNotExist" => Operator::DoesNotExist,
            other => return Err(other.to_owned()),
        };
        selector.requirements.push(Requirement { key: expression.key.clone(), operator });
    }
    Ok(selector)
}
