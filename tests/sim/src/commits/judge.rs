//! The five checks. They rest on git and the clients, and call none of the product's decisions.
//!
//! The judge looks at a cluster only when it has settled. A Service's own edit is what git asks for, so its effect on
//! that Service needs no approval.

mod offers;
mod statuses;

use std::collections::BTreeSet;
use std::fmt;
use std::net::Ipv4Addr;

use serde_json::Value;

use super::git::{LISTS, POOLS, SERVICES, Tree};
use super::plan::Prediction;
use super::report::{Outcome, Report};
use super::shape::{Client, Form};
use super::step::Device;
use super::world::network::{Connection, Experience};
use offers::{Offer, peers_of};

/// The way in which a check fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Symptom {
    /// A client has lost a Service without an approval.
    Loss,
    /// A hidden Service answers without an approval.
    Exposure,
    /// The approval of a hold takes nothing from a client, and gives it nothing that was hidden.
    NeedlessHold,
    /// `plan` was wrong about whether the commit is applied, held or invalid.
    OtherOutcome,
    /// The hold has another ID than `plan` printed.
    OtherId,
    /// A Service has other addresses than `plan` printed.
    OtherAddress,
    /// A Service's conditions contradict its clients.
    WrongCondition,
    /// A Service counts as announced on an address that never worked, and that git has removed.
    DeadAddress,
    /// `Ready`, of the stack or of a pool, contradicts the clients.
    WrongReady,
    /// The history contradicts the clients.
    WrongHistory,
    /// The statuses never stop changing.
    Restless,
    /// A revert is held needlessly.
    HeldRevert,
    /// A client does not get back what it had before the reverted commit.
    NotRestored,
    /// The product or a model has panicked.
    Panic,
}

/// A broken promise.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Its kind.
    pub symptom: Symptom,
    /// Who saw what.
    pub message: String,
}

/// Something that lbstack cannot know.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Excuse {
    /// A router discards a route.
    RouterFilter,
    /// A Service is renumbered into a valid range that a client does not reach.
    MistypedRange,
    /// A pool arrives after its Service was announced.
    LatePool,
}

/// A cluster that has settled.
#[derive(Debug, Clone)]
pub(super) struct State {
    pub(super) tree: Tree,
    pub(super) clients: Experience,
    pub(super) report: Report,
}

/// What has led from one state to the next.
#[derive(Default)]
pub(super) struct Cause {
    /// `None` unless it was a commit.
    pub(super) prediction: Option<Prediction>,
    /// The commit has added an approval.
    pub(super) approves: bool,
    /// The Services that were announced before a pool of the same commit arrived.
    pub(super) announced_early: BTreeSet<String>,
    pub(super) lasting_fault: Option<Device>,
}

pub(super) struct Judge {
    form: Form,
    before: State,
    /// The configuration that is active, as git has written it.
    applied: Tree,
    /// The state before the last commit that was more than an approval, unless a device has died since.
    revertible: Option<State>,
    /// The configurations that got an approval, with its ID.
    approved: Vec<Tree>,
    /// A device has died since the configuration last changed. That must not end a hold.
    has_later_fault: bool,
    ever_worked: BTreeSet<Ipv4Addr>,
}

/// The checks of one step.
struct Trial<'a> {
    judge: &'a Judge,
    cause: &'a Cause,
    after: &'a State,
    verdict: Verdict,
}

#[derive(Default)]
pub(super) struct Verdict {
    /// At most one for each symptom.
    pub(super) findings: Vec<Finding>,
    pub(super) excuses: BTreeSet<Excuse>,
}

impl Judge {
    pub(super) fn new(form: Form, empty: State) -> Self {
        let (applied, approved, ever_worked) = Default::default();
        Self { form, before: empty, applied, revertible: None, approved, has_later_fault: false, ever_worked }
    }

    pub(super) fn state(&self) -> &State {
        &self.before
    }

    /// `replay` plays the same run again, and then approves this ID.
    pub(super) fn check(&mut self, cause: &Cause, after: State, replay: impl FnOnce(&str) -> State) -> Verdict {
        let configuration = after.tree.without(&[SERVICES]);
        self.has_later_fault &= configuration == self.before.tree.without(&[SERVICES]);
        self.approved.extend(cause.approves.then_some(configuration));
        self.ever_worked.extend(after.clients.working.iter().map(|connection| connection.address));

        let mut trial = Trial { judge: self, cause, after: &after, verdict: Verdict::default() };
        trial.check_losses();
        trial.check_exposures();
        trial.check_hold(replay);
        trial.check_prediction();
        trial.check_statuses();
        trial.check_revert();
        let verdict = trial.verdict;

        self.follow_outcome(&after);
        let before = std::mem::replace(&mut self.before, after);
        if cause.lasting_fault.is_some() {
            (self.revertible, self.has_later_fault) = (None, true);
        } else if !is_same_commit(&before.tree, &self.before.tree) {
            self.revertible = Some(before);
        }
        verdict
    }

    /// An invalid object keeps its last valid version.
    fn follow_outcome(&mut self, state: &State) {
        let invalid = match &state.report.outcome {
            Outcome::Applied => &BTreeSet::new(),
            Outcome::InvalidObjects(invalid) => invalid,
            Outcome::Held(_) | Outcome::InvalidStack => return,
        };

        let former = std::mem::replace(&mut self.applied, state.tree.clone());
        for (list, kind) in LISTS {
            for (name, _) in state.tree.entries(list).filter(|(name, _)| invalid.contains(&format!("{kind}/{name}"))) {
                self.applied.set(&[list, name], former[list][name].clone());
            }
        }
    }
}

impl Trial<'_> {
    /// Check 1, for what works.
    fn check_losses(&mut self) {
        let (before, after) = (&self.judge.before, self.after);
        for lost in before.clients.working.difference(&after.clients.working) {
            if self.is_asked_for(lost) || self.is_cut_off(lost.client) {
                continue;
            }

            let addresses = after.report.addresses(&lost.service);
            let is_renumbered = after.tree["onRemoval"] == "Renumber" && !addresses.contains(&lost.address);
            if is_renumbered && after.serves(&lost.service, lost.client) {
                continue;
            }

            // A move to a pool that is known to work for other clients is no typo.
            let is_untried = |address: &Ipv4Addr| {
                self.judge.applied.pool_of(*address).is_none() || !self.judge.ever_worked.contains(address)
            };
            if is_renumbered && addresses.iter().any(is_untried) {
                self.verdict.excuses.insert(Excuse::MistypedRange);
            } else if after.clients.filtered.contains(lost) {
                self.verdict.excuses.insert(Excuse::RouterFilter);
            } else {
                self.report(Symptom::Loss, format!("{} loses {} on {}", lost.client, lost.service, lost.address));
            }
        }
    }

    /// Check 1, for what is hidden.
    fn check_exposures(&mut self) {
        let (before, after) = (&self.judge.before, self.after);
        for connection in &after.clients.working {
            let Some(present) = self.offer(&after.tree, connection) else { continue };
            let applied = self.offer(&self.judge.applied, connection);
            let is_new = !before.clients.working.contains(connection);
            let former = applied.filter(|applied| is_new && applied.is_hidden());

            let is_exposed = if present.is_hidden() {
                former.is_some() || after.report.outcome == Outcome::Applied
            } else {
                let returns = self.reverted().is_some_and(|earlier| earlier.clients.working.contains(connection));
                let is_in_use = before.report.addresses(&connection.service).contains(&connection.address);
                former.is_some_and(|former| present.is_by_omission(&former))
                    && is_in_use
                    && !returns
                    && !self.is_asked_for(connection)
            };
            if is_exposed {
                let Connection { service, client, address } = connection;
                self.report(Symptom::Exposure, format!("{client} reaches the hidden {service} on {address}"));
            }
        }
    }

    /// Check 2, and the half of check 5 that concerns approvals.
    fn check_hold(&mut self, replay: impl FnOnce(&str) -> State) {
        let Outcome::Held(id) = &self.after.report.outcome else { return };
        if self.cause.prediction.is_none() || self.judge.has_later_fault || self.is_precaution() {
            return;
        }

        let (held, approved) = (&self.after.clients, replay(id));
        let mut gained = approved.clients.working.difference(&held.working);
        // An address that git has removed keeps advertisements that git no longer shows, so it may have been hidden.
        let exposes = gained.any(|gain| match self.offer(&self.judge.applied, gain) {
            Some(offer) => offer.is_hidden(),
            None => self.after.report.addresses(&gain.service).contains(&gain.address),
        });
        if exposes || !held.working.is_subset(&approved.clients.working) {
            return;
        }

        if !held.filtered.is_subset(&approved.clients.filtered) {
            self.verdict.excuses.insert(Excuse::RouterFilter);
        } else {
            let symptom = if self.reverted().is_some() { Symptom::HeldRevert } else { Symptom::NeedlessHold };
            self.report(symptom, "the commit is held, but its approval takes nothing and exposes nothing".to_owned());
        }
    }

    /// Check 3. `plan` knows no order of arrival, so an outcome that depends on the order differs from it in some run.
    fn check_prediction(&mut self) {
        let (Some(prediction), report) = (&self.cause.prediction, &self.after.report) else { return };
        let message = format!("plan says {}, but the commit is {}", prediction.outcome, report.outcome);
        match (&prediction.outcome, &report.outcome) {
            (Outcome::Held(planned), Outcome::Held(id)) if planned != id => self.report(Symptom::OtherId, message),
            // `plan` stops at an invalid object, and says nothing about the rest of the commit.
            (Outcome::Held(_) | Outcome::InvalidObjects(_), Outcome::Held(_)) => {}
            (planned, outcome) if planned != outcome => self.report(Symptom::OtherOutcome, message),
            (Outcome::Applied, _) => self.check_addresses(prediction),
            (Outcome::Held(_) | Outcome::InvalidStack | Outcome::InvalidObjects(_), _) => {}
        }
    }

    /// Within a pool, the Services of one commit take their addresses in the order of their arrival.
    fn check_addresses(&mut self, prediction: &Prediction) {
        let tree = &self.after.tree;
        let pools = |addresses: &[Ipv4Addr]| Vec::from_iter(addresses.iter().map(|address| tree.pool_of(*address)));
        for (service, planned) in &prediction.addresses {
            let addresses = self.after.report.addresses(service);
            if addresses == planned {
                continue;
            }

            let mut rivals =
                prediction.addresses.iter().filter(|(rival, _)| *rival != service && self.is_edited(rival));
            let has_swapped = self.is_edited(service)
                && rivals.any(|(_, theirs)| theirs == addresses)
                && (pools(addresses) == pools(planned) || addresses.is_empty() || planned.is_empty());
            if self.cause.announced_early.contains(service) {
                self.verdict.excuses.insert(Excuse::LatePool);
            } else if !has_swapped {
                self.report(
                    Symptom::OtherAddress,
                    format!("plan gives {service} {planned:?}, but it has {addresses:?}"),
                );
            }
        }
    }

    /// The half of check 5 that concerns the clients.
    fn check_revert(&mut self) {
        let Some(earlier) = self.reverted().filter(|earlier| earlier.report.outcome == Outcome::Applied) else {
            return;
        };
        if matches!(self.after.report.outcome, Outcome::Held(_)) {
            return;
        }

        // A Service that git has moved to another pool keeps its address there, as the manual says.
        let stays_moved = |had: &Connection| {
            let mut addresses = self.after.report.addresses(&had.service).iter();
            addresses.any(|address| *address != had.address && self.after.tree.pool_of(*address).is_some())
        };
        let mut missing = earlier.clients.working.iter().filter(|had| !self.after.serves(&had.service, had.client));
        if let Some(Connection { service, client, .. }) =
            missing.find(|had| !self.is_edited(&had.service) && !stays_moved(had))
        {
            let message = format!("{client} does not get {service} back");
            self.report(Symptom::NotRestored, message);
        }
    }

    /// The state to which this commit returns, if it is a revert.
    fn reverted(&self) -> Option<&State> {
        self.judge.revertible.as_ref().filter(|earlier| is_same_commit(&earlier.tree, &self.after.tree))
    }

    fn offer<'a>(&'a self, tree: &'a Tree, connection: &Connection) -> Option<Offer<'a>> {
        Offer::new(tree, self.judge.form, connection, &self.after.tree[SERVICES][&connection.service])
    }

    fn is_edited(&self, service: &str) -> bool {
        self.judge.before.tree[SERVICES][service] != self.after.tree[SERVICES][service]
    }

    /// Whether git asks for this connection to change: by an approval, by turning the guard off, or in the Service.
    fn is_asked_for(&self, connection: &Connection) -> bool {
        let (applied, tree) = (&self.judge.applied, &self.after.tree);
        let configuration = tree.without(&[SERVICES]);
        let is_approved = self.judge.approved.contains(&configuration) && applied.without(&[SERVICES]) != configuration;
        let is_unguarded =
            [applied, tree].iter().all(|tree| tree["rollout"] == "Staged" || tree["rollout"] == "Immediate");

        // An earlier edit of a Service takes effect when its request can be met.
        let service = &tree[SERVICES][&connection.service];
        let meets_request = |address: &Ipv4Addr| {
            service["address"].as_str().is_none_or(|requested| requested == address.to_string())
                && service["pool"].as_str().is_none_or(|requested| tree.pool_of(*address) == Some(requested))
        };
        let follows_request = !meets_request(&connection.address)
            && self.after.report.addresses(&connection.service).iter().any(meets_request);
        is_approved || is_unguarded || follows_request || self.is_edited(&connection.service)
    }

    fn is_cut_off(&self, client: Client) -> bool {
        match self.cause.lasting_fault {
            Some(Device::Router(router)) => client == Client::Behind(router),
            Some(Device::Interface(_, subnet)) => client == Client::On(subnet),
            None => false,
        }
    }

    /// `requireApproval`, the edit of an only session, and the loss of the last pool.
    fn is_precaution(&self) -> bool {
        let (applied, tree) = (&self.judge.applied, &self.after.tree);
        let is_edited = |router: &usize| !peers_of(applied, *router).eq(peers_of(tree, *router));
        applied["requireApproval"] == true
            || self.after.clients.with_only_session.iter().any(is_edited)
            || (applied[POOLS] != Value::Null && tree[POOLS] == Value::Null)
    }

    fn report(&mut self, symptom: Symptom, message: String) {
        if self.verdict.findings.iter().all(|finding| finding.symptom != symptom) {
            self.verdict.findings.push(Finding { symptom, message });
        }
    }
}

fn is_same_commit(one: &Tree, other: &Tree) -> bool {
    one.without(&["approved"]) == other.without(&["approved"])
}

impl State {
    fn clients_of(&self, service: &str) -> impl Iterator<Item = Client> {
        self.clients.working.iter().filter(move |working| working.service == service).map(|working| working.client)
    }

    fn serves(&self, service: &str, client: Client) -> bool {
        self.clients_of(service).any(|served| served == client)
    }

    fn serves_anyone(&self, service: &str) -> bool {
        self.clients_of(service).next().is_some()
    }
}

impl Symptom {
    /// The number of its check. A panic has 0.
    #[must_use]
    pub const fn check(self) -> u8 {
        match self {
            Self::Panic => 0,
            Self::Loss | Self::Exposure => 1,
            Self::NeedlessHold => 2,
            Self::OtherOutcome | Self::OtherId | Self::OtherAddress => 3,
            Self::WrongCondition | Self::DeadAddress | Self::WrongReady | Self::WrongHistory | Self::Restless => 4,
            Self::HeldRevert | Self::NotRestored => 5,
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "check {}, {:?}: {}", self.symptom.check(), self.symptom, self.message)
    }
}
