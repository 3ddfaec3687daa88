//! The kinds, identities and ownership of the objects that the operator creates.
//!
//! An object is ours only while it has our label and no owner label of Flux or Helm. The operator never overwrites or
//! deletes any other object.

use crate::digest::digest_of;
use crds::names::{GROUP, VERSION, annotation, label};
use serde_json::{Value, json};
use std::fmt;

crds::string_enum! {
    /// The kinds that the stack controller creates, in the order in which they are applied.
    Kind {
        /// `apiextensions.k8s.io` CustomResourceDefinition.
        CustomResourceDefinition = "CustomResourceDefinition",
        /// Core Secret.
        Secret = "Secret",
        /// lbstack's BFDProfile.
        BFDProfile = "BFDProfile",
        /// lbstack's Community.
        Community = "Community",
        /// lbstack's IPAddressPool.
        IPAddressPool = "IPAddressPool",
        /// lbstack's BGPPeer.
        BGPPeer = "BGPPeer",
        /// lbstack's L2Advertisement.
        L2Advertisement = "L2Advertisement",
        /// lbstack's BGPAdvertisement.
        BGPAdvertisement = "BGPAdvertisement",
        /// Core ConfigMap.
        ConfigMap = "ConfigMap",
        /// Core Service.
        Service = "Service",
        /// `discovery.k8s.io` EndpointSlice.
        EndpointSlice = "EndpointSlice",
        /// `apps` DaemonSet.
        DaemonSet = "DaemonSet",
    }
}

impl Kind {
    /// The kinds that users may also create as direct objects.
    pub const CONFIGURATION: [Self; 6] = [
        Self::BFDProfile,
        Self::Community,
        Self::IPAddressPool,
        Self::BGPPeer,
        Self::L2Advertisement,
        Self::BGPAdvertisement,
    ];

    /// API group; empty for the core group.
    #[must_use]
    pub const fn group(self) -> &'static str {
        match self {
            Self::CustomResourceDefinition => "apiextensions.k8s.io",
            Self::Secret | Self::ConfigMap | Self::Service => "",
            Self::EndpointSlice => "discovery.k8s.io",
            Self::DaemonSet => "apps",
            Self::BFDProfile
            | Self::Community
            | Self::IPAddressPool
            | Self::BGPPeer
            | Self::L2Advertisement
            | Self::BGPAdvertisement => GROUP,
        }
    }

    /// API version.
    #[must_use]
    pub fn version(self) -> &'static str {
        if self.is_configuration() { VERSION } else { "v1" }
    }

    /// `group/version`, or the version alone for the core group.
    #[must_use]
    pub fn api_version(self) -> String {
        match self.group() {
            "" => self.version().to_owned(),
            group => format!("{group}/{}", self.version()),
        }
    }

    /// Whether objects of this kind have a namespace.
    #[must_use]
    pub const fn is_namespaced(self) -> bool {
        !matches!(self, Self::CustomResourceDefinition)
    }

    /// Whether it is one of [`Kind::CONFIGURATION`].
    #[must_use]
    pub fn is_configuration(self) -> bool {
        Self::CONFIGURATION.contains(&self)
    }
}

/// The identity of an object. Identities sort in the order in which objects are applied.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectId {
    /// Its kind.
    pub kind: Kind,
    /// Its namespace; empty if the kind has none.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl ObjectId {
    /// Creates an identity. The namespace is dropped for a cluster-scoped kind.
    #[must_use]
    pub fn new(kind: Kind, namespace: &str, name: &str) -> Self {
        let namespace = if kind.is_namespaced() { namespace.to_owned() } else { String::new() };
        Self { kind, namespace, name: name.to_owned() }
    }

    /// Whether this is the Secret with the membership key, which the operator creates once and never reads.
    #[must_use]
    pub fn is_membership_secret(&self) -> bool {
        self.kind == Kind::Secret && self.name == crds::names::object::MEMBERSHIP_SECRET
    }
}

impl fmt::Display for ObjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}

/// The desired form of an object that the operator creates.
#[derive(Clone, Debug, PartialEq)]
pub struct Child {
    /// Its identity.
    pub id: ObjectId,
    /// All fields that we own, including our label, the ownerReference and the digest annotation.
    pub object: Value,
}

impl Child {
    /// The value of its digest annotation.
    #[must_use]
    pub fn digest(&self) -> &str {
        self.object["metadata"]["annotations"][annotation::DIGEST].as_str().unwrap_or_default()
    }

    /// Sets the digest annotation. It reveals fields that were removed from the plan, which comparing the desired
    /// fields cannot.
    #[must_use]
    pub(crate) fn with_digest(mut self) -> Self {
        match self.object["metadata"]["annotations"].as_object_mut() {
            Some(annotations) => {
                annotations.remove(annotation::DIGEST);
            }
            None => self.object["metadata"]["annotations"] = json!({}),
        }
        let digest = digest_of(&self.object);
        self.object["metadata"]["annotations"][annotation::DIGEST] = json!(digest[..16]);
        self
    }
}

/// The namespace and owners that every child gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ownership {
    /// The operator's namespace.
    pub namespace: String,
    /// The name of the stack, or `None` for objects that exist without one.
    pub stack: Option<String>,
    /// The stack's CRD.
    pub owner: Owner,
}

/// The stack's CRD, which owns every object that the operator creates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: String,
}

impl Owner {
    /// The `ownerReferences` of an object that it owns.
    pub(crate) fn references(&self) -> Value {
        let kind = Kind::CustomResourceDefinition;
        json!([{"apiVersion": kind.api_version(), "kind": kind.as_str(), "name": self.name, "uid": self.uid}])
    }
}

impl Ownership {
    /// Builds a child with these top-level fields, such as `spec` or `data`.
    #[must_use]
    pub fn child(&self, kind: Kind, name: &str, mut object: Value) -> Child {
        let mut metadata = json!({
            "name": name,
            "labels": {label::MANAGED_BY: label::MANAGED_BY_OPERATOR},
            "ownerReferences": self.owner.references(),
        });
        if kind.is_namespaced() {
            metadata["namespace"] = json!(self.namespace);
            if let Some(stack) = &self.stack {
                metadata["labels"][label::STACK] = json!(stack);
            }
        }
        object["apiVersion"] = json!(kind.api_version());
        object["kind"] = json!(kind.as_str());
        object["metadata"] = metadata;
        Child { id: ObjectId::new(kind, &self.namespace, name), object }.with_digest()
    }
}

/// Whether the operator created this object and neither Flux nor Helm has taken it over.
#[must_use]
pub fn is_ours(object: &Value) -> bool {
    let labels = &object["metadata"]["labels"];
    labels[label::MANAGED_BY] == label::MANAGED_BY_OPERATOR && flux_owner(object).is_none()
}

/// Whether a user has run `kubectl apply` on a configuration object that we created. It becomes a direct object as soon
/// as the stack no longer defines it.
#[must_use]
pub fn is_taken_over(kind: Kind, object: &Value) -> bool {
    kind.is_configuration() && object["metadata"]["annotations"][annotation::LAST_APPLIED].is_string()
}

/// Describes the Kustomization, HelmRelease or Helm release that manages an object, according to its labels.
#[must_use]
pub fn flux_owner(object: &Value) -> Option<String> {
    let metadata = &object["metadata"];
    let of = |kind: &str, name: &str, namespace: &str| {
        let name = metadata["labels"][name].as_str()?;
        Some(format!("{kind} {}/{name}", metadata["labels"][namespace].as_str().unwrap_or_default()))
    };
    of("Kustomization", label::FLUX_KUSTOMIZATION_NAME, label::FLUX_KUSTOMIZATION_NAMESPACE)
        .or_else(|| of("HelmRelease", label::FLUX_HELM_RELEASE_NAME, label::FLUX_HELM_RELEASE_NAMESPACE))
        .or_else(|| {
            let helm = metadata["labels"][label::APP_MANAGED_BY] == label::APP_MANAGED_BY_HELM;
            let release = metadata["annotations"][annotation::HELM_RELEASE].as_str().unwrap_or_default();
            helm.then(|| format!("Helm release {release}"))
        })
}

/// Whether an object is being deleted.
#[must_use]
pub fn is_leaving(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

#[cfg(test)]
mod tests;
