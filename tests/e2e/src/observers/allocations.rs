//! Watches `status.loadBalancer.ingress` of all Services and records when each one held which address.
//!
//! The changes of one Service are in chronological order, without duplicates. The checker decides whether a change was
//! allowed.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::time::Duration;

use anyhow::{Context, Result};
use futures::StreamExt;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Service;
use kube::runtime::watcher::{self, Event, watcher};
use kube::{Api, ResourceExt};
use tokio::sync::Notify;

use crate::system::background::Background;
use crate::wait::DEFAULT_TIMEOUT;

/// A change of one Service's addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The time of the watch event. For a Service's first address it is the time of the status write, in whole seconds,
    /// because speakers may see that write before the lab does.
    pub at: Timestamp,
    /// The Service as `namespace/name`.
    pub service: String,
    /// The Service's UID. A recreated Service is a different holder.
    pub uid: String,
    /// The addresses in its status; empty when it holds none.
    pub addresses: BTreeSet<IpAddr>,
    /// Whether the Service was deleted.
    pub deleted: bool,
}

/// The changes of all Services in chronological order.
#[derive(Clone, Debug, Default)]
pub struct History {
    changes: Vec<Change>,
    /// The index of each existing Service's last change. Benchmarks create tens of thousands, so lookups must be fast.
    latest: BTreeMap<String, usize>,
    /// The holders of each address, also for fast lookups.
    holders: BTreeMap<IpAddr, Vec<Holder>>,
}

/// A Service that held an address.
#[derive(Clone, Debug)]
struct Holder {
    uid: String,
    from: Timestamp,
    /// `None` while the Service still holds the address.
    to: Option<Timestamp>,
}

impl History {
    /// Records a Service's addresses, unless they are unchanged.
    pub fn observe(&mut self, at: Timestamp, service: &str, uid: &str, addresses: BTreeSet<IpAddr>) {
        let known = self.latest(uid);
        if known.map_or(addresses.is_empty(), |change| change.addresses == addresses) {
            return;
        }
        self.update_holders(at, uid, &addresses);
        self.latest.insert(uid.into(), self.changes.len());
        self.changes.push(Change { at, service: service.into(), uid: uid.into(), addresses, deleted: false });
    }

    /// Records that a Service was deleted, which releases its addresses.
    pub fn observe_gone(&mut self, at: Timestamp, uid: &str) {
        let Some(known) = self.latest(uid).cloned() else { return };
        self.update_holders(at, uid, &BTreeSet::new());
        self.latest.remove(uid);
        self.changes.push(Change { at, addresses: BTreeSet::new(), deleted: true, ..known });
    }

    /// Records a relist. Known Services that are not in `present` were deleted while the watch was down.
    pub fn observe_list(&mut self, at: Timestamp, present: &BTreeSet<String>) {
        let gone: Vec<String> = self.latest.keys().filter(|uid| !present.contains(*uid)).cloned().collect();
        for uid in gone {
            self.observe_gone(at, &uid);
        }
    }

    /// All changes in chronological order.
    #[must_use]
    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Whether any Service held the address at some time from `from` to `to`, inclusive.
    #[must_use]
    pub fn held(&self, address: IpAddr, from: Timestamp, to: Timestamp) -> bool {
        let mut holders = self.holders.get(&address).into_iter().flatten();
        holders.any(|holder| holder.from <= to && holder.to.is_none_or(|end| from <= end))
    }

    /// Every address that is held now.
    #[must_use]
    pub fn held_now(&self) -> BTreeSet<IpAddr> {
        let changes = self.latest.values().filter_map(|place| self.changes.get(*place));
        changes.flat_map(|change| change.addresses.iter().copied()).collect()
    }

    /// Updates the holders, so that the Service holds exactly the addresses in `now`.
    fn update_holders(&mut self, at: Timestamp, uid: &str, now: &BTreeSet<IpAddr>) {
        let before = self.latest(uid).map(|change| change.addresses.clone()).unwrap_or_default();
        for released in before.difference(now) {
            let holders = self.holders.get_mut(released).into_iter().flatten();
            holders.filter(|holder| holder.uid == uid && holder.to.is_none()).for_each(|holder| holder.to = Some(at));
        }
        for taken in now.difference(&before) {
            self.holders.entry(*taken).or_default().push(Holder { uid: uid.to_owned(), from: at, to: None });
        }
    }

    fn holds_nothing(&self, uid: &str) -> bool {
        self.latest(uid).is_none_or(|change| change.addresses.is_empty())
    }

    fn latest(&self, uid: &str) -> Option<&Change> {
        self.changes.get(*self.latest.get(uid)?)
    }
}

/// A running watch that records the history. Dropping it stops the watch.
pub struct AllocationWatch {
    history: Arc<Mutex<History>>,
    restart: Arc<Notify>,
    // Keeps the watch running.
    _background: Background,
}

impl AllocationWatch {
    /// Starts the watch with a kubeconfig's identity and waits for the initial list.
    ///
    /// # Errors
    /// The kubeconfig is unusable, or no list came within [`DEFAULT_TIMEOUT`].
    pub fn start(kubeconfig: &Path) -> Result<Self> {
        let background = Background::start("holdings")?;
        let client = background.block_on(crate::cluster::kubectl::client(kubeconfig))?;
        let history = Arc::new(Mutex::new(History::default()));
        let (listed, first_list) = mpsc::channel();
        let restart = Arc::new(Notify::new());
        let (recorded, restarted) = (Arc::clone(&history), Arc::clone(&restart));
        background.spawn(async move {
            loop {
                tokio::select! {
                    () = follow(Api::all(client.clone()), Arc::clone(&recorded), listed.clone()) => break,
                    () = restarted.notified() => {}
                }
            }
        });
        first_list.recv_timeout(DEFAULT_TIMEOUT).context("timed out waiting for the initial list of Services")?;
        Ok(AllocationWatch { history, restart, _background: background })
    }

    /// Starts from a new list. After revisions have gone back, a resumed watch would receive nothing.
    pub(crate) fn list_again(&self) {
        self.restart.notify_one();
    }

    /// The history up to now.
    #[must_use]
    pub fn history(&self) -> History {
        self.history.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn forget(&self) {
        *self.history.lock().unwrap_or_else(PoisonError::into_inner) = History::default();
    }

    /// Returns a function that reports the currently allocated addresses.
    pub fn held_now(&self) -> impl Fn() -> BTreeSet<IpAddr> + Send + 'static {
        let history = Arc::clone(&self.history);
        move || history.lock().unwrap_or_else(PoisonError::into_inner).held_now()
    }
}

/// The retry is short and has no backoff. A late watch would make an address that was allocated after an outage look
/// unallocated.
const RETRY_AFTER: Duration = Duration::from_millis(100);

async fn follow(services: Api<Service>, history: Arc<Mutex<History>>, listed: mpsc::Sender<()>) {
    let mut events = watcher(services, watcher::Config::default()).boxed();
    let mut present = BTreeSet::new();
    while let Some(event) = events.next().await {
        let now = Timestamp::now();
        let mut history = history.lock().unwrap_or_else(PoisonError::into_inner);
        match event {
            Ok(Event::Init) => present.clear(),
            Ok(Event::InitApply(service)) => {
                present.insert(service.uid().unwrap_or_default());
                apply(&mut history, now, &service);
            }
            Ok(Event::InitDone) => {
                history.observe_list(now, &present);
                // Only the initial list has a receiver.
                let _ = listed.send(());
            }
            Ok(Event::Apply(service)) => apply(&mut history, now, &service),
            Ok(Event::Delete(service)) => history.observe_gone(now, &service.uid().unwrap_or_default()),
            Err(error) => {
                drop(history);
                tracing::debug!(%error, "Service watch interrupted");
                tokio::time::sleep(RETRY_AFTER).await;
            }
        }
    }
}

fn apply(history: &mut History, now: Timestamp, service: &Service) {
    let name = format!("{}/{}", service.namespace().unwrap_or_default(), service.name_any());
    let uid = service.uid().unwrap_or_default();
    let at = status_written(service).filter(|at| *at < now && history.holds_nothing(&uid)).unwrap_or(now);
    history.observe(at, &name, &uid, addresses(service));
}

/// The time of the last write to the Service's status.
fn status_written(service: &Service) -> Option<Timestamp> {
    let managers = service.metadata.managed_fields.iter().flatten();
    let of_status = managers.filter(|manager| manager.subresource.as_deref() == Some("status"));
    of_status.filter_map(|manager| Some(manager.time.as_ref()?.0)).max()
}

/// The IP addresses in a Service's status. Host names are skipped.
pub fn addresses(service: &Service) -> BTreeSet<IpAddr> {
    let status = service.status.as_ref().and_then(|status| status.load_balancer.as_ref());
    let ingress = status.and_then(|status| status.ingress.as_ref()).into_iter().flatten();
    ingress.filter_map(|ingress| ingress.ip.as_ref()?.parse().ok()).collect()
}
