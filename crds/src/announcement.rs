//! The table of announcement reasons: why an address is not announced, or may not work although it is.
//!
//! Statuses, events, metrics and the command line take each reason's string, severity and fix from here.

/// How a reason affects the stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Severity {
    /// The user chose this, or it is a normal state of a Service. The stack's conditions ignore it.
    Info,
    /// Traffic is lost or at risk. The stack is `Degraded`, and stays `Ready`.
    Warning,
    /// The stack is not `Ready` if no node announces an address for this reason. Otherwise it counts as a warning.
    Error,
}

macro_rules! reasons {
    ($($variant:ident = $text:literal, $severity:ident, $meaning:literal $(, $fix:literal)?;)+) => {
        crate::string_enum! {
            /// A reason of `lbstack.dev/Announced`, of a withheld address, or of a warning.
            #[non_exhaustive]
            AnnouncementReason { $(#[doc = $meaning] $variant = $text,)+ }
        }

        impl AnnouncementReason {
            /// How it affects the stack.
            #[must_use]
            pub const fn severity(self) -> Severity { match self { $(Self::$variant => Severity::$severity,)+ } }

            /// What it means.
            #[must_use]
            pub const fn meaning(self) -> &'static str { match self { $(Self::$variant => $meaning,)+ } }

            /// What the user can do; `None` if nothing is wrong.
            #[must_use]
            pub fn fix(self) -> Option<&'static str> { match self { $(Self::$variant => None$(.or(Some($fix)))?,)+ } }

            /// The meaning, followed by the fix.
            #[must_use]
            pub const fn message(self) -> &'static str {
                match self { $(Self::$variant => concat!($meaning $(, ": ", $fix)?),)+ }
            }
        }
    };
}

// Each row has the variant, its public string, its severity, its meaning and its fix.
reasons! {
    Announced = "Announced", Info, "a node announces the address";

    // The operator finds no report about the address.
    NotYetAnnounced = "NotYetAnnounced", Error, "no speaker has answered for it yet",
        "wait a few seconds; if this stays, run `lbstack status`";
    NoSpeaker = "NoSpeaker", Error, "no speaker is alive", "run `lbstack status` and look at the speaker pods";

    // A speaker withholds the address.
    NotInAnyPool = "NotInAnyPool", Error, "the address is not in any pool",
        "add it to a pool, or give the Service another address";
    PoolSilenced = "PoolSilenced", Info, "the pool has advertise: None", "set the pool's advertise to Auto";
    NoEndpoints = "NoEndpoints", Info,
        "no Service that holds the address has an endpoint (a ready one for BGP or externalTrafficPolicy: Local)",
        "check the Service's selector and that its pods are ready";
    NoAdvertisement = "NoAdvertisement", Info, "no L2Advertisement or BGPAdvertisement covers the pool and the Service",
        "add an advertisement for the pool, or widen its serviceSelectors";
    NoCommonNode = "NoCommonNode", Warning,
        "the Services that share the address are externalTrafficPolicy: Local and have no node in common",
        "run their pods on one node, or give them separate addresses";
    AllNodesExcluded = "AllNodesExcluded", Warning,
        "every node that could answer has the label node.kubernetes.io/exclude-from-external-load-balancers",
        "remove the label from one node, or set speakers.ignoreExcludeLabel";
    PodsOffSubnet = "PodsOffSubnet", Warning,
        "externalTrafficPolicy is Local, and the pods run only on nodes without an interface in the address's subnet",
        "run a pod on a node in that subnet, or set externalTrafficPolicy: Cluster";
    NodeAddress = "NodeAddress", Info,
        "the address is the node's own, so no speaker announces it and it cannot fail over",
        "if you need failover, run several nodes and use a pool of unused addresses";
    AddressOfOtherNode = "AddressOfOtherNode", Error, "the address is another node's own and cannot fail over",
        "check that the node with the address and its speaker are running";
    NodeUnknown = "NodeUnknown", Error, "the API server has no Node with this speaker's node name",
        "check that the kubelet registers the Node under this name";
    SpeakerNotAlive = "SpeakerNotAlive", Error,
        "this speaker is still starting, or the other speakers have declared it dead",
        "if this stays, open the gossip port (UDP 7945 by default) between the nodes";
    NodeNetworkUnavailable = "NodeNetworkUnavailable", Error,
        "the Node's condition NetworkUnavailable is True, or its network plugin or its pods have not started since its boot",
        "repair the CNI on the node";
    NodeNotSelected = "NodeNotSelected", Error, "no advertisement that covers the address selects this node",
        "change the advertisement's nodeSelectors, or label the node";
    NodeExcluded = "NodeExcluded", Error,
        "the Node has the label node.kubernetes.io/exclude-from-external-load-balancers",
        "remove the label, or set speakers.ignoreExcludeLabel";
    NoLocalEndpoints = "NoLocalEndpoints", Info, "externalTrafficPolicy is Local and no ready endpoint is on this node",
        "run a ready pod of the Service on a node that may announce";
    NoInterface = "NoInterface", Error, "this node has no suitable interface for the address",
        "correct the advertisement's interfaces, or speakers.excludeInterfaces";
    NoCarrier = "NoCarrier", Error, "this node's interfaces for the address have no carrier",
        "check the node's cable and switch port";
    Draining = "Draining", Error, "this node is draining, or in hold-down after a failure",
        "to end a drain, remove lbstack.dev/drain from the node, or the taint or cordon that speakers.drainOn names";
    KubeProxyUnhealthy = "KubeProxySick", Error, "kube-proxy on this node is unhealthy",
        "repair kube-proxy; see `curl http://127.0.0.1:10256/healthz` on the node. With Cilium, wait until its agent has started";
    ApiServerNotReady = "APIServerNotReady", Warning, "the API server on a node fails its readiness check",
        "repair that API server; `kubectl get --raw '/readyz?verbose' --server https://NODE:6443` shows the failing check";
    NotOwner = "NotOwner", Error, "another node was elected";
    AddressInUse = "AddressInUse", Warning, "a host without a speaker uses the address",
        "remove the address from that host (on a node, set kube-proxy's ipvs.strictARP), or request another one in \
         lbstack.dev/loadBalancerIPs or spec.apiServer and exclude this one from its pool";
    AnotherSpeaker = "AnotherSpeaker", Error, "a node that was not elected keeps answering for the address",
        "if MetalLB or another load balancer runs on that node, remove it; lbstack takes over when its replies stop";
    Tentative = "Tentative", Error, "the address is new and in the nodes' subnet, so its routes wait for a conflict probe",
        "wait a few seconds; if this stays, check that a node in that subnet has a speaker and a carrier";
    ProbePassed = "ProbePassed", Error, "no other host uses the new address, and its routes wait for the operator",
        "wait a few seconds; if this stays, check that the operator runs";
    NoPeer = "NoPeer", Error, "no peer of this node gets the route",
        "check the advertisement's peers and the peers' nodeSelectors, and set dualStackAddressFamily on a peer of the \
         other address family";
    // Not an error here: the condition `PeersEstablished` decides that, because it knows which peers are optional.
    NoSession = "NoSession", Warning, "no BGP session that would carry the route is established",
        "check that the router has this node as a neighbor, with the same AS numbers and password; `lbstack status` \
         shows each session's last error";
    FamilyNotSent = "FamilyNotSent", Error, "the established BGP sessions cannot send routes of this address family",
        "enable the family for this neighbor on the router (FRR: `neighbor NAME activate` in that address-family), and \
         make sure that the session's interface has an address of that family";

    // A speaker announces the address, but it may not work.
    AddressConflict = "AddressConflict", Warning, "a host without a speaker claims the address too",
        "remove it from that host, or request another address in lbstack.dev/loadBalancerIPs or spec.apiServer and \
         exclude this one from its pool";
    KernelAnswers = "KernelAnswers", Warning,
        "the address is bound to an interface of a node, whose kernel answers for it regardless of the election",
        "with kube-proxy in IPVS mode, set ipvs.strictARP: true; otherwise remove the address from that interface";
    AnotherResponder = "AnotherResponder", Warning, "another process listens for ARP and may answer too",
        "remove MetalLB, OpenELB, kube-vip or keepalived, or give them other addresses (`ss -0lp` on the node shows \
         the process)";
    ReversePathFilter = "ReversePathFilter", Warning, "the announcing interface's rp_filter drops packets from clients",
        "give the interface an address and a route to the clients, or loosen its rp_filter";
    NoReturnRoute = "NoReturnRoute", Warning, "the announcing interface has no route to the address's subnet",
        "add a route to the clients' subnet through that interface, or give it an address in that subnet";
    OnLinkWithoutLayer2 = "OnLinkWithoutLayer2", Warning,
        "the address is in the nodes' subnet but announced only with BGP, so clients in that subnet get no ARP or NDP \
         reply",
        "add an L2Advertisement for the pool, or use a pool outside the nodes' subnet";
    BfdDown = "BFDDown", Warning, "BFD is not up, so the router notices a dead node only after the hold time",
        "enable BFD for this neighbor on the router, in the same mode (single hop or multihop), or remove the peer's \
         bfdProfile";
    SessionLimited = "SessionLimited", Warning, "an established BGP session reports an error",
        "correct the peer or the router; `lbstack status` shows each session's last error";
    RolloutStuck = "RolloutStuck", Warning, "new speaker pods do not start, so the old ones keep running",
        "remove the cause, or roll the change back";
    AddressNotInCertificate = "AddressNotInCertificate", Warning,
        "an API server's certificate lacks the address of spec.apiServer, so clients that use the address reject it",
        "add the address to the certificate on every control-plane node (k3s and RKE2: tls-san; kubeadm: \
         apiServer.certSANs; Talos: cluster.apiServer.certSANs, or certExtraSANs in a KubeAPIServerConfig)";
    OffSubnet = "OffSubnet", Info, "the address is in no subnet of the interface that answers for it",
        "if clients cannot connect, route the pool to that segment, or name the right interface in an L2Advertisement";

    // A node is gone, or a node's own address is at risk.
    NodeDown = "NodeDown", Warning, "a node that ran a speaker is down, so fewer nodes can take over an address",
        "repair the node or its speaker; if it is meant to be down, cordon or delete the Node";
    EndpointsDown = "EndpointsDown", Info, "every ready endpoint of the Service is on a node that was declared dead",
        "repair the node, and run the Service's pods on several nodes";
    NodeAddressMissing = "NodeAddressMissing", Warning, "no node has this address of a pool with allowNodeAddresses",
        "list the address of the node's interface in the pool, not one that a NAT maps to it, and move the Services \
         there; if no node is meant to have it, turn allowNodeAddresses off";
    ProtectedPort = "ProtectedPort", Warning, "a Service on a node's own address captures a port that the node needs",
        "change the Service's port; if the node does not need it, set the pool's protectedPorts without it";

    // The operator compares the holders of a shared address.
    HiddenServiceShared = "HiddenServiceShared", Warning,
        "a Service shares an address that is announced where the advertisements' serviceSelectors leave that Service out",
        "give it another allow-shared-ip key, or give all holders of the address labels that the same advertisements select";

    // MetalLB's objects.
    MetalLBObjectInvalid = "MetalLBObjectInvalid", Warning,
        "a metallb.io object is invalid, so its last valid version stays active, if it had one",
        "correct the field that the message names";
    MetalLBPartIgnored = "MetalLBPartIgnored", Warning,
        "a metallb.io object has an unsupported field, or names a missing pool or peer",
        "remove or correct that part";
    MetalLBObjectMissing = "MetalLBObjectMissing", Warning,
        "metallb.io objects were deleted together with their CRDs, and stay active",
        "apply them again, or commit the ID in the message as spec.approved to remove them";

    // The node's rules and routes.
    NodeRulesNotApplied = "NodeRulesNotApplied", Warning,
        "the rules for spec.nodeRules or for an advertisement's gateways are missing on a node",
        "`lbstack status` shows whether the switch, the permission, the kernel or the gateway is the cause";
    AsymmetricReturnPath = "AsymmetricReturnPath", Info,
        "the announcing interface has no default route, so replies to routed clients leave through another one",
        "if those clients cannot connect, set spec.nodeRules, and name the interface's router in the L2Advertisement's \
         gateways";
    AwaitingTurn = "AwaitingTurn", Info, "the session keeps its old settings until the new ones work on other nodes",
        "if this stays, the stack's condition PeersEstablished names the node on which they fail";
    NodeNotForwarding = "NodeNotForwarding", Warning, "a Service fails through one node and answers through another",
        "on that node, check IP forwarding, the firewall's forward chain, rp_filter, bridge-nf-call-iptables on a bridged \
         interface, and the pod network; restart its service proxy if a firewall reload has flushed its rules";
    SessionDown = "SessionDown", Warning, "a BGP session that Ready does not require is down, so fewer paths remain",
        "repair the session, or remove the peer; `lbstack status` shows each session's last error";

    // The operator compares the stack's field managers.
    LeftoverEntries = "LeftoverEntries", Warning,
        "a second field manager keeps entries in the stack that its manifest no longer has",
        "delete the entries with `kubectl edit`, or add them to the manifest";

    // A protection does not fit the node's service proxy or firewall.
    PodsNotAvoided = "PodsNotAvoided", Info,
        "no node rule avoids the pods of a failed node, so they get connections until they are marked as not ready",
        "marking needs three nodes and a working control plane; the rule needs kube-proxy in nftables or iptables mode";
    KubeletsUnreachable = "KubeletsUnreachable", Info,
        "the node reaches no other node's kubelet, so it cannot tell a dead node from a crashed speaker",
        "open the kubelets' port, by default TCP 10250, between the nodes";

    // A node has turned its relay off.
    RelayUnsupported = "RelayUnsupported", Info,
        "the node's kernel or network plugin cannot pass segments to other nodes, so open TCP connections are reset when \
         they move to it",
        "list nft_dup_ipv4 and nft_dup_ipv6, or nft_compat and xt_TEE, in /etc/modules-load.d, if the kernel has them";
    RelayBlocked = "RelayBlocked", Warning,
        "the segments that a node passes on do not arrive, so open TCP connections are reset when they move to it",
        "let TCP packets of any state to and from the pools pass the node's outbound firewall, its queue (`tc -s \
         qdisc` shows drops) and the switch, or annotate the stack with lbstack.dev/keep-connections=false";
}

impl AnnouncementReason {
    /// Whether every node that withholds an address for this reason knows only what all others know. A few speakers
    /// report it for the whole cluster.
    #[must_use]
    pub const fn is_cluster_wide(self) -> bool {
        matches!(
            self,
            Self::NotInAnyPool
                | Self::PoolSilenced
                | Self::NoEndpoints
                | Self::NoAdvertisement
                | Self::NoCommonNode
                | Self::AllNodesExcluded
                | Self::PodsOffSubnet
                | Self::AddressOfOtherNode
                | Self::Tentative
        )
    }
}

impl Severity {
    /// The severity of a public string. An unknown reason is an error, so that it is never overlooked.
    #[must_use]
    pub fn of(reason: &str) -> Self {
        AnnouncementReason::parse(reason).map_or(Self::Error, AnnouncementReason::severity)
    }
}

/// The sentence that stores the node of a layer-2 address in a Service's condition `lbstack.dev/Announced`.
///
/// Speakers read it, so it must not change. A Service's status has no field for the node, and reading the
/// owner's `Speaker` instead would send every report to every node.
#[must_use]
pub fn layer2_owner_sentence(address: std::net::IpAddr, node: &str) -> String {
    format!("announcing {address} from node {node} with protocol layer2")
}

/// Reads each [`layer2_owner_sentence`] in the message of a Service's condition `lbstack.dev/Announced`.
pub fn layer2_owners(message: &str) -> impl Iterator<Item = (std::net::IpAddr, &str)> {
    message.split("announcing ").filter_map(|sentence| {
        let (address, node) = sentence.split_once(" with protocol layer2")?.0.split_once(" from node ")?;
        Some((address.parse().ok()?, node))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layer2_owner_is_stored_as_0_6_writes_and_reads_it() {
        let stored = "announcing 2001:db8::1 from node a.example with protocol layer2";
        let address = "2001:db8::1".parse().unwrap();
        assert_eq!(layer2_owner_sentence(address, "a.example"), stored);
        let message = format!("announcing 192.0.2.1 from node b with protocol bgp; {stored}; other words");
        assert!(layer2_owners(&message).eq([(address, "a.example")]));
    }

    #[test]
    fn every_string_names_one_reason_and_every_problem_has_a_fix() {
        for reason in AnnouncementReason::ALL.iter().copied() {
            assert_eq!(AnnouncementReason::parse(reason.as_str()), Some(reason));
            let is_fine = matches!(reason, AnnouncementReason::Announced | AnnouncementReason::NotOwner);
            assert_eq!(reason.fix().is_none(), is_fine, "{reason}");
            // A fix is also the value of a metric's label, which the encoder does not escape.
            assert!(!reason.message().contains(['"', '\\', '\n']), "{reason}");
        }
    }

    #[test]
    fn reason_of_a_newer_release_is_an_error() {
        assert_eq!((Severity::of("NoEndpoints"), Severity::of("Unheard")), (Severity::Info, Severity::Error));
    }
}
