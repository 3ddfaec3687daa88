//! A simulated API server with an allocator, and builders for test objects.

use super::*;
use crate::testing::epoch;

/// Statuses of Services as an API server keeps them, and the allocator that writes them.
pub(crate) struct World {
    pub(crate) allocator: Allocator,
    pub(crate) content: Content,
    pub(crate) number: u64,
    pub(crate) services: BTreeMap<ServiceKey, ServiceFacts>,
    pub(crate) allocations: BTreeMap<ServiceKey, Allocation>,
    writes: BTreeMap<ServiceKey, usize>,
    /// Addresses of Nodes, and labels of the one namespace, as the API server has them.
    blocked: BTreeMap<Blocker, BTreeSet<IpAddr>>,
    labels: BTreeMap<String, String>,
    pub(crate) now: Instant,
    pub(crate) wall: Timestamp,
}

impl World {
    pub(crate) fn with(pools: &[AcceptedPool]) -> Self {
        let mut world = Self {
            allocator: Allocator::default(),
            content: Content { pools: pools.to_vec(), ..Content::default() },
            number: 0,
            services: BTreeMap::new(),
            allocations: BTreeMap::new(),
            writes: BTreeMap::new(),
            blocked: BTreeMap::new(),
            labels: BTreeMap::new(),
            now: epoch(),
            wall: Timestamp::from_second(1_700_000_000).unwrap(),
        };
        world.label(&[]);
        world.configure();
        world
    }

    pub(crate) fn configure(&mut self) {
        self.number += 1;
        let configuration = Configuration { number: self.number, digest: String::new(), content: self.content.clone() };
        self.allocator.configure(&configuration);
    }

    /// Activates other pools. Held addresses of the former ones drain as they do in `accept`.
    pub(crate) fn commit(&mut self, pools: &[AcceptedPool]) {
        let former = std::mem::replace(&mut self.content.pools, pools.to_vec());
        let holders = self.allocator.holdings().by_address;
        let is_offered = |address: &IpAddr| pools.iter().any(|pool| has(&pool.spec.addresses, *address));
        let left = holders.into_keys().filter(|_| self.content.on_removal != OnRemoval::Release);
        for address in left.filter(|address| !is_offered(address)) {
            let had = |pool: &&AcceptedPool| has(&pool.spec.addresses, address) || has(&pool.draining, address);
            let Some(name) = former.iter().find(had).map(|pool| pool.name.clone()) else { continue };
            let at = self.content.pools.iter().position(|pool| pool.name == name).unwrap_or_else(|| {
                self.content.pools.push(AcceptedPool { name, ..AcceptedPool::default() });
                self.content.pools.len() - 1
            });
            self.content.pools[at].draining.push(address.to_string());
        }
        self.configure();
        self.run();
    }

    pub(crate) fn block(&mut self, source: Blocker, addresses: &[IpAddr]) {
        let addresses: BTreeSet<IpAddr> = addresses.iter().copied().collect();
        self.blocked.insert(source.clone(), addresses.clone());
        self.allocator.block(source, addresses);
    }

    pub(crate) fn label(&mut self, labels: &[(&str, &str)]) {
        self.labels = labels.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        self.allocator.namespace("default", Some(self.labels.clone()));
    }

    pub(crate) fn put(&mut self, facts: ServiceFacts) {
        self.services.insert(facts.key.clone(), facts.clone());
        self.allocator.observe(facts, self.now);
    }

    pub(crate) fn edit(&mut self, name: &str, edit: impl FnOnce(&mut ServiceFacts)) {
        let mut facts = self.facts(name);
        edit(&mut facts);
        self.put(facts);
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.services.remove(&key(name));
        self.allocations.remove(&key(name));
        self.allocator.forget(&key(name));
    }

    /// Advances the time, and expires retiring addresses.
    pub(crate) fn pass(&mut self, seconds: i64) {
        self.wall = Timestamp::from_second(self.wall.as_second() + seconds).unwrap();
        self.allocator.expire(self.wall);
    }

    /// A new operator that knows nothing but what the API server has.
    pub(crate) fn restart(&mut self) {
        let (ledger, unread) = Ledger::read(&self.allocator.ledger_data());
        assert_eq!(unread, Vec::<String>::new());
        self.allocator = Allocator::default();
        self.allocator.remember(ledger);
        self.allocations.clear();
        let configuration = Configuration { number: self.number, digest: String::new(), content: self.content.clone() };
        self.allocator.configure(&configuration);
        for (source, addresses) in &self.blocked {
            self.allocator.block(source.clone(), addresses.clone());
        }
        self.allocator.namespace("default", Some(self.labels.clone()));
        for facts in self.services.values() {
            self.allocator.observe(facts.clone(), self.now);
        }
    }

    /// Decides and writes until nothing changes any more.
    pub(crate) fn run(&mut self) {
        for _ in 0..100 {
            if self.allocator.is_settled() {
                return;
            }
            for (key, allocation) in self.allocator.settle(self.wall) {
                self.write(&key, allocation);
            }
        }
        panic!("the allocator does not come to rest");
    }

    pub(super) fn write(&mut self, key: &ServiceKey, allocation: Allocation) {
        let mut facts = self.services[key].clone();
        let wanted = allocation.addresses().unwrap_or_else(|| facts.status.addresses.clone());
        let message = match &allocation {
            Allocation::LeaveAlone => facts.status.allocated_message.clone(),
            Allocation::Disown | Allocation::Release(_) => None,
            Allocation::Keep(_) | Allocation::Assign(_) | Allocation::Waiting(_) => {
                allocation.condition().map(|reported| reported.with_tentative(&self.allocator.tentative(key)).message)
            }
        };
        self.allocations.insert(key.clone(), allocation);
        if wanted != facts.status.addresses {
            facts.status.addresses = wanted;
            facts.status.writer = Some(OPERATOR_STATUS.to_owned());
        }
        facts.status.allocated_message = message;
        if facts == self.services[key] {
            self.allocator.settled(key);
        } else {
            *self.writes.entry(key.clone()).or_default() += 1;
            self.put(facts);
        }
    }

    pub(crate) fn facts(&self, name: &str) -> ServiceFacts {
        self.services[&key(name)].clone()
    }

    pub(crate) fn addresses(&self, name: &str) -> Vec<String> {
        self.services[&key(name)].status.addresses.iter().map(IpAddr::to_string).collect()
    }

    pub(crate) fn waits(&self, name: &str) -> Option<WaitingReason> {
        self.allocations.get(&key(name))?.waits_for()
    }

    /// The message of a Service's condition, without the sharing digest.
    pub(crate) fn message(&self, name: &str) -> String {
        let message = self.allocations[&key(name)].condition().map(|reported| reported.message).unwrap_or_default();
        message.split("; sharing terms ").next().unwrap_or_default().to_owned()
    }

    pub(crate) fn writes(&self, name: &str) -> usize {
        self.writes.get(&key(name)).copied().unwrap_or(0)
    }
}

fn has(ranges: &[String], address: IpAddr) -> bool {
    ranges.iter().any(|range| crds::resolve::range(range).unwrap().contains(address))
}

pub(crate) fn pool(name: &str, addresses: &[&str]) -> AcceptedPool {
    let addresses = addresses.iter().map(|text| (*text).to_owned()).collect();
    AcceptedPool {
        name: name.to_owned(),
        spec: IPAddressPoolSpec { addresses, ..IPAddressPoolSpec::default() },
        ..AcceptedPool::default()
    }
}

pub(crate) fn service(name: &str, created: i64) -> ServiceFacts {
    ServiceFacts {
        key: key(name),
        created,
        load_balancer: true,
        families: vec![Family::V4],
        policy: FamilyPolicy::SingleStack,
        ..ServiceFacts::default()
    }
}

pub(crate) fn annotated(mut facts: ServiceFacts, annotation: &str, value: &str) -> ServiceFacts {
    facts.annotations.insert(annotation.to_owned(), value.to_owned());
    facts
}

/// `namespace/name`, or a name in the namespace `default`.
pub(crate) fn key(name: &str) -> ServiceKey {
    name.parse().unwrap_or_else(|_| ServiceKey::new("default", name))
}

/// A Service that names a pool.
pub(crate) fn of_pool(name: &str, created: i64, pool: &str) -> ServiceFacts {
    annotated(service(name, created), "lbstack.dev/address-pool", pool)
}

/// A Service that names an address.
pub(crate) fn asking(name: &str, created: i64, address: &str) -> ServiceFacts {
    ServiceFacts { load_balancer_ip: Some(address.to_owned()), ..service(name, created) }
}

/// A Service that consents to share its address.
pub(crate) fn sharing(name: &str, created: i64, consent: &str, ports: &[ServicePort]) -> ServiceFacts {
    let facts = ServiceFacts { ports: ports.iter().copied().collect(), ..service(name, created) };
    annotated(facts, "lbstack.dev/allow-shared-ip", consent)
}

/// A Service of both families, IPv6 first.
pub(crate) fn dual(name: &str, created: i64, policy: FamilyPolicy) -> ServiceFacts {
    ServiceFacts { families: vec![Family::V6, Family::V4], policy, ..service(name, created) }
}

/// The same Service with what its status shows, and who wrote it.
pub(crate) fn shows(facts: ServiceFacts, address: &str, writer: &str) -> ServiceFacts {
    let status =
        StatusFacts { addresses: vec![ip(address)], writer: Some(writer.to_owned()), ..StatusFacts::default() };
    ServiceFacts { status, ..facts }
}

pub(crate) const fn tcp(number: u16) -> ServicePort {
    ServicePort { protocol: Protocol::Tcp, number }
}

pub(crate) const fn udp(number: u16) -> ServicePort {
    ServicePort { protocol: Protocol::Udp, number }
}

/// The same pool with a `serviceAllocation`, given as JSON.
pub(crate) fn allocating(mut pool: AcceptedPool, allocation: &str) -> AcceptedPool {
    pool.spec.service_allocation = Some(serde_json::from_str(allocation).unwrap());
    pool
}

pub(crate) fn ip(text: &str) -> IpAddr {
    text.parse().unwrap()
}
