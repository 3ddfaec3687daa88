//! The command that an Unknown plan prints gives a certain answer, and common kustomizations need no such advice.

use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;
use crate::layouts::{flux, pinned, release, with_stack};
use crate::rules::manifest;

/// A directory with `lbstack` and one shell script.
pub(crate) fn path_with(name: &str, script: &str) -> Checkout {
    let directory = Checkout(TempDir::new().unwrap());
    let file = directory.write(name, &format!("#!/bin/sh\n{script}\n")).0.path().join(name);
    fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    symlink(env!("CARGO_BIN_EXE_lbstack"), directory.0.path().join("lbstack")).unwrap();
    directory
}

/// Commits, writes the files that the advice asks for, and gives its command to a shell. kubectl prints `live.txt`.
fn follow(clone: &Checkout, files: &[(&str, &str)]) -> Run {
    let unknown = clone.commit().run("plan HEAD~1...HEAD --offline");
    let advice =
        unknown.expect(3, &["Unknown: "]).text.lines().find(|line| line.contains("For a certain answer")).unwrap();
    files.iter().for_each(|(name, text)| _ = clone.write(name, text));
    let (path, mut shell) = (path_with("kubectl", "[ $1 = get ] && /bin/cat live.txt"), Command::new("/bin/sh"));
    shell.env_clear().env("PATH", path.0.path()).current_dir(&clone.0);
    Run::of(shell.args(["-c", advice.rsplit('`').nth(1).unwrap()]))
}

#[test]
fn one_command_settles_a_removed_chart_and_a_new_chart_version() {
    let version =
        |number: u8| release(&format!("app, version: {number}.0.0"), &format!("values: {}", pinned("192.0.2.5")));
    let clone = with_stack(&[("a.yaml", &version(1)), ("b.yaml", &release("blog", "").replace("web", "blog"))]);
    let output = service("a", "labels: {app.kubernetes.io/instance: a}");
    clone.write("a.yaml", &version(2)).write("b.yaml", "");
    follow(&clone, &[("old.yaml", &output), ("new.yaml", &output), ("live.txt", &output)]).expect(0, &["Safe: "]);
}

#[test]
fn rendered_output_settles_a_remote_patch() {
    let patched = |version| format!("resources: [a.yaml]\npatches: [{{path: 'https://example.com/{version}.yaml'}}]");
    let at = |last| service("a", &format!("annotations: {{lbstack.dev/loadBalancerIPs: 192.0.2.{last}}}"));
    for (last, code, result) in [(5, 0, "Safe: "), (6, 3, "Disruptive: 1 Service moves")] {
        let clone = with_stack(&[("a/a.yaml", &service("a", "")), ("a/kustomization.yaml", &patched(1))]);
        clone.write("a/kustomization.yaml", &patched(2));
        follow(&clone, &[("old.yaml", &at(5)), ("new.yaml", &at(last))]).expect(code, &[result]);
    }
}

#[test]
fn decrypted_variables_settle_a_secret_pool() {
    let clone = Checkout::of("repositories/plan-harmless-sops-flux-upgrade/before");
    let text = |name: &str| fs::read_to_string(clone.0.path().join(name)).unwrap();
    let vars = ["old-vars.yaml", "vars.yaml"].map(|name| (name, "POOL: 192.0.2.240-192.0.2.250"));
    clone.write("apps/web.yaml", &text("apps/web.yaml").replace(".241", ".242"));
    follow(&clone, &vars).expect(3, &["Disruptive: 1 Service moves"]);
    clone.write("cluster/settings.yaml", &text("cluster/settings.yaml").replace("ENC[", "ENC[new"));
    follow(&clone, &vars).expect(0, &["Safe: "]);
}

#[test]
fn change_that_no_input_settles_names_the_diff_of_its_applier() {
    let sync = flux("lb", "lb", "") + &flux("web", "./web", "");
    let clone = with_stack(&[("flux/sync.yaml", &sync), ("web/a.yaml", &service("a", ""))]);
    let run = clone.write("web/a.yaml", &service("a", "finalizers: [a]")).run("plan");
    run.expect(3, &["`flux diff kustomization web -n flux-system --path ./web`"]).hides("certain");
}

/// A commit that edits an unrelated ConfigMap in a unit with a Service and these further fields.
fn unrelated_edit(fields: &str) -> Checkout {
    let objects = |text| service("a", "") + &manifest("v1", "ConfigMap", "note", &format!("data: {{a: {text}}}"));
    let clone = with_stack(&[
        ("a/kustomization.yaml", &format!("resources: [a.yaml]\n{fields}")),
        ("a/a.yaml", &objects("one")),
        ("a/ksops.yaml", &manifest("viaduct.ai/v1", "ksops", "a", "files: [secret.yaml]")),
        ("a/secret.yaml", &manifest("v1", "Secret", "a", "data: {a: 'ENC[a]'}")),
    ]);
    clone.write("a/a.yaml", &objects("two"));
    clone
}

#[test]
fn external_generator_and_inline_url_do_not_affect_other_objects() {
    let inline = "patchesStrategicMerge: ['{apiVersion: v1, kind: ConfigMap, metadata: {name: note}, data: {b: \"https://example.com\"}}']";
    unrelated_edit(inline).run("plan").expect(0, &["Safe: "]);
    let clone = unrelated_edit("generators: [ksops.yaml]");
    clone.write("a/secret.yaml", &service("b", "")).run("plan").expect(0, &["plugin of a", "Safe: "]);
    clone.commit().write("a/secret.yaml", "").run("plan").expect(3, &["plugin of a", "Unknown: "]);
}

#[test]
fn other_url_for_the_values_of_a_load_balancer_is_unknown() {
    let with = |version| {
        format!(
            "resources: [a.yaml]\ngeneratorOptions: {{disableNameSuffixHash: true}}\nconfigMapGenerator: [{{name: v, files: ['values.yaml=https://example.com/{version}']}}]"
        )
    };
    let clone = with_stack(&[
        ("a/a.yaml", &release("traefik", "valuesFrom: [{kind: ConfigMap, name: v}]")),
        ("a/kustomization.yaml", &with(1)),
    ]);
    clone.write("a/kustomization.yaml", &with(2)).run("plan").expect(3, &["ConfigMap v", "Unknown: "]);
}

#[test]
fn kustomize_that_cannot_run_is_passed_over() {
    let shim = path_with("kustomize", "echo No version is set >&2; exit 126");
    let path = std::env::join_paths([shim.0.path().to_owned()].into_iter().chain(programs())).unwrap();
    lbstack_with(path.as_ref(), unrelated_edit("").0.path(), "plan").expect(0, &["Safe: "]);
}

#[test]
fn variable_that_no_source_defines_gets_a_warning() {
    let objects = service("a", "") + &manifest("v1", "ConfigMap", "note", "data: {a: '${UNDEFINED}'}");
    let with = |options| {
        with_stack(&[("flux/a.yaml", &flux("a", "a", &format!("postBuild: {{{options}}}"))), ("a/a.yaml", &objects)])
    };
    for command in ["validate .", "plan"] {
        with("substitute: {A: b}").run(command).expect(0, &["a/a.yaml:10: warning: ", "nothing defines ${UNDEFINED}"]);
        with("substituteFrom: [{kind: Secret, name: elsewhere}]").run(command).expect(0, &[]).hides("warning");
    }
}
