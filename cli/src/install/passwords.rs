//! Takes the passwords out of the stack that `init --flux` writes into git.

use anyhow::bail;
use gitops::yaml::Document;
use gitops::yaml::field::items;
use redaction::{find_stray_password, is_assigned_in, names_secret};
use serde_json::Value;

use super::proposal::Proposal;
use crate::convert::render;
use crate::repository::passwords::move_to_secrets;
use crate::repository::schema::is_field;

/// `stack` is the parsed text of the proposal. A text with a password loses its comments, which may have another.
pub(super) fn remove(proposal: &mut Proposal, stack: &mut Document, namespace: &str) -> anyhow::Result<()> {
    let Some(spec) = stack.value.get_mut("spec") else { return Ok(()) };
    let advice = move_to_secrets(spec, namespace);
    if let Some(path) = misplaced(spec) {
        let line = stack.place_of(&path).line;
        bail!(
            "line {line} of the stack has an unknown field or value that may be a password, so nothing was written; \
             correct it, or put a password into the field `password` of a peer"
        );
    }

    if !advice.is_empty() || is_assigned_in(&proposal.stack) {
        proposal.stack = render::yaml(&stack.value)?;
    }
    proposal.warnings.extend(advice);
    Ok(())
}

/// The path of a misspelt or misplaced password. Validation finds those too, but a stack with variables gets none.
fn misplaced(spec: &Value) -> Option<String> {
    let peers = items(&spec["bgpPeers"]).enumerate().map(|(index, peer)| (format!("spec.bgpPeers[{index}]"), peer));
    for (path, fields) in peers.chain([("spec".to_owned(), spec), ("spec.bgpPeers".to_owned(), &spec["bgpPeers"])]) {
        for (key, value) in fields.as_object().into_iter().flatten() {
            let is_known = key == "bgpPeers" || key == "passwordSecret" && (value.is_object() || value.is_null());
            let is_unknown_in_peer = path.ends_with(']') && !is_field(key);
            if is_unknown_in_peer || (names_secret(key) && !is_known) {
                return Some(format!("{path}.{key}"));
            }
        }
    }
    find_stray_password(spec, "", false).map(|path| format!("spec.{path}"))
}
