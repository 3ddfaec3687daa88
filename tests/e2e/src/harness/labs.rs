//! Starts the [`worker`] processes, hands them their tests, and keeps shared labs for the next test of their group.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use anyhow::{Result, bail};

use super::worker::{self, Job};
use crate::lab::LabOptions;
use crate::system::tools::repository;

/// The memory that the harness allows for each lab.
const KIBIBYTES_PER_LAB: usize = 2 * 1024 * 1024;
/// The tests have not run with more labs side by side.
const MAX_LABS: usize = 4;

/// How many labs this machine runs side by side. A lab needs two thirds of a processor on average, because it waits for
/// timers. With less, its API server misses deadlines. With the unoptimized image, which is the default, it needs a whole one.
pub(super) fn capacity() -> usize {
    let processors = thread::available_parallelism().map_or(1, usize::from);
    let by_processors = if std::env::var_os("LBSTACK_IMAGE").is_some() { processors * 3 / 2 } else { processors };
    let by_memory = available_kibibytes().unwrap_or(usize::MAX) / KIBIBYTES_PER_LAB;
    by_processors.min(by_memory).clamp(1, MAX_LABS)
}

fn available_kibibytes() -> Option<usize> {
    let table = fs::read_to_string("/proc/meminfo").ok()?;
    table.split_once("MemAvailable:")?.1.split_whitespace().next()?.parse().ok()
}

#[derive(Default)]
pub(super) struct Labs {
    /// Held while a lab starts. It does so at a low priority, so a busy machine gets new labs more slowly.
    starting: Mutex<()>,
    idle: Mutex<Vec<Worker>>,
}

impl Labs {
    /// Runs a test once: in an idle lab of its group if there is one, and otherwise in a new lab.
    pub(super) fn run(&self, name: String, directory: PathBuf, group: Option<LabOptions>) -> Result<()> {
        let began = Instant::now();
        let job = Job { name, directory, is_shared: group.is_some() };
        fs::create_dir_all(repository().join("target/lab"))?;
        File::create(job.log())?;

        let mut worker = self.begin(&job, group)?;
        let is_reusable = worker.reports(worker::IDLE);
        eprint!("{:>4} s ", began.elapsed().as_secs());
        if is_reusable {
            self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(worker);
            return Ok(());
        }

        worker.outcome(&job.log())?;
        if job.is_shared {
            eprint!("(changed its shared lab, see its log) ");
        }
        Ok(())
    }

    fn begin(&self, job: &Job, group: Option<LabOptions>) -> Result<Worker> {
        let idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        // Groups run one after another, so the lab of another group is no longer needed.
        if let Some(mut worker) = idle
            && worker.group == group
        {
            worker.send(job)?;
            return Ok(worker);
        }

        let _starting = self.starting.lock();
        let mut worker = Worker::spawn(job, group)?;
        worker.send(job)?;
        if !worker.reports(worker::STARTED) {
            worker.outcome(&job.log())?;
            bail!("the lab ended before it had started; the log is {}", job.log().display());
        }
        Ok(worker)
    }
}

/// A worker process. Dropping it removes its lab.
struct Worker {
    process: Child,
    socket: BufReader<UnixStream>,
    group: Option<LabOptions>,
}

impl Worker {
    fn spawn(first: &Job, group: Option<LabOptions>) -> Result<Self> {
        let (ours, theirs) = UnixStream::pair()?;
        // This path still leads to the running program if cargo replaces its file.
        let mut command = Command::new("/proc/self/exe");
        command.arg(worker::FLAG).stdin(OwnedFd::from(theirs)).stdout(first.open_log()?).stderr(first.open_log()?);
        Ok(Self { process: command.spawn()?, socket: BufReader::new(ours), group })
    }

    fn send(&mut self, job: &Job) -> Result<()> {
        Ok(writeln!(self.socket.get_mut(), "{}", serde_json::to_string(job)?)?)
    }

    /// Waits for this message. Returns false if the worker exits instead.
    fn reports(&mut self, message: &str) -> bool {
        let mut line = String::new();
        self.socket.read_line(&mut line).is_ok() && line.trim_end() == message
    }

    /// Waits until the worker has exited, and returns the result of its last test.
    fn outcome(&mut self, log: &Path) -> Result<()> {
        let status = self.process.wait()?;
        if status.success() {
            return Ok(());
        }
        let text = String::from_utf8_lossy(&fs::read(log)?).into_owned();
        let error = text.split_once(worker::FAILED).map_or(&*text, |(_, error)| error);
        bail!("{error}{status}; the log is {}", log.display());
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        let _already_closed = self.socket.get_ref().shutdown(Shutdown::Both);
        let _already_reported = self.process.wait();
    }
}
