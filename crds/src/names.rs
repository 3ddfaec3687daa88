//! The names that lbstack uses in a cluster: API group, objects, labels, annotations and field managers.
//!
//! Other code uses these constants instead of literals. Condition types and reasons are in [`crate::condition`].

/// The API group of all of lbstack's kinds.
pub const GROUP: &str = "lbstack.dev";
/// The only served API version.
pub const VERSION: &str = "v1alpha1";
/// The class that lbstack always serves, regardless of the stack's `spec.loadBalancerClass`.
pub const LOAD_BALANCER_CLASS: &str = "lbstack.dev/lbstack";

/// Whether an object can have this name, which must be a subdomain as in RFC 1123.
#[must_use]
pub fn is_object_name(text: &str) -> bool {
    let is_allowed = |letter| matches!(letter, 'a'..='z' | '0'..='9' | '-');
    let is_label = |part: &str| !part.is_empty() && part.trim_matches('-') == part && part.chars().all(is_allowed);
    text.len() <= 253 && text.split('.').all(is_label)
}

/// The objects that the operator creates or uses in its own namespace.
pub mod object {
    /// The ConfigMap with the accepted configuration.
    pub const CONFIGURATION: &str = "lbstack-configuration";
    /// A copy of [`CONFIGURATION`], from which a new leader restores it.
    pub const CONFIGURATION_COPY: &str = "lbstack-configuration-copy";
    /// The key of the JSON document in [`CONFIGURATION`].
    pub const CONFIGURATION_KEY: &str = "configuration.json";
    /// The key of that ConfigMap that holds the turns of a staged rollout.
    pub const TURNS_KEY: &str = "turns.json";
    /// The key of that ConfigMap that says what a held change would take, while the guard holds one.
    pub const HELD_KEY: &str = "held.json";
    /// The key of that ConfigMap that holds `spec.speakers` of the stack that was last accepted.
    pub const SPEAKERS_KEY: &str = "speakers.json";
    /// The key of that ConfigMap that holds each pool's [`crate::configuration::AcceptedPool::below_start`].
    pub const BELOW_START_KEY: &str = "below-start.json";
    /// The key that lists the entries from MetalLB's objects, while `metallbObjects` is on.
    pub const METALLB_KEY: &str = "metallb.json";
    /// The key of that ConfigMap that lists the nodes that `fastFailover.paths` has taken out.
    pub const TAKEN_OUT_KEY: &str = "taken-out.json";
    /// The key of [`BGP_PASSWORDS`] that holds the revision of the passwords. No peer can have this name.
    pub const PASSWORD_REVISION_KEY: &str = "_revision";
    /// The ConfigMap that records the last holder of each released address.
    pub const LEDGER: &str = "lbstack-ledger";
    /// The ConfigMap that records outages, moves, deaths and commits.
    pub const HISTORY: &str = "lbstack-history";
    /// The key of [`HISTORY`] that has one JSON object for each entry and line.
    pub const HISTORY_KEY: &str = "entries.jsonl";
    /// The Secret with the membership key. It is created once and never logged.
    pub const MEMBERSHIP_SECRET: &str = "lbstack-membership";
    /// The key in [`MEMBERSHIP_SECRET`] that holds the 32 random bytes.
    pub const MEMBERSHIP_KEY: &str = "key";
    /// Secret in which the operator collects the TCP MD5 passwords of all peers, keyed by peer name. It is the only Secret
    /// that speakers may read.
    pub const BGP_PASSWORDS: &str = "lbstack-bgp-passwords";
    /// The `Community` object that holds the stack's community aliases.
    pub const COMMUNITIES: &str = "lbstack";
    /// DaemonSet and ServiceAccount of the speakers.
    pub const SPEAKER: &str = "lbstack-speaker";
    /// The headless Service of the speakers. Its EndpointSlices show which speakers are Ready.
    pub const SPEAKERS_SERVICE: &str = "lbstack-speakers";
    /// The Service that holds the addresses of `spec.apiServer`.
    pub const API_SERVER: &str = "lbstack-api-server";
    /// The EndpointSlices of [`API_SERVER`], for IPv4 and for IPv6.
    pub const API_SERVER_SLICES: [&str; 2] = ["lbstack-api-server-ipv4", "lbstack-api-server-ipv6"];
    /// The name of the API server's port in [`API_SERVER`], and in Kubernetes' Service `default/kubernetes`.
    pub const API_SERVER_PORT: &str = "https";
    /// The Job of `lbstack test`, and the start of the names of its other objects.
    pub const TEST: &str = "lbstack-test";
    /// Deployment and ServiceAccount of the operator.
    pub const OPERATOR: &str = "lbstack-operator";
    /// The Lease for the operator's leader election.
    pub const OPERATOR_LEASE: &str = "lbstack-operator";
}

/// Labels.
pub mod label {
    /// Set to [`MANAGED_BY_OPERATOR`] on every object that the operator creates.
    pub const MANAGED_BY: &str = "lbstack.dev/managed-by";
    /// Value of [`MANAGED_BY`].
    pub const MANAGED_BY_OPERATOR: &str = "lbstack-operator";
    /// The name of the stack that an object was created for.
    pub const STACK: &str = "lbstack.dev/stack";
    /// The component that an object or pod belongs to: `operator` or `speaker`.
    pub const COMPONENT: &str = "lbstack.dev/component";
    /// Value of [`COMPONENT`] on speakers.
    pub const COMPONENT_SPEAKER: &str = "speaker";
    /// Name of the operator's container.
    pub const COMPONENT_OPERATOR: &str = "operator";
    /// On the objects of `lbstack test`, with the value `true`.
    pub const TEST: &str = "lbstack.dev/test";
    /// On a pod of `lbstack test`: a number that stands for its node, whose name may be too long for a label.
    pub const TEST_NODE: &str = "lbstack.dev/test-node";
    /// Kubernetes' label for nodes that must not receive load balancer traffic (KEP-1143).
    pub const EXCLUDE_FROM_LOAD_BALANCERS: &str = "node.kubernetes.io/exclude-from-external-load-balancers";
    /// The name of the Kustomization that applied an object. Set by kustomize-controller.
    pub const FLUX_KUSTOMIZATION_NAME: &str = "kustomize.toolkit.fluxcd.io/name";
    /// The namespace of the Kustomization that applied an object. Set by kustomize-controller.
    pub const FLUX_KUSTOMIZATION_NAMESPACE: &str = "kustomize.toolkit.fluxcd.io/namespace";
    /// The name of the HelmRelease that applied an object. Set by helm-controller.
    pub const FLUX_HELM_RELEASE_NAME: &str = "helm.toolkit.fluxcd.io/name";
    /// The namespace of the HelmRelease that applied an object. Set by helm-controller.
    pub const FLUX_HELM_RELEASE_NAMESPACE: &str = "helm.toolkit.fluxcd.io/namespace";
    /// Helm sets this to [`APP_MANAGED_BY_HELM`] on the objects that it installs.
    pub const APP_MANAGED_BY: &str = "app.kubernetes.io/managed-by";
    /// Helm's value of [`APP_MANAGED_BY`].
    pub const APP_MANAGED_BY_HELM: &str = "Helm";
    /// Kubernetes' label and taint of control-plane nodes.
    pub const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
    /// Set by Cilium on the Service of a Gateway.
    pub const CILIUM_GATEWAY: &str = "io.cilium.gateway/owning-gateway";
    /// Set by Cilium on the Service of an Ingress.
    pub const CILIUM_INGRESS: &str = "cilium.io/ingress";
    /// Kubernetes' label for the Service that an EndpointSlice belongs to.
    pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
    /// Kubernetes' label for the EndpointSlices of a headless Service.
    pub const HEADLESS: &str = "service.kubernetes.io/headless";
}

/// Annotations.
pub mod annotation {
    /// On a Service: the pool to allocate from, or a list of pools. It takes precedence over MetalLB's annotations.
    pub const ADDRESS_POOL: &str = "lbstack.dev/address-pool";
    /// On a Service: up to eight addresses, separated by commas. It takes precedence over MetalLB's annotations.
    pub const LOAD_BALANCER_IPS: &str = "lbstack.dev/loadBalancerIPs";
    /// On a Service: the sharing key. It takes precedence over MetalLB's annotations.
    pub const ALLOW_SHARED_IP: &str = "lbstack.dev/allow-shared-ip";
    /// On a Service, with the value `true`: announce its addresses even if it has no endpoint.
    pub const ALWAYS_ANNOUNCE: &str = "lbstack.dev/always-announce";
    /// On a Service: `true` lets `fastFailover.pods` mark all its pods, and `false` exempts them.
    pub const FAST_FAILOVER: &str = "lbstack.dev/fast-failover";
    /// On a Service, or on the stack for all: `false` stops the node rules from keeping TCP connections through a move.
    pub const KEEP_CONNECTIONS: &str = "lbstack.dev/keep-connections";
    /// On a Service: `false` turns its reachability probes off, and a list of ports limits them to those.
    pub const REACHABILITY_PROBES: &str = "lbstack.dev/reachability-probes";
    /// MetalLB's current and former prefixes, in order of precedence. Both rank below [`PREFIX`].
    pub const METALLB_PREFIXES: [&str; 2] = ["metallb.io/", "metallb.universe.tf/"];
    /// Set by MetalLB, under its current or former prefix, on a Service whose address it allocated.
    pub const METALLB_ALLOCATED: [&str; 2] =
        ["metallb.io/ip-allocated-from-pool", "metallb.universe.tf/ip-allocated-from-pool"];
    /// On an object that only shows one of MetalLB's: the object to edit.
    pub const COPY_OF: &str = "lbstack.dev/copy-of";
    /// The prefix of lbstack's annotations.
    pub const PREFIX: &str = "lbstack.dev/";
    /// On a CRD: its schema number. The operator never replaces a CRD that has a higher number.
    pub const CRD_NUMBER: &str = "lbstack.dev/crd-number";
    /// With the value `disabled`, Flux never deletes the object.
    pub const FLUX_PRUNE: &str = "kustomize.toolkit.fluxcd.io/prune";
    /// On the stack and on the operator's pods: the chart's digest of the settings that speakers inherit from those pods.
    pub const OPERATOR_REVISION: &str = "lbstack.dev/operator-revision";
    /// On a Node, as an annotation or a label: any value except `false` moves its addresses to other nodes at once.
    pub const DRAIN: &str = "lbstack.dev/drain";
    /// On a stack: `disabled` freezes the configuration, like `spec.suspend`.
    pub const RECONCILE: &str = "lbstack.dev/reconcile";
    /// Flux's request for an immediate reconciliation. The value is an opaque token.
    pub const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
    /// On an event: the commit that caused it. Flux's notification-controller strips the prefix.
    pub const REVISION: &str = "lbstack.dev/revision";
    /// On objects that the operator applies: the first digits of the SHA-256 of the desired object.
    pub const DIGEST: &str = "lbstack.dev/digest";
    /// The name of the Helm release that installed an object. Set by Helm.
    pub const HELM_RELEASE: &str = "meta.helm.sh/release-name";
    /// Set by `kubectl apply`: the object as the user wrote it.
    pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

    /// Whether a value of [`FAST_FAILOVER`] or [`KEEP_CONNECTIONS`] turns that protection off. Anything but `true` does,
    /// because the author of `no` or `off` meant that.
    #[must_use]
    pub fn opts_out(value: &str) -> bool {
        !value.trim().eq_ignore_ascii_case("true")
    }
}

/// Field managers. No name may begin with `kubectl`, because Flux takes over the fields of such managers.
pub mod field_manager {
    /// Manages the objects that the operator applies.
    pub const OPERATOR: &str = "lbstack-operator";
    /// Manages the statuses that the operator writes.
    pub const OPERATOR_STATUS: &str = "lbstack-operator-status";
    /// Manages the status of a speaker's own `Speaker`.
    pub const SPEAKER: &str = "lbstack-speaker";
}

#[cfg(test)]
mod tests;
