//! Runs the manual's commands as they are printed, so that a test fails when a page is wrong.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, anyhow};
use e2e::lab::Lab;
use e2e::system::command;
use e2e::system::tools::repository;

use crate::install::release;

/// Returns the code blocks of one language in a section of a page. An empty `heading` selects the whole page.
///
/// The caller states how many blocks it runs, so that a new block cannot stay untested.
pub(crate) fn blocks<const N: usize>(page: &str, heading: &str, language: &str) -> Result<[String; N]> {
    let text = std::fs::read_to_string(repository().join(page)).with_context(|| format!("read {page}"))?;
    let (_, rest) = text.split_once(heading).with_context(|| format!("{page} has no heading {heading}"))?;
    let section = rest.split_once("\n##").filter(|_| !heading.is_empty()).map_or(rest, |(section, _)| section);
    let fenced = section.split("```").skip(1).step_by(2);
    let found: Vec<_> = fenced.filter_map(|block| Some(block.strip_prefix(language)?.trim().to_owned())).collect();
    found.try_into().map_err(|found| anyhow!("{page} {heading}: expected {N} blocks of {language}, found {found:#?}"))
}

/// Splits a block into its commands.
pub(crate) fn commands(block: &str) -> Vec<String> {
    block.replace("\\\n", "").lines().map(str::to_owned).collect()
}

/// A user's shell. Its `PATH` has the lab's programs, but no `lbstack` until a command installs one.
pub(crate) struct Shell<'lab> {
    lab: &'lab Lab,
    directory: PathBuf,
    variables: Vec<(&'static str, String)>,
}

impl<'lab> Shell<'lab> {
    pub(crate) fn new(lab: &'lab Lab, directory: &Path) -> Self {
        Self { lab, directory: directory.to_owned(), variables: Vec::new() }
    }

    pub(crate) fn with(mut self, name: &'static str, value: &str) -> Self {
        self.variables.push((name, value.to_owned()));
        self
    }

    /// Runs one command and returns its output.
    pub(crate) fn run(&self, line: &str) -> Result<String> {
        let output = command::output(self.bash().args(["-u", "-o", "pipefail", "-c", line]))?;
        self.lab.log(line);
        Ok(output)
    }

    /// Runs each command of a block and returns their outputs.
    pub(crate) fn run_block(&self, block: &str) -> Result<String> {
        commands(block).iter().map(|line| self.run(line)).collect()
    }

    fn bash(&self) -> Command {
        let site = self.lab.site();
        let installed = site.directory.join("cargo");
        let debug_build = repository().join("target/debug").display().to_string();
        let path = site.tools.search_path().replace(&debug_build, &installed.join("bin").display().to_string());
        let mut bash = release::tool(self.lab, "bash");
        // `make` and `cargo test` set these for this process. Build scripts watch them, and would run again.
        let of_build = ["MAKE", "CARGO_PKG_", "CARGO_MANIFEST_", "OUT_DIR", "LD_LIBRARY_PATH"];
        for (name, _) in std::env::vars().filter(|(name, _)| of_build.iter().any(|prefix| name.starts_with(prefix))) {
            bash.env_remove(name);
        }
        bash.current_dir(&self.directory).env("PATH", path).env("CARGO_INSTALL_ROOT", installed);
        // The lab reaches no registry of crates, and the user's git configuration may sign commits or run hooks.
        bash.env("CARGO_NET_OFFLINE", "true").env("GIT_CONFIG_GLOBAL", "/dev/null");
        bash.envs(self.variables.iter().cloned());
        bash
    }
}
