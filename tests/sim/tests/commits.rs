//! Fixed replays of `make sim-commits`. `make scenarios` runs the ignored ones.

use sim::commits::{Excuse, Scenario, Symptom, Tally};

const LAN: &str = r#"pools.lan={"addresses":["192.168.33.200-192.168.33.209"]}"#;
const DMZ: &str = r#"pools.dmz={"addresses":["192.168.44.200-192.168.44.209"]}"#;
const ROUTED: &str =
    r#"pools.routed={"addresses":["10.0.0.0/28"]}+bgpAdvertisements.routed={"ipAddressPools":["routed"]}"#;
const ROUTER1: &str = r#"bgpPeers.router1={"myASN":64500,"peerASN":64501,"peerAddress":"192.168.33.2"}"#;
const ROUTER2: &str = r#"bgpPeers.router2={"myASN":64500,"peerASN":64502,"peerAddress":"192.168.33.6"}"#;
const APP: &str = r#"services.app={"pods":"a"}"#;
const ONLY_EXPOSED: &str = r#"l2Advertisements.lan.serviceSelectors=[{"matchLabels":{"expose":"yes"}}]"#;
const TEAM_POOL: &str = r#"pools.team={"addresses":["192.168.33.210/31"],"serviceAllocation":{"namespaces":["team"]}}"#;
const TEAM_APP: &str = r#"services.api={"pods":"a","namespace":"team"}"#;

/// Each step is a list of parts.
fn scenario(shape: &str, steps: &[&[&str]]) -> Scenario {
    let steps = Vec::from_iter(steps.iter().map(|parts| parts.join("+")));
    Scenario::parse(shape, &steps.join(" ")).expect("the steps are valid")
}

/// The last step, and no earlier one, has exactly these symptoms.
#[track_caller]
fn expect(symptoms: &[Symptom], shape: &str, steps: &[&[&str]]) -> Tally {
    let (scenario, mut tally) = (scenario(shape, steps), Tally::default());
    let (played, findings) = scenario.run(false, &mut tally);
    let found = Vec::from_iter(findings.iter().map(|finding| finding.symptom));
    assert!(found == symptoms && played == scenario, "{findings:?} in: make sim-commits {played}");
    assert_eq!(tally.commits + tally.faults, steps.len() as u64, "a step was refused: make sim-commits {scenario}");
    tally
}

#[test]
fn replay_makes_the_same_writes_each_time() {
    let steps: [&[&str]; 1] = [&[LAN, ROUTER1, APP, "order:7", "leader-dies:4"]];
    assert_eq!(expect(&[], "nodes:2 routers:1", &steps), expect(&[], "nodes:2 routers:1", &steps));
}

#[test]
#[ignore = "make scenarios"]
fn text_of_a_drawn_run_replays_it_exactly() {
    let shape = "nodes:2 dmz:a routers:1".parse().unwrap();
    let (mut first, mut second) = (Tally::default(), Tally::default());
    let (drawn, findings) = Scenario::draw(1, Some(&shape), None, &mut first);

    let parsed = Scenario::parse(&drawn.shape(), &drawn.steps()).unwrap();
    assert_eq!(parsed.run(false, &mut second), (drawn, findings));
    assert!(first.commits > 1 && first == second, "{first:?}, then {second:?}");
}

#[test]
#[ignore = "make scenarios"]
fn short_search_has_no_finding() {
    let mut tally = Tally::default();
    for seed in 1..=8 {
        let (scenario, findings) = Scenario::draw(seed, None, None, &mut tally);
        assert!(findings.is_empty(), "{findings:?} in: make sim-commits {scenario}");
    }
    assert!(tally.holds > 0 && tally.faults > 0, "{tally:?}");
}

#[test]
fn every_part_survives_its_text() {
    let shape = "nodes:3 dmz:ac routers:2 filter defect:half-commit metallb";
    let steps = format!(
        "{LAN}+{APP}+order:7+leader-dies:3 pools.lan=null+approve revert down:router2 down:c.eth1@5s delete:ledger"
    );
    let parsed = Scenario::parse(shape, &steps).unwrap();
    assert_eq!((parsed.shape(), parsed.steps()), (shape.to_owned(), steps));
}

#[test]
fn impossible_shapes_and_steps_are_refused() {
    for (shape, step) in [("nodes:6", LAN), ("dmz:b", LAN), ("", "down:router1"), ("", "down:a.eth0"), ("", "pools={")]
    {
        assert!(Scenario::parse(shape, step).is_err(), "{shape} {step}");
    }
}

#[test]
fn commit_that_violates_the_schema_is_not_applied() {
    let mut tally = Tally::default();
    let steps: [&[&str]; 3] = [&[LAN], &["pools.lan.paused=7"], &[r#"pools.lan.addresses=["192.168.33.300"]"#]];
    assert_eq!(scenario("", &steps).run(false, &mut tally).1, []);
    assert_eq!(tally.commits, 1);
}

/// Correct commits, and mistakes that the guard holds, give no finding.
mod clean {
    use super::*;

    #[test]
    fn stack_is_held_approved_and_reverted() {
        let wrong_interface = r#"l2Advertisements.lan.interfaces=["eht0"]"#;
        let steps: [&[&str]; 5] = [&[LAN, APP], &[wrong_interface], &["leader-dies:0"], &["approve"], &["revert"]];
        assert_eq!(expect(&[], "nodes:2", &steps).holds, 1);
    }

    #[test]
    fn separate_objects_get_a_second_router_and_survive_faults() {
        let install = [ROUTED, ROUTER1, r#"services.app={"pods":"b","local":true}"#, "order:3"];
        expect(&[], "nodes:2 routers:2 objects", &[&install, &[ROUTER2], &["down:router1@3s"], &["delete:daemonset"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn peer_without_a_node_may_keep_the_stack_from_being_ready() {
        expect(&[], "routers:1", &[&[ROUTER1, r#"bgpPeers.router1.nodeSelectors=[{"matchLabels":{"host":"x"}}]"#]]);
    }

    #[test]
    fn metallb_objects_get_a_pool_on_a_second_subnet() {
        let second = [DMZ, r#"services.dmz={"pods":"b","pool":"dmz"}"#, "order:5"];
        expect(&[], "nodes:2 dmz:a metallb", &[&[LAN, "l2Advertisements.all={}", APP], &second, &["down:a.eth1@3s"]]);
    }
}

/// The correct changes of a cluster's first week. The guard holds only those that take a working path.
mod first_week {
    use super::*;

    const LAYER2: &str = r#"l2Advertisements.lan={"ipAddressPools":["lan"]}"#;
    const IN_LAN: &str = r#"services.app={"pods":"a","pool":"lan"}"#;
    const IN_ROUTED: &str = r#"services.db={"pods":"b","pool":"routed"}"#;

    /// The number of holds that these steps meet in a cluster with a LAN and one routed pool.
    #[track_caller]
    fn holds(steps: &[&[&str]]) -> u64 {
        let install: &[&str] = &[LAN, LAYER2, ROUTED, ROUTER1, IN_LAN, IN_ROUTED];
        expect(&[], "nodes:3 routers:2", &[&[install], steps].concat()).holds
    }

    #[test]
    #[ignore = "make scenarios"]
    fn additions_are_applied() {
        let pool = r#"pools.second={"addresses":["10.0.1.0/28"]}"#;
        let advertisement = r#"bgpAdvertisements.second={"ipAddressPools":["second"],"peers":["router2"]}"#;
        assert_eq!(holds(&[&[TEAM_POOL, TEAM_APP], &[ROUTER2, pool, advertisement]]), 0);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn services_move_and_retire_without_an_approval() {
        let renumber = [r#"onRemoval="Renumber""#, r#"drainFor="3s""#, r#"pools.lan.addresses=["192.168.33.220/30"]"#];
        let retire = ["services.db=null", "pools.routed=null", "bgpAdvertisements.routed=null"];
        assert_eq!(holds(&[&renumber, &[r#"services.db.pool="lan""#], &retire]), 0);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn dead_router_is_replaced_under_either_name_or_retired() {
        let same_name = [r#"bgpPeers.router1.peerAddress="192.168.33.6""#, "bgpPeers.router1.peerASN=64502"];
        for change in [&same_name[..], &["bgpPeers.router1=null", ROUTER2], &["bgpPeers.router1=null"]] {
            assert_eq!(holds(&[&["down:router1"], change]), 0, "{change:?}");
        }
    }

    #[test]
    #[ignore = "make scenarios"]
    fn working_router_and_working_routes_go_only_with_an_approval() {
        assert_eq!(holds(&[&[ROUTER2], &["bgpPeers.router1=null"], &["approve"]]), 1);
        let [both, one] =
            [r#"["lan","routed"]"#, r#"["routed"]"#].map(|it| format!("bgpAdvertisements.routed.ipAddressPools={it}"));
        assert_eq!(holds(&[&[&both], &[&one], &["approve"]]), 1);
    }
}

/// Each excuse spares a finding.
mod excuses {
    use super::*;

    #[track_caller]
    fn expect_excuse(excuse: Excuse, shape: &str, steps: &[&[&str]]) {
        assert_eq!(Vec::from_iter(expect(&[], shape, steps).excuses.into_keys()), [excuse]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn router_discards_an_aggregate() {
        let aggregate = "bgpAdvertisements.routed.aggregationLength=28";
        expect_excuse(Excuse::RouterFilter, "routers:1 filter", &[&[ROUTED, ROUTER1, APP], &[aggregate]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn pool_arrives_after_its_service_was_announced() {
        expect_excuse(Excuse::LatePool, "", &[&[LAN], &[TEAM_POOL, TEAM_APP, "order:17"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn range_is_mistyped_under_renumber() {
        let install = [LAN, APP, r#"onRemoval="Renumber""#, r#"drainFor="3s""#];
        expect_excuse(Excuse::MistypedRange, "", &[&install, &[r#"pools.lan.addresses=["192.168.3.200/29"]"#]]);
    }
}

/// The search has found a fault in each of these.
mod rules {
    use super::*;

    #[test]
    #[ignore = "make scenarios"]
    fn local_service_keeps_its_nodes() {
        let install = [LAN, r#"services.app={"pods":"a","local":true}"#];
        let only_b = r#"l2Advertisements.lan.nodeSelectors=[{"matchLabels":{"host":"b"}}]"#;
        expect(&[], "nodes:2", &[&install, &[only_b]]);
    }

    #[test]
    fn lost_selector_is_held() {
        expect(&[], "", &[&[LAN, APP, ONLY_EXPOSED], &["l2Advertisements.lan.serviceSelectors=null"]]);
    }

    #[test]
    fn corrected_range_replaces_a_dead_address() {
        let install = [r#"pools.lan={"addresses":["192.168.3.200/29"]}"#, APP];
        expect(&[], "", &[&install, &[LAN]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn mistyped_address_of_an_only_session_is_held() {
        let typo = r#"bgpPeers.router1.peerAddress="192.168.33.3""#;
        expect(&[], "routers:1", &[&[ROUTED, ROUTER1, APP], &[typo]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn first_router_does_not_get_the_lan() {
        expect(&[], "routers:1", &[&[LAN, APP], &[ROUTED, ROUTER1]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn whole_commit_picks_the_pool() {
        expect(&[], "", &[&[LAN], &[TEAM_POOL, TEAM_APP, "order:830"]]);
    }

    #[test]
    fn revert_of_a_failed_peer_is_applied() {
        let wrong_asn = [ROUTER1, "bgpPeers.router1.peerASN=64502"];
        expect(&[], "routers:1", &[&[LAN, APP], &wrong_asn, &["revert"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn grown_pool_leaves_its_neighbor_alone() {
        let second =
            [r#"pools.lan2={"addresses":["192.168.33.210/31"]}"#, r#"services.app={"pods":"a","pool":"lan2"}"#];
        let grown = r#"pools.lan.addresses=["192.168.33.200-192.168.33.210"]"#;
        expect(&[], "metallb", &[&[LAN, "l2Advertisements.all={}"], &second, &[grown]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn hold_outlasts_an_interface_that_flaps() {
        let install = [DMZ, APP, r#"l2Advertisements.dmz.interfaces=["eth1"]"#];
        let typo = r#"l2Advertisements.dmz.interfaces=["eht1"]"#;
        expect(&[], "dmz:a", &[&install, &[typo], &["down:a.eth1@5s"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn deleted_speakers_return_during_a_hold() {
        let steps: [&[&str]; 4] = [&[LAN, APP], &[ONLY_EXPOSED], &["leader-dies:0"], &["delete:daemonset"]];
        expect(&[], "", &steps);
    }

    #[test]
    fn planned_approval_is_accepted() {
        let install = [LAN, "l2Advertisements.lan={}", APP];
        expect(&[], "objects", &[&install, &["l2Advertisements.lan=null", "approve"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn hold_of_half_a_commit_has_the_planned_id_under_any_leader() {
        let steps: [&[&str]; 3] =
            [&[ROUTED, ROUTER1, APP], &["bgpPeers.router1=null", ROUTER2], &["approve", "leader-dies:0"]];
        assert_eq!(expect(&[], "routers:2 objects", &steps).holds, 1);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn only_router_is_removed_after_its_death() {
        let steps: [&[&str]; 3] = [&[ROUTED, ROUTER1, APP], &["down:router1"], &["bgpPeers.router1=null"]];
        assert_eq!(expect(&[], "routers:1", &steps).holds, 0);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn held_placement_has_its_own_id_and_plan_ignores_the_report_of_a_deselected_node() {
        let install = [LAN, "l2Advertisements.lan={}", r#"services.app={"pods":"b","local":true}"#];
        let (harmless, only_a) = ("pools.lan.avoidBuggyIPs=true", r#"speakers.nodeSelector={"host":"a"}"#);
        expect(&[], "nodes:2 objects", &[&install, &[harmless], &[only_a], &["approve"], &[ONLY_EXPOSED]]);
    }

    #[test]
    fn dead_router_is_replaced() {
        let steps: [&[&str]; 3] = [&[ROUTED, ROUTER1, APP], &["down:router1"], &["bgpPeers.router1=null", ROUTER2]];
        expect(&[], "routers:2", &steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn hold_outlasts_a_deleted_speaker() {
        expect(&[], "", &[&[LAN, APP], &[ONLY_EXPOSED], &["delete:speaker"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn only_session_of_a_local_service_is_guarded() {
        let locals = [r#"services.a={"pods":"a","local":true}"#, r#"services.b={"pods":"b","local":true}"#];
        let install = [LAN, ROUTER1, locals[0], locals[1]];
        expect(&[], "nodes:2 routers:1", &[&install, &["bgpPeers.router1.peerASN=64502"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn draining_address_keeps_no_advertisement_for_its_whole_pool() {
        let moved = r#"pools.lan.addresses=["192.168.33.210/31"]"#;
        let steps: [&[&str]; 4] = [
            &[LAN, "l2Advertisements.lan={}", APP],
            &[moved],
            &[r#"services.new={"pods":"a"}"#],
            &["l2Advertisements.lan=null"],
        ];
        expect(&[], "objects", &steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn announcement_that_reaches_nobody_is_not_guarded() {
        expect(&[], "", &[&[r#"pools.lan={"addresses":["10.0.0.0/28"]}"#, APP], &[ONLY_EXPOSED]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn plan_blames_the_edited_one_of_two_overlapping_pools() {
        let overlap = r#"pools.lan.addresses=["192.168.44.200"]"#;
        expect(&[], "objects", &[&[LAN], &[DMZ], &[overlap]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn deleted_history_returns_with_its_hold() {
        expect(&[], "", &[&[LAN, APP], &[ONLY_EXPOSED], &["delete:history"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn service_of_the_speakers_returns_during_a_hold() {
        let steps: [&[&str]; 4] = [&[LAN, APP], &[ONLY_EXPOSED], &["leader-dies:0"], &["delete:service"]];
        expect(&[], "", &steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn revert_of_a_mistyped_renumbering_replaces_the_dead_address() {
        let typo = [r#"pools.lan.addresses=["192.168.3.200/29"]"#, r#"onRemoval="Renumber""#, r#"drainFor="3s""#];
        expect(&[], "", &[&[LAN, APP], &typo, &["revert"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn plan_does_not_take_a_held_release_as_done() {
        let install = [LAN, DMZ, APP, r#"onRemoval="Release""#];
        assert_eq!(expect(&[], "dmz:a", &[&install, &["pools.dmz=null"], &["revert"]]).holds, 1);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn stack_is_degraded_without_the_only_interface_of_a_subnet() {
        expect(&[], "dmz:a", &[&[DMZ, APP], &["down:a.eth1"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn history_has_the_outage_of_an_approved_class() {
        expect(&[], "", &[&[LAN, APP], &[r#"loadBalancerClass="other""#], &["approve"], &["leader-dies:0"]]);
        expect(&[], "", &[&[LAN, APP], &[r#"loadBalancerClass="other""#], &["approve", "leader-dies:3"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn history_has_an_outage_that_began_as_the_leader_died() {
        expect(&[], "", &[&[LAN, APP], &[ONLY_EXPOSED], &["approve", "leader-dies:7"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn renumbering_into_a_range_that_was_mistyped_earlier_is_held() {
        let typo = r#"pools.lan.addresses=["192.168.3.200/29"]"#;
        let renumber = [r#"onRemoval="Renumber""#, r#"drainFor="3s""#];
        let tally = expect(&[], "", &[&[LAN, APP], &[typo], &renumber]);
        assert!(tally.holds == 1 && tally.excuses.is_empty(), "{tally:?}");
    }

    #[test]
    #[ignore = "make scenarios"]
    fn restored_pool_without_its_advertisement_is_held() {
        let (install, removal) = ([LAN, "l2Advertisements.lan={}", APP], ["l2Advertisements.lan=null", "approve"]);
        let steps: [&[&str]; 5] = [&install, &["pools.lan=null"], &removal, &[LAN], &["approve"]];
        assert_eq!(expect(&[], "metallb", &steps).holds, 2);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn renumbering_into_another_subnet_is_held() {
        let install = [LAN, DMZ, APP, r#"onRemoval="Renumber""#, r#"drainFor="3s""#];
        assert_eq!(expect(&[], "dmz:a", &[&install, &["pools.dmz=null"], &["approve"]]).holds, 1);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn router_is_not_replaced_by_two_commits_in_either_order() {
        let (address, asn) = (r#"bgpPeers.router1.peerAddress="192.168.33.6""#, "bgpPeers.router1.peerASN=64502");
        for [first, second] in [[address, asn], [asn, address]] {
            assert_eq!(expect(&[], "nodes:2 routers:2", &[&[LAN, ROUTER1, APP], &[first], &[second]]).holds, 1);
        }
    }

    #[test]
    #[ignore = "make scenarios"]
    fn service_waits_for_pools_that_are_postponed() {
        let steps: [&[&str]; 2] = [&[LAN, "requireApproval=true"], &[TEAM_POOL, TEAM_APP, "order:713"]];
        assert!(expect(&[], "", &steps).excuses.is_empty());
    }

    #[test]
    #[ignore = "make scenarios"]
    fn service_waits_for_pools_whose_approval_needs_another_object() {
        let install = [LAN, "l2Advertisements.all={}", "requireApproval=true"];
        let moved = r#"pools.lan.addresses=["192.168.33.220-192.168.33.229"]"#;
        let steps: [&[&str]; 3] = [&install, &[moved], &["l2Advertisements.more={}", APP, "approve"]];
        assert!(expect(&[], "objects", &steps).excuses.is_empty());
    }

    #[test]
    #[ignore = "make scenarios"]
    fn node_outside_the_last_pools_subnet_calls_nobody_dead() {
        expect(&[], "nodes:3 dmz:ab", &[&[DMZ, LAN, r#"services.app={"pods":"b"}"#], &["pools.lan=null"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn lost_interface_does_not_end_the_hold_of_an_omission() {
        let install = [DMZ, ROUTER1, r#"l2Advertisements.dmz={"interfaces":["eth1"]}"#, APP];
        let steps: [&[&str]; 3] = [&install, &["l2Advertisements.dmz=null"], &["down:a.eth1"]];
        assert_eq!(expect(&[], "dmz:a routers:1", &steps).holds, 1);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn speakers_move_to_a_new_node_only_within_its_own_subnet() {
        let [on_a, on_b] = ["a", "b"].map(|node| format!(r#"speakers.nodeSelector={{"host":"{node}"}}"#));
        for (pool, holds) in [(DMZ, 1), (LAN, 0)] {
            assert_eq!(expect(&[], "nodes:2 dmz:a", &[&[pool, APP, &on_a], &[&on_b]]).holds, holds);
        }
    }

    #[test]
    #[ignore = "make scenarios"]
    fn address_stays_unused_while_the_speakers_restart() {
        let install = [LAN, r#"pools.dmz={"addresses":["192.168.54.200/29"]}"#, r#"services.app={"pods":"ab"}"#];
        expect(&[], "nodes:2", &[&install, &["delete:daemonset"], &["pools.dmz=null"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn advertisement_without_any_peer_leaves_the_stack_ready() {
        expect(&[], "routers:1 metallb", &[&[ROUTED, APP], &["down:router1@2s"]]);
    }
}

/// Each deliberate defect has its symptom, in steps that have none without it.
mod defects {
    use super::*;

    #[track_caller]
    fn expect_defect(defect: &str, symptom: Symptom, shape: &str, steps: &[&[&str]]) {
        let (_, findings) = scenario(&format!("{shape} defect:{defect}"), steps).run(false, &mut Tally::default());
        assert!(findings.iter().any(|finding| finding.symptom == symptom), "{findings:?}");
        expect(&[], shape, steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn guard_that_knows_no_pods_cuts_off_a_local_service() {
        let install = [LAN, r#"services.app={"pods":"a","local":true}"#];
        let only_b = r#"l2Advertisements.lan.nodeSelectors=[{"matchLabels":{"host":"b"}}]"#;
        expect_defect("blind-to-pods", Symptom::Loss, "nodes:2", &[&install, &[only_b]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn unguarded_only_session_loses_its_router() {
        let steps: [&[&str]; 2] = [&[LAN, ROUTER1, APP], &["bgpPeers.router1.ttlSecurity=1"]];
        expect_defect("unguarded-session", Symptom::Loss, "routers:1", &steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn fault_that_ends_a_hold_loses_a_service() {
        expect_defect("fault-approves", Symptom::Loss, "", &[&[LAN, APP], &[ONLY_EXPOSED], &["delete:speaker"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn leader_that_forgets_the_speakers_leaves_them_deleted() {
        let steps: [&[&str]; 4] = [&[LAN, APP], &[ONLY_EXPOSED], &["leader-dies:0"], &["delete:daemonset"]];
        expect_defect("forgotten-speakers", Symptom::Loss, "", &steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn applied_omission_exposes_a_service() {
        let steps: [&[&str]; 2] = [&[LAN, ROUTER1, APP, "l2Advertisements.lan={}"], &["l2Advertisements.lan=null"]];
        expect_defect("omission-widens", Symptom::Exposure, "routers:1", &steps);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn half_a_commit_picks_another_pool_than_plan() {
        expect_defect("half-commit", Symptom::OtherAddress, "", &[&[LAN], &[TEAM_POOL, TEAM_APP]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn address_that_counts_as_used_outlasts_the_correction_of_its_range() {
        let install = [r#"pools.lan={"addresses":["192.168.3.200/29"]}"#, APP];
        expect_defect("dead-address-stays", Symptom::DeadAddress, "", &[&install, &[LAN]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn default_of_the_applier_changes_the_planned_id() {
        let steps: [&[&str]; 2] = [&[LAN, APP, "l2Advertisements.lan={}"], &["l2Advertisements.lan=null"]];
        expect_defect("defaults-in-id", Symptom::OtherId, "objects", &steps);
    }
}

/// The faults that the product has today. Whoever corrects one expects no symptom here.
mod known_faults {
    use super::*;

    #[test]
    #[ignore = "make scenarios"]
    fn omission_is_held_although_its_router_is_dead() {
        let install = [LAN, ROUTER1, APP, "l2Advertisements.lan={}"];
        expect(&[Symptom::NeedlessHold], "routers:1", &[&install, &["down:router1"], &["l2Advertisements.lan=null"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn history_lacks_the_outage_of_a_move_as_the_leader_died() {
        let app = r#"services.app={"pods":"a","pool":"dmz"}"#;
        let install = [
            LAN,
            DMZ,
            r#"l2Advertisements.dmz={"ipAddressPools":["dmz"],"serviceSelectors":[{"matchLabels":{"a":"b"}}]}"#,
            app,
        ];
        expect(
            &[Symptom::WrongHistory],
            "",
            &[&install, &[r#"services.app.pool="lan""#], &["revert", "leader-dies:2"]],
        );
    }

    #[test]
    #[ignore = "make scenarios"]
    fn history_lacks_the_outage_of_a_service_that_only_bgp_served() {
        let install = [DMZ, ROUTER1, r#"services.app={"local":true,"pods":"b"}"#];
        expect(&[Symptom::WrongHistory], "nodes:2 dmz:a routers:1", &[&install, &["down:router1"]]);
    }

    #[test]
    #[ignore = "make scenarios"]
    fn fault_applies_a_stopped_rollout_of_a_wrong_address() {
        let typo = r#"bgpPeers.router1.peerAddress="192.168.33.10""#;
        let steps: [&[&str]; 3] = [&[DMZ, ROUTER1, r#"services.app={"pods":"ab"}"#], &[typo], &["down:router1@3s"]];
        expect(&[Symptom::Loss], "nodes:2 routers:1", &steps);
    }
}
