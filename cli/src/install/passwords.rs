//! Takes the passwords out of the stack that `init --flux` writes into git.

use anyhow::bail;
use gitops::yaml::Document;
use gitops::yaml::field::items;
use serde_json::Value;

use super::proposal::Proposal;
use crate::convert::{names_secret, render};
use crate::repository::passwords::{first_word, is_assigned_in, move_to_secrets};

/// `stack` is the parsed text of the proposal. A text with a password loses its comments, which may have another.
pub(super) fn remove(proposal: &mut Proposal, stack: &mut Document, namespace: &str) -> anyhow::Result<()> {
    let Some(spec) = stack.value.get_mut("spec") else { return Ok(()) };
    let advice = move_to_secrets(spec, namespace);
    if let Some(field) = misplaced(spec) {
        bail!("{field} seems to hold a password, so nothing was written; put it into the field `password` of a peer");
    }

    if !advice.is_empty() || is_assigned_in(&proposal.stack) {
        proposal.stack = render::yaml(&stack.value)?;
    }
    proposal.warnings.extend(advice);
    Ok(())
}

/// The field of a misspelt or misplaced password. Validation finds those too, but a stack with variables gets none.
fn misplaced(spec: &Value) -> Option<String> {
    let peers = items(&spec["bgpPeers"]).enumerate().map(|(index, peer)| (format!("spec.bgpPeers[{index}]"), peer));
    for (path, fields) in peers.chain([("spec".to_owned(), spec), ("spec.bgpPeers".to_owned(), &spec["bgpPeers"])]) {
        for (key, value) in fields.as_object().into_iter().flatten() {
            let is_known = key == "bgpPeers" || key == "passwordSecret" && (value.is_object() || value.is_null());
            if names_secret(key) && !is_known {
                return Some(format!("{path}.{}", first_word(key)));
            }
        }
    }
    None
}
