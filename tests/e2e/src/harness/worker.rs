//! The process of one lab. It runs each test that it is sent, and then checks the status, the frames and the audit log.
//!
//! Its standard input is a socket, with one [`Job`] on each line. It exits with the result of its last test: after a
//! failure, after a test with its own lab, when a shared lab does not return to its baseline, or when the socket closes.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use nix::unistd::{dup2_stderr, dup2_stdin, dup2_stdout};
use serde::{Deserialize, Serialize};

use super::Case;
use super::baseline::Baseline;
use super::tags::Phase;
use super::times::{self, Times};
use crate::faults::status;
use crate::lab::Lab;
use crate::platform::accounts;
use crate::system::priority::{self, Priority};
use crate::system::sandbox;

/// The argument that makes the program a worker.
pub(super) const FLAG: &str = "--worker";
/// The message that the lab's nodes are Ready.
pub(super) const STARTED: &str = "started";
/// The message that the test has passed, and that the lab can run another.
pub(super) const IDLE: &str = "idle";
/// Precedes the error in the test's log.
pub(super) const FAILED: &str = "lab: FAILED: ";

#[derive(Serialize, Deserialize)]
pub(super) struct Job {
    pub(super) name: String,
    /// Where a failed test leaves its dump.
    pub(super) directory: PathBuf,
    pub(super) is_shared: bool,
}

impl Job {
    pub(super) fn log(&self) -> PathBuf {
        self.directory.with_extension("log")
    }

    pub(super) fn open_log(&self) -> io::Result<File> {
        File::options().append(true).open(self.log())
    }

    fn case<'a>(&self, cases: &'a [Case]) -> Result<&'a Case> {
        cases.iter().find(|case| case.name == self.name).with_context(|| format!("no test is called {}", self.name))
    }
}

pub(super) fn run(cases: &[Case]) -> ! {
    std::panic::set_hook(Box::new(|panic| eprintln!("{FAILED}{panic}")));
    let outcome = serve(cases).inspect_err(|error| eprintln!("{FAILED}{error:#}"));
    process::exit(outcome.is_err().into());
}

fn serve(cases: &[Case]) -> Result<()> {
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    dup2_stdin(File::open("/dev/null")?)?;
    let mut jobs = BufReader::new(&socket).lines().map(|line| anyhow::Ok(serde_json::from_str::<Job>(&line?)?));

    let first = jobs.next().context("the harness has sent no test")??;
    let began = Instant::now();
    let lab = start_lab(first.case(cases)?)?;
    let mut start = began.elapsed();
    writeln!(&socket, "{STARTED}")?;

    let mut baseline = None;
    let mut earlier_tests = Vec::new();
    let mut earlier_cpu = Duration::ZERO;
    for job in std::iter::once(Ok(first)).chain(jobs) {
        let job = job?;
        let case = job.case(cases)?;
        set_priority(case, &lab.site().id, case.tags.priority);
        dup2_stdout(job.open_log()?)?;
        dup2_stderr(job.open_log()?)?;
        if !earlier_tests.is_empty() {
            lab.log(format_args!("this lab has already run {}", earlier_tests.join(" ")));
        }

        let began = Instant::now();
        observe(lab, &job, || {
            if job.is_shared && baseline.is_none() {
                baseline = Some(Baseline::install(lab)?);
            }
            (case.test)(lab)
        })?;
        let is_reusable = baseline.as_ref().is_some_and(|baseline| returns_to(baseline, lab));

        let install = lab.take_install_time();
        let body = began.elapsed().saturating_sub(install);
        let cpu = times::cpu_of_lab();
        times::record(&job.name, &Times { start, install, body, cpu: cpu.saturating_sub(earlier_cpu) })?;
        if !is_reusable {
            break;
        }

        start = Duration::ZERO;
        earlier_cpu = cpu;
        earlier_tests.push(job.name);
        writeln!(&socket, "{IDLE}")?;
    }
    Ok(())
}

/// The lab is never dropped. The sandbox kills its processes when this process exits.
fn start_lab(case: &Case) -> Result<&'static Lab> {
    let sandbox = sandbox::enter(case.lab.tool_sets)?;
    set_priority(case, &sandbox.id, Priority::Starting);
    let lab = Box::leak(Box::new(Lab::start(sandbox, &case.lab)?));
    status::start(lab);
    Ok(lab)
}

/// A lab that runs alone stays in its cgroup. Some need real-time threads, which a new cgroup may refuse.
fn set_priority(case: &Case, lab: &str, priority: Priority) {
    if case.phase() == Phase::SideBySide {
        priority::set(lab, priority);
    }
}

/// Runs a test and the checks that follow every test.
fn observe(lab: &Lab, job: &Job, test: impl FnOnce() -> Result<()>) -> Result<()> {
    let mark = lab.observers().begin()?;
    let outcome = catch_unwind(AssertUnwindSafe(test)).unwrap_or_else(|_| Err(anyhow!("the test panicked")));
    lab.log("the test has ended");
    let outcome = outcome.and_then(|()| status::verify()).and_then(|()| lab.verify(mark));
    outcome.and_then(|()| accounts::verify(lab, mark.audit)).map_err(|error| match lab.dump(&job.directory, mark) {
        Ok(()) => anyhow!("{error:#}\ndump: {}", job.directory.display()),
        Err(cause) => anyhow!("{error:#}\nno dump: {cause:#}"),
    })
}

fn returns_to(baseline: &Baseline, lab: &Lab) -> bool {
    let outcome = baseline.restore(lab);
    match &outcome {
        Ok(()) => lab.log("the lab is as the test found it"),
        Err(error) => lab.log(format_args!("no other test can use this lab: {error:#}")),
    }
    outcome.is_ok()
}
