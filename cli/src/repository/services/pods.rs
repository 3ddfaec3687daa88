//! Finds the workloads and releases whose pods carry the traffic of a load balancer.

use std::collections::{BTreeMap, BTreeSet};

use gitops::{Index, Object, Objects};
use operator_core::address::ServiceKey;
use serde_json::Value;

use super::Service;
use super::inferred::{chart_of, installed_as, owner_of};
use crate::repository::kinds::{is_any_release, is_workload};

/// The key of the selectors that may match the pods of any release. No name is empty.
const ANY_RELEASE: &str = "";
/// Kubernetes refuses a longer value of a label.
const MAX_LABEL_BYTES: usize = 63;

/// The applied `LoadBalancer` Services of a cluster, with their pods.
#[derive(Debug, Default)]
pub(crate) struct LoadBalancers {
    all: Vec<LoadBalancer>,
    by_key: BTreeMap<ServiceKey, Vec<usize>>,
    /// By the name or the ID of each release whose pods the selector may match.
    by_release: Index<usize>,
    /// By each value of the selector.
    by_value: Index<usize>,
}

#[derive(Debug)]
pub(crate) struct LoadBalancer {
    pub(crate) service: Service,
    /// The running workloads that the Service selects.
    pub(crate) workloads: Vec<Object>,
}

impl LoadBalancers {
    pub(crate) fn new(services: Vec<Service>, objects: &Objects) -> Self {
        let labelled = Labelled::new(objects);

        let mut found = Self::default();
        for (position, service) in services.into_iter().enumerate() {
            let namespace = service.namespace();
            for value in service.selector().filter_map(|(_, value)| value.as_str()) {
                found.by_value.insert(value, namespace, position);
                for name in names_in(value) {
                    found.by_release.insert(&name, namespace, position);
                }
            }

            let workloads = labelled.workloads_of(&service);
            if workloads.is_empty() && service.selector().next().is_some() {
                let releases = labelled.releases_of(&service);
                if releases.is_empty() {
                    found.by_release.insert(ANY_RELEASE, namespace, position);
                }
                for id in releases {
                    found.by_release.insert(&id, namespace, position);
                }
            }

            found.by_key.entry(service.facts.key.clone()).or_default().push(position);
            found.all.push(LoadBalancer { service, workloads });
        }
        found
    }

    /// Each load balancer that `next` still has, in both versions. Overlays may define one name several times, so the
    /// definition in the file whose path ends most alike is preferred.
    pub(crate) fn kept_in<'a>(&'a self, next: &'a Self) -> impl Iterator<Item = [&'a LoadBalancer; 2]> {
        self.all.iter().filter_map(|old| {
            let likeness = |new: &&LoadBalancer| {
                let parts = old.service.place.file.rsplit('/').zip(new.service.place.file.rsplit('/'));
                (
                    parts.take_while(|(old, new)| old == new).count(),
                    old.service.manifest.value == new.service.manifest.value,
                )
            };
            let namesakes = next.by_key.get(&old.service.facts.key)?.iter().map(|position| &next.all[*position]);
            Some([old, namesakes.max_by_key(likeness)?])
        })
    }

    /// The load balancers that may select a release's pods. A chart can give its pods any labels, so every selector in
    /// the namespace counts, unless it selects other pods and names neither the release nor its chart.
    pub(crate) fn selecting<'a>(
        &'a self,
        release: &Object,
        objects: &Objects,
    ) -> impl Iterator<Item = &'a Service> + use<'a> {
        let document = &release.document;
        let mut positions = Vec::new();
        if is_any_release(document) && release.left_out.is_none() {
            let (namespace, name) = installed_as(document);
            positions.extend([name, &document.id(), ANY_RELEASE].map(|key| self.by_release.get(key, namespace)));
            positions.push(self.by_value.get(chart_of(document, objects), namespace));
        }
        positions.into_iter().flatten().map(|position| &self.all[position].service)
    }
}

/// Each run of the words in a label's value, since charts join the name of a release with other words.
fn names_in(value: &str) -> Vec<String> {
    let words = Vec::from_iter(value.split('-').take(MAX_LABEL_BYTES));
    (1..=words.len()).flat_map(|length| words.windows(length)).map(|run| run.join("-")).collect()
}

/// The running workloads and the releases, by each label that their pods are known to have.
struct Labelled<'a> {
    objects: &'a Objects,
    workloads: Index<usize>,
    releases: Index<usize>,
}

impl<'a> Labelled<'a> {
    fn new(objects: &'a Objects) -> Self {
        let mut labelled = Self { objects, workloads: Index::default(), releases: Index::default() };
        for (position, object) in objects.iter().enumerate().filter(|(_, object)| object.left_out.is_none()) {
            let document = &object.document;
            if is_workload(document) && document.value["spec"]["replicas"] != 0 {
                let namespace = document.namespace().unwrap_or("default");
                for (label, value) in pod_labels(object).as_object().into_iter().flatten() {
                    labelled.workloads.insert(&format!("{label}={value}"), Some(namespace), position);
                }
            } else if is_any_release(document) {
                for name in owner_of(object).names() {
                    labelled.releases.insert(name, installed_as(document).0, position);
                }
            }
        }
        labelled
    }

    fn workloads_of(&self, service: &Service) -> Vec<Object> {
        let namespace = Some(service.facts.key.namespace());
        let by_label =
            service.selector().map(|(label, value)| self.workloads.get(&format!("{label}={value}"), namespace));
        let fewest = by_label.min_by_key(Iterator::size_hint);

        let candidates = fewest.into_iter().flatten().map(|position| &self.objects[position]);
        let is_selected =
            |workload: &&Object| service.selector().all(|(label, value)| pod_labels(workload)[label] == *value);
        candidates.filter(is_selected).cloned().collect()
    }

    /// The IDs of the releases whose instance label the selector has.
    fn releases_of(&self, service: &Service) -> BTreeSet<String> {
        let mut ids = BTreeSet::new();
        for value in service.selector().filter_map(|(_, value)| value.as_str()) {
            for release in self.releases.get(value, service.namespace()).map(|position| &self.objects[position]) {
                if owner_of(release).matches(|label| service.selected(label).as_str(), service.namespace()) {
                    ids.insert(release.document.id());
                }
            }
        }
        ids
    }
}

fn pod_labels(workload: &Object) -> &Value {
    &workload.document.value["spec"]["template"]["metadata"]["labels"]
}
