//! Rules of advertisements and of communities (RFC 1997, RFC 8092).

use super::{add_rules, address, one_per_family, regular_expression, rule, rule_on};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSONSchemaProps, ValidationRule};

pub(super) fn add_layer2(spec: &mut JSONSchemaProps) {
    add_rules(spec, "interfacePatterns[]", [regular_expression()]);
    add_rules(spec, "gateways[]", [address()]);
    let message = Some("must have at most one IPv4 and one IPv6 gateway".to_owned());
    add_rules(spec, "gateways", [ValidationRule { message, ..one_per_family() }]);
}

pub(super) fn add_bgp(spec: &mut JSONSchemaProps) {
    add_rules(spec, "communities[]", [community()]);
    add_rules(
        spec,
        "",
        [rule_on(
            "serviceSelectors",
            "!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 \
             || ((!has(self.aggregationLength) || self.aggregationLength == 32) \
             && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))",
            "an aggregate cannot be limited to some Services: leave aggregationLength at 32 and aggregationLengthV6 at 128, \
             or remove serviceSelectors",
        )],
    );
}

pub(super) fn add_communities(spec: &mut JSONSchemaProps) {
    add_rules(
        spec,
        "communities[].name",
        [rule(
            "self.matches('^[^:[:space:]]+$')",
            "must be an alias: a word without colons and spaces, such as no-advertise",
        )],
    );
    add_rules(
        spec,
        "communities[].value",
        [rule(
            format!("self.contains(':') && {NUMBERS}"),
            "must be a community of two numbers up to 65535 (65535:65282) or a large one of three numbers up to 4294967295 \
             (large:64500:1:2)",
        )],
    );
}

fn community() -> ValidationRule {
    rule(
        format!("self.contains(':') ? {NUMBERS} : self.matches('^[^:[:space:]]+$')"),
        "must be a community of two numbers up to 65535 (65535:65282), a large one of three numbers up to 4294967295 \
         (large:64500:1:2), or the name of an alias",
    )
}

/// An expression that is true for a numeric community.
const NUMBERS: &str = "(self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) \
                       : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') \
                       && self.substring(6).split(':').all(n, int(n) <= 4294967295))";
