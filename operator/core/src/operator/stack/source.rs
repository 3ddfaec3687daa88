//! Reads the Flux objects that apply the stack, for its commit and for events. Flux is optional.

use crate::operator::client::Client;
use crate::operator::request::{Request, Target, Verb};
use crate::stack::status::source::{FluxOwner, flux_owner};
use serde_json::Value;
use std::task::{Poll, ready};

/// The object of `owner`, followed by the Kustomization that applies it if it is a HelmRelease. Empty unless all of them
/// can be read.
pub(super) fn owners(client: &mut Client, owner: &FluxOwner) -> Poll<Vec<Value>> {
    let Some(found) = ready!(get(client, owner)) else { return Poll::Ready(Vec::new()) };
    match flux_owner(&found) {
        Some(behind) if owner.kind == "HelmRelease" && behind.kind == "Kustomization" => {
            get(client, &behind).map(|behind| behind.map(|behind| vec![found, behind]).unwrap_or_default())
        }
        _ => Poll::Ready(vec![found]),
    }
}

fn get(client: &mut Client, owner: &FluxOwner) -> Poll<Option<Value>> {
    let api_version = match owner.kind {
        "HelmRelease" => "helm.toolkit.fluxcd.io/v2",
        _ => "kustomize.toolkit.fluxcd.io/v1",
    };
    let target = Target::new(api_version, owner.kind, &owner.namespace, &owner.name);
    let found = ready!(client.ask(Request::new(target, Verb::Get).optional()));
    let found = found.inspect_err(|failure| tracing::debug!(%failure, "cannot read the stack's Flux owner"));
    Poll::Ready(found.ok().filter(|found| !found.is_null()))
}
