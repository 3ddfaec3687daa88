//! The resources that all parts of a lab share: its ID, directory, programs and certificate authority.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::cluster::kubeconfig;
use crate::cluster::pki::Authority;
use crate::network;
use crate::system::process::Process;
use crate::system::sandbox::{PREFIX, Sandbox};
use crate::system::tools::Tools;

/// Directories, programs and certificates of one lab.
#[derive(Debug)]
pub struct Site {
    /// The lab's id.
    pub id: String,
    /// The lab's own directory.
    pub directory: PathBuf,
    /// The programs that the lab runs.
    pub tools: Tools,
    /// The lab's certificate authority.
    pub authority: Authority,
    /// kube-proxy's `minSyncPeriod`.
    pub proxy_sync_period: Duration,
    /// Further flags of the API server.
    pub api_server_flags: &'static [&'static str],
}

impl Site {
    /// Creates the lab's subdirectories and certificate authority.
    ///
    /// # Errors
    /// A directory or certificate cannot be made.
    pub fn new(
        sandbox: Sandbox,
        proxy_sync_period: Duration,
        api_server_flags: &'static [&'static str],
    ) -> Result<Self> {
        let Sandbox { id, directory, tools } = sandbox;
        for name in ["log", "pki", "kubeconfig", "nodes", "images", "tmp"] {
            let path = directory.join(name);
            fs::create_dir_all(&path).with_context(|| format!("make {}", path.display()))?;
        }
        let authority = Authority::create(&directory.join("pki"))?;
        Ok(Self { id, directory, tools, authority, proxy_sync_period, api_server_flags })
    }

    /// A command that finds the lab's programs and leaves its temporary files in the lab's directory.
    #[must_use]
    pub fn command(&self, program: &str) -> Command {
        let built = self.tools.path(program);
        let mut command = if built.exists() { Command::new(built) } else { Command::new(program) };
        command.env("PATH", self.tools.search_path()).env("TMPDIR", self.directory.join("tmp"));
        // Otherwise kubectl caches API groups in the user's home, where they would leak into the next lab.
        command.env("KUBECACHEDIR", self.directory.join("tmp/kubectl"));
        // Most programs are written in Go. By default, garbage collection takes a seventh of the API server's CPU time.
        command.env("GOGC", "400");
        command
    }

    /// Starts a long-running program whose log is `log/NAME.log`.
    ///
    /// # Errors
    /// As [`Process::spawn`].
    pub fn spawn(&self, name: &str, command: &mut Command) -> Result<Process> {
        Process::spawn(name, command, &self.log(name))
    }

    /// The log file of the program called `name`.
    #[must_use]
    pub fn log(&self, name: &str) -> PathBuf {
        self.directory.join("log").join(format!("{name}.log"))
    }

    /// The API server's audit log, with one JSON object per line at the level `Metadata`.
    #[must_use]
    pub fn audit_log(&self) -> PathBuf {
        self.directory.join("log/audit.log")
    }

    /// The administrator's kubeconfig.
    #[must_use]
    pub fn admin_kubeconfig(&self) -> PathBuf {
        self.kubeconfig_path("admin")
    }

    /// Writes `kubeconfig/NAME` with a client certificate for `user` in `group`.
    ///
    /// # Errors
    /// A certificate or file cannot be made.
    pub fn identity(&self, name: &str, user: &str, group: &str) -> Result<PathBuf> {
        let pair = self.authority.client(name, user, group)?;
        let path = self.kubeconfig_path(name);
        kubeconfig::write(&path, &network::api_url(), self.authority.certificate(), &pair)?;
        Ok(path)
    }

    /// Points `kubeconfig/NAME` at another API server, and returns its path. Programs read it when they start.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn set_server(&self, name: &str, url: &str) -> Result<PathBuf> {
        let path = self.kubeconfig_path(name);
        let text = fs::read(&path).with_context(|| format!("read {}", path.display()))?;
        let mut kubeconfig: serde_json::Value = serde_json::from_slice(&text)?;
        kubeconfig["clusters"][0]["cluster"]["server"] = url.into();
        write(&path, kubeconfig.to_string()).map(|()| path)
    }

    /// The name of the lab's top-level cgroup in each hierarchy.
    #[must_use]
    pub fn cgroup(&self) -> String {
        format!("{PREFIX}{}", self.id)
    }

    fn kubeconfig_path(&self, name: &str) -> PathBuf {
        self.directory.join("kubeconfig").join(name)
    }
}

/// Writes a file, naming it in the error.
///
/// # Errors
/// The file cannot be written.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    fs::write(path, content).with_context(|| format!("write {}", path.display()))
}

/// Writes an executable script.
///
/// # Errors
/// The file cannot be written.
pub fn write_program(path: &Path, content: &str) -> Result<()> {
    write(path, content)?;
    let executable = fs::Permissions::from_mode(0o755);
    fs::set_permissions(path, executable).with_context(|| format!("make {} executable", path.display()))
}
