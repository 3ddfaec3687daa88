//! Least privilege: the operator and the speakers run with the shipped service accounts and never exceed their RBAC
//! rules.
//!
//! This checks the audit log of the other areas, so it runs after them.

use anyhow::{Result, ensure};
use crds::names::object;
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::observers::audit::{Entry, Mark};
use e2e::observers::checker::RECONNECT_GRACE;
use e2e::platform::NAMESPACE;
use jiff::{SignedDuration, Timestamp};

pub(crate) const TESTS: &[(&str, Test)] = &[("operator_and_speakers_send_no_forbidden_request", nothing_is_forbidden)];

/// Time for the API server's RBAC cache to catch up after a restart or after permissions are restored.
const RBAC_DELAY: SignedDuration = SignedDuration::from_secs(5);

/// Fails if the audit log has a denied request by lbstack's accounts while they had their shipped permissions.
fn nothing_is_forbidden(lab: &Lab) -> Result<()> {
    e2e::platform::installed::installed(lab)?;
    let all = lab.observers().audit().since(Mark::default())?;
    let mut revoked = revoked(&all);
    // An API server that has just started has not loaded any RBAC rules yet.
    let outages = lab.control_plane().api_server().outages().spans(Timestamp::now());
    revoked.extend(outages.into_iter().map(|outage| (outage.from, outage.to + RECONNECT_GRACE + RBAC_DELAY)));
    let users = [object::OPERATOR, object::SPEAKER].map(|name| format!("system:serviceaccount:{NAMESPACE}:{name}"));
    let ours = |entry: &&Entry| users.contains(&entry.user);
    let requests = all.iter().filter(ours).count();
    ensure!(requests > 100, "lbstack's accounts sent only {requests} requests: is this the lab's audit log?");
    let refused = all.iter().filter(ours).filter(|entry| entry.code == 403);
    // No permission allows an event in a namespace that is being deleted.
    let refused = refused.filter(|entry| !entry.message.ends_with("because it is being terminated"));
    let (excused, forbidden): (Vec<_>, Vec<_>) =
        refused.partition(|entry| revoked.iter().any(|(from, to)| (from..=to).contains(&&entry.at)));
    for entry in excused {
        lab.log(format_args!("denied while the permissions were missing: {entry}"));
    }
    ensure!(forbidden.is_empty(), "denied to lbstack's accounts: {forbidden:#?}");
    Ok(())
}

/// Returns the time spans in which lbstack's permissions were missing: from the deletion of a role or binding until all
/// deleted ones were applied again, plus [`RBAC_DELAY`].
fn revoked(all: &[Entry]) -> Vec<(Timestamp, Timestamp)> {
    let mut spans = Vec::new();
    let mut deleted: Vec<&Entry> = Vec::new();
    for entry in all.iter().filter(|entry| affects_permissions(entry) && entry.is_write() && entry.code < 300) {
        let same = |gone: &&Entry| gone.resource == entry.resource && gone.object == entry.object;
        if entry.verb == "delete" {
            deleted.push(entry);
            continue;
        }
        let Some(first) = deleted.iter().map(|gone| gone.at).min() else { continue };
        deleted.retain(|gone| !same(gone));
        if deleted.is_empty() {
            spans.push((first, entry.at + RBAC_DELAY));
        }
    }
    spans.extend(deleted.iter().map(|gone| gone.at).min().map(|first| (first, Timestamp::MAX)));
    spans
}

fn affects_permissions(entry: &Entry) -> bool {
    let kind = entry.resource.strip_suffix(".rbac.authorization.k8s.io");
    let is_kind =
        kind.is_some_and(|kind| ["clusterroles", "clusterrolebindings", "roles", "rolebindings"].contains(&kind));
    let name = entry.object.rsplit('/').next().unwrap_or_default();
    (is_kind && name.starts_with("lbstack")) || (entry.resource == "namespaces" && name == NAMESPACE)
}
