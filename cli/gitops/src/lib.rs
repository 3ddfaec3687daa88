//! Finds the objects that Flux or Argo CD would apply from a repository, and says where that knowledge ends.
//!
//! Data flows one way, through one module for each stage:
//!
//! | stage | type | holds |
//! |---|---|---|
//! | [`tree`] | [`tree::Tree`] | the files of a directory or a commit |
//! | [`files`] | [`files::Files`] | those files as [`yaml::Document`]s |
//! | `unit` | `Unit` | what one Flux Kustomization or one source of an Argo CD Application applies |
//! | `build` | `Build` | the output of kustomize for a unit, from the real program or the built-in builder |
//! | [`substitute`] | [`substitute::Variable`] | each use of a Flux variable |
//! | [`snapshot`] | [`snapshot::Snapshot`] | the [`Object`]s of all units of one version |
//! | [`cluster`] | [`cluster::Layout`] | the cluster to which each object belongs |
//! | [`diff`] | [`diff::Edit`] | what differs between two versions |
//!
//! Nothing is dropped silently. An object that may be wrong has [`Guess`]es, and a part that cannot be read is an
//! [opaque](Object::opaque) object or a [`Problem`].

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub use self::build::{NOT_INSTALLED, is_kustomization};
pub use self::index::{Index, Objects};
pub use self::object::{Accuracy, Contents, Guess, LeftOut, Object, Problem};
pub use self::unit::argo::sources;
pub use self::unit::is_applier;

mod build;
pub mod cluster;
pub mod diff;
pub mod files;
mod glob;
pub mod helm;
mod ignore;
mod index;
mod object;
pub mod snapshot;
pub mod substitute;
pub mod tree;
mod unit;
pub mod yaml;

/// How much the caller depends on the objects of a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Interest {
    /// The reasons for which the unit would fail to apply are not reported.
    None,
    /// They are reported.
    Some,
    /// Every name must be exact too.
    Essential,
}

/// How to read a repository.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Values that override those of the repository.
    pub vars: substitute::Vars,
    /// The real kustomize builds the units that read one of these absolute paths, and those for which the built-in
    /// builder has to guess. With `None` it builds all units.
    pub changed: Option<BTreeSet<PathBuf>>,
    /// Variables stay in the text of all objects but the appliers, as in files that Flux will read again.
    pub keeps_variables: bool,
    /// Rates the objects of a unit. The default is [`Interest::Some`].
    pub interest: Option<fn(&[Object]) -> Interest>,
}

/// Reads the file or directory at the absolute `path` as one cluster. A path that does not exist has no objects.
pub fn read(tree: &tree::Tree<'_>, path: &Path, options: &Options) -> anyhow::Result<Contents> {
    let snapshot = snapshot::Snapshot::read(&files::Files::new(tree, &files::Cache::default()), path, options)?;
    Ok(snapshot.roots.into_iter().map(|root| root.contents).collect())
}
