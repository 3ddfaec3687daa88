//! Every case in which the judge accepts more than the tables of the guarantees promise.
//!
//! Each one has a scenario in `tests/scenarios/excuses.rs` that fails without it.

use std::fmt;

use clap::ValueEnum;

/// A reason to let a failure pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Excuse {
    // New connections: pods.
    /// The first working pod gets its clients within 5 s, and not within 2 s.
    SlowCatchUp,
    /// The only pod of a `Local` Service is on a node that was cut off, and whose service proxy lags.
    ProxyMissesNewPod,
    /// An overloaded pod fails its own share while it is listed.
    OverloadedPod,
    /// A pod has exited, and no controller manager could remove it from the EndpointSlices.
    UnseenExit,

    // New connections: a service proxy has old rules.
    /// It has lost its API server with the dead node.
    LagAfterServersDeath,
    /// The API server is slow or frozen.
    LagOfApiServer,
    /// Its node returns from a cut that was too short for the speaker's watches to fail.
    LagAfterShortCut,
    /// Its node returns to a cluster without heartbeats.
    LagWithoutHeartbeats,
    /// Its node returns to a cluster of two.
    LagOnTwoNodes,
    /// Its node returns, and keeps a layer-2 address for its pods.
    LagWithAllPods,

    // New connections: longer limits.
    /// Without BFD, a dead node's route wins over that of a drained node.
    DeadRouteBeatsDrained,
    /// No probe finds a node that does not forward UDP.
    UnprobedUdp,
    /// The limit for a node that does not forward does not run while the Service's pods fail.
    FirewallWithoutPod,
    /// Nor does it run while that node gets no probes.
    FirewallUnprobed,
    /// That limit is the one for two nodes if only two can announce.
    TwoAnnouncers,
    /// So it is if a `hostNetwork` pod on that node still answers.
    HostNetworkAnswers,
    /// With only two nodes, such a pod hides the fault.
    HostNetworkOnTwoNodes,
    /// The node rule hides that kube-proxy's rules are gone.
    HiddenFlush,
    /// Pods inside the cluster use a dead pod during the pause after a false alarm.
    MarkingPause,

    // Open connections.
    /// A UDP flow may recover later than new ones, unless the step is a plain death.
    UdpFlowOutsidePlainDeath,
    /// No probe finds the firewall of a node that is drained and empty, so its connections time out.
    UnprobedFirstNode,
    /// New connections have failed for longer than TCP waits.
    OutageOutlastsTcp,
    /// The probes blame the node of an overloaded `Local` pod that stays ready.
    BlamedForOverload,
    /// The probes blame a node whose service proxy a frozen API server has kept on an earlier `Local` pod.
    MisledProbes,
    /// An address leaves its only pod, because it is shared with other pods.
    AddressHasPartner,
    /// An address leaves its only pod, which is overloaded.
    AddressOfOverloadedPod,
    /// An address leaves its only pod, because another load balancer announces it.
    AddressTakenByOtherAnnouncer,
    /// The relay treats all ports of an address alike, and the clients of another Service need their resets.
    PartnerNeedsResets,

    // The status.
    /// Probes do not pass the router, so they cannot show that it prefers a dead node.
    Misrouted,
    /// The conditions say nothing about another load balancer's answers.
    OtherAnnouncerStatus,

    // The forecast.
    /// The forecast leaves out the pause of marking after a false alarm.
    ForecastInMarkingPause,

    // The comparison: losses that differ by chance between the two runs.
    /// Preemption can lead a layer-2 address away from a fault.
    LuckOfOwner,
    /// A BGP session returns after a random backoff.
    LuckOfSession,
    /// A marked pod returns with its kubelet's next sync, which matters if the other pods have failed meanwhile.
    LastPodMarked,
    /// A speaker that has yet to reconnect disagrees with the others about which node should have the address.
    LuckOfWatch,
    /// A drain may or may not evict its pods before a fault stops the control plane.
    LuckOfEviction,

    // The comparison: a move breaks a UDP flow, or a connection without the relay.
    /// The traffic leaves a node that does not forward.
    MoveFromFirewall,
    /// With `fastFailover.routes`, the first node that outbids a dead one briefly gets all traffic.
    MoveByOutbidding,
    /// The traffic also moves without the protections, at about that time.
    MoveInBothRuns,
    /// New connections fail without the protections, at about that time.
    LossInBothRuns,
}

impl Excuse {
    /// All excuses.
    #[must_use]
    pub fn all() -> &'static [Self] {
        Self::value_variants()
    }

    /// The excuses whose conditions hold.
    pub(super) fn those_that_hold(conditions: impl IntoIterator<Item = (Self, bool)>) -> Vec<Self> {
        conditions.into_iter().filter(|(_, holds)| *holds).map(|(excuse, _)| excuse).collect()
    }
}

/// The name that `make sim WITHOUT=` takes.
impl fmt::Display for Excuse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}
