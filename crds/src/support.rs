//! The fields that the CRDs accept and that have no effect. The operator reports them in the status.
//!
//! A field that is silently ignored misleads users. `support/tests/table.rs` therefore names, for every other field, a
//! test that proves its effect.

use serde_json::Value;

/// The only field without effect, in a BFD profile.
const ECHO_MODE: &str = "echoMode";

/// Whether a field is implemented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Support {
    /// The test that fails if the field has no effect, as `package: name_of_the_test`.
    Proven(&'static str),
    /// The field is accepted and stored, but has no effect.
    NotYetSupported(Effect),
}

/// The effect that an unimplemented field would have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It would change announcements or allocations, so ignoring it would mislead the user.
    OnTheWire,
    /// It would change something else, so reporting it is enough.
    Elsewhere,
}

/// A field that is set but not implemented yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NotYetSupported {
    /// The path within the spec, such as `bgpPeers[0]`. Empty means the whole spec.
    pub path: String,
    /// Whether the network would see a difference.
    pub is_on_the_wire: bool,
}

/// The paths of the fields that are set in the `spec` of `kind` and have no effect, such as `bfdProfiles[0].echoMode`.
#[must_use]
pub fn ignored_fields(kind: &str, spec: &Value) -> Vec<String> {
    let is_set = |profile: &Value| profile[ECHO_MODE] == true;
    match kind {
        "BFDProfile" if is_set(spec) => vec![ECHO_MODE.to_owned()],
        "LoadBalancerStack" => {
            let profiles = spec["bfdProfiles"].as_array().into_iter().flatten().enumerate();
            profiles
                .filter(|(_, it)| is_set(it))
                .map(|(index, _)| format!("bfdProfiles[{index}].{ECHO_MODE}"))
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Looks up a field of `kind` by a path such as `spec.pools[].addresses[]`. Returns `None` for an unknown field.
///
/// [`Support::Proven`] always names the test that requires a proving test for every field.
#[deprecated(note = "use `ignored_fields`; the names of tests are no longer part of this crate")]
#[must_use]
pub fn of(kind: &str, path: &str) -> Option<Support> {
    crate::schema::has_field(&crate::schema::of(kind)?, path).then(|| match path.rsplit('.').next() {
        Some(ECHO_MODE) => Support::NotYetSupported(Effect::Elsewhere),
        Some(_) | None => Support::Proven("crds: every_leaf_of_every_schema_has_a_row"),
    })
}

/// Lists the unimplemented fields that are set in `spec`.
#[deprecated(note = "use `ignored_fields`")]
#[must_use]
pub fn not_yet_supported(kind: &str, spec: &Value) -> Vec<NotYetSupported> {
    ignored_fields(kind, spec).into_iter().map(|path| NotYetSupported { path, is_on_the_wire: false }).collect()
}

#[cfg(test)]
mod tests;
