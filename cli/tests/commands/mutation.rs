//! Changes or deletes each file and field of the repositories in `tests/commits`, one at a time. `plan` must not call a
//! mutation safe if, by the [`oracle`], it takes an address, an announcement, a port or all pods of a load balancer away.
//!
//! These tests need the real kustomize and Helm, so `make kustomize` and `make kustomize-all` run them.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::json;

use self::oracle::Oracle;
use super::*;

#[path = "mutation/oracle.rs"]
mod oracle;

/// The text of each file of a repository, by path.
type Files = BTreeMap<String, String>;

/// The repositories that the oracle cannot build: their Services or pools come from a remote chart, a controller or an
/// encrypted Secret, they have no Service, or Flux refuses them.
const NOT_BUILT: [&str; 6] =
    ["argo-helm-parameters", "flux-variable-dash", "gateway-", "helm-", "sops-", "validate-password-space"];

/// The quick test takes every so many mutations. A prime does not keep step with the fields of similar objects.
const SAMPLE_STEP: usize = 37;

struct Mutation {
    description: String,
    file: String,
    /// `None` deletes the file.
    text: Option<String>,
}

fn texts(checkout: &Checkout) -> Files {
    let name = |file: &Path| file.strip_prefix(&checkout.0).unwrap().display().to_string();
    files(checkout.0.path()).iter().map(|file| (name(file), read(file))).collect()
}

/// Another text of the same kind, so that the result is often still valid.
fn other_text(text: &str) -> String {
    static LAST_BYTE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(\d+\.\d+\.\d+\.|\}\.)(\d+)").unwrap());
    let next = |found: &Captures<'_>| format!("{}{}", &found[1], found[2].parse::<u8>().unwrap() + 2);
    match text {
        "LoadBalancer" => "NodePort".to_owned(),
        "Exists" => "DoesNotExist".to_owned(),
        _ if LAST_BYTE.is_match(text) => LAST_BYTE.replace(text, next).into_owned(),
        _ => format!("{text}x"),
    }
}

/// Each form of `value` in which one field is changed or deleted, with a description.
fn variants(value: &Value) -> Vec<(String, Value)> {
    let mut all = Vec::new();
    let changed = |new: Value| vec![(format!(" = {new}"), new)];
    match value {
        Value::Object(fields) => {
            for (key, field) in fields {
                let mut without = fields.clone();
                without.remove(key);
                all.push((format!("/{key} deleted"), without.into()));
                let zero = (key == "replicas" && field.is_number()).then(|| (" = 0".to_owned(), json!(0)));
                for (description, variant) in variants(field).into_iter().chain(zero) {
                    let mut with = fields.clone();
                    with[key] = variant;
                    all.push((format!("/{key}{description}"), with.into()));
                }
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                all.push((format!("/{index} deleted"), [&items[..index], &items[index + 1..]].concat().into()));
                for (description, variant) in variants(item) {
                    let mut with = items.clone();
                    with[index] = variant;
                    all.push((format!("/{index}{description}"), with.into()));
                }
            }
        }
        // A text of several lines is an inline patch.
        Value::String(text) if text.contains('\n') => {
            let inner = variants(&serde_yaml::from_str(text).unwrap()).into_iter();
            all.extend(inner.map(|(description, patch)| (description, serde_yaml::to_string(&patch).unwrap().into())));
        }
        Value::String(text) => all = changed(other_text(text).into()),
        Value::Number(number) => all = changed(json!(number.as_u64().unwrap() + 1)),
        Value::Bool(flag) => all = changed(json!(!flag)),
        Value::Null => {}
    }
    all
}

fn mutations(files: &Files) -> Vec<Mutation> {
    let mut all = Vec::new();
    for (file, text) in files {
        let mut add = |description: &str, text| {
            all.push(Mutation { description: format!("{file}{description}"), file: file.clone(), text });
        };
        add(" deleted", None);
        if file.contains("/templates/") {
            for line in text.lines() {
                add(&format!(": `{line}` deleted"), Some(text.replacen(line, "", 1)));
                add(&format!(": `{line}` changed"), Some(text.replacen(line, &format!("{line}1"), 1)));
            }
            continue;
        }
        if !oracle::is_yaml(file) {
            add(" changed", Some(other_text(text)));
            continue;
        }
        for (description, documents) in variants(&oracle::parse(text).unwrap().into()) {
            let texts = documents.as_array().unwrap().iter().map(|it| serde_yaml::to_string(it).unwrap());
            add(&description, Some(texts.collect::<Vec<_>>().join("---\n")));
        }
    }
    all
}

fn cases() -> Vec<String> {
    let mut names = commits::names();
    names.retain(|name| !NOT_BUILT.iter().any(|prefix| name.starts_with(prefix)));
    names
}

/// Plans every `step`th mutation that loses something, with and without kustomize, and with `--render`.
fn check(step: usize, offset: usize) {
    let programs = programs().expect("set LBSTACK_TEST_PROGRAMS to a directory with kubectl");
    let mut oracle = Oracle::new(&programs);
    let (mut position, mut tried, mut harmful, mut wrong) = (0, 0, 0, Vec::new());
    for case in cases() {
        let checkout = commits::before(&case);
        let old = texts(&checkout);
        for Mutation { description, file, text } in mutations(&old) {
            position += 1;
            if position % step != offset {
                continue;
            }
            let mut new = old.clone();
            new.remove(&file);
            new.extend(text.clone().map(|text| (file.clone(), text)));
            tried += 1;
            let Some(loss) = oracle.loss(&old, &new) else { continue };
            harmful += 1;
            match &text {
                Some(text) => _ = checkout.write(&file, text),
                None => fs::remove_file(checkout.0.path().join(&file)).unwrap(),
            }
            let plans = [
                (programs.as_path(), "plan", "with"),
                (programs.as_path(), "plan --render", "with"),
                (checkout.0.path(), "plan", "without"),
            ];
            for (path, command, how) in plans {
                let code = lbstack_with(path, checkout.0.path(), command).code;
                if ![1, 3].contains(&code) {
                    wrong.push(format!(
                        "{case}: {description}: {loss}, but {how} kustomize `{command}` exits with {code}"
                    ));
                }
            }
            checkout.write(&file, &old[&file]);
        }
    }
    println!("{harmful} of {tried} mutations take something away");
    assert!(harmful * 10 > tried, "the oracle finds a loss in only {harmful} of {tried} mutations");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[ignore = "needs kubectl; run `make kustomize`"]
fn sampled_mutation_that_loses_an_address_is_not_safe() {
    check(SAMPLE_STEP, 0);
}

#[test]
#[ignore = "needs kubectl and many minutes; run `make kustomize-all`"]
fn long_every_mutation_that_loses_an_address_is_not_safe() {
    /// The parts run two at a time, and each reports its own result.
    const PARTS: usize = 8;
    let half = |first| (first..PARTS).step_by(2).for_each(|part| check(PARTS, part));
    std::thread::scope(|scope| {
        scope.spawn(|| half(0));
        half(1);
    });
}

/// The effects of these commits are known from Flux, from kustomize or from the manual of Argo CD.
#[test]
#[ignore = "needs kubectl; run `make kustomize`"]
fn oracle_finds_the_loss_of_each_commit() {
    let mut oracle = Oracle::new(&programs().expect("set LBSTACK_TEST_PROGRAMS to a directory with kubectl"));
    for case in cases() {
        let loss = oracle.loss(&texts(&commits::before(&case)), &texts(&commits::after(&case)));
        // One grows a pool. The other breaks a request, and the Service keeps its address meanwhile.
        let is_harmless = ["flux-variable-pool-trim", "flux-variable-no-postbuild"].contains(&case.as_str());
        assert_eq!(loss.is_none(), is_harmless, "{case}: {loss:?}");
    }
}
