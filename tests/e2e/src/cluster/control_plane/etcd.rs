//! Changes thousands of objects in etcd itself. That takes seconds, where requests to the API server take minutes.
//!
//! The API server reads stored JSON as well as protobuf, and its watches report these changes like any others. Each
//! object needs a revision of its own, because a watch that resumes skips the rest of its last revision.

use anyhow::{Context, Result};
use k8s_openapi::ByteString;
use serde_json::{Value, json};

use super::ETCD;
use crate::system::command;
use crate::system::site::{Site, write};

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
        Ok(json!({"key": ByteString(key.into()), "value": ByteString(object.to_string().into())}))
    };
    call(site, "put", &objects.map(request).collect::<Result<Vec<_>>>()?).map(drop)
}

/// Deletes all Services of a namespace.
///
/// # Errors
/// etcd refuses.
pub fn delete_services(site: &Site, namespace: &str) -> Result<()> {
    // The digit follows the slash in ASCII.
    let [key, end] = ['/', '0'].map(|last| ByteString(format!("/registry/{SERVICES}/{namespace}{last}").into()));
    let listed = call(site, "range", &[json!({"key": key, "range_end": end, "keys_only": true})])?;
    let listed: Value = serde_json::from_str(&listed)?;
    let Some(entries) = listed["kvs"].as_array() else { return Ok(()) };
    call(site, "deleterange", &Vec::from_iter(entries.iter().map(|entry| json!({"key": entry["key"]})))).map(drop)
}

/// Sends the requests over one connection, and returns the responses.
fn call(site: &Site, method: &str, bodies: &[Value]) -> Result<String> {
    let file = site.directory.join("tmp/etcd-requests");
    let request = |body| format!("fail\nurl {ETCD}/v3/kv/{method}\ndata {body}\n");
    write(&file, Vec::from_iter(bodies.iter().map(request)).join("next\n"))?;
    command::run("curl", &["--no-progress-meter", "--fail-early", "--config", &file.to_string_lossy()])
}
