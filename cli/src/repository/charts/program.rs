//! Runs Helm on untrusted input: without the user's environment, and with limits on time and output.

use std::collections::BTreeMap;
use std::env::{split_paths, var_os};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use gitops::tree::absolute;
use gitops::yaml::{self, Document, MAX_FILE_BYTES};
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use tempfile::{NamedTempFile, TempDir};

use super::Settings;
use super::inputs::Remote;

const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// A pull request can add any number of releases.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// The only variables that a download inherits.
const NETWORK_VARIABLES: [&str; 8] =
    ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy", "SSL_CERT_FILE", "SSL_CERT_DIR"];

/// A further limit for a running Helm.
type Check = fn(&Child) -> anyhow::Result<()>;

/// The values of a release.
pub(super) struct Values<'a> {
    pub(super) content: &'a Value,
    /// Whether some are passwords or come from a Secret, so that Helm's errors must stay hidden.
    pub(super) has_secret: bool,
}

pub(super) struct Helm {
    program: PathBuf,
    /// Helm's home and working directory. It has no plugins, logins or kubeconfig.
    home: TempDir,
    logins: Option<PathBuf>,
    /// Helm's errors can quote values, and a plan may end up in a public comment.
    hides_errors: bool,
    deadline: Instant,
    pulled: BTreeMap<Remote, Result<PathBuf, String>>,
}

impl Helm {
    pub(super) fn new(settings: &Settings) -> anyhow::Result<Self> {
        let path = var_os("PATH").unwrap_or_default();
        let program = split_paths(&path).map(|it| it.join("helm")).find(|it| it.is_absolute() && it.is_file());
        Ok(Self {
            program: program.context("helm is not on the PATH; install it")?,
            home: TempDir::new()?,
            logins: settings.logins.as_deref().map(absolute),
            hides_errors: settings.has_variables || settings.secrets.is_some(),
            deadline: Instant::now() + TOTAL_TIMEOUT,
            pulled: BTreeMap::new(),
        })
    }

    /// The archive of a chart. The caller has checked that its source is trusted.
    pub(super) fn pull(&mut self, chart: &Remote) -> anyhow::Result<PathBuf> {
        let known = self.pulled.get(chart).cloned();
        let result = known.unwrap_or_else(|| self.download(chart).map_err(|error| format!("{error:#}")));
        self.pulled.insert(chart.clone(), result.clone());
        result.map_err(|error| anyhow!(error))
    }

    fn download(&self, chart: &Remote) -> anyhow::Result<PathBuf> {
        let arguments = chart.arguments()?;
        let digest = Sha256::digest(format!("{arguments:?} {:?}", self.logins));
        let key = Vec::from_iter(digest.iter().map(|byte| format!("{byte:02x}"))).concat();
        let cached = cache().filter(|_| chart.is_pinned()).map(|it| it.join(format!("{key}.tgz")));
        if let Some(file) = cached.as_ref().filter(|it| it.is_file()) {
            return Ok(file.clone());
        }
        let (directory, mut command) = (self.home.path().join(key), self.command("pull"));
        fs::create_dir_all(&directory)?;
        command.envs(NETWORK_VARIABLES.into_iter().filter_map(|name| Some((name, var_os(name)?))));
        if let Some(logins) = &self.logins {
            // Helm finds credential helpers on the PATH.
            command.env("HELM_REGISTRY_CONFIG", logins).envs(var_os("PATH").map(|path| ("PATH", path)));
        }
        self.run(command.arg("--destination").arg(&directory).args(arguments), ensure_small_download, false)
            .context("helm pull")?;
        let file = fs::read_dir(directory)?.next().context("helm pull wrote no chart")??.path();
        ensure!(file.metadata()?.len() <= MAX_FILE_BYTES, "the chart has more than {MAX_FILE_BYTES} bytes");
        if let Some(cached) = cached {
            // A cache that cannot be written only costs another download.
            _ = store(&file, &cached);
        }
        Ok(file)
    }

    /// Renders a chart from the disk. `flags` give the namespace and the cluster's capabilities.
    pub(super) fn template(
        &self,
        name: &str,
        chart: &Path,
        &Values { content: values, has_secret }: &Values<'_>,
        flags: &[String],
    ) -> anyhow::Result<Vec<Document>> {
        let file = NamedTempFile::new_in(self.home.path())?;
        fs::write(file.path(), format!("{values:#}"))?;
        let mut command = self.command("template");
        // Helm would request the URLs to which a chart's schema refers.
        command.arg("--values").arg(file.path()).args(["--skip-schema-validation", "--skip-tests"]);
        let output = self
            .run(command.args(flags).args(["--", name]).arg(chart), |_| Ok(()), has_secret)
            .context("helm template")?;
        yaml::parse(&format!("chart of {name}"), &output).ok().context("Helm's output cannot be parsed")
    }

    fn command(&self, verb: &str) -> Command {
        let (mut command, home) = (Command::new(&self.program), self.home.path());
        command.arg(verb).env_clear().env("HOME", home).env("TMPDIR", home).current_dir(home).stdin(Stdio::null());
        command
    }

    fn run(&self, command: &mut Command, check: Check, has_secret: bool) -> anyhow::Result<String> {
        ensure!(Instant::now() < self.deadline, "the charts took more than {TOTAL_TIMEOUT:?} in all");
        let (output, errors) = (NamedTempFile::new()?, NamedTempFile::new()?);
        let mut child = command.stdout(output.reopen()?).stderr(errors.reopen()?).spawn()?;
        let has_succeeded = wait(&mut child, [output.as_file(), errors.as_file()], check);
        _ = child.kill();
        child.wait()?;
        if has_succeeded? {
            return Ok(fs::read_to_string(output.path())?);
        }
        ensure!(
            !self.hides_errors && !has_secret,
            "it failed, and its message is hidden because it may quote a secret"
        );
        let errors = fs::read_to_string(errors.path())?;
        Err(anyhow!(redaction::cause::of_program(
            errors.split_once("Error: ").map_or(errors.as_str(), |it| it.1).trim()
        )))
    }
}

/// Whether the child succeeded. After an error, it may still be running.
fn wait(child: &mut Child, outputs: [&File; 2], check: Check) -> anyhow::Result<bool> {
    let start = Instant::now();
    loop {
        let status = child.try_wait()?;
        for output in outputs {
            ensure!(output.metadata()?.len() <= MAX_FILE_BYTES, "it wrote more than {MAX_FILE_BYTES} bytes");
        }
        if let Some(status) = status {
            return Ok(status.success());
        }
        ensure!(start.elapsed() < CALL_TIMEOUT, "it took more than {CALL_TIMEOUT:?}");
        check(child)?;
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Helm keeps a download in memory until it is complete, so only the count of the bytes that it has read shows the size.
/// Linux has that count (proc_pid_io(5)). Elsewhere, the size is checked after the download.
fn ensure_small_download(child: &Child) -> anyhow::Result<()> {
    /// Room for certificates and the protocols' own bytes.
    const OVERHEAD_BYTES: u64 = 2 << 20;

    let counts = fs::read_to_string(format!("/proc/{}/io", child.id())).unwrap_or_default();
    let count = |name: &str| counts.lines().find_map(|line| line.strip_prefix(name)?.parse::<u64>().ok()).unwrap_or(0);

    // Helm writes the index of a repository to a file, and reads it a second time from there.
    let pending = count("rchar: ").saturating_sub(2 * count("wchar: "));
    ensure!(pending <= MAX_FILE_BYTES + OVERHEAD_BYTES, "the download has more than {MAX_FILE_BYTES} bytes");
    Ok(())
}

fn cache() -> Option<PathBuf> {
    let directory = |name: &str| var_os(name).map(PathBuf::from).filter(|it| it.is_absolute());
    Some(directory("XDG_CACHE_HOME").or_else(|| Some(directory("HOME")?.join(".cache")))?.join("lbstack/charts"))
}

/// Copies a file atomically, because another plan may be reading the cache.
fn store(file: &Path, target: &Path) -> anyhow::Result<()> {
    let directory = target.parent().context("the cache has no directory")?;
    fs::create_dir_all(directory)?;
    let copy = NamedTempFile::new_in(directory)?;
    fs::write(copy.path(), fs::read(file)?)?;
    copy.persist(target)?;
    Ok(())
}
