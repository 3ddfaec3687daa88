//! A Service that contains invalid UTF-8. Anyone who can write a Service can add such bytes, and the API server passes
//! them on.

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::plain::plain;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, workload};
use hyper::Request;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use serde_json::json;

const NAMESPACE: &str = "unreadable";
/// Marks where the invalid byte goes.
const PLACEHOLDER: &str = "f:PLACE";

/// The operator and the speakers must still process Services that are created afterwards.
pub(super) fn blocks_no_other_service(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let odd = json!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"namespace": NAMESPACE, "name": "odd"},
        "spec": {"ports": [{"port": 80}]},
    });
    lab.apply(&workload::manifest(&[workload::namespace(NAMESPACE), odd]))?;
    insert_invalid_utf8(lab)?;
    let mut next = plain(json!({}), &[]);
    next["metadata"]["name"] = json!("next");
    next["metadata"]["namespace"] = json!(NAMESPACE);
    lab.apply(&next.to_string())?;
    platform.wait_address(NAMESPACE, "next", DEFAULT_TIMEOUT)?;
    // This reason comes from the speakers.
    platform.wait_reason((NAMESPACE, "next"), ANNOUNCED, "NoEndpoints")?;
    Ok(())
}

fn insert_invalid_utf8(lab: &Lab) -> Result<()> {
    let api: Api<Service> = Api::namespaced(lab.kube(), NAMESPACE);
    let mut odd = serde_json::to_value(lab.block_on(api.get("odd"))?)?;
    let entries = odd["metadata"]["managedFields"].as_array_mut().context("it has no managed fields")?;
    entries.push(json!({
        "manager": "odd", "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1",
        "fieldsV1": {"f:metadata": {"f:labels": {PLACEHOLDER: {}}}},
    }));
    let text = odd.to_string();
    let (before, after) = text.split_once(PLACEHOLDER).context("the entry is not there")?;
    let bytes = [before.as_bytes(), b"f:\xff", after.as_bytes()].concat();
    let request = Request::put(format!("/api/v1/namespaces/{NAMESPACE}/services/odd"));
    let request = request.header("content-type", "application/json").body(bytes)?;
    let answer = lab.block_on(lab.kube().request_text(request))?;
    // The lab's client decodes the invalid byte as U+FFFD.
    ensure!(
        answer.contains("\"f:\u{fffd}\""),
        "the response has no invalid byte, so the test is inconclusive: {answer}"
    );
    Ok(())
}
