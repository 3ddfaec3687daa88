//! A scripted cluster, and a stack controller that runs against it.

use super::*;

/// A running stack controller that can be killed like a process.
pub(super) struct Operator {
    pub(super) task: JoinHandle<anyhow::Result<((), ())>>,
    pub(super) links: Arc<Links>,
}

impl Operator {
    pub(super) async fn start(api: &Api) -> Self {
        Self::fenced_by(api, leading(api).await)
    }

    /// Starts an operator that has no pod and was given `--load-balancer-class`.
    pub(super) async fn without_pod(api: &Api, class: &str) -> Self {
        Self::of(api, leading(api).await, None, class)
    }

    pub(super) fn fenced_by(api: &Api, fence: Fence) -> Self {
        Self::of(api, fence, Some("op-0"), "")
    }

    fn of(api: &Api, fence: Fence, pod_name: Option<&str>, class: &str) -> Self {
        let context = Context {
            pod_name: pod_name.map(str::to_owned),
            load_balancer_class: class.to_owned(),
            ..crate::stub::context(api.client(), fence)
        };
        let links = Arc::new(Links::default());
        links.holdings.send_replace(Some(Arc::new(Holdings::default())));
        let stores = Stores::default();
        let watches = stores.clone().run(context.client.clone(), context.namespace.clone());
        let tasks = futures::future::try_join(async { match watches.await {} }, run(context, links.clone(), stores));
        Self { task: tokio::spawn(tasks), links }
    }

    /// Stops it as SIGKILL would.
    pub(super) fn kill(self) {
        self.task.abort();
    }

    /// The class that is published to the Service controller.
    pub(super) fn class(&self) -> Option<String> {
        self.links.configuration.borrow().as_ref().map(|c| c.content.load_balancer_class.clone())
    }

    pub(super) fn number(&self) -> u64 {
        self.links.configuration.borrow().as_ref().map_or(0, |c| c.number)
    }
}

async fn leading(api: &Api) -> Fence {
    let fence = Fence::new();
    let mut leader = Leader::new(api.client(), "lb", "me".to_owned(), fence.clone());
    let stop = CancellationToken::new();
    leader.acquire(&stop).await.unwrap();
    tokio::spawn(async move { leader.keep(&stop).await });
    fence
}

pub(super) fn cluster() -> Api {
    let api = Api::default();
    api.put(CRD, json!({"metadata": {}}));
    api.put(
        "/api/v1/namespaces/lb/pods/op-0",
        json!({"spec": {"containers": [{"name": "operator", "image": "lbstack:1"}]}}),
    );
    let ready = json!({"conditions": [{"type": "Ready", "status": "True"}]});
    api.put("/api/v1/nodes/node", json!({"metadata": {"labels": {"kubernetes.io/os": "linux"}}, "status": ready}));
    let labels = json!({label::SERVICE_NAME: "lbstack-speakers"});
    let endpoints = json!([{"nodeName": "node", "conditions": {"ready": true}}]);
    api.put(SLICE, json!({"metadata": {"labels": labels}, "endpoints": endpoints}));
    api
}

pub(super) fn with_stack() -> Api {
    let api = cluster();
    api.put(STACK, stack(json!({"pools": [{"name": "a", "addresses": ["192.0.2.0/28"]}]})));
    api
}

pub(super) fn stack(spec: Value) -> Value {
    json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": "LoadBalancerStack", "metadata": {"generation": 1}, "spec": spec,
        "status": {"observedGeneration": -1}})
}

pub(super) fn set_spec(api: &Api, spec: Value) {
    api.edit(STACK, |stack| stack["spec"] = spec);
}

/// Acts as the DaemonSet controller and as a speaker that uses the active configuration.
pub(super) fn play_speaker(api: &Api) {
    if let Some(set) = api.get(SET) {
        api.edit(SET, |s| s["status"] = json!({"observedGeneration": set["metadata"]["generation"]}));
    }
    if let Some(number) = api.get(CONFIG).and_then(|c| configuration(&c)["number"].as_u64()) {
        let member = api.get(SPEAKER).map(|speaker| speaker["status"]["member"].clone());
        api.put(SPEAKER, json!({"status": {"configuration": number, "member": member}}));
    }
}

pub(super) fn configuration(config_map: &Value) -> Value {
    serde_json::from_str(config_map["data"]["configuration.json"].as_str().unwrap()).unwrap()
}

/// Lets the controller finish its work while the speaker follows.
pub(super) async fn settle(api: &Api) {
    for _ in 0..4 {
        sleep(Duration::from_millis(1_500)).await;
        play_speaker(api);
    }
    sleep(Duration::from_millis(1_500)).await;
}

pub(super) fn condition(api: &Api, type_: &str) -> Option<(String, String)> {
    let stack = api.get(STACK).unwrap();
    let conditions = stack["status"]["conditions"].as_array().cloned().unwrap_or_default();
    let found = conditions.into_iter().find(|c| c["type"] == type_)?;
    Some((found["status"].as_str().unwrap().to_owned(), found["reason"].as_str().unwrap().to_owned()))
}

pub(super) fn is(api: &Api, type_: &str) -> String {
    condition(api, type_).map_or("absent".to_owned(), |(status, reason)| format!("{status}/{reason}"))
}

pub(super) fn is_ready(api: &Api) -> bool {
    is(api, "Ready") == "True/ReconciliationSucceeded"
}

/// The writes that are neither dry runs nor statuses.
pub(super) fn changes(writes: &[String]) -> Vec<&str> {
    writes.iter().map(String::as_str).filter(|w| !w.ends_with("(try)") && !w.ends_with("/status")).collect()
}
