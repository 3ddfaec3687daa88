//! A chart's switch can have any name, and the advice renders the chart.

use super::*;
use crate::advice::path_with;
use crate::cases::plan_of;
use crate::layouts::{argo, release, with_stack};
use crate::rules::manifest;

const MAY_STOP: &str = "a switch or a count of zero";

fn selecting() -> String {
    service("a", "").replace("LoadBalancer", "LoadBalancer, selector: {app.kubernetes.io/instance: a}")
}

#[test]
fn boolean_or_zero_is_unknown_where_a_load_balancer_depends_on_it() {
    for name in ["chart-stopped", "chart-scaled-to-zero"] {
        plan_of(name, "").expect(3, &[MAY_STOP, "helm template", "kubectl get helmrepository charts -n shop"]);
    }
    let gateway = manifest("gateway.networking.k8s.io/v1", "Gateway", "edge", "spec: {gatewayClassName: envoy}");
    for (chart, other, matters) in
        [("traefik", "", true), ("app", &selecting(), true), ("envoy", &gateway, true), ("app", "", false)]
    {
        for (old, new, is_switch) in [
            ("{}", "{paused: true}", true),
            ("{runs: true}", "null", true),
            ("[{paused: 'false'}]", "[{paused: 'true'}]", true),
            ("{size: 2}", "{size: 0}", true),
            ("{size: 0}", "{size: 1}", false),
            ("{env: {DEBUG: 'false'}}", "{env: {DEBUG: 'true'}}", false),
        ] {
            let with = |value| release(chart, &format!("values: {{main: {value}}}"));
            let run = with_stack(&[("a.yaml", &with(old)), ("b.yaml", other)]).write("a.yaml", &with(new)).run("plan");
            let (code, text) = if matters && is_switch { (3, MAY_STOP) } else { (0, "Safe: ") };
            run.expect(code, &[text]);
        }
    }
}

#[test]
fn post_renderer_that_scales_to_zero_is_unknown() {
    let patch = "{target: {kind: Deployment}, patch: '[{op: add, path: /spec/replicas, value: 2}]'}";
    let text = release("traefik", &format!("postRenderers: [{{kustomize: {{patches: [{patch}]}}}}]"));
    let clone = with_stack(&[("a.yaml", &text)]);
    clone.edit("a.yaml", ": 2", ": 3").run("plan").expect(0, &["Safe: "]);
    clone.edit("a.yaml", ": 3", ": 0").run("plan").expect(3, &["Unknown: "]);
}

#[test]
fn advice_renders_both_versions_and_prints_no_value() {
    let pods = "spec: {replicas: $count, template: {metadata: {labels: {app.kubernetes.io/instance: a}}}}";
    let output = selecting().replace("LoadBalancer", "$type") + &manifest("apps/v1", "Deployment", "a", pods);
    let chart = "type=LoadBalancer count=1; case $(/bin/cat) in *stop*) type=ClusterIP;; *size*) count=0;; esac";
    let path = path_with("helm", &format!("{chart}\necho \"{output}\""));
    let source =
        manifest("source.toolkit.fluxcd.io/v1", "HelmRepository", "charts", "spec: {url: 'https://example.com'}");
    let text =
        release("traefik, sourceRef: {kind: HelmRepository, name: charts}", "values: {token: hunter2}") + &source;
    for (value, code, result) in [
        ("stop: true", 3, "Disruptive: 1 Service loses"),
        ("size: 0", 3, "web/a loses these pods"),
        ("debug: true", 0, "Safe: "),
    ] {
        let clone = with_stack(&[("a.yaml", &text)]);
        let unknown = clone.edit("a.yaml", "token:", &format!("{value}, token:")).run("plan");
        let advice = unknown.hides("hunter2").text.split_once("For a certain answer, run `").unwrap().1;
        let mut shell = Command::new("/bin/sh");
        shell.env_clear().env("PATH", format!("{}:/usr/bin:/bin", path.0.path().display()));
        shell.env("TMPDIR", path.0.path()).current_dir(&clone.0);
        Run::of(shell.args(["-c", advice.split_once('`').unwrap().0])).expect(code, &[result]);
        clone.run("plan --values-of new:web/b").expect(1, &["found no such release"]);
    }
}

#[test]
fn advice_finds_the_chart_of_each_installer() {
    let flux = |kind, spec: &str, reference: &str| {
        let release = format!("spec: {{{reference}, targetNamespace: web, values: {{stop: false}}}}");
        manifest("source.toolkit.fluxcd.io/v1", kind, "charts", &format!("spec: {{{spec}}}"))
            + &manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", "a, namespace: flux", &release)
    };
    let chart = "chart: {spec: {chart: traefik, version: 1.x, sourceRef: {kind: HelmRepository, name: charts}}}";
    let oci = "chartRef: {kind: OCIRepository, name: charts}";
    let source = "source: {chart: traefik, repoURL: example.com, targetRevision: 1.x, helm: {values: 'stop: false'}}";
    let k3s = "spec: {chart: traefik, repo: 'https://example.com', valuesContent: 'stop: false'}";
    let inline = "helmCharts: [{name: traefik, repo: 'https://example.com', valuesInline: {stop: false}}]";
    let from_registry = "web-a oci://example.com/traefik --version 1.x -n web";
    for (file, text, arguments) in [
        ("a.yaml", flux("HelmRepository", "url: 'oci://example.com'", chart), from_registry),
        ("a.yaml", flux("OCIRepository", "url: 'oci://example.com/traefik', ref: {semver: 1.x}", oci), from_registry),
        ("a.yaml", flux("HelmRepository", "url: 'https://a:hunter2@example.com'", chart), "web-a traefik --repo \"$("),
        ("a.yaml", argo("Application", "a", source), "a oci://example.com/traefik --version 1.x"),
        ("a.yaml", manifest("helm.cattle.io/v1", "HelmChart", "a", k3s), "a traefik --repo https://example.com"),
        ("a/kustomization.yaml", inline.to_owned(), "traefik traefik --repo https://example.com"),
    ] {
        let run = with_stack(&[(file, &text)]).edit(file, "false", "true").run("plan");
        run.expect(3, &[&format!("helm template {arguments}")]).hides("hunter2");
    }
}

#[test]
fn rendered_output_does_not_settle_the_switch_of_a_controller() {
    let gateway = manifest("gateway.networking.k8s.io/v1", "Gateway", "edge", "spec: {gatewayClassName: envoy}");
    let clone = with_stack(&[("a.yaml", &(release("envoy", "values: {paused: false}") + &gateway))]);
    clone.edit("a.yaml", "false", "true").write("output.yaml", &manifest("v1", "ConfigMap", "a", ""));
    clone.run("plan --rendered output.yaml output.yaml").expect(3, &[MAY_STOP]);
}

#[test]
fn rendered_output_may_have_the_release_name_that_flux_derives() {
    let clone = with_stack(&[("a.yaml", &release("traefik", "targetNamespace: web, values: {debug: false}"))]);
    clone.edit("a.yaml", "false", "true").write("output.yaml", &service("web-a", ""));
    clone.run("plan --rendered output.yaml output.yaml").expect(0, &["Safe: "]);
}
