//! Reads and changes thousands of objects in etcd itself. That takes seconds, where the API server takes minutes.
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

/// Before version 8.2, curl refuses a line of 100 kB in its configuration. A CRD can be larger.
const MAX_INLINE_BODY: usize = 64_000;
/// A key that the API server does not read.
const OWN_KEY: &str = "/lab";

/// The keys and values of Kubernetes, without their revisions.
#[derive(Debug)]
pub struct Backup(Vec<Value>);

impl Backup {
    pub(crate) fn read(site: &Site) -> Result<Self> {
        let entries = list(site, "/registry", false)?;
        Ok(Self(entries.iter().map(|entry| json!({"key": entry["key"], "value": entry["value"]})).collect()))
    }

    pub(super) fn put(&self, site: &Site) -> Result<()> {
        call(site, "put", &self.0).map(drop)
    }
}

pub(super) fn revision(site: &Site) -> Result<u64> {
    let response: Value = serde_json::from_str(&call(site, "range", &[json!({"key": ByteString(OWN_KEY.into())})])?)?;
    Ok(response["header"]["revision"].as_str().context("etcd's response has no revision")?.parse()?)
}

/// Raises the revision without changing an object.
pub(crate) fn advance(site: &Site, revisions: usize) -> Result<()> {
    call(site, "put", &vec![json!({"key": ByteString(OWN_KEY.into())}); revisions]).map(drop)
}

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
    let entries = list(site, &format!("/registry/{SERVICES}/{namespace}"), true)?;
    if entries.is_empty() {
        return Ok(());
    }
    call(site, "deleterange", &Vec::from_iter(entries.iter().map(|entry| json!({"key": entry["key"]})))).map(drop)
}

fn list(site: &Site, directory: &str, keys_only: bool) -> Result<Vec<Value>> {
    // The digit follows the slash in ASCII.
    let [key, end] = ['/', '0'].map(|last| ByteString(format!("{directory}{last}").into()));
    let listed = call(site, "range", &[json!({"key": key, "range_end": end, "keys_only": keys_only})])?;
    Ok(serde_json::from_str::<Value>(&listed)?["kvs"].as_array().cloned().unwrap_or_default())
}

/// Sends the requests over one connection, and returns the responses.
fn call(site: &Site, method: &str, bodies: &[Value]) -> Result<String> {
    let file = site.directory.join("tmp/etcd-requests");
    let mut requests = Vec::new();
    for (index, body) in bodies.iter().enumerate() {
        let mut data = body.to_string();
        if data.len() > MAX_INLINE_BODY {
            let own_file = file.with_extension(index.to_string());
            write(&own_file, data)?;
            data = format!("@{}", own_file.display());
        }
        requests.push(format!("fail\nurl {ETCD}/v3/kv/{method}\ndata {data}\n"));
    }
    write(&file, requests.join("next\n"))?;
    command::run("curl", &["--no-progress-meter", "--fail-early", "--config", &file.to_string_lossy()])
}
