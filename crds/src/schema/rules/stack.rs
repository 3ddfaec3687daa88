//! Rules of the stack's own fields.

use super::{add_rules, address, duration, is_duration, object_name, one_per_family, regular_expression, rule};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSONSchemaProps, ValidationRule};

/// The pattern that Flux uses for durations.
const DURATION: &str = r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$";

pub(super) fn add(spec: &mut JSONSchemaProps) {
    super::at(spec, "interval").pattern = Some(DURATION.to_owned());
    add_rules(spec, "interval", [duration()]);
    super::at(spec, "drainFor").pattern = Some(DURATION.to_owned());
    add_rules(spec, "drainFor", [duration(), drain_for()]);
    add_rules(spec, "apiServer.addresses[]", [address()]);
    add_rules(spec, "apiServer.addresses", [one_per_family()]);
    add_rules(spec, "valuesFrom[].name", [object_name()]);
    add_rules(
        spec,
        "loadBalancerClass",
        [rule(
            "self == '' || self.matches('^([a-z0-9]([-.a-z0-9]*[a-z0-9])?/)?[A-Za-z0-9]([-._A-Za-z0-9]{0,61}[A-Za-z0-9])?$')",
            "must be a class, such as example.com/internal, or empty",
        )],
    );
    add_rules(spec, "speakers.drainOn.taints[]", [taint_key()]);
    add_rules(spec, "speakers.excludeInterfaces[]", [regular_expression()]);
}

/// A key cannot contain `=` or `:`, so this rejects `key=value:effect`.
fn taint_key() -> ValidationRule {
    rule(
        "self.matches('^([a-z0-9]([-.a-z0-9]*[a-z0-9])?/)?[A-Za-z0-9]([-._A-Za-z0-9]{0,61}[A-Za-z0-9])?$')",
        "must be a taint key without value or effect, such as karpenter.sh/disrupted",
    )
}

/// The operator checks this again, because values from ConfigMaps bypass the rule.
fn drain_for() -> ValidationRule {
    rule(
        format!("!{} || (duration(self) > duration('0s') && duration(self) <= duration('24h'))", is_duration("self")),
        "must be more than 0s and at most 24h, such as 5m",
    )
}
