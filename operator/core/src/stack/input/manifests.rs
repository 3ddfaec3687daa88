//! Reads what users wrote: the stack, its values and the separate objects.

use super::fields::{self, Fault};
use super::metallb::{Snapshot, is_metallb};
use super::password::{self, Passwords};
use super::values::{Document, SPEC_SCHEMA};
use crate::json::{self, text};
use crate::stack::error::ValidationError;
use crate::stack::object::{Kind, is_ours, is_taken_over};
use crds::condition::Reason;
use crds::names::annotation;
use crds::schema;
use crds::stack::ValuesReference;
use crds::{
    BFDProfileSpec, BGPAdvertisementSpec, BGPPeerSpec, CommunitySpec, IPAddressPoolSpec, L2AdvertisementSpec,
    LoadBalancerStackSpec,
};
use k8s_openapi::jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The objects in the operator's namespace. The operator takes them from its cache, and the command line from files.
pub trait Manifests {
    /// All objects of one kind.
    fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Value>;

    /// MetalLB's objects.
    fn metallb(&self) -> Cow<'_, Snapshot>;
}

impl Manifests for [Value] {
    fn of_kind(&self, kind: Kind) -> impl Iterator<Item = &Value> {
        let name = kind.to_string();
        self.iter().filter(move |object| object["kind"] == name && !is_metallb(object))
    }

    fn metallb(&self) -> Cow<'_, Snapshot> {
        Cow::Owned(Snapshot::read(self))
    }
}

/// The fields of a stack that the operator reads.
#[derive(Clone, Debug)]
pub struct Stack {
    /// The object as it was written.
    pub object: Value,
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: String,
    /// Its `metadata.generation`.
    pub generation: i64,
    /// The last reconcile request of Flux.
    pub requested_at: Option<String>,
    /// Its spec or an annotation freezes the configuration.
    pub is_suspended: bool,
    /// Its spec before the merge. An unreadable spec is an error, and is never treated as an empty stack.
    pub spec: Result<LoadBalancerStackSpec, Box<ValidationError>>,
    /// Its status.
    pub status: crds::LoadBalancerStackStatus,
}

impl Stack {
    /// Reads a stack.
    pub fn read(object: &Value) -> Self {
        let metadata = &object["metadata"];
        let name = text(&metadata["name"]);
        let spec = stack_spec(&object["spec"]).map_err(|fault| Box::new(spec_error(&title(&name), fault)));
        let is_disabled = metadata["annotations"][annotation::RECONCILE] == "disabled";
        Self {
            object: object.clone(),
            name,
            uid: text(&metadata["uid"]),
            generation: metadata["generation"].as_i64().unwrap_or_default(),
            requested_at: metadata["annotations"][annotation::REQUESTED_AT].as_str().map(str::to_owned),
            is_suspended: spec.as_ref().is_ok_and(|spec| spec.suspend.unwrap_or(false)) || is_disabled,
            spec,
            status: typed(&object["status"]).unwrap_or_default(),
        }
    }

    /// Whether its annotation turns the relay of open connections off.
    pub fn skips_relay(&self) -> bool {
        self.object["metadata"]["annotations"][annotation::KEEP_CONNECTIONS].as_str().is_some_and(annotation::opts_out)
    }

    /// Kind and name, for messages.
    pub fn title(&self) -> String {
        title(&self.name)
    }
}

fn title(stack: &str) -> String {
    format!("LoadBalancerStack {stack}")
}

fn stack_spec(spec: &Value) -> Result<LoadBalancerStackSpec, Fault> {
    if spec.is_null() {
        return Ok(LoadBalancerStackSpec::default());
    }
    fields::check_strays(&SPEC_SCHEMA, spec, false)?;
    fields::typed(&SPEC_SCHEMA, spec)
}

/// The error is one of the spec as a whole, because nothing else of it can be read.
fn spec_error(object: &str, fault: Fault) -> ValidationError {
    ValidationError::new(object, "spec", fault.reason, format!("cannot be read at {}: {}", fault.known_path, fault.why))
}

/// The error of a peer in which another field has swallowed the password.
fn stray_password(kind: Kind, object: &Value) -> Option<ValidationError> {
    if kind != Kind::BGPPeer {
        return None;
    }
    let peer = schema::items(schema::property(&SPEC_SCHEMA, "bgpPeers")?)?;
    let Fault { known_path, reason, why, .. } = fields::check_strays(peer, &object["spec"], true).err()?;
    Some(ValidationError::new(format!("{kind} {}", json::name(object)), format!("spec.{known_path}"), reason, why))
}

/// An object that a user created as a separate resource.
#[derive(Clone, Debug, Default)]
pub struct Direct<T> {
    /// Its name.
    pub name: String,
    /// Its labels, for selectors.
    pub labels: BTreeMap<String, String>,
    /// Its creation time. The older object wins a conflict.
    pub created: Option<Timestamp>,
    /// Its spec.
    pub spec: T,
    /// An error that is known before validation. Like any other, it leaves the last valid version active.
    pub defect: Option<ValidationError>,
}

/// All direct objects.
#[derive(Clone, Debug, Default)]
pub struct DirectObjects {
    /// `IPAddressPool`s.
    pub pools: Vec<Direct<IPAddressPoolSpec>>,
    /// `L2Advertisement`s.
    pub l2_advertisements: Vec<Direct<L2AdvertisementSpec>>,
    /// `BGPAdvertisement`s.
    pub bgp_advertisements: Vec<Direct<BGPAdvertisementSpec>>,
    /// `BGPPeer`s.
    pub bgp_peers: Vec<Direct<BGPPeerSpec>>,
    /// `BFDProfile`s.
    pub bfd_profiles: Vec<Direct<BFDProfileSpec>>,
    /// `Community`s.
    pub communities: Vec<Direct<CommunitySpec>>,
    /// The Secrets that peers may name, by name.
    pub secrets: Passwords,
}

impl DirectObjects {
    /// Adds an object of one of [`Kind::CONFIGURATION`], even if its spec cannot be read.
    pub(crate) fn add(&mut self, kind: Kind, object: &Value, defect: Option<ValidationError>) {
        match kind {
            Kind::IPAddressPool => self.pools.push(with_defect(object, defect)),
            Kind::L2Advertisement => self.l2_advertisements.push(with_defect(object, defect)),
            Kind::BGPAdvertisement => self.bgp_advertisements.push(with_defect(object, defect)),
            // The API server's refusal would quote a stray password.
            Kind::BGPPeer => self.bgp_peers.push(with_defect(object, stray_password(kind, object).or(defect))),
            Kind::BFDProfile => self.bfd_profiles.push(with_defect(object, defect)),
            Kind::Community => self.communities.push(with_defect(object, defect)),
            Kind::CustomResourceDefinition
            | Kind::Secret
            | Kind::ConfigMap
            | Kind::Service
            | Kind::EndpointSlice
            | Kind::DaemonSet => {}
        }
    }

    /// Whether there are no objects, not counting Secrets.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.pools.is_empty()
            && self.l2_advertisements.is_empty()
            && self.bgp_advertisements.is_empty()
            && self.bgp_peers.is_empty()
            && self.bfd_profiles.is_empty()
            && self.communities.is_empty()
    }
}

/// The direct objects: every configuration object that is not ours, and those of ours that a user has taken over and
/// that the stack no longer defines. Including the latter avoids an outage during the takeover.
pub(crate) fn direct_objects(
    manifests: &(impl Manifests + ?Sized),
    is_of_stack: impl Fn(Kind, &str) -> bool,
) -> DirectObjects {
    let is_direct = |kind, object: &Value| is_written_by_user(kind, object, &is_of_stack);
    DirectObjects {
        pools: direct(manifests, Kind::IPAddressPool, is_direct),
        l2_advertisements: direct(manifests, Kind::L2Advertisement, is_direct),
        bgp_advertisements: direct(manifests, Kind::BGPAdvertisement, is_direct),
        bgp_peers: direct(manifests, Kind::BGPPeer, is_direct),
        bfd_profiles: direct(manifests, Kind::BFDProfile, is_direct),
        communities: direct(manifests, Kind::Community, is_direct),
        secrets: password::of_secrets(manifests.of_kind(Kind::Secret)),
    }
}

/// See [`direct_objects`].
pub(crate) fn is_written_by_user(kind: Kind, object: &Value, is_of_stack: impl Fn(Kind, &str) -> bool) -> bool {
    !is_ours(object) || (is_taken_over(kind, object) && !is_of_stack(kind, json::name(object)))
}

fn direct<T: DeserializeOwned>(
    manifests: &(impl Manifests + ?Sized),
    kind: Kind,
    is_direct: impl Fn(Kind, &Value) -> bool,
) -> Vec<Direct<T>> {
    let written = manifests.of_kind(kind).filter(|object| is_direct(kind, object));
    written.filter_map(|object| read_direct(kind, object)).collect()
}

fn read_direct<T: DeserializeOwned>(kind: Kind, object: &Value) -> Option<Direct<T>> {
    match typed(&object["spec"]) {
        Ok(spec) => Some(Direct { defect: stray_password(kind, object), ..with_spec(object, spec) }),
        Err(error) => {
            // The current schema rejects such objects, but an older one may have admitted it.
            let error = redaction::cause::of_type(&error);
            tracing::warn!(%kind, object = json::name(object), error, "ignoring an unreadable object");
            None
        }
    }
}

/// The error names only the field, because its value may be a password.
fn with_defect<T: DeserializeOwned + Default>(object: &Value, defect: Option<ValidationError>) -> Direct<T> {
    match serde_path_to_error::deserialize(&object["spec"]) {
        Ok(spec) => Direct { defect, ..with_spec(object, spec) },
        Err(error) => {
            let why = "has the wrong type, or is out of range; correct it";
            let unreadable = ValidationError::new("", format!("spec.{}", error.path()), Reason::InvalidValue, why);
            Direct { defect: defect.or(Some(unreadable)), ..with_spec(object, T::default()) }
        }
    }
}

fn with_spec<T>(object: &Value, spec: T) -> Direct<T> {
    let metadata = &object["metadata"];
    Direct {
        name: text(&metadata["name"]),
        labels: typed(&metadata["labels"]).unwrap_or_default(),
        created: metadata["creationTimestamp"].as_str().and_then(|text| text.parse::<Timestamp>().ok()),
        spec,
        defect: None,
    }
}

fn typed<T: DeserializeOwned>(value: &Value) -> serde_json::Result<T> {
    if value.is_null() { serde_json::from_str("{}") } else { T::deserialize(value) }
}

/// The documents that `valuesFrom` names, in order. A missing one is an error unless it is optional.
pub(crate) fn documents<'a>(
    manifests: &'a (impl Manifests + ?Sized),
    stack: &Stack,
) -> Result<Vec<Document<'a>>, Box<ValidationError>> {
    let mut documents = Vec::new();
    let references = stack.spec.as_ref().map(|spec| &spec.values_from[..]).unwrap_or_default();
    for (index, reference) in references.iter().enumerate() {
        let key = reference.values_key.as_deref().unwrap_or("values.yaml");
        let config_map = manifests.of_kind(Kind::ConfigMap).find(|found| found["metadata"]["name"] == *reference.name);
        match config_map.and_then(|found| found["data"][key].as_str()) {
            Some(yaml) => documents.push(Document { origin: format!("ConfigMap {}, key {key}", reference.name), yaml }),
            None if reference.optional.unwrap_or(false) => {}
            None => return Err(Box::new(missing(stack, index, reference, (key, config_map.is_some())))),
        }
    }
    Ok(documents)
}

fn missing(stack: &Stack, index: usize, reference: &ValuesReference, (key, exists): (&str, bool)) -> ValidationError {
    let why = if exists {
        let key = crds::quote::name(key);
        format!("the ConfigMap has no key {key}; add it, name another with valuesKey, or set optional: true")
    } else {
        "there is no such ConfigMap in the stack's namespace; add it, or set optional: true".to_owned()
    };
    let error = ValidationError::new(stack.title(), format!("spec.valuesFrom[{index}]"), Reason::ValuesNotFound, why);
    error.with_value(&reference.name).between_objects()
}

#[cfg(test)]
mod tests;
