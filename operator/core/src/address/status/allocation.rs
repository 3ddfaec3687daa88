//! The allocator's decision for a Service, and the condition that reports it.
//!
//! The addresses, the condition and the event all derive from one [`Allocation`], so they give the same reason.
//! Messages contain no counts or changing times, so an unchanged decision causes no status write.
//!
//! The condition's message is also stored state. After a restart, the allocator reads back the pool of each address,
//! the expiry of a renumbered Service's old address, the digest of the sharing terms, the rank on a shared address,
//! which node has or had an address, and which addresses are tentative or unused. Every release must be able to read
//! the format of earlier ones.

use crate::address::input::request::Refusal;
use crate::address::{ServiceKey, pool_name};
use crds::announcement::AnnouncementReason;
use crds::condition::{AllocatedReason, WaitingReason};
use crds::sharing::{TERMS, rank_sentence};
use crds::tentative::Tentative;
use k8s_openapi::jiff::Timestamp;
use std::borrow::Cow;
use std::fmt::{self, Display};
use std::net::IpAddr;

/// An address that a Service holds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Held {
    /// The address.
    pub address: IpAddr,
    /// The pool that it was allocated from, if known.
    pub pool: Option<String>,
}

/// The old address of a renumbered Service, which it holds in addition to the new one until a deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Retiring {
    /// The address.
    pub held: Held,
    /// The time when the Service releases it.
    pub until: Timestamp,
}

/// The addresses that belong in a Service's status, in order: the current ones, then the retiring ones.
pub(crate) fn assigned<'a>(held: &'a [Held], retiring: &'a [Retiring]) -> impl Iterator<Item = &'a Held> {
    held.iter().chain(retiring.iter().map(|old| &old.held))
}

/// An address that a Service had to give up to another Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Yielded {
    /// The address.
    pub address: IpAddr,
    /// The Service that keeps it.
    pub to: ServiceKey,
    /// The explanation, as a clause that follows "because".
    pub why: String,
}

impl Yielded {
    /// The address goes to an earlier holder in another namespace.
    pub(crate) fn to_earlier(address: IpAddr, to: &ServiceKey, clash: impl Display) -> Self {
        let why = format!("that Service is in another namespace and held it first, and {clash}");
        Self { address, to: to.clone(), why }
    }
}

/// A problem with an address that a Service keeps.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Risk {
    /// The kind of problem, which has the fix.
    pub reason: AnnouncementReason,
    /// What the allocator found.
    pub message: String,
}

impl Risk {
    /// The sentence in the condition's message.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("{}: {}", self.reason, self.message)
    }

    /// The risks in a condition's message.
    pub fn read(message: &str) -> impl Iterator<Item = Self> {
        message.split("; ").filter_map(|sentence| {
            let (reason, message) = sentence.split_once(": ")?;
            Some(Self { reason: AnnouncementReason::parse(reason)?, message: message.to_owned() })
        })
    }
}

/// The addresses that a Service holds, with the remarks for its condition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Grant {
    /// The current addresses, in the order of the status.
    pub held: Vec<Held>,
    /// The old addresses after renumbering.
    pub retiring: Vec<Retiring>,
    /// One of the addresses was removed from the pools.
    pub draining: bool,
    /// The Service still wants an address: a second family (`PreferDualStack`), or a replacement for renumbering.
    pub incomplete: bool,
    /// Further information for the condition's message.
    pub remarks: Vec<String>,
    /// The end of the condition's message.
    pub notes: Notes,
}

/// The findings about a Service, whether it has what it requests or waits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notes {
    /// One sentence for each pair of conflicting annotations.
    pub disagreements: Vec<String>,
    /// One sentence for each annotation or field that has no effect.
    pub ignored: Vec<String>,
    /// What is wrong with the addresses that it keeps.
    pub risks: Vec<Risk>,
    /// Its rank on each address that it joined behind other holders.
    pub ranks: Vec<(IpAddr, u32)>,
    /// The digest of the Service's sharing terms, or `None` if it does not allow sharing.
    pub terms: Option<String>,
}

/// The allocator's decision for a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Allocation {
    /// Do not touch the status: the Service belongs to another controller, is being deleted, or holds an address while
    /// no configuration is active.
    LeaveAlone,
    /// The Service's class is no longer served. Remove lbstack's conditions but keep the addresses, so that reverting
    /// the change restores the Service.
    Disown,
    /// The Service keeps its addresses.
    Keep(Grant),
    /// The Service's addresses change.
    Assign(Assignment),
    /// The Service releases these addresses: it is no longer a load balancer, or starts again as a new Service.
    Release(Vec<IpAddr>),
    /// The Service does not have what it requests.
    Waiting(Waiting),
}

/// A change of a Service's addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assignment {
    /// The addresses that it holds now.
    pub grant: Grant,
    /// The addresses that it releases.
    pub released: Vec<IpAddr>,
    /// An address that it gave up to another Service.
    pub yielded: Option<Yielded>,
}

/// A Service that does not have what it requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The reason why it waits.
    pub refusal: Refusal,
    /// The addresses that stay in its status meanwhile.
    pub kept: Kept,
    /// The old addresses after renumbering.
    pub retiring: Vec<Retiring>,
    /// An address that it gave up to another Service.
    pub yielded: Option<Yielded>,
    /// The end of the condition's message.
    pub notes: Notes,
}

/// The addresses in the status of a waiting Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kept {
    /// No address.
    Nothing,
    /// The addresses that it held before its request changed.
    Old(Vec<Held>),
    /// The status is left as it is, because another controller wrote it.
    Untouched,
}

/// The content of the condition `lbstack.dev/Allocated`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AllocatedCondition {
    /// Whether the Service holds an address.
    pub allocated: bool,
    /// The condition's reason.
    pub reason: &'static str,
    /// The condition's message.
    pub message: String,
}

impl Allocation {
    /// The addresses to write to the status, in order, or `None` to leave them as they are.
    #[must_use]
    pub fn addresses(&self) -> Option<Vec<IpAddr>> {
        let of = |held: &[Held], retiring: &[Retiring]| assigned(held, retiring).map(|held| held.address).collect();
        match self {
            Self::LeaveAlone | Self::Disown => None,
            Self::Keep(grant) | Self::Assign(Assignment { grant, .. }) => Some(of(&grant.held, &grant.retiring)),
            Self::Release(_) => Some(Vec::new()),
            Self::Waiting(waiting) => match &waiting.kept {
                Kept::Nothing => Some(of(&[], &waiting.retiring)),
                Kept::Old(held) => Some(of(held, &waiting.retiring)),
                Kept::Untouched => None,
            },
        }
    }

    /// The reason why the Service waits, if it does.
    #[must_use]
    pub const fn waits_for(&self) -> Option<WaitingReason> {
        match self {
            Self::Waiting(waiting) => Some(waiting.refusal.reason),
            Self::LeaveAlone | Self::Disown | Self::Keep(_) | Self::Assign(_) | Self::Release(_) => None,
        }
    }

    /// The findings about the Service. They are empty unless it gets a condition.
    #[must_use]
    pub fn notes(&self) -> &Notes {
        static NONE: Notes =
            Notes { disagreements: Vec::new(), ignored: Vec::new(), risks: Vec::new(), ranks: Vec::new(), terms: None };
        match self {
            Self::Keep(grant) | Self::Assign(Assignment { grant, .. }) => &grant.notes,
            Self::Waiting(waiting) => &waiting.notes,
            Self::LeaveAlone | Self::Disown | Self::Release(_) => &NONE,
        }
    }

    /// The condition `lbstack.dev/Allocated`, or `None` if it must be removed or left as it is.
    #[must_use]
    pub fn condition(&self) -> Option<AllocatedCondition> {
        match self {
            Self::LeaveAlone | Self::Disown | Self::Release(_) => None,
            Self::Keep(grant) | Self::Assign(Assignment { grant, .. }) => Some(grant.condition()),
            Self::Waiting(waiting) => Some(waiting.condition()),
        }
    }
}

impl AllocatedCondition {
    /// Adds the sentences that store these addresses as tentative.
    #[must_use]
    pub fn with_tentative(mut self, addresses: &[Tentative]) -> Self {
        store(&mut self.message, addresses);
        self
    }
}

/// Adds sentences that only lbstack reads to a condition's message. The sharing terms stay last.
pub(crate) fn store(message: &mut String, sentences: impl IntoIterator<Item = impl Display>) {
    for sentence in sentences {
        message.insert_str(message.rfind(TERMS).unwrap_or(message.len()), &format!("; {sentence}"));
    }
}

/// The sentence that stores that an address has never worked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Unused(pub(crate) IpAddr);

const HAS_HAD_NO_CLIENT: &str = " has had no client";

impl Display for Unused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{HAS_HAD_NO_CLIENT}", self.0)
    }
}

impl Unused {
    fn read(sentence: &str) -> Option<Self> {
        sentence.strip_suffix(HAS_HAD_NO_CLIENT)?.parse().ok().map(Self)
    }

    /// Whether a condition's message has this sentence.
    pub(crate) fn is_in(self, message: &str) -> bool {
        message.split("; ").any(|sentence| Self::read(sentence) == Some(self))
    }
}

impl Grant {
    fn condition(&self) -> AllocatedCondition {
        let reason = match (self.retiring.is_empty(), self.draining) {
            (false, _) => AllocatedReason::Renumbering,
            (true, true) => AllocatedReason::Draining,
            (true, false) => AllocatedReason::Allocated,
        };
        let message = with_notes(with(show(&self.held, &self.retiring), &self.remarks), &self.notes);
        AllocatedCondition { allocated: true, reason: reason.as_str(), message }
    }
}

impl Waiting {
    /// A Service that waits for `refusal`, with nothing else to report.
    #[must_use]
    pub fn new(refusal: Refusal, kept: Kept) -> Self {
        Self { refusal, kept, retiring: Vec::new(), yielded: None, notes: Notes::default() }
    }

    fn condition(&self) -> AllocatedCondition {
        let held = match &self.kept {
            Kept::Old(held) => held.as_slice(),
            Kept::Nothing | Kept::Untouched => &[],
        };
        if held.is_empty() && self.retiring.is_empty() {
            let message =
                with(self.refusal.message.clone(), self.notes.disagreements.iter().chain(&self.notes.ignored));
            return AllocatedCondition { allocated: false, reason: self.refusal.reason.as_str(), message };
        }
        let shown = show(held, &self.retiring);
        let message = with_notes(format!("{shown}; {}: {}", self.refusal.reason, self.refusal.message), &self.notes);
        AllocatedCondition { allocated: true, reason: AllocatedReason::KeptOldAddress.as_str(), message }
    }
}

fn with(mut message: String, remarks: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    for remark in remarks {
        message.push_str("; ");
        message.push_str(remark.as_ref());
    }
    message
}

fn with_notes(message: String, Notes { disagreements, ignored, risks, ranks, terms }: &Notes) -> String {
    let message = with(message, ranks.iter().map(|(address, rank)| rank_sentence(*address, *rank)));
    let message = with(with(message, risks.iter().map(Risk::sentence)), disagreements.iter().chain(ignored));
    match terms {
        Some(terms) => message + TERMS + terms,
        None => message,
    }
}

/// Separates an address from the name of its pool. Stored format.
const FROM_POOL: &str = " from pool ";

/// Precedes the expiry of a retiring address. Stored format.
const UNTIL: &str = " until ";

fn show(held: &[Held], retiring: &[Retiring]) -> String {
    let one = |held: &Held| match &held.pool {
        Some(pool) => format!("{}{FROM_POOL}{}", held.address, pool_name::in_condition(pool)),
        None => format!("{} of no pool", held.address),
    };
    let retiring = retiring.iter().map(|old| format!("{}{UNTIL}{}", one(&old.held), old.until));
    held.iter().map(one).chain(retiring).collect::<Vec<_>>().join(", ")
}

/// Reads from a condition's message which pool `address` was allocated from.
///
/// A Service that requests pool `a` keeps its address when the range moves to pool `b`. This function preserves that
/// across an operator restart.
#[must_use]
pub fn granted_pool(message: &str, address: IpAddr) -> Option<Cow<'_, str>> {
    part_about(message, address)?.0.filter(|name| !name.is_empty())
}

/// Reads from a condition's message when the retiring `address` expires.
#[must_use]
pub fn granted_until(message: &str, address: IpAddr) -> Option<Timestamp> {
    part_about(message, address)?.1
}

/// Reads the digest of the sharing terms from a condition's message. There is none if sharing was not allowed.
#[must_use]
pub fn granted_terms(message: &str) -> Option<&str> {
    message.rsplit_once(TERMS).map(|(_, terms)| terms)
}

/// A condition's message without the parts that only lbstack reads.
#[must_use]
pub fn for_people(message: &str) -> &str {
    let mut text = message.rsplit_once(TERMS).map_or(message, |(text, _)| text);
    let is_stored = |sentence| Tentative::read(sentence).is_some() || Unused::read(sentence).is_some();
    while let Some((rest, _)) = text.rsplit_once("; ").filter(|(_, last)| is_stored(last)) {
        text = rest;
    }
    text
}

/// The pool and the expiry of `address` in the list of held addresses that starts a condition's message.
fn part_about(message: &str, address: IpAddr) -> Option<(Option<Cow<'_, str>>, Option<Timestamp>)> {
    let (mut listed, address) = (message.split(';').next()?, address.to_string());
    loop {
        let (first, text) = listed.split_at(listed.find(' ')?);
        let quoted = text.strip_prefix(FROM_POOL).and_then(pool_name::read_quoted);
        let text = quoted.as_ref().map_or(text, |(_, rest)| *rest);
        let (part, next) = text.split_once(", ").map_or((text, None), |(part, next)| (part, Some(next)));
        if first != address {
            listed = next?;
            continue;
        }

        let expiry = part.rsplit_once(UNTIL).and_then(|(before, time)| Some((before, time.parse().ok()?)));
        let plain = expiry.map_or(part, |(before, _)| before).strip_prefix(FROM_POOL);
        let pool = quoted.map(|(name, _)| name.into()).or(plain.map(Cow::from));
        return Some((pool, expiry.map(|(_, time)| time)));
    }
}

#[cfg(test)]
mod tests;
