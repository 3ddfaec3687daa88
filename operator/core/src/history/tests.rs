use crds::condition::{ConditionType, condition};
use crds::{LoadBalancerStackStatus, SpeakerStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use serde_json::{Value, from_value, json};

use super::*;
use crate::address::input::view::ObservedStatus;
use crate::address::{Announcements, ServiceKey};

const ADDRESS: &str = "192.0.2.1";

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_000_000 + second).unwrap()
}

/// A cluster of the nodes a, b and c, with the Service `shop/web`, which has been announced since second 0.
struct Cluster {
    recorder: Recorder,
    history: History,
    speakers: BTreeMap<&'static str, Value>,
    not_ready: Vec<&'static str>,
    stored_owner: &'static str,
}

impl Cluster {
    fn new() -> Self {
        let speakers = ["a", "b", "c"].map(|node| (node, json!({"member": {"rule": 2}}))).into();
        let (recorder, history) = Default::default();
        let mut cluster = Self { recorder, history, speakers, not_ready: Vec::new(), stored_owner: "a" };
        cluster.set("a", "announcing", json!([{"address": ADDRESS}]));
        cluster
    }

    fn set(&mut self, node: &'static str, field: &str, value: Value) {
        self.speakers.get_mut(node).unwrap()[field] = value;
    }

    fn declare_dead(&mut self, nodes: &[&str]) {
        ["b", "c"].into_iter().for_each(|witness| self.set(witness, "deadNodes", json!(nodes)));
    }

    fn set_unready(&mut self, is_unready: bool) {
        self.set("c", "unreadyServices", if is_unready { json!(["shop/web"]) } else { json!([]) });
    }

    /// Returns the number of changes.
    fn observe(&mut self, second: i64) -> usize {
        let statuses = self.speakers.iter().map(|(node, status)| (*node, from_value(status.clone()).unwrap()));
        let statuses: Vec<(&str, SpeakerStatus)> = statuses.collect();
        let is_ready = |node: &str| !self.not_ready.contains(&node);
        let announcements = Announcements::of_cluster(statuses.iter().map(|(node, it)| (*node, it)), is_ready, &[]);

        let message = crds::announcement::layer2_owner_sentence(ADDRESS.parse().unwrap(), self.stored_owner);
        let announced = condition(ConditionType::ServiceAnnounced, true, "Announced", message);
        let shown = ObservedStatus {
            addresses: vec![ADDRESS.parse().unwrap()],
            announced: Some(Condition { last_transition_time: Time(at(0)), ..announced }),
            ..ObservedStatus::default()
        };
        let mut seen = Observation::default();
        statuses.iter().for_each(|(node, status)| seen.add_node(node, status, is_ready(node), &announcements));
        seen.add_service(&ServiceKey::new("shop", "web"), &shown, &announcements);
        self.recorder.observe(&mut self.history, &seen, at(second)).len()
    }

    /// A new leader, which has only the stored history.
    fn change_leader(&mut self, last_renewal: i64) {
        (self.recorder, self.history) = (Recorder::new(Some(at(last_renewal))), History::read(&self.history.write()));
    }

    fn shown(&self) -> Vec<String> {
        let second = |time: Timestamp| time.duration_since(at(0)).as_secs().to_string();
        let line = |it: &Entry| {
            format!(
                "{}..{} {:?} {} {}",
                second(it.start),
                it.end.map(second).unwrap_or_default(),
                it.kind,
                it.subject,
                it.reason
            )
        };
        self.history.entries().iter().map(|entry| line(entry).trim_end().to_owned()).collect()
    }
}

#[test]
fn new_service_and_orderly_handover_record_nothing() {
    let mut cluster = Cluster::new();
    assert_eq!(cluster.observe(0), 0);
    cluster.set_unready(true);
    assert_eq!([cluster.observe(1), cluster.observe(60)], [0, 0], "its first pod is starting");
    cluster.set_unready(false);
    cluster.observe(61);
    cluster.change_leader(100);
    assert_eq!((cluster.observe(103), cluster.shown().len()), (0, 0));
}

#[test]
fn outage_keeps_its_start_through_a_flicker_and_a_change_of_the_leader() {
    let mut cluster = Cluster::new();
    for (second, is_unready) in [(10, false), (20, true), (30, false), (32, true)] {
        cluster.set_unready(is_unready);
        cluster.observe(second);
    }
    cluster.change_leader(40);
    cluster.observe(55);
    cluster.set_unready(false);
    cluster.observe(70);
    assert_eq!(cluster.shown(), ["20..70 Outage shop/web NoReadyEndpoints", "40..55 Unknown"]);
}

#[test]
fn death_records_one_move_and_what_may_still_reach_the_node() {
    let mut cluster = Cluster::new();
    cluster.set("a", "bgp", json!({"sessions": [{"peer": "tor", "state": "Established", "holdTimeSeconds": 9}]}));
    cluster.set("a", "addressGroups", json!([{"protocol": "bgp", "addresses": "198.51.100.7"}]));
    cluster.observe(10);
    cluster.set("b", "announcing", json!([{"address": ADDRESS}]));
    assert_eq!(cluster.observe(19), 0, "two nodes report the address");
    cluster.declare_dead(&["a"]);
    cluster.observe(20);
    cluster.not_ready.push("a");
    cluster.observe(65);
    cluster.set("a", "announcing", json!([]));
    cluster.declare_dead(&[]);
    cluster.not_ready.clear();
    cluster.observe(120);
    assert_eq!(
        cluster.shown(),
        [
            "20..120 NodeDown a NodeNotReady",
            "20..65 AtRisk a PodsStayListed",
            "20..29 AtRisk a RoutesStay",
            "20..20 Move shop/web NodeDown"
        ]
    );
    assert!(cluster.history.entries()[2].has_address("198.51.100.7".parse().unwrap()));
    assert_eq!(cluster.history.entries()[3].nodes, ["a", "b"]);
}

#[test]
fn new_leader_finds_a_move_in_the_condition_of_the_service() {
    let mut cluster = Cluster::new();
    cluster.stored_owner = "b";
    cluster.change_leader(10);
    cluster.observe(22);
    assert_eq!(cluster.shown(), ["10..22 Unknown", "22..22 Move shop/web Elected"]);
}

#[test]
fn flapping_service_pushes_out_only_its_own_entries() {
    let outage =
        |second, subject| Entry { end: Some(at(second)), ..Entry::new(at(second), Kind::Outage, subject, "", "") };
    let mut history = History { entries: vec![outage(0, "quiet/db"), outage(1, "quiet/db")], ..History::default() };
    history.entries.extend((2..5_000).map(|second| outage(second, "shop/web")));
    history.trim(at(5_000));

    let entries = history.entries();
    assert!(history.write().len() <= BUDGET + 100 && entries.len() > 1_000);
    assert_eq!([&entries[0].subject, &entries[1].subject, &entries[2].subject], ["quiet/db", "quiet/db", "shop/web"]);
    assert_eq!([entries[1].follows_dropped, entries[2].follows_dropped], [false, true]);
    assert_eq!(entries.last().unwrap().start, at(4_999));
}

#[test]
fn entries_of_more_than_a_week_ago_go_before_a_recent_one() {
    let outage =
        |second, name: &str| Entry { end: Some(at(second)), ..Entry::new(at(second), Kind::Outage, name, "", "") };
    let now = 30 * 86_400;
    let mut history = History {
        entries: (0..3_000).map(|number| outage(number, &format!("preview/{number}"))).collect(),
        ..History::default()
    };
    history.entries.extend([outage(now - 3_600, "shop/web"), outage(now, "shop/web")]);
    history.trim(at(now));
    assert_eq!(history.entries().iter().filter(|entry| entry.subject == "shop/web").count(), 2);
}

#[test]
fn node_that_was_down_before_the_recording_gets_no_risk_and_its_removal_is_no_return() {
    let mut cluster = Cluster::new();
    cluster.declare_dead(&["b"]);
    cluster.not_ready.push("b");
    cluster.observe(10);
    cluster.speakers.remove("b");
    cluster.observe(20);
    assert_eq!(cluster.shown(), ["10..20 NodeDown b NodeNotReady"]);
    assert!(cluster.history.entries()[0].message.ends_with("then removed"));
}

#[test]
fn held_commit_ends_when_its_configuration_becomes_active() {
    let commit = |number: u64, conditions: Value| {
        let status = json!({
            "configuration": {"number": number, "digest": "d"}, "conditions": conditions,
            "source": {"kind": "Kustomization", "namespace": "flux", "name": "lb", "revision": "main@sha1:b"},
        });
        Commit::of(&from_value::<LoadBalancerStackStatus>(status).unwrap())
    };
    let held = json!([condition(ConditionType::Stalled, true, "ApprovalRequired", "set spec.approved")]);
    let mut cluster = Cluster::new();
    for (second, commit) in
        [(0, commit(1, json!([]))), (10, commit(1, held.clone())), (20, commit(1, held)), (30, commit(2, json!([])))]
    {
        Recorder::observe_commit(&mut cluster.history, &commit, at(second));
    }
    assert_eq!(cluster.shown(), ["0..0 Applied", "10..30 Held main@sha1:b ApprovalRequired", "30..30 Applied"]);
}

#[test]
fn stored_line_is_read_whole_and_an_unknown_one_is_kept() {
    let line = r#"{"start":"2027-01-05T02:00:00Z","end":"2027-01-05T02:00:00Z","kind":"Move","subject":"shop/web","reason":"Drained","message":"m","addresses":"192.0.2.1","nodes":["a","b"],"followsDropped":true}"#;
    let stored = format!("{line}\n{}\n", line.replace("Move", "Later"));
    let history = History::read(&stored);
    assert_eq!((history.entries().len(), history.write()), (1, stored));
}

#[test]
fn stored_excerpt_is_removed_and_its_entry_stays() {
    let start = "LoadBalancerStack lbstack: ConfigMap peers, key values.yaml: is not readable as YAML: ";
    let entry = Entry::new(at(0), Kind::Held, "main", "InvalidValue", format!("{start}4 | password: hunter2…"));
    let history = History::read(&entry.line());
    let [read] = history.entries() else { panic!("{history:?}") };
    assert!(read.message.starts_with(start) && !history.write().contains("hunter2"), "{read:?}");
    assert_eq!(Entry { message: entry.message.clone(), ..read.clone() }, entry);
}
