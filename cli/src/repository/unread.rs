//! Parts of a repository that may make Services which the commands cannot see.

use operator_core::address::{ServiceFacts, ServiceKey};
use serde::Serialize;
use serde_json::Value;

use crate::input::{Document, Place};

/// Why a Service in the repository does not count.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LeftOut {
    #[error("nothing in the repository applies it to this cluster")]
    Unused,
    #[error("its directory is named after another cluster")]
    Foreign,
    /// The cluster gets it, but its request cannot be worked out.
    #[error("{0}")]
    Unresolved(String),
}

/// A chart, a Gateway, a remote resource, or a file that cannot be parsed.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct Unread {
    #[serde(flatten)]
    pub(crate) place: Place,
    pub(crate) object: String,
    pub(crate) reason: String,
    /// The repository shows that it makes a `LoadBalancer` Service. Otherwise it only may.
    #[serde(skip)]
    pub(crate) makes_load_balancer: bool,
    /// The part of it that can change its Services in ways that cannot be worked out. It may hold secrets.
    #[serde(skip)]
    pub(crate) shape: Value,
    /// Its values about Services. They count like the shape if it has a Service that could not be inferred.
    #[serde(skip)]
    pub(crate) service_values: Value,
    #[serde(skip)]
    pub(crate) owner: Owner,
    /// The Service, if a single one is left out.
    #[serde(skip)]
    pub(crate) service: Option<ServiceKey>,
    /// That Service probably does not exist in the cluster.
    #[serde(skip)]
    pub(crate) is_unapplied: bool,
}

impl Unread {
    pub(crate) fn new(place: Place, object: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { place, object: object.into(), reason: reason.into(), ..Self::default() }
    }

    /// A `LoadBalancer` Service that is left out.
    pub(crate) fn service(place: Place, object: String, key: Option<ServiceKey>, why: &LeftOut, shape: Value) -> Self {
        let is_unapplied = !matches!(why, LeftOut::Unresolved(_));
        let unread = Self::new(place, object, why.to_string());
        Self { makes_load_balancer: true, shape, service: key, is_unapplied, ..unread }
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
        let label = |key: &String| service.labels.get(key).map(String::as_str);
        self.0.iter().any(|Mark { name: (key, name), namespace, namespace_label }| {
            let found = namespace_label.as_ref().map_or(Some(service.key.namespace()), label);
            label(key) == Some(name) && namespace.as_deref().zip(found).is_none_or(|(wanted, found)| wanted == found)
        })
    }
}
