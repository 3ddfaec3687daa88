use std::time::Duration;

use crds::speaker::{AddressFamily, SessionState, SessionStatus};
use serde_json::json;
use speaker_core::bgp::Password;
use speaker_core::bgp::routes::{DRAIN_WAIT, Reason};
use speaker_core::eligibility::PROGRAMMING_TIME;
use speaker_core::fitness::Check;
use speaker_core::membership::{MembershipSnapshot, MembershipState};
use speaker_core::speaker::Setup;
use speaker_core::view::{KubeProxy, MedCounter, MedState, SAME_OUTAGE, SegmentId};
use tokio::time::{self, Instant};

use super::*;
use crate::bgp::Stop;
use crate::cluster::observe;
use crate::cluster::snapshot::{Failures, Snapshot, SpeakerEndpoint};
use crate::event_loop::testing::{Fixture, setup};
use crate::testing::{bgp_document, endpoint, service, snapshot};

mod med;

/// The event loop and the shutdown of pod `a-1`.
struct World {
    speaker: Fixture,
    stop: watch::Receiver<Option<Stop>>,
}

impl World {
    async fn start(snapshot: Snapshot) -> Self {
        Self::start_as(setup("a"), snapshot).await
    }

    async fn start_as(setup: Setup, snapshot: Snapshot) -> Self {
        let speaker = Fixture::new(setup, 1);
        let shutdown = Shutdown {
            pod: "a-1".to_owned(),
            snapshots: speaker.snapshots.subscribe(),
            reports: speaker.bgp.reports.clone(),
            leaving: speaker.leaving.subscribe(),
            stop: watch::Sender::default(),
        };
        let world = Self { speaker, stop: shutdown.stop.subscribe() };
        tokio::spawn(shutdown.run());
        world.see(snapshot).await;
        world
    }

    async fn see(&self, snapshot: Snapshot) {
        self.speaker.snapshots.send_replace(Some(Arc::new(snapshot)));
        settle().await;
    }

    async fn session(&self, state: Option<SessionState>) {
        let session = |state| SessionStatus {
            peer: "tor".to_owned(),
            state,
            prefixes_sent: 1,
            families: vec![AddressFamily::IPv4],
            ..Default::default()
        };
        let configuration = self.peer().map_or(0, |peer| peer.stage.configuration);
        let report = |status| SessionReport { status, configuration, ..SessionReport::default() };
        self.speaker.bgp.sessions.send_replace(state.map(session).map(report).into_iter().collect());
        settle().await;
    }

    async fn secret(&self, password: Option<&str>) {
        let passwords = password.map(|text| ("tor".to_owned(), Password::new(text))).into_iter().collect();
        self.speaker.bgp.watches.lock().unwrap()[0].unbounded_send(Ok(passwords)).unwrap();
        settle().await;
    }

    fn peer(&self) -> Option<Peer> {
        self.speaker.bgp.desired.borrow().as_ref().unwrap().first().cloned()
    }

    /// Whether each route has GRACEFUL_SHUTDOWN.
    fn signals(&self) -> Vec<bool> {
        self.peer().unwrap().routes.routes().map(|(_, attributes)| attributes.graceful_shutdown).collect()
    }

    fn report(&self) -> Arc<Report> {
        self.speaker.bgp.reports.borrow().clone().unwrap()
    }

    fn last_error(&self) -> String {
        self.report().sessions[0].last_error.clone().unwrap_or_default()
    }
}

async fn settle() {
    time::sleep(Duration::from_millis(10)).await;
}

/// Two nodes, one Service and the peer `tor`.
fn cluster(needs_password: bool) -> Snapshot {
    let secret = needs_password.then(|| json!({"name": "lbstack-bgp-passwords"}));
    let peer = json!({"myASN": 1, "peerASN": 2, "peerAddress": "192.0.2.254", "passwordSecret": secret});
    let configuration = Some(Arc::new(observe::configuration(&bgp_document(&peer)).unwrap()));
    Snapshot { configuration, services: [service("web", "192.0.2.100")].into_iter().collect(), ..snapshot(&["a", "b"]) }
}

#[tokio::test(start_paused = true)]
async fn an_address_counts_as_announced_once_its_session_is_established() {
    let world = World::start(Snapshot { configuration: None, ..cluster(false) }).await;
    assert!(world.speaker.bgp.desired.borrow().is_none() && !world.speaker.bgp.readiness.is_ready());
    world.see(cluster(false)).await;
    assert_eq!(world.signals(), [false]);
    assert!(world.speaker.bgp.readiness.is_ready(), "readiness does not wait for a session");
    assert!(world.speaker.bgp.reports.borrow().is_none(), "the driver may still be taking over");
    world.session(Some(SessionState::Connect)).await;
    assert_eq!(world.report().addresses.values().next().unwrap().peers, Err(Reason::NoSession));
    world.session(Some(SessionState::Established)).await;
    assert_eq!(world.report().announced().count(), 1);
    assert!(world.speaker.bgp.watches.lock().unwrap().is_empty(), "no peer needs the Secret");
}

#[tokio::test(start_paused = true)]
async fn what_layer_2_publishes_about_this_node_withdraws_no_route() {
    let mut world = World::start(cluster(false)).await;
    world.speaker.bgp.desired.mark_unchanged();
    let mut troubled = Snapshot { endpoints: [endpoint("b", "b-1", true)].into(), ..cluster(false) };
    let own = Arc::make_mut(Arc::make_mut(&mut troubled.speakers).get_mut("a").unwrap());
    let record = Arc::make_mut(own.record.as_mut().unwrap());
    (record.draining, record.interfaces[0].carrier) = (true, false);
    world.see(troubled).await;
    time::sleep(DRAIN_WAIT * 2).await;
    assert!(!world.speaker.bgp.desired.has_changed().unwrap());
}

#[tokio::test(start_paused = true)]
async fn a_drained_node_signals_then_withdraws_and_keeps_its_peers() {
    let world = World::start(cluster(false)).await;
    let mut drained = cluster(false);
    Arc::make_mut(Arc::make_mut(&mut drained.nodes).get_mut("a").unwrap()).drain_signals.drain = true;
    world.see(drained).await;
    assert_eq!(world.signals(), [true]);
    time::sleep(DRAIN_WAIT).await;
    assert!(world.signals().is_empty());
    world.see(cluster(false)).await;
    assert_eq!(world.signals(), [false]);
}

#[tokio::test(start_paused = true)]
async fn routes_of_a_node_that_was_cut_off_return_as_the_last_resort() {
    let world = World::start(cluster(false)).await;
    world.session(Some(SessionState::Established)).await;
    let declare_dead = |times| {
        let snapshot = MembershipSnapshot {
            death_notices: [(SegmentId(1), times)].into(),
            holding: Some([].into()),
            current: ["b".into()].into(),
            ..MembershipSnapshot::default()
        };
        world.speaker.membership.send_replace(MembershipState::Running(Arc::new(snapshot)));
    };
    declare_dead(1);
    settle().await;
    assert_eq!(world.signals(), [false], "only heartbeats were lost");

    let now = Instant::now().into_std();
    world.see(Snapshot { failures: Some(Failures { first: now, last: now }), ..cluster(false) }).await;
    assert_eq!(world.signals(), [false], "the API server may be down");

    declare_dead(2);
    time::sleep(DRAIN_WAIT * 2).await;
    assert_eq!(world.signals(), [true]);
    time::sleep(SAME_OUTAGE).await;
    assert_eq!(world.signals(), [false]);
}

#[tokio::test(start_paused = true)]
async fn a_peer_gets_its_password_and_keeps_it_when_the_secret_goes() {
    let world = World::start(cluster(true)).await;
    assert!(world.speaker.bgp.desired.borrow().is_none(), "the first desired state waits for the Secret");
    world.secret(Some("hunter2")).await;
    world.session(Some(SessionState::Established)).await;
    let peer = world.peer().unwrap();
    assert_eq!(peer.config.password, Some(Password::new("hunter2")));
    world.secret(None).await;
    assert_eq!(world.peer(), Some(peer));
    assert!(world.last_error().contains("keeps its previous settings: Secret lbstack-bgp-passwords has no key tor"));
    assert!(!world.report().sessions[0].lacks_password);
    world.see(cluster(false)).await;
    assert!(
        world.speaker.bgp.watches.lock().unwrap()[0].is_closed(),
        "the watch ends with the last peer that needs it"
    );
}

#[tokio::test(start_paused = true)]
async fn a_peer_never_connects_without_the_password_that_it_needs() {
    let world = World::start(cluster(true)).await;
    world.speaker.bgp.watches.lock().unwrap()[0].unbounded_send(Err("forbidden".to_owned())).unwrap();
    time::sleep(Duration::from_secs(6)).await;
    assert_eq!(world.peer(), None);
    assert_eq!(
        world.last_error(),
        "no MD5 password, not connecting: Secret lbstack-bgp-passwords cannot be read (forbidden)"
    );
    assert!(world.report().sessions[0].lacks_password);
    assert!(world.speaker.bgp.readiness.is_ready());
}

#[tokio::test(start_paused = true)]
async fn a_session_without_a_password_runs_on_but_does_not_reconnect_once_one_is_needed() {
    let world = World::start(cluster(false)).await;
    world.session(Some(SessionState::Established)).await;
    world.see(cluster(true)).await;
    assert_eq!(world.peer().unwrap().config.password, None);
    world.session(Some(SessionState::Idle)).await;
    assert_eq!(world.peer(), None);
}

#[tokio::test(start_paused = true)]
async fn a_deleted_pod_drains_before_it_closes_its_sessions() {
    let world = World::start(cluster(false)).await;
    world.session(Some(SessionState::Established)).await;
    world.speaker.leaving.send_replace(true);
    settle().await;
    let terminating = SpeakerEndpoint { leaving: true, ..endpoint("a", "a-1", false) };
    world.see(Snapshot { endpoints: [terminating].into(), ..cluster(false) }).await;
    time::sleep(DRAIN_WAIT - Duration::from_millis(100)).await;
    assert_eq!((world.signals(), *world.stop.borrow()), (vec![true], None));
    time::sleep(Duration::from_millis(100)).await;
    assert_eq!(*world.stop.borrow(), Some(Stop::Leave));
}

#[tokio::test(start_paused = true)]
async fn speaker_that_is_stopped_while_its_pod_stays_leaves_without_a_drain() {
    let world = World::start(cluster(false)).await;
    world.session(Some(SessionState::Established)).await;
    world.speaker.leaving.send_replace(true);
    settle().await;
    assert_eq!(world.signals(), [true]);
    time::sleep(Duration::from_millis(300)).await;
    assert_eq!(*world.stop.borrow(), Some(Stop::Leave));
}

/// The cluster with records from before a boot: kube-proxy is healthy on both nodes.
fn with_kube_proxy() -> Snapshot {
    let mut snapshot = cluster(false);
    for speaker in Arc::make_mut(&mut snapshot.speakers).values_mut() {
        Arc::make_mut(Arc::make_mut(speaker).record.as_mut().unwrap()).kube_proxy = KubeProxy::Healthy;
    }
    snapshot
}

#[tokio::test(start_paused = true)]
async fn booting_node_connects_at_once_and_announces_after_kube_proxy_has_synced() {
    let world = World::start_as(Setup { has_predecessor: false, ..setup("a") }, with_kube_proxy()).await;
    assert!(world.signals().is_empty() && world.speaker.bgp.readiness.is_ready());
    world.speaker.kube_proxy.send_replace(Check::Good);
    time::sleep(Duration::from_secs(1)).await;
    assert!(world.signals().is_empty());
    time::sleep(PROGRAMMING_TIME).await;
    assert_eq!(world.signals(), [false]);
}

#[tokio::test(start_paused = true)]
async fn successor_in_a_rollout_has_its_routes_at_once() {
    let endpoints = [endpoint("a", "a-0", true), endpoint("a", "a-1", false), endpoint("b", "b-1", true)].into();
    let world = World::start(Snapshot { endpoints, ..with_kube_proxy() }).await;
    assert_eq!(world.signals(), [false]);
}

#[tokio::test(start_paused = true)]
async fn configuration_is_reported_only_with_its_own_passwords_and_sessions() {
    let world = World::start(cluster(true)).await;
    world.secret(Some("old")).await;
    world.session(Some(SessionState::Established)).await;
    let (old, mut next) = (world.report().configuration, cluster(true));
    let mut document: serde_json::Value = serde_json::from_str(&next.configuration.unwrap().document).unwrap();
    (document["number"], document["passwordRevision"]) = (json!(old + 1), json!(1));
    next.configuration = Some(Arc::new(observe::configuration(&document.to_string()).unwrap()));
    next.turns = Arc::new(Turns::read(Some(&json!({"configuration": old + 1, "nodes": {"tor": ["a"]}}).to_string())));
    world.see(next).await;
    assert_eq!(world.peer().unwrap().stage, Stage { configuration: old, must_wait: true });

    let secret = [("tor", "new"), ("_revision", "1")].map(|(key, text)| (key.to_owned(), Password::new(text)));
    world.speaker.bgp.watches.lock().unwrap()[0].unbounded_send(Ok(secret.into())).unwrap();
    settle().await;
    assert_eq!(world.peer().unwrap().stage, Stage { configuration: old + 1, must_wait: false });
    assert_eq!(world.report().configuration, old, "the session has not seen the new password");
    world.session(Some(SessionState::Connect)).await;
    assert_eq!((world.report().configuration, world.report().established()), (old + 1, 0));
}

#[tokio::test(start_paused = true)]
async fn renamed_peer_keeps_its_password_until_the_secret_has_the_new_name() {
    let (world, mut next) = (World::start(cluster(true)).await, cluster(true));
    world.secret(Some("hunter2")).await;
    let document = next.configuration.unwrap().document.replace("\"tor\"", "\"renamed\"");
    next.configuration = Some(Arc::new(observe::configuration(&document).unwrap()));
    world.see(next).await;
    let config = world.peer().unwrap().config;
    assert_eq!((config.name.as_str(), config.password), ("renamed", Some(Password::new("hunter2"))));
}

#[tokio::test(start_paused = true)]
async fn proxy_that_fails_with_the_api_server_withdraws_only_once_that_is_back() {
    let endpoints = [endpoint("a", "a-0", true), endpoint("b", "b-1", true)].into();
    let (world, first) = (World::start(Snapshot { endpoints, ..with_kube_proxy() }).await, Instant::now().into_std());
    for round in 0..9 {
        let failures = Some(speaker_core::view::Failures { first, last: Instant::now().into_std() });
        world.see(Snapshot { failures, ..with_kube_proxy() }).await;
        time::sleep(Duration::from_millis(10_500)).await;
        assert_eq!(world.signals(), [round >= 2], "a restart may take 30 s");
    }
    time::sleep(SAME_OUTAGE).await;
    assert!(world.signals().is_empty());
}
