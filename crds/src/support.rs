//! The fields that the CRDs accept and that have no effect. The operator reports them in the status.

mod table;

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
/// The test names are those of 0.4.0. Objects, lists and later fields all get the same name.
#[deprecated(note = "use `ignored_fields`")]
#[must_use]
pub fn of(kind: &str, path: &str) -> Option<Support> {
    row(kind, path).or_else(|| {
        let exists = crate::schema::has_field(&crate::schema::of(kind)?, path);
        exists.then_some(Support::Proven("crds: every_leaf_of_every_schema_has_a_row"))
    })
}

/// Lists the unimplemented fields that are set in `spec`.
#[deprecated(note = "use `ignored_fields`")]
#[must_use]
pub fn not_yet_supported(kind: &str, spec: &Value) -> Vec<NotYetSupported> {
    ignored_fields(kind, spec).into_iter().map(|path| NotYetSupported { path, is_on_the_wire: false }).collect()
}

/// The table's entry for a leaf.
fn row(kind: &str, path: &str) -> Option<Support> {
    let (rows, rest) = table::rows(kind, path)?;
    rows.iter().find(|(pattern, _)| covers(pattern, &rest)).map(|&(_, support)| support)
}

/// Whether a row's pattern matches `path`. A trailing `*` matches all leaves below the prefix.
fn covers(pattern: &str, path: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == path, |prefix| path.starts_with(prefix))
}

#[cfg(test)]
mod tests;
