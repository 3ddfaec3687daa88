//! `plan` for a change that the guard holds back.

use super::*;

fn guarded(first: u8, more: &str) -> String {
    stack(&format!("requireApproval: true, {}, {more}", pool(first, 9)))
}

/// The approval in a plan with live Services, none of which has an address.
fn approval(checkout: &Checkout, code: i32) -> Value {
    let run = checkout.run("plan --services live.json -o json");
    serde_json::from_str::<Value>(&run.expect(code, &[]).text).unwrap()["approval"].take()
}

fn checkout() -> Checkout {
    Checkout::with(&[
        ("stack.yaml", &guarded(1, "")),
        ("live.json", r#"{"apiVersion": "v1", "kind": "List", "items": []}"#),
    ])
}

#[test]
fn a_held_change_is_safe_only_with_its_id() {
    let checkout = checkout();
    checkout.write("stack.yaml", &guarded(5, ""));
    let needed = approval(&checkout, 3);
    let id = needed["id"].as_str().unwrap();
    assert_eq!(needed["approved"], false);
    checkout
        .run("plan --offline")
        .expect(3, &[&format!("`approved: {id}`"), "removes 192.0.2.1-192.0.2.4 from pool main"]);

    checkout.write("stack.yaml", &guarded(5, &format!("approved: {id}")));
    assert_eq!(approval(&checkout, 0)["approved"], true);
    checkout.write("stack.yaml", &guarded(6, &format!("approved: {id}")));
    assert_ne!(approval(&checkout, 3)["id"], id);
}

#[test]
fn an_approval_of_an_earlier_commit_is_unknown_without_a_cluster() {
    let checkout = checkout();
    checkout.write("stack.yaml", &guarded(1, "approved: change-0123456789ab"));
    checkout.run("plan --offline").expect(3, &["Unknown:", "may release a change from an earlier commit"]);
}

#[test]
fn deleting_a_guarded_stack_keeps_the_speakers() {
    let checkout = checkout();
    checkout.write("stack.yaml", "");
    checkout.run("plan --offline").expect(3, &["keeps its configuration and speakers"]).hides("its speakers with it");
}

#[test]
fn withdrawal_by_the_speakers_settings_needs_approval() {
    let live = service("a", "")
        + "status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}\n\
           ---\napiVersion: v1\nkind: Node\nmetadata: {name: one, labels: {node-role.kubernetes.io/control-plane: ''}}\n\
           ---\napiVersion: lbstack.dev/v1alpha1\nkind: Speaker\nmetadata: {name: one}\nspec: {nodeName: one}\n\
           status: {member: {rule: 1, interfaces: [{name: eth0, mac: '02:00:00:00:00:01', carrier: true, defaultRoute: true}]}}\n";
    let directory = TempDir::new().unwrap();
    let file = directory.path().join("live.yaml");
    fs::write(&file, live).unwrap();
    let checkout = Checkout::with(&[("stack.yaml", &guarded(1, ""))]);
    for speakers in ["nodeSelector: {rack: b}", "controlPlane: false", "excludeInterfaces: ['^eth']"] {
        checkout.write("stack.yaml", &guarded(1, &format!("speakers: {{{speakers}}}")));
        let arguments = format!("--services {}", file.display());
        assert_eq!(checkout.plan(&arguments), "3: withdraw 192.0.2.1 layer 2", "{speakers}");
        checkout.run(&format!("plan {arguments}")).expect(3, &["lets fewer nodes", "`approved: change-"]);
    }
    for (pattern, withdraws) in [("^enp", true), ("^eth", false)] {
        let advertisement = format!("l2Advertisements: [{{name: lan, interfacePatterns: ['{pattern}']}}]");
        checkout.write("stack.yaml", &guarded(1, &advertisement));
        let plan = checkout.plan(&format!("--services {}", file.display()));
        assert_eq!(plan.contains("withdraw 192.0.2.1 layer 2"), withdraws, "{pattern}: {plan}");
    }
}

#[test]
fn hold_of_the_guard_is_predicted_with_its_id() {
    let guarded = |more: &str| stack(&format!("rollout: Guarded, {}, {more}", pool(1, 9)));
    let checkout = Checkout::with(&[("stack.yaml", &guarded("")), ("a.yaml", &service("a", ""))]);
    let approval = |more: &str| {
        checkout.write("stack.yaml", &guarded(more));
        serde_json::from_str::<Value>(&checkout.run("plan --offline -o json").text).unwrap()["approval"].take()
    };
    let selector = "l2Advertisements: [{name: lan, serviceSelectors: [{matchLabels: {tier: pubilc}}]}]";
    for (mistake, cause) in [("loadBalancerClass: example.com/lb", "loadBalancerClass"), (selector, "tier=pubilc")] {
        let needed = approval(mistake);
        assert!(needed["approved"] == false && needed["reasons"].to_string().contains(cause), "{needed}");
        assert_eq!(approval(&format!("{mistake}, approved: {}", needed["id"]))["approved"], true);
    }
    assert_eq!(approval("l2Advertisements: [{name: lan}]"), Value::Null);
}

#[test]
fn loss_of_one_subnet_or_router_of_two_is_shown_and_held() {
    let live = service("a", "")
        + "status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}\n\
           ---\napiVersion: v1\nkind: Node\nmetadata: {name: one}\n\
           ---\napiVersion: lbstack.dev/v1alpha1\nkind: Speaker\nmetadata: {name: one}\nspec: {nodeName: one}\n\
           status: {member: {rule: 1, interfaces: [\
           {name: eth0, mac: '02:00:00:00:00:01', carrier: true, defaultRoute: true, subnets: [198.51.100.0/24]}, \
           {name: eth1, mac: '02:00:00:00:00:02', carrier: true, subnets: [192.0.2.0/24]}]}}\n";
    let one = "l2Advertisements: [{name: lan, interfaces: [eth0, eth1]}]";
    let two = "l2Advertisements: [{name: first, interfaces: [eth0]}, {name: second, interfaces: [eth1]}]";
    let routed = "bgpAdvertisements: [{name: first, peers: [a]}, {name: second, peers: [b]}], bgpPeers: [\
                  {name: a, myASN: 1, peerASN: 2, peerAddress: 198.51.100.1}, \
                  {name: b, myASN: 1, peerASN: 2, peerAddress: 198.51.100.2}]";
    let mistyped = |old: &str| old.replace("second", "second, serviceSelectors: [{matchLabels: {tier: pubilc}}]");
    let subnet = ["layer 2 on subnet 192.0.2.0/24", "from subnet 192.0.2.0/24"];
    for (old, new, [way, place], cause) in [
        (one, one.replace("eth1", "eht1"), subnet, "the nearest match is eth1"),
        (two, mistyped(two), subnet, "tier=pubilc"),
        (routed, mistyped(routed), ["peer b", "from router 198.51.100.2"], "tier=pubilc"),
    ] {
        let guarded = |more: &str| stack(&format!("rollout: Guarded, {}, {more}", pool(1, 9)));
        let checkout = Checkout::with(&[("stack.yaml", &guarded(old)), ("live.txt", &live)]);
        checkout.write("stack.yaml", &guarded(&new));
        assert_eq!(checkout.plan("--services live.txt"), format!("3: withdraw 192.0.2.1 {way}"));
        checkout.run("plan --services live.txt").expect(3, &[place, cause, "`approved: change-"]);
    }
}

const PEER: &str = "bgpPeers: [{name: tor, myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.254}]";

/// The ID in the output of a plan.
fn printed_id(text: &str) -> &str {
    let (_, rest) = text.split_once("`approved: ").unwrap();
    rest.split_once('`').unwrap().0
}

#[test]
fn default_stack_prints_the_approval_of_a_deletion() {
    let hiding = "l2Advertisements: [{name: lan, serviceSelectors: [{matchLabels: {expose: lan}}]}]";
    for (deleted, outcome) in
        [(PEER, "from router 192.0.2.254: peer tor is gone"), (hiding, "hidden address 192.0.2.1")]
    {
        let before = stack(&format!("{}, {deleted}", pool(1, 9)));
        let checkout = Checkout::with(&[("stack.yaml", &before), ("web.yaml", &service("a", ""))]);
        checkout.write("stack.yaml", &stack(&pool(1, 9)));
        let held = checkout.run("plan --offline");
        let id = printed_id(&held.expect(3, &[outcome, "holds the change back"]).text).to_owned();

        checkout.write("stack.yaml", &stack(&format!("{}, approved: {id}", pool(1, 9))));
        assert!(checkout.run("plan --offline").text.contains(&format!("the change is approved as {id}")));
    }
}

#[test]
fn plan_that_sees_no_service_prints_the_same_approval() {
    let before = stack(&format!("{}, {PEER}", pool(1, 9)));
    let ids = [String::new(), service("a", "")].map(|services| {
        let checkout = Checkout::with(&[("stack.yaml", &before), ("web.yaml", &services)]);
        checkout.write("stack.yaml", &stack(&pool(1, 9)));
        printed_id(&checkout.run("plan --offline").text).to_owned()
    });
    assert_eq!(ids[0], ids[1]);
}
