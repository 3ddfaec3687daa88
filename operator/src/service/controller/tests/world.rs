//! A stub API server for Services, and a controller that uses it.

use super::*;

#[derive(Default)]
pub(super) struct Server {
    pub(super) services: BTreeMap<String, Value>,
    version: u64,
    pub(super) patches: Vec<(String, Value)>,
    /// The number of requests that will get no response.
    pub(super) hang: usize,
    /// The number of status writes that will take effect but get no response.
    pub(super) lose: usize,
    pub(super) refused: usize,
    /// Writes to this Service fail with HTTP 403.
    pub(super) forbidden: Option<String>,
    /// The number of requests for a Service that does not exist.
    pub(super) missed: usize,
    /// The number of status writes that will fail with HTTP 429.
    pub(super) busy: usize,
    /// The times of all attempted status writes.
    pub(super) tried: Vec<Instant>,
    /// The Service and the reason of each event written.
    pub(super) events: Vec<(String, String)>,
    /// The message of each event written.
    pub(super) notes: Vec<String>,
}

pub(super) struct World {
    pub(super) controller: Controller,
    pub(super) links: Arc<Links>,
    pub(super) metrics: Arc<Metrics>,
    server: Arc<Mutex<Server>>,
}

impl World {
    pub(super) fn start(fence: Fence) -> Self {
        Self::on(Arc::default(), fence)
    }

    /// Another operator with the same API server.
    pub(super) fn restart(self) -> Self {
        self.server().patches.clear();
        Self::on(self.server, Fence::held_for_tests())
    }

    fn on(server: Arc<Mutex<Server>>, fence: Fence) -> Self {
        let answering = Arc::clone(&server);
        let client = stub::throttled_client(&fence, move |method, path, body| {
            answering.lock().unwrap().answer(method, path, body)
        });
        let context = stub::context(client, fence);
        let links = Arc::new(Links::default());
        let mut world =
            Self { controller: Controller::new(&context, Arc::clone(&links)), metrics: context.metrics, links, server };
        world.configure();
        world.controller.load_ledger(Ledger::default());
        world
    }

    /// Activates a pool of eight addresses.
    pub(super) fn configure(&mut self) {
        self.configure_pool("192.0.2.0/29");
    }

    pub(super) fn configure_pool(&mut self, range: &str) {
        let pool = AcceptedPool {
            name: "a".into(),
            spec: IPAddressPoolSpec { addresses: vec![range.into()], ..IPAddressPoolSpec::default() },
            ..AcceptedPool::default()
        };
        let content = Content { pools: vec![pool], ..Content::default() };
        self.controller.configure(&Configuration { number: 1, digest: String::new(), content });
    }

    /// The number of refusals with this reason.
    pub(super) fn refusals(&self, reason: &str) -> u64 {
        self.metrics.services.refusals_of(reason)
    }

    /// The reasons of a Service's events.
    pub(super) fn events(&self, name: &str) -> Vec<String> {
        let server = self.server();
        let of_it = server.events.iter().filter(|(service, _)| service == name);
        of_it.map(|(_, reason)| reason.clone()).collect()
    }

    pub(super) fn server(&self) -> std::sync::MutexGuard<'_, Server> {
        self.server.lock().unwrap()
    }

    pub(super) fn create(&self, name: &str, address: &str) {
        let mut server = self.server();
        server.version += 1;
        let mut service = json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"namespace": "web", "name": name, "uid": format!("uid-{name}"), "resourceVersion": server.version.to_string()},
            "spec": {"type": "LoadBalancer", "ipFamilies": ["IPv4"]},
        });
        if !address.is_empty() {
            service["status"] = json!({"loadBalancer": {"ingress": [{"ip": address, "ipMode": "VIP"}]}});
        }
        server.services.insert(name.to_owned(), service);
    }

    pub(super) fn view(&self, name: &str) -> ServiceView {
        serde_json::from_value(self.server().services[name].clone()).unwrap()
    }

    pub(super) fn see_service(&mut self, name: &str) {
        let view = self.view(name);
        self.controller.handle_event(WatchEvent::Service(Box::new(Event::Apply(view))));
    }

    pub(super) fn see_node(&mut self, name: &str, address: &str) {
        let addresses = json!([{"type": "InternalIP", "address": address}]);
        let node = json!({"metadata": {"name": name}, "status": {"addresses": addresses}});
        self.controller.handle_event(WatchEvent::Nodes(vec![(name.to_owned(), Some(Arc::new(Node::read(&node))))]));
    }

    /// Completes every list.
    pub(super) fn sync(&mut self) {
        let names: Vec<String> = self.server().services.keys().cloned().collect();
        self.controller.handle_event(WatchEvent::Service(Box::new(Event::Init)));
        for name in names {
            let view = self.view(&name);
            self.controller.handle_event(WatchEvent::Service(Box::new(Event::InitApply(view))));
        }
        self.controller.handle_event(WatchEvent::Service(Box::new(Event::InitDone)));
        self.controller.handle_event(WatchEvent::Namespace(Box::new(Event::Init)));
        self.controller.handle_event(WatchEvent::Namespace(Box::new(Event::InitDone)));
        self.controller.handle_event(WatchEvent::Nodes(Vec::new()));
        self.controller.handle_event(WatchEvent::Speakers(Vec::new()));
        self.controller.handle_event(WatchEvent::Serving(BTreeSet::new()));
    }

    pub(super) fn speak(&mut self, node: &str, addresses: &[&str]) {
        self.speak_cut(node, addresses, &[]);
    }

    /// A speaker lists these addresses one by one, and reports the `rest` in address groups.
    pub(super) fn speak_cut(&mut self, node: &str, addresses: &[&str], rest: &[&str]) {
        let count = addresses.len() + rest.len();
        let groups: Vec<Value> = rest.iter().map(|rest| json!({"protocol": "layer2", "addresses": rest})).collect();
        let announcing: Vec<Value> = addresses.iter().map(|address| json!({"address": address})).collect();
        self.report(node, json!({"announcingCount": count, "announcing": announcing, "addressGroups": groups}));
        self.controller.handle_event(WatchEvent::Serving([node.to_owned()].into()));
    }

    pub(super) fn report(&mut self, node: &str, status: Value) {
        let status = Arc::new(serde_json::from_value(status).unwrap());
        self.controller.handle_event(WatchEvent::Speakers(vec![(node.to_owned(), Some(status))]));
    }

    /// Runs the controller for a second, and then until no write is in flight.
    pub(super) async fn run(&mut self) {
        let until = Instant::now() + Duration::from_secs(1);
        loop {
            self.controller.reconcile();
            let wake_at = self.controller.wake_at();
            let idle = self.controller.writer.pending() == 0;
            tokio::select! {
                biased;
                Some((key, outcome)) = self.controller.writer.next() => {
                    self.controller.handle_write(key.clone(), outcome);
                    self.follow(&key);
                }
                () = sleep(wake_at.saturating_duration_since(Instant::now())) => self.controller.handle_timeout(),
                () = sleep(until.saturating_duration_since(Instant::now())), if idle => return,
            }
        }
    }

    /// Delivers the watch event for a write.
    fn follow(&mut self, key: &ServiceKey) {
        if self.server().services.contains_key(key.name()) {
            self.see_service(key.name());
        }
    }

    pub(super) fn addresses(&self, name: &str) -> Vec<String> {
        let server = self.server();
        let ingress =
            server.services[name]["status"]["loadBalancer"]["ingress"].as_array().cloned().unwrap_or_default();
        ingress.iter().map(|entry| entry["ip"].as_str().unwrap().to_owned()).collect()
    }

    pub(super) fn writes(&self) -> Vec<String> {
        self.server().patches.iter().map(|(name, _)| name.clone()).collect()
    }
}

impl Server {
    pub(super) fn forget_history(&mut self) {
        self.patches = Vec::new();
        self.tried = Vec::new();
        self.events = Vec::new();
        self.notes = Vec::new();
    }

    pub(super) fn edit(&mut self, name: &str, edit: impl FnOnce(&mut Value)) {
        self.version += 1;
        let version = self.version.to_string();
        let service = self.services.get_mut(name).unwrap();
        edit(service);
        service["metadata"]["resourceVersion"] = version.into();
    }

    /// `None` never responds.
    fn answer(&mut self, method: &str, path: &str, body: &Value) -> Option<(u16, Value)> {
        if path.contains("/events") {
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            self.events.push((text(&body["regarding"]["name"]), text(&body["reason"])));
            self.notes.push(text(&body["note"]));
            return Some((200, body.clone()));
        }
        if path.contains("/configmaps") || path.contains("/customresourcedefinitions") {
            return Some((200, json!({"metadata": {"name": "ledger-or-its-owner", "uid": "1"}})));
        }
        if self.hang > 0 {
            self.hang -= 1;
            return None;
        }
        let name = path.trim_start_matches("/api/v1/namespaces/web/services/").trim_end_matches("/status").to_owned();
        let status = |code: u16| {
            Some((code, json!({"kind": "Status", "status": "Failure", "code": code, "reason": "", "message": ""})))
        };
        let Some(present) = self.services.get(&name) else {
            self.missed += 1;
            return status(404);
        };
        if method == "GET" {
            return Some((200, present.clone()));
        }
        self.tried.push(Instant::now());
        if self.busy > 0 {
            self.busy -= 1;
            return status(429);
        }
        if self.forbidden.as_ref() == Some(&name) {
            return status(403);
        }
        if present["metadata"]["resourceVersion"] != body["metadata"]["resourceVersion"] {
            self.refused += 1;
            return status(409);
        }
        self.edit(&name, |service| merge(service, &body["status"]));
        self.patches.push((name.clone(), body.clone()));
        if self.lose > 0 {
            self.lose -= 1;
            return None;
        }
        Some((200, self.services[&name].clone()))
    }
}

/// The part of a strategic merge that our patches need.
fn merge(service: &mut Value, patch: &Value) {
    if let Some(balancer) = patch.get("loadBalancer") {
        // A null removes the key.
        let cleared = balancer["ingress"].is_null();
        service["status"]["loadBalancer"] = if cleared { json!({}) } else { balancer.clone() };
        service["metadata"]["managedFields"] = json!([{
            "manager": "lbstack-operator-status", "operation": "Update", "subresource": "status",
            "fieldsV1": {"f:status": {"f:loadBalancer": {"f:ingress": {}}}},
        }]);
    }
    let mut conditions = service["status"]["conditions"].as_array().cloned().unwrap_or_default();
    for condition in patch["conditions"].as_array().into_iter().flatten() {
        conditions.retain(|present| present["type"] != condition["type"]);
        if condition.get("$patch").is_none() {
            conditions.push(condition.clone());
        }
    }
    service["status"]["conditions"] = Value::Array(conditions);
}
