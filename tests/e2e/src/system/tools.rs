//! Locates the programs that the lab runs, which come from conda-forge, the distribution or Go modules.
//!
//! The scripts in `tests/e2e/tools` fetch and build them. They run before the sandbox is entered, because it has no
//! internet access.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

use crate::network::PodNetwork;

/// The directories of the lab's programs.
#[derive(Debug, Clone)]
pub struct Tools {
    /// The directory with `kubectl`, `kubelet`, `containerd`, `podinfo`, the Flux controllers, …
    pub bin: PathBuf,
    /// The directory with the routing daemons, which `LBSTACK_ROUTERS` chooses.
    routers: PathBuf,
    /// The pod network whose programs are in [`Tools::bin`].
    pub network: PodNetwork,
}

/// The set with FRR 10.3 and BIRD 3.1, and its directory in [`Tools::bin`].
const CURRENT_ROUTERS: &str = "current-routers";

impl Tools {
    /// Installs or builds what is missing of the set `cluster` and of `sets` (files in `tests/e2e/tools/sets`);
    /// progress goes to stderr. `LBSTACK_LAB_BIN=DIR` takes programs from there instead.
    ///
    /// # Errors
    /// Something is missing that cannot be installed here (the script names it), or a build fails.
    pub fn prepare(sets: &[&str]) -> Result<Self> {
        script("setup", &[])?;
        let current = match std::env::var("LBSTACK_ROUTERS").unwrap_or_default().as_str() {
            "" => None,
            "current" => Some(CURRENT_ROUTERS),
            other => bail!("LBSTACK_ROUTERS is {other}; set it to current, or unset it for the distribution's routers"),
        };
        let network = PodNetwork::selected()?;
        let sets = [sets, current.as_slice(), network.tool_sets()].concat();
        let bin = match std::env::var_os("LBSTACK_LAB_BIN") {
            Some(bin) => PathBuf::from(bin),
            None => PathBuf::from(script("build", &sets)?.trim_end()),
        };
        let routers = current.map_or_else(|| bin.clone(), |name| bin.join(name));
        ensure!(routers.is_dir(), "the lab's programs should be in {}, which is not a directory", routers.display());
        Ok(Self { bin, routers, network })
    }

    /// The path of one program.
    #[must_use]
    pub fn path(&self, program: &str) -> PathBuf {
        Some(self.routers.join(program)).filter(|path| path.exists()).unwrap_or_else(|| self.bin.join(program))
    }

    /// The `PATH` under which the lab's programs find each other. It includes the `lbstack` of `make debug-image`.
    #[must_use]
    pub fn search_path(&self) -> String {
        let inherited = std::env::var("PATH").unwrap_or_default();
        let lbstack = repository().join("target/debug");
        format!("{}:{}:{}:{inherited}:/usr/sbin:/sbin", self.routers.display(), self.bin.display(), lbstack.display())
    }
}

/// The directory of the lab's scripts and Go modules.
#[must_use]
pub fn scripts() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tools")
}

/// The repository's root.
#[must_use]
pub fn repository() -> PathBuf {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.ancestors().nth(2).expect("the package lies two levels below the root: tests/e2e").to_owned()
}

fn script(name: &str, arguments: &[&str]) -> Result<String> {
    let path = scripts().join(name);
    let mut command = Command::new(&path);
    let output = command.args(arguments).stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let output = output.with_context(|| format!("start {}", path.display()))?;
    if !output.status.success() {
        bail!("{} ended with {}", path.display(), output.status);
    }
    String::from_utf8(output.stdout).with_context(|| format!("{} printed something other than text", path.display()))
}
