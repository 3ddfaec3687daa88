//! The harness: an API server, a leader that can be killed, virtual time, a log of requests and injected faults.
//!
//! Time passes only in [`Cluster::run`], and a request takes none. Every step fails if the operator would spin.

use super::objects::*;
use crds::names::{label, object};
use k8s_openapi::jiff::Timestamp;
use kube::core::Status;
use operator_core::Operator;
use operator_core::memory::{Leader, Pending, Store};
use operator_core::operator::{Caller, Event, Failure, Input, Measurement, Setup, Stage, Target, Verb, WriteResult};
use operator_core::time::Now;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::mem;
use std::time::{Duration, Instant};

/// The time until the operator learns that the write of a Service's status has failed. It stands for the sender's backoff.
const BACKOFF: Duration = Duration::from_millis(200);
/// More stages or requests than this at one instant are a busy loop.
const MOST_STEPS: usize = 100_000;

pub(crate) const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(crate) const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

pub(crate) struct Cluster {
    pub(crate) store: Store,
    pub(crate) now: Now,
    /// The flags of the next leader.
    pub(crate) setup: Setup,
    /// While this is false, the watches deliver nothing.
    pub(crate) is_watching: bool,
    /// The number of writes that will still succeed, without dry runs. `None` is unlimited.
    pub(crate) budget: Option<usize>,

    /// What all leaders have done so far. A test may clear each list.
    pub(crate) requests: Vec<Sent>,
    pub(crate) events: Vec<Event>,
    pub(crate) measurements: Vec<Measurement>,
    pub(crate) stages: Vec<Stage>,

    leader: Option<Leader>,
    is_stopping: bool,
    /// Each fault, with a part of the names of the requests that it affects.
    faults: Vec<(String, Fault)>,
    hanging: Vec<Pending>,
    backing_off: Vec<(Instant, Input)>,
}

/// What happens to a request in place of its response.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    /// Each request fails with this HTTP status.
    Refuse(u16),
    /// The next request takes effect, and its response is lost.
    Lose,
    /// Each request waits for [`Cluster::heal`] or [`Cluster::time_out`].
    Hang,
}

/// A request that has ended.
#[derive(Debug)]
pub(crate) struct Sent {
    /// `None` for the status of a Service.
    pub(crate) caller: Option<Caller>,
    /// The verb and the object, such as `apply IPAddressPool/a`. [`describe`] has the verbs.
    pub(crate) name: String,
    /// Null for a read or a deletion.
    pub(crate) body: Value,
    /// Dry runs count as writes.
    pub(crate) is_write: bool,
    pub(crate) is_metadata_only: bool,
    /// The HTTP status that the API server has sent, even if the response was lost.
    pub(crate) code: u16,
    pub(crate) at: Instant,
}

/// The clusters that tests start from. None has a leader yet.
impl Cluster {
    /// An install without nodes.
    #[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
    pub(crate) fn empty() -> Self {
        let now = Now { instant: Instant::now(), wall: "2026-01-01T00:00:00Z".parse::<Timestamp>().unwrap() };
        Self {
            store: Store::installed(NAMESPACE, now.wall),
            now,
            setup: Setup::new(NAMESPACE),
            is_watching: true,
            budget: None,
            requests: Vec::new(),
            events: Vec::new(),
            measurements: Vec::new(),
            stages: Vec::new(),
            leader: None,
            is_stopping: false,
            faults: Vec::new(),
            hanging: Vec::new(),
            backing_off: Vec::new(),
        }
    }

    /// One node, whose speaker pod serves.
    pub(crate) fn with_node() -> Self {
        let mut cluster = Self::empty();
        cluster.put_node("node", &[]);
        cluster.serve(&["node"]);
        cluster
    }

    /// That node, and a stack with the pool `a`.
    pub(crate) fn with_stack() -> Self {
        let mut cluster = Self::with_node();
        cluster.set_spec(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]}));
        cluster
    }

    /// No node and no stack, and the separate pool `a` of eight addresses. A former leader has activated it.
    pub(crate) fn with_pool() -> Self {
        let mut cluster = Self::empty();
        cluster.put_pool("192.0.2.0/29");
        cluster.start();
        cluster.run(secs(5));
        cluster.kill();
        cluster.forget_history();
        cluster
    }
}

/// The leader and the time.
impl Cluster {
    /// Starts a term. The former leader, if there is one, is killed.
    pub(crate) fn start(&mut self) {
        self.kill();
        self.leader = Some(Leader::start(self.setup.clone(), self.now));
    }

    /// Ends the term as SIGKILL would. Its requests in flight never arrive.
    pub(crate) fn kill(&mut self) {
        self.leader = None;
        self.is_stopping = false;
        self.hanging.clear();
        self.backing_off.clear();
    }

    /// Sends SIGTERM. Like the event loop, the leader then takes only responses, and has no timeout.
    pub(crate) fn shut_down(&mut self) {
        self.is_stopping = true;
        self.send(Input::Shutdown);
        self.work();
    }

    pub(crate) fn operator(&self) -> &Operator {
        &self.leader.as_ref().unwrap().operator
    }

    /// Passes an input to the leader, as if from its event loop.
    pub(crate) fn send(&mut self, input: Input) {
        self.leader.as_mut().unwrap().operator.handle_input(input, self.now);
    }

    /// Lets this much time pass.
    pub(crate) fn run(&mut self, time: Duration) {
        let end = self.now.instant + time;
        self.work();
        while self.now.instant < end {
            let timeouts = self.backing_off.iter().map(|(until, _)| *until);
            let leader = self.leader.as_ref().filter(|_| !self.is_stopping);
            let next = timeouts.chain(leader.map(Leader::poll_timeout)).fold(end, Instant::min);
            self.now = self.now + (next - self.now.instant);
            self.store.set_time(self.now.wall);
            self.work();
        }
    }

    /// Lets the operator finish its work while the speakers follow. It takes 7.5 seconds.
    pub(crate) fn settle(&mut self) {
        for _ in 0..4 {
            self.run(millis(1_500));
            self.play_speakers();
        }
        self.run(millis(1_500));
    }

    /// Does all that is due now.
    pub(crate) fn work(&mut self) {
        assert!((0..MOST_STEPS).any(|_| !self.step()), "the requests never end: {:?}", self.requests.last());
    }

    /// Lets the leader decide, and sends one of its requests. Returns false if there is none.
    pub(crate) fn step(&mut self) -> bool {
        let (Some(leader), now) = (&mut self.leader, self.now) else { return false };
        if self.is_watching && !self.is_stopping {
            leader.follow(&self.store, now);
        }
        let stages = Vec::from_iter(std::iter::from_fn(|| leader.operator.advance(now)).take(MOST_STEPS));
        assert!(stages.len() < MOST_STEPS, "the stages never end: {:?}", stages.last());
        self.stages.extend(stages);
        leader.measurements = Some(Vec::new());
        leader.decide(&self.store, now);
        assert!(self.is_stopping || leader.poll_timeout() > now.instant, "the timeout has passed, but no stage is due");
        self.events.append(&mut leader.events);
        self.measurements.extend(leader.measurements.take().unwrap());

        if let Some(pending) = leader.pending.pop_front() {
            self.deliver(pending);
            return true;
        }
        let is_over = |(until, _): &(Instant, Input)| *until <= now.instant || self.is_stopping;
        let Some(position) = self.backing_off.iter().position(is_over) else { return false };
        let (_, failure) = self.backing_off.remove(position);
        self.send(failure);
        true
    }

    fn deliver(&mut self, pending: Pending) {
        let mut sent = describe(&pending, self.now.instant);
        let position = self.faults.iter().position(|(part, _)| sent.name.contains(part));
        let mut fault = position.map(|position| self.faults[position].1);
        if sent.is_write && !sent.name.starts_with("dry-run") && fault.is_none() {
            match &mut self.budget {
                Some(0) => fault = Some(Fault::Refuse(500)),
                Some(left) => *left -= 1,
                None => {}
            }
        }

        let input = match fault {
            Some(Fault::Hang) => return self.hanging.push(pending),
            Some(Fault::Refuse(code)) => {
                sent.code = code;
                let status = Some(Box::new(Status { code, ..Status::failure("Refused", "Refused") }));
                pending.answer_with(|request| Err(Failure { status, ..Failure::new(request, "Refused") }))
            }
            Some(Fault::Lose) => {
                self.faults.remove(position.unwrap());
                let response = pending.carry_out(&mut self.store);
                sent.code = code_of(&response);
                lost(response)
            }
            None => {
                let response = pending.carry_out(&mut self.store);
                sent.code = code_of(&response);
                response
            }
        };
        self.requests.push(sent);
        if let Input::StatusWritten(_, WriteResult::Failed) = input {
            self.backing_off.push((self.now.instant + BACKOFF, input));
        } else {
            self.send(input);
        }
    }
}

/// Faults.
impl Cluster {
    /// Injects a fault into the requests whose [`Sent::name`] contains `part`.
    pub(crate) fn inject(&mut self, part: &str, fault: Fault) {
        self.faults.push((part.to_owned(), fault));
    }

    /// Ends all faults. The hanging requests arrive.
    pub(crate) fn heal(&mut self) {
        self.faults.clear();
        mem::take(&mut self.hanging).into_iter().for_each(|pending| self.deliver(pending));
    }

    /// Ends all faults. The hanging requests fail without an effect.
    pub(crate) fn time_out(&mut self) {
        self.faults.clear();
        for pending in mem::take(&mut self.hanging) {
            self.send(pending.answer_with(|request| Err(Failure::new(request, "timed out"))));
        }
    }

    /// The names of the requests that hang.
    pub(crate) fn hanging(&self) -> Vec<String> {
        self.hanging.iter().map(|pending| describe(pending, self.now.instant).name).collect()
    }
}

/// What other clients write.
impl Cluster {
    /// Creates or replaces an object, with its status if it has one.
    pub(crate) fn put(&mut self, name: Name, mut object: Value) {
        let target = name.target();
        object["apiVersion"] = json!(target.api_version);
        object["kind"] = json!(target.kind);
        object["metadata"]["name"] = json!(target.name);
        if !target.namespace.is_empty() {
            object["metadata"]["namespace"] = json!(target.namespace);
        }
        let status = object.get("status").cloned();
        self.store.apply(object);
        if let Some(status) = status {
            self.store.edit(&target, |object| object["status"] = status);
        }
    }

    #[track_caller]
    pub(crate) fn edit(&mut self, name: Name, edit: impl FnOnce(&mut Value)) {
        assert!(self.has(name), "there is no {name:?}");
        self.store.edit(&name.target(), edit);
    }

    pub(crate) fn remove(&mut self, name: Name) {
        self.store.delete(&name.target());
    }

    /// Replaces the spec of the stack, or creates the stack.
    pub(crate) fn set_spec(&mut self, spec: Value) {
        if self.has(STACK) {
            self.edit(STACK, |stack| stack["spec"] = spec);
        } else {
            self.put(STACK, json!({"spec": spec}));
        }
    }

    /// The separate pool `a`.
    pub(crate) fn put_pool(&mut self, range: &str) {
        self.put(POOL, json!({"spec": {"addresses": [range]}}));
    }

    /// A Node that is ready.
    pub(crate) fn put_node(&mut self, name: &str, addresses: &[&str]) {
        let addresses = Vec::from_iter(addresses.iter().map(|it| json!({"type": "InternalIP", "address": it})));
        let status = json!({"addresses": addresses, "conditions": [{"type": "Ready", "status": "True"}]});
        self.put(NODE.named(name), json!({"metadata": {"labels": {"kubernetes.io/os": "linux"}}, "status": status}));
    }

    /// A Service of the type `LoadBalancer`, whose status has these addresses.
    pub(crate) fn put_service(&mut self, name: &str, addresses: &[&str]) {
        let mut object = json!({"spec": {"type": "LoadBalancer", "ipFamilies": ["IPv4"]}});
        if !addresses.is_empty() {
            let ingress = Vec::from_iter(addresses.iter().map(|address| json!({"ip": address, "ipMode": "VIP"})));
            object["status"] = json!({"loadBalancer": {"ingress": ingress}});
        }
        self.put(service(name), object);
    }

    /// Lets the speaker pods of exactly these nodes serve.
    pub(crate) fn serve(&mut self, nodes: &[&str]) {
        let endpoint = |node| json!({"addresses": [], "nodeName": node, "conditions": {"ready": true}});
        let (labels, endpoints) = (json!({label::SERVICE_NAME: object::SPEAKERS_SERVICE}), nodes.iter().map(endpoint));
        let endpoints = Vec::from_iter(endpoints);
        self.put(SLICE, json!({"metadata": {"labels": labels}, "addressType": "IPv4", "endpoints": endpoints}));
    }

    /// Replaces the status of a node's Speaker.
    pub(crate) fn report(&mut self, node: &str, status: Value) {
        if self.has(SPEAKER.named(node)) {
            self.edit(SPEAKER.named(node), |speaker| speaker["status"] = status);
        } else {
            self.put(SPEAKER.named(node), json!({"status": status}));
        }
    }

    /// Acts as the DaemonSet controller, and as a speaker on each Node that uses the stored configuration. The first
    /// of them announces the addresses of all Services. Of its former status, each keeps only `member`.
    pub(crate) fn play_speakers(&mut self) {
        self.store.edit(&SET.target(), |set| {
            set["status"] = json!({"observedGeneration": set["metadata"]["generation"]});
        });
        let Some(number) = self.has(CONFIG).then(|| self.configuration()["number"].as_u64()).flatten() else { return };
        let addresses = self.store.list("v1", "Service").flat_map(ingress);
        let mut announcing = Vec::from_iter(addresses.map(|address| json!({"address": address})));
        for node in Vec::from_iter(self.store.list("v1", "Node").map(|node| text(&node["metadata"]["name"]))) {
            let member = self.get(SPEAKER.named(&node))["status"]["member"].take();
            let announcing = mem::take(&mut announcing);
            let status = json!({
                "configuration": number, "member": member, "announcingCount": announcing.len(), "announcing": announcing,
            });
            self.report(&node, status);
        }
    }
}

/// What a test looks at.
impl Cluster {
    pub(crate) fn has(&self, name: Name) -> bool {
        self.store.get(&name.target()).is_some()
    }

    /// An object, or null.
    pub(crate) fn get(&self, name: Name) -> Value {
        self.store.get(&name.target()).cloned().unwrap_or_default()
    }

    /// All objects, without their versions and UIDs.
    pub(crate) fn contents(&self) -> BTreeMap<Target, Value> {
        let mut all = BTreeMap::from_iter(self.store.all().map(|(target, object)| (target.clone(), object.clone())));
        for object in all.values_mut() {
            object["metadata"].as_object_mut().unwrap().retain(|key, _| key != "resourceVersion" && key != "uid");
        }
        all
    }

    /// A condition of an object, or null.
    pub(crate) fn condition(&self, name: Name, type_: &str) -> Value {
        let object = self.get(name);
        items(&object["status"]["conditions"]).iter().find(|it| it["type"] == type_).cloned().unwrap_or_default()
    }

    /// The status and the reason of an object's condition, as in `True/Announced`, or `absent`.
    pub(crate) fn state(&self, name: Name, type_: &str) -> String {
        let condition = self.condition(name, type_);
        if condition.is_null() {
            return "absent".to_owned();
        }
        format!("{}/{}", text(&condition["status"]), text(&condition["reason"]))
    }

    /// The same for the stack.
    pub(crate) fn is(&self, type_: &str) -> String {
        self.state(STACK, type_)
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.is("Ready") == "True/ReconciliationSucceeded"
    }

    /// The stored configuration.
    #[track_caller]
    pub(crate) fn configuration(&self) -> Value {
        serde_json::from_str(&text(&self.get(CONFIG)["data"]["configuration.json"])).unwrap()
    }

    /// The number of the leader's active configuration, or 0.
    pub(crate) fn number(&self) -> u64 {
        self.operator().configuration().map_or(0, |configuration| configuration.number)
    }

    /// The addresses in the status of a Service.
    pub(crate) fn addresses(&self, name: &str) -> Vec<String> {
        ingress(self.store.get(&service(name).target()).unwrap()).collect()
    }

    /// The number of events with this reason.
    pub(crate) fn event_count(&self, reason: &str) -> usize {
        self.events.iter().filter(|event| event.reason == reason).count()
    }

    /// Clears the log, and returns the writes in it that have succeeded.
    pub(crate) fn take_writes(&mut self) -> Vec<String> {
        self.requests.drain(..).filter(Sent::has_written).map(|sent| sent.name).collect()
    }

    /// The same, but only those of the stack controller.
    pub(crate) fn take_stack_writes(&mut self) -> Vec<String> {
        self.requests.retain(|sent| sent.caller == Some(Caller::Stack));
        self.take_writes()
    }

    /// Frees the logs and the deleted objects, so that the heap shows only what the operator keeps.
    pub(crate) fn forget_history(&mut self) {
        self.work();
        self.store.compact();
        (self.requests, self.events, self.measurements, self.stages) = Default::default();
    }
}

impl Sent {
    pub(crate) const fn has_written(&self) -> bool {
        self.is_write && self.code == 200
    }
}

/// The writes that are neither dry runs nor statuses.
pub(crate) fn changes(writes: &[String]) -> Vec<&str> {
    let is_change = |write: &&str| !write.starts_with("dry-run") && !write.starts_with("status");
    writes.iter().map(String::as_str).filter(is_change).collect()
}

fn describe(pending: &Pending, at: Instant) -> Sent {
    let (caller, request) = match pending {
        Pending::Request(caller, request) => (Some(*caller), request),
        Pending::Status(write) => {
            let name = format!("status Service/{}", write.key.name());
            let body = write.change.patch(&write.key, &write.version);
            return Sent { caller: None, name, body, is_write: true, is_metadata_only: false, code: 0, at };
        }
    };
    let (verb, body) = match &request.verb {
        Verb::Get => ("get", &Value::Null),
        Verb::List(_) => ("list", &Value::Null),
        Verb::Review(body) => ("review", body),
        Verb::DryRun(body) => ("dry-run", body),
        Verb::Apply(body) => ("apply", body),
        Verb::ApplyStatus(body) | Verb::MergeStatus(body) => ("status", body),
        Verb::Create(body) | Verb::CreateWithKey(body) => ("create", body),
        Verb::Merge(_, body) => ("merge", body),
        Verb::Delete { .. } => ("delete", &Value::Null),
    };
    let name = format!("{verb} {}/{}", request.target.kind, request.target.name);
    Sent {
        caller,
        name,
        body: body.clone(),
        is_write: request.is_write(),
        is_metadata_only: request.is_metadata_only,
        code: 0,
        at,
    }
}

fn code_of(response: &Input) -> u16 {
    if let Input::Response(_, Err(failure)) = response {
        failure.status.as_ref().unwrap().code
    } else if let Input::StatusWritten(_, WriteResult::Conflict(_)) = response {
        409
    } else if let Input::StatusWritten(_, WriteResult::Gone) = response {
        404
    } else {
        200
    }
}

fn lost(response: Input) -> Input {
    if let Input::StatusWritten(key, _) = response {
        return Input::StatusWritten(key, WriteResult::Failed);
    }
    let Input::Response(caller, _) = response else { unreachable!("a request ends in a response") };
    Input::Response(caller, Err(Failure { action: "a request".into(), cause: "no response".into(), status: None }))
}
