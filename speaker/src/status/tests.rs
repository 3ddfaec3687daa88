use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use crds::condition::PreflightReason;
use serde_json::json;
use speaker_core::eligibility::Withheld;
use speaker_core::nodes::lives::Failure;

use super::*;
use crate::testing::{link, record_of};

const PORT: u16 = 7000;

#[test]
fn announced_address_is_listed_with_services_interfaces_and_note() {
    let mut decision = decision();
    decision.insert(addr(7), announced_on(&["eth0"], true));
    let status = of(&decision);
    assert_eq!(status.announcing_count, Some(1));
    assert_eq!(
        serde_json::to_value(&status.announcing).unwrap(),
        json!([{"address": "192.0.2.7", "services": ["default/x"], "interfaces": ["eth0"], "note": "OffSubnet"}])
    );
}

#[test]
fn pod_nodes_are_grouped_and_only_reporters_list_them() {
    let mut decision = decision();
    for (number, nodes) in [(1, &["a", "b"][..]), (2, &["a", "b"]), (4, &[])] {
        decision.pod_nodes.insert(addr(number), nodes.iter().map(|node| NodeName::from(*node)).collect());
    }
    let groups = json!([{"addresses": "192.0.2.4"}, {"addresses": "192.0.2.1-192.0.2.2", "nodes": ["a", "b"]}]);
    assert_eq!(json!(of(&decision).local_endpoints), groups);

    decision.rank = Rank { before: 3, after: 0 };
    assert_eq!(of(&decision).local_endpoints, []);
}

#[test]
fn foreign_host_that_claims_or_uses_an_address_is_named() {
    let mut decision = decision();
    decision.insert(addr(7), announced_on(&["eth0"], false));
    decision.insert(addr(8), withheld_for(Withheld::AddressInUse, None));
    decision.foreign_hosts = [7, 8].map(|number| (addr(number), speaker_core::Mac([2, 0, 0, 0, 0, number]))).into();
    let status = of(&decision);
    assert_eq!(status.announcing[0].claimed_by.as_deref(), Some("02:00:00:00:00:07"));
    let message = status.withheld[0].message.as_ref().unwrap();
    assert!(message.starts_with("02:00:00:00:00:08: a host without a speaker"), "{message}");
}

#[test]
fn only_addresses_without_an_owner_are_listed_as_withheld_but_all_are_counted() {
    let mut decision = decision();
    decision.insert(addr(1), withheld_for(Withheld::NotOwner, Some("b")));
    decision.insert(addr(2), withheld_for(Withheld::NoEndpoints, None));
    decision.insert(addr(3), withheld_for(Withheld::NoEndpoints, None));
    let status = of(&decision);
    assert_eq!((status.announcing_count, status.withheld_count), (Some(0), Some(3)));
    assert_eq!(status.unannounced_count, Some(2));
    let counts: Vec<_> = status.withheld_reasons.iter().map(|one| (one.reason.as_str(), one.count)).collect();
    assert_eq!(counts, [("NoEndpoints", 2), ("NotOwner", 1)]);
    let listed: Vec<_> = status.withheld.iter().map(|one| (one.address.as_str(), one.reason.as_str())).collect();
    assert_eq!(listed, [("192.0.2.2", "NoEndpoints"), ("192.0.2.3", "NoEndpoints")]);
    assert!(status.withheld[0].message.as_ref().unwrap().contains("has an endpoint"));
}

#[test]
fn lists_are_capped_and_counts_are_not() {
    let mut decision = decision();
    for number in 0..300_u32 {
        let address = IpAddr::V4(Ipv4Addr::from_bits(0xc000_0200 + number));
        decision.insert(address, announced_on(&["eth0"], false));
    }
    let status = of(&decision);
    assert_eq!((status.announcing.len(), status.announcing_count), (LIST_CAP, Some(300)));
    assert_eq!(status.announcing[0].address, "192.0.2.0");
    let rest = json!([{"protocol": "layer2", "addresses": "192.0.2.200-192.0.3.43"}]);
    assert_eq!(serde_json::to_value(&status.address_groups).unwrap(), rest);
}

#[test]
fn node_addresses_and_specific_messages_are_published() {
    let mut decision = Decision { node_addresses: crate::cluster::observe::own_addresses(&[link(1)]), ..decision() };
    decision.insert(addr(8), withheld_for(Withheld::NoInterface, None));
    decision.explanations.insert(addr(8), "no ens18".into());
    let status = of(&decision);
    assert_eq!(status.withheld[0].message.as_deref(), Some("no ens18"));
    let expected = json!([{"address": "192.0.2.1", "interface": "eth0", "role": "Interface"}]);
    assert_eq!(serde_json::to_value(&status.node_addresses).unwrap(), expected);
}

#[test]
fn preflight_failure_survives_a_restart_and_clears_when_fixed() {
    let findings = vec![
        Finding::new(PreflightReason::KernelAnswers, "the kernel answers"),
        Finding::new(PreflightReason::AnotherResponder, "another listens"),
    ];
    let failed = of(&Decision { findings: Some(findings), ..decision() });
    let condition = condition::get(&failed.conditions, ConditionType::PreflightFailed).unwrap();
    assert_eq!((condition.status.as_str(), condition.reason.as_str()), ("True", "KernelAnswers"));
    assert_eq!(condition.message, "the kernel answers; another listens");
    let later = Timestamp::from_second(2_000_000).unwrap();
    assert_eq!(status(&decision(), PORT, Some(1), &failed, later).conditions, failed.conditions, "after a restart");
    let fixed = status(&Decision { findings: Some(vec![]), ..decision() }, PORT, Some(1), &failed, later);
    assert!(condition::get(&fixed.conditions, ConditionType::PreflightFailed).is_none());
}

#[test]
fn warnings_name_their_addresses_and_survive_a_restart() {
    let finding = Finding::new(PreflightReason::NoReturnRoute, "no route");
    let finding = Finding { fix: Some("add one".to_owned()), addresses: vec![addr(7), addr(8)], ..finding };
    let mut far = decision();
    far.insert(addr(7), announced_on(&["ext0"], true));
    let warned = of(&Decision { findings: Some(vec![finding]), ..far.clone() });
    let expected =
        json!({"reason": "NoReturnRoute", "message": "no route", "fix": "add one", "addresses": "192.0.2.7-192.0.2.8"});
    assert_eq!(json!(warned.warnings[0]), expected);
    assert_eq!(
        (&*warned.warnings[1].reason, warned.warnings[1].addresses.as_deref()),
        ("OffSubnet", Some("192.0.2.7"))
    );
    assert_eq!(status(&far, PORT, Some(1), &warned, Timestamp::UNIX_EPOCH).warnings, warned.warnings);
}

#[test]
fn unhealthy_kube_proxy_is_a_warning_unless_the_node_has_drained() {
    let mut unhealthy = decision();
    unhealthy.record.kube_proxy = crds::speaker::KubeProxyHealth::Unhealthy;
    assert!(warnings::of_fitness(None, &of(&unhealthy)).unwrap().message.contains("cannot take over"));
    unhealthy.record.draining = true;
    assert_eq!(warnings::of_fitness(None, &of(&unhealthy)), None);
    unhealthy.insert(addr(7), announced_on(&["eth0"], false));
    assert_eq!(warnings::of_fitness(None, &of(&unhealthy)).unwrap().reason, "KubeProxySick");
}

#[test]
fn unreachable_speakers_are_named_until_they_are_reachable() {
    let nodes = |count: usize| Some((0..count).map(|number| format!("n{number}").into()).collect());
    let partial = of(&Decision { unreachable: nodes(7), ..decision() });
    let condition = condition::get(&partial.conditions, ConditionType::MembershipPartial).unwrap();
    assert_eq!((condition.status.as_str(), condition.reason.as_str()), ("True", "SpeakersUnheard"));
    assert!(condition.message.contains("n0, n1, n2, n3, n4 and 2 more nodes are ready"), "{}", condition.message);
    assert!(condition.message.contains("UDP port 7000 (spec.speakers.ports.gossip)"), "{}", condition.message);
    let gossip_disabled =
        of(&Decision { unreachable: nodes(1), gossip_disabled: Some("/keys/key: 44 bytes".into()), ..decision() });
    let message = &condition::get(&gossip_disabled.conditions, ConditionType::MembershipPartial).unwrap().message;
    assert!(message.contains("(/keys/key: 44 bytes)") && !message.contains("open UDP"), "{message}");
    let later = Timestamp::from_second(2_000_000).unwrap();
    assert_eq!(status(&decision(), PORT, Some(1), &partial, later).conditions, partial.conditions, "after a restart");
    let whole = status(&Decision { unreachable: nodes(0), ..decision() }, PORT, Some(1), &partial, later);
    assert!(condition::get(&whole.conditions, ConditionType::MembershipPartial).is_none());
}

#[test]
fn the_same_decision_later_gives_the_same_status() {
    let decision = decision();
    let first = of(&decision);
    let later = Timestamp::from_second(2_000_000).unwrap();
    assert_eq!(status(&decision, PORT, Some(1), &first, later), first);
}

#[test]
fn ready_condition_names_the_configuration_or_the_problem() {
    let ready = |decision: &Decision| {
        let status = of(decision);
        let [ready] = &status.conditions[..] else { panic!("one condition: {:?}", status.conditions) };
        (ready.type_.clone(), ready.status.clone(), ready.reason.clone(), ready.message.clone())
    };
    let (type_, status, reason, message) = ready(&decision());
    assert_eq!((type_.as_str(), status.as_str(), reason.as_str()), ("Ready", "True", "Succeeded"));
    assert_eq!(message, "Acting on configuration 4");
    let (_, status, reason, message) = ready(&Decision { configuration: None, ..decision() });
    assert_eq!((status.as_str(), reason.as_str()), ("False", "Progressing"));
    assert!(message.contains("lbstack-configuration"), "{message}");
    let (_, status, reason, message) = ready(&Decision { configuration_error: Some("pool x".into()), ..decision() });
    assert_eq!((status.as_str(), reason.as_str()), ("False", "InvalidValue"));
    assert!(message.contains("pool x") && message.contains("last good"), "{message}");
}

#[test]
fn foreign_conditions_are_removed_and_the_generation_is_set() {
    let mut present = SpeakerStatus::default();
    present.conditions.push(condition::condition(ConditionType::Stalled, true, "X", ""));
    let status = status(&decision(), PORT, Some(3), &present, Timestamp::UNIX_EPOCH);
    assert_eq!(status.conditions.len(), 1);
    assert_eq!((status.observed_generation, status.conditions[0].observed_generation), (Some(3), Some(3)));
}

#[test]
fn the_record_is_published_as_it_was_decided() {
    let status = of(&decision());
    assert_eq!((status.member, status.configuration, status.sessions), (Some(record_of(&link(1))), Some(4), None));
}

fn of(decision: &Decision) -> SpeakerStatus {
    status(decision, PORT, Some(1), &SpeakerStatus::default(), Timestamp::from_second(1_000_000).unwrap())
}

#[test]
fn only_dead_and_hung_nodes_get_a_vote() {
    let failures = [
        ("b", Failure::ShuttingDown),
        ("c", Failure::Returning),
        ("d", Failure::Hung),
        ("e", Failure::TakenOut),
        ("f", Failure::Dead),
    ];
    let mut decision = Decision { marks_pods: true, ..decision() };
    assert!(decision.set_failed_nodes(&failures.map(|(node, failure)| (node.into(), failure)).into()));
    assert_eq!(of(&decision).failed_nodes, ["d", "f"]);
}

#[test]
fn dead_nodes_are_published() {
    assert!(of(&decision()).dead_nodes.is_empty());
    assert_eq!(of(&Decision { dead_nodes: vec!["b".into(), "c".into()], ..decision() }).dead_nodes, ["b", "c"]);
    assert_eq!(of(&Decision { lost_nodes: vec!["b".into()], ..decision() }).lost_nodes, ["b"]);
}

#[test]
fn unready_services_have_their_own_capped_list() {
    let entry = |number: usize, address, cause| Unserved {
        service: ServiceName::new("web", &format!("s{number:03}")),
        address: addr(address),
        cause,
    };
    let unready =
        (0..=LIST_CAP).flat_map(|number| [1, 2].map(|address| entry(number, address, Cause::NoReadyEndpoints)));
    let status = of(&Decision {
        unserved: [(addr(1), unready.chain([entry(0, 1, Cause::NoEndpoints)]).collect())].into(),
        ..decision()
    });
    assert_eq!(Vec::from_iter(status.unserved.iter().map(|it| it.reason.as_str())), ["NoEndpoints"]);
    assert_eq!(status.unready_services.len(), LIST_CAP);
    assert_eq!(status.unready_services[..2], ["web/s000", "web/s001"]);
}

#[test]
fn unserved_services_are_published() {
    let cause = Cause::EndpointsDown(vec!["c".into()]);
    let entry = Unserved { service: ServiceName::new("web", "shop"), address: [192, 0, 2, 1].into(), cause };
    let unserved = [(entry.address, [entry].into())].into();
    let expected =
        serde_json::json!([{"service": "web/shop", "address": "192.0.2.1", "reason": "EndpointsDown", "nodes": ["c"]}]);
    assert_eq!(serde_json::json!(of(&Decision { unserved, ..decision() }).unserved), expected);
}

#[test]
fn interface_without_carrier_is_a_warning_although_other_nodes_announce() {
    let status = of(&Decision { without_carrier: vec!["eth1".into()], ..decision() });
    assert!(status.warnings.iter().any(|it| it.reason == "NoCarrier" && it.message.contains("eth1")));
}

fn decision() -> Decision {
    Decision { informed: true, configuration: Some(4), record: record_of(&link(1)), ..Decision::nothing("a".into()) }
}

fn addr(byte: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(192, 0, 2, byte))
}

fn announced_on(interfaces: &[&str], off_subnet: bool) -> AddressDecision {
    let interfaces = interfaces.iter().map(|name| (*name).into()).collect::<Arc<_>>();
    entry(Some("a"), Outcome::Announce { interfaces, off_subnet })
}

fn withheld_for(reason: Withheld, owner: Option<&str>) -> AddressDecision {
    entry(owner, Outcome::Withheld(reason))
}

fn entry(owner: Option<&str>, outcome: Outcome) -> AddressDecision {
    AddressDecision { services: [ServiceName::new("default", "x")].into(), owner: owner.map(Into::into), outcome }
}

#[test]
fn node_that_is_taken_out_says_so_and_does_not_blame_kube_proxy() {
    let mut out = decision();
    out.record.kube_proxy = crds::speaker::KubeProxyHealth::Unhealthy;
    let warning = warnings::of_fitness(Some(speaker_core::fitness::Cause::NotForwarding), &of(&out)).unwrap();
    assert_eq!(warning.reason, "NodeNotForwarding");
    assert!(warning.message.contains("taken out by fastFailover.paths"), "{warning:?}");
}

#[test]
fn only_a_new_accusation_makes_probe_results_urgent() {
    use crds::reachability::{ProbeResult, ReachableReason};
    let failing = |last, suspects_pod| {
        let mut result = ProbeResult::new("b", "80/TCP", ReachableReason::NoAnswer, &[addr(last)]);
        result.suspects_pod = suspects_pod;
        SpeakerStatus { probes: vec![result], ..SpeakerStatus::default() }
    };
    let is_urgent = |(before, after)| {
        urgency::of(&failing(7, before), &failing(8, after), false).contains(&urgency::Urgency::Election)
    };
    assert_eq!([(true, false), (true, true), (false, false)].map(is_urgent), [true, false, false]);
}
