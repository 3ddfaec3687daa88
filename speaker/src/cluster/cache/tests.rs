use serde_json::json;

use super::*;
use crate::testing::{
    PREVIOUS_RELEASE, document_with, endpoint, fixture, fixtures, link, published, record_of, service, snapshot,
};

#[test]
fn a_snapshot_comes_back_as_it_was_written() {
    let directory = Directory::new("roundtrip");
    let before = full();
    write(&directory.0, &"a".into(), &before).unwrap();
    let after = read(&directory.0, &"a".into(), SystemTime::now()).unwrap();
    assert!(after.restored);
    assert_eq!(after.configuration.unwrap().document, before.configuration.unwrap().document);
    assert_eq!(after.nodes, before.nodes);
    assert_eq!(after.endpoints, before.endpoints);
    let records = |snapshot: &BTreeMap<NodeName, Arc<PublishedSpeaker>>| {
        snapshot.values().map(|speaker| (speaker.record.clone(), speaker.written.clone())).collect::<Vec<_>>()
    };
    assert_eq!(records(&after.speakers), records(&before.speakers));
    assert_eq!(after.services.iter().count(), before.services.iter().count());
    for (after, before) in after.services.iter().zip(before.services.iter()) {
        assert_eq!((&after.name, &after.addresses), (&before.name, &before.addresses));
        assert_eq!((after.traffic_policy, &after.endpoints), (before.traffic_policy, &before.endpoints));
        assert_eq!(after.in_use, before.in_use);
        assert_eq!((&after.tentative, after.accepted_selection), (&before.tentative, before.accepted_selection));
        assert_eq!(after.labels.get("tier"), before.labels.get("tier"));
    }
}

#[test]
fn state_file_of_the_previous_release_is_read_whole() {
    let stored = fixture(PREVIOUS_RELEASE, FILE);
    let written = SystemTime::UNIX_EPOCH + Duration::from_secs(stored["writtenAt"].as_u64().unwrap());
    let snapshot = read(&fixtures(PREVIOUS_RELEASE), &"a".into(), written).unwrap();
    assert_eq!(snapshot.services.iter().count(), 4);
    assert!(snapshot.configuration.is_some() && snapshot.speakers.values().all(|speaker| speaker.record.is_some()));

    let copy = Directory::new(PREVIOUS_RELEASE);
    write(&copy.0, &"a".into(), &snapshot).unwrap();
    let rewritten: serde_json::Value = serde_json::from_slice(&fs::read(copy.0.join(FILE)).unwrap()).unwrap();
    for part in ["configuration", "services", "nodes", "speakers", "endpoints"] {
        assert_eq!(rewritten[part], stored[part], "{part}");
    }
}

#[test]
fn cache_older_than_a_day_is_not_used() {
    let directory = Directory::new("old");
    write(&directory.0, &"a".into(), &full()).unwrap();
    let later = |time| read(&directory.0, &"a".into(), SystemTime::now() + time);
    assert!(later(MAX_AGE - Duration::from_secs(60)).is_some());
    assert!(later(MAX_AGE + Duration::from_secs(60)).is_none());
}

#[test]
fn cache_from_the_future_is_not_used() {
    let directory = Directory::new("future");
    write(&directory.0, &"a".into(), &full()).unwrap();
    assert!(read(&directory.0, &"a".into(), SystemTime::now() - Duration::from_secs(3600)).is_none());
}

#[test]
fn cache_of_another_node_is_not_used() {
    let directory = Directory::new("node");
    write(&directory.0, &"a".into(), &full()).unwrap();
    assert!(read(&directory.0, &"b".into(), SystemTime::now()).is_none());
}

#[test]
fn unreadable_cache_is_ignored() {
    let directory = Directory::new("garbage");
    assert!(read(&directory.0, &"a".into(), SystemTime::now()).is_none());
    fs::write(directory.0.join(FILE), "{\"form\":1,\"services\":[").unwrap();
    assert!(read(&directory.0, &"a".into(), SystemTime::now()).is_none());
}

#[test]
fn a_directory_that_is_missing_is_named_with_its_flag() {
    let error = write(Path::new("/nonexistent"), &"a".into(), &full()).unwrap_err();
    assert_eq!(error.to_string(), "cannot write /nonexistent/view.json (set by --state-dir)");
}

#[tokio::test(start_paused = true)]
async fn changes_are_written_one_after_the_other_and_the_last_one_is_not_lost() {
    let directory = Directory::new("keep");
    let (snapshots, seen) = watch::channel(None);
    tokio::spawn(run(directory.0.clone(), "a".into(), seen));
    let services = || read(&directory.0, &"a".into(), SystemTime::now()).map(|view| view.services.iter().count());
    snapshots.send_replace(Some(Arc::new(snapshot(&["a"]))));
    time::sleep(SHORTEST_PAUSE / 4).await;
    assert_eq!(services(), Some(0));
    snapshots.send_replace(Some(Arc::new(full())));
    time::sleep(SHORTEST_PAUSE / 4).await;
    assert_eq!(services(), Some(0), "not yet");
    time::sleep(THROTTLE.longest).await;
    assert_eq!(services(), Some(full().services.iter().count()));
}

#[tokio::test(start_paused = true)]
async fn restored_snapshot_is_not_written_again() {
    let directory = Directory::new("restored");
    let (snapshots, seen) = watch::channel(None);
    tokio::spawn(run(directory.0.clone(), "a".into(), seen));
    snapshots.send_replace(Some(Arc::new(Snapshot { restored: true, ..full() })));
    time::sleep(THROTTLE.longest).await;
    assert!(read(&directory.0, &"a".into(), SystemTime::now()).is_none());
}

#[test]
fn services_of_the_stacks_class_come_back_and_those_of_another_class_do_not() {
    let mut document: serde_json::Value = serde_json::from_str(&crate::testing::document(1)).unwrap();
    document["loadBalancerClass"] = "example.com/lan".into();
    let before =
        Snapshot { configuration: Some(Arc::new(observe::configuration(&document.to_string()).unwrap())), ..full() };
    let mut file = json!(saved(&"a".into(), &before));
    file["services"][0]["class"] = "example.com/other".into();
    let after = restored(serde_json::from_value(file).unwrap());
    assert_eq!(Vec::from_iter(after.services.iter().map(|it| it.name.name())), ["y", "z", "zz"]);
}

#[test]
fn moved_pods_need_a_write_only_if_they_change_who_may_announce() {
    let before = full();
    for (name, nodes, needs_write) in [("x", &["b"][..], false), ("x", &[], true), ("y", &["b"], true)] {
        let (mut after, name) = (before.clone(), ServiceName::new("default", name));
        let endpoints = nodes.iter().copied().map(NodeName::from).collect();
        after.services.set(&name, Some(Arc::new(Service { endpoints, ..before.services.get(&name).unwrap().clone() })));
        assert_eq!(!Content::of(&before).is_of(&after), needs_write, "{name} on {nodes:?}");
    }
}

fn full() -> Snapshot {
    let document = document_with(3, &json!({"serviceSelectors": [{"matchLabels": {"tier": "front"}}]}));
    let node = NodeFacts {
        node: Node {
            labels: [("rack", "7")].into_iter().collect(),
            network_unavailable: true,
            kubelet_port: Some(11_250),
            ..Node::default()
        },
        labels: BTreeMap::from([("rack".to_owned(), "7".to_owned())]),
        drain_signals: DrainSignals { drain: true, cordoned: true, taints: vec!["example.com/leaves".to_owned()] },
    };
    let plain = service("x", "192.0.2.100");
    let rich = Service {
        labels: [("tier", "front")].into_iter().collect(),
        addresses: ["192.0.2.101".parse().unwrap(), "2001:db8::1".parse().unwrap()].into(),
        traffic_policy: TrafficPolicy::Local,
        in_use: true,
        tentative: [[192, 0, 2, 1].into()].into(),
        accepted_selection: Some(speaker_core::view::Selection(7)),
        always_announce: false,
        has_source_ranges: false,
        skips_relay: false,
        ports: [].into(),
        backends: Default::default(),
        probing: Default::default(),
        health_check_port: None,
        ..service("y", "192.0.2.101")
    };
    let elsewhere = Service {
        endpoints: Endpoints::new([(None, EndpointConditions::default())]),
        endpoints_v6: None,
        ..service("z", "192.0.2.102")
    };
    let unready = EndpointConditions { ready: Some(false), serving: Some(false) };
    let starting = Service {
        endpoints: Endpoints::new([(Some("a".into()), unready)]),
        endpoints_v6: None,
        ..service("zz", "192.0.2.103")
    };
    Snapshot {
        configuration: Some(Arc::new(observe::configuration(&document).unwrap())),
        services: Services::from_iter([plain, rich, elsewhere, starting]),
        nodes: Arc::new(BTreeMap::from([("a".into(), Arc::new(node))])),
        speakers: Arc::new(BTreeMap::from([("a".into(), Arc::new(published(record_of(&link(1)))))])),
        endpoints: Arc::new([
            endpoint("a", "a-1", true),
            SpeakerEndpoint { leaving: true, ..endpoint("b", "b-1", false) },
        ]),
        ..snapshot(&["a"])
    }
}

/// A directory of one test, removed afterwards.
struct Directory(PathBuf);

impl Directory {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("lbstack-state-{name}-{}", std::process::id()));
        fs::create_dir_all(&path).unwrap();
        Self(path)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ignored = fs::remove_dir_all(&self.0);
    }
}
