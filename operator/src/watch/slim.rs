//! A watched object, read so that its content cannot make the whole list unreadable.
//!
//! Anyone who may write an object can put an invalid time into its `managedFields`, or nest a free-form field deeper
//! than the JSON parser allows. The client library would then refuse every list that contains the object. Nothing here
//! needs either, so both are dropped while the object is read.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use kube::api::DynamicObject;
use operator_core::json::Shallow;
use operator_core::operator::reduce_managed_fields;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use std::borrow::Cow;

/// A [`Shallow`] object after [`reduce_managed_fields`].
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub(crate) struct Slim<K = DynamicObject>(K);

impl<'de, K: DeserializeOwned> Deserialize<'de> for Slim<K> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Shallow(mut object) = Shallow::deserialize(deserializer)?;
        reduce_managed_fields(&mut object);
        serde_json::from_value(object).map(Self).map_err(D::Error::custom)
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
