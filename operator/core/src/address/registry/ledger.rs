//! The ledger, which records the last holder of each released address.
//!
//! A released address is retained: a Service with the same namespace and name gets it first, and other Services get it
//! last. The ledger keeps [`PER_POOL`] addresses per pool and drops the oldest entry first. An address has at most one
//! entry, and none while it is held.
//!
//! The ledger is stored in a ConfigMap, with one key per pool and one line `address namespace/name number` per address,
//! oldest first. The per-pool limit does not apply when reading, so that a user can write the addresses of a whole
//! cluster into the ledger before rebuilding it. A pool whose name is no valid key has a substitute.
//!
//! The ConfigMap also lists the held addresses, in the same form. They are read as retained, so a cluster that is restored
//! without its Services' statuses gives each Service its address again. A backup that is restored while the operator runs
//! is merged: its entries become the newest, but take no address from a holder.

use crate::address::{ServiceKey, pool_name, take_out};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The pool name for an address whose pool is unknown: a draining address that only lbstack's field manager identifies
/// as allocated, or an address that was released while there was no stack.
pub(crate) const UNKNOWN_POOL: &str = "unknown-pool";
/// The key of the held addresses in the ConfigMap.
pub const HOLDERS: &str = "holders";

/// The number of a held address. It is the newest, so a Service prefers it to any that it has released.
const HELD: u32 = u32::MAX;

/// The pseudo-namespace for addresses of deleted Nodes. No real namespace has a capital letter.
pub(crate) const MACHINES: &str = "Node";
/// The pseudo-namespace for addresses that a foreign host answered for. The name is the host's MAC address.
pub const FOREIGN_HOSTS: &str = "Host";
/// Set in the position of a Node's or a foreign host's address, so that it is allocated after all others.
const LAST: u64 = 1 << 63;
/// Set in the position of every address except those of `lbstack test`, which are therefore allocated first.
const AFTER_TESTS: u64 = 1 << 62;
/// The maximum number of entries per pool.
pub const PER_POOL: usize = 1_024;
/// The maximum size of all lines. It leaves room for the rest of the ConfigMap below Kubernetes' limit of 1 MiB.
const MAX_BYTES: usize = 900 * 1_024;

/// The retained addresses, in the order of their release.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    entries: BTreeMap<u64, Entry>,
    by_address: BTreeMap<IpAddr, u64>,
    by_service: BTreeMap<ServiceKey, BTreeSet<u64>>,
    by_pool: BTreeMap<String, BTreeSet<u64>>,
    next: u64,
    bytes: usize,
    changes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    address: IpAddr,
    service: ServiceKey,
    /// The other Services that shared the address. The first of them all to return gets it, and the rest join that one.
    partners: Vec<ServiceKey>,
    /// The pool's key in the ConfigMap.
    pool: String,
}

impl Entry {
    fn line(&self, number: u64) -> String {
        self.services().map(|service| format!("{} {service} {number}\n", self.address)).collect()
    }

    fn services(&self) -> impl Iterator<Item = &ServiceKey> {
        [&self.service].into_iter().chain(&self.partners)
    }

    /// The position in the order of reuse. Among the entries of ordinary Services, the oldest comes first.
    fn since(&self, number: u64) -> u64 {
        if [MACHINES, FOREIGN_HOSTS].contains(&self.service.namespace()) {
            number | LAST
        } else if self.service.is_of_test() {
            number
        } else {
            number | AFTER_TESTS
        }
    }

    fn bytes(&self) -> usize {
        self.line(u64::MAX).len()
    }
}

impl Ledger {
    /// Retains an address that `service` released. Returns the entries that were dropped for it, with their positions.
    pub fn retain_for(&mut self, pool: &str, address: IpAddr, service: &ServiceKey) -> Vec<(IpAddr, u64)> {
        let pool = &*pool_name::ledger_key(pool);
        self.add(Entry { address, service: service.clone(), partners: Vec::new(), pool: pool.to_owned() });
        // The unknown pool combines the addresses of several pools, so the per-pool limit does not apply.
        let is_limited = |numbers: &&BTreeSet<u64>| pool != UNKNOWN_POOL && numbers.len() > PER_POOL;
        let of_pool = self.by_pool.get(pool).filter(is_limited);
        let first = of_pool.and_then(|numbers| numbers.first()).copied();
        let mut forgotten: Vec<_> = first.and_then(|number| self.forget(number)).into_iter().collect();
        forgotten.append(&mut self.fit_into_object());
        forgotten
    }

    /// The Service for which an address is retained.
    #[must_use]
    pub fn last_holder(&self, address: IpAddr) -> Option<&ServiceKey> {
        Some(&self.entries.get(self.by_address.get(&address)?)?.service)
    }

    fn add(&mut self, entry: Entry) {
        self.end_retention(entry.address);
        let number = self.next;
        self.next += 1;
        self.changes += 1;
        self.bytes += entry.bytes();
        self.by_address.insert(entry.address, number);
        entry.services().for_each(|service| _ = self.by_service.entry(service.clone()).or_default().insert(number));
        self.by_pool.entry(entry.pool.clone()).or_default().insert(number);
        self.entries.insert(number, entry);
    }

    fn fit_into_object(&mut self) -> Vec<(IpAddr, u64)> {
        let mut forgotten = Vec::new();
        while self.bytes > MAX_BYTES
            && let Some(oldest) = self.entries.first_key_value().map(|(number, _)| *number)
        {
            forgotten.extend(self.forget(oldest));
        }
        forgotten
    }

    fn forget(&mut self, number: u64) -> Option<(IpAddr, u64)> {
        let entry = self.entries.get(&number)?;
        let forgotten = (entry.address, entry.since(number));
        self.end_retention(forgotten.0);
        Some(forgotten)
    }

    /// Removes the entry of an address. Returns whether there was one.
    pub(crate) fn end_retention(&mut self, address: IpAddr) -> bool {
        let Some(number) = self.by_address.remove(&address) else { return false };
        self.changes += 1;
        if let Some(entry) = self.entries.remove(&number) {
            self.bytes -= entry.bytes();
            entry.services().for_each(|service| take_out(&mut self.by_service, service, &number));
            take_out(&mut self.by_pool, &entry.pool, &number);
        }
        true
    }

    /// The position of a retained address in the order of reuse.
    pub(crate) fn since(&self, address: IpAddr) -> Option<u64> {
        let number = *self.by_address.get(&address)?;
        self.entries.get(&number).map(|entry| entry.since(number))
    }

    /// Whether `address` was released because a foreign host answered for it.
    pub(crate) fn is_of_foreign_host(&self, address: IpAddr) -> bool {
        let entry = self.by_address.get(&address).and_then(|number| self.entries.get(number));
        entry.is_some_and(|entry| entry.service.namespace() == FOREIGN_HOSTS)
    }

    /// The addresses that are retained for a Service, most recently released first.
    pub(crate) fn of<'a>(&'a self, service: &ServiceKey) -> impl Iterator<Item = IpAddr> + 'a {
        let numbers = self.by_service.get(service).into_iter().flatten().rev();
        numbers.filter_map(|number| Some(self.entries.get(number)?.address))
    }

    /// All retained addresses, with their positions.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (IpAddr, u64)> + '_ {
        self.by_address.keys().filter_map(|address| Some((*address, self.since(*address)?)))
    }

    /// Whether no address is retained.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Adds those entries of `backup` for which `counts` holds, as the newest.
    pub(crate) fn merge(&mut self, backup: &Self, counts: impl Fn(IpAddr, &ServiceKey) -> bool) {
        for entry in backup.entries.values().filter(|entry| counts(entry.address, &entry.service)) {
            self.add(entry.clone());
        }
        self.fit_into_object();
    }

    /// Increases with every change, so that the caller can skip writing an unchanged ledger.
    #[must_use]
    pub const fn changes(&self) -> u64 {
        self.changes
    }

    /// Serializes the ledger as the data of a ConfigMap.
    #[must_use]
    pub fn write(&self) -> BTreeMap<String, String> {
        self.write_with([])
    }

    /// Like [`Self::write`], with the held addresses. They displace the oldest retained ones at the size limit.
    pub(crate) fn write_with<'a>(
        &self,
        held: impl IntoIterator<Item = (IpAddr, &'a ServiceKey)>,
    ) -> BTreeMap<String, String> {
        let mut room = MAX_BYTES;
        let mut fits = |bytes| room.checked_sub(bytes).inspect(|left| room = *left).is_some();
        let held = held.into_iter().map(|(address, service)| format!("{address} {service} {HELD}\n"));
        // A reader reserves 20 digits for each number.
        let held: String = held.take_while(|line| fits(line.len() + 10)).collect();
        let kept = self.entries.values().rev().take_while(|entry| fits(entry.bytes())).count();
        let retained =
            self.entries.iter().skip(self.entries.len() - kept).map(|(number, it)| (&*it.pool, it.line(*number)));
        let mut data = BTreeMap::<_, String>::new();
        for (key, lines) in retained.chain([(HOLDERS, held)]).filter(|(_, lines)| !lines.is_empty()) {
            data.entry(key.to_owned()).or_default().push_str(&lines);
        }
        data
    }

    /// Parses the data of a ConfigMap. Also returns the malformed lines, each with its pool.
    #[must_use]
    pub fn read(data: &BTreeMap<String, String>) -> (Self, Vec<String>) {
        Self::read_added(data, &BTreeMap::new())
    }

    /// Like [`Self::read`], without the lines that the ConfigMap had `before`.
    #[must_use]
    pub fn read_added(data: &BTreeMap<String, String>, before: &BTreeMap<String, String>) -> (Self, Vec<String>) {
        let known: BTreeSet<&str> = before.values().flat_map(|text| text.lines()).collect();
        let lines = data.iter().flat_map(|(pool, text)| text.lines().map(move |line| (pool, line)));
        let lines = lines.filter(|(_, line)| !known.contains(line));
        let (read, unread): (Vec<_>, Vec<_>) =
            lines.map(|(pool, line)| (pool, line, parse(line))).partition(|l| l.2.is_some());
        let mut read: Vec<_> = read.into_iter().filter_map(|(pool, _, parsed)| Some((parsed?, pool))).collect();
        // Restore the order of release across pools. The sort is stable, so lines without a number keep their order.
        read.sort_by_key(|((number, ..), _)| *number);
        let mut ledger = Self::default();
        for lines in read.chunk_by(|(a, key), (b, _)| (a.0, a.1) == (b.0, b.1) && *key == HOLDERS) {
            let [((_, address, service), pool), others @ ..] = lines else { continue };
            let partners = others.iter().map(|((.., partner), _)| partner.clone()).collect();
            ledger.add(Entry { address: *address, service: service.clone(), partners, pool: (*pool).clone() });
        }
        ledger.fit_into_object();
        ledger.changes = 0;
        (ledger, unread.into_iter().map(|(pool, line, _)| format!("{pool}: {line:?}")).collect())
    }
}

/// Parses a line into its number, address and Service. The number is optional.
fn parse(line: &str) -> Option<(u64, IpAddr, ServiceKey)> {
    let mut parts = line.split_whitespace();
    let (address, service) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    let number = parts.next().map_or(Some(0), |number| number.parse().ok())?;
    parts.next().is_none().then_some((number, address, service))
}

#[cfg(test)]
mod tests;
