//! Creates Services continuously during a leader failure, and checks their addresses afterwards.
//!
//! The burst runs until the test finishes it, so it covers the whole failure however long that takes. `leader.rs`
//! injects the failures.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::observers::audit::Mark;
use e2e::platform::plain::{plain, typed};
use e2e::platform::spec::usual_pool;
use e2e::platform::{DEFAULT_TIMEOUT, Platform, workload};
use e2e::wait::until;
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::PostParams;
use serde_json::json;
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::JoinHandle;

/// Services per batch. With [`PAUSE`], this exceeds the rate at which the operator allocates one by one, and creates
/// hundreds within a Lease's duration.
const CONCURRENCY: usize = 4;
const PAUSE: Duration = Duration::from_millis(80);
/// The burst counts as started when this many Services have an address.
pub(super) const SERVED: usize = 20;

/// Services in one namespace that request a pool of the same name.
pub(super) struct Burst<'p> {
    platform: &'p Platform<'p>,
    namespace: &'static str,
    mark: Mark,
    stop: Arc<AtomicBool>,
    /// Locked while a batch has open requests.
    batch: Arc<Mutex<()>>,
    creating: JoinHandle<Result<usize>>,
}

impl<'p> Burst<'p> {
    /// Starts creating Services, and waits until [`SERVED`] of them have addresses.
    pub(super) fn start(platform: &'p Platform<'p>, namespace: &'static str) -> Result<Self> {
        let lab = platform.lab;
        let pool = json!({"name": namespace, "addresses": ["172.29.0.0/16"], "autoAssign": false});
        platform.replace_spec_and_wait(&json!({"pools": [usual_pool(), pool]}))?;
        lab.apply(&workload::namespace(namespace).to_string())?;
        platform.wait_leader()?;
        let mark = lab.observers().audit().mark()?;
        let (stop, batch) = (Arc::default(), Arc::default());
        let creating = lab.runtime().spawn(create(lab.kube(), namespace, Arc::clone(&stop), Arc::clone(&batch)));
        let burst = Self { platform, namespace, mark, stop, batch, creating };
        until("the burst to be under way", DEFAULT_TIMEOUT, || {
            let served = burst.served();
            ensure!(served >= SERVED, "{served} have an address");
            Ok(())
        })?;
        Ok(burst)
    }

    /// The namespace of the Services.
    pub(super) fn namespace(&self) -> &'static str {
        self.namespace
    }

    /// The position in the audit log before the first create.
    pub(super) fn mark(&self) -> Mark {
        self.mark
    }

    /// Counts the Services that have an address, according to the lab's watch.
    pub(super) fn served(&self) -> usize {
        self.held().len()
    }

    /// Waits until no request is open, and sends none while the guard exists.
    pub(super) fn pause(&self) -> MutexGuard<'_, ()> {
        self.batch.blocking_lock()
    }

    /// Ends the burst, waits until each Service has an address, checks that all are unique, and cleans up.
    pub(super) fn finish(mut self) -> Result<()> {
        let lab = self.platform.lab;
        self.stop.store(true, Ordering::Relaxed);
        let services = lab.block_on(&mut self.creating).context("the burst")??;
        until("an address for each", DEFAULT_TIMEOUT, || {
            let now = self.served();
            ensure!(now == services, "{now} of {services}");
            Ok(())
        })?;
        std::thread::sleep(Duration::from_secs(1));
        self.ensure_unique_addresses(services)?;
        lab.log(format_args!("{services} Services, each with an address of its own"));
        lab.remove_namespace(self.namespace)?;
        self.platform.wait_operators()?;
        self.platform.restore()
    }

    fn held(&self) -> BTreeMap<String, BTreeSet<IpAddr>> {
        let mut held = BTreeMap::new();
        for change in self.platform.lab.observers().allocations().history().changes() {
            if change.service.starts_with(&format!("{}/", self.namespace)) {
                held.insert(change.service.clone(), change.addresses.clone());
            }
        }
        held.retain(|_, addresses: &mut BTreeSet<IpAddr>| !addresses.is_empty());
        held
    }

    /// Checks that no address ever appeared on two Services.
    fn ensure_unique_addresses(&self, services: usize) -> Result<()> {
        let mut holders: BTreeMap<IpAddr, BTreeSet<String>> = BTreeMap::new();
        for change in self.platform.lab.observers().allocations().history().changes() {
            if change.service.starts_with(&format!("{}/", self.namespace)) {
                for address in &change.addresses {
                    holders.entry(*address).or_default().insert(change.service.clone());
                }
            }
        }
        let twice: Vec<_> = holders.iter().filter(|(_, services)| services.len() > 1).collect();
        ensure!(twice.is_empty(), "allocated more than once: {twice:?}");
        ensure!(holders.len() == services, "{} addresses for {services} Services", holders.len());
        Ok(())
    }
}

/// Creates Services until `stop` is set, and returns their number. They request the pool named after their namespace.
async fn create(
    client: kube::Client,
    namespace: &'static str,
    stop: Arc<AtomicBool>,
    batch: Arc<Mutex<()>>,
) -> Result<usize> {
    let api: Api<Service> = Api::namespaced(client, namespace);
    let service = plain(json!({}), &[("lbstack.dev/address-pool", namespace)]);
    let params = PostParams::default();
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        let numbers = count..count + CONCURRENCY;
        let next = numbers.map(|number| typed(&service, namespace, &format!("web-{number}")));
        let next = next.collect::<Result<Vec<_>>>()?;
        let open = batch.lock().await;
        try_join_all(next.iter().map(|service| api.create(&params, service))).await.context("creating Services")?;
        drop(open);
        count += CONCURRENCY;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(count)
}
