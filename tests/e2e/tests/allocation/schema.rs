//! Runs the validation rules of the CRDs on a real API server.
//!
//! The cases are in `crds/tests/cases`. All requests are dry runs, except for creating the object that an update starts
//! from.

use anyhow::{Context, Result, ensure};
use axum::http::Request;
use crds::cases::{self, Case, Expected};
use e2e::harness::Test;
use e2e::lab::Lab;
use e2e::platform::workload;
use serde_json::{Value, json};

pub(crate) const TESTS: &[(&str, Test)] = &[("api_server_accepts_and_rejects_the_schema_cases @shared", schema_cases)];

/// The operator ignores this namespace, except to report a misplaced stack.
const NAMESPACE: &str = "cases";

fn schema_cases(lab: &Lab) -> Result<()> {
    crate::installed(lab)?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    let cases = cases::all();
    ensure!(cases.len() > 100, "only {} cases: the files were not read", cases.len());
    let differences: Vec<String> = cases
        .iter()
        .filter_map(|case| check_case(lab, case).err().map(|error| format!("\n- {}: {error:#}", case.name)))
        .collect();
    lab.log(format_args!("{} cases given to the API server", cases.len()));
    lab.remove_namespace(NAMESPACE)?;
    ensure!(differences.is_empty(), "{} of {} cases differ:{}", differences.len(), cases.len(), differences.concat());
    Ok(())
}

fn check_case(lab: &Lab, case: &Case) -> Result<()> {
    let answer = match &case.before {
        None => {
            send(lab, "POST", &collection(&case.object, NAMESPACE)?, ("application/json", "dryRun=All&"), &case.object)
        }
        Some(before) => {
            let path = collection(before, NAMESPACE)?;
            let one = format!("{path}/case");
            stored(&send(lab, "POST", &path, ("application/json", ""), before))?;
            // A PUT could fail with a conflict, because the operator writes the status in between.
            let change = json!([{"op": "replace", "path": "/spec", "value": case.object["spec"]}]);
            let answer = send(lab, "PATCH", &one, ("application/json-patch+json", "dryRun=All&"), &change);
            stored(&send(lab, "DELETE", &one, ("application/json", ""), &json!({})))?;
            answer
        }
    };
    compare(case, &answer)
}

/// Checks that the API server's response matches the case's expectation.
pub(crate) fn compare(case: &Case, answer: &Result<Value, Value>) -> Result<()> {
    match (&case.expected, answer) {
        (Expected::Accepted { spec }, Ok(object)) => {
            let stored = object.get("spec").unwrap_or(&Value::Null);
            ensure!(stored == spec, "stored as {stored}, not as {spec}");
            let status = &object["status"];
            ensure!(case.before.is_some() || *status == json!({"observedGeneration": -1}), "its status is {status}");
            Ok(())
        }
        (Expected::Refused { field, message }, Err(refusal)) => {
            let has_message = |text: &Value| text.as_str().is_some_and(|text| text.contains(message.as_str()));
            let causes = refusal["details"]["causes"].as_array().cloned().unwrap_or_default();
            let named = causes.iter().any(|cause| cause["field"] == field.as_str() && has_message(&cause["message"]));
            let fits = named || (field.is_empty() && has_message(&refusal["message"]));
            ensure!(fits, "refused, but not for {field:?} with {message:?}: {refusal}");
            Ok(())
        }
        (Expected::Accepted { .. }, Err(refusal)) => anyhow::bail!("refused: {}", refusal["message"]),
        (Expected::Refused { message, .. }, Ok(_)) => anyhow::bail!("accepted, but expected the error {message:?}"),
    }
}

/// Returns the URL path of the collection for this object's kind.
pub(crate) fn collection(object: &Value, namespace: &str) -> Result<String> {
    let (version, kind) = (&object["apiVersion"], &object["kind"]);
    let kind = kind.as_str().context("a kind")?.to_lowercase();
    let plural = kind.strip_suffix('y').map_or_else(|| format!("{kind}s"), |stem| format!("{stem}ies"));
    Ok(format!("/apis/{}/namespaces/{namespace}/{plural}", version.as_str().context("an apiVersion")?))
}

/// Sends a request to the API server. `Err` holds the `Status` of a rejection.
pub(crate) fn send(
    lab: &Lab,
    method: &str,
    path: &str,
    (media, dry_run): (&str, &str),
    body: &Value,
) -> Result<Value, Value> {
    let uri = format!("{path}?{dry_run}fieldValidation=Strict");
    let request = Request::builder().method(method).uri(uri).header("Content-Type", media);
    let failed = |error: &dyn std::fmt::Display| json!({"message": error.to_string()});
    let request = request.body(body.to_string().into_bytes()).map_err(|error| failed(&error))?;
    lab.block_on(lab.kube().request::<Value>(request)).map_err(|error| {
        let kube::Error::Api(status) = error else { return failed(&error) };
        serde_json::to_value(&status).unwrap_or_else(|error| failed(&error))
    })
}

fn stored(answer: &Result<Value, Value>) -> Result<()> {
    answer.as_ref().map(drop).map_err(|refusal| anyhow::anyhow!("a setup or cleanup request was rejected: {refusal}"))
}
