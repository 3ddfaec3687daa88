//! The collections that the stack controller watches as JSON, and their events.

use super::request::{Selectors, Target};
use crate::stack::children::api_server::KUBERNETES;
use crate::stack::input::password;
use crate::stack::object::{Kind, ObjectId};
use crds::LoadBalancerStack;
use crds::names::label;
use crds::names::object::{API_SERVER, BGP_PASSWORDS};
use k8s_openapi::api::core::v1::Pod;
use serde_json::Value;

/// A watched collection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Watched {
    /// Stacks, in all namespaces.
    Stacks,
    /// CRDs, metadata only.
    Definitions,
    /// Configuration objects or children of one kind in the operator's namespace.
    Objects(Kind),
    /// Configuration objects of one kind in other namespaces, where they have no effect.
    Elsewhere(Kind),
    /// MetalLB's objects of one kind in the operator's namespace.
    Metallb(Kind),
    /// The pods of the operator's namespace that are not lbstack's.
    OtherPods,
    /// The EndpointSlices of `default/kubernetes`.
    ApiServers,
    /// The Secrets that peers may name in `passwordSecret`.
    PasswordSources,
    /// The Secret in which the operator collects the passwords.
    Passwords,
}

impl Watched {
    /// The collections that exist in every cluster that runs the operator. They must be listed before the first
    /// reconcile. Our own kinds are watched only once their CRDs are established.
    pub(super) const FROM_START: [Self; 9] = [
        Self::Stacks,
        Self::Definitions,
        Self::Objects(Kind::ConfigMap),
        Self::Objects(Kind::Service),
        Self::Objects(Kind::EndpointSlice),
        Self::Objects(Kind::DaemonSet),
        Self::ApiServers,
        Self::PasswordSources,
        Self::Passwords,
    ];

    /// The collections that `metallbObjects` needs. Their watches end with it, because their CRDs may then go.
    pub(super) fn for_metallb() -> impl Iterator<Item = Self> {
        Kind::CONFIGURATION.into_iter().map(Self::Metallb).chain([Self::OtherPods])
    }

    /// The collection that holds a child. The membership Secret is not watched, so it is separate from the passwords.
    pub(super) fn of(id: &ObjectId) -> Self {
        if id.kind == Kind::Secret && id.name == BGP_PASSWORDS { Self::Passwords } else { Self::Objects(id.kind) }
    }

    /// The objects of this collection, for an operator in `namespace`.
    #[must_use]
    pub fn selection(self, namespace: &str) -> (Target, Selectors) {
        let own = |kind| Target::child(kind, namespace, "");
        let of_service = |name: &str| Selectors::labels(format!("{}={name}", label::SERVICE_NAME));
        let all = Selectors::default();
        match self {
            Self::Stacks => (Target::typed::<LoadBalancerStack>("", ""), all),
            Self::Definitions => (own(Kind::CustomResourceDefinition), all),
            Self::Objects(kind @ Kind::EndpointSlice) => (own(kind), of_service(API_SERVER)),
            Self::Objects(kind) => (own(kind), all),
            Self::Elsewhere(kind) => {
                (Target::child(kind, "", ""), Selectors::fields(format!("metadata.namespace!={namespace}")))
            }
            Self::Metallb(kind) => (Target::of_metallb(kind, namespace, ""), all),
            Self::OtherPods => {
                (Target::typed::<Pod>(namespace, ""), Selectors::labels(format!("!{}", label::COMPONENT)))
            }
            Self::ApiServers => (Target::child(Kind::EndpointSlice, "default", ""), of_service(KUBERNETES)),
            // No other Secret of the namespace reaches the operator's memory.
            Self::PasswordSources => (own(Kind::Secret), Selectors::fields(format!("type={}", password::SECRET_TYPE))),
            Self::Passwords => (own(Kind::Secret), Selectors::fields(format!("metadata.name={BGP_PASSWORDS}"))),
        }
    }
}

/// A change of a collection. It may hold passwords, so it is not `Debug`.
pub enum WatchEvent {
    /// A complete list. A failed list never looks like an empty one.
    Listed(Vec<Value>),
    /// An object was created or changed.
    Applied(Box<Value>),
    /// An object was deleted.
    Deleted(Box<Value>),
}

impl WatchEvent {
    /// The state of the object with this name, if the event shows it: null for an object that does not exist.
    pub(super) fn state_of(&self, name: &str) -> Option<&Value> {
        let is_named = |object: &Value| object["metadata"]["name"] == name;
        match self {
            Self::Listed(objects) => Some(objects.iter().find(|object| is_named(object)).unwrap_or(&Value::Null)),
            Self::Applied(object) => is_named(object).then_some(object),
            Self::Deleted(object) => is_named(object).then_some(&Value::Null),
        }
    }
}
