//! Finds the endpoints of marked pods that are still ready.
//!
//! The EndpointSlice controller follows a pod within milliseconds, unless the controller manager's leader was on the dead
//! node. Its successor needs 15 s or more. The operator writes only what that controller would, so the two never disagree.

use super::view::{Cluster, Key, PodRef, Slice};
use serde_json::{Value, json};

/// The change of one EndpointSlice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SliceMark {
    /// The namespace and name of the slice.
    pub slice: Key,
    /// The position of each endpoint, and the UID of its pod.
    pub(super) endpoints: Vec<(usize, String)>,
}

impl SliceMark {
    /// The changes for all slices. `marked` gives the UID of each pod that is marked.
    pub(super) fn all<'a>(cluster: &Cluster, marked: impl Fn(&PodRef) -> Option<&'a str>) -> Vec<Self> {
        let mark = |(key, slice): (&Key, &Slice)| {
            let service = cluster.services.get(&(key.0.clone(), slice.service.clone()))?;
            let endpoints = slice.endpoints.iter().filter(|endpoint| endpoint.is_ready).filter_map(|endpoint| {
                let pod = PodRef { namespace: key.0.clone(), name: endpoint.pod.clone()? };
                Some((endpoint.index, marked(&pod)?.to_owned()))
            });
            let mark = Self { slice: key.clone(), endpoints: endpoints.collect() };
            (slice.follows_pods && !service.publishes_not_ready && !mark.endpoints.is_empty()).then_some(mark)
        };
        cluster.slices.iter().filter_map(mark).collect()
    }

    /// A JSON patch (RFC 6902) that turns `ready` and `serving` off. It may be repeated, and fails if an endpoint has moved.
    #[must_use]
    pub fn patch(&self) -> Value {
        let operations = |(index, uid): &(usize, String)| {
            let off =
                |name| json!({"op": "add", "path": format!("/endpoints/{index}/conditions/{name}"), "value": false});
            let test = json!({"op": "test", "path": format!("/endpoints/{index}/targetRef/uid"), "value": uid});
            [test, off("ready"), off("serving")]
        };
        self.endpoints.iter().flat_map(operations).collect()
    }
}
