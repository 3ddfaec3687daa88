//! Runs etcd or kine, kube-apiserver, kube-controller-manager and kube-scheduler in the lab's root network namespace.
//!
//! Each component has its own identity, so the audit log shows which one made a request. etcd keeps the state across a
//! restart of the API server.

pub mod etcd;
mod flags;
pub mod on_nodes;

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use jiff::Timestamp;
use nix::sys::signal::Signal;

use crate::faults::outage::Outages;
use crate::faults::status;
use crate::network::Host;
use crate::system::process::Process;
use crate::system::site::{Site, write};
use crate::wait::{DEFAULT_TIMEOUT, until};

pub(crate) use flags::ETCD;
pub use flags::Grace;

/// The running control plane.
#[derive(Debug)]
pub struct ControlPlane {
    api_server: ApiServer,
    /// etcd, the controller manager and the scheduler, unless they run [on nodes](on_nodes). Dropping them kills them.
    others: Mutex<Option<[Process; 3]>>,
    grace: Grace,
}

impl ControlPlane {
    /// Starts all four programs and waits until the API server is ready. If there are `members`, those nodes run the
    /// control plane, and only the API server starts.
    ///
    /// # Errors
    /// A program cannot be started, ends early, or is not ready within [`DEFAULT_TIMEOUT`].
    pub fn start(site: &Site, grace: Grace, members: &[Host]) -> Result<Self> {
        site.identity("admin", "admin", "system:masters")?;
        if !members.is_empty() {
            let api_server = ApiServer::start(site, on_nodes::own_server(site, members))?;
            return Ok(Self { api_server, others: Mutex::new(None), grace });
        }
        let etcd = start_datastore(site)?;
        let api_server = ApiServer::start(site, Vec::new())?;
        let [manager, scheduler] = start_controllers(site, grace)?;
        Ok(Self { api_server, others: Mutex::new(Some([etcd, manager, scheduler])), grace })
    }

    /// Stops all four programs, and starts them again with an empty etcd that gets the keys of the backup.
    pub(crate) fn restore(&self, site: &Site, backup: &etcd::Backup) -> Result<()> {
        let mut others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        ensure!(others.is_some(), "etcd runs on the nodes");
        self.api_server.stop()?;
        let before = etcd::revision(site)?;
        *others = None;
        std::fs::remove_dir_all(site.directory.join("etcd")).context("remove etcd's data")?;
        let datastore = start_datastore(site)?;
        until("the empty etcd", DEFAULT_TIMEOUT, || etcd::revision(site))?;
        backup.put(site)?;
        let after = etcd::revision(site)?;
        self.api_server.start_again(site)?;
        let [manager, scheduler] = start_controllers(site, self.grace)?;
        *others = Some([datastore, manager, scheduler]);
        ensure!(2 * after < before, "revision {before} became {after} and would soon return; call age_datastore first");
        Ok(())
    }

    /// Freezes etcd during `work`, as if it had lost its quorum. The API server keeps running.
    ///
    /// # Errors
    /// etcd does not run, or `work` fails.
    pub fn without_etcd<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let others = self.others.lock().unwrap_or_else(PoisonError::into_inner);
        let [etcd, ..] = others.as_ref().context("etcd runs on the nodes")?;
        let _unknown = status::unknown("etcd is frozen");
        self.api_server.outages.begin(Timestamp::now());
        let outcome = etcd.signal(Signal::SIGSTOP).and_then(|()| work());
        etcd.signal(Signal::SIGCONT)?;
        self.api_server.outages.end(Timestamp::now());
        outcome
    }

    /// The API server, to stop and start it.
    #[must_use]
    pub fn api_server(&self) -> &ApiServer {
        &self.api_server
    }
}

fn start_datastore(site: &Site) -> Result<Process> {
    if site.tools.network.is_like_k3s() {
        site.spawn("kine", site.command("kine").args(flags::kine(site, ETCD)))
    } else {
        site.spawn("etcd", site.command("etcd").args(flags::etcd(site)))
    }
}

/// Starts the controller manager and the scheduler.
fn start_controllers(site: &Site, grace: Grace) -> Result<[Process; 2]> {
    let manager = site.identity("controller-manager", "system:kube-controller-manager", "lab")?;
    let manager = flags::controller_manager(site, &manager, grace);
    let scheduler = flags::scheduler(&site.identity("scheduler", "system:kube-scheduler", "lab")?);
    Ok([
        site.spawn("controller-manager", site.command("kube-controller-manager").args(manager))?,
        site.spawn("scheduler", site.command("kube-scheduler").args(scheduler))?,
    ])
}

/// The API server, which tests can stop and restart while everything else keeps running.
#[derive(Debug)]
pub struct ApiServer {
    flags: Vec<String>,
    process: Mutex<Option<Process>>,
    outages: Outages,
}

impl ApiServer {
    fn start(site: &Site, own_flags: Vec<String>) -> Result<Self> {
        write(&site.directory.join("audit.yaml"), flags::AUDIT_POLICY)?;
        let flags = flags::replace(flags::api_server(site, "apiserver", &[])?, own_flags);
        let server = Self { flags, process: Mutex::new(None), outages: Outages::default() };
        server.launch(site)?;
        server.wait_ready(site)?;
        Ok(server)
    }

    /// Kills the API server. Its connections break, and etcd keeps the state.
    ///
    /// # Errors
    /// The process does not exit.
    pub fn stop(&self) -> Result<()> {
        self.outages.begin(Timestamp::now());
        status::injected("an outage of the API server");
        match self.lock().take() {
            Some(process) => process.kill().map(drop),
            None => Ok(()),
        }
    }

    /// Starts it after [`ApiServer::stop`] and waits until it is ready.
    ///
    /// # Errors
    /// It is already running, or is not ready in time.
    pub fn start_again(&self, site: &Site) -> Result<()> {
        self.launch(site)?;
        self.wait_ready(site)?;
        self.outages.end(Timestamp::now());
        status::repaired("an outage of the API server");
        Ok(())
    }

    /// Freezes the API server with SIGSTOP. Its connections stay open but get no responses.
    ///
    /// # Errors
    /// It is not running.
    pub fn pause(&self) -> Result<()> {
        self.outages.begin(Timestamp::now());
        status::injected("an outage of the API server");
        self.signal(Signal::SIGSTOP)
    }

    /// Resumes the API server after [`ApiServer::pause`].
    ///
    /// # Errors
    /// It is not running.
    pub fn resume(&self) -> Result<()> {
        self.signal(Signal::SIGCONT)?;
        self.outages.end(Timestamp::now());
        status::repaired("an outage of the API server");
        Ok(())
    }

    /// Makes the API server available again after a stop, a pause or a crash.
    ///
    /// # Errors
    /// It does not become ready.
    pub fn recover(&self, site: &Site) -> Result<()> {
        let runs = self.lock().as_ref().is_some_and(|process| process.ended().is_none());
        if runs {
            self.resume()?;
            return self.wait_ready(site);
        }
        self.stop()?;
        self.start_again(site)
    }

    /// The outages caused by [`ApiServer::stop`] and [`ApiServer::pause`].
    #[must_use]
    pub fn outages(&self) -> &Outages {
        &self.outages
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        self.lock().as_ref().context("the API server is stopped")?.signal(signal)
    }

    fn launch(&self, site: &Site) -> Result<()> {
        let mut process = self.lock();
        ensure!(process.is_none(), "the API server is already running");
        *process = Some(site.spawn("kube-apiserver", site.command("kube-apiserver").args(&self.flags))?);
        Ok(())
    }

    fn wait_ready(&self, site: &Site) -> Result<()> {
        let deadline = Instant::now() + DEFAULT_TIMEOUT;
        let url = format!("{}/readyz", crate::network::api_url());
        // A hardened server refuses anonymous requests.
        let client = site.authority.client("readiness", "readiness", "lab")?;
        loop {
            // curl starts in a fraction of kubectl's CPU time, which the server needs now.
            let mut probe = site.command("curl");
            probe
                .args(["--silent", "--fail-with-body", "--max-time", "2", "--cacert"])
                .arg(site.authority.certificate());
            probe.arg("--cert").arg(&client.certificate).arg("--key").arg(&client.key);
            let answer = crate::system::command::output(probe.arg(&url));
            let Err(error) = answer else { return Ok(()) };
            if let Some(status) = self.lock().as_ref().and_then(Process::ended) {
                bail!("the API server ended with {status}; its log is {}", site.log("kube-apiserver").display());
            }
            if Instant::now() > deadline {
                return Err(error.context(format!("the API server is not ready after {DEFAULT_TIMEOUT:?}")));
            }
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Process>> {
        self.process.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
