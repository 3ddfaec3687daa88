//! Edits that keep every address, and still take something from clients.

use super::*;
use crate::cases::plan_of;
use crate::layouts::{pinned, release, with_stack};
use crate::rules::manifest;

/// The plan for replacing the only application's file.
fn plan_between(old: &str, new: &str) -> Run {
    with_stack(&[("a.yaml", old)]).write("a.yaml", new).run("plan")
}

fn exposing(spec: &str) -> String {
    service("a", "").replace("LoadBalancer", &format!("LoadBalancer, {spec}"))
}

#[test]
fn closed_port_has_a_row() {
    plan_of("port-removed", "")
        .expect(3, &["Service shop/web   port 443/TCP is closed", "Disruptive: 1 edit is harmful"]);
    plan_of("port-removed", " -o json").expect(3, &["\"harmful\": ["]);
}

#[test]
fn port_of_another_class_does_not_count() {
    let text = exposing("loadBalancerClass: tailscale, ports: [{port: 80}]");
    plan_between(&text, &text.replace("80", "81")).expect(0, &["Safe: "]);
}

#[test]
fn port_must_keep_a_target() {
    let with = |[target, declared]: [&str; 2]| {
        let pod = format!("{{metadata: {{labels: {{app: a}}}}, spec: {{containers: [{{ports: [{declared}]}}]}}}}");
        exposing(&format!("selector: {{app: a}}, ports: [{{port: 80, targetPort: {target}}}]"))
            + &manifest("apps/v1", "Deployment", "a, namespace: web", &format!("spec: {{template: {pod}}}"))
    };
    let http = "{name: http, containerPort: 8080}";
    for (old, new, code, text) in [
        (["http", http], ["http", "{name: web, containerPort: 8080}"], 3, "no pod has a port named http"),
        (["http", http], ["web", http], 3, "no pod has a port named web"),
        (["8080", http], ["8080", "{containerPort: 8081}"], 3, "may have no target"),
        (["8080", ""], ["8081", ""], 3, "may have no target"),
        (["8080", http], ["http", http], 0, "Safe: "),
        (["8080", http], ["8081", "{containerPort: 8081}"], 0, "Safe: "),
        (["typo", http], ["http", http], 0, "Safe: "),
    ] {
        plan_between(&with(old), &with(new)).expect(code, &[text]);
    }
}

#[test]
fn source_ranges_may_only_grow() {
    let with = |ranges| exposing(&format!("loadBalancerSourceRanges: [{ranges}]"));
    for (wide, narrow) in [
        ("", "10.0.0.0/8"),
        ("0.0.0.0/0, '::/0'", "10.0.0.0/8, '::/0'"),
        ("10.0.0.0/8", "10.1.0.0/16"),
        ("10.1.0.0/16, 10.2.0.0/16", "10.2.0.0/16"),
    ] {
        plan_between(&with(wide), &with(narrow)).expect(3, &["some clients lose access", "Disruptive: "]).hides(narrow);
        plan_between(&with(narrow), &with(wide)).expect(0, &["Safe: "]);
    }
}

#[test]
fn turning_the_guard_off_is_disruptive() {
    plan_of("guard-turned-off", "").expect(3, &["turns the guard off", "Disruptive: "]);
    plan_of("profile-dropped", "").expect(0, &["Safe: "]);
}

#[test]
fn unmet_request_is_disruptive_only_for_an_existing_service() {
    let asking = |address| release("app", &format!("values: {}", pinned(address)));
    plan_between(&asking("192.0.2.5"), &asking("192.0.2.50"))
        .expect(3, &["it is in use", "Disruptive, and 1 new request"]);
    plan_between("", &asking("192.0.2.50")).expect(0, &["Safe, but 1 new request"]);
}

#[test]
fn stopping_the_service_proxy_or_starting_another_announcer_is_not_safe() {
    let kube_vip = "spec: {template: {spec: {containers: [{env: [{name: svc_enable, value: 'VALUE'}]}]}}}";
    for (text, [good, bad], reason) in [
        (release("cilium", "values: {kubeProxyReplacement: VALUE}"), ["true", "false"], "service proxy off"),
        ("cluster: {proxy: {disabled: VALUE}}".to_owned(), ["false", "true"], "service proxy off"),
        (release("cilium", "values: {l2announcements: {enabled: VALUE}}"), ["false", "true"], "start to announce"),
        (release("kube-vip", "values: {env: {VALUE}}"), ["svc_enable: 'false'", ""], "start to announce"),
        (manifest("apps/v1", "DaemonSet", "vip", kube_vip), ["false", "true"], "start to announce"),
        ("disable: [VALUE]".to_owned(), ["servicelb", "traefik"], "may take over"),
    ] {
        let [good, bad] = [good, bad].map(|value| text.replace("VALUE", value));
        plan_between(&good, &bad).expect(3, &[reason]);
        plan_between(&bad, &good).hides(reason);
    }
    plan_between(
        "",
        &manifest("cilium.io/v2alpha1", "CiliumL2AnnouncementPolicy", "lan", "spec: {loadBalancerIPs: true}"),
    )
    .expect(3, &["start to announce"]);
}

#[test]
fn variable_without_a_value_proves_no_loss() {
    let text = exposing("ports: [{port: 80}], loadBalancerSourceRanges: [10.0.0.0/8]");
    plan_between(&text, &text.replace("10.0.0.0/8", "'${OFFICE}'")).expect(3, &["Unknown: "]);

    let text = release("app", "values: {service: {type: LoadBalancer, ports: [{port: 80}, {port: 443}]}}");
    plan_between(&text, &text.replace("443", "'${PORT}'")).expect(3, &["Unknown: "]);
}

#[test]
fn each_file_of_a_node_counts_by_itself() {
    let text = "disable: [servicelb]";
    let clone = with_stack(&[("k3s/a.yaml", text), ("k3s/b.yaml", text)]);
    clone.write("k3s/b.yaml", "").run("plan").expect(3, &["may take over"]);
    clone.write("nodes/b.yaml", text).run("plan").expect(0, &["Safe: "]);
}
