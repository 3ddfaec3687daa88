//! The model's input types, with addresses as small numbers. They use no type of the crate under test.
//!
//! Numbers below [`SIX`] are IPv4, the others IPv6. Number 5 ends in .255 and number 6 in .0 (see `convert.rs`), which
//! some pools avoid.

/// An address.
pub(crate) type Address = u16;
/// The namespace and name of a Service. It sorts like the allocator's key.
pub(crate) type Name = (&'static str, &'static str);

/// The first IPv6 address.
pub(crate) const SIX: Address = 1_000;
/// An address that a user misspelt.
pub(crate) const MISSPELT: Address = 9_999;

pub(crate) const NAMESPACES: [&str; 3] = ["blue", "green", "red"];
pub(crate) const SERVICES: [&str; 4] = ["s0", "s1", "s2", "s3"];
pub(crate) const POOLS: [&str; 5] = ["a", "b", "c", "d", "gone"];
/// The pool in which an address drains if lbstack wrote it and its pool is unknown.
pub(crate) const UNKNOWN_POOL: &str = "unknown-pool";
pub(crate) const CLASSES: [&str; 3] = ["", "lbstack.dev/lbstack", "example.com/x"];
pub(crate) const OUR_CLASS: &str = CLASSES[1];
pub(crate) const KEYS: [&str; 3] = ["", "red-key", "blue-key"];

/// 4 or 6.
pub(crate) fn family(address: Address) -> u8 {
    if address < SIX { 4 } else { 6 }
}

/// Whether it ends in .0 or .255.
pub(crate) fn is_buggy(address: Address) -> bool {
    address == 5 || address == 6
}

/// `spec.ipFamilyPolicy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    Single,
    Prefer,
    Require,
}

/// The fields that a user sets on a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Spec {
    pub(crate) created: i64,
    pub(crate) deleting: bool,
    pub(crate) load_balancer: bool,
    pub(crate) class: &'static str,
    pub(crate) label: u8,
    pub(crate) pool: Option<&'static str>,
    pub(crate) addresses: Vec<Address>,
    /// In `spec.loadBalancerIP` instead of an annotation.
    pub(crate) in_field: bool,
    pub(crate) key: &'static str,
    pub(crate) ports: Vec<u16>,
    pub(crate) local: bool,
    pub(crate) selector: u8,
    pub(crate) families: Vec<u8>,
    pub(crate) policy: Policy,
    pub(crate) external: Option<Address>,
}

/// Key, ports, whether `externalTrafficPolicy` is `Local`, and the selector if so.
pub(crate) type Terms = (&'static str, Vec<u16>, bool, u8);

impl Spec {
    /// A Service that requests any IPv4 address.
    pub(crate) fn new(created: i64) -> Self {
        Self {
            created,
            deleting: false,
            load_balancer: true,
            class: "",
            label: 0,
            pool: None,
            addresses: Vec::new(),
            in_field: false,
            key: "",
            ports: vec![80],
            local: false,
            selector: 0,
            families: vec![4],
            policy: Policy::Single,
            external: None,
        }
    }

    /// The address that it requests for a family.
    pub(crate) fn explicit(&self, of: u8) -> Option<Address> {
        self.addresses.iter().copied().find(|address| family(*address) == of)
    }

    /// Its sharing terms; `None` without a sharing key.
    pub(crate) fn terms(&self) -> Option<Terms> {
        let selector = if self.local { self.selector } else { 0 };
        (!self.key.is_empty()).then(|| (self.key, self.ports.clone(), self.local, selector))
    }

    /// Whether the two Services may share an address.
    pub(crate) fn may_share(&self, other: &Self) -> bool {
        let alike = !self.key.is_empty() && self.key == other.key && self.local == other.local;
        let backends = !self.local || self.selector == other.selector;
        alike && backends && !self.shares_port_with(other)
    }

    /// Whether the two Services have a port in common.
    pub(crate) fn shares_port_with(&self, other: &Self) -> bool {
        self.ports.iter().any(|port| other.ports.contains(port))
    }
}

/// `onRemoval`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removal {
    Drain,
    Renumber,
    Release,
}

/// `serviceAllocation`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pin {
    pub(crate) priority: Option<i32>,
    pub(crate) namespaces: Vec<&'static str>,
    pub(crate) namespace_label: Option<u8>,
    pub(crate) label: Option<u8>,
    pub(crate) quota: Option<u8>,
}

impl Pin {
    /// A quota alone does not pin a pool to particular Services.
    pub(crate) fn is_pinning(&self) -> bool {
        *self != Self { quota: self.quota, ..Self::default() }
    }
}

/// A pool's spec and its draining addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pool {
    pub(crate) name: &'static str,
    pub(crate) ranges: Vec<(Address, Address)>,
    pub(crate) exclude: Option<Address>,
    pub(crate) avoids_buggy: bool,
    pub(crate) auto_assign: bool,
    pub(crate) paused: bool,
    pub(crate) pin: Option<Pin>,
    pub(crate) reserved: Vec<(Name, Address)>,
    pub(crate) draining: Vec<Address>,
}

impl Pool {
    pub(crate) fn new(name: &'static str, ranges: Vec<(Address, Address)>) -> Self {
        Self {
            name,
            ranges,
            exclude: None,
            avoids_buggy: false,
            auto_assign: true,
            paused: false,
            pin: None,
            reserved: Vec::new(),
            draining: Vec::new(),
        }
    }

    /// All of its addresses in allocation order: range by range, lowest first.
    pub(crate) fn addresses(&self) -> Vec<Address> {
        let mut all = Vec::new();
        for (first, last) in &self.ranges {
            for address in *first..=*last {
                if !all.contains(&address) {
                    all.push(address);
                }
            }
        }
        all
    }

    /// Whether an address of its ranges may be handed out at all.
    pub(crate) fn offers(&self, address: Address) -> bool {
        let left_out = self.exclude == Some(address) || (self.avoids_buggy && is_buggy(address));
        !left_out && self.ranges.iter().any(|(first, last)| (*first..=*last).contains(&address))
    }
}

/// The configuration in Git.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Git {
    pub(crate) class: &'static str,
    pub(crate) removal: Removal,
    pub(crate) drain_for: i64,
    pub(crate) pools: Vec<Pool>,
}

impl Git {
    /// The pool that offers an address.
    pub(crate) fn offering(&self, address: Address) -> Option<&Pool> {
        self.pools.iter().find(|pool| pool.offers(address))
    }
}

/// An address that a Service holds, and the pool that it was granted from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Grant {
    pub(crate) address: Address,
    pub(crate) pool: Option<&'static str>,
}

/// What the `Allocated` condition reports about one address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Note {
    pub(crate) grant: Grant,
    /// The expiry time of a renumbered address.
    pub(crate) until: Option<i64>,
    /// The Service's rank among the holders.
    pub(crate) rank: u32,
}

/// The status of a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shown {
    pub(crate) addresses: Vec<Address>,
    /// Whether lbstack wrote the addresses.
    pub(crate) by_us: bool,
    /// The content of the condition, in the model's types.
    pub(crate) notes: Vec<Note>,
    /// The sharing terms at the time of the write.
    pub(crate) terms: Option<Terms>,
    /// The allocator's message in the condition.
    pub(crate) message: Option<String>,
}

impl Shown {
    /// Whether the condition reports that a pool granted this address.
    pub(crate) fn grants(&self, address: Address) -> bool {
        self.notes.iter().any(|note| note.grant.address == address && note.grant.pool.is_some())
    }
}
