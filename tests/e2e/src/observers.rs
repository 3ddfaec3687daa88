//! Records frames, address allocations and API requests during each test, and checks them afterwards.
//!
//! A test's observation starts with a mark and ends with a check of everything recorded since. The test declares
//! intended exceptions while it runs. [`crate::observers::checker`] has the rules.

pub mod allocations;
pub mod api_metrics;
pub mod audit;
pub mod checker;
pub mod collector;
pub mod connections;
pub mod probe;
pub mod recorder;
pub mod transfer;
pub mod watches;

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result, bail};
use ipnet::IpNet;
use jiff::Timestamp;

use crate::network::{self, Host, MAX_NODES, ROUTER_NUMBERS};
use crate::system::site::Site;
use allocations::AllocationWatch;
use audit::AuditLog;
use checker::{Declared, Evidence, Span, Violation};
use recorder::Recorder;
use recorder::solicitor::Solicitor;

/// How many client hosts a lab may have.
const MAX_CLIENTS: u8 = 4;

/// The observers of one lab.
pub struct Observers {
    recorder: Recorder,
    allocations: AllocationWatch,
    // Keeps soliciting the allocated addresses.
    _solicitor: Solicitor,
    paused: Arc<AtomicBool>,
    audit: AuditLog,
    hosts: Vec<IpNet>,
    lost_before: Mutex<u32>,
    declared: Mutex<Declared>,
}

/// The start of an observation.
#[derive(Clone, Copy, Debug)]
pub struct Mark {
    /// The time.
    pub at: Timestamp,
    /// The position in the audit log.
    pub audit: audit::Mark,
}

impl Observers {
    /// Starts recording on the bridge and watching Services. Call it in the lab's root network namespace once the API
    /// server is ready.
    ///
    /// # Errors
    /// The bridge or the API server is unavailable.
    pub fn start(site: &Site) -> Result<Self> {
        let recorder = Recorder::start(network::BRIDGE)?;
        let allocations = AllocationWatch::start(&site.admin_kubeconfig()).context("watching Services")?;
        let paused = Arc::new(AtomicBool::new(false));
        let (held, is_paused) = (allocations.held_now(), Arc::clone(&paused));
        let targets = move || if is_paused.load(Ordering::Relaxed) { BTreeSet::new() } else { held() };
        let solicitor = Solicitor::start(network::BRIDGE, targets)?;
        Ok(Observers {
            recorder,
            allocations,
            _solicitor: solicitor,
            paused,
            audit: AuditLog::new(site.audit_log()),
            hosts: own_addresses()?,
            lost_before: Mutex::default(),
            declared: Mutex::default(),
        })
    }

    /// Runs `work` while the lab sends no ARP requests or neighbor solicitations, so that speakers are idle. Duplicate
    /// owners go undetected during that time.
    pub fn without_solicitations<T>(&self, work: impl FnOnce() -> T) -> T {
        self.paused.store(true, Ordering::Relaxed);
        let done = work();
        self.paused.store(false, Ordering::Relaxed);
        done
    }

    /// The recorded frames.
    #[must_use]
    pub fn recorder(&self) -> &Recorder {
        &self.recorder
    }

    /// The allocation history.
    #[must_use]
    pub fn allocations(&self) -> &AllocationWatch {
        &self.allocations
    }

    /// The API server's audit log.
    #[must_use]
    pub fn audit(&self) -> &AuditLog {
        &self.audit
    }

    /// Starts an observation and clears the declared exceptions. The past partitions stay, for an enclosing observation.
    ///
    /// # Errors
    /// There is no audit log.
    pub fn begin(&self) -> Result<Mark> {
        self.declare(|declared| {
            *declared = Declared { partitions: std::mem::take(&mut declared.partitions), ..Declared::default() }
        });
        *lock(&self.lost_before) = self.recorder.lost();
        Ok(Mark { at: Timestamp::now(), audit: self.audit.mark()? })
    }

    /// Discards the frames and allocations of a shared lab's earlier tests. No Service may hold an address.
    pub(crate) fn forget(&self) {
        self.recorder.forget();
        self.allocations.forget();
    }

    /// Declares an intended exception: `observers.declare(|declared| declared.changes_everywhere = true)`.
    pub fn declare(&self, declaration: impl FnOnce(&mut Declared)) {
        declaration(&mut lock(&self.declared));
    }

    /// Returns the violations since a mark.
    #[must_use]
    pub fn violations(&self, since: Mark) -> Vec<Violation> {
        let span = Span { from: since.at, to: Timestamp::now() };
        let captures = self.recorder.captures(span.from, span.to);
        let history = self.allocations.history();
        let lost = self.recorder.lost().saturating_sub(*lock(&self.lost_before));
        let declared = lock(&self.declared);
        let hosts: Vec<_> = self.hosts.iter().copied().chain(declared.hosts.iter().copied().map(IpNet::from)).collect();
        let evidence = Evidence { span, captures: &captures, history: &history, hosts: &hosts, lost };
        checker::check(&evidence, &declared)
    }

    /// Checks that there are no violations since a mark.
    ///
    /// # Errors
    /// There are violations; the error lists them all.
    pub fn verify(&self, since: Mark) -> Result<()> {
        let violations = self.violations(since);
        if violations.is_empty() {
            return Ok(());
        }
        let lines: Vec<_> = violations.iter().map(|violation| format!("\n- {violation}")).collect();
        bail!("the test violated the lab's invariants:{}", lines.concat());
    }

    /// Writes the frames since a mark to `segment.pcap`, and the allocation history to `allocations.txt`.
    ///
    /// # Errors
    /// The files cannot be written.
    pub fn dump(&self, directory: &Path, since: Mark) -> Result<()> {
        self.recorder.write_pcap(&directory.join("segment.pcap"), since.at, Timestamp::now())?;
        let changes: String =
            self.allocations.history().changes().iter().map(|change| format!("{change:?}\n")).collect();
        crate::system::site::write(&directory.join("allocations.txt"), changes)
    }
}

/// The ranges of pods and Services. Hosts may use these as the sender address of a request.
const INSIDE: [&str; 4] = ["10.244.0.0/16", "10.96.0.0/16", "fd00:10:244::/48", "fd00:10:96::/112"];

/// The addresses of all possible lab hosts, which the checker ignores.
fn own_addresses() -> Result<Vec<IpNet>> {
    let nodes = (1..=MAX_NODES).map(|number| Host::node("node", number)).collect::<Result<Vec<_>>>()?;
    let clients = (0..MAX_CLIENTS).map(|number| Host::client("client", number));
    let routers = ROUTER_NUMBERS.map(Host::router).collect::<Result<Vec<_>>>()?;
    let addresses = nodes
        .into_iter()
        .chain(clients)
        .chain(routers)
        .flat_map(|host| [IpAddr::from(host.ipv4()), IpAddr::from(host.second_ipv4()), IpAddr::from(host.ipv6())]);
    let bridge = network::api_names().into_iter().chain([IpAddr::from([10, 252, 252, 1])]);
    let ranges = INSIDE.into_iter().chain(network::router::CLIENT_RANGES);
    let inside = ranges.map(|range| range.parse().with_context(|| format!("range {range}")));
    addresses.chain(bridge).map(|address| Ok(IpNet::from(address))).chain(inside).collect()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
