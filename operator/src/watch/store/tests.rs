use super::*;
use crate::stub;
use futures::FutureExt as _;
use operator_core::cluster::{Changes, changes};
use std::sync::Mutex;
use std::time::Duration;
use tokio::time::sleep;

/// A store whose events the test supplies.
#[derive(Default)]
struct Scripted {
    store: Store<Node>,
    list: ByName<Node>,
}

impl Scripted {
    fn send<const N: usize>(&mut self, events: [Event<Slim>; N]) {
        events.into_iter().for_each(|event| self.store.apply(event, &mut self.list, Node::read));
    }
}

fn node(name: &str, uid: &str) -> Slim {
    serde_json::from_value(json!({"metadata": {"name": name, "uid": uid}})).unwrap()
}

/// The differences between successive snapshots, as the operator finds them.
fn changes_of(store: &Store<Node>) -> BoxStream<'static, Changes<Node>> {
    let mut seen = ByName::new();
    store.snapshots().map(move |current| changes(&std::mem::replace(&mut seen, current), &seen)).boxed()
}

/// Describes the changes that are ready now: the UID of each changed Node, and `-name` for a deleted one.
fn next(changes: &mut BoxStream<'static, Changes<Node>>) -> Option<String> {
    let describe = |(name, node): (String, Option<Arc<Node>>)| node.map_or(format!("-{name}"), |node| node.uid.clone());
    Some(changes.next().now_or_never()??.into_iter().map(describe).collect::<Vec<_>>().join(" "))
}

#[test]
fn subscriber_sees_no_object_before_the_list_is_complete() {
    let mut source = Scripted::default();
    let mut changes = changes_of(&source.store);
    source.send([Event::Init, Event::InitApply(node("a", "a1"))]);
    assert_eq!(next(&mut changes), None);
    source.send([Event::InitDone]);
    assert_eq!(next(&mut changes).unwrap(), "a1");
    assert_eq!(next(&mut changes_of(&source.store)).unwrap(), "a1", "late subscriber");

    source.send([Event::Init, Event::InitApply(node("c", "c1"))]);
    assert_eq!(next(&mut changes), None, "a relist that fails deletes nothing");
    source.send([Event::Init, Event::InitApply(node("b", "b1")), Event::InitDone]);
    assert_eq!(next(&mut changes).unwrap(), "-a b1");

    source.store.relist();
    source.send([Event::Apply(node("b", "b2"))]);
    assert_eq!(next(&mut changes_of(&source.store)), None, "a new leader waits for its own list");
}

#[test]
fn slow_subscriber_gets_only_the_net_changes() {
    let mut source = Scripted::default();
    let mut changes = changes_of(&source.store);
    source.send([Event::Init, Event::InitDone]);
    assert_eq!(next(&mut changes).unwrap(), "");
    source.send([("a", "a1"), ("b", "b1"), ("c", "c1")].map(|(name, uid)| Event::Apply(node(name, uid))));
    assert_eq!(next(&mut changes).unwrap(), "a1 b1 c1");
    source.send([Event::Delete(node("a", "a1")), Event::Delete(node("b", "b1")), Event::Apply(node("b", "b2"))]);
    assert_eq!(next(&mut changes).unwrap(), "-a b2");
}

#[test]
fn node_heartbeat_wakes_no_subscriber() {
    let mut source = Scripted::default();
    let mut changes = changes_of(&source.store);
    source.send([Event::Init, Event::InitDone]);
    for (beat, ready, wakes) in [("1", "True", true), ("2", "True", false), ("3", "False", true)] {
        let conditions = [json!({"type": "Ready", "status": ready, "lastHeartbeatTime": beat})];
        let node = json!({"metadata": {"name": "n", "resourceVersion": beat}, "status": {"conditions": conditions}});
        source.send([Event::Apply(serde_json::from_value(node).unwrap())]);
        assert_eq!(next(&mut changes).is_some(), wakes, "heartbeat {beat}");
    }
}

/// Stores whose API server has these objects at one path, and the number of requests for that path.
fn serving(path: &'static str, items: [Value; 2]) -> (Stores, Arc<Mutex<usize>>) {
    let list = json!({"metadata": {"resourceVersion": "1"}, "items": items});
    let (stores, requests) = (Stores::default(), Arc::new(Mutex::new(0)));
    let counter = requests.clone();
    let client = stub::client(move |_, asked, _| {
        let mut count = counter.lock().unwrap();
        *count += usize::from(asked.ends_with(path));
        // Lists alternate with watches, which stay open.
        (asked.ends_with(path) && *count % 2 == 1).then(|| (200, list.clone()))
    });
    tokio::spawn(stores.clone().run(client, "lb".to_owned()));
    (stores, requests)
}

#[tokio::test(start_paused = true)]
async fn subscribers_share_one_list_and_an_unreadable_node_is_empty() {
    let node = |name, addresses: Value| json!({"metadata": {"name": name}, "status": {"addresses": addresses}});
    let items = [node("bad", json!(7)), node("good", json!([{"type": "InternalIP", "address": "192.0.2.1"}]))];
    let (stores, requests) = serving("/nodes", items);
    for lists in [1, 2] {
        for _ in 0..3 {
            let nodes = stores.nodes.snapshots().next().await.unwrap();
            assert_eq!(["bad", "good"].map(|name| nodes[name].addresses().count()), [0, 1]);
        }
        sleep(Duration::from_secs(1)).await;
        assert_eq!(*requests.lock().unwrap(), lists * 2, "one watch follows each list");
        stores.relist();
    }
}

#[tokio::test(start_paused = true)]
async fn unreadable_speaker_is_listed_as_empty_beside_the_others() {
    let speaker =
        |name, health| json!({"metadata": {"name": name}, "status": {"member": {"rule": 1, "kubeProxy": health}}});
    let (stores, _) = serving("/speakers", [speaker("newer", "ValueOfANewerRelease"), speaker("usual", "Healthy")]);
    let speakers = stores.speakers.snapshots().next().await.unwrap();
    assert_eq!(["newer", "usual"].map(|name| speakers[name].member.is_some()), [false, true]);
}

#[tokio::test(start_paused = true)]
async fn new_leader_lists_the_configuration_again() {
    let config_map = |name| json!({"metadata": {"name": name}, "data": {"key": name}});
    let (stores, requests) = serving("/configmaps", [object::CONFIGURATION, "other"].map(config_map));
    for lists in [1, 2] {
        let all = stores.config_maps.snapshots().next().await.unwrap();
        assert_eq!(all[object::CONFIGURATION]["data"]["key"], object::CONFIGURATION);
        sleep(Duration::from_secs(1)).await;
        assert_eq!(*requests.lock().unwrap(), lists * 2);
        stores.relist();
    }
}
