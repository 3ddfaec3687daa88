//! Least privilege: the operator and the speakers run with the shipped service accounts and never exceed their RBAC
//! rules.
//!
//! The harness checks the audit log after each test.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use crds::names::object;
use jiff::{SignedDuration, Timestamp};

use super::NAMESPACE;
use crate::lab::Lab;
use crate::observers::audit::{Entry, Mark};
use crate::observers::checker::RECONNECT_GRACE;

/// A process runs one test at a time.
static EXPECTS_DENIALS: AtomicBool = AtomicBool::new(false);

/// Time for the API server's RBAC cache to catch up after a restart or after permissions are restored.
const RBAC_DELAY: SignedDuration = SignedDuration::from_secs(5);

/// Declares that the test provokes denied requests. The audit log must then have one.
pub fn expect_denials() {
    EXPECTS_DENIALS.store(true, Ordering::Relaxed);
}

/// Fails if the audit log has a denied request by lbstack's accounts while they had their shipped permissions.
pub(crate) fn verify(lab: &Lab, since: Mark) -> Result<()> {
    let all = lab.observers().audit().since(since)?;
    let mut revoked = revoked(&all);
    // An API server that has just started has not loaded any RBAC rules yet.
    let outages = lab.control_plane().api_server().outages().spans(Timestamp::now());
    revoked.extend(outages.into_iter().map(|outage| (outage.from, outage.to + RECONNECT_GRACE + RBAC_DELAY)));
    let users = [object::OPERATOR, object::SPEAKER].map(|name| format!("system:serviceaccount:{NAMESPACE}:{name}"));
    let ours = |entry: &&Entry| users.contains(&entry.user);
    let refused = all.iter().filter(ours).filter(|entry| entry.code == 403);
    // No permission allows an event in a namespace that is being deleted.
    let refused = refused.filter(|entry| !entry.message.ends_with("because it is being terminated"));
    let (excused, forbidden): (Vec<_>, Vec<_>) =
        refused.partition(|entry| revoked.iter().any(|(from, to)| (from..=to).contains(&&entry.at)));
    for entry in excused {
        lab.log(format_args!("denied while the permissions were missing: {entry}"));
    }
    ensure!(
        forbidden.is_empty() != EXPECTS_DENIALS.swap(false, Ordering::Relaxed),
        "denied to lbstack's accounts: {forbidden:#?}"
    );
    Ok(())
}

/// Returns the time spans in which lbstack's permissions were missing: from the deletion of a role or binding until all
/// deleted ones were applied again, plus [`RBAC_DELAY`].
fn revoked(all: &[Entry]) -> Vec<(Timestamp, Timestamp)> {
    let (mut spans, mut since, mut deleted) = (Vec::new(), None, BTreeSet::new());
    for entry in all.iter().filter(|entry| affects_permissions(entry) && entry.is_write() && entry.code < 300) {
        if entry.verb == "delete" {
            deleted.insert((&entry.resource, &entry.object));
            since.get_or_insert(entry.at);
        } else if deleted.remove(&(&entry.resource, &entry.object)) && deleted.is_empty() {
            spans.extend(since.take().map(|since| (since, entry.at + RBAC_DELAY)));
        }
    }
    spans.extend(since.map(|since| (since, Timestamp::MAX)));
    spans
}

fn affects_permissions(entry: &Entry) -> bool {
    let kind = entry.resource.strip_suffix(".rbac.authorization.k8s.io");
    let is_kind =
        kind.is_some_and(|kind| ["clusterroles", "clusterrolebindings", "roles", "rolebindings"].contains(&kind));
    let name = entry.object.rsplit('/').next().unwrap_or_default();
    (is_kind && name.starts_with("lbstack")) || (entry.resource == "namespaces" && name == NAMESPACE)
}
