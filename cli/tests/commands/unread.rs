//! Input that was not read never gives Safe.

use std::os::unix::fs::symlink;

use super::*;
use crate::advice::path_with;
use crate::layouts::{argo, with_stack};
use crate::rules::manifest;

const MOVES: [&str; 1] = ["Disruptive: 1 Service moves"];

fn at(last: u8) -> String {
    service("a", &format!("annotations: {{lbstack.dev/loadBalancerIPs: 192.0.2.{last}}}"))
}

/// A directory outside git, with an empty directory `elsewhere`.
fn without_git() -> Checkout {
    let directory = Checkout(TempDir::new().unwrap());
    fs::create_dir(directory.0.path().join("elsewhere")).unwrap();
    directory
}

/// The overlays `old` and `new`, which give the Service in `base` different addresses.
fn overlays(base: &str) -> Checkout {
    let directory = without_git();
    for (name, last) in [("old", 5), ("new", 6)] {
        let kustomization = format!("resources: [stack.yaml, {base}]\npatches: [{{path: a.yaml}}]");
        directory.write(&format!("{name}/kustomization.yaml"), &kustomization);
        directory.write(&format!("{name}/stack.yaml"), &stack(&pool(1, 9))).write(&format!("{name}/a.yaml"), &at(last));
    }
    for name in ["base", ".hidden", "clone"] {
        directory.write(&format!("{name}/kustomization.yaml"), "resources: [a.yaml]");
        directory.write(&format!("{name}/a.yaml"), &service("a", ""));
    }
    Repository::init(directory.0.path().join("clone")).unwrap();
    symlink("base", directory.0.path().join("link")).unwrap();
    directory
}

fn from_elsewhere(directory: &Checkout, line: &str) -> Run {
    lbstack(&directory.0.path().join("elsewhere"), line)
}

#[test]
fn pipe_is_read_and_an_empty_old_version_is_not_safe() {
    let (directory, path) = (without_git(), path_with("cat", "exec /bin/cat \"$@\""));
    directory.write("old.yaml", &(stack(&pool(1, 9)) + &at(5))).write("new.yaml", &(stack(&pool(1, 9)) + &at(6)));
    for (line, code, text) in [
        ("lbstack plan <(cat old.yaml) new.yaml", 3, MOVES[0]),
        ("lbstack plan <(cat old.yaml) <(cat new.yaml)", 3, MOVES[0]),
        ("cat old.yaml | lbstack plan - new.yaml", 3, MOVES[0]),
        ("cat old.yaml | lbstack plan old.yaml /dev/stdin", 0, "Safe: 1 Service keeps"),
        ("lbstack plan /dev/null new.yaml", 0, "Safe: 1 Service gains"),
        ("lbstack plan <(false) new.yaml", 1, "is empty; check the command"),
        ("lbstack plan <(echo 404: Not Found) new.yaml", 3, "has no manifests"),
        ("false > failed.yaml; lbstack plan failed.yaml new.yaml", 3, "has no manifests"),
        ("lbstack plan elsewhere new.yaml", 3, "has no manifests"),
    ] {
        let mut shell = Command::new("/bin/bash");
        shell.env_clear().env("PATH", path.0.path()).current_dir(&directory.0);
        Run::of(shell.args(["-c", line])).expect(code, &[text]);
    }
}

#[test]
fn overlays_outside_git_get_their_base() {
    let directory = overlays("../base");
    from_elsewhere(&directory, "plan ../old ../new").expect(3, &MOVES).hides("warning").hides("unknown");
    from_elsewhere(&directory, "plan ../old ../old").expect(0, &["1 Service keeps"]);
    directory.write("top/kustomization.yaml", "resources: [../new]");
    lbstack(&directory.0.path().join("top"), "validate .").expect(0, &["1 lbstack object and 1 LoadBalancer Service"]);
}

#[test]
fn refused_or_absent_base_is_unknown_and_named() {
    for base in ["../.hidden", "../clone", "../link", "../base/a.yaml", "../absent"] {
        let (directory, named) = (overlays(base), format!("{base:?} is outside"));
        from_elsewhere(&directory, "plan ../old ../new").expect(3, &[&named, "Unknown: "]).hides("web/a");
        directory.write("top/kustomization.yaml", &format!("resources: [{base}]"));
        from_elsewhere(&directory, "validate ../top").expect(1, &[&named]);
        from_elsewhere(&directory, "plan /dev/null ../top").expect(1, &[&named]);
    }
    overlays("../absent").run("plan old new").expect(3, &["\"../absent\" is not in", "Unknown: "]);
}

#[test]
fn overlay_cannot_load_other_files_of_its_base_or_climb_to_the_top() {
    let directory = overlays("../base");
    directory.write("base/private.yaml", &service("of-the-runner", ""));
    let around = format!("{}{}/base", "../".repeat(20), directory.0.path().display());
    for name in ["../base/private.yaml", &around] {
        directory.write("new/kustomization.yaml", &format!("resources: [stack.yaml, ../base, {name}]"));
        from_elsewhere(&directory, "plan ../old ../new").expect(1, &["is outside"]).hides("of-the-runner");
    }
}

#[test]
fn refused_path_blocks_only_the_changes_of_its_build() {
    let clone = with_stack(&[("a/kustomization.yaml", "resources: [../../base]")]);
    clone.write("lb/stack.yaml", &stack(&pool(1, 20))).run("plan").expect(0, &["is outside", "Safe: "]);
    clone.write("a/kustomization.yaml", "resources: [../../base]\ncommonLabels: {a: b}");
    clone.run("plan").expect(3, &["Unknown: "]);
}

#[test]
fn link_that_is_not_followed_is_unknown() {
    let directory = without_git();
    for (name, last) in [("old", 5), ("new", 6)] {
        directory.write(&format!("{name}/stack.yaml"), &stack(&pool(1, 9))).write(&format!("{last}/a.yaml"), &at(last));
        symlink(format!("../{last}"), directory.0.path().join(name).join("apps")).unwrap();
    }
    directory.run("plan old new").expect(3, &["old/apps", "is not followed", "Unknown: "]);
}

#[test]
fn service_whose_old_file_cannot_be_read_is_not_new() {
    for (old, reason) in [
        (at(5) + "ports: [", "cannot be parsed"),
        (at(5) + "{{ end }}: [", "cannot be parsed"),
        ("\0GITCRYPT\0abc".to_owned(), "git-crypt"),
        ("version https://git-lfs.github.com/spec/v1\n".to_owned(), "Git LFS"),
        (manifest("ENC[a]", "ENC[b]", "'ENC[c]'", "spec: {type: 'ENC[d]'}"), "removed or renamed"),
    ] {
        with_stack(&[("a.yaml", &old)]).write("a.yaml", &at(6)).run("plan").expect(3, &[reason, "Unknown: "]);
    }
    let clone = with_stack(&[("a/kustomization.yaml", "resources: [b/a.yaml"), ("a/b/a.yaml", &at(5))]);
    clone.write("a/kustomization.yaml", "resources: [b/a.yaml]").write("a/b/a.yaml", &at(6));
    clone.run("plan").expect(3, &["a/kustomization.yaml", "Unknown: "]);
}

#[test]
fn old_file_over_the_size_limit_is_not_taken_for_empty() {
    let directory = without_git();
    directory.write("old/stack.yaml", &stack(&pool(1, 9))).write("new/stack.yaml", &stack(&pool(1, 9)));
    fs::File::create(directory.0.path().join("old/a.yaml")).unwrap().set_len((32 << 20) + 1).unwrap();
    directory.run("plan old new").expect(3, &["larger than the limit", "Unknown: "]);
}

#[test]
fn cluster_that_moves_into_the_path_is_not_new() {
    let clone = with_stack(&[("lb/a.yaml", &at(5))]);
    clone.write("other/stack.yaml", &stack(&pool(11, 19))).run("plan --path other").expect(0, &["Safe: "]);
    clone.git("mv lb prod");
    clone.write("prod/a.yaml", &at(6)).run("plan --path prod").expect(3, &["lb/a.yaml", "Unknown: "]);
}

#[test]
fn other_values_that_cannot_be_read_are_unknown() {
    for text in [
        argo("Application", "a", "sources: [{chart: traefik, helm: {valueFiles: [$other/first.yaml]}}, {ref: other}]"),
        manifest("helm.cattle.io/v1", "HelmChartConfig", "traefik", "spec: {valuesContent: 'a: %{first}%: ['}"),
    ] {
        let clone = with_stack(&[("a.yaml", &text)]);
        clone.edit("a.yaml", "first", "second").run("plan").expect(3, &["values cannot be read", "Unknown: "]);
    }
}

#[test]
fn change_behind_a_link_that_is_not_followed_is_unknown() {
    for (link, file) in [("ext", "shared"), ("ext.d", "shared"), ("ext", "base"), ("ext", "further")] {
        let file = format!("{file}/a.yaml");
        let clone = Checkout::with(&[
            ("prod/stack.yaml", &stack(&pool(1, 9))),
            ("shared/app/kustomization.yaml", "resources: [../../base]"),
            ("base/kustomization.yaml", "resources: [a.yaml]"),
            (&file, &at(5)),
        ]);
        for (target, link) in [("../shared", &*format!("prod/{link}")), ("../further", "shared/b"), (".", "shared/c")] {
            symlink(target, clone.0.path().join(link)).unwrap();
        }
        clone.commit().write("shared/README.md", "text").write("prod/stack.yaml", &stack(&pool(1, 20)));
        clone.run("plan --path prod").expect(0, &["is not followed", "Safe: "]);
        clone.write(&file, &at(6)).run("plan --path prod").expect(3, &["prod/ext", "Unknown: "]);
        clone.commit().run("plan HEAD~1..HEAD --path prod").expect(3, &["prod/ext", "Unknown: "]);
    }
}
