//! Runs the real kustomize on a copy that holds only the inputs of a unit, so that an overlooked input fails the build.
//!
//! kustomize loads any path and URL that it is given. The copy therefore has no links, and its kustomizations and plugin
//! configurations are written from the values that [`references`] has checked.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;

use anyhow::bail;
use serde_json::{Value, json};

use super::references::{self, is_remote};
use super::{
    Build, FILE_NAMES, PLUGIN_FIELDS, RESOURCE_FIELDS, builtin, generate, is_kustomization, kustomization_in, texts,
};
use crate::files::{self, Files};
use crate::tree::absolute;
use crate::yaml::{self, Document};

/// kustomize's time grows with the square of the number of objects.
pub(super) const MAX_OBJECTS: usize = 1000;
/// The [failure](crate::Guess::failure) of a guess on a machine without a working kustomize.
pub const NOT_INSTALLED: &str = "neither kustomize nor kubectl is installed to render it; install one of them";
/// Flux builds with the same option.
const OPTIONS: [&str; 2] = ["--load-restrictor", "LoadRestrictionsNone"];

/// Why kustomize gave no objects.
pub(super) enum Failure {
    /// A path leads out of the repository.
    Outside(yaml::Error),
    Other(Rc<str>),
}

impl From<String> for Failure {
    fn from(why: String) -> Self {
        Self::Other(why.into())
    }
}

/// Builds `kustomization` in `directory`, without its charts and remote resources.
pub(super) fn build(
    files: &Files<'_>,
    build: &Build,
    directory: &Path,
    kustomization: &Document,
) -> Result<Vec<Document>, Failure> {
    if build.contents.objects.len() > MAX_OBJECTS {
        return Err(format!("the unit has more than the limit of {MAX_OBJECTS} objects for kustomize; split it").into());
    }
    let mut copy = BTreeMap::new();
    for path in build.inputs.iter().filter(|path| files.tree.is_file(path)) {
        let bytes = match path.parent().filter(|_| is_kustomization(path)) {
            Some(parent) => files.map(path, &mut Vec::new()).map(|inner| localize(files, parent, inner)).transpose()?,
            None => files.tree.read(path).ok(),
        };
        copy.insert(path.clone(), bytes.unwrap_or_default());
    }
    let own = kustomization_in(files.tree, directory).unwrap_or_else(|| directory.join(FILE_NAMES[0]));
    copy.insert(own, localize(files, directory, kustomization.clone())?);
    let run = || run(&copy, directory, &kustomization.place().file).map_err(|error| format!("{error:#}").into());
    let built = files.cache.built.borrow_mut().entry(files::hash((&copy, directory))).or_insert_with(run).clone();
    let documents = built.map_err(Failure::Other)?;
    copy.keys().for_each(|path| files.mark_used(path));
    Ok(documents)
}

/// The text of a kustomization without its charts, remote parts and external generators, and with its plugins inline.
fn localize(files: &Files<'_>, directory: &Path, mut kustomization: Document) -> Result<Vec<u8>, Failure> {
    if generate::external(files, directory, &kustomization).is_some() {
        kustomization.value["generators"] = Value::Null;
    }
    generate::remove_remote_files(&mut kustomization.value);
    if let Some(fields) = kustomization.value.as_object_mut() {
        fields.retain(|key, value| !key.starts_with("helm") && key != "<<" && !value.is_null());
        // kustomize refuses a kustomization without any field.
        fields.entry("resources").or_insert(Value::Array(Vec::new()));
        let lists = fields.iter_mut().filter(|(key, _)| RESOURCE_FIELDS.contains(&key.as_str()));
        lists
            .filter_map(|it| it.1.as_array_mut())
            .for_each(|list| list.retain(|it| !it.as_str().is_some_and(is_remote)));
    }
    ensure_local(files, directory, &kustomization)?;
    let mut fields = kustomization.value.clone();
    for (key, entries) in fields.as_object_mut().into_iter().flatten() {
        if PLUGIN_FIELDS.contains(&&*references::fold(key)) {
            let plugins = plugins(files, directory, &kustomization, entries)?;
            plugins.iter().try_for_each(|plugin| ensure_local(files, directory, plugin))?;
            // kustomize takes an entry that it cannot parse for a path, so no entry may have a plain slash.
            *entries = plugins.iter().map(|plugin| plugin.value.to_string().replace('/', "\\u002f")).collect();
        }
    }
    Ok(fields.to_string().into_bytes())
}

/// The plugin configurations that `entries` list, in kustomize's order: the inline ones come first.
pub(super) fn plugins(
    files: &Files<'_>,
    directory: &Path,
    owner: &Document,
    entries: &Value,
) -> Result<Vec<Document>, Failure> {
    let (mut plugins, mut paths) = (Vec::new(), Vec::new());
    for entry in texts(entries) {
        match yaml::parse("", entry).ok().filter(|all| all.iter().all(|it| it.value.is_object())) {
            Some(inline) => plugins.extend(inline.into_iter().map(|it| Document::new(&owner.place().file, it.value))),
            None => paths.push(entry),
        }
    }
    let listed = builtin::build(files, directory, &owner.with_value(json!({"resources": paths})));
    let listed = listed.map_err(|error| error.to_string())?;
    plugins.extend(listed.documents().cloned());
    let is_exact = listed.problems.is_empty() && listed.objects.iter().all(|object| object.guesses.is_empty());
    if is_exact && plugins.iter().all(|plugin| plugin.value["apiVersion"] == "builtin") {
        return Ok(plugins);
    }
    Err(format!("{} lists a plugin that is not built in, or whose configuration cannot be read", owner.place()).into())
}

fn ensure_local(files: &Files<'_>, directory: &Path, document: &Document) -> Result<(), Failure> {
    references::ensure_inside(files.tree, directory, document).map_err(Failure::Outside)?;
    // A URL may hold a token, so the message gives only its place.
    match references::of(document).into_iter().find(|(_, name)| is_remote(name)) {
        Some((field, _)) => {
            Err(format!("{} names a URL, which lbstack does not fetch", document.place_of(&field)).into())
        }
        None => Ok(()),
    }
}

fn run(copy: &BTreeMap<PathBuf, Vec<u8>>, directory: &Path, name: &str) -> anyhow::Result<Vec<Document>> {
    let scratch = tempfile::TempDir::new()?;
    let root = absolute(scratch.path());
    let place = |path: &Path| root.join(path.strip_prefix("/").unwrap_or(path));
    for (path, bytes) in copy {
        fs::create_dir_all(place(path.parent().unwrap_or(path)))?;
        fs::write(place(path), bytes)?;
    }
    for (program, verb) in [("kustomize", "build"), ("kubectl", "kustomize")] {
        let mut command = Command::new(program);
        // kustomize runs git for more forms of address than `is_remote` knows.
        command.env("GIT_ALLOW_PROTOCOL", "none");
        let Ok(output) = command.arg(verb).args(OPTIONS).arg(place(directory)).stdin(Stdio::null()).output() else {
            continue;
        };
        if output.status.success() {
            return Ok(files::parse(name, &output.stdout, &yaml::Budget::default())?
                .into_iter()
                .map(|it| Document::new(name, it.value))
                .collect());
        }
        // The shim of a version manager fails in the same way when no version is selected.
        if !Command::new(program).args([verb, "--help"]).stdin(Stdio::null()).output()?.status.success() {
            continue;
        }
        // kustomize quotes the patches and objects that it cannot handle.
        let stderr = String::from_utf8_lossy(&output.stderr).replace(&*root.to_string_lossy(), "");
        let has_password = copy.values().any(|bytes| redaction::is_quoted(&String::from_utf8_lossy(bytes), &stderr));
        if has_password || redaction::is_mentioned_in(&stderr) || stderr.contains("Secret") {
            bail!("`{program} {verb}` failed; run it in this directory to see why");
        }
        let stderr = redaction::cause::of_program(&stderr);
        bail!("`{program} {verb}` failed: {}", stderr.trim().lines().last().unwrap_or_default());
    }
    bail!(NOT_INSTALLED)
}
