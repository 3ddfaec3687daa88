//! Asks the API server whether the install allows `spec.nodeRules`.
//!
//! Without the permission, the admission policy would refuse the speakers' DaemonSet and so stall the whole stack. The
//! operator plans speakers without rules instead, and the stack is `Degraded`.

use crate::context::Context;
use crate::wake::Wake;
use api_client::error::chain;
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SelfSubjectAccessReview, SelfSubjectAccessReviewSpec};
use kube::Api;
use kube::api::PostParams;
use operator_core::stack::children::node_rules::{RESOURCE, VERB};
use std::time::Duration;
use tokio::time::Instant;

/// How long an answer stays valid. The operator watches no RBAC object.
const GRANTED_FOR: Duration = Duration::from_secs(30);
const DENIED_FOR: Duration = Duration::from_secs(3);

/// The last answer, and when it expires.
#[derive(Debug, Default)]
pub(super) struct Permission(Option<(bool, Instant)>);

impl Permission {
    /// Whether the speakers may have `NET_ADMIN`. Schedules a reconcile for when the answer expires.
    pub(super) async fn is_granted(&mut self, context: &Context, wake: &mut Wake) -> Result<bool, String> {
        let (is_granted, until) = match self.0.filter(|(_, until)| Instant::now() < *until) {
            Some(known) => known,
            None => {
                let is_granted = ask(context).await?;
                *self.0.insert((is_granted, Instant::now() + if is_granted { GRANTED_FOR } else { DENIED_FOR }))
            }
        };
        wake.at(until);
        Ok(is_granted)
    }
}

async fn ask(context: &Context) -> Result<bool, String> {
    let attributes = ResourceAttributes {
        group: Some(crds::names::GROUP.to_owned()),
        resource: Some(RESOURCE.to_owned()),
        verb: Some(VERB.to_owned()),
        namespace: Some(context.namespace.clone()),
        ..ResourceAttributes::default()
    };
    let spec = SelfSubjectAccessReviewSpec { resource_attributes: Some(attributes), ..Default::default() };
    let review = SelfSubjectAccessReview { spec, ..Default::default() };
    let answer = Api::all(context.client.clone()).create(&PostParams::default(), &review).await;
    let answer = answer.map_err(|error| format!("checking the permission for spec.nodeRules: {}", chain(&error)))?;
    Ok(answer.status.is_some_and(|status| status.allowed))
}
