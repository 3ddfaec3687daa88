//! Finds the objects that Flux or Argo CD would apply from a repository, and the cluster to which each belongs.
//!
//! Data flows one way: a [`tree`] holds files, [`files`] parses them, and [`kustomize`] builds a directory. The
//! [`survey`] follows [`appliers`] from one build to the next, and the [`layout`] assigns the results to clusters.
//! Whatever may make a Service and cannot be read is recorded as [`Unread`], so that no command takes it for absent.

use std::path::Path;

use serde_json::Value;

use self::files::Cache;
pub(crate) use self::kustomize::is_kustomization;
use self::survey::Survey;
use self::tree::Tree;
pub(crate) use self::unread::{LeftOut, Unread};
use crate::finding::Finding;
use crate::input::vars::{Unset, Vars};
use crate::input::{Document, Place};

pub(crate) mod appliers;
pub(crate) mod charts;
pub(crate) mod files;
pub(crate) mod kinds;
mod kustomize;
pub(crate) mod layout;
mod patch;
mod render;
pub(crate) mod survey;
pub(crate) mod tree;
pub(crate) mod unread;
pub(crate) mod values;

/// An object, and what the repository reveals about it.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) document: Document,
    /// For a Helm release, its files of values, weakest first.
    pub(crate) values: Vec<Document>,
    /// The variables in it that have no value.
    pub(crate) unset: Vec<Unset>,
    /// The SOPS ciphertexts of such variables, by name. They show whether a commit changes the value.
    pub(crate) ciphertexts: Vec<(String, Value)>,
    /// Why the cluster may not get the object as it is written.
    pub(crate) left_out: Option<LeftOut>,
}

impl Entry {
    pub(crate) fn new(document: Document) -> Self {
        Self { document, values: Vec::new(), unset: Vec::new(), ciphertexts: Vec::new(), left_out: None }
    }

    pub(crate) fn substituted(mut self, vars: &Vars) -> Self {
        self.unset = vars.apply(&mut self.document);
        self.values.iter_mut().for_each(|values| _ = vars.apply(values));
        self
    }
}

/// The objects of a repository, or of a part of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contents {
    pub(crate) entries: Vec<Entry>,
    /// Problems of files that concern lbstack's own objects.
    pub(crate) findings: Vec<Finding>,
    /// Problems of other applications' files. They must not block a change of lbstack.
    pub(crate) app_findings: Vec<Finding>,
    pub(crate) unread: Vec<Unread>,
    /// What installs lbstack's operator.
    pub(crate) installations: Vec<Place>,
}

impl Contents {
    pub(crate) fn of(entries: impl IntoIterator<Item = Entry>) -> Self {
        Self { entries: entries.into_iter().collect(), ..Self::default() }
    }

    pub(crate) fn documents(&self) -> impl Iterator<Item = &Document> {
        self.entries.iter().map(|entry| &entry.document)
    }

    pub(crate) fn append(&mut self, other: Self) {
        self.entries.extend(other.entries);
        self.findings.extend(other.findings);
        self.app_findings.extend(other.app_findings);
        self.unread.extend(other.unread);
        self.installations.extend(other.installations);
    }
}

/// Reads the file or directory at the absolute `path` as one cluster. A path that does not exist has no objects.
pub(crate) fn read(tree: &Tree<'_>, path: &Path, vars: &Vars) -> anyhow::Result<Contents> {
    let survey = Survey::new(&files::Files::new(tree, &Cache::default()), path, vars)?;
    let mut contents = Contents::default();
    survey.branches.into_iter().for_each(|branch| contents.append(branch.contents));
    Ok(contents)
}
