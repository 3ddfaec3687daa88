//! Checks the manifests of each cluster as its API server and its operator would.

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::ensure;
use git2::Repository;
use gitops::cluster::{Cluster, Layout, Root};
use gitops::files::{Cache, Files};
use gitops::snapshot::Snapshot;
use gitops::substitute::Vars;
use gitops::tree::{Tree, absolute, discover};
use gitops::yaml::{self, Document};
use gitops::{Contents, Object, Problem};
use k8s_openapi::jiff::Timestamp;
use operator_core::address::Allocation;
use operator_core::simulation::{Inputs, Simulation};
use serde::Serialize;
use serde_json::json;

use crate::output::{count, list};
use crate::repository::charts::{Renderer, Settings, has_own_chart, output};
use crate::repository::desired::{Desired, namespace_labels};
use crate::repository::finding::Finding;
use crate::repository::kinds::STACK;
use crate::repository::read;
use crate::repository::schema::Schemas;
use crate::repository::unread::Unread;
use crate::repository::vars::VarArgs;

mod overlap;

/// A warning names this many of the Services that are left out.
const MAX_NAMED: usize = 3;

#[derive(Serialize)]
pub(crate) struct Report {
    pub(crate) valid: bool,
    /// The number of lbstack objects.
    pub(crate) objects: usize,
    /// The number of Services of type LoadBalancer.
    pub(crate) services: usize,
    pub(crate) findings: Vec<Finding>,
}

/// Checks files and directories. `namespace` is the operator's; by default it is the stack's.
pub(crate) fn paths(paths: &[PathBuf], vars: &VarArgs, namespace: Option<&str>) -> anyhow::Result<Report> {
    let (mut roots, mut omitted, mut findings, cache) = (Vec::new(), Vec::new(), Vec::new(), Cache::default());
    let mut renderer = Renderer::new(Settings { has_variables: vars.are_given(), ..Settings::default() });
    let vars = vars.load()?;
    for path in paths {
        let (mut found, stacks) = read(path, &vars, &cache)?;
        findings.extend(add_own_charts(&mut found, path, &mut renderer));
        roots.extend(found);
        omitted.extend(stacks);
    }
    // Where Flux applies the files, a variable may come from a Secret that only the cluster can read.
    let needs_variables = !roots.iter().any(|root| root.is_applied);
    let (mut schemas, mut report) = (Schemas::new(), Report { valid: false, objects: 0, services: 0, findings });
    let (mut clusters, mut unserved) = (Vec::new(), Vec::new());
    for (stack, contents) in by_cluster(&roots, &omitted) {
        let desired = check_cluster(contents, namespace, &mut schemas);
        report.objects += desired.objects.len();
        report.services += desired.services.values().filter(|it| it.facts.load_balancer).count();
        report.findings.extend(desired.findings.iter().cloned().chain(app_findings(&desired, needs_variables)));
        unserved.extend(desired.metallb_without_stack());
        clusters.extend(stack.map(|stack| (stack, desired)));
    }
    // Beside a cluster with a stack, the objects may be those of another cluster that still runs MetalLB.
    if report.objects == 0 {
        report.findings.append(&mut unserved);
    }
    report.findings.extend(overlap::warnings(&clusters));
    report.findings.sort();
    report.findings.dedup();
    report.valid = report.objects + report.services > 0 && !report.findings.iter().any(Finding::is_error);
    Ok(report)
}

/// Checks the documents of one cluster, whose variables are already substituted.
pub(crate) fn check(documents: &[Document]) -> Vec<Finding> {
    let objects = documents.iter().cloned().map(Object::new).collect();
    check_cluster(Contents { objects, problems: Vec::new() }, None, &mut Schemas::new()).findings
}

/// The roots at a path, and the stacks there that nothing applies.
fn read(path: &Path, vars: &Vars, cache: &Cache) -> anyhow::Result<(Vec<Root>, Vec<Root>)> {
    ensure!(path == Path::new("-") || path.exists(), "{} does not exist", path.display());
    let (mut roots, omitted) = if path.is_dir() || gitops::is_kustomization(path) {
        let repository = discover(path).ok();
        let (tree, options) = (tree(path, repository.as_ref())?, read::options(vars.clone(), Default::default()));
        let (files, path) = (Files::new(&tree, cache), absolute(path));
        (Snapshot::read(&files, &path, &options)?.roots, read::omitted_stacks(&files, &path, &options)?)
    } else {
        let mut contents = Contents::default();
        let documents = yaml::read_within(path, &cache.budget);
        cache.budget.ensure_kept()?;
        match documents.map_err(anyhow::Error::downcast::<yaml::Error>) {
            Ok(documents) => contents.objects.extend(documents.into_iter().map(|document| vars.apply(document))),
            // The user has named this file, so its error counts like that of a stack.
            Err(error) => contents.problems.push(Problem::Unparsable(error?, STACK.into())),
        }
        (vec![Root::new(&Tree::directory(path), &absolute(path), contents)], Vec::new())
    };
    read::mark(&mut roots);
    Ok((roots, omitted))
}

fn tree<'repo>(path: &Path, repository: Option<&'repo Repository>) -> anyhow::Result<Tree<'repo>> {
    repository.map_or_else(|| Ok(Tree::directory(path)), Tree::working_tree)
}

/// Returns a warning for each chart that was not rendered.
fn add_own_charts(roots: &mut [Root], path: &Path, renderer: &mut Renderer) -> Vec<Finding> {
    // The values of a release may be in another root, and so may a chart that installs it.
    let is_input = |object: &&Object| is_shared(object) || object.local_chart.is_some();
    let inputs = Vec::from_iter(roots.iter().flat_map(|root| &root.contents.objects).filter(is_input).cloned());
    let (repository, mut warnings) = (discover(path).ok(), Vec::new());
    for Root { contents, .. } in roots.iter_mut().filter(|root| root.contents.objects.iter().any(has_own_chart)) {
        let mut all = contents.clone();
        all.objects.extend(inputs.iter().map(|it| Object { is_expanded: it.local_chart.is_some(), ..it.clone() }));
        let (outputs, failures) = renderer.render_own(&all, &|| tree(path, repository.as_ref()));
        for (id, rendered) in outputs.into_iter().filter(|(_, rendered)| rendered.gap.is_none()) {
            output::replace(contents, &id, rendered.objects);
        }
        warnings.extend(failures);
    }
    warnings
}

fn is_shared(object: &Object) -> bool {
    ["ConfigMap", "Secret", "OCIRepository"].contains(&object.document.kind())
}

/// One set of manifests for each stack, with the root that has the stack. The other roots join the nearest stack.
/// Those for which none is nearest form a last set.
fn by_cluster<'a>(roots: &'a [Root], omitted: &'a [Root]) -> Vec<(Option<&'a Root>, Contents)> {
    let stacks: Vec<_> = roots.iter().filter(|root| root.is_marked).collect();
    let others = Layout::of(roots).clusters.into_iter().filter(|cluster| !cluster.is_marked);
    let layout = Layout { clusters: stacks.iter().map(|stack| Cluster::of(stack)).chain(others).collect() };
    let mut sets: Vec<_> = stacks.iter().map(|stack| (Some(*stack), stack.contents.clone())).collect();
    sets.resize_with(layout.clusters.len() + 1, Default::default);
    for root in roots.iter().filter(|root| !root.is_marked) {
        match layout.nearest(root)[..] {
            [only] if !layout.clusters[only].is_foreign(root) => {
                let (stack, contents) = &mut sets[only];
                contents.append(layout.clusters[only].share(root, stack.is_some_and(|stack| stack.is_applied)));
            }
            _ => sets[layout.clusters.len()].1.append(root.contents.clone()),
        }
    }
    sets.extend(omitted.iter().map(|stray| (None, stray.contents.clone())));
    let shared = || roots.iter().flat_map(|root| &root.contents.objects).filter(|it| is_shared(it)).cloned();
    sets.iter_mut()
        .filter(|(_, it)| !it.objects.is_empty())
        .for_each(|(_, contents)| contents.objects.extend(shared()));
    sets
}

/// The problems of other applications. Only a Service that lbstack would refuse is an error.
fn app_findings(desired: &Desired, needs_variables: bool) -> Vec<Finding> {
    let apps = &desired.apps;
    let mut found: Vec<_> =
        apps.broken.iter().cloned().map(Finding::into_warning).chain(apps.malformed.clone()).collect();
    let mut left_out: Vec<_> = desired.unread.iter().filter(|unread| unread.service.is_some()).collect();
    if needs_variables {
        found.extend(apps.unset.clone());
        left_out.retain(|unread| apps.unset.iter().all(|finding| finding.place.file != unread.place.file));
    }
    found.extend(left_out_warning(&left_out).filter(|_| !desired.objects.is_empty()));
    found
}

/// One warning for all Services that are left out.
fn left_out_warning(services: &[&Unread]) -> Option<Finding> {
    let (first, rest) = services.split_first()?;
    let mut message = format!("is not checked: {}", first.reason);
    if !rest.is_empty() {
        let places = list(rest.iter().take(MAX_NAMED).map(|unread| &unread.place));
        message += &format!("; also left out: {}, as at {places}", count(rest.len(), "other Service"));
    }
    Some(Finding { object: first.object.clone(), ..Finding::at(first.place.clone(), message) }.into_warning())
}

fn check_cluster(contents: Contents, namespace: Option<&str>, schemas: &mut Schemas) -> Desired {
    let mut desired = Desired::collect(contents, namespace);
    desired.admit(schemas, None);
    let mut inputs = Inputs { namespaces: desired.namespaces.clone(), ..Inputs::default() };
    for (key, service) in &desired.services {
        let labels = || namespace_labels(&json!({"metadata": {"name": key.namespace()}}));
        inputs.namespaces.entry(key.namespace().to_owned()).or_insert_with(labels);
        inputs.services.push(service.facts.clone());
    }
    let decision = Simulation::new(inputs, Instant::now(), Timestamp::now()).apply(desired.commit());
    desired.report_evaluation(&decision.evaluation);
    if decision.configuration.is_some() && !desired.has_errors() && desired.apps.malformed.is_empty() {
        let warnings = decision.services.iter().flat_map(|(key, outcome)| {
            let notes = outcome.allocation.notes();
            let mut messages = [notes.disagreements.as_slice(), &notes.ignored].concat();
            if let Allocation::Waiting(waiting) = &outcome.allocation {
                messages.push(format!("would get no address: {}", waiting.refusal.message));
            }
            messages.into_iter().filter_map(|message| Some(desired.services.get(key)?.error(message).into_warning()))
        });
        desired.report(warnings.collect());
    }
    desired
}
