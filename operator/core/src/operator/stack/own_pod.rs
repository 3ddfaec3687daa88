//! Reads the settings that the speakers inherit from the operator's pod: image, pull policy, pull secrets and
//! telemetry.

use super::Context;
use crate::operator::request::{Request, Target, Verb};
use crate::stack::children::daemonset::OwnPod;
use crds::names::{annotation, label};
use k8s_openapi::api::core::v1::Pod;
use serde_json::json;
use std::task::{Poll, ready};

/// The prefix of OpenTelemetry's environment variables.
const TELEMETRY: &str = "OTEL_";
/// This variable is not inherited, because each binary sets its own service name.
const SERVICE_NAME: &str = "OTEL_SERVICE_NAME";

/// Reads the operator's pod. Outside a cluster there is nothing to inherit, and the stack must name the image.
pub(super) fn read(Context { setup, client, .. }: &mut Context) -> Poll<Result<OwnPod, String>> {
    let Some(name) = &setup.pod_name else { return Poll::Ready(Ok(OwnPod::default())) };
    let unreadable = |cause| format!("reading the operator's pod {name}, whose image the speakers use: {cause}");
    let found = ready!(client.ask(Request::new(Target::typed::<Pod>(&setup.namespace, name), Verb::Get)));
    Poll::Ready(match serde_json::from_value(found.map_err(|failure| unreadable(failure.cause))?) {
        Ok(Some(pod)) => Ok(from_pod(pod)),
        Ok(None) => Err(format!(
            "the operator's pod {name}, whose image the speakers use, does not exist in namespace {}; correct \
             --pod-name (POD_NAME), or outside a cluster omit it and set spec.speakers.image",
            setup.namespace
        )),
        Err(error) => Err(unreadable(error.to_string())),
    })
}

fn from_pod(pod: Pod) -> OwnPod {
    let spec = pod.spec.unwrap_or_default();
    // An injected sidecar may come before the operator's container.
    let own = spec.containers.iter().position(|container| container.name == label::COMPONENT_OPERATOR).unwrap_or(0);
    let container = spec.containers.into_iter().nth(own).unwrap_or_default();
    // The variables come from the pod spec instead of the process, so a value from a Secret stays a reference.
    let telemetry = container.env.unwrap_or_default().into_iter();
    let telemetry = telemetry.filter(|variable| variable.name.starts_with(TELEMETRY) && variable.name != SERVICE_NAME);
    OwnPod {
        image: container.image.unwrap_or_default(),
        pull_policy: container.image_pull_policy,
        pull_secrets: spec.image_pull_secrets.into_iter().flatten().map(|secret| secret.name).collect(),
        telemetry: telemetry.map(|variable| json!(variable)).collect(),
        revision: pod.metadata.annotations.unwrap_or_default().remove(annotation::OPERATOR_REVISION),
    }
}

#[cfg(test)]
mod tests;
