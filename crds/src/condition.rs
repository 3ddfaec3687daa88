//! The condition types and reasons that statuses, events and metrics use.
//!
//! Conditions follow kstatus, as Flux's do. An abnormal-true condition such as `Reconciling` or `Stalled` is removed
//! instead of being set to False. [`crate::announcement`] has the reasons that concern announcements.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

macro_rules! string_enum {
    ($(#[$doc:meta])* $name:ident { $($(#[$vdoc:meta])* $variant:ident = $text:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum $name { $($(#[$vdoc])* $variant,)+ }
        impl $name {
            /// Every variant.
            pub const ALL: &'static [$name] = &[$($name::$variant,)+];
            /// The string that appears in the API.
            #[must_use]
            pub const fn as_str(self) -> &'static str { match self { $($name::$variant => $text,)+ } }
        }
        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result { f.write_str(self.as_str()) }
        }
    };
}

string_enum! {
    /// The condition types of lbstack's kinds and of Services.
    ConditionType {
        /// On a stack: speakers, sessions and announcements are in place. On other objects: the object is active.
        Ready = "Ready",
        /// A change is being rolled out.
        Reconciling = "Reconciling",
        /// The user must fix an error before reconciliation can continue.
        Stalled = "Stalled",
        /// The API server serves all of lbstack's CRDs.
        CRDsEstablished = "CRDsEstablished",
        /// The CRDs that another tool manages are new enough.
        CRDsCurrent = "CRDsCurrent",
        /// The user's configuration is valid and active.
        ConfigurationValid = "ConfigurationValid",
        /// Every node that should have a speaker has a ready one.
        SpeakersReady = "SpeakersReady",
        /// Every required BGP session is established.
        PeersEstablished = "PeersEstablished",
        /// Every allocated address that can be announced is announced.
        Announced = "Announced",
        /// Abnormal-true: a field is set that has no effect yet.
        NotYetSupported = "NotYetSupported",
        /// Abnormal-true: Services hold addresses that were removed from the pools.
        Draining = "Draining",
        /// Abnormal-true: `suspend` freezes the configuration.
        Suspended = "Suspended",
        /// Abnormal-true, on a `Speaker`: something else on the node answers for an address, or drops client traffic.
        PreflightFailed = "PreflightFailed",
        /// Abnormal-true, on the stack and on a `Speaker`: some ready speakers cannot reach each other.
        MembershipPartial = "MembershipPartial",
        /// Abnormal-true: `fastFailover.pods` is on, but the operator could not mark the pods of a dead node.
        FastFailoverUnavailable = "FastFailoverUnavailable",
        /// On a Service: whether it has its addresses.
        ServiceAllocated = "lbstack.dev/Allocated",
        /// On a Service: whether a speaker announces its addresses.
        ServiceAnnounced = "lbstack.dev/Announced",
        /// Abnormal-true, on the stack and on a pool: a check found something that stops or weakens traffic.
        Degraded = "Degraded",
    }
}

string_enum! {
    /// The reasons of conditions on the stack and on configuration objects.
    Reason {
        /// All steps succeeded.
        ReconciliationSucceeded = "ReconciliationSucceeded",
        /// A step is in progress.
        Progressing = "Progressing",
        /// A step failed and will be retried.
        ProgressingWithRetry = "ProgressingWithRetry",
        /// The condition is in its normal state.
        Succeeded = "Succeeded",
        /// Writing an object failed and will be retried.
        ApplyFailed = "ApplyFailed",
        /// Deleting an object failed and will be retried.
        PruneFailed = "PruneFailed",
        /// `spec.suspend` is set.
        Suspended = "Suspended",
        /// An older stack is active.
        NotActive = "NotInForce",
        /// The stack is not in the operator's namespace.
        WrongNamespace = "WrongNamespace",
        /// The values from `valuesFrom` contain a key that is not a field of the stack.
        UnknownField = "UnknownField",
        /// A value is malformed or has the wrong type.
        InvalidValue = "InvalidValue",
        /// A ConfigMap or key that `valuesFrom` names is missing.
        ValuesNotFound = "ValuesNotFound",
        /// A required field is missing after `valuesFrom` is merged.
        Incomplete = "Incomplete",
        /// Two objects of the same kind have the same name.
        DuplicateName = "DuplicateName",
        /// A range is malformed, is empty, mixes address families or contains addresses that no Service can have.
        InvalidRange = "InvalidRange",
        /// Two pools contain the same address.
        PoolsOverlap = "PoolsOverlap",
        /// A referenced object does not exist.
        ReferenceNotFound = "ReferenceNotFound",
        /// An object with the same name exists, and lbstack does not manage it.
        NameTaken = "NameTaken",
        /// The API server rejected a child object in the dry run.
        ChildRefused = "ChildRefused",
        /// A field is set that would affect the network but is not implemented yet.
        NotYetSupported = "NotYetSupported",
        /// A CRD that another tool manages is too old.
        CRDsOutdated = "CRDsOutdated",
        /// A CRD is not established.
        CRDsNotEstablished = "CRDsNotEstablished",
        /// Speakers are missing, unready or rolling out.
        SpeakersNotReady = "SpeakersNotReady",
        /// Gossip does not reach some speakers, so only the API server can detect their failure.
        SpeakersUnreachable = "SpeakersUnheard",
        /// Some addresses that could be announced are not announced.
        NotAnnounced = "NotAnnounced",
        /// No peers are configured.
        NoPeers = "NoPeers",
        /// Some BGP sessions are not established.
        PeersNotEstablished = "PeersNotEstablished",
        /// A pool has no free address left (only with `readyPolicy: Strict`).
        PoolExhausted = "PoolExhausted",
        /// Services still hold addresses that were removed from the pools.
        HoldersRemain = "HoldersRemain",
        /// No advertisement selects an `IPAddressPool` object.
        NotAdvertised = "NotAdvertised",
        /// `requireApproval` holds back a change, or the removal of a deleted stack's speakers.
        ApprovalRequired = "ApprovalRequired",
        /// The operator may not patch `pods/status`.
        PermissionMissing = "PermissionMissing",
        /// Fewer than three speakers run, so no majority can confirm a death.
        TooFewSpeakers = "TooFewSpeakers",
        /// The operator cannot connect to the kubelets, so it cannot tell a dead node from a live one.
        KubeletsUnreachable = "KubeletsUnreachable",
        /// Speakers report warnings.
        TrafficAtRisk = "TrafficAtRisk",
    }
}

#[expect(non_upper_case_globals, reason = "these constants stand in for renamed variants")]
impl Reason {
    /// The former name of [`Reason::NotActive`].
    #[deprecated(note = "renamed to `NotActive`")]
    pub const NotInForce: Self = Self::NotActive;
    /// The former name of [`Reason::SpeakersUnreachable`].
    #[deprecated(note = "renamed to `SpeakersUnreachable`")]
    pub const SpeakersUnheard: Self = Self::SpeakersUnreachable;
}

string_enum! {
    /// The reasons of the `PreflightFailed` condition of a `Speaker`.
    PreflightReason {
        /// The speaker is not permitted to open packet sockets, so it cannot run.
        MissingCapability = "MissingCapability",
        /// The kernel answers ARP or NDP for a Service address, regardless of the election.
        KernelAnswers = "KernelAnswers",
        /// Another process on the node listens for ARP and may answer.
        AnotherResponder = "AnotherResponder",
        /// The reverse path filter drops packets from clients behind a router.
        ReversePathFilter = "ReversePathFilter",
        /// An announcing interface has no route back to the clients.
        NoReturnRoute = "NoReturnRoute",
    }
}

string_enum! {
    /// The reasons why a Service has no address, or not the one that it requests.
    WaitingReason {
        /// No configuration is active.
        NoConfiguration = "NoConfiguration",
        /// The speakers have not reported the nodes' gateways and addresses yet.
        WaitingForSpeakers = "WaitingForSpeakers",
        /// No pool that the Service may use has a free address.
        NoFreeAddress = "NoFreeAddress",
        /// The requested pool has no free address.
        PoolExhausted = "PoolExhausted",
        /// The requested pool does not exist.
        PoolNotFound = "PoolNotFound",
        /// The pool does not serve this namespace or Service.
        PoolNotAllowed = "PoolNotAllowed",
        /// The pool is paused and allocates no new addresses.
        PoolPaused = "PoolPaused",
        /// The pool is being drained.
        PoolDraining = "PoolDraining",
        /// No pool has addresses of the Service's family.
        NoPoolOfFamily = "NoPoolOfFamily",
        /// A requested address is malformed.
        InvalidRequest = "InvalidRequest",
        /// A requested address is not in any pool.
        AddressNotInPool = "AddressNotInPool",
        /// A requested address is held by another Service.
        AddressHeld = "AddressHeld",
        /// A requested address is a Node address, an external IP, or a network or broadcast address; or a port of the
        /// Service would capture the traffic of the node whose address it would get.
        AddressBlocked = "AddressBlocked",
        /// A requested address is reserved for another Service.
        AddressReserved = "AddressReserved",
        /// The Service's namespace has used up its quota in the pool.
        QuotaExceeded = "QuotaExceeded",
        /// A requested address is of a family that the Service does not have.
        FamilyMismatch = "FamilyMismatch",
        /// The Service requires dual-stack, and one family cannot be allocated.
        DualStackNotSupported = "DualStackNotSupported",
        /// Another controller keeps overwriting the address.
        AnotherController = "AnotherController",
    }
}

string_enum! {
    /// The reasons of `lbstack.dev/Allocated` when it is True, and of allocation events.
    AllocatedReason {
        /// The Service holds the addresses that it requests.
        Allocated = "Allocated",
        /// The Service holds an address that was removed from the pools.
        Draining = "Draining",
        /// The Service has a new address and temporarily keeps the old one, which was removed from the pools.
        Renumbering = "Renumbering",
        /// The Service keeps its old address because the one that it requests is unavailable.
        KeptOldAddress = "KeptOldAddress",
        /// The Service released an address.
        Released = "Released",
    }
}

/// Sets one condition; `lastTransitionTime` becomes `now` only when its status changes. Returns whether anything changed.
pub fn set(conditions: &mut Vec<Condition>, wanted: Condition, now: Timestamp) -> bool {
    let Some(present) = conditions.iter_mut().find(|c| c.type_ == wanted.type_) else {
        conditions.push(Condition { last_transition_time: Time(now), ..wanted });
        return true;
    };
    let last_transition_time =
        if present.status == wanted.status { present.last_transition_time.clone() } else { Time(now) };
    let wanted = Condition { last_transition_time, ..wanted };
    let changed = *present != wanted;
    *present = wanted;
    changed
}

/// Removes a condition; returns whether it was there.
pub fn remove(conditions: &mut Vec<Condition>, type_: ConditionType) -> bool {
    let before = conditions.len();
    conditions.retain(|c| c.type_ != type_.as_str());
    conditions.len() != before
}

/// Returns the condition of this type.
#[must_use]
pub fn get(conditions: &[Condition], type_: ConditionType) -> Option<&Condition> {
    conditions.iter().find(|c| c.type_ == type_.as_str())
}

/// Builds a condition for [`set`], which fills in the transition time.
#[must_use]
pub fn condition(type_: ConditionType, status: bool, reason: &str, message: impl Into<String>) -> Condition {
    Condition {
        type_: type_.as_str().to_owned(),
        status: if status { "True" } else { "False" }.to_owned(),
        reason: reason.to_owned(),
        message: message.into(),
        observed_generation: None,
        last_transition_time: Time(Timestamp::UNIX_EPOCH),
    }
}

#[cfg(test)]
mod tests;
