//! Reads the API server's audit log, to find the requests that each user made between two marks.
//!
//! The API server uses the blocking audit backend, so it logs a response before the client receives it. Each request
//! counts once, at the stage `ResponseComplete`. The lab's audit policy records metadata only, without bodies.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use jiff::Timestamp;
use serde::Deserialize;

/// The audit log of one API server.
#[derive(Clone, Debug)]
pub struct AuditLog {
    path: PathBuf,
}

/// A position in the log. Queries that start at a mark skip earlier requests. The default is the start of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark(u64);

/// One completed request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// When the API server received it.
    pub at: Timestamp,
    /// The requesting user, such as `system:serviceaccount:lbstack-system:lbstack-operator`.
    pub user: String,
    /// The pod that the request's token is bound to, or empty.
    pub pod: String,
    /// `get`, `list`, `watch`, `create`, `update`, `patch`, `delete`, `deletecollection`.
    pub verb: String,
    /// `resource.group`, with `/subresource`; for paths outside the API the path.
    pub resource: String,
    /// `namespace/name`, `name`, or empty for collections.
    pub object: String,
    /// The HTTP status code of the response.
    pub code: u16,
    /// The error message of a rejected request, or empty.
    pub message: String,
    /// Whether the request was a dry run.
    pub dry_run: bool,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Entry { at, user, pod, verb, resource, object, code, message, dry_run } = self;
        let dry = if *dry_run { " (dry run)" } else { "" };
        let detail = if message.is_empty() { String::new() } else { format!(": {message}") };
        let pod = if pod.is_empty() { String::new() } else { format!(" in {pod}") };
        write!(f, "{at} {user}{pod}: {verb} {resource} {object}{dry} -> {code}{detail}")
    }
}

impl Entry {
    /// Whether the request has a write verb and is not a dry run. Reviews and evictions count too, although they store
    /// no object.
    #[must_use]
    pub fn is_write(&self) -> bool {
        let writes = ["create", "update", "patch", "delete", "deletecollection"];
        writes.contains(&self.verb.as_str()) && !self.dry_run
    }

    /// Whether the request concerns a Lease: leader election or a node's heartbeat.
    #[must_use]
    pub fn is_lease(&self) -> bool {
        self.resource == "leases.coordination.k8s.io"
    }
}

impl AuditLog {
    /// `path` is the API server's `--audit-log-path`.
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        AuditLog { path }
    }

    /// Returns the current end of the log.
    ///
    /// # Errors
    /// There is no such file.
    pub fn mark(&self) -> Result<Mark> {
        let metadata = std::fs::metadata(&self.path);
        Ok(Mark(metadata.with_context(|| format!("reading {}", self.path.display()))?.len()))
    }

    /// Returns the requests that completed after a mark, in the order of completion.
    ///
    /// # Errors
    /// The file is unreadable, was rotated since the mark, or has a line that is not an audit event.
    pub fn since(&self, mark: Mark) -> Result<Vec<Entry>> {
        self.between(mark, Mark(u64::MAX))
    }

    /// Returns the requests that completed between two marks.
    ///
    /// # Errors
    /// As [`AuditLog::since`].
    pub fn between(&self, from: Mark, to: Mark) -> Result<Vec<Entry>> {
        let context = || format!("reading {}", self.path.display());
        let mut file = File::open(&self.path).with_context(context)?;
        ensure!(
            from.0 <= file.metadata().with_context(context)?.len(),
            "{} was rotated since the mark: run the API server with a larger --audit-log-maxsize",
            self.path.display()
        );
        // Start one byte early. If that byte is not a newline, the mark is inside a line, which is skipped.
        let start = from.0.saturating_sub(1);
        file.seek(SeekFrom::Start(start)).with_context(context)?;
        let mut text = String::new();
        file.take(to.0.saturating_sub(start)).read_to_string(&mut text).with_context(context)?;
        let begin = if from.0 == 0 { 0 } else { text.find('\n').map_or(text.len(), |end| end + 1) };
        parse(&text[begin..]).with_context(context)
    }

    /// Returns the writes since a mark by the users that `of_user` selects, without dry runs.
    ///
    /// # Errors
    /// As [`AuditLog::since`].
    pub fn writes_since(&self, mark: Mark, of_user: impl Fn(&str) -> bool) -> Result<Vec<Entry>> {
        let entries = self.since(mark)?;
        Ok(entries.into_iter().filter(|entry| entry.is_write() && of_user(&entry.user)).collect())
    }
}

/// Parses complete lines only, because the API server may still be writing the last one.
fn parse(text: &str) -> Result<Vec<Entry>> {
    let complete = text.rfind('\n').map_or("", |end| &text[..end]);
    let mut entries = Vec::new();
    for line in complete.lines().filter(|line| !line.is_empty()) {
        let event: Event = serde_json::from_str(line).with_context(|| format!("audit event {line}"))?;
        entries.extend(event.into_entry());
    }
    Ok(entries)
}

/// The fields of an `audit.k8s.io/v1` Event that the lab uses.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Event {
    stage: String,
    #[serde(rename = "requestURI")]
    request_uri: String,
    verb: String,
    user: User,
    object_ref: Option<ObjectRef>,
    response_status: Option<ResponseStatus>,
    request_received_timestamp: Timestamp,
}

#[derive(Deserialize)]
struct User {
    #[serde(default)]
    username: String,
    #[serde(default)]
    extra: BTreeMap<String, Vec<String>>,
}

/// The key under which the API server records the pod of a bound token.
const POD_NAME: &str = "authentication.kubernetes.io/pod-name";

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ObjectRef {
    resource: String,
    namespace: String,
    name: String,
    api_group: String,
    subresource: String,
}

#[derive(Default, Deserialize)]
struct ResponseStatus {
    #[serde(default)]
    code: u16,
    #[serde(default)]
    message: String,
}

impl Event {
    fn into_entry(self) -> Option<Entry> {
        if self.stage != "ResponseComplete" {
            return None;
        }
        let (path, query) = self.request_uri.split_once('?').unwrap_or((&self.request_uri, ""));
        let resource = self.object_ref.as_ref().map_or_else(|| path.to_owned(), ObjectRef::resource);
        let status = self.response_status.unwrap_or_default();
        let pod = self.user.extra.get(POD_NAME).and_then(|names| names.first()).cloned().unwrap_or_default();
        Some(Entry {
            pod,
            at: self.request_received_timestamp,
            dry_run: query.split('&').any(|part| part == "dryRun=All"),
            object: self.object_ref.as_ref().map(ObjectRef::object).unwrap_or_default(),
            user: self.user.username,
            verb: self.verb,
            resource,
            code: status.code,
            message: status.message,
        })
    }
}

impl ObjectRef {
    fn resource(&self) -> String {
        let dotted = if self.api_group.is_empty() { "" } else { "." };
        let slashed = if self.subresource.is_empty() { "" } else { "/" };
        format!("{}{dotted}{}{slashed}{}", self.resource, self.api_group, self.subresource)
    }

    fn object(&self) -> String {
        let slashed = if self.namespace.is_empty() || self.name.is_empty() { "" } else { "/" };
        format!("{}{slashed}{}", self.namespace, self.name)
    }
}
