//! Asks the API server whether the install allows `spec.nodeRules`.
//!
//! Without the permission, the admission policy would refuse the speakers' DaemonSet and so stall the whole stack. The
//! operator plans speakers without rules instead, and the stack is `Degraded`.

use super::Context;
use crate::operator::request::{Request, Target, Verb};
use crate::stack::children::node_rules::{RESOURCE, VERB};
use k8s_openapi::api::authorization::v1::SelfSubjectAccessReview;
use serde_json::json;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// How long an answer stays valid. The operator watches no RBAC object.
const GRANTED_FOR: Duration = Duration::from_secs(30);
const DENIED_FOR: Duration = Duration::from_secs(3);

/// The last answer, and when it expires.
#[derive(Debug, Default)]
pub(super) struct Permission(Option<(bool, Instant)>);

impl Permission {
    /// Whether the speakers may have `NET_ADMIN`. Schedules a reconcile for when the answer expires.
    pub(super) fn is_granted(&mut self, context: &mut Context) -> Poll<Result<bool, String>> {
        let now = context.now.instant;
        let (is_granted, until) = match self.0.filter(|(_, until)| now < *until) {
            Some(known) => known,
            None => {
                let is_granted = ready!(ask(context))?;
                *self.0.insert((is_granted, now + if is_granted { GRANTED_FOR } else { DENIED_FOR }))
            }
        };
        context.wake.at(until);
        Poll::Ready(Ok(is_granted))
    }
}

fn ask(Context { setup, client, .. }: &mut Context) -> Poll<Result<bool, String>> {
    let target = Target::typed::<SelfSubjectAccessReview>("", "");
    let attributes =
        json!({"group": crds::names::GROUP, "resource": RESOURCE, "verb": VERB, "namespace": setup.namespace});
    let spec = json!({"resourceAttributes": attributes});
    let review = json!({"apiVersion": target.api_version, "kind": target.kind, "metadata": {}, "spec": spec});
    let answer = client.ask(Request::new(target, Verb::Review(review)));
    let answer = answer.map_err(|failure| format!("checking the permission for spec.nodeRules: {}", failure.cause));
    answer.map_ok(|answer| answer["status"]["allowed"] == true)
}
