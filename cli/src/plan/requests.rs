//! Finds the requests that a change adds and that the operator will not meet.

use operator_core::address::ServiceKey;
use operator_core::address::input::request::is_request_annotation;
use operator_core::simulation::{Decision, Outcome};

use super::outcome::{Assessment, Line};
use crate::repository::desired::Desired;
use crate::repository::finding::Finding;

#[derive(Default)]
pub(super) struct Unmet {
    /// The Services with such a request.
    pub(super) names: Vec<String>,
    /// One for each annotation or field that will have no effect.
    pub(super) warnings: Vec<Finding>,
    /// One for each of those Services that has clients already. They may be sent to an address that it does not get.
    pub(super) lines: Vec<Line>,
}

pub(super) fn unmet((old, before): (&Desired, &Decision), (new, after): (&Desired, &Decision)) -> Unmet {
    let mut unmet = Unmet::default();
    for (key, service) in &new.services {
        let had = |address| old.services.get(key).is_some_and(|former| former.facts.external_ips.contains(address));
        for address in service.facts.external_ips.iter().filter(|it| !service.facts.load_balancer && !had(*it)) {
            let message = format!("lbstack announces {address} in spec.externalIPs only with spec.type: LoadBalancer");
            unmet.warnings.push(service.error(message).into_warning());
        }
        let Some(Outcome { allocation, .. }) = after.services.get(key) else { continue };
        let former = before
            .services
            .get(key)
            .map(|outcome| &outcome.allocation)
            .filter(|_| request(old, key) == request(new, key));
        let is_new = |remark: &&String| former.is_none_or(|former| !former.notes().ignored.contains(remark));
        let ignored: Vec<_> = allocation.notes().ignored.iter().filter(is_new).collect();
        let starts_waiting =
            allocation.waits_for().is_some() && former.is_none_or(|former| former.waits_for().is_none());
        let is_edited = old.services.get(key).is_none_or(|former| former.facts != service.facts);
        let is_guess = || old.unread.iter().any(|unread| unread.service.as_ref() == Some(key));
        if is_edited && !is_guess() && (starts_waiting || !ignored.is_empty()) {
            unmet.names.push(service.name());
            if before.services.get(key).is_some_and(|former| !former.addresses.is_empty()) {
                unmet.lines.push(Line {
                    place: service.place.clone(),
                    object: service.title(),
                    reason: "it is in use, and its new request cannot be met".to_owned(),
                    assessment: Assessment::Harmful,
                });
            }
            unmet.warnings.extend(
                ignored.iter().map(|it| service.error(format!("this request has no effect: {it}")).into_warning()),
            );
        }
    }
    unmet
}

fn request<'a>(version: &'a Desired, key: &ServiceKey) -> Option<impl PartialEq + 'a> {
    let facts = &version.services.get(key)?.facts;
    let annotations = Vec::from_iter(facts.annotations.iter().filter(|(key, _)| is_request_annotation(key)));
    Some((&facts.load_balancer_ip, annotations))
}
