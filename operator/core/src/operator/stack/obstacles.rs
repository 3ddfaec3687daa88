//! Reads the speakers' pods, and their own and their DaemonSet's events, while a speaker is missing.
//!
//! They are polled instead of watched, so a healthy cluster costs neither requests nor memory.

use super::Context;
use crate::json::items;
use crate::operator::request::{Failure, Request, Selectors, Target, Verb};
use crate::stack::status::obstacles::{PROBE_FAILED, explain};
use crds::names::label;
use k8s_openapi::api::core::v1::{Event, Pod};
use serde_json::Value;
use std::task::{Poll, ready};
use std::time::{Duration, Instant};

/// The time between two reads. The first read waits too, because most pods have started by then.
const PERIOD: Duration = Duration::from_secs(4);

/// The result of the last read, and the time of the next one.
#[derive(Default)]
pub(super) struct Obstacles {
    found: Vec<String>,
    due: Option<Instant>,
}

impl Obstacles {
    /// Returns the reasons why the pods of the DaemonSet with this `uid` do not start on the `wanted` nodes.
    pub(super) fn poll(&mut self, context: &mut Context, uid: &str, wanted: &[String]) -> Poll<Vec<String>> {
        let now = context.now.instant;
        if *self.due.get_or_insert(now + PERIOD) <= now {
            match ready!(read(context, uid, wanted)) {
                Ok(found) => self.found = found,
                Err(failure) => tracing::info!(%failure, "cannot read the speakers' pods or events"),
            }
            self.due = Some(now + PERIOD);
        }
        context.wake.at(self.due);
        Poll::Ready(self.found.clone())
    }
}

fn read(
    Context { setup, client, .. }: &mut Context,
    uid: &str,
    wanted: &[String],
) -> Poll<Result<Vec<String>, Failure>> {
    let namespace = &setup.namespace;
    let mut list = |target: Target, selectors| {
        let response = client.ask(Request::new(target, Verb::List(selectors)).optional());
        response.map_ok(|list| items(&list).cloned().collect::<Vec<Value>>())
    };
    let speakers = Selectors::labels(format!("{}={}", label::COMPONENT, label::COMPONENT_SPEAKER));
    let pods = ready!(list(Target::typed::<Pod>(namespace, ""), speakers))?;
    let mut events = Vec::new();
    for fields in [format!("involvedObject.uid={uid},reason=FailedCreate"), format!("reason={PROBE_FAILED}")] {
        events.extend(ready!(list(Target::typed::<Event>(namespace, ""), Selectors::fields(fields)))?);
    }
    Poll::Ready(Ok(explain(namespace, wanted, &pods, &events)))
}
