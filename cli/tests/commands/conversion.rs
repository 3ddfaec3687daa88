//! `convert` names the settings that it does not use, and the restrictions that its stack lacks.

use std::process::Command;

use crate::layouts::release;
use crate::{Checkout, Run, programs, read, repository};

const UNUSED: &str = "seems to have settings of the old load balancer, which are left out";
const FROM_CLUSTER: &str = "`lbstack convert --from-cluster`";
const MORE: &str = "so the stack may announce more";
const WRAPPER_ADVICE: &str = "helm dependency update . && helm template . -f values-site.yaml | lbstack convert -";

fn case(name: &str) -> Checkout {
    Checkout::of(format!("repositories/convert-{name}"))
}

/// The entries of a file in `tests/conversions`: a heading after `=== `, and the text below it.
fn table(name: &str) -> Vec<(String, String)> {
    let text = read(repository().join("cli/tests/conversions").join(name));
    let entries = text.split("\n=== ").skip(1).map(|entry| entry.split_once('\n').unwrap());
    let entries: Vec<_> = entries.map(|(heading, text)| (heading.to_owned(), format!("{text}\n"))).collect();
    assert!(entries.len() > 10, "{name} has only {} entries", entries.len());
    entries
}

fn beside_pool(files: &[(String, String)]) -> Run {
    let clone = case("fleet-values");
    clone.write("metallb/fleet.yaml", "helm: {chart: metallb}");
    files.iter().for_each(|(name, text)| _ = clone.write(name, text));
    clone.run("convert .")
}

#[test]
fn settings_of_other_installers_are_named() {
    case("fleet-values").run("convert .").expect(0, &[&format!("metallb/fleet.yaml: {UNUSED}"), FROM_CLUSTER]);
    let clone = case("other-installers");
    for file in ["terraform/pool.tf", "kubespray/group_vars/addons.yml", "ansible/templates/pool.yaml.j2"] {
        let run = clone.run(&format!("convert {}", file.split('/').next().unwrap()));
        run.expect(1, &[&format!("{file}: {UNUSED}; run {FROM_CLUSTER}")]);
    }
    for file in ["terraform/pool.tf", "kubespray/group_vars/addons.yml"] {
        clone.run(&format!("convert {file}")).expect(1, &[file, FROM_CLUSTER]);
    }
}

#[test]
fn each_unused_file_is_named_once() {
    let files = table("unused.txt");
    let run = beside_pool(&files);
    for (name, _) in &files {
        assert_eq!(run.expect(0, &[]).text.matches(&format!("warning: {name}:")).count(), 1, "{name}:\n{}", run.text);
    }
}

#[test]
fn files_that_are_used_or_only_mention_a_product_get_no_warning() {
    beside_pool(&table("quiet.txt")).expect(0, &["example.com/generated"]).hides("warning");
}

#[test]
fn release_of_another_cluster_does_not_hide_the_one_beside_the_pool() {
    let clone = case("same-name");
    clone.run("convert .").expect(0, &["main/broker.yaml:14", "lbipam.cilium.io/ips"]);
    for (cluster, is_on) in [("main", false), ("spare", true)] {
        let values = format!("values: {{l2announcements: {{enabled: {is_on}}}}}");
        clone.write(&format!("{cluster}/release.yaml"), &release("cilium", &values));
    }
    clone.run("convert .").expect(0, &["advertise: None", "warning: spare/release.yaml"]);
}

#[test]
fn advice_for_a_wrapper_chart_has_its_dependencies_and_values() {
    let clone = case("wrapper-chart");
    clone.run("convert .").expect(1, &["templates/pool.yaml", WRAPPER_ADVICE]);
    clone
        .write("values/new site.yaml", "ranges: []")
        .run("convert .")
        .expect(1, &["-f 'values/new site.yaml' |", "also has -f values-site.yaml"]);
}

#[test]
#[ignore = "needs helm; `make kustomize` runs it"]
fn advice_for_a_wrapper_chart_works_with_helm() {
    let (clone, dependency) =
        (case("wrapper-chart"), Checkout::with(&[("Chart.yaml", "apiVersion: v2\nname: metallb\nversion: 0.15.2")]));
    let local = format!("file://{}", dependency.0.path().display());
    clone.write("Chart.yaml", &read(clone.0.path().join("Chart.yaml")).replace("https://charts.example.com", &local));
    let binary = std::path::Path::new(env!("CARGO_BIN_EXE_lbstack")).parent().unwrap();
    let path = std::env::join_paths([binary, &programs().unwrap()]).unwrap();
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", WRAPPER_ADVICE]).current_dir(&clone.0).env_clear().env("PATH", path).env("HOME", clone.0.path());
    Run::of(&mut shell).expect(0, &["192.0.2.240-192.0.2.250", "l2Advertisements"]);
}

#[test]
fn each_restriction_is_kept_or_gets_a_warning() {
    let clone = Checkout::with(&[]);
    for (name, text) in table("restrictions.txt") {
        println!("{name}");
        let run = clone.write("input.yaml", &text).run("convert input.yaml");
        let expected = |prefix: &'static str| text.lines().filter_map(move |line| line.strip_prefix(prefix));
        run.expect(0, &expected("# keeps: ").collect::<Vec<_>>());
        let warnings: Vec<_> = run.text.lines().filter(|line| line.contains(MORE)).collect();
        assert_eq!(warnings.len(), expected("# warns: ").count(), "{}", run.text);
        for part in expected("# warns: ") {
            assert!(warnings.iter().any(|line| line.contains(part)), "{part:?} is not in:\n{}", run.text);
        }
    }
}

#[test]
fn order_of_the_steps_is_named_while_cilium_allocates() {
    let (clone, last) = (case("cilium-allocator"), "delete Cilium's pools last");
    for input in [".", "pool.yaml"] {
        clone.run(&format!("convert {input}")).expect(0, &["`defaultLBServiceIPAM: none`", last]);
    }
    for (value, allocates) in
        [("defaultLBServiceIPAM: lbipam", true), ("defaultLBServiceIPAM: none", false), ("enableLBIPAM: false", false)]
    {
        let run = clone.write("cilium.yaml", &release("cilium", &format!("values: {{{value}}}"))).run("convert .");
        assert_eq!(run.expect(0, &[]).text.contains(last), allocates, "{}", run.text);
    }
}

#[test]
fn service_of_the_api_server_gets_the_warning_about_a_cold_start() {
    let clone = case("api-service");
    let api = read(clone.0.path().join("api.yaml"));
    let other = api.replace("kube-apiserver", "web");
    let built_in = other.replace("api, namespace: kube-system", "kubernetes, namespace: default");
    for text in [api.replace("component", "k8s-app"), api, built_in] {
        let run = clone.write("api.yaml", &text).run("convert .");
        run.expect(0, &["api.yaml:", "spec.apiServer", "spec.nodeRules", "power failure"]);
    }
    clone.write("api.yaml", &other).run("convert .").expect(0, &[]).hides("apiServer");
}
