//! Writes the files with which Flux installs lbstack into the user's repository. They are those of `flux/helm`
//! and `flux/settled`.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use gitops::substitute::has_variable;
use gitops::tree::{Tree, absolute, discover, name_of, normalize};
use gitops::yaml::{self, Budget, Document, MAX_FILE_BYTES};
use serde_json::json;

use super::proposal::Proposal;
use super::{manifests, passwords};
use crate::cluster::installation::DEFAULT_NAMESPACE;
use crate::convert::leftovers;
use crate::repository::finding::Finding;
use crate::repository::kinds::STACK;
use crate::repository::validate;

/// The path that the Flux Kustomization of the first cluster applies, below the root of the repository.
const DIRECTORY: &str = "infra/lb";
const SYNC: &str = include_str!("../../../flux/sync-helm.yaml");
const SETTLED_SYNC: &str = include_str!("../../../flux/settled/sync.yaml");
const SETTLED: &str = include_str!("../../../flux/settled/kustomization.yaml");
const KUSTOMIZATION: &str = include_str!("../../../flux/helm/kustomization.yaml");
const REFERENCES: &str = include_str!("../../../flux/helm/references.yaml");
const RELEASE: &str = include_str!("../../../flux/helm/release.yaml");

/// What [`RELEASE`] has in place of the user's names. The lines with the Secret are comments.
const EXAMPLE_REGISTRY: &str = "registry.example.com";
const EXAMPLE_SECRET: &str = "registry-login";

#[derive(Debug, Default, clap::Args)]
#[group(skip)]
pub(crate) struct Options {
    /// Write a Flux install into your repository instead of printing a stack. DIR is the --path of `flux bootstrap`
    #[arg(long, value_name = "DIR", requires = "registry")]
    pub(crate) flux: Option<PathBuf>,
    /// For --flux, the registry to which you have published lbstack
    #[arg(long, value_name = "HOST[/PATH]", requires = "flux", value_parser = registry)]
    registry: Option<String>,
    /// For --flux, the Secret in lbstack's namespace that will hold the login to that registry
    #[arg(long, value_name = "NAME", requires = "flux", value_parser = secret_name)]
    pull_secret: Option<String>,
    /// For --flux, take this stack and read no cluster, as after `lbstack convert`; - is standard input
    #[arg(long, value_name = "FILE", requires = "flux", conflicts_with_all = ["subnet", "offset", "production", "force"])]
    pub(crate) stack: Option<PathBuf>,
}

/// Reads and checks the file of `--stack`.
pub(crate) fn given_stack(file: &Path) -> anyhow::Result<Proposal> {
    let name = yaml::display_name(file);
    let text = yaml::decode(&name, &yaml::read_bytes(file, MAX_FILE_BYTES)?)?;
    let documents = yaml::parse(&name, &text)?;
    ensure!(
        matches!(&documents[..], [only] if only.kind() == STACK),
        "{name} must hold one {STACK} and no other object; `lbstack convert` writes such a file"
    );

    let mut warnings = Vec::new();
    if has_variable(&text) {
        warnings.push(
            "the stack has variables; add the postBuild that defines them to the Kustomization in lb.yaml".to_owned(),
        );
    } else if let Some(error) = validate::check(&documents).into_iter().find(Finding::is_error) {
        bail!("{error}");
    }
    if documents[0].value["metadata"]["annotations"].is_object() {
        warnings
            .push(format!("{name}: metadata.annotations: the chart takes only the stack's spec, so they are left out"));
    }
    Ok(Proposal { stack: text, warnings, ..Proposal::default() })
}

/// Writes the files and returns their paths. If one of them exists, it writes none.
pub(crate) fn write(
    cluster: &Path,
    options: &Options,
    proposal: &mut Proposal,
    namespace: Option<&str>,
) -> anyhow::Result<Vec<PathBuf>> {
    let root = repository_root(cluster)?;
    let documents = documents_in(&root)?;
    let path = path_for(cluster, &root, &documents)?;
    let directory = root.join(&path);
    let mut stack = yaml::parse("the stack", &proposal.stack)?.pop().context("the stack is empty")?;
    let namespace = manifests::namespace(namespace.or(stack.namespace()).unwrap_or(DEFAULT_NAMESPACE))?;
    passwords::remove(proposal, &mut stack, &namespace)?;
    let placed = |text: &str| text.replace(DEFAULT_NAMESPACE, &scalar(&namespace)).replace(DIRECTORY, &path);
    let files = [
        (directory.join("values.yaml"), values(&proposal.stack, &stack)?),
        (directory.join("release.yaml"), release(&placed(&example_release(proposal)), options)),
        (directory.join("references.yaml"), REFERENCES.to_owned()),
        (directory.join("kustomization.yaml"), placed(KUSTOMIZATION)),
        (directory.join("settled/kustomization.yaml"), SETTLED.to_owned()),
        (absolute(cluster).join("lb.yaml"), placed(&[SYNC, SETTLED_SYNC].join("---\n"))),
    ];

    // The new kustomization would omit any other file of its directory, and Flux would prune that file's objects.
    let others = fs::read_dir(&directory).into_iter().flatten().flatten().map(|entry| entry.path());
    if let Some(path) =
        files.iter().map(|(path, _)| path.clone()).chain(others).find(|path| path.symlink_metadata().is_ok())
    {
        bail!("{} exists, so nothing was written; edit that install, or move the file away", name_of(&path));
    }

    fs::create_dir_all(directory.join("settled")).with_context(|| format!("cannot create {}", name_of(&directory)))?;
    for (path, text) in &files {
        File::create_new(path)
            .and_then(|mut file| file.write_all(text.as_bytes()))
            .with_context(|| format!("cannot write {}", name_of(path)))?;
    }
    if let Some(list) =
        fs::read_dir(cluster)?.flatten().map(|entry| entry.path()).find(|path| gitops::is_kustomization(path))
    {
        proposal
            .warnings
            .push(format!("add lb.yaml to the resources of {}, or Flux will not apply it", name_of(&list)));
    }
    proposal.warnings.extend(second_applier(&root, &path, &documents));
    if proposal.replaces_metallb {
        proposal.warnings.extend(leftovers::find(&documents));
    }
    Ok(files.into_iter().map(|(path, _)| path).collect())
}

/// With BGP, the stack cannot be Ready while MetalLB's speakers hold the sessions, so that install must not wait.
fn example_release(proposal: &Proposal) -> String {
    let install = if proposal.replaces_metallb { "install: {disableWait: true, " } else { "install: {" };
    RELEASE.replace("install: {", install)
}

fn repository_root(cluster: &Path) -> anyhow::Result<PathBuf> {
    let flag = format!("--flux {}", cluster.display());
    let fix = "name the --path of `flux bootstrap` in your clone, and pull its commits first";
    ensure!(cluster.is_dir(), "{flag}: no such directory; {fix}");
    let root = discover(cluster).ok().and_then(|repository| repository.workdir().map(absolute));
    root.with_context(|| format!("{flag}: it is in no git repository; {fix}"))
}

/// A file that cannot be parsed is skipped.
fn documents_in(root: &Path) -> anyhow::Result<Vec<Document>> {
    let (files, budget) = (Tree::directory(root).manifests(root)?, Budget::default());
    Ok(files.iter().flat_map(|file| yaml::read_within(file, &budget).unwrap_or_default()).collect())
}

/// Each Flux Kustomization with the path that it applies.
fn applied_paths<'a>(root: &Path, documents: &'a [Document]) -> impl Iterator<Item = (&'a Document, PathBuf)> {
    let appliers = documents.iter().filter(|it| it.kind() == "Kustomization" && gitops::is_applier(it));
    let path = |applier: &Document| {
        normalize(&root.join(yaml::field::text(&applier.value["spec"]["path"]).trim_start_matches('/')))
    };
    appliers.map(move |applier| (applier, path(applier)))
}

/// The path of the install below the root. If another cluster applies [`DIRECTORY`], it ends with this cluster's name.
fn path_for(cluster: &Path, root: &Path, documents: &[Document]) -> anyhow::Result<String> {
    let home = absolute(cluster);
    let is_of_other = |applier: &Document| !absolute(&applier.directory()).starts_with(&home);
    let is_taken =
        applied_paths(root, documents).any(|(applier, path)| path == root.join(DIRECTORY) && is_of_other(applier));
    let name =
        home.file_name().unwrap_or_default().to_string_lossy().replace(|it: char| !it.is_ascii_alphanumeric(), "-");
    let path = if is_taken { format!("{DIRECTORY}-{name}") } else { DIRECTORY.to_owned() };
    ensure!(
        !root.join(&path).starts_with(&home),
        "--flux {}: it would hold {path}, which Flux would then apply twice; name a directory such as clusters/home",
        cluster.display()
    );
    Ok(path)
}

/// Flux applies all below a path that has no kustomization.
fn second_applier(root: &Path, path: &str, documents: &[Document]) -> Option<String> {
    let parent = Path::new(path).parent()?;
    let has_list = fs::read_dir(root.join(parent)).ok()?.flatten().any(|entry| gitops::is_kustomization(&entry.path()));
    let (applier, _) =
        applied_paths(root, documents).find(|(_, applied)| *applied == root.join(parent)).filter(|_| !has_list)?;
    Some(format!(
        "{}: {} applies all of {}, and so {path} a second time; add a kustomization.yaml there that does not list it",
        applier.place(),
        applier.title(),
        parent.display()
    ))
}

/// A name as a YAML scalar. Unquoted, `no` would be a boolean, and `123` a number.
fn scalar(name: &str) -> String {
    let is_text =
        yaml::parse("", &format!("name: {name}")).is_ok_and(|parsed| parsed.iter().all(|it| it.value["name"] == name));
    if is_text { name.to_owned() } else { json!(name).to_string() }
}

/// The chart's values for a stack. They keep the comments of `text`, if its spec is its last block.
fn values(text: &str, stack: &yaml::Document) -> anyhow::Result<String> {
    let wanted = json!({"stack": stack.value["spec"]});
    if let Some((_, spec)) = text.split_once("\nspec:") {
        let values = format!("stack:{spec}");
        if yaml::parse("", &values).is_ok_and(|parsed| parsed.iter().map(|document| &document.value).eq([&wanted])) {
            return Ok(values);
        }
    }
    Ok(serde_yaml::to_string(&wanted)?)
}

fn release(example: &str, Options { registry, pull_secret, .. }: &Options) -> String {
    let registry = registry.as_deref().unwrap_or(EXAMPLE_REGISTRY);
    // `make publish` reaches a registry on loopback by plain HTTP.
    let is_plain_http = matches!(registry.split([':', '/']).next(), Some("localhost" | "127.0.0.1"));

    let mut text = String::new();
    for line in example.split_inclusive('\n') {
        text += &match pull_secret {
            Some(name) if line.contains(EXAMPLE_SECRET) => {
                line.replacen("# ", "", 1).replace(EXAMPLE_SECRET, &scalar(name))
            }
            _ => line.replace(EXAMPLE_REGISTRY, registry),
        };
        if is_plain_http && line.contains(EXAMPLE_REGISTRY) {
            text += "  insecure: true\n";
        }
    }
    text
}

fn registry(text: &str) -> anyhow::Result<String> {
    let name = text.trim().trim_start_matches("oci://").trim_start_matches("https://").trim_end_matches('/');
    ensure!(
        name.split('/').all(|part| is_name(part, ".:_-")),
        "write it as in registry.example.com/team, in lower case"
    );
    let (host, path) = name.split_once('/').unwrap_or((name, ""));
    let has_port = host.split_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_ok());
    ensure!(has_port && !path.contains(':'), "leave out the tag, as in registry.example.com/team");
    Ok(name.to_owned())
}

fn secret_name(text: &str) -> anyhow::Result<String> {
    ensure!(is_name(text, ".-"), "the name of a Secret has lower-case letters, digits, dots and hyphens");
    Ok(text.to_owned())
}

fn is_name(text: &str, punctuation: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    text.starts_with(is_plain) && text.chars().all(|letter| is_plain(letter) || punctuation.contains(letter))
}
