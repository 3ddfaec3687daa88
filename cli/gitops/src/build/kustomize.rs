//! Runs the real kustomize on a copy that holds only the inputs of a unit, so that an overlooked input fails the build.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::rc::Rc;

use anyhow::{Context as _, bail};
use serde_json::Value;

use super::{Build, FILE_NAMES, RESOURCE_FIELDS, is_kustomization, is_remote, kustomization_in};
use crate::files::{self, Files};
use crate::tree::absolute;
use crate::yaml::Document;
use crate::yaml::field::for_each_string;

/// kustomize's time grows with the square of the number of objects.
pub(super) const MAX_OBJECTS: usize = 1000;
pub(super) const NOT_INSTALLED: &str = "neither kustomize nor kubectl is installed to render it; install one of them";
/// Flux builds with the same option.
const OPTIONS: [&str; 2] = ["--load-restrictor", "LoadRestrictionsNone"];

/// Builds `kustomization` in `directory`. Charts are left out, and so are remote resources unless `may_fetch` is set.
pub(super) fn build(
    files: &Files<'_>,
    build: &Build,
    (directory, kustomization): (&Path, &Document),
    may_fetch: bool,
) -> Result<Vec<Document>, Rc<str>> {
    if build.contents.objects.len() > MAX_OBJECTS {
        return Err(format!("the unit has more than the limit of {MAX_OBJECTS} objects for kustomize; split it").into());
    }
    let mut copy = BTreeMap::new();
    for path in build.inputs.iter().filter(|path| files.tree.is_file(path)) {
        let inner = is_kustomization(path).then(|| files.map(path, &mut Vec::new())).flatten();
        let bytes = inner.map(|inner| localize(inner.value, may_fetch)).transpose()?;
        copy.insert(path.clone(), bytes.or_else(|| files.tree.read(path).ok()).unwrap_or_default());
    }
    let own = kustomization_in(files.tree, directory).unwrap_or_else(|| directory.join(FILE_NAMES[0]));
    copy.insert(own, localize(kustomization.value.clone(), may_fetch)?);
    let run = || run(&copy, directory, &kustomization.place().file).map_err(|error| format!("{error:#}").into());
    let documents =
        files.cache.built.borrow_mut().entry(files::hash((&copy, directory))).or_insert_with(run).clone()?;
    copy.keys().for_each(|path| files.mark_used(path));
    Ok(documents)
}

/// The text of a kustomization without the parts that need Helm or the network.
fn localize(mut fields: Value, may_fetch: bool) -> Result<Vec<u8>, Rc<str>> {
    if let Some(fields) = fields.as_object_mut() {
        fields.retain(|key, value| !key.starts_with("helm") && !value.is_null());
        // kustomize refuses a kustomization without any field.
        fields.entry("resources").or_insert(Value::Array(Vec::new()));
        let lists = fields.iter_mut().filter(|(key, _)| !may_fetch && RESOURCE_FIELDS.contains(&key.as_str()));
        lists
            .filter_map(|it| it.1.as_array_mut())
            .for_each(|list| list.retain(|it| !it.as_str().is_some_and(is_remote)));
    }
    let mut needs_network = false;
    for_each_string(&mut fields, "", &mut |field, text| {
        let is_text = ["literals[", "nnotations", ".patch"].iter().any(|part| field.contains(part));
        needs_network |= !may_fetch && !is_text && text.as_str().is_some_and(is_remote);
    });
    if needs_network { Err("rendering needs the network".into()) } else { Ok(fields.to_string().into_bytes()) }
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
        let output = match command.arg(verb).args(OPTIONS).arg(place(directory)).stdin(Stdio::null()).output() {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            output => output.with_context(|| format!("{program} cannot be started"))?,
        };
        if output.status.success() {
            return Ok(files::parse(name, output.stdout)?
                .into_iter()
                .map(|it| Document::new(name, it.value))
                .collect());
        }
        // kustomize quotes the patches and objects that it cannot handle.
        let stderr = String::from_utf8_lossy(&output.stderr).replace(&*root.to_string_lossy(), "");
        if stderr.to_lowercase().contains("password") || stderr.contains("Secret") {
            bail!("`{program} {verb}` failed; run it in this directory to see why");
        }
        bail!("`{program} {verb}` failed: {}", stderr.trim().lines().last().unwrap_or_default());
    }
    bail!(NOT_INSTALLED)
}
