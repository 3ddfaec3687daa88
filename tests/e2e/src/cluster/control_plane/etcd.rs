//! Changes thousands of objects in etcd itself. That takes seconds, where requests to the API server take minutes.
//!
//! The API server reads stored JSON as well as protobuf, and its watches report these changes like any others.

use anyhow::{Context, Result};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

use super::ETCD;
use crate::system::command;
use crate::system::site::{Site, write};

/// etcd's default limit for one transaction.
const MAX_OPERATIONS: usize = 128;
/// The directory of Services.
pub const SERVICES: &str = "services/specs";

/// Stores namespaced objects in a directory such as [`SERVICES`], without admission or validation.
///
/// # Errors
/// An object has no name, or etcd refuses.
pub fn put(site: &Site, directory: &str, objects: impl Iterator<Item = Value>) -> Result<()> {
    let request = |mut object: Value| {
        let metadata = &mut object["metadata"];
        let (namespace, name) = metadata["namespace"].as_str().zip(metadata["name"].as_str()).context("no name")?;
        let key = format!("/registry/{directory}/{namespace}/{name}");
        (metadata["uid"], metadata["creationTimestamp"]) = (json!(key), json!("2026-01-01T00:00:00Z"));
        Ok(json!({"request_put": {"key": ByteString(key.into()), "value": ByteString(object.to_string().into())}}))
    };
    let requests = objects.map(request).collect::<Result<Vec<_>>>()?;
    requests.chunks(MAX_OPERATIONS).try_for_each(|chunk| call(site, "txn", &json!({"success": chunk})))
}

/// Deletes all Services of a namespace.
///
/// # Errors
/// etcd refuses.
pub fn delete_services(site: &Site, namespace: &str) -> Result<()> {
    // The digit follows the slash in ASCII.
    let [key, end] = ['/', '0'].map(|last| ByteString(format!("/registry/{SERVICES}/{namespace}{last}").into()));
    call(site, "deleterange", &json!({"key": key, "range_end": end}))
}

fn call(site: &Site, method: &str, body: &Value) -> Result<()> {
    let file = site.directory.join("tmp/etcd-request.json");
    write(&file, body.to_string())?;
    let (data, url) = (format!("@{}", file.display()), format!("{ETCD}/v3/kv/{method}"));
    command::run("curl", &["--silent", "--fail-with-body", "--max-time", "60", "--data", &data, &url]).map(drop)
}
