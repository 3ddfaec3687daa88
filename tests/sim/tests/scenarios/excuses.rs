//! The judge has no excuse that it does not need.

use sim::{Excuse, Options, Scenario};

/// For each excuse, the seed, the cluster and the steps of a scenario that needs it.
const SCENARIOS: &[(Excuse, u64, &str, &str)] = &[
    (Excuse::SlowCatchUp, 402, "nodes:3 servers:1 production host-network,lan-local:1", "+5s-shutdown:0@0"),
    (
        Excuse::ProxyMissesNewPod,
        9_000_164,
        "nodes:3 servers:3 production cilium lan-local:1",
        "roll-application+unplug:1@1056",
    ),
    (Excuse::OverloadedPod, 553, "nodes:2 servers:1 lan-cluster:2", "overload:0"),
    (Excuse::UnseenExit, 17, "nodes:2 servers:1 production routed-cluster-udp:1", "roll-application+hang:0@1400"),
    (Excuse::LagAfterServersDeath, 565, "nodes:2 servers:1 lan-cluster:2", "overload:0+unplug:0@562"),
    (Excuse::LagOfApiServer, 796, "nodes:3 servers:3 production routed-cluster-udp:3", "overload:1+frozen-api@3074"),
    (
        Excuse::LagAfterShortCut,
        881,
        "nodes:4 servers:1 recommended bfd fast-routes routed-cluster:2",
        "roll-application+4s-unplug:2@1520",
    ),
    (
        Excuse::LagWithoutHeartbeats,
        582,
        "nodes:3 servers:3 recommended routed-cluster-udp:2",
        "overload:0+unplug:2@2030",
    ),
    (Excuse::LagOnTwoNodes, 187, "nodes:2 servers:1 fast-routes routed-cluster:2", "roll-application+unplug:1@2998"),
    (
        Excuse::LagWithAllPods,
        5_300_942,
        "nodes:3 servers:3 production lan-cluster:1 lan-cluster:1 lan-cluster:1 lan-cluster:3",
        "roll-application+unplug:2@2377",
    ),
    (
        Excuse::DeadRouteBeatsDrained,
        234,
        "nodes:3 servers:1 recommended routed-local:2",
        "commit:60 cordon:1 +long-unplug:2@0",
    ),
    (Excuse::UnprobedUdp, 265, "nodes:3 servers:1 production bfd routed-cluster-udp:1", "+flush:0@2757"),
    (
        Excuse::FirewallWithoutPod,
        153,
        "nodes:3 servers:1 production bfd routed-cluster:2",
        "overload:0+firewall:1@4420",
    ),
    (Excuse::FirewallUnprobed, 224, "nodes:3 servers:1 recommended routed-local:3", "overload:0+flush:0@2359"),
    (Excuse::TwoAnnouncers, 491, "nodes:3 servers:1 recommended lossy lan-local:2", "roll-application+flush:0@0"),
    (
        Excuse::HostNetworkAnswers,
        314,
        "nodes:3 servers:1 production api-server lan-local:1 host-network,lan-cluster:2 lan-cluster:1",
        "drain:1+unplug:0@331 drain:2+firewall:0@1064",
    ),
    (Excuse::HostNetworkOnTwoNodes, 573, "nodes:2 servers:1 production host-network,routed-cluster:2", "+firewall:1@0"),
    (
        Excuse::HiddenFlush,
        1_799_169_027_037,
        "nodes:3 servers:1 production lan-cluster:3",
        "reboot:0+shutdown:2@6952 +flush:1@11695",
    ),
    (Excuse::MarkingPause, 622, "nodes:4 servers:1 production lan-cluster-udp:2", "+unplug:3@2329 +unplug:3@2605"),
    (
        Excuse::UdpFlowOutsidePlainDeath,
        735,
        "nodes:3 servers:0 recommended routed-cluster-udp:3",
        "roll-application+unplug:0@1313",
    ),
    (Excuse::UnprobedFirstNode, 624, "nodes:3 servers:0 production routed-cluster:1", "cordon:0+1000s-firewall:0@0"),
    (Excuse::OutageOutlastsTcp, 655, "nodes:3 servers:0 production routed-cluster:1", "+1000s-firewall:0@0"),
    (
        Excuse::BlamedForOverload,
        18,
        "nodes:3 servers:1 production cilium routed-local:3 routed-cluster-udp:1",
        "overload:0+frozen-api@2470",
    ),
    (Excuse::MisledProbes, 351, "nodes:3 servers:1 production cilium lan-local:2", "roll-application+frozen-api@2312"),
    (
        Excuse::AddressHasPartner,
        0,
        "nodes:3 servers:0 recommended lan-cluster-shared:1 lan-cluster-shared:1",
        "cordon:0",
    ),
    (Excuse::AddressOfOverloadedPod, 68, "nodes:3 servers:1 production lan-cluster-udp:1", "overload:1"),
    (
        Excuse::AddressTakenByOtherAnnouncer,
        9_000_184,
        "nodes:6 servers:3 production cilium lan-cluster:1 lan-cluster-shared:1",
        "+other-announcer:2@9946",
    ),
    (
        Excuse::PartnerNeedsResets,
        496,
        "nodes:3 servers:3 production lan-cluster-shared:1 lan-cluster-shared:1",
        "+hang:0@1755 +unplug:2@6810",
    ),
    (Excuse::Misrouted, 234, "nodes:3 servers:1 recommended routed-local:2", "commit:60 cordon:1 +long-unplug:2@0"),
    (
        Excuse::OtherAnnouncerStatus,
        9_000_006,
        "nodes:3 servers:1 production lan-cluster-shared:2 lan-cluster:1",
        "+other-announcer:0@876",
    ),
    (
        Excuse::ForecastInMarkingPause,
        882,
        "nodes:3 servers:1 production cilium lan-cluster:3",
        "+unplug:1@10851 +hang:1@264",
    ),
    (Excuse::LuckOfOwner, 37, "nodes:2 servers:1 recommended lan-local:2", "overload:0+flush:1@8324"),
    (Excuse::LuckOfSession, 55, "nodes:3 servers:3 production routed-local:1", "+22s-unplug:1@5335"),
    (Excuse::LastPodMarked, 909, "nodes:3 servers:3 production cilium routed-cluster:2", "overload:2+2s-unplug:1@114"),
    (
        Excuse::LuckOfWatch,
        5_200_266,
        "nodes:3 servers:1 production lan-cluster:1",
        "new-node:2+10s-power-cut:0@1191 +slow-api@218 roll-application+8s-unplug:0@1603",
    ),
    (
        Excuse::LuckOfEviction,
        5_701_144,
        "nodes:3 servers:1 production lan-cluster:1 lan-cluster:1 host-network,lan-local:1",
        "cordon:1 reboot:2+power-cut:0@3401",
    ),
    (
        Excuse::MoveFromFirewall,
        70_697,
        "nodes:4 servers:0 recommended host-network,routed-cluster:1 routed-cluster:2",
        "+firewall:0@124",
    ),
    (Excuse::MoveByOutbidding, 712, "nodes:3 servers:0 recommended fast-routes routed-cluster:1", "+2s-hang:0@2126"),
    (Excuse::MoveInBothRuns, 1_045_448, "nodes:3 servers:3 recommended lan-cluster:3", "cordon:2 drain:0"),
    (Excuse::LossInBothRuns, 567, "nodes:3 servers:1 recommended routed-cluster:1", "+8s-unplug:0@10722"),
];

#[test]
fn each_excuse_is_listed_once() {
    assert_eq!(Vec::from_iter(SCENARIOS.iter().map(|(excuse, ..)| *excuse)), Excuse::all());
}

#[test]
#[ignore = "slow without optimization; `make scenarios` runs it"]
fn each_excuse_has_a_scenario_that_fails_only_without_it() {
    let mut problems = Vec::new();
    for &(excuse, seed, layout, steps) in SCENARIOS {
        let scenario = Scenario::parse(seed, layout, steps).expect("the scenario is valid");
        if let Some((_, finding)) = scenario.run(Options::default()) {
            problems.push(format!("{excuse}: make sim {scenario} finds {finding}"));
        } else if scenario.run(Options { without: Some(excuse), ..Options::default() }).is_none() {
            problems.push(format!("{excuse}: delete it, unless `make sim WITHOUT={excuse}` finds another scenario"));
        }
    }
    assert!(problems.is_empty(), "{problems:#?}");
}
