//! Tells the user how to get a certain answer, with commands that can be run as they are printed.

use std::collections::BTreeSet;
use std::path::Path;

use gitops::Object;
use gitops::yaml::Document;

use super::helm;
use super::options::Options;
use super::outcome::{Assessment, Fix, Line};
use crate::output::{list, quote};
use crate::repository::desired::Desired;

/// A note names this many commands at most.
const MAX_DIFFS: usize = 3;

/// The notes for the unverified changes. `removes` tells that Services which the plan cannot see may lose something.
pub(super) fn notes(lines: &[Line], removes: bool, options: &Options, versions: [&Desired; 2]) -> Vec<String> {
    let fix = |line: &Line| if let Assessment::Unverified(fix) = line.assessment { Some(fix) } else { None };
    let fixes: BTreeSet<_> = lines.iter().filter_map(fix).chain(removes.then_some(Fix::Live)).collect();
    let titles = |wanted| BTreeSet::from_iter(lines.iter().filter(|it| fix(it) == Some(wanted)).map(|it| &it.object));
    let helm = |fix| helm::commands(&titles(fix), versions, &reading(&fixes, options).join(" "));
    let render = helm(Fix::Render).filter(|_| options.rendered.is_empty()).map(|it| it + " && ").unwrap_or_default();
    let steps: Vec<_> = fixes
        .iter()
        .filter(|fix| **fix != Fix::Render || render.is_empty())
        .filter_map(|fix| step(*fix, options))
        .collect();
    let mut notes = Vec::new();
    if fixes.iter().any(|fix| ![Fix::Input, Fix::Review].contains(fix)) {
        let steps = if steps.is_empty() { String::new() } else { steps.join("; ") + "; then " };
        let outputs = if render.is_empty() { "old.yaml new.yaml" } else { helm::OUTPUTS };
        notes.push(format!("For a certain answer, {steps}run `{render}{}`.", command(&fixes, options, outputs)));
    }
    if fixes.contains(&Fix::Review) {
        let (titles, version) = (titles(Fix::Review), versions[0]);
        let has_values = lines.iter().any(|it| fix(it) == Some(Fix::Review) && it.reason.starts_with("spec.values"));
        let charts = helm(Fix::Review).filter(|_| has_values).map(|it| format!("`{it} && diff {}`", helm::OUTPUTS));
        let objects = version.entries.iter().filter(|it| titles.contains(&it.document.qualified_title()));
        let diffs: BTreeSet<_> = objects.filter_map(|object| diff(object, version)).chain(charts).collect();
        let help = if diffs.is_empty() {
            String::new()
        } else {
            format!(", for example with {}", list(diffs.iter().take(MAX_DIFFS)))
        };
        notes.push(format!("No plan can work out some of these changes, so review them{help}."));
    }
    notes
}

/// What the user prepares for the command.
fn step(fix: Fix, options: &Options) -> Option<&'static str> {
    Some(match fix {
        Fix::Render if !options.rendered.is_empty() => "add the listed objects to the rendered output of both versions",
        Fix::Render => {
            "render the two versions into old.yaml and new.yaml with flate, flux-local, `argocd app manifests`, `helm \
             template` or `kustomize build`"
        }
        Fix::Kustomize => "install kustomize or kubectl",
        Fix::Variables => "write the secret variables into vars.yaml, for example with `sops -d`",
        Fix::Decrypt => {
            "write the secret variables of the two versions into old-vars.yaml and vars.yaml, for example with `sops -d`"
        }
        Fix::Live | Fix::Input | Fix::Review => return None,
    })
}

fn flag(name: &str, path: &Path) -> String {
    format!("--{name} {}", quote(&path.to_string_lossy()))
}

/// The words of the command that select the two versions and their variables.
fn reading(fixes: &BTreeSet<Fix>, options: &Options) -> Vec<String> {
    let mut words = vec!["lbstack plan".to_owned(), quote(&options.base)];
    words.extend(options.head.as_deref().map(quote));
    words.extend(options.path.iter().map(|path| flag("path", path)));
    // A value may be a secret, and the note may end up in a public comment.
    words.extend(options.vars.names().map(|name| format!("--var {name}=\"${name}\"")));
    words.extend(options.vars.vars_from.iter().map(|path| flag("vars-from", path)));
    words.extend(options.base_vars_from.iter().map(|path| flag("base-vars-from", path)));
    if fixes.contains(&Fix::Decrypt) {
        words.push("--base-vars-from old-vars.yaml --vars-from vars.yaml".to_owned());
    } else if fixes.contains(&Fix::Variables) {
        words.push("--vars-from vars.yaml".to_owned());
    }
    words
}

/// The command of this plan, with the inputs that the `fixes` need.
fn command(fixes: &BTreeSet<Fix>, options: &Options, outputs: &str) -> String {
    let mut words = reading(fixes, options);
    if let [old, new] = &options.rendered[..] {
        words.extend([flag("rendered", old), quote(&new.to_string_lossy())]);
    } else if fixes.contains(&Fix::Render) {
        words.push(format!("--rendered {outputs}"));
    }
    if fixes.contains(&Fix::Live) {
        return format!("kubectl get svc,nodes,ns,lbspeaker -A -o yaml | {} --services -", words.join(" "));
    }
    words.extend(options.services.iter().map(|path| flag("services", path)));
    words.extend(options.offline.then(|| "--offline".to_owned()));
    words.extend(options.cluster.flags().map(|(name, value)| flag(name, value)));
    words.join(" ")
}

/// The command that shows what the applier of an object would change in the cluster.
fn diff(object: &Object, version: &Desired) -> Option<String> {
    let is_applier = |document: &&Document| object.applied_by.as_deref() == Some(&*document.id());
    let applier = version.entries.iter().map(|entry| &entry.document).find(is_applier)?;
    let (name, namespace) = (quote(applier.name()), quote(applier.namespace().unwrap_or("flux-system")));
    match applier.kind() {
        "Kustomization" => {
            let path = quote(applier.value["spec"]["path"].as_str().unwrap_or("."));
            Some(format!("`flux diff kustomization {name} -n {namespace} --path {path}`"))
        }
        "Application" => Some(format!("`argocd app diff {name} --revision \"$(git rev-parse HEAD)\"`")),
        _ => None,
    }
}
