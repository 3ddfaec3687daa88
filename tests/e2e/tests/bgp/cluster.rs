//! Shared by the BGP tests: the cluster with pods to route to, and builders for peers and router configurations.

use anyhow::{Context, Result, ensure};
use e2e::lab::{Lab, PodProcess};
use e2e::network::router::{Frr, TIMEOUT};
use e2e::observers::probe::report::{Failure, Report};
use e2e::platform::installed::installed;
use e2e::platform::plain::plain;
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, Platform, workload};
use e2e::wait::until;
use jiff::{SignedDuration, Timestamp};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

/// The lab's nodes, and their addresses on the segment.
pub(crate) const NODES: &[&str] = &["a", "b", "c"];
pub(crate) const NODE_ADDRESSES: &[&str] = &["192.168.33.21", "192.168.33.22", "192.168.33.23"];

/// The lab with lbstack, the usual layer-2 stack, and the Deployment `web`.
pub(crate) struct Cluster<'lab> {
    pub(crate) lab: &'lab Lab,
    pub(crate) platform: Platform<'lab>,
}

impl<'lab> Cluster<'lab> {
    /// Starts the pods, and installs the usual stack.
    pub(crate) fn prepare(lab: &'lab Lab) -> Result<Self> {
        lab.apply(&workload::manifest(&[workload::namespace(SERVED), workload::deployment(SERVED, "web", 3)]))?;
        Ok(Self { lab, platform: installed(lab)? })
    }

    /// Replaces the stack's spec without waiting. The defaults are one dual-stack pool and one advertisement for it.
    pub(crate) fn submit(&self, spec: Value) -> Result<()> {
        let pools = json!([{"name": "routed", "addresses": ["192.168.32.0/24", "fd00:32::/112"]}]);
        self.platform.replace_spec(&merged(json!({"pools": pools, "bgpAdvertisements": [{"name": "all"}]}), spec))
    }

    /// Like [`Cluster::submit`], then waits until the stack is Ready, which needs every session that is not optional.
    pub(crate) fn configure(&self, spec: Value) -> Result<()> {
        self.submit(spec)?;
        self.platform.wait_settled(TIMEOUT).map(drop)
    }

    /// Creates an IPv4 Service for the pods of `web`; returns its address.
    pub(crate) fn expose(&self, name: &str) -> Result<String> {
        self.create(name, web())
    }

    /// Creates a dual-stack Service for the pods of `web`; returns its IPv4 and its IPv6 address.
    pub(crate) fn expose_dual_stack(&self, name: &str) -> Result<[String; 2]> {
        self.create(name, merged(web(), json!({"ipFamilyPolicy": "RequireDualStack"})))?;
        until(&format!("both addresses of {name}"), DEFAULT_TIMEOUT, || {
            let addresses = self.platform.addresses(SERVED, name)?;
            addresses.try_into().ok().context("it has fewer")
        })
    }

    /// Creates a Service with this spec and the label `name`; returns its first address.
    pub(crate) fn create(&self, name: &str, spec: Value) -> Result<String> {
        let mut service = plain(spec, &[]);
        service["metadata"] = json!({"name": name, "namespace": SERVED, "labels": {"name": name}});
        self.lab.apply(&service.to_string())?;
        self.platform.wait_address(SERVED, name, TIMEOUT)
    }

    /// Waits until a text field of a session in a Speaker's status contains all of these words; returns the session.
    pub(crate) fn wait_session(&self, (node, peer): (&str, &str), field: &str, words: &[&str]) -> Result<Value> {
        until(&format!("{words:?} in {field} of peer {peer} on node {node}"), TIMEOUT, || {
            let session = self.session(node, peer)?;
            let text = session[field].as_str().unwrap_or_default();
            ensure!(words.iter().all(|word| text.contains(word)), "the session is {session}");
            Ok(session)
        })
    }

    /// A session as the Speaker's status shows it.
    pub(crate) fn session(&self, node: &str, peer: &str) -> Result<Value> {
        let speaker = self.lab.get_json(&["speaker", "-n", NAMESPACE, node])?;
        let sessions = &speaker["status"]["bgp"]["sessions"];
        let found = items(sessions).find(|session| session["peer"] == peer);
        found.cloned().with_context(|| format!("the sessions of {node} are {sessions}"))
    }

    /// The process of a node's speaker.
    pub(crate) fn speaker_process(&self, node: &str) -> Result<PodProcess> {
        let pod = self.platform.speaker_pod(node)?;
        self.lab.pod_processes(NAMESPACE, &pod, "lbstack")?.pop().context("the speaker has no process")
    }

    /// Sends the signal of a system shutdown, which deletes no pod, and waits until the speaker has exited.
    pub(crate) fn stop_speaker(&self, node: &str) -> Result<()> {
        let speaker = self.speaker_process(node)?;
        speaker.signal(Signal::SIGTERM)?;
        until("the speaker to exit", DEFAULT_TIMEOUT, || (!speaker.is_alive()).then_some(()).context("it runs"))
    }

    /// Waits until the speaker of each of these nodes reports BFD to the peer as up.
    pub(crate) fn wait_bfd(&self, nodes: &[&str], peer: &str) -> Result<()> {
        nodes.iter().try_for_each(|node| self.wait_session((node, peer), "bfd", &["Up"]).map(drop))
    }
}

/// The spec of a Service for the pods of `web`.
pub(crate) fn web() -> Value {
    json!({"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 9898}]})
}

/// The elements of a JSON array; none for anything else.
pub(crate) fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

/// `base` with the fields of `changes`; a null removes a field.
pub(crate) fn merged(mut base: Value, changes: Value) -> Value {
    if let (Some(fields), Value::Object(changes)) = (base.as_object_mut(), changes) {
        fields.extend(changes);
        fields.retain(|_, value| !value.is_null());
    }
    base
}

/// The peer at 192.168.33.`router` in AS 64501, seen from AS 64500, with these changes. Its hold time is
/// longer than [`TIMEOUT`], so that a route which only the hold timer removes fails a test.
pub(crate) fn peer(name: &str, router: u8, changes: Value) -> Value {
    let address = format!("192.168.33.{router}");
    merged(json!({"name": name, "myASN": 64500, "peerASN": 64501, "peerAddress": address, "holdTime": "90s"}), changes)
}

/// A value for `nodeSelectors`.
pub(crate) fn on(nodes: &[&str]) -> Value {
    json!([{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": nodes}]}])
}

/// The BFD profile `bfd`. It detects a failure after 2 s, which a busy machine does not cause by itself.
pub(crate) fn bfd_profile() -> Value {
    json!({"name": "bfd", "receiveInterval": 700, "transmitInterval": 250, "detectMultiplier": 8})
}

/// A configuration for FRR in AS 64501 that accepts both families from these neighbors in AS 64500. `lines` follow in
/// `router bgp`, where the neighbors are the peer group `nodes`.
pub(crate) fn frr(neighbors: &[&str], lines: &str) -> String {
    let neighbors: String =
        neighbors.iter().map(|neighbor| format!("neighbor {neighbor} peer-group nodes\n")).collect();
    format!(
        "router bgp 64501
        bgp log-neighbor-changes
        no bgp ebgp-requires-policy
        neighbor nodes peer-group
        neighbor nodes remote-as 64500
        neighbor nodes passive
        {neighbors}
        address-family ipv6 unicast
        neighbor nodes activate
        exit-address-family
        {lines}\n"
    )
}

/// Fails unless the value at each JSON pointer is the expected one.
pub(crate) fn expect(actual: &Value, expected: &[(&str, Value)]) -> Result<()> {
    for (pointer, value) in expected {
        ensure!(actual.pointer(pointer).unwrap_or(&Value::Null) == value, "{pointer} is not {value} in {actual}");
    }
    Ok(())
}

/// Fails if a connection failed, unless it was open when the route changed: the router then rehashes it to another
/// node.
pub(crate) fn only_rehashed_failed(report: &Report, changes: &[(Timestamp, Vec<String>)]) -> Result<()> {
    ensure!(!changes.is_empty(), "the route did not change");
    for attempt in report.attempts() {
        let open = attempt.at..=attempt.at + attempt.latency + SignedDuration::from_secs(1);
        let rehashed = matches!(attempt.outcome, Err(Failure::Reset | Failure::Truncated))
            && changes.iter().any(|(moved, _)| open.contains(moved));
        ensure!(
            attempt.outcome.is_ok() || rehashed,
            "the route changed as in {changes:?}, and this failed: {attempt:?}"
        );
    }
    Ok(())
}

/// How often FRR has seen a BGP or a BFD session go down.
pub(crate) fn resets(frr: &Frr) -> Result<u64> {
    let (bgp, bfd) = (frr.show("bgp neighbors")?, frr.show("bfd peers counters")?);
    let neighbors = bgp.as_object().context("FRR lists no neighbors")?.values();
    let counters =
        neighbors.map(|neighbor| &neighbor["connectionsDropped"]).chain(items(&bfd).map(|peer| &peer["session-down"]));
    counters.map(|counter| counter.as_u64().context("FRR shows no such counter")).sum()
}

/// Fails if a session has gone down since [`resets`] returned `before`.
pub(crate) fn no_reset_since(frr: &Frr, before: u64) -> Result<()> {
    let now = resets(frr)?;
    ensure!(now == before, "FRR counted {before} resets, and now {now}:\n{}", frr.run("show bgp summary")?);
    Ok(())
}
