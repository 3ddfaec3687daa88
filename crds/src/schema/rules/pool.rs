//! Rules of a pool.

use super::{add_rules, at, range, rule};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSONSchemaProps, ValidationRule};

pub(super) fn add(spec: &mut JSONSchemaProps) {
    add_rules(spec, "addresses[]", range::rules().into_iter().chain([range::unicast()]));
    add_rules(spec, "exclude[]", range::rules());
    // This is a pattern because the cost of a CEL rule would be multiplied by the size of this unbounded list.
    at(spec, "serviceAllocation.namespaces[]").pattern = Some(NAMESPACE.to_owned());
    add_rules(spec, "reservations[].service", [service()]);
    add_rules(spec, "reservations[].addresses[]", [range::reserved()]);
}

const NAMESPACE: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";

fn service() -> ValidationRule {
    rule(
        "self.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?/[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')",
        "must be namespace/name of a Service, such as web/shop",
    )
}
