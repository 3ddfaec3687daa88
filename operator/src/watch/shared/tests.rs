use super::*;
use crate::leader::Fence;
use crate::stub;
use futures::FutureExt as _;
use operator_core::address::input::view::NodeView;
use std::sync::Mutex;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// A shared watch whose events the test supplies.
struct Scripted {
    watch: SharedWatch,
    events: mpsc::UnboundedSender<Event<Slim>>,
}

impl Scripted {
    fn start() -> Self {
        let (events, mut receiver) = mpsc::unbounded_channel();
        let source = stream::poll_fn(move |task| receiver.poll_recv(task)).boxed();
        let (watch, reflect) = SharedWatch::new(ApiResource::erase::<Node>(&()), source);
        tokio::spawn(reflect);
        Self { watch, events }
    }

    async fn send<const N: usize>(&self, events: [Event<Slim>; N]) {
        events.into_iter().for_each(|event| self.events.send(event).unwrap());
        sleep(Duration::from_millis(1)).await;
    }
}

fn node(name: &str, uid: &str) -> Slim {
    serde_json::from_value(json!({"metadata": {"name": name, "uid": uid}})).unwrap()
}

/// Describes the events that are ready now.
fn drain(events: &mut BoxStream<'static, Event<Slim>>) -> Vec<String> {
    let describe = |event: Event<Slim>| format!("{:?}", map_event(event, |node| node.uid().unwrap())).replace('"', "");
    std::iter::from_fn(|| events.next().now_or_never().flatten()).map(describe).collect()
}

#[tokio::test(start_paused = true)]
async fn subscriber_sees_no_object_before_the_list_is_complete() {
    let source = Scripted::start();
    let mut events = source.watch.subscribe().boxed();
    source.send([Event::Init, Event::InitApply(node("a", "a1"))]).await;
    assert_eq!(drain(&mut events), ["Init"]);
    source.send([Event::InitDone]).await;
    assert_eq!(drain(&mut events), ["Init", "InitApply(a1)", "InitDone"]);
    assert_eq!(drain(&mut source.watch.subscribe().boxed()), ["Init", "InitApply(a1)", "InitDone"], "late subscriber");

    source.send([Event::Init]).await;
    assert_eq!(drain(&mut events), ["Init"], "a relist that fails deletes nothing");
    source.send([Event::Init, Event::InitApply(node("b", "b1")), Event::InitDone]).await;
    assert_eq!(drain(&mut events), ["Init", "InitApply(b1)", "InitDone"]);
}

#[tokio::test(start_paused = true)]
async fn slow_subscriber_gets_only_the_net_changes() {
    let source = Scripted::start();
    let mut events = source.watch.subscribe().boxed();
    source.send([Event::Init, Event::InitDone]).await;
    assert_eq!(drain(&mut events), ["Init", "InitDone"]);
    source.send([("a", "a1"), ("b", "b1"), ("c", "c1")].map(|(name, uid)| Event::Apply(node(name, uid)))).await;
    assert_eq!(drain(&mut events), ["Apply(a1)", "Apply(b1)", "Apply(c1)"]);
    source.send([Event::Delete(node("a", "a1")), Event::Delete(node("b", "b1")), Event::Apply(node("b", "b2"))]).await;
    assert_eq!(drain(&mut events), ["Delete(a1)", "Delete(b1)", "Apply(b2)"]);
    source.send([Event::Init, Event::InitApply(node("b", "b2")), Event::InitDone]).await;
    assert_eq!(drain(&mut events), ["Delete(c1)", "Apply(b2)"], "it missed the relist");
}

#[tokio::test(start_paused = true)]
async fn subscribers_share_one_list_and_an_unreadable_node_is_empty() {
    let node = |name, addresses: Value| json!({"metadata": {"name": name}, "status": {"addresses": addresses, "images": [{"sizeBytes": 1}]}});
    let items = [node("bad", json!(7)), node("good", json!([{"type": "InternalIP", "address": "192.0.2.1"}]))];
    let list = json!({"metadata": {"resourceVersion": "1"}, "items": items});
    let requests = Arc::new(Mutex::new(0));
    let counter = requests.clone();
    let client = stub::client(move |_, path, _| {
        let mut count = counter.lock().unwrap();
        *count += usize::from(path == "/api/v1/nodes");
        (path == "/api/v1/nodes" && *count == 1).then(|| (200, list.clone()))
    });
    let (shared, task) = SharedWatches::new(&stub::context(client, Fence::new()));
    tokio::spawn(task);
    for _ in 0..3 {
        let listed = shared.nodes.subscribe_as::<NodeView>().filter_map(|event| {
            let Event::InitApply(node) = event else { return future::ready(None) };
            future::ready(Some((node.name_any(), node.addresses().len())))
        });
        let listed = timeout(Duration::from_secs(1), listed.take(2).collect::<Vec<_>>()).await.unwrap();
        assert_eq!(listed, [("bad".to_owned(), 0), ("good".to_owned(), 1)]);
    }
    sleep(Duration::from_secs(1)).await;
    assert_eq!(*requests.lock().unwrap(), 2, "one list and one watch");
    assert!(shared.nodes.store.state().iter().all(|node| json!(**node)["status"]["images"].is_null()));
}
