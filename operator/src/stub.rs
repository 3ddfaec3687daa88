//! A stub API server for tests.

use crate::connect::throttled;
use crate::context::Context;
use crate::events::Recorder;
use crate::leader::Fence;
use crate::metrics::Metrics;
use k8s_openapi::api::core::v1::ObjectReference;
use kube::client::Body;
use operator_core::operator::{Event, EventType};
use serde_json::{Value, json};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tower_test::mock;

/// The status code and body of a response. `None` never responds.
pub(crate) type Answer = Option<(u16, Value)>;

/// The `Retry-After` of every HTTP 429 response.
pub(crate) const RETRY_AFTER: Duration = Duration::from_secs(7);

/// The context of an operator without a pod, in namespace `lb`.
pub(crate) fn context(client: kube::Client, fence: Fence) -> Context {
    let metrics = Arc::new(Metrics::register(&mut prometheus_client::registry::Registry::default()));
    Context {
        recorder: Recorder::start(
            client.clone(),
            "op-0".to_owned(),
            Some(fence.clone()),
            metrics.events_dropped.clone(),
        ),
        client,
        namespace: "lb".to_owned(),
        pod_name: None,
        load_balancer_class: String::new(),
        adoption: Duration::from_secs(30),
        fence,
        metrics,
        shutdown: CancellationToken::new(),
    }
}

/// The event of an allocation.
pub(crate) fn allocation_event(subject: ObjectReference, message: String) -> Event {
    Event { subject, type_: EventType::Normal, reason: "IPAllocated".to_owned(), action: "Allocate", message }
}

/// Creates a client whose requests (method, path, body) go to `answer`.
pub(crate) fn client(answer: impl FnMut(&str, &str, &Value) -> Answer + Send + 'static) -> kube::Client {
    kube::Client::new(service(|| Duration::ZERO, answer), "default")
}

/// Like [`client`], and reports HTTP 429 to `fence`.
pub(crate) fn throttled_client(
    fence: &Fence,
    answer: impl FnMut(&str, &str, &Value) -> Answer + Send + 'static,
) -> kube::Client {
    throttled(client(answer), fence.clone())
}

/// Like [`client`], for a server that `answer`s the lists, and whose watches have no events.
pub(crate) fn quiet_client(answer: impl FnMut(&str, &str, &Value) -> Answer + Send + 'static) -> kube::Client {
    let client = client(answer);
    let send = move |request: http::Request<Body>| {
        let (client, query) = (client.clone(), request.uri().query().unwrap_or_default());
        let is_watch = query.contains("watch=true") && !query.contains("sendInitialEvents");
        async move { if is_watch { std::future::pending().await } else { client.send(request).await } }
    };
    kube::Client::new(tower::service_fn(send), "default")
}

/// The response to a list.
pub(crate) fn list(items: &[Value]) -> Answer {
    Some((200, json!({"apiVersion": "v1", "kind": "List", "metadata": {"resourceVersion": "1"}, "items": items})))
}

/// A Service of the type `LoadBalancer`, in the namespace `web`.
pub(crate) fn load_balancer(name: &str, version: &str) -> Value {
    let metadata = json!({"namespace": "web", "name": name, "uid": name, "resourceVersion": version});
    json!({"metadata": metadata, "spec": {"type": "LoadBalancer", "ipFamilies": ["IPv4"]}})
}

/// Each response is delayed by the value of `delay` at the time of the request.
fn service(
    mut delay: impl FnMut() -> Duration + Send + 'static,
    mut answer: impl FnMut(&str, &str, &Value) -> Answer + Send + 'static,
) -> mock::Mock<http::Request<Body>, http::Response<Body>> {
    let (service, mut handle) = mock::pair::<http::Request<Body>, http::Response<Body>>();
    tokio::spawn(async move {
        let mut unanswered = Vec::new();
        while let Some((request, respond)) = handle.next_request().await {
            let (method, path) = (request.method().to_string(), request.uri().path().to_owned());
            let is_streaming = request.uri().to_string().contains("sendInitialEvents");
            let body = serde_json::from_slice(&request.into_body().collect_bytes().await.unwrap()).unwrap_or_default();
            // Like Kubernetes 1.33, the stub has no streaming lists.
            match if is_streaming { failure(422) } else { answer(&method, &path, &body) } {
                Some((code, value)) => {
                    let mut response = http::Response::builder().status(code);
                    if code == 429 {
                        response = response.header(http::header::RETRY_AFTER, RETRY_AFTER.as_secs());
                    }
                    let response = response.body(value.to_string().into_bytes().into()).unwrap();
                    let delay = delay();
                    // Other requests are served during the delay.
                    tokio::spawn(async move {
                        sleep(delay).await;
                        respond.send_response(response);
                    });
                }
                None => unanswered.push(respond),
            }
        }
    });
    service
}

/// An error response of the API server.
pub(crate) fn failure(code: u16) -> Answer {
    let reason = match code {
        403 => "Forbidden",
        404 => "NotFound",
        409 => "Conflict",
        422 => "Invalid",
        429 => "TooManyRequests",
        503 => "ServiceUnavailable",
        500 => "InternalError",
        other => panic!("no reason for {other}"),
    };
    Some((code, json!({"kind": "Status", "status": "Failure", "code": code, "reason": reason, "message": reason})))
}

/// Serves one Lease with optimistic concurrency, and never answers other requests.
#[derive(Clone, Default)]
pub(crate) struct LeaseServer(Arc<Mutex<State>>);

#[derive(Default)]
pub(crate) struct State {
    pub(crate) lease: Option<Value>,
    /// Writes take effect, but their responses are lost.
    pub(crate) loses_answers: bool,
    /// No request is answered.
    pub(crate) hangs: bool,
    /// The delay of every response.
    pub(crate) takes: Duration,
    /// The additional delay of writes.
    pub(crate) webhook: Duration,
    /// The delay of the response to the latest request.
    delay: Duration,
    /// The number of requests so far.
    pub(crate) asked: usize,
    version: u64,
}

impl LeaseServer {
    pub(crate) fn client(&self) -> kube::Client {
        let (slow, server) = (self.clone(), self.clone());
        let answer = move |method: &str, path: &str, body: &Value| server.state().answer(method, path, body);
        kube::Client::new(service(move || slow.state().delay, answer), "default")
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gives the Lease to another holder.
    pub(crate) fn taken_by(&self, holder: &str) {
        let mut state = self.state();
        let mut lease = state.lease.clone().unwrap();
        lease["spec"]["holderIdentity"] = holder.into();
        lease["metadata"]["resourceVersion"] = "77".into();
        state.lease = Some(lease);
    }

    /// Resets the server to its first version, in which `holder` had the Lease or there was no Lease.
    pub(crate) fn restore_backup(&self, holder: Option<&str>) {
        let mut state = self.state();
        state.version = u64::from(holder.is_some());
        let lease = state.lease.take();
        state.lease = lease.zip(holder).map(|(mut lease, holder)| {
            lease["metadata"]["resourceVersion"] = "1".into();
            lease["spec"]["holderIdentity"] = holder.into();
            lease
        });
    }

    /// The current holder, or the empty string.
    pub(crate) fn holder(&self) -> String {
        let state = self.state();
        state.lease.as_ref().and_then(|lease| lease["spec"]["holderIdentity"].as_str()).unwrap_or_default().to_owned()
    }
}

impl State {
    fn answer(&mut self, method: &str, path: &str, body: &Value) -> Answer {
        self.asked += 1;
        self.delay = if method == "GET" { self.takes } else { self.takes + self.webhook };
        if self.hangs || !path.contains("/leases") {
            return None;
        }
        match (method, &self.lease) {
            ("GET", Some(lease)) => Some((200, lease.clone())),
            ("POST", None) => self.store(body),
            ("PUT", Some(lease)) if lease["metadata"]["resourceVersion"] == body["metadata"]["resourceVersion"] => {
                self.store(body)
            }
            ("POST" | "PUT", Some(_)) => failure(409),
            (_, _) => failure(404),
        }
    }

    fn store(&mut self, body: &Value) -> Answer {
        self.version += 1;
        let mut lease = body.clone();
        lease["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.lease = Some(lease.clone());
        (!self.loses_answers).then_some((200, lease))
    }
}
