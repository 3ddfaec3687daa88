//! Applies 200 seeded random changes while the operator's leader is killed at random. The result must match a simple
//! model (`e2e::platform::invariants`), and the checker verifies throughout that no address moves without a request.
//!
//! Every run makes the same changes, and `LBSTACK_SEED=N` selects others. The timing of the kills depends on the
//! machine.

use std::collections::BTreeSet;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::platform::invariants::Snapshot;
use e2e::platform::plain::{plain, typed};
use e2e::platform::service::ANNOUNCED;
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, condition, workload};
use e2e::wait::until;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

/// The namespace of this area's Services.
const NAMESPACE: &str = "killed";
const CHANGES: usize = 200;
/// The maximum number of kills. One fewer is accepted, because there is no leader until the Lease expires.
const KILLS: usize = 3;
/// The minimum number of changes between two kills. A random number is added.
const BETWEEN_KILLS: usize = 25;
/// The highest host number in a pool. Small enough that some Services have to wait.
const LARGEST: u64 = 8;
const POOLS: u64 = 3;
/// The operator counts as idle after this long without a write.
const QUIET_PERIOD: Duration = Duration::from_secs(4);

pub(super) fn matches_the_model(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    let mut changes = Changes::new(&platform, seed()?);
    lab.log(format_args!("LBSTACK_SEED={} makes these changes", changes.random.0));
    let outcome = changes.make_all().and_then(|()| check_model(&platform));
    // These small auto-assigning pools would disturb every later test.
    lab.remove_namespace(NAMESPACE)?;
    for number in 0..POOLS {
        lab.kubectl(&["delete", "ipaddresspool", "-n", SYSTEM, &pool(number), "--ignore-not-found"])?;
    }
    platform.wait_operators()?;
    outcome?;
    platform.wait_settled(DEFAULT_TIMEOUT).map(drop)
}

fn check_model(platform: &Platform<'_>) -> Result<()> {
    platform.wait_leader()?;
    until("the cluster to match the model", DEFAULT_TIMEOUT, || Snapshot::of(platform, NAMESPACE)?.check())?;
    platform.wait_idle(QUIET_PERIOD)?;
    let world = Snapshot::of(platform, NAMESPACE)?;
    world.check().context("after the operator became idle")?;
    platform.lab.log(format_args!("final state: {}", world.summary()));
    Ok(())
}

fn seed() -> Result<u64> {
    match std::env::var("LBSTACK_SEED") {
        Ok(text) => text.parse().with_context(|| format!("LBSTACK_SEED={text} is not a number")),
        Err(_) => Ok(1),
    }
}

/// A deterministic pseudorandom generator (splitmix64).
struct Random(u64);

impl Random {
    /// The next number below `limit`.
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }
}

/// The generator of changes, with the Services that it has created.
struct Changes<'p> {
    platform: &'p Platform<'p>,
    api: Api<Service>,
    random: Random,
    /// A separate generator, because the kills depend on the machine's timing and the changes must not.
    kill_random: Random,
    present: BTreeSet<u64>,
    next: u64,
    kills: usize,
    killed_at: usize,
}

impl<'p> Changes<'p> {
    fn new(platform: &'p Platform<'p>, seed: u64) -> Self {
        let api = Api::namespaced(platform.lab.kube(), NAMESPACE);
        let (random, kill_random) = (Random(seed), Random(!seed));
        Self { platform, api, random, kill_random, present: BTreeSet::new(), next: 0, kills: 0, killed_at: 0 }
    }

    fn make_all(&mut self) -> Result<()> {
        for number in 0..POOLS {
            self.edit_pool(number, LARGEST)?;
        }
        for change in 0..CHANGES {
            self.random_change().with_context(|| format!("change {change}"))?;
            self.maybe_kill(change)?;
            sleep(Duration::from_millis(self.random.below(300)));
        }
        ensure!(self.kills + 1 >= KILLS, "the operator was killed {} times only", self.kills);
        Ok(())
    }

    /// Makes one change. The ranges give each kind's weight out of 20.
    fn random_change(&mut self) -> Result<()> {
        match self.random.below(20) {
            0..=7 => self.create(),
            8..=10 => self.delete(),
            11..=16 => self.edit(),
            other => self.edit_some_pool(other == 19),
        }
    }

    /// Kills the leader if a kill is due. If there is no leader, the next change tries again.
    fn maybe_kill(&mut self, change: usize) -> Result<()> {
        let due = change >= self.killed_at + BETWEEN_KILLS && self.kill_random.below(BETWEEN_KILLS as u64 / 2) == 0;
        if self.kills == KILLS || !due {
            return Ok(());
        }
        if self.platform.end_leader(Signal::SIGKILL).is_err() {
            return Ok(());
        }
        self.kills += 1;
        self.killed_at = change;
        self.platform.lab.log(format_args!("the leader was killed after change {change}"));
        Ok(())
    }

    fn create(&mut self) -> Result<()> {
        let (number, annotations) = (self.next, self.annotations());
        self.next += 1;
        let mut service = plain(json!({"ports": [{"port": self.port()}]}), &[]);
        service["metadata"]["annotations"] = annotations;
        if let Some(annotations) = service["metadata"]["annotations"].as_object_mut() {
            annotations.retain(|_, value| !value.is_null());
        }
        let service = typed(&service, NAMESPACE, &name(number))?;
        self.present.insert(number);
        let created = self.platform.lab.block_on(self.api.create(&PostParams::default(), &service));
        created.map(drop).context("creating a Service")
    }

    fn delete(&mut self) -> Result<()> {
        let Some(number) = self.random_service() else { return Ok(()) };
        self.present.remove(&number);
        let deleted = self.platform.lab.block_on(self.api.delete(&name(number), &DeleteParams::default()));
        deleted.map(drop).context("deleting a Service")
    }

    /// Changes a Service's request or port, which may move its address.
    fn edit(&mut self) -> Result<()> {
        let Some(number) = self.random_service() else { return Ok(()) };
        self.platform.lab.observers().declare(|declared| {
            declared.changes.insert(format!("{NAMESPACE}/{}", name(number)));
        });
        let patch = if self.random.below(4) == 0 {
            json!({"spec": {"ports": [{"port": self.port()}]}})
        } else {
            json!({"metadata": {"annotations": self.annotations()}})
        };
        let (name, patch) = (name(number), Patch::Merge(patch));
        let patched = self.platform.lab.block_on(self.api.patch(&name, &PatchParams::default(), &patch));
        patched.map(drop).context("editing a Service")
    }

    fn edit_some_pool(&mut self, remove: bool) -> Result<()> {
        let number = self.random.below(POOLS);
        self.declare_unreported()?;
        if remove {
            let delete = ["delete", "ipaddresspool", "-n", SYSTEM, &pool(number), "--ignore-not-found"];
            return self.platform.lab.kubectl(&delete).map(drop);
        }
        let last = self.random.below(LARGEST + 1);
        self.edit_pool(number, last)
    }

    /// A change of the pools picks again for the Services that no speaker has reported. The next one may overtake it.
    fn declare_unreported(&self) -> Result<()> {
        let services = self.platform.lab.get_json(&["services", "-n", NAMESPACE])?;
        let unreported = services["items"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|it| condition(it, ANNOUNCED).1 != "PoolSilenced");
        let names =
            unreported.filter_map(|it| it["metadata"]["name"].as_str()).map(str::to_owned).chain([name(self.next)]);
        self.platform
            .lab
            .observers()
            .declare(|declared| declared.changes.extend(names.map(|it| format!("{NAMESPACE}/{it}"))));
        Ok(())
    }

    fn edit_pool(&self, number: u64, last: u64) -> Result<()> {
        let pool = json!({
            "apiVersion": "lbstack.dev/v1alpha1",
            "kind": "IPAddressPool",
            "metadata": {"name": pool(number), "namespace": SYSTEM},
            // Clients may use an address without an announcement, so it stays once a speaker has reported it.
            "spec": {
                "addresses": [format!("172.31.{number}.0-172.31.{number}.{last}")],
                "autoAssign": number != 0,
                "advertise": "None",
            },
        });
        self.platform.lab.apply(&pool.to_string()).map(drop)
    }

    /// Returns a random request. It has all three annotations, so that a merge patch removes the unset ones.
    fn annotations(&mut self) -> Value {
        let number = self.random.below(POOLS);
        let explicit = format!("172.31.{number}.{}", self.random.below(LARGEST + 1));
        let (pool, address) = match self.random.below(4) {
            0 => (Value::Null, Value::Null),
            1 => (Value::Null, json!(explicit)),
            _ => (json!(pool(number)), Value::Null),
        };
        let key = if self.random.below(3) == 0 { json!(format!("key-{}", self.random.below(2))) } else { Value::Null };
        json!({
            "lbstack.dev/address-pool": pool,
            "lbstack.dev/loadBalancerIPs": address,
            "lbstack.dev/allow-shared-ip": key,
        })
    }

    fn port(&mut self) -> u64 {
        80 + self.random.below(4)
    }

    fn random_service(&mut self) -> Option<u64> {
        let index = self.random.below(self.present.len().max(1) as u64) as usize;
        self.present.iter().nth(index).copied()
    }
}

fn pool(number: u64) -> String {
    format!("killed-{number}")
}

fn name(number: u64) -> String {
    format!("web-{number}")
}
