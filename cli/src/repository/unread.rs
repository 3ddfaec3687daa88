//! Parts of a repository that may make Services which the commands cannot see.

use std::collections::BTreeSet;

use gitops::yaml::{Document, Place};
use operator_core::address::{ServiceFacts, ServiceKey};
use serde::Serialize;

/// A chart, a Gateway, a remote resource, or a file that cannot be parsed.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Unread {
    #[serde(flatten)]
    pub(crate) place: Place,
    pub(crate) object: String,
    pub(crate) reason: String,
    #[serde(skip)]
    pub(crate) load_balancer: LoadBalancer,
    /// The Service, if a single one is left out.
    #[serde(skip)]
    pub(crate) service: Option<ServiceKey>,
}

/// Whether an unread part has a `LoadBalancer` Service in the cluster. The most certain comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LoadBalancer {
    Known,
    #[default]
    Possible,
    /// The repository defines one, but nothing seems to apply it to this cluster.
    Unapplied,
}

impl Unread {
    pub(crate) fn new(place: Place, object: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { place, object: object.into(), reason: reason.into(), ..Self::default() }
    }

    /// An object, named with its namespace.
    pub(crate) fn of(document: &Document, reason: impl Into<String>) -> Self {
        Self::new(document.place(), document.qualified_title(), reason)
    }
}

/// Recognizes the live Services that an object has made. One matching mark is enough.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Owner(Vec<Mark>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Mark {
    /// The label that holds the owner's name, and that name.
    name: (String, String),
    namespace: Option<String>,
    /// The label that holds the owner's namespace; `None` if the Service is in that namespace.
    namespace_label: Option<String>,
}

impl Owner {
    /// Adds a label with the owner's name, on Services in `namespace`.
    pub(crate) fn or_label(mut self, label: &str, name: &str, namespace: Option<&str>) -> Self {
        let (name, namespace) = ((label.to_owned(), name.to_owned()), namespace.map(str::to_owned));
        self.0.push(Mark { name, namespace, namespace_label: None });
        self
    }

    /// Adds the labels `PREFIXname` and `PREFIXnamespace`, on Services in any namespace.
    pub(crate) fn or_labels(mut self, prefix: &str, owner: &Document) -> Self {
        self.0.push(Mark {
            name: (format!("{prefix}name"), owner.name().to_owned()),
            namespace: owner.namespace().map(str::to_owned),
            namespace_label: Some(format!("{prefix}namespace")),
        });
        self
    }

    pub(crate) fn owns(&self, service: &ServiceFacts) -> bool {
        self.matches(|key| service.labels.get(key).map(String::as_str), Some(service.key.namespace()))
    }

    /// Whether an object with these labels and this namespace has one of the marks.
    pub(crate) fn matches<'a>(&self, label: impl Fn(&str) -> Option<&'a str>, namespace: Option<&'a str>) -> bool {
        self.0.iter().any(|mark| {
            let found = mark.namespace_label.as_deref().map_or(namespace, &label);
            let is_there = mark.namespace.as_deref().zip(found).is_none_or(|(wanted, found)| wanted == found);
            label(&mark.name.0).is_some_and(|name| name == mark.name.1) && is_there
        })
    }

    /// The names that the marks give to the owner.
    pub(crate) fn names(&self) -> BTreeSet<&str> {
        self.0.iter().map(|mark| mark.name.1.as_str()).collect()
    }

    /// The labels of all marks.
    pub(crate) fn labels(&self) -> impl Iterator<Item = (&String, &String)> {
        let namespaces = self.0.iter().filter_map(|mark| mark.namespace_label.as_ref().zip(mark.namespace.as_ref()));
        self.0.iter().map(|mark| (&mark.name.0, &mark.name.1)).chain(namespaces)
    }
}
