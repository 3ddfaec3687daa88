use super::*;
use crate::address::{PoolCounters, ServiceKey, Unannounced};
use crate::cluster::Node;
use crate::stack::children::api_server::ApiServers;
use crate::stack::error::ValidationError;
use crate::stack::status::observed::Run;
use crds::Configuration;
use crds::configuration::{Accepted, AcceptedPool};
use std::collections::BTreeMap;

mod late_reports;

/// A world in which everything works, to be broken in one place.
struct World {
    applied: ApplyResults,
    configuration: Option<Configuration>,
    fleet: Fleet,
    sessions: Sessions,
    acting: BTreeMap<String, u64>,
    partly_connected: BTreeSet<String>,
    api_servers: ApiServers,
    holdings: Option<Holdings>,
    policy: ReadyPolicy,
    is_working: bool,
    is_unproved: bool,
    awaits_new: bool,
}

impl World {
    fn good() -> Self {
        let done = |objects| Run { is_done: true, objects, failure: None };
        let runs = StepName::ALL[..5].iter().map(|&step| (step, done(1))).collect();
        Self {
            applied: ApplyResults { runs, ..ApplyResults::default() },
            configuration: Some(Configuration { number: 7, ..Configuration::default() }),
            fleet: Fleet { wanted: vec!["a".to_owned(), "b".to_owned()], is_rolled_out: true, ..Fleet::default() },
            sessions: Sessions::default(),
            acting: BTreeMap::from([("a".to_owned(), 7), ("b".to_owned(), 7)]),
            partly_connected: BTreeSet::new(),
            api_servers: ApiServers::default(),
            holdings: Some(Holdings::default()),
            policy: ReadyPolicy::Lenient,
            is_working: false,
            is_unproved: false,
            awaits_new: false,
        }
    }

    fn observed_state(&self) -> ObservedState<'_> {
        ObservedState {
            configuration: self.configuration.as_ref(),
            fleet: &self.fleet,
            sessions: &self.sessions,
            acting: &self.acting,
            partly_connected: &self.partly_connected,
            api_servers: &self.api_servers,
            gossip_port: 7000,
            metallb: &[],
            metallb_errors: &[],
            object_errors: &[],
            has_node_rules: false,
            stack: &serde_json::Value::Null,
            holdings: self.holdings.as_ref(),
            policy: self.policy,
            is_working: self.is_working,
            is_unproved: self.is_unproved,
            awaits_new: self.awaits_new,
        }
    }

    fn stack_state(&self) -> StackState {
        stack_state(&self.applied, &self.observed_state(), &steps(&self.applied, &self.observed_state()))
    }

    fn condition_update(&self, type_: ConditionType) -> ConditionUpdate {
        condition_updates(&self.applied, &self.observed_state()).into_iter().find(|(t, _)| *t == type_).unwrap().1
    }

    /// State per step.
    fn states(&self) -> Vec<StepState> {
        steps(&self.applied, &self.observed_state()).into_iter().map(|step| step.state).collect()
    }
}

fn holds(condition_update: &ConditionUpdate) -> Option<(bool, Reason)> {
    match condition_update {
        ConditionUpdate::Is(holds, reason, _) => Some((*holds, *reason)),
        ConditionUpdate::Unchanged | ConditionUpdate::Absent => None,
    }
}

fn unannounced(ours: bool) -> Holdings {
    let one = Unannounced {
        service: ServiceKey::new("web", "shop"),
        address: "192.0.2.1".parse().unwrap(),
        reason: "NoCandidate".to_owned(),
        severity: if ours { Severity::Error } else { Severity::Info },
        is_new: false,
    };
    Holdings { unannounced: vec![one], ..Holdings::default() }
}

#[test]
fn when_everything_works_all_steps_have_passed() {
    let world = World::good();
    assert!(matches!(world.stack_state(), StackState::Good(message) if message.contains("Configuration 7")));
    assert_eq!(world.states(), [StepState::Succeeded; 6]);
    for (type_, condition_update) in condition_updates(&world.applied, &world.observed_state()) {
        assert!(
            matches!(condition_update, ConditionUpdate::Is(true, ..) | ConditionUpdate::Absent),
            "{type_}: {condition_update:?}"
        );
    }
}

#[test]
fn a_step_is_pending_until_those_before_it_have_passed() {
    use StepState::{Failed, Pending, Progressing, Succeeded};
    let mut world = World::good();
    world.applied.runs.get_mut(&StepName::Objects).unwrap().failure = Some("no answer".to_owned());
    world.applied.runs.remove(&StepName::Configuration);
    assert_eq!(world.states(), [Succeeded, Succeeded, Failed, Pending, Pending, Pending]);
    let mut world = World::good();
    world.applied.unestablished = vec!["x.example".to_owned()];
    assert_eq!(world.states()[..2], [Progressing, Pending]);
    let mut world = World::good();
    world.fleet.is_rolled_out = false;
    world.is_working = true;
    assert_eq!(world.states()[4..], [Progressing, Pending]);
    let mut world = World::good();
    world.applied.runs.clear();
    assert_eq!(world.states()[..2], [Progressing, Pending], "nothing was looked at yet");
}

#[test]
fn a_missing_speaker_degrades_and_is_named() {
    let mut world = World::good();
    world.fleet.missing = vec!["b".to_owned()];
    let StackState::Broken(cause) = world.stack_state() else { panic!("{:?}", world.stack_state()) };
    assert_eq!(cause.reason, Reason::SpeakersNotReady);
    assert!(cause.message.contains("1/2") && cause.message.ends_with("on b"), "{}", cause.message);
    assert_eq!(holds(&world.condition_update(ConditionType::SpeakersReady)), Some((false, Reason::SpeakersNotReady)));
}

#[test]
fn during_a_change_the_state_is_progressing_and_names_what_is_broken() {
    let mut world = World::good();
    world.is_working = true;
    world.fleet.missing = vec!["b".to_owned()];
    let StackState::Progressing(message, Some(broken)) = world.stack_state() else {
        panic!("{:?}", world.stack_state())
    };
    assert!(message.starts_with("Applying step 5/6"), "{message}");
    assert_eq!(broken.reason, Reason::SpeakersNotReady);
    world.fleet.missing.clear();
    world.fleet.is_rolled_out = false;
    assert!(
        matches!(world.stack_state(), StackState::Progressing(_, None)),
        "a rollout in which all serve breaks nothing"
    );
}

#[test]
fn a_restart_of_the_speakers_by_hand_changes_nothing_while_all_are_ready() {
    let mut world = World::good();
    let before = world.states();
    world.fleet.is_rolled_out = false;
    assert_eq!(world.states(), before);
    assert!(matches!(world.stack_state(), StackState::Good(_)));
}

#[test]
fn speakers_must_act_on_this_very_configuration() {
    for number in [None, Some(6), Some(8)] {
        let mut world = World::good();
        match number {
            Some(number) => world.acting.insert("b".to_owned(), number),
            None => world.acting.remove("b"),
        };
        let ConditionUpdate::Is(false, Reason::NotAnnounced, message) =
            world.condition_update(ConditionType::Announced)
        else {
            panic!()
        };
        assert!(message.contains("on b use configuration 7"), "{message}");
        assert!(matches!(world.stack_state(), StackState::Broken(_)));
    }
}

#[test]
fn an_unannounced_address_counts_only_if_the_failure_is_ours() {
    let mut world = World::good();
    world.holdings = Some(unannounced(true));
    let ConditionUpdate::Is(false, Reason::NotAnnounced, message) = world.condition_update(ConditionType::Announced)
    else {
        panic!()
    };
    assert!(message.contains("192.0.2.1 of web/shop (NoCandidate)"), "{message}");
    world.holdings = Some(unannounced(false));
    assert!(matches!(world.stack_state(), StackState::Good(_)), "a Service without endpoints turns nothing red");
}

#[test]
fn an_address_that_a_service_has_just_got_holds_up_a_change_and_breaks_nothing() {
    let mut world = World::good();
    let mut holdings = unannounced(true);
    holdings.unannounced[0].is_new = true;
    world.holdings = Some(holdings);
    assert!(matches!(world.stack_state(), StackState::Good(_)));
    world.is_working = true;
    assert!(matches!(world.stack_state(), StackState::Good(_)), "it came long after the change");
    world.awaits_new = true;
    let StackState::Progressing(message, broken) = world.stack_state() else { panic!("{:?}", world.stack_state()) };
    assert!(message.contains("192.0.2.1 of web/shop"), "{message}");
    assert_eq!(broken, None);
}

#[test]
fn exhausted_pools_count_only_under_the_strict_policy() {
    let mut world = World::good();
    let full = PoolCounters { assigned_v4: 4, total_v4: 4, ..PoolCounters::default() };
    let empty = PoolCounters::default();
    let removed = PoolCounters { assigned_v4: 2, draining: 2, ..PoolCounters::default() };
    let pools =
        BTreeMap::from([("full", full), ("empty", empty), ("removed", removed)].map(|(n, c)| (n.to_owned(), c)));
    world.holdings = Some(Holdings { pools, ..Holdings::default() });
    assert!(matches!(world.stack_state(), StackState::Good(_)));
    world.policy = ReadyPolicy::Strict;
    let StackState::Broken(cause) = world.stack_state() else { panic!() };
    assert_eq!(cause.reason, Reason::PoolExhausted);
    assert!(cause.message.ends_with(": full"), "{}", cause.message);
}

#[test]
fn validation_errors_come_before_failures_and_progress() {
    let mut world = World::good();
    world.is_working = true;
    world.applied.prune_failure = Some("removing failed".to_owned());
    assert!(matches!(world.stack_state(), StackState::Failed(cause) if cause.reason == Reason::PruneFailed));
    world.applied.runs.get_mut(&StepName::Objects).unwrap().failure = Some("applying failed".to_owned());
    assert!(matches!(world.stack_state(), StackState::Failed(cause) if cause.reason == Reason::ApplyFailed));
    world.applied.errors.push(ValidationError {
        object: "LoadBalancerStack lbstack".to_owned(),
        field: "spec.pools[a]".to_owned(),
        value: String::new(),
        reason: Reason::PoolsOverlap,
        why: "why".to_owned(),
        scope: Scope::WithinOneObject,
    });
    assert!(matches!(world.stack_state(), StackState::Invalid(cause, _) if cause.reason == Reason::PoolsOverlap));
    let ConditionUpdate::Is(false, Reason::PoolsOverlap, message) =
        world.condition_update(ConditionType::ConfigurationValid)
    else {
        panic!()
    };
    assert!(message.ends_with("configuration 7 stays active"), "{message}");
}

#[test]
fn the_crd_conditions_stay_unchanged_while_definitions_cannot_be_read() {
    let mut world = World::good();
    world.applied.runs.get_mut(&StepName::Definitions).unwrap().failure = Some("no answer".to_owned());
    assert_eq!(world.condition_update(ConditionType::CRDsEstablished), ConditionUpdate::Unchanged);
    world.applied.runs.clear();
    assert_eq!(world.condition_update(ConditionType::CRDsEstablished), ConditionUpdate::Unchanged);
}

#[test]
fn foreign_definitions_are_reported_only_if_there_are_any() {
    let mut world = World::good();
    assert_eq!(world.condition_update(ConditionType::CRDsCurrent), ConditionUpdate::Absent);
    world.applied.left = vec![("x.example".to_owned(), Some("Kustomization a/b".to_owned()), true)];
    assert_eq!(holds(&world.condition_update(ConditionType::CRDsCurrent)), Some((true, Reason::Succeeded)));
    world.applied.left[0].2 = false;
    let ConditionUpdate::Is(false, Reason::CRDsOutdated, message) = world.condition_update(ConditionType::CRDsCurrent)
    else {
        panic!()
    };
    assert!(message.contains("x.example (owned by Kustomization a/b)"), "{message}");
    assert!(matches!(world.stack_state(), StackState::Good(_)), "an old definition is said, and stops nothing");
}

#[test]
fn peers_without_sessions_are_not_called_established() {
    let mut world = World::good();
    assert_eq!(holds(&world.condition_update(ConditionType::PeersEstablished)), Some((true, Reason::NoPeers)));
    let content = &mut world.configuration.as_mut().unwrap().content;
    let peer = serde_json::json!({"myASN": 64500, "peerASN": 64501, "peerAddress": "192.0.2.254"});
    content.bgp_peers.push(Accepted { spec: serde_json::from_value(peer).unwrap(), ..Accepted::default() });
    let nodes = [Node { name: "a".to_owned(), ..Node::default() }];
    world.sessions = Sessions::count(content, &nodes, &world.fleet, &BTreeMap::new());
    assert_eq!(
        holds(&world.condition_update(ConditionType::PeersEstablished)),
        Some((false, Reason::PeersNotEstablished))
    );
    assert!(matches!(world.stack_state(), StackState::Broken(cause) if cause.reason == Reason::PeersNotEstablished));
}

#[test]
fn stack_with_bgp_only_reports_gossip_trouble_only_with_fast_failover() {
    let mut world = World::good();
    world.partly_connected.insert("a".to_owned());
    world.configuration.as_mut().unwrap().content.bgp_peers.push(Accepted::default());
    assert_eq!(world.condition_update(ConditionType::MembershipPartial), ConditionUpdate::Absent);
    world.configuration.as_mut().unwrap().content.fast_failover.routes = true;
    assert!(matches!(world.condition_update(ConditionType::MembershipPartial), ConditionUpdate::Is(true, ..)));
}

#[test]
fn profile_reports_no_obstacle_to_marking_on_a_cluster_that_is_too_small_for_it() {
    let mut world = World::good();
    let marking = |reason| ConditionUpdate::Is(true, reason, String::new());
    for marking in [Reason::TooFewSpeakers, Reason::PermissionMissing].map(marking) {
        assert_eq!(fast_failover(&marking, &world.observed_state(), true), ConditionUpdate::Absent);
        assert_eq!(fast_failover(&marking, &world.observed_state(), false), marking);
    }
    world.fleet.wanted.push("c".to_owned());
    let refused = marking(Reason::PermissionMissing);
    assert_eq!(fast_failover(&refused, &world.observed_state(), true), refused);
}

#[test]
fn missing_net_admin_names_the_profile() {
    let mut world = World::good();
    world.configuration.as_mut().unwrap().content.node_rules = true;
    let ConditionUpdate::Is(.., message) = degraded::of_stack(&world.observed_state()) else {
        panic!("the stack is not Degraded");
    };
    assert!(message.contains("profile Production") && message.contains("nodeRules: false"), "{message}");
    assert!(degraded::lacks_net_admin(&world.observed_state()));
}

#[test]
fn without_any_node_for_a_speaker_the_settings_to_look_at_are_named() {
    let mut world = World::good();
    world.fleet = Fleet { is_rolled_out: true, ..Fleet::default() };
    let StackState::Broken(cause) = world.stack_state() else { panic!() };
    assert!(cause.message.contains("spec.speakers.nodeSelector"), "{}", cause.message);
}

#[test]
fn where_every_node_is_excluded_the_network_does_not_work() {
    let mut world = World::good();
    world.fleet.is_excluded = true;
    let StackState::Broken(cause) = world.stack_state() else { panic!() };
    assert_eq!(cause.reason, Reason::NotAnnounced);
    assert!(cause.message.contains("spec.speakers.ignoreExcludeLabel"), "{}", cause.message);
    world.configuration.as_mut().unwrap().content.speakers.ignore_exclude_label = true;
    assert!(matches!(world.stack_state(), StackState::Good(_)));
}

#[test]
fn long_lists_are_counted_and_not_spelled() {
    let names: Vec<_> = (0..8).map(|n| format!("n{n}")).collect();
    assert_eq!(listed(&names), "n0, n1, n2, n3, n4 and 3 more");
    assert_eq!(listed(&names[..5]), "n0, n1, n2, n3, n4");
    assert_eq!((counted(1, "pool"), counted(2, "pool")), ("1 pool".to_owned(), "2 pools".to_owned()));
}

#[test]
fn draining_is_reported_and_leaves_the_stack_ready() {
    let mut world = World::good();
    assert_eq!(world.condition_update(ConditionType::Draining), ConditionUpdate::Absent);
    let old = AcceptedPool { name: "old".to_owned(), ..AcceptedPool::default() };
    world.configuration.as_mut().unwrap().content.pools.push(old);
    let draining = PoolCounters { assigned_v4: 2, draining: 2, ..PoolCounters::default() };
    world.holdings.as_mut().unwrap().pools.insert("old".to_owned(), draining);
    for policy in [ReadyPolicy::Lenient, ReadyPolicy::Strict] {
        world.policy = policy;
        let ConditionUpdate::Is(true, Reason::HoldersRemain, message) = world.condition_update(ConditionType::Draining)
        else {
            panic!()
        };
        assert!(message.contains("2 of pool old (removed)"), "{message}");
        assert!(matches!(world.stack_state(), StackState::Good(_)), "{policy:?}");
    }
    world.holdings = None;
    assert_eq!(
        world.condition_update(ConditionType::Draining),
        ConditionUpdate::Unchanged,
        "nobody knows who holds what"
    );
}

#[test]
fn partly_connected_speakers_are_named_and_do_not_affect_ready() {
    let mut world = World::good();
    assert_eq!(world.condition_update(ConditionType::MembershipPartial), ConditionUpdate::Absent);
    // One that is not counted is dead, cordoned or leaving.
    world.partly_connected = ["b", "z"].map(str::to_owned).into();
    let ConditionUpdate::Is(true, Reason::SpeakersUnreachable, message) =
        world.condition_update(ConditionType::MembershipPartial)
    else {
        panic!("{:?}", world.condition_update(ConditionType::MembershipPartial))
    };
    assert!(message.starts_with("the speakers on b cannot reach"), "{message}");
    assert!(message.contains("UDP port 7000 (spec.speakers.ports.gossip)"), "{message}");
    assert!(matches!(world.stack_state(), StackState::Good(_)));
}

#[test]
fn a_taint_that_keeps_a_speaker_off_a_node_is_named() {
    let node = |name: &str, taints| {
        let status = serde_json::json!({"conditions": [{"type": "Ready", "status": "True"}]});
        Node::read(&serde_json::json!({"metadata": {"name": name}, "spec": {"taints": taints}, "status": status}))
    };
    let nodes =
        [node("gpu", serde_json::json!([{"key": "gpu", "effect": "NoSchedule"}])), node("a", serde_json::json!([]))];
    let mut world = World::good();
    for (nodes, is_ready) in [(&nodes[..], true), (&nodes[..1], false)] {
        world.fleet =
            crate::stack::status::fleet::evaluate(nodes, Some(&serde_json::json!({})), &["a".to_owned()].into(), None);
        let ConditionUpdate::Is(holds, _, message) = world.condition_update(ConditionType::SpeakersReady) else {
            panic!()
        };
        assert!(holds == is_ready && message.ends_with("keep speakers off gpu (gpu:NoSchedule)"), "{message}");
    }
}

#[test]
fn severity_of_an_unannounced_address_decides_between_ready_and_degraded() {
    for (reason, is_ready, degraded) in [
        ("NoEndpoints", true, None),
        ("AddressInUse", true, Some((true, Reason::TrafficAtRisk))),
        ("FamilyNotSent", false, None),
    ] {
        let mut holdings = unannounced(true);
        (holdings.unannounced[0].reason, holdings.unannounced[0].severity) = (reason.to_owned(), Severity::of(reason));
        let world = World { holdings: Some(holdings), ..World::good() };
        assert_eq!(holds(&world.condition_update(ConditionType::Degraded)), degraded, "{reason}");
        if let StackState::Broken(cause) = world.stack_state() {
            assert!(!is_ready && cause.message.contains("Fix for FamilyNotSent: enable the family"), "{cause:?}");
        } else {
            assert!(is_ready, "{reason}");
        }
    }
}

#[test]
fn warning_makes_the_stack_degraded_and_shows_in_the_message_of_ready() {
    let warning = crds::speaker::Warning::new(AnnouncementReason::BfdDown, "silence").for_peer("tor");
    let status = crds::SpeakerStatus { warnings: vec![warning], ..Default::default() };
    let warnings = crate::address::status::warnings::collect([("a", &status)]);
    let world = World { holdings: Some(Holdings { warnings, ..Holdings::default() }), ..World::good() };
    assert!(matches!(world.stack_state(), StackState::Good(message) if message.ends_with("; Degraded: BFDDown")));
    let ConditionUpdate::Is(true, _, message) = world.condition_update(ConditionType::Degraded) else { panic!() };
    assert!(message.starts_with("BFDDown for peer tor on node a: silence. Fix: enable BFD"), "{message}");
}

#[test]
fn api_server_address_counts_for_ready_but_not_its_full_pool_or_the_exclude_label() {
    let mut world = World::good();
    let address = "192.0.2.240".parse().unwrap();
    let content = &mut world.configuration.as_mut().unwrap().content;
    content.api_server = Some(ApiServerSettings::new("lb".to_owned(), vec![address], Vec::new()));
    content.pools = vec![crds::configuration::AcceptedPool { name: "apiServer".to_owned(), ..Default::default() }];
    (world.fleet.is_excluded, world.policy) = (true, ReadyPolicy::Strict);
    let holdings = world.holdings.as_mut().unwrap();
    holdings.by_address.insert(address, vec![ServiceKey::of_api_server("lb")]);
    holdings.pools.insert("apiServer".to_owned(), PoolCounters { assigned_v4: 1, total_v4: 1, ..Default::default() });
    let StackState::Broken(cause) = world.stack_state() else { panic!("{:?}", world.stack_state()) };
    assert!(cause.message.contains("no API server runs on a Node"), "{}", cause.message);

    world.api_servers = crate::stack::children::api_server::tests::servers(&["192.0.2.1"]);
    assert!(matches!(world.stack_state(), StackState::Good(_)), "{:?}", world.stack_state());
}

#[test]
fn node_that_ran_a_speaker_and_is_down_makes_the_stack_degraded_but_not_unready() {
    let mut world = World::good();
    world.fleet.down = vec!["c".to_owned()];
    assert_eq!(world.condition_update(ConditionType::Degraded), ConditionUpdate::Absent, "it is only joining");
    assert!(matches!(world.stack_state(), StackState::Good(message) if message.contains("2/2 speakers")));
    world.acting.insert("c".to_owned(), 6);
    assert_eq!(holds(&world.condition_update(ConditionType::Degraded)), Some((true, Reason::TrafficAtRisk)));
    assert!(matches!(world.stack_state(), StackState::Good(message) if message.ends_with("Degraded: NodeDown")));
    assert!(matches!(world.stack_state(), StackState::Good(message) if message.contains("2/3 speakers")));
    assert_eq!(world.fleet.summary(), "2/2");
}

#[test]
fn nodes_that_are_down_are_read_back_from_the_status() {
    let names = ["c.example", "d", "e", "f", "g", "h"];
    for number in 1..=names.len() {
        let mut world = World::good();
        world.fleet.down = names[..number].iter().map(ToString::to_string).collect();
        world.acting.extend(names.map(|name| (name.to_owned(), 6)));
        let ConditionUpdate::Is(.., message) = world.condition_update(ConditionType::Degraded) else { panic!() };

        let condition = crds::condition::condition(ConditionType::Degraded, true, "", format!("{message}. Another"));
        let (conditions, nodes_down) = (vec![condition], world.fleet.down.clone());
        let status = crds::stack_status::LoadBalancerStackStatus { conditions, nodes_down, ..Default::default() };
        let all = degraded::NodesDown { nodes: names[..number].to_vec(), has_more: false, others: "Another" };
        assert_eq!(degraded::NodesDown::of(&status), Some(all));
    }
}

#[test]
fn missing_net_admin_does_not_degrade_a_platform_that_cannot_keep_connections() {
    let mut world = World::good();
    world.configuration.as_mut().unwrap().content.node_rules = true;
    let note = crate::address::status::warnings::Warning::new(AnnouncementReason::RelayUnsupported, "eBPF".to_owned());
    world.holdings.as_mut().unwrap().warnings.push(note);
    assert_eq!(degraded::warnings(&world.observed_state()), []);
}

#[test]
fn change_is_failing_only_once_the_speakers_have_reported_or_cannot_start() {
    let fails = |world: &World| is_failing(&world.applied, &world.observed_state());
    let mut world = World::good();
    assert!(!fails(&world));
    world.holdings = Some(unannounced(true));
    assert!(fails(&world));

    world.acting.insert("a".to_owned(), 6);
    assert!(!fails(&world), "a speaker has not reported yet");
    world.fleet.missing = vec!["a".to_owned()];
    assert!(!fails(&world), "a speaker is starting");
    world.fleet.obstacles = vec!["its image cannot be pulled".to_owned()];
    assert!(fails(&world));
}
