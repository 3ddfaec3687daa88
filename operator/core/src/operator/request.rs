//! The requests that the operator sends to the API server, and their responses.

use crate::json::text;
use crate::stack::object::{Kind, ObjectId};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::Resource;
use kube::core::Status;
use serde_json::Value;
use std::fmt;

/// The controller that sends a request. Each has at most one in flight, so this also identifies the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Caller {
    /// Reconciles the stack.
    Stack,
    /// Stores the ledger.
    Ledger,
    /// Stores the history.
    History,
    /// Stores the nodes that are taken out.
    Paths,
    /// Creates the Speakers.
    Speakers,
    /// Marks the statuses of dead speakers.
    StaleSpeakers,
}

/// An object, or all objects of a kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Target {
    /// `group/version`, or the version alone for the core group.
    pub api_version: String,
    /// Its kind.
    pub kind: String,
    /// Empty for a kind without namespaces, and for a list of all namespaces.
    pub namespace: String,
    /// Empty for a list.
    pub name: String,
}

impl Target {
    /// Names an object of any kind.
    #[must_use]
    pub fn new(api_version: &str, kind: &str, namespace: &str, name: &str) -> Self {
        Self { api_version: api_version.into(), kind: kind.into(), namespace: namespace.into(), name: name.into() }
    }

    /// Names an object of the kind `K`.
    #[must_use]
    pub fn typed<K: Resource<DynamicType = ()>>(namespace: &str, name: &str) -> Self {
        Self::new(&K::api_version(&()), &K::kind(&()), namespace, name)
    }

    /// Names an object of a kind that the stack controller creates.
    #[must_use]
    pub fn child(kind: Kind, namespace: &str, name: &str) -> Self {
        Self::new(&kind.api_version(), kind.as_str(), if kind.is_namespaced() { namespace } else { "" }, name)
    }

    /// Names MetalLB's object of the kind that has the name of one of [`Kind::CONFIGURATION`].
    #[must_use]
    pub fn of_metallb(kind: Kind, namespace: &str, name: &str) -> Self {
        let api_version = crds::metallb::Kind::named(kind.as_str()).map(|kind| kind.api_version());
        Self::new(&api_version.unwrap_or_default(), kind.as_str(), namespace, name)
    }

    /// Reads the identity of an object.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        Self {
            api_version: text(&object["apiVersion"]),
            kind: text(&object["kind"]),
            namespace: text(&object["metadata"]["namespace"]),
            name: text(&object["metadata"]["name"]),
        }
    }

    /// The object as the subject of an event.
    #[must_use]
    pub fn reference(self, uid: Option<&str>) -> ObjectReference {
        ObjectReference {
            api_version: Some(self.api_version),
            kind: Some(self.kind),
            namespace: Some(self.namespace),
            name: Some(self.name),
            uid: uid.map(str::to_owned),
            ..ObjectReference::default()
        }
    }
}

impl From<&ObjectId> for Target {
    fn from(id: &ObjectId) -> Self {
        Self::child(id.kind, &id.namespace, &id.name)
    }
}

/// Narrows a list or a watch. An empty selector matches everything.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Selectors {
    /// A label selector.
    pub labels: String,
    /// A field selector.
    pub fields: String,
}

impl Selectors {
    pub(super) fn labels(labels: String) -> Self {
        Self { labels, ..Self::default() }
    }

    pub(super) fn fields(fields: String) -> Self {
        Self { fields, ..Self::default() }
    }
}

/// A request. It may hold passwords, so it is not `Debug`.
#[derive(Clone, PartialEq)]
pub struct Request {
    /// The object that it concerns.
    pub target: Target,
    /// What to do with that object.
    pub verb: Verb,
    /// The response has only the metadata, because the rest is large or secret.
    pub is_metadata_only: bool,
    /// The response only adds detail to a status, so it may come from a cache, and is not worth a long wait.
    pub is_optional: bool,
}

/// The action of a request. Unless a variant says otherwise, the response is the resulting object.
#[derive(Clone, PartialEq)]
pub enum Verb {
    /// Reads the object. The response is null if there is none.
    Get,
    /// Reads the objects of a kind. The response is an array.
    List(Selectors),
    /// Creates a review, which the API server answers and does not store.
    Review(Value),
    /// Asks what [`Verb::Apply`] would produce.
    DryRun(Value),
    /// A forced server-side apply.
    Apply(Value),
    /// The same for the status, with the field manager of statuses.
    ApplyStatus(Value),
    /// Creates the object, and fails if it exists.
    Create(Value),
    /// Creates the membership Secret. The sender adds a random key, so that the key goes into this request and nowhere
    /// else.
    CreateWithKey(Value),
    /// A merge patch by this field manager. It never creates the object.
    Merge(&'static str, Value),
    /// A merge patch of the status. Unlike an apply, it drops the fields that the CRD lacks.
    MergeStatus(Value),
    /// Deletes the object if it meets the preconditions. The response is null, and the object may outlast it.
    Delete {
        /// The object's UID.
        uid: Option<String>,
        /// The object's `resourceVersion`.
        version: Option<String>,
    },
}

impl Request {
    /// A request for the whole object.
    #[must_use]
    pub fn new(target: impl Into<Target>, verb: Verb) -> Self {
        Self { target: target.into(), verb, is_metadata_only: false, is_optional: false }
    }

    pub(super) fn metadata_only(self) -> Self {
        Self { is_metadata_only: true, ..self }
    }

    pub(super) fn optional(self) -> Self {
        Self { is_optional: true, ..self }
    }

    /// Whether only the leader may send it. That includes dry runs.
    #[must_use]
    pub fn is_write(&self) -> bool {
        !matches!(self.verb, Verb::Get | Verb::List(_) | Verb::Review(_))
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let action = match self.verb {
            Verb::Get => "reading",
            Verb::List(_) => return write!(f, "listing the kind {}", self.target.kind),
            Verb::Review(_) => return write!(f, "sending a {}", self.target.kind),
            Verb::DryRun(_) => "dry-running",
            Verb::Apply(_) => "applying",
            Verb::ApplyStatus(_) | Verb::MergeStatus(_) => "writing the status of",
            Verb::Create(_) | Verb::CreateWithKey(_) => "creating",
            Verb::Merge(..) => "patching",
            Verb::Delete { .. } => "removing",
        };
        write!(f, "{action} {} {}", self.target.kind, self.target.name)
    }
}

/// The response to a request.
pub type Response = Result<Value, Failure>;

/// Why a request has failed. Without a `status`, a write may still have taken effect.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{action}: {cause}")]
pub struct Failure {
    /// What was attempted.
    pub action: String,
    /// The error, for people.
    pub cause: String,
    /// The API server's answer, if there is one.
    pub status: Option<Box<Status>>,
}

impl Failure {
    /// A failure of `request` without an answer.
    #[must_use]
    pub fn new(request: &Request, cause: impl fmt::Display) -> Self {
        Self { action: request.to_string(), cause: cause.to_string(), status: None }
    }

    /// Whether the API server has answered with this HTTP status.
    #[must_use]
    pub fn has_code(&self, code: u16) -> bool {
        self.status.as_ref().is_some_and(|status| status.code == code)
    }

    /// Whether the object is invalid or an admission policy denies it, so that a quick retry is pointless.
    ///
    /// A missing RBAC permission may be granted later, but it has the same code as many denials. Kubernetes has no
    /// field that tells them apart, so this matches the API server's own wording for webhooks and admission policies.
    pub(super) fn is_refusal(&self) -> bool {
        let is_denial = |message: &str| message.contains("denied the request") || message.contains("denied request");
        let is_refusal = |it: &Status| [400, 422].contains(&it.code) || (it.code == 403 && is_denial(&it.message));
        self.status.as_deref().is_some_and(is_refusal)
    }

    /// What is wrong with each field of an object that its schema refuses. `None` for any other error.
    pub(super) fn violations(&self) -> Option<String> {
        let status = self.status.as_ref().filter(|status| status.code == 422)?;
        let causes = status.details.iter().flat_map(|details| &details.causes);
        let causes = causes.map(|cause| format!("{}: {}", cause.field, crds::quote::within(&cause.message)));
        Some(Vec::from_iter(causes).join("; "))
    }
}
