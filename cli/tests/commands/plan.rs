use std::fs;

use crate::{Checkout, lbstack, object, pool, service, services, stack};

/// Services `a` and `b` hold 192.0.2.1 and 192.0.2.2.
fn running(more: &str) -> Checkout {
    Checkout::with(&[("stack.yaml", &stack(&format!("{}, {more}", pool(1, 2)))), ("services.yaml", &services())])
}

fn peer(more: &str) -> String {
    format!("bgpPeers: [{{name: tor, myASN: 1, peerASN: 2, peerAddress: 198.51.100.1, {more}}}]")
}

#[test]
fn shrinking_a_pool_follows_on_removal() {
    let clone = running("");
    for (policy, last, expected) in [
        ("Drain", 3, "0: drain web/a 192.0.2.1"),
        ("Renumber", 3, "3: move web/a 192.0.2.3"),
        ("Release", 3, "3: move web/a 192.0.2.3"),
        ("Release", 2, "3: lose web/a"),
    ] {
        clone.write("stack.yaml", &stack(&format!("onRemoval: {policy}, {}", pool(2, last))));
        assert_eq!(clone.plan(""), expected, "{policy}");
    }
}

#[test]
fn commits_are_named_as_in_git_diff() {
    let clone = running("");
    clone.write("stack.yaml", &stack(&pool(2, 3))).commit();
    assert_eq!(clone.plan(""), "0: ");
    for range in ["HEAD~1", "HEAD~1..HEAD", "HEAD~1..", "HEAD~1...HEAD", "HEAD~1 HEAD"] {
        assert_eq!(clone.plan(range), "0: drain web/a 192.0.2.1", "{range}");
    }
    clone.run("plan nowhere").expect(1, &["nowhere is not a commit, file or directory"]);
    clone.run("plan --path nowhere").expect(1, &["found no LoadBalancerStack"]);
}

#[test]
fn services_of_a_file_keep_their_real_addresses_and_follow_their_manifests() {
    let held =
        |name, last| service(name, "") + &format!("status: {{loadBalancer: {{ingress: [{{ip: 192.0.2.{last}}}]}}}}\n");
    let clone = running("");
    clone.write("live.txt", &(held("a", 2) + &held("b", 1))).write("stack.yaml", &stack(&pool(2, 9)));
    assert_eq!(clone.plan("--services live.txt"), "0: drain web/b 192.0.2.1");
    clone.write(
        "services.yaml",
        &(service("a", "annotations: {lbstack.dev/loadBalancerIPs: 192.0.2.9}") + &service("c", "")),
    );
    assert_eq!(clone.plan("--services live.txt"), "3: lose web/b, move web/a 192.0.2.9, gain web/c 192.0.2.3");
    clone.run("plan --services stack.yaml").expect(1, &["has no Services"]);
}

#[test]
fn addresses_that_fall_silent_are_listed() {
    let silent = "3: withdraw 192.0.2.1 layer 2, withdraw 192.0.2.2 layer 2";
    let clone = running("");
    for spec in [
        format!("{}, loadBalancerClass: example.com/other", pool(1, 2)),
        pool(1, 2).replace("main", "main, advertise: None"),
    ] {
        assert_eq!(clone.write("stack.yaml", &stack(&spec)).plan(""), silent, "{spec}");
    }
    fs::remove_file(clone.0.path().join("stack.yaml")).unwrap();
    assert_eq!(clone.plan(""), silent);

    let pool = object("IPAddressPool", "main", "addresses: [192.0.2.1-192.0.2.2]");
    let clone =
        Checkout::with(&[("all.yaml", &(services() + &pool)), ("l2.yaml", &object("L2Advertisement", "all", ""))]);
    assert_eq!(clone.write("l2.yaml", "").plan(""), silent);
}

#[test]
fn node_selector_that_matches_no_node_withdraws_the_addresses() {
    let clone = running("");
    let selecting = |rack| {
        stack(&format!(
            "{}, l2Advertisements: [{{name: a, nodeSelectors: [{{matchLabels: {{rack: {rack}}}}}]}}]",
            pool(1, 2)
        ))
    };
    clone.write("live.txt", &(service("a", "") + "---\nkind: Node\nmetadata: {name: one, labels: {rack: r1}}"));
    assert_eq!(clone.write("stack.yaml", &selecting("r1")).plan("--services live.txt"), "0: ");
    assert_eq!(
        clone.write("stack.yaml", &selecting("r2")).plan("--services live.txt"),
        "3: withdraw 192.0.2.1 layer 2"
    );
    clone.run("plan").expect(0, &["The nodes are unknown"]);
}

#[test]
fn only_settings_that_are_fixed_for_a_connection_reset_it() {
    let clone = running(&peer("password: hunter2"));
    for (fields, expected) in [
        ("password: hunter2, peerPort: 179, connectTime: 5s, keepaliveTime: 0s", "0: "),
        ("password: hunter2, holdTime: 30s", "3: reset tor"),
        ("password: hunter3", "3: reset tor"),
        ("", "3: reset tor"),
    ] {
        clone.write("stack.yaml", &stack(&format!("{}, {}", pool(1, 2), peer(fields))));
        assert_eq!(clone.plan(""), expected, "{fields}");
        clone.run("plan -o yaml").hides("hunter");
    }
    assert!(clone.write("stack.yaml", &stack(&pool(1, 2))).plan("").ends_with("close tor"));
}

#[test]
fn hold_time_of_zero_beside_a_keepalive_time_of_zero_resets_the_session() {
    let clone = running(&peer("keepaliveTime: 0s"));
    clone.write("stack.yaml", &stack(&format!("{}, {}", pool(1, 2), peer("keepaliveTime: 0s, holdTime: 0s"))));
    assert_eq!(clone.plan(""), "3: reset tor");
}

#[test]
fn change_of_timers_is_a_reset_if_it_excludes_a_hold_time_that_a_session_may_have() {
    for (old, new, expected) in [
        ("holdTime: 90s", "holdTime: 1m30s, keepaliveTime: 9s", "0: "),
        ("holdTime: 90s", "", "0: "),
        ("holdTime: 9s", "", "0: "),
        ("holdTime: 30s", "", "3: reset tor"),
        ("", "holdTime: 90s", "3: reset tor"),
        ("", "holdTime: 9s", "3: reset tor"),
    ] {
        let clone = running(&peer(old));
        clone.write("stack.yaml", &stack(&format!("{}, {}", pool(1, 2), peer(new))));
        assert_eq!(clone.plan(""), expected, "{old} to {new}");
    }
}

#[test]
fn change_that_stops_bfd_is_reported_as_a_reset() {
    let bgp = |fields| format!("bfdProfiles: [{{name: fast}}, {{name: slow, detectMultiplier: 9}}], {}", peer(fields));
    let clone = running(&bgp("bfdProfile: fast"));
    for (fields, expected) in [
        ("bfdProfile: slow, bfdMultiHop: false, bfdStrictMode: true", "0: "),
        ("bfdProfile: fast, bfdMultiHop: true", "3: reset tor"),
        ("", "3: reset tor"),
    ] {
        clone.write("stack.yaml", &stack(&format!("{}, {}", pool(1, 2), bgp(fields))));
        assert_eq!(clone.plan(""), expected, "{fields}");
    }
    clone.run("plan").expect(3, &["bfdProfile is removed", "shut BFD down on the router first"]);
    clone.commit().write("stack.yaml", &stack(&format!("{}, {}", pool(1, 2), bgp("bfdProfile: fast"))));
    assert_eq!(clone.plan(""), "0: ", "adding BFD resets nothing");
}

#[test]
fn invalid_head_is_an_error_and_invalid_base_is_skipped() {
    let clone = running("");
    clone.write("stack.yaml", &stack(&pool(9, 1)));
    clone.run("plan").expect(1, &["stack.yaml:5: error: ", "Invalid: 1 error"]);
    clone.commit().write("stack.yaml", &stack(&pool(2, 3)));
    clone.run("plan").expect(0, &["is invalid, so this plan starts from", "1 Service drains"]);
    // With nothing valid to start from, the plan could only guess.
    let clone = Checkout::with(&[("stack.yaml", &stack(&pool(9, 1)))]);
    clone.write("stack.yaml", &stack(&pool(1, 9))).run("plan").expect(1, &["in the old version: "]);
}

#[test]
fn suspended_stack_changes_nothing() {
    let clone = running("");
    clone.write("stack.yaml", &stack(&format!("suspend: true, onRemoval: Release, {}", pool(8, 9))));
    clone.run("plan").expect(0, &["suspended", "2 Services keep"]);
}

#[test]
fn text_of_users_stays_text() {
    let clone = running("");
    clone.write("services.yaml", &(services() + &service("\"<b>|@all\\e[2J\\n# x\"", "")));
    clone.run("plan").expect(0, &["<b>|@all\\u{1b}[2J\\n# x"]).hides("\x1b");
    clone.run("plan -o markdown").expect(0, &["### lbstack plan: safe", "| `web/<b>\\|@all\\u{1b}[2J\\n# x` |"]);
}

#[test]
fn shipped_example_gives_the_output_in_the_manual() {
    let run = lbstack(&crate::repository(), "plan examples/plan/before.yaml examples/plan/after.yaml --offline");
    run.expect(0, &["1 Service drains, 1 Service gains an address, 2 Services keep"]);
    assert!(crate::read("docs/reference/cli.md").contains(&run.text), "{}", run.text);
}

#[test]
fn profile_in_place_of_its_switches_is_safe_and_a_new_preference_is_noted() {
    let clone = running("");
    let set = |fields: &str| clone.write("stack.yaml", &stack(&format!("{}, {fields}", pool(1, 2))));
    let switches = "rollout: Guarded, requireApproval: true, nodeRules: true, fastFailover: {pods: true, paths: true}";
    set(&format!("{switches}, speakers: {{preempt: false, drainOn: {{cordon: true}}}}")).commit();
    set("profile: Production");
    let text = clone.run("plan --offline").expect(0, &["Safe", "speakers.preempt"]).text.clone();
    assert!(!["nodeRules", "approved", "returnsToPreferred"].iter().any(|word| text.contains(word)), "{text}");
    set("profile: Production").commit();
    let preferred = "preferredNodeSelectors: [{weight: 1, preference: {matchLabels: {uplink: fast}}}]";
    set(&format!("profile: Production, l2Advertisements: [{{name: lan, {preferred}}}]"));
    clone.run("plan --offline").expect(0, &["Addresses move to the nodes"]);
    set("profile: Production, speakers: {preempt: true}");
    clone.run("plan --offline").expect(0, &["With preemption, addresses return"]);
}

#[test]
fn new_drain_signal_is_disruptive_only_if_a_node_has_it() {
    let clone = running("");
    let node = "apiVersion: v1\nkind: Node\nmetadata: {name: one}\nspec: {taints: [{key: repair, effect: NoSchedule}]}";
    clone.write("live.txt", &format!("{}---\n{node}", service("a", "")));
    for (signal, code, text) in [
        ("taints: [repair]", 3, "already cordoned or tainted"),
        ("taints: [other]", 0, "Safe"),
        ("cordon: true", 0, "Safe"),
    ] {
        clone.write("stack.yaml", &stack(&format!("{}, speakers: {{drainOn: {{{signal}}}}}", pool(1, 2))));
        clone.run("plan --services live.txt").expect(code, &[text]);
    }
}

#[test]
fn api_server_address_is_safe_to_add_and_disruptive_to_change() {
    let clone = running("");
    let set = |fields: &str| clone.write("stack.yaml", &stack(&format!("{}, {fields}", pool(1, 2))));
    set("apiServer: {addresses: [192.0.2.240], extraPorts: [9345]}");
    clone.run("plan --offline").expect(0, &["lbstack-api-server", "192.0.2.240"]);
    set("apiServer: {addresses: [192.0.2.240], extraPorts: [9345]}").commit();
    for (fields, effect) in [
        ("", "takes 192.0.2.240 from the API server"),
        ("apiServer: {addresses: [192.0.2.241], extraPorts: [9345]}", "takes 192.0.2.240 from the API server"),
        ("apiServer: {addresses: [192.0.2.240]}", "closes port 9345"),
    ] {
        set(fields);
        clone.run("plan --offline").expect(3, &["Disruptive", effect]);
    }
}

/// `recipes.rs` also checks what the stacks of the recipes do.
#[test]
fn every_whole_stack_of_the_manual_is_valid() {
    // A stack ends with its document, its code block or its here-document. One without a spec only names the object.
    let stacks = r"(?ms)^( *apiVersion: lbstack\.dev/\w+\n *kind: LoadBalancerStack\n.*?)^ *(?:---|```|EOF)";
    let stacks = regex::Regex::new(stacks).unwrap();
    let pages = ["README.md", "docs"].map(|path| crate::files(&crate::repository().join(path))).concat();
    let (checkout, mut count) = (Checkout::with(&[]), 0);
    for page in pages.iter().filter(|page| page.extension().is_some_and(|it| it == "md")) {
        for found in stacks.captures_iter(&crate::read(page)).filter(|found| found[1].contains("spec:")) {
            let run = checkout.write("stack.yaml", &found[1]).run("validate .");
            assert!(run.code == 0 && run.text.contains("Valid: 1 lbstack object"), "{}: {}", page.display(), run.text);
            count += 1;
        }
    }
    assert!(count >= 5, "found only {count} stacks");
}
