//! The condition types and reasons that statuses, events and metrics use.
//!
//! Conditions follow kstatus, as Flux's do. An abnormal-true condition such as `Reconciling` or `Stalled` is removed
//! instead of being set to False. [`crate::announcement`] has the reasons that concern announcements.
//! `make docs` copies the variants' comments into `docs/reference/conditions.md`; the text after `Fix:` gets its own column.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;

/// Declares an enum whose variants each have a public string. It is internal to lbstack.
#[doc(hidden)]
#[macro_export]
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
            /// The variant with this public string; `None` for one that only a newer release knows.
            #[must_use]
            pub fn parse(text: &str) -> Option<Self> { Self::ALL.iter().copied().find(|it| it.as_str() == text) }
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
        /// Abnormal-true: a change is being rolled out.
        Reconciling = "Reconciling",
        /// Abnormal-true: only the user can fix the error. The message names the object, field, value and fix.
        Stalled = "Stalled",
        /// The API server serves all of lbstack's CRDs.
        CRDsEstablished = "CRDsEstablished",
        /// The CRDs that Flux or Helm manages are new enough. It is absent if lbstack manages all of them.
        CRDsCurrent = "CRDsCurrent",
        /// The user's configuration is valid and active. If it is False, the previous one stays active.
        ConfigurationValid = "ConfigurationValid",
        /// It is False while a separate object is invalid, and absent otherwise.
        ObjectsValid = "ObjectsValid",
        /// Every Ready node that should have a speaker has a ready one. Otherwise the message says why pods do not
        /// start.
        SpeakersReady = "SpeakersReady",
        /// Every required BGP session is established. The message lists the errors, also those of optional peers.
        PeersEstablished = "PeersEstablished",
        /// Every allocated address that can be announced is announced, by speakers that use this configuration.
        Announced = "Announced",
        /// Abnormal-true: a BFD profile sets `echoMode`, which has no effect.
        NotYetSupported = "NotYetSupported",
        /// Abnormal-true, on the stack and on a pool: Services hold addresses that were removed from the pools.
        Draining = "Draining",
        /// Abnormal-true: `suspend` freezes the configuration.
        Suspended = "Suspended",
        /// Abnormal-true, on a `Speaker`: something else on the node answers for an address, or drops client traffic.
        PreflightFailed = "PreflightFailed",
        /// Abnormal-true, on the stack and on a `Speaker`: ready speakers cannot reach each other, so failover is slow.
        MembershipPartial = "MembershipPartial",
        /// Abnormal-true: `fastFailover.pods` is on, but the operator could not mark the pods of a dead node.
        FastFailoverUnavailable = "FastFailoverUnavailable",
        /// On a Service: whether it has its addresses.
        ServiceAllocated = "lbstack.dev/Allocated",
        /// On a Service: whether a speaker announces its addresses.
        ServiceAnnounced = "lbstack.dev/Announced",
        /// Abnormal-true, on the stack and on a pool: a check found something that stops or weakens traffic.
        Degraded = "Degraded",
        /// On a Service: whether it answers a probe through the node that announces it.
        ServiceReachable = "lbstack.dev/Reachable",
    }
}

string_enum! {
    /// The reasons of conditions on the stack and on configuration objects.
    Reason {
        /// All steps succeeded, or the object is active.
        ReconciliationSucceeded = "ReconciliationSucceeded",
        /// A step is in progress. Fix: wait; the message says what the step waits for.
        Progressing = "Progressing",
        /// A step failed and will be retried. Fix: act on the API server's answer in the message.
        ProgressingWithRetry = "ProgressingWithRetry",
        /// The condition is in its normal state.
        Succeeded = "Succeeded",
        /// Writing an object has failed for 5 s and will be retried. Fix: act on the API server's answer in the
        /// message.
        ApplyFailed = "ApplyFailed",
        /// Deleting an object has failed for 5 s and will be retried. Fix: act on the API server's answer in the
        /// message.
        PruneFailed = "PruneFailed",
        /// `spec.suspend` or the annotation `lbstack.dev/reconcile: disabled` is set. Fix: remove it.
        Suspended = "Suspended",
        /// An older stack is active. Fix: merge the two stacks, or delete one.
        NotActive = "NotInForce",
        /// The stack or object is not in the operator's namespace. Fix: move it there.
        WrongNamespace = "WrongNamespace",
        /// The values from `valuesFrom` contain a key that is not a field of the stack. Fix: correct or remove it.
        UnknownField = "UnknownField",
        /// A value is malformed, has the wrong type or contradicts another, or a speaker cannot read the configuration.
        /// Fix: correct the value; for a `Speaker`, run one version of the operator and the speakers.
        InvalidValue = "InvalidValue",
        /// A ConfigMap or key that `valuesFrom` names is missing. Fix: add it, or set `optional: true`.
        ValuesNotFound = "ValuesNotFound",
        /// A required field is missing after `valuesFrom` is merged. Fix: add it.
        Incomplete = "Incomplete",
        /// Two entries of one list, or two community aliases, have the same name. Fix: rename one.
        DuplicateName = "DuplicateName",
        /// A range is malformed, is empty, mixes families or has addresses that no Service can have. Fix: correct it.
        InvalidRange = "InvalidRange",
        /// Two pools contain the same address. Fix: remove it from one of them.
        PoolsOverlap = "PoolsOverlap",
        /// A named pool, peer, BFD profile, community alias or Secret does not exist. Fix: correct the name, or add it.
        ReferenceNotFound = "ReferenceNotFound",
        /// An object with the same name exists, and lbstack does not manage it. Fix: rename one of the two.
        NameTaken = "NameTaken",
        /// The API server rejected a child object in the dry run. Fix: correct the field that the message names.
        ChildRefused = "ChildRefused",
        /// A BFD profile sets `echoMode`, which has no effect.
        NotYetSupported = "NotYetSupported",
        /// A CRD that Flux or Helm manages is older than the operator needs. Fix: update it there.
        CRDsOutdated = "CRDsOutdated",
        /// A CRD is not served yet. Fix: if this lasts, run `kubectl describe crd NAME`.
        CRDsNotEstablished = "CRDsNotEstablished",
        /// Speakers are missing, unready or rolling out. Fix: remove the cause that the message names.
        SpeakersNotReady = "SpeakersNotReady",
        /// Gossip does not reach some speakers, so only the API server can detect their failure. Fix: open the UDP port
        /// in the message between the nodes, or remove the cause that a `Speaker` names.
        SpeakersUnreachable = "SpeakersUnheard",
        /// Speakers use an older configuration, addresses are not announced, or `spec.apiServer` is set and no API
        /// server runs on a Node. Fix: run `lbstack why ADDRESS`.
        NotAnnounced = "NotAnnounced",
        /// No BGP peers are configured, so `PeersEstablished` is True.
        NoPeers = "NoPeers",
        /// A required BGP session is down. Fix: act on its last error in the message.
        PeersNotEstablished = "PeersNotEstablished",
        /// A pool has no free address left, and `readyPolicy` is `Strict`. Fix: add addresses.
        PoolExhausted = "PoolExhausted",
        /// Services still hold addresses that were removed from the pools. The message says what ends the drain.
        HoldersRemain = "HoldersRemain",
        /// No node announces this `IPAddressPool`. Fix: add an L2Advertisement, or a BGPAdvertisement and a BGPPeer.
        NotAdvertised = "NotAdvertised",
        /// `requireApproval` holds back a change, or the removal of a deleted stack's speakers. Fix: commit the ID in
        /// the message as `spec.approved`, or revert the change.
        ApprovalRequired = "ApprovalRequired",
        /// The operator may not patch `pods/status`. Fix: add `kustomize/components/fast-failover`, or set
        /// `stack.profile: Production` or `stack.fastFailover.pods` in the chart's values.
        PermissionMissing = "PermissionMissing",
        /// Fewer than three speakers run, so no majority can confirm a death. Fix: add nodes, set `nodeRules`, or unset
        /// `fastFailover.pods`. `profile: Production` does not report this.
        TooFewSpeakers = "TooFewSpeakers",
        /// Too few speakers reach the kubelets to confirm a death. Fix: open the kubelets' port between the nodes.
        KubeletsUnreachable = "KubeletsUnreachable",
        /// There are warnings. Fix: the message gives the fix of each.
        TrafficAtRisk = "TrafficAtRisk",
        /// The guard holds back a change that takes a subnet or a router from an address in use, or that announces a
        /// hidden Service. Fix: correct the field in the message, label a node, or commit the ID as `spec.approved`.
        WouldWithdraw = "WouldWithdraw",
        /// The stored configuration and its copy are lost, and the stack differs from the one that the speakers use. Fix:
        /// revert the stack, or commit the ID in the message as `spec.approved`.
        ConfigurationLost = "ConfigurationLost",
        /// `metallbObjects` is on while MetalLB's controller runs, so lbstack changes no address. Fix: scale that
        /// controller to zero.
        MetalLBRunning = "MetalLBRunning",
        /// A `metallb.io` object was deleted together with its CRD, and stays active. Fix: apply it again, or commit the ID
        /// in the stack's condition `Degraded` as `spec.approved`.
        DeletedWithCRD = "DeletedWithCRD",
        /// An event on the speakers' DaemonSet: the stack is gone, and its configuration stays active. Fix: restore the
        /// stack, or uninstall lbstack.
        NoStack = "NoStack",
        /// A change has not worked for 30 s, so Flux fails its commit. The operator keeps trying. Fix: remove the cause
        /// that the message names.
        ProgressDeadlineExceeded = "ProgressDeadlineExceeded",
    }
}

string_enum! {
    /// The reasons of the `PreflightFailed` condition of a `Speaker`.
    PreflightReason {
        /// A policy removed `NET_RAW` from the speaker, so it exits. Fix: exempt the namespace from that policy.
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
        /// No configuration is active. Fix: commit a stack or an IPAddressPool, or read its status if there is one.
        NoConfiguration = "NoConfiguration",
        /// The speakers have not reported the nodes' gateways and addresses yet. Fix: wait, for a minute at most.
        WaitingForSpeakers = "WaitingForSpeakers",
        /// No pool that the Service may use has a free address. Fix: add addresses, or delete Services that need none.
        NoFreeAddress = "NoFreeAddress",
        /// The requested pool has no free address. Fix: add addresses to it, or request another pool.
        PoolExhausted = "PoolExhausted",
        /// The operator's namespace has no pool of the requested name. Fix: correct the annotation, or add the pool.
        PoolNotFound = "PoolNotFound",
        /// The pools do not serve this namespace or Service, or have `autoAssign: false`. Fix: change
        /// `serviceAllocation`, or request a pool by name.
        PoolNotAllowed = "PoolNotAllowed",
        /// The pool is paused and allocates no new addresses. Fix: set `paused: false`, or request another pool.
        PoolPaused = "PoolPaused",
        /// The requested pool or address was removed and is draining. Fix: request another.
        PoolDraining = "PoolDraining",
        /// No usable pool has addresses of the Service's family. Fix: add such a range, or change `spec.ipFamilies`.
        NoPoolOfFamily = "NoPoolOfFamily",
        /// An address is malformed, a list is too long, or two requests conflict. Fix: correct the field in the
        /// message.
        InvalidRequest = "InvalidRequest",
        /// The requested address, or one that another controller left in the status, is excluded or in no pool. Fix:
        /// add it to a pool, request another, or clear the status.
        AddressNotInPool = "AddressNotInPool",
        /// Another Service holds the requested address. Fix: request another, or release it there.
        AddressHeld = "AddressHeld",
        /// The requested address is a node's, a gateway, an external IP, or a network or broadcast address. Or a port
        /// would capture the traffic of the node whose address it is. Fix: request another address, or change the port.
        AddressBlocked = "AddressBlocked",
        /// The requested address is reserved for another Service. Fix: request another, or change `reservations`.
        AddressReserved = "AddressReserved",
        /// The namespace has used up its quota in the pool. Fix: delete a Service, or raise `serviceAllocation.quota`.
        QuotaExceeded = "QuotaExceeded",
        /// The requested addresses do not match the Service's families. Fix: correct them, `ipFamilies` or
        /// `ipFamilyPolicy`.
        FamilyMismatch = "FamilyMismatch",
        /// The Service requires both families, and one is unavailable. Fix: add a pool of it, or use `PreferDualStack`.
        DualStackNotSupported = "DualStackNotSupported",
        /// Another controller overwrote the address three times in a minute, so lbstack stopped. Fix: make one of the
        /// two ignore the Service, with `loadBalancerClass`.
        AnotherController = "AnotherController",
    }
}

string_enum! {
    /// The reasons of `lbstack.dev/Allocated` when it is True, and of allocation events.
    AllocatedReason {
        /// The Service holds the addresses that it requests. The message names their pools.
        Allocated = "Allocated",
        /// The Service holds an address that was removed from the pools, and keeps it until it releases it.
        Draining = "Draining",
        /// The Service has a new address, and keeps the old one for `drainFor`. The message says until when.
        Renumbering = "Renumbering",
        /// The Service keeps its old address because its request cannot be met. Its Warning event names the cause.
        KeptOldAddress = "KeptOldAddress",
        /// The Service released an address. Only events have this reason.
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

/// The maximum length of a condition's message, in bytes. The API allows 32 KiB.
const LONGEST_MESSAGE: usize = 16_384;

/// Builds a condition for [`set`], which fills in the transition time.
#[must_use]
pub fn condition(type_: ConditionType, status: bool, reason: &str, message: impl Into<String>) -> Condition {
    Condition {
        type_: type_.as_str().to_owned(),
        status: if status { "True" } else { "False" }.to_owned(),
        reason: reason.to_owned(),
        message: crate::quote::message(&message.into(), LONGEST_MESSAGE),
        observed_generation: None,
        last_transition_time: Time(Timestamp::UNIX_EPOCH),
    }
}

#[cfg(test)]
mod tests;
