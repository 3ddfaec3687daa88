//! A git repository, and Flux, which applies the commits that tests push to it.

pub mod flux;
pub mod git;

use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;

use crate::system::site::Site;
use flux::{Delivery, Flux};
use git::GitServer;

/// The address of the git server, in the lab's own network namespace.
const GIT_ADDRESS: &str = "127.0.0.1:18090";

/// Repository and Flux.
pub struct GitOps {
    git: GitServer,
    flux: Flux,
}

/// A commit that Flux has applied.
#[derive(Clone, Debug)]
pub struct Push {
    /// Its hash.
    pub commit: String,
    /// When the push finished.
    pub pushed: Timestamp,
    /// When the Kustomization became Ready at this commit.
    pub ready: Timestamp,
}

impl GitOps {
    /// Starts the git server and Flux.
    ///
    /// # Errors
    /// One of them does not start; the error names its log.
    pub fn start(site: &Site) -> Result<Self> {
        let git =
            GitServer::start(&site.directory.join("git"), GIT_ADDRESS.parse().context("the git server's address")?)?;
        // Without a first commit the branch is missing, and Flux emits a Warning.
        git.commit("Begin", &[("README.md", Some("# The fleet\n"))])?;
        let flux = Flux::start(site, &git)?;
        Ok(GitOps { git, flux })
    }

    /// The repository.
    #[must_use]
    pub fn git(&self) -> &GitServer {
        &self.git
    }

    /// Flux.
    #[must_use]
    pub fn flux(&self) -> &Flux {
        &self.flux
    }

    /// Commits files, creates the Kustomization, and waits until it is Ready at that commit.
    ///
    /// # Errors
    /// It is not Ready within the bound; the error has its last conditions.
    pub fn deliver(
        &self,
        message: &str,
        files: &[(&str, Option<&str>)],
        delivery: &Delivery<'_>,
        bound: Duration,
    ) -> Result<Push> {
        let commit = self.git.commit(message, files)?;
        let pushed = Timestamp::now();
        // Fetch the source first. Flux emits a Warning if the Kustomization's directory is not in the source yet.
        self.flux.reconcile_source(&commit, bound)?;
        self.flux.deliver(delivery)?;
        let ready = self.flux.wait_ready(delivery.name, &commit, bound)?;
        Ok(Push { commit, pushed, ready })
    }

    /// Waits until an existing Kustomization has applied a pushed commit.
    ///
    /// # Errors
    /// As [`GitOps::deliver`].
    pub fn wait_for(&self, commit: &str, kustomization: &str, bound: Duration) -> Result<Push> {
        let pushed = Timestamp::now();
        self.flux.reconcile_source(commit, bound)?;
        let ready = self.flux.wait_ready(kustomization, commit, bound)?;
        Ok(Push { commit: commit.to_owned(), pushed, ready })
    }
}
