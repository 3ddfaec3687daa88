//! Finds the Services of a repository, for `validate`, `plan` and `convert`.
//!
//! | module | finds |
//! |---|---|
//! | [`manifest`] | the request, the ports and the selector in a Service's manifest, which may be a chart's output |
//! | [`blocks`] | the parts of Helm values, Gateways and custom resources that describe a Service |
//! | [`inferred`] | the objects that make Services, and the likely manifest of each |
//! | [`pods`] | the workloads and releases that a Service selects |

use std::collections::BTreeMap;

use gitops::yaml::{Document, Place};
use gitops::{Accuracy, Object, Objects};
use operator_core::address::input::request::Request;
use operator_core::address::{ServiceFacts, ServiceKey};

use self::inferred::{Origin, ServiceSource};
use super::finding::{Finding, duplicate_keys, unset_errors};
use super::kinds::{
    Configuration, embeds_load_balancer, installation, is_any_release, is_core, is_gateway, is_load_balancer,
    mentions_load_balancer,
};
use super::unread::{LoadBalancer, Unread};

pub(crate) mod blocks;
pub(crate) mod inferred;
pub(crate) mod manifest;
pub(crate) mod pods;

#[derive(Clone, Debug)]
pub(crate) struct Service {
    /// Its name, class and request, as the allocator reads them.
    pub(crate) facts: ServiceFacts,
    /// Has its ports and its selector.
    pub(crate) manifest: Document,
    pub(crate) certainty: Certainty,
    pub(crate) place: Place,
    /// The repository names its namespace.
    pub(crate) has_namespace: bool,
}

/// How well the repository shows a Service.
#[derive(Clone, Debug)]
pub(crate) enum Certainty {
    /// Its manifest is in the repository, or in the output of a chart.
    Exact,
    /// A chart or a controller makes it. The Service may have another name, and further labels and ports.
    Inferred(Origin),
}

impl Service {
    /// Namespace and name.
    pub(crate) fn name(&self) -> String {
        self.origin().map_or_else(|| self.facts.key.to_string(), |origin| origin.name.clone())
    }

    pub(crate) fn title(&self) -> String {
        format!("Service {}", self.name())
    }

    pub(crate) fn namespace(&self) -> Option<&str> {
        self.has_namespace.then(|| self.facts.key.namespace())
    }

    /// `None` unless the Service is inferred.
    pub(crate) fn origin(&self) -> Option<&Origin> {
        match &self.certainty {
            Certainty::Exact => None,
            Certainty::Inferred(origin) => Some(origin),
        }
    }

    pub(crate) fn error(&self, message: String) -> Finding {
        Finding { object: self.title(), ..Finding::at(self.place.clone(), message) }
    }
}

/// The Services of one cluster, and what may hide others.
#[derive(Default)]
pub(crate) struct Inventory {
    /// The Services of any type whose request is known.
    pub(crate) services: BTreeMap<ServiceKey, Service>,
    /// Every applied `LoadBalancer` Service, also if its request is unknown.
    pub(crate) load_balancers: Vec<Service>,
    /// The objects that can make Services, by their position.
    pub(crate) sources: BTreeMap<usize, ServiceSource>,
    pub(crate) unread: Vec<Unread>,
    /// Malformed fields and requests.
    pub(crate) malformed: Vec<Finding>,
    /// Variables without a value on which an address depends.
    pub(crate) unset: Vec<Finding>,
    pub(crate) warnings: Vec<Finding>,
}

impl Inventory {
    pub(crate) fn of(objects: &Objects) -> Self {
        let configuration = Configuration::among(objects);
        let installation = installation(objects);

        let mut inventory = Self::default();
        for (position, object) in objects.iter().enumerate() {
            let document = &object.document;
            if configuration.has(document) || installation.contains(&position) {
                continue;
            }

            if is_core(document, "Service") {
                inventory.add_manifest(object);
            } else if object.opaque.is_some()
                || is_any_release(document)
                || is_gateway(document)
                || embeds_load_balancer(document)
            {
                inventory.add_source(position, objects, &configuration);
            }
        }
        inventory
    }

    fn add_manifest(&mut self, object: &Object) {
        let document = &object.document;
        let is_applied = object.left_out.is_none();
        let facts = manifest::facts(&mut document.clone());
        let service = Service {
            facts: facts.clone().unwrap_or_else(|_| manifest::identity(document)),
            manifest: document.clone(),
            certainty: Certainty::Exact,
            place: document.place(),
            has_namespace: document.namespace().is_some(),
        };
        if is_applied && is_load_balancer(document) {
            self.load_balancers.push(service.clone());
        }
        if is_applied && mentions_load_balancer(&document.value) {
            self.warnings.extend(manifest::unknown_fields(document));
        }

        let unset = unset_errors(object, manifest::affects_address);
        let has_variable_type = unset.iter().any(|finding| finding.field == "spec.type");
        if (is_load_balancer(document) || has_variable_type)
            && let Some(reason) = why_unread(object).or(unset.first().map(|finding| finding.message.clone()))
        {
            if why_unread(object).is_none() && !has_variable_type {
                self.unset.extend(unset);
            }
            return self.leave_out(object, Unread::of(document, reason), facts.ok().map(|facts| facts.key));
        }

        if is_load_balancer(document) {
            self.malformed.extend(duplicate_keys(document).chain(facts.clone().err()));
            let uses_default = object
                .variables
                .iter()
                .any(|variable| variable.is_default && manifest::affects_address(&variable.field));
            if uses_default || document.is_encrypted() || object.bases().next().is_some() {
                self.unread.push(Unread::of(document, "its request is a guess"));
            }
        }

        if is_applied && facts.is_ok() {
            if service.facts.load_balancer
                && let Err(refusal) = Request::of(&service.facts)
            {
                self.malformed.push(service.error(refusal.message));
            }
            self.insert(object, service);
        }
    }

    /// Records a `LoadBalancer` Service of `object` that the simulation does not get.
    fn leave_out(&mut self, object: &Object, unread: Unread, service: Option<ServiceKey>) {
        let load_balancer = if object.left_out.is_some() { LoadBalancer::Unapplied } else { LoadBalancer::Known };
        self.unread.push(Unread { load_balancer, service, ..unread });
    }

    /// Adds a Service. A second one of the same name, as in another overlay, is left out.
    fn insert(&mut self, object: &Object, service: Service) {
        let key = service.facts.key.clone();
        match self.services.get(&key) {
            None => _ = self.services.insert(key, service),
            Some(first) if first.facts == service.facts || !service.facts.load_balancer => {}
            Some(first) => {
                let reason = format!("{} defines it too", first.place);
                self.leave_out(object, Unread::new(service.place.clone(), service.title(), reason), Some(key));
            }
        }
    }
}

/// Why the Services of an object cannot be taken as they are written.
fn why_unread(entry: &Object) -> Option<String> {
    entry.left_out.map(|why| why.to_string()).or_else(|| {
        let guess = entry.guesses.iter().find(|guess| guess.accuracy == Accuracy::Skipped)?;
        let failure = guess.failure.as_ref().filter(|_| mentions_load_balancer(&entry.document.value))?;
        Some(format!("{} at {} affects it, but {failure}", guess.field, guess.place))
    })
}
