//! Labels and label selectors, with the semantics of Kubernetes' `LabelSelector` (apimachinery `labels.Selector`).
//!
//! These types exist because the crate depends on no Kubernetes crate. `In` without values, which Kubernetes rejects,
//! matches nothing here.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

/// The labels of an object. A clone is cheap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Labels(Arc<[(Box<str>, Box<str>)]>);

impl Labels {
    /// The value of a label, `None` when it is not set.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        let found = self.0.binary_search_by(|(candidate, _)| candidate.as_ref().cmp(key)).ok()?;
        self.0.get(found).map(|(_, value)| value.as_ref())
    }

    /// The keys and their values, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (&**key, &**value))
    }

    /// Whether a label is set to any value.
    #[must_use]
    pub fn contains(&self, key: &str) -> bool {
        self.get(key).is_some()
    }
}

impl<K: Into<Box<str>>, V: Into<Box<str>>> FromIterator<(K, V)> for Labels {
    /// If a key occurs twice, the first value counts. A Kubernetes object cannot have duplicate keys.
    fn from_iter<I: IntoIterator<Item = (K, V)>>(labels: I) -> Self {
        let mut labels: Vec<_> = labels.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        labels.sort_by(|(left, _): &(Box<str>, Box<str>), (right, _)| left.cmp(right));
        labels.dedup_by(|(later, _), (earlier, _)| later == earlier);
        // The default needs no allocation.
        if labels.is_empty() { Self::default() } else { Self(labels.into()) }
    }
}

/// A label selector: all its requirements must hold. The empty one selects everything.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selector {
    /// From `matchLabels` and `matchExpressions`.
    pub requirements: Vec<Requirement>,
}

/// A condition on one label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Requirement {
    /// The label.
    pub key: String,
    /// The condition on its value.
    pub operator: Operator,
}

/// The four operators of a label selector.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Operator {
    /// The label is set to one of these.
    In(BTreeSet<String>),
    /// The label is not set, or to none of these.
    NotIn(BTreeSet<String>),
    /// The label is set.
    Exists,
    /// The label is not set.
    DoesNotExist,
}

impl Selector {
    /// A selector from `matchLabels` alone.
    #[must_use]
    pub fn match_labels<K: Into<String>, V: Into<String>>(labels: impl IntoIterator<Item = (K, V)>) -> Self {
        let requirements = labels
            .into_iter()
            .map(|(key, value)| Requirement { key: key.into(), operator: Operator::In(BTreeSet::from([value.into()])) })
            .collect();
        Self { requirements }
    }

    /// Whether every requirement holds for these labels.
    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        self.requirements.iter().all(|requirement| requirement.holds(labels))
    }
}

impl Requirement {
    /// Whether these labels meet the condition.
    #[must_use]
    pub fn holds(&self, labels: &Labels) -> bool {
        let value = labels.get(&self.key);
        match &self.operator {
            Operator::In(values) => value.is_some_and(|value| values.contains(value)),
            Operator::NotIn(values) => value.is_none_or(|value| !values.contains(value)),
            Operator::Exists => value.is_some(),
            Operator::DoesNotExist => value.is_none(),
        }
    }
}

impl fmt::Display for Requirement {
    /// Writes the syntax of `kubectl --selector`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, list) = (&self.key, |values: &BTreeSet<String>| Vec::from_iter(values.iter().cloned()).join(","));
        match &self.operator {
            Operator::In(values) if values.len() == 1 => write!(f, "{key}={}", list(values)),
            Operator::In(values) => write!(f, "{key} in ({})", list(values)),
            Operator::NotIn(values) => write!(f, "{key} notin ({})", list(values)),
            Operator::Exists => f.write_str(key),
            Operator::DoesNotExist => write!(f, "!{key}"),
        }
    }
}

/// Whether one of the selectors matches. An empty list matches everything, as `nodeSelectors` and `serviceSelectors` do
/// in an advertisement.
#[must_use]
pub fn any_matches(selectors: &[Selector], labels: &Labels) -> bool {
    selectors.is_empty() || selectors.iter().any(|selector| selector.matches(labels))
}

#[cfg(test)]
mod tests;
