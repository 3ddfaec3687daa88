//! Fixed seeds, and the scenarios in which the search has found a fault.

use sim::{Options, Scenario};

#[track_caller]
fn assert_clean(scenario: &Scenario, options: Options) {
    assert_eq!(scenario.run(options), None, "to replay: make sim {scenario}");
}

#[track_caller]
fn replay(seed: u64, layout: &str, steps: &str) {
    assert_clean(&Scenario::parse(seed, layout, steps).expect("the scenario is valid"), Options::default());
}

#[test]
fn first_seed_keeps_the_guarantees() {
    assert_clean(&Scenario::draw(1, None), Options::default());
}

#[test]
fn printed_cluster_and_steps_give_the_same_scenario() {
    for seed in 0..500 {
        let scenario = Scenario::draw(seed, None);
        let steps = Vec::from_iter(scenario.steps.iter().map(ToString::to_string)).join(" ");
        assert_eq!(Scenario::parse(seed, &scenario.layout.to_string(), &steps).unwrap(), scenario);
    }
}

#[test]
fn failover_keeps_its_limit_when_every_heartbeat_is_sent() {
    let scenario = Scenario::parse(1, "nodes:3 servers:0 lan-local:3", "+5s-power-cut:2").unwrap();
    assert_clean(&scenario, Options { sends_every_heartbeat: true, ..Options::default() });
}

#[test]
fn node_without_kube_proxys_rules_is_taken_out_by_one_local_service() {
    replay(39, "nodes:2 servers:1 production routed-local:2", "+flush:0@11606");
}

#[test]
fn api_servers_answers_hide_no_firewall() {
    replay(1, "nodes:3 servers:3 production api-server lan-local:3", "+firewall:2");
}

#[test]
fn single_pod_on_the_broken_one_of_two_nodes_hides_no_fault() {
    replay(3353, "nodes:2 servers:1 production lan-cluster:1 lan-local:2", "+firewall:0@11467");
}

#[test]
fn node_that_breaks_during_a_reboot_of_the_third_is_taken_out() {
    replay(222, "nodes:3 servers:1 recommended lan-cluster:2", "+router-restart@4177 reboot:2+140s-firewall:0@7443");
}

#[test]
fn reachable_follows_the_drained_node_when_the_other_is_taken_out() {
    let layout = "nodes:2 servers:1 production routed-cluster:2 routed-cluster:1 routed-cluster:1";
    replay(190, layout, "cordon:1+flush:0@8480 +firewall:0@112");
}
