//! A cluster with a routed address and a layer-2 address, a client for each, and a watch of the stack.

use std::pin::pin;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::LoadBalancerStack;
use e2e::lab::Lab;
use e2e::network::client::Client;
use e2e::network::router::{Frr, Router};
use e2e::platform::served::NAMESPACE as SERVED;
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE, condition, spec};
use e2e::wait::until;
use futures::TryStreamExt as _;
use jiff::Timestamp;
use kube::Api;
use kube::api::{WatchEvent, WatchParams};
use serde_json::{Value, json};

use crate::bgp::cluster::{Cluster, NODE_ADDRESSES, NODES, frr, merged, only_rehashed_failed, peer, web};

pub(super) const ROUTED: &str = "192.168.32.10";
/// The time that the manual promises.
const FALSE_WITHIN: Duration = Duration::from_secs(15);
const ON_LINK: &str = "192.168.33.200";

/// The stack's spec, and the password in its peer's Secret.
pub(super) struct Manifests {
    pub(super) spec: Value,
    pub(super) password: &'static str,
}

impl Manifests {
    pub(super) fn working(rollout: &str) -> Self {
        let spec = json!({
            "rollout": rollout,
            "pools": [spec::usual_pool(), {"name": "routed", "addresses": [ROUTED]}],
            "l2Advertisements": [{"name": "lan", "ipAddressPools": ["production"]}],
            "bgpAdvertisements": [{"name": "routed", "ipAddressPools": ["routed"]}],
            "bgpPeers": [peer("router", 2, json!({"passwordSecret": {"name": "router"}}))],
        });
        Self { spec, password: "right" }
    }

    pub(super) fn peer(&mut self) -> &mut Value {
        &mut self.spec["bgpPeers"][0]
    }

    pub(super) fn layer2(&mut self) -> &mut Value {
        &mut self.spec["l2Advertisements"][0]
    }
}

pub(super) struct Fixture<'lab> {
    pub(super) cluster: Cluster<'lab>,
    pub(super) router: Router<'lab, Frr>,
    behind_router: Client,
    rollout: &'static str,
}

impl<'lab> Fixture<'lab> {
    pub(super) fn start(lab: &'lab Lab, rollout: &'static str) -> Result<Self> {
        let mut router = Router::start(lab, 2, &frr(NODE_ADDRESSES, "neighbor nodes password right"))?;
        let fixture = Self { cluster: Cluster::prepare(lab)?, behind_router: router.add_client()?, router, rollout };
        fixture.commit(|_| ())?;
        for (name, address) in [("routed", ROUTED), ("on-link", ON_LINK)] {
            fixture.cluster.create(name, merged(web(), json!({"loadBalancerIP": address})))?;
            fixture.cluster.platform.wait_reason((SERVED, name), ANNOUNCED, "Announced")?;
        }
        fixture.wait_working()?;
        until("twenty pages in a row", DEFAULT_TIMEOUT, || {
            (0..20).try_for_each(|_| fixture.behind_router.curl(&format!("http://{ROUTED}/")).map(drop))
        })?;
        Ok(fixture)
    }

    /// Applies the working manifests with an edit.
    pub(super) fn commit(&self, edit: impl FnOnce(&mut Manifests)) -> Result<()> {
        let mut manifests = Manifests::working(self.rollout);
        edit(&mut manifests);
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "router", "namespace": NAMESPACE},
            "type": "kubernetes.io/basic-auth", "stringData": {"password": manifests.password},
        });
        self.cluster.lab.apply(&secret.to_string())?;
        self.cluster.platform.replace_spec(&manifests.spec)
    }

    pub(super) fn revert(&self) -> Result<()> {
        self.commit(|_| ())?;
        self.wait_working()
    }

    pub(super) fn wait_working(&self) -> Result<()> {
        self.router.wait_route(ROUTED, NODES)?;
        self.cluster.platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
    }

    /// Every version of the stack from before `work` until after it.
    pub(super) fn record(&self, work: impl FnOnce() -> Result<()>) -> Result<Vec<Value>> {
        let Cluster { lab, platform } = &self.cluster;
        let version = |stack: &Value| stack["metadata"]["resourceVersion"].as_str().unwrap_or_default().to_owned();
        let mut versions = vec![platform.stack()?];
        work()?;
        let (api, last) = (Api::<LoadBalancerStack>::namespaced(lab.kube(), NAMESPACE), version(&platform.stack()?));
        lab.block_on(async {
            let mut events = pin!(api.watch(&WatchParams::default().timeout(60), &version(&versions[0])).await?);
            while versions.last().is_some_and(|stack| version(stack) != last) {
                if let WatchEvent::Modified(stack) = events.try_next().await?.context("the watch has ended")? {
                    versions.push(json!(stack));
                }
            }
            Ok(versions)
        })
    }

    /// Makes a mistake, and waits until `Ready` is False with these words. No version of the stack in between may look
    /// healthy to Flux, or be `Ready` beside a report of the failure.
    pub(super) fn is_never_ready(&self, mistake: impl FnOnce() -> Result<()>, words: &[&str]) -> Result<()> {
        let versions = self.record(|| {
            mistake()?;
            self.cluster.platform.wait_condition(("Ready", "False", ""), FALSE_WITHIN)?;
            until(&format!("Ready=False with {words:?}"), DEFAULT_TIMEOUT, || {
                let stack = self.cluster.platform.stack()?;
                let (status, _, message) = condition(&stack, "Ready");
                let is_current =
                    stack["status"]["conditions"][0]["observedGeneration"] == stack["metadata"]["generation"];
                ensure!(
                    is_current && status == "False" && words.iter().all(|it| message.contains(it)),
                    "{status}: {message}"
                );
                self.cluster.lab.log(message);
                Ok(())
            })
        })?;
        let subject = |it: &Value| json!([it["status"]["observedGeneration"], it["status"]["configuration"]]);
        for stack in
            versions.iter().filter(|it| condition(it, "Ready").0 == "True" && subject(it) != subject(&versions[0]))
        {
            let is_of_previous = stack["status"]["conditions"][0] == versions[0]["status"]["conditions"][0];
            let is_undecided = ["Reconciling", "PeersEstablished"].iter().all(|it| condition(stack, it).0 == "True");
            ensure!(is_of_previous && is_undecided, "the mistake was Ready: {}", stack["status"]);
        }
        Ok(())
    }

    /// Checks that the router always has a route during `work`, and that both clients are served.
    pub(super) fn stays_served(&self, work: impl FnOnce() -> Result<()>) -> Result<()> {
        let (since, every, on_link) = (Timestamp::now(), Duration::from_millis(50), self.cluster.lab.client());
        let routed = self.behind_router.probe(&format!("http://{ROUTED}/"), every)?;
        let resolved = on_link.probe(&format!("http://{ON_LINK}/"), every)?;
        let (running, stopped) = mpsc::channel::<()>();
        // The client's neighbor cache would hide missing ARP replies.
        let forget = thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_millis(500)) == Err(RecvTimeoutError::Timeout) {
                on_link.flush_neighbors()?;
            }
            anyhow::Ok(())
        });
        work()?;
        drop(running);
        forget.join().ok().context("the client's thread panicked")??;
        let (resolved, changes) = (resolved.stop()?, self.router.route_changes(ROUTED, since)?);
        ensure!(changes.iter().all(|(_, nodes)| nodes.len() >= NODES.len() - 1), "the route changed to {changes:?}");
        ensure!(resolved.failed() == 0, "the layer-2 client failed: {:?}", resolved.outages());
        only_rehashed_failed(&routed.stop()?, &changes)
    }
}
