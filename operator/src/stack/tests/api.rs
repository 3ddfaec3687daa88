//! A scripted API server. It stores objects, merges applies, serves watches, records writes and fails on request.

use http::{Method, Request, Response};
use kube::client::Body;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

/// A requested write such as `PATCH ipaddresspools/a`. A dry run has the suffix ` (try)`.
type Wrote = String;

#[derive(Default)]
struct State {
    /// By path, `/api/v1/namespaces/lb/configmaps/x`.
    objects: BTreeMap<String, Value>,
    /// The history for watches: version, path of the collection, event.
    log: Vec<(u64, String, Value)>,
    version: u64,
    writes: Vec<Wrote>,
    /// The number of real writes that will still succeed. `None` is unlimited.
    budget: Option<usize>,
    /// Writes whose name contains the string fail with the status code.
    refusals: Vec<(String, u16)>,
    /// The next write with this in its name, or read with this in its path, loses its response.
    lost: Option<String>,
}

/// The server. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Api {
    state: Arc<Mutex<State>>,
    changed: Arc<Notify>,
}

impl Api {
    /// A client of this server.
    pub(super) fn client(&self) -> kube::Client {
        let (service, mut handle) = tower_test::mock::pair::<Request<Body>, Response<Body>>();
        let api = self.clone();
        tokio::spawn(async move {
            while let Some((request, respond)) = pin!(handle.next_request()).await {
                let api = api.clone();
                tokio::spawn(async move { respond.send_response(api.answer(request).await) });
            }
        });
        kube::Client::new(service, "default")
    }

    /// Creates or replaces an object, as another client would.
    pub(super) fn put(&self, path: &str, mut object: Value) {
        let name = path.rsplit('/').next().unwrap().to_owned();
        object["metadata"]["name"] = json!(name);
        if let Some((_, rest)) = path.split_once("/namespaces/") {
            object["metadata"]["namespace"] = json!(rest.split('/').next());
        }
        let mut state = self.lock();
        store(&mut state, path, object);
        drop(state);
        self.changed.notify_waiters();
    }

    /// Edits an object, as another client would.
    pub(super) fn edit(&self, path: &str, change: impl FnOnce(&mut Value)) {
        let mut object = self.get(path).unwrap_or_else(|| panic!("there is no {path}"));
        change(&mut object);
        self.put(path, object);
    }

    pub(super) fn remove(&self, path: &str) {
        let mut state = self.lock();
        discard(&mut state, path);
        drop(state);
        self.changed.notify_waiters();
    }

    pub(super) fn get(&self, path: &str) -> Option<Value> {
        self.lock().objects.get(path).cloned()
    }

    /// All objects, without versions and UIDs.
    pub(super) fn contents(&self) -> BTreeMap<String, Value> {
        let state = self.lock();
        let slim = |object: &Value| {
            let mut object = object.clone();
            let metadata = object["metadata"].as_object_mut().unwrap();
            metadata.remove("resourceVersion");
            metadata.remove("uid");
            object
        };
        state.objects.iter().map(|(path, object)| (path.clone(), slim(object))).collect()
    }

    /// The writes since the last call, dry-runs included.
    pub(super) fn take_writes(&self) -> Vec<Wrote> {
        std::mem::take(&mut self.lock().writes)
    }

    /// Allows this number of writes and then none, as if the process had ended.
    pub(super) fn allow(&self, writes: Option<usize>) {
        self.lock().budget = writes;
    }

    /// Refuses writes whose name contains `part`.
    pub(super) fn refuse(&self, part: &str, code: u16) {
        self.lock().refusals.push((part.to_owned(), code));
    }

    /// Makes the next write whose name contains `part`, or read whose path does, take effect but return an error.
    pub(super) fn lose(&self, part: &str) {
        self.lock().lost = Some(part.to_owned());
    }

    pub(super) fn refuse_nothing(&self) {
        self.lock().refusals.clear();
    }

    /// Frees the events and the list of writes. Every watch must have caught up.
    pub(super) fn forget_history(&self) {
        let mut state = self.lock();
        state.log = Vec::new();
        state.writes = Vec::new();
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn answer(&self, request: Request<Body>) -> Response<Body> {
        let (parts, body) = request.into_parts();
        let path = parts.uri.path().to_owned();
        let query = parts.uri.query().unwrap_or_default().to_owned();
        if query.contains("sendInitialEvents") {
            return failure(422, "Invalid");
        }
        if query.contains("watch=true") {
            let limit = number_in(&query, "timeoutSeconds").map_or(Duration::MAX, Duration::from_secs);
            let events = timeout(limit, self.watch(&path, &query)).await;
            return events.unwrap_or_else(|_| Response::new(Body::empty()));
        }
        let body = body.collect_bytes().await.unwrap_or_default();
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        let answer = self.handle(&parts.method, &path, &query, body);
        self.changed.notify_waiters();
        answer
    }

    /// Responds as soon as there are events and then ends. The client resumes from there.
    async fn watch(&self, path: &str, query: &str) -> Response<Body> {
        let since = number_in(query, "resourceVersion").unwrap_or_default();
        loop {
            let mut waiting = pin!(self.changed.notified());
            waiting.as_mut().enable();
            let events: Vec<_> = {
                let state = self.lock();
                let fits =
                    |(version, collection, _): &&(u64, String, Value)| *version > since && is_within(collection, path);
                state.log.iter().filter(fits).map(|(_, _, event)| event.to_string()).collect()
            };
            if !events.is_empty() {
                return Response::new(Body::from((events.join("\n") + "\n").into_bytes()));
            }
            waiting.await;
        }
    }

    fn handle(&self, method: &Method, path: &str, query: &str, body: Value) -> Response<Body> {
        let mut state = self.lock();
        if *method == Method::GET && state.lost.take_if(|part| path.contains(part.as_str())).is_some() {
            return failure(500, "Lost");
        }
        if *method == Method::GET {
            return match state.objects.get(path) {
                Some(object) => ok(object),
                None if is_collection(path) => ok(&list(&state, path)),
                None => failure(404, "NotFound"),
            };
        }
        let is_trial = query.contains("dryRun=All");
        let is_lease = path.contains("/leases/") || path.ends_with("/leases");
        let (target, subresource) = match path.strip_suffix("/status") {
            Some(target) => (target.to_owned(), true),
            None => (path.to_owned(), false),
        };
        let target = if *method == Method::POST {
            format!("{target}/{}", body["metadata"]["name"].as_str().unwrap_or_default())
        } else {
            target
        };
        let what = describe(method, &target, subresource, is_trial);
        if let Some((_, code)) = state.refusals.iter().find(|(part, _)| what.contains(part)) {
            return failure(*code, "Refused");
        }
        let is_lost = state.lost.take_if(|part| what.contains(part.as_str())).is_some();
        if *method == Method::POST && !is_lease && state.objects.contains_key(&target) {
            return failure(409, "AlreadyExists");
        }
        if !is_trial && !is_lease && !path.contains("/events") {
            match state.budget.as_mut() {
                Some(0) => return failure(500, "InternalError"),
                Some(left) => *left -= 1,
                None => {}
            }
        }
        if !is_lease && !path.contains("/events") {
            state.writes.push(what);
        }
        if *method == Method::DELETE {
            discard(&mut state, &target);
            return ok(&json!({"kind": "Status", "status": "Success"}));
        }
        let merged = merged(state.objects.get(&target), body, subresource);
        if is_trial {
            return ok(&merged);
        }
        let stored = store(&mut state, &target, merged);
        if is_lost { failure(500, "Lost") } else { ok(&stored) }
    }
}

fn number_in(query: &str, parameter: &str) -> Option<u64> {
    query.split('&').find_map(|pair| pair.strip_prefix(parameter)?.strip_prefix('=')?.parse().ok())
}

fn describe(method: &Method, target: &str, is_status: bool, is_trial: bool) -> Wrote {
    let mut parts = target.rsplit('/');
    let (name, kind) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let tail = if is_status { "/status" } else { "" };
    let trial = if is_trial { " (try)" } else { "" };
    format!("{method} {kind}/{name}{tail}{trial}")
}

/// An apply replaces each top-level field, and keeps the metadata of other writers.
fn merged(present: Option<&Value>, applied: Value, is_status: bool) -> Value {
    let mut object = present.cloned().unwrap_or_else(|| json!({"metadata": {}}));
    let Value::Object(fields) = applied else { return object };
    for (key, value) in fields {
        match (key.as_str(), is_status) {
            ("metadata", _) => merge_metadata(&mut object["metadata"], &value),
            ("status", true) | (_, false) => object[key] = value,
            (_, true) => {}
        }
    }
    object
}

fn merge_metadata(metadata: &mut Value, applied: &Value) {
    for (key, value) in applied.as_object().unwrap_or(&Map::new()) {
        match (key.as_str(), value.as_object()) {
            ("labels" | "annotations", Some(entries)) => {
                for (name, entry) in entries {
                    metadata[key][name] = entry.clone();
                }
            }
            ("uid" | "resourceVersion", _) => {}
            _ => metadata[key] = value.clone(),
        }
    }
}

fn store(state: &mut State, path: &str, mut object: Value) -> Value {
    let present = state.objects.get(path);
    let content = |object: &Value| (object["spec"].clone(), object["data"].clone());
    let is_edit = present.is_none_or(|present| content(present) != content(&object));
    let generation = present.and_then(|present| present["metadata"]["generation"].as_i64()).unwrap_or_default();
    let is_new = present.is_none();
    if present.is_some_and(|present| *present == object) {
        return object;
    }
    state.version += 1;
    let version = state.version;
    let metadata = &mut object["metadata"];
    if is_new {
        metadata["uid"] = json!(format!("uid-{version}"));
        metadata["creationTimestamp"] = json!("2026-01-01T00:00:00Z");
    }
    metadata["generation"] = json!(generation + i64::from(is_edit));
    metadata["resourceVersion"] = json!(version.to_string());
    if path.contains("customresourcedefinitions") {
        object["status"] = json!({"conditions": [{"type": "Established", "status": "True"}]});
    }
    state.objects.insert(path.to_owned(), object.clone());
    let type_ = if is_new { "ADDED" } else { "MODIFIED" };
    let collection = path.rsplit_once('/').map_or("", |(collection, _)| collection).to_owned();
    state.log.push((version, collection, json!({"type": type_, "object": object})));
    object
}

fn discard(state: &mut State, path: &str) {
    let Some(mut object) = state.objects.remove(path) else { return };
    state.version += 1;
    object["metadata"]["resourceVersion"] = json!(state.version.to_string());
    let collection = path.rsplit_once('/').map_or("", |(collection, _)| collection).to_owned();
    state.log.push((state.version, collection, json!({"type": "DELETED", "object": object})));
}

fn list(state: &State, path: &str) -> Value {
    let items: Vec<_> = state
        .objects
        .iter()
        .filter(|(object, _)| object.rsplit_once('/').is_some_and(|(collection, _)| is_within(collection, path)))
        .map(|(_, object)| object.clone())
        .collect();
    json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": state.version.to_string()}, "items": items})
}

/// Whether a request for `asked` covers `collection`. A cluster-wide request covers every namespace.
fn is_within(collection: &str, asked: &str) -> bool {
    if collection == asked {
        return true;
    }
    let split = |path: &str| path.rsplit_once('/').map(|(head, kind)| (head.to_owned(), kind.to_owned()));
    match (split(collection), split(asked)) {
        (Some((head, kind)), Some((asked_head, asked_kind))) => {
            kind == asked_kind && head.starts_with(&format!("{asked_head}/namespaces/"))
        }
        _ => false,
    }
}

/// `/api/v1/[namespaces/x/]kind` or `/apis/group/v1/[namespaces/x/]kind`.
fn is_collection(path: &str) -> bool {
    let parts: Vec<_> = path.trim_start_matches('/').split('/').collect();
    let rest = if parts[0] == "api" { &parts[2..] } else { &parts[3..] };
    matches!(rest.len(), 1 | 3)
}

fn ok(object: &Value) -> Response<Body> {
    Response::new(Body::from(object.to_string().into_bytes()))
}

fn failure(code: u16, reason: &str) -> Response<Body> {
    let status = json!({"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": reason});
    let mut response = ok(&status);
    *response.status_mut() = http::StatusCode::from_u16(code).unwrap();
    response
}
