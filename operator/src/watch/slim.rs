//! A watched object, read so that its content cannot make the whole list unreadable.
//!
//! Anyone who may write an object can put an invalid time into its `managedFields`, or nest a free-form field deeper
//! than the JSON parser allows. The client library would then refuse every list that contains the object. Nothing here
//! needs either, so both are dropped while the object is read.

use crds::LoadBalancerStack;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ManagedFieldsEntry, ObjectMeta};
use kube::Resource;
use kube::api::DynamicObject;
use operator_core::stack::status::leftovers;
use serde::de::{DeserializeOwned, DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::fmt;

/// Deeper than any field of the kinds that are watched, and well below the parser's limit of 128.
const MAX_DEPTH: usize = 64;

/// An object after [`reduce_managed_fields`], and without the values below [`MAX_DEPTH`].
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub(crate) struct Slim<K = DynamicObject>(K);

impl<'de, K: DeserializeOwned> Deserialize<'de> for Slim<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut object = AtDepth(0).deserialize(deserializer)?;
        reduce_managed_fields(&mut object);
        serde_json::from_value(object).map(Self).map_err(D::Error::custom)
    }
}

/// Drops `managedFields`, except for the readable managers of a stack's `spec`, which [`leftovers`] compares.
pub(crate) fn reduce_managed_fields(object: &mut Value) {
    let is_stack = object["kind"] == *LoadBalancerStack::kind(&());
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    if is_stack && let Some(Value::Array(managers)) = metadata.get_mut("managedFields") {
        managers.retain(|manager| leftovers::manages_spec(manager) && ManagedFieldsEntry::deserialize(manager).is_ok());
    } else {
        metadata.remove("managedFields");
    }
}

/// Reads a JSON value at this depth. The parser skips ignored values without recursion, however deep they are.
#[derive(Clone, Copy)]
struct AtDepth(usize);

impl<'de> DeserializeSeed<'de> for AtDepth {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        if self.0 > MAX_DEPTH {
            return IgnoredAny::deserialize(deserializer).map(|_| Value::Null);
        }
        deserializer.deserialize_any(self)
    }
}

macro_rules! visit_scalars {
    ($($method:ident: $type:ty),+) => {
        $(fn $method<E: Error>(self, scalar: $type) -> Result<Value, E> { Ok(scalar.into()) })+
    };
}

impl<'de> Visitor<'de> for AtDepth {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    visit_scalars!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64, visit_str: &str);

    fn visit_unit<E: Error>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut list = Vec::new();
        while let Some(item) = access.next_element_seed(Self(self.0 + 1))? {
            list.push(item);
        }
        Ok(Value::Array(list))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut access: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some(key) = access.next_key()? {
            map.insert(key, access.next_value_seed(Self(self.0 + 1))?);
        }
        Ok(Value::Object(map))
    }
}

impl<K: Resource> Resource for Slim<K> {
    type DynamicType = K::DynamicType;
    type Scope = K::Scope;

    fn group(kind: &K::DynamicType) -> Cow<'_, str> {
        K::group(kind)
    }

    fn version(kind: &K::DynamicType) -> Cow<'_, str> {
        K::version(kind)
    }

    fn kind(kind: &K::DynamicType) -> Cow<'_, str> {
        K::kind(kind)
    }

    fn plural(kind: &K::DynamicType) -> Cow<'_, str> {
        K::plural(kind)
    }

    fn metadata_api() -> bool {
        K::metadata_api()
    }

    fn meta(&self) -> &ObjectMeta {
        self.0.meta()
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        self.0.meta_mut()
    }
}
