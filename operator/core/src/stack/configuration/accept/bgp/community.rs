//! Communities (RFC 1997, RFC 8092) and their aliases.

use super::scope::Scope;
use crate::stack::error::one_of;
use crds::community::CommunityAlias;
use crds::condition::Reason;
use std::collections::BTreeSet;

const FORMAT: &str = "is not a community; write two numbers up to 65535 (65535:65282), or large: and three numbers up \
                      to 4294967295 (large:64500:1:2)";

pub(super) fn validate_alias(alias: &CommunityAlias, scope: &mut Scope<'_, '_>) {
    if alias.name.is_empty() || alias.name.contains(|c: char| c == ':' || c.is_whitespace()) {
        scope.invalid("name", &alias.name, "must be a word without colons and spaces, such as no-advertise");
    }
    match &alias.value {
        None => scope.missing("value", "is required; set it to a community such as 65535:65282"),
        Some(value) if !is_community(value) => scope.invalid("value", value, FORMAT),
        Some(_) => {}
    }
}

/// Replaces aliases by their values and removes the duplicates that result.
pub(super) fn resolve(written: &[String], aliases: &[CommunityAlias], scope: &mut Scope<'_, '_>) -> Vec<String> {
    let mut resolved = Vec::new();
    let known = std::cell::LazyCell::new(|| aliases.iter().map(|alias| alias.name.as_str()).collect::<BTreeSet<_>>());
    for text in written {
        let value = if text.contains(':') {
            Some(text)
        } else {
            aliases.iter().find(|alias| alias.name == *text).and_then(|alias| alias.value.as_ref())
        };
        match value {
            None => {
                scope.conflict("communities", text, Reason::ReferenceNotFound, one_of("community aliases", &known));
            }
            Some(value) if !is_community(value) => scope.invalid("communities", value, FORMAT),
            Some(value) if resolved.contains(value) => {}
            Some(value) => resolved.push(value.clone()),
        }
    }
    resolved
}

fn is_community(text: &str) -> bool {
    crds::resolve::community(text).is_some()
}
