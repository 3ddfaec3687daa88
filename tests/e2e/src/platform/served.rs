//! A reachable Service for layer 2 tests, with queries for its owner and for the claims of its addresses.

pub mod frames;
pub mod probes;

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::{DEFAULT_TIMEOUT, Platform, workload};
use crate::wait::until;
use probes::{Probes, url};

/// The namespace of the shared Service.
pub const NAMESPACE: &str = "served";
/// The metric that reports whether a node is in hold-down.
const HOLD_DOWN_METRIC: &str = "lbstack_membership_holding_bool";
/// The metric that counts the addresses that a node may not take yet, or any longer.
const WITHHELD_METRIC: &str = "lbstack_speaker_withheld{reason=\"Draining\"}";
/// The probe interval for 100 connections per second.
pub const HUNDRED_A_SECOND: Duration = Duration::from_millis(10);

/// The addresses of the dual-stack Service. The election ranks the nodes `c`, `b`, `a` for both, so one fault moves
/// both.
const ADDRESSES: [&str; 2] = ["192.168.33.150", "fd00:33::9:2"];
/// The owner of those addresses while all nodes are healthy.
const OWNER: &str = "c";

/// A Service called `web`, its pods and its addresses.
pub struct Served<'p> {
    platform: &'p Platform<'p>,
    /// The addresses in the order of the Service's status.
    addresses: Vec<IpAddr>,
    first: String,
    /// Read at the start, because a test may stop the API server.
    preempts: bool,
}

impl<'p> Served<'p> {
    /// Creates a Service with three pods and an address from the stack's pool, unless it exists. Waits until all pods
    /// are Ready and the client has fetched a page.
    ///
    /// # Errors
    /// The Service gets no address or does not respond.
    pub fn shared(platform: &'p Platform<'p>) -> Result<Self> {
        let objects = [workload::deployment(NAMESPACE, "web", 3), workload::service(NAMESPACE, "web")];
        let served = Self::deploy(platform, &objects, 1)?;
        served.wait_owner()?;
        Ok(served)
    }

    /// Like [`Served::shared`], with an IPv4 and an IPv6 address, which every method checks. The pods avoid the usual
    /// owner, so an outage of that node measures only the address failover. A lab can use only one of the variants.
    ///
    /// # Errors
    /// As [`Served::shared`].
    pub fn dual_stack(platform: &'p Platform<'p>) -> Result<Self> {
        let mut pods = workload::deployment(NAMESPACE, "web", 2);
        let elsewhere = json!([{"key": "kubernetes.io/hostname", "operator": "NotIn", "values": [OWNER]}]);
        let required = json!({"nodeSelectorTerms": [{"matchExpressions": elsewhere}]});
        pods["spec"]["template"]["spec"]["affinity"] =
            json!({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}});
        Self::deploy_dual_stack(platform, pods)
    }

    /// Like [`Served::dual_stack`], with a pod on each of three nodes. An address prefers a node with its pods, so only
    /// here does the owner also win an election that has no current owner.
    ///
    /// # Errors
    /// As [`Served::shared`].
    pub fn dual_stack_on_every_node(platform: &'p Platform<'p>) -> Result<Self> {
        let mut pods = workload::deployment(NAMESPACE, "web", 3);
        pods["spec"]["template"]["spec"]["topologySpreadConstraints"][0]["whenUnsatisfiable"] = json!("DoNotSchedule");
        Self::deploy_dual_stack(platform, pods)
    }

    fn deploy_dual_stack(platform: &'p Platform<'p>, pods: Value) -> Result<Self> {
        let mut service = workload::service(NAMESPACE, "web");
        service["metadata"]["annotations"] = json!({"lbstack.dev/address-pool": NAMESPACE});
        service["spec"]["ipFamilyPolicy"] = json!("RequireDualStack");
        service["spec"]["ipFamilies"] = json!(["IPv4", "IPv6"]);
        // The relay would let a TCP address follow its pods.
        let spec = platform.stack()?["spec"].take();
        if !platform.preempts()? && (spec["nodeRules"] == true || spec["profile"] == "Production") {
            service = workload::with_udp_port(service);
        }
        let [pool, advertisement] = own_pool();
        let served = Self::deploy(platform, &[pool, advertisement, pods, service], ADDRESSES.len())?;
        if !served.preempts && served.owner().ok().as_deref() != Some(OWNER) {
            platform.give_to(OWNER, &served.addresses)?;
        }
        // If that node has just recovered, the addresses are still moving back to it.
        served.wait_owner_is(OWNER, DEFAULT_TIMEOUT)?;
        Ok(served)
    }

    fn deploy(platform: &'p Platform<'p>, objects: &[Value], families: usize) -> Result<Self> {
        let lab = platform.lab;
        lab.apply(&workload::manifest(&[&[workload::namespace(NAMESPACE)], objects].concat()))?;
        let addresses = until("an address of each family", DEFAULT_TIMEOUT, || {
            let addresses = platform.addresses(NAMESPACE, "web")?;
            ensure!(addresses.len() == families, "it has {addresses:?}");
            Ok(addresses)
        })?;
        let first = addresses.first().cloned().context("no address")?;
        let addresses = addresses.iter().map(|address| address.parse().context("an address")).collect::<Result<_>>()?;
        let served = Self { platform, addresses, first, preempts: platform.preempts()? };
        until("the served pods to be Ready", DEFAULT_TIMEOUT, || {
            let status = lab.get_json(&["deployment", "-n", NAMESPACE, "web"])?;
            let (status, wanted) = (&status["status"], &status["spec"]["replicas"]);
            ensure!(status["readyReplicas"] == *wanted && status["updatedReplicas"] == *wanted, "{status}");
            Ok(())
        })?;
        platform.wait_speakers()?;
        served.answers()?;
        Ok(served)
    }

    /// Its first address.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.first
    }

    /// All its addresses.
    #[must_use]
    pub fn addresses(&self) -> &[IpAddr] {
        &self.addresses
    }

    /// Starts probing each address with 100 connections per second. This flushes the nodes' conntrack entries for the
    /// addresses, so only one set of probes may run at a time.
    ///
    /// # Errors
    /// As [`Probes::start`], or the flush fails.
    pub fn probe(&self) -> Result<Probes> {
        for node in self.platform.lab.all_nodes().iter().filter(|node| node.is_on()) {
            self.addresses.iter().try_for_each(|address| probes::flush_conntrack(node, *address))?;
        }
        Probes::start(&self.platform.lab.client(), &self.addresses)
    }

    /// Waits until the client has fetched a page from each address.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn answers(&self) -> Result<()> {
        let client = self.platform.lab.client();
        self.addresses.iter().try_for_each(|address| {
            until(&format!("a page from {address}"), DEFAULT_TIMEOUT, || client.pod_behind(&url(*address))).map(drop)
        })
    }

    /// The one node that answers for all addresses.
    ///
    /// # Errors
    /// No node or several nodes answer.
    pub fn owner(&self) -> Result<String> {
        let owners = self.platform.owners(&self.addresses)?;
        let owner = owners.first().context("no address")?;
        ensure!(owners.iter().all(|other| other == owner), "{owners:?} answer for {:?}", self.addresses);
        Ok(owner.clone())
    }

    /// Waits until exactly one node answers for all addresses; returns its name.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_owner(&self) -> Result<String> {
        until(&format!("a node that answers for {:?}", self.addresses), DEFAULT_TIMEOUT, || self.owner())
    }

    /// Waits until exactly this node answers.
    ///
    /// # Errors
    /// `bound` expires.
    pub fn wait_owner_is(&self, node: &str, bound: Duration) -> Result<()> {
        until(&format!("{node} to answer for {:?}", self.addresses), bound, || {
            let owner = self.owner()?;
            ensure!(owner == node, "{owner} does");
            Ok(())
        })
    }

    /// Waits for the return of `node`, and returns the owner: that node, or its successor without preemption.
    ///
    /// # Errors
    /// The node does not return, or the wrong node answers.
    pub fn wait_return<'n>(&self, node: &'n str, successor: &'n str) -> Result<&'n str> {
        if self.preempts {
            return self.wait_owner_is(node, DEFAULT_TIMEOUT).map(|()| node);
        }
        self.platform.wait_standby(node, self.addresses.len())?;
        self.wait_owner_is(successor, DEFAULT_TIMEOUT).map(|()| successor)
    }

    /// Waits until exactly one node other than `than` answers, and returns its name.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_other_owner(&self, than: &str) -> Result<String> {
        until(&format!("a node other than {than} to answer for {:?}", self.addresses), DEFAULT_TIMEOUT, || {
            let owner = self.owner()?;
            ensure!(owner != than, "{owner} still does");
            Ok(owner)
        })
    }

    /// Waits for the owner after the speaker pod of `node` was replaced. Without preemption that may be any node,
    /// because the new pod races with the old one's leave.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_owner_after_replacing(&self, node: &str) -> Result<String> {
        if self.preempts {
            self.wait_owner_is(node, DEFAULT_TIMEOUT).map(|()| node.to_owned())
        } else {
            self.wait_owner()
        }
    }

    /// Checks that the Service still has its original addresses.
    ///
    /// # Errors
    /// Its addresses have changed.
    pub fn ensure_addresses_unchanged(&self) -> Result<()> {
        let now = self.platform.addresses(NAMESPACE, "web")?;
        let had: Vec<_> = self.addresses.iter().map(ToString::to_string).collect();
        ensure!(now == had, "it had {had:?} and has {now:?}");
        Ok(())
    }
}

/// Builds a pool and an advertisement outside the stack, so that changes to the stack do not affect them.
fn own_pool() -> [Value; 2] {
    let object = |kind: &str, spec: Value| {
        let metadata = json!({"name": NAMESPACE, "namespace": super::NAMESPACE});
        json!({"apiVersion": "lbstack.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
    };
    let ranges = ADDRESSES.map(|address| format!("{address}-{address}"));
    [
        object("IPAddressPool", json!({"addresses": ranges, "autoAssign": false})),
        object("L2Advertisement", json!({"ipAddressPools": [NAMESPACE]})),
    ]
}

impl Platform<'_> {
    /// Moves the addresses to a node. They stay there under a profile, unless the relay lets them follow their pods.
    ///
    /// # Errors
    /// The node does not take them.
    pub fn give_to(&self, node: &str, addresses: &[IpAddr]) -> Result<()> {
        let nodes = self.lab.all_nodes();
        let others = || nodes.iter().map(|other| other.name()).filter(|other| *other != node);
        others().try_for_each(|other| self.lab.set_draining(other, true))?;
        for address in addresses {
            until(&format!("node {node} to own {address}"), DEFAULT_TIMEOUT, || {
                let owner = self.owner(&address.to_string())?;
                ensure!(owner == node, "node {owner} does");
                Ok(())
            })?;
        }

        others().try_for_each(|other| self.lab.set_draining(other, false))?;
        until("the drains to end", DEFAULT_TIMEOUT, || {
            let flags =
                self.lab.kubectl(&["get", "speakers", "-n", super::NAMESPACE, "-o", "jsonpath={..member.draining}"])?;
            ensure!(!flags.contains("true"), "the speakers have {flags}");
            Ok(())
        })
    }

    /// The node with this MAC on the segment.
    ///
    /// # Errors
    /// No node has this MAC.
    pub fn node_of(&self, mac: &str) -> Result<String> {
        let nodes = self.lab.all_nodes();
        let node = nodes.iter().find(|node| node.host().mac().eq_ignore_ascii_case(mac));
        node.map(|node| node.name().to_owned()).with_context(|| format!("{mac} belongs to no node"))
    }

    /// Returns the name of a node's speaker pod. During a rollout, it skips the terminating pod.
    ///
    /// # Errors
    /// The node has no Ready speaker pod.
    pub fn speaker_pod(&self, node: &str) -> Result<String> {
        let selector = ["pods", "-n", super::NAMESPACE, "-l", "lbstack.dev/component=speaker"];
        let field = format!("--field-selector=spec.nodeName={node}");
        let pods = self.lab.get_json(&[&selector[..], &[&field]].concat())?;
        let is_current = |pod: &&serde_json::Value| {
            let ready = super::condition(pod, "Ready").0 == "True";
            ready && pod["metadata"]["deletionTimestamp"].is_null()
        };
        let pod = pods["items"].as_array().and_then(|pods| pods.iter().find(is_current));
        let name = pod.and_then(|pod| pod["metadata"]["name"].as_str()).map(str::to_owned);
        name.with_context(|| format!("no Ready speaker on node {node}"))
    }

    /// Ensures that no node is in hold-down or has addresses to take back, as after it was declared dead. Such a node
    /// would move addresses in the middle of the next step. Speakers in hold-down are restarted, which resets the
    /// hold-down to its minimum and is faster than waiting.
    ///
    /// # Errors
    /// A speaker cannot be queried or replaced, or never takes its addresses back.
    pub fn end_hold_downs(&self) -> Result<()> {
        let mut held_down = Vec::new();
        for node in self.lab.all_nodes() {
            let hold_down = until(&format!("the hold-down metric of {}", node.name()), DEFAULT_TIMEOUT, || {
                self.speaker_metric(node.name(), HOLD_DOWN_METRIC)?.context("the metric is missing")
            })?;
            if hold_down > 0.0 {
                // The speaker is running, but its pod's status lags behind.
                let what = format!("the speaker of {} to be Ready", node.name());
                held_down.push(until(&what, DEFAULT_TIMEOUT, || self.speaker_pod(node.name()))?);
            }
        }
        if !held_down.is_empty() {
            self.delete_speakers(&held_down)?;
        }
        self.lab.all_nodes().iter().try_for_each(|node| {
            until(&format!("{} to have its addresses back", node.name()), DEFAULT_TIMEOUT, || {
                let hold_down =
                    self.speaker_metric(node.name(), HOLD_DOWN_METRIC)?.context("the hold-down metric is missing")?;
                let waiting = self.speaker_metric(node.name(), WITHHELD_METRIC)?;
                ensure!(hold_down <= 0.0, "it is in hold-down");
                ensure!(waiting.is_none_or(|count| count <= 0.0), "it still withholds {waiting:?} addresses");
                Ok(())
            })
        })
    }

    /// Waits until a node could take this many addresses, and leaves them to their owners.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_standby(&self, node: &str, addresses: usize) -> Result<()> {
        let wanted = f64::from(u32::try_from(addresses)?);
        until(&format!("{node} to stand by for {addresses} addresses"), DEFAULT_TIMEOUT, || {
            let count = self.speaker_metric(node, "lbstack_speaker_withheld{reason=\"NotOwner\"}")?;
            ensure!(count >= Some(wanted), "it does for {count:?}");
            Ok(())
        })
    }

    /// Reads a series from a node's speaker, or `None` if it is absent. `series` must include the labels exactly as
    /// exported.
    ///
    /// # Errors
    /// The metrics cannot be fetched.
    pub fn speaker_metric(&self, node: &str, series: &str) -> Result<Option<f64>> {
        let url = format!("http://{}:7947/metrics", self.lab.node(node)?.host().ipv4());
        let metrics = self.lab.client().curl(&url)?;
        let value = metrics.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.map(|value| value.parse().with_context(|| format!("{series} is {value}"))).transpose()
    }

    /// Deletes speaker pods simultaneously and waits for their replacements.
    ///
    /// # Errors
    /// The replacements do not become available.
    pub fn delete_speakers(&self, pods: &[String]) -> Result<()> {
        let mut arguments = vec!["delete", "pod", "-n", super::NAMESPACE, "--timeout=60s"];
        arguments.extend(pods.iter().map(String::as_str));
        self.lab.kubectl(&arguments)?;
        self.wait_speakers()
    }

    /// Restarts the speakers' DaemonSet and waits until the last old pod is gone.
    ///
    /// # Errors
    /// The rollout does not finish within [`DEFAULT_TIMEOUT`].
    pub fn roll_out_speakers(&self) -> Result<()> {
        self.lab.kubectl(&["rollout", "restart", "-n", super::NAMESPACE, "daemonset/lbstack-speaker"])?;
        self.wait_speakers()?;
        until("the old speakers to be gone", DEFAULT_TIMEOUT, || {
            let pods = self.lab.get_json(&["pods", "-n", super::NAMESPACE, "-l", "lbstack.dev/component=speaker"])?;
            let count = pods["items"].as_array().map_or(0, Vec::len);
            ensure!(count == self.lab.all_nodes().len(), "there are {count} pods");
            Ok(())
        })
    }

    /// Waits until every node's speaker is Ready and rolled out.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_speakers(&self) -> Result<()> {
        until("the speakers to be rolled out", DEFAULT_TIMEOUT, || {
            let speakers = self.lab.get_json(&["daemonset", "-n", super::NAMESPACE, "lbstack-speaker"])?;
            let (status, generation) = (&speakers["status"], &speakers["metadata"]["generation"]);
            let count = |field: &str| status[field].as_u64().unwrap_or_default();
            let wanted = count("desiredNumberScheduled");
            let rolled_out = count("updatedNumberScheduled") == wanted && count("numberAvailable") == wanted;
            ensure!(status["observedGeneration"] == *generation && rolled_out, "generation {generation}: {status}");
            Ok(())
        })
    }

    /// Waits until the `Ready` condition of a node's `Speaker` has the status `ready`: `True`, `False` or `Unknown`.
    ///
    /// # Errors
    /// That does not happen within a minute.
    pub fn wait_speaker(&self, node: &str, ready: &str) -> Result<()> {
        let (speaker, condition) = (format!("speaker/{node}"), format!("--for=condition=Ready={ready}"));
        self.lab.kubectl(&["wait", "-n", super::NAMESPACE, &speaker, &condition, "--timeout=60s"]).map(drop)
    }
}
