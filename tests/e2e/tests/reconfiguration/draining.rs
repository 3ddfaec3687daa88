//! The status of addresses that Services still hold after their range was removed.

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::plain::plain;
use e2e::platform::service::ALLOCATED;
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, condition, workload};
use e2e::wait::until;
use serde_json::{Value, json};

const NAMESPACE: &str = "draining";

pub(super) fn counted(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let shrinking = |last: &str| {
        let pool = json!({"name": "shrinking", "addresses": [format!("10.8.7.0-10.8.7.{last}")], "autoAssign": false});
        json!({"pools": [usual_pool(), pool]})
    };
    platform.replace_spec_and_wait(&shrinking("3"))?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    for name in ["stays", "drains"] {
        let mut service = plain(json!({}), &[("lbstack.dev/address-pool", "shrinking")]);
        service["metadata"] = json!({
            "name": name, "namespace": NAMESPACE, "annotations": service["metadata"]["annotations"],
        });
        lab.apply(&service.to_string())?;
        platform.wait_address(NAMESPACE, name, DEFAULT_TIMEOUT)?;
    }
    platform.replace_spec_and_wait(&shrinking("0"))?;
    platform.wait_reason((NAMESPACE, "drains"), ALLOCATED, "Draining")?;
    let pool = || lab.get_json(&["ipaddresspool", "-n", SYSTEM, "shrinking"]);
    until("the stack and the pool to report the draining address", DEFAULT_TIMEOUT, || {
        reports_draining(&platform.stack()?, &["1 address", "pool shrinking", "draining/drains"])?;
        reports_draining(&pool()?, &["1 address", "draining/drains"])?;
        let status = pool()?["status"].clone();
        ensure!(status["draining"] == 1, "the pool's status is {status}");
        Ok(())
    })?;
    ensure!(platform.condition("Ready")?.0 == "True", "the stack is not Ready while something drains");
    platform.delete_service(NAMESPACE, "drains")?;
    until("the Draining conditions to be removed", DEFAULT_TIMEOUT, || not_draining(&platform, &pool()?))?;
    Ok(())
}

fn reports_draining(object: &Value, words: &[&str]) -> Result<()> {
    let (status, reason, message) = condition(object, "Draining");
    ensure!(status == "True" && reason == "HoldersRemain", "{}: {status:?} {reason}", object["status"]["conditions"]);
    words.iter().try_for_each(|word| {
        ensure!(message.contains(word), "{message:?} does not contain {word:?}");
        Ok(())
    })
}

fn not_draining(platform: &Platform<'_>, pool: &Value) -> Result<()> {
    for object in [&platform.stack()?, pool] {
        let conditions = object["status"]["conditions"].as_array().context("no conditions")?;
        ensure!(conditions.iter().all(|condition| condition["type"] != "Draining"), "{conditions:?}");
    }
    Ok(())
}
