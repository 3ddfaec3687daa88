//! A series of commits. `lbstack plan` predicts each one, and the cluster and a router must then match the prediction.
//! A commit that the guard would hold back carries the approval that its plan has printed.

use anyhow::{Context, Result, ensure};
use e2e::lab::Lab;
use e2e::network::router::{Frr, Router, example};
use e2e::platform::service::{ALLOCATED, ANNOUNCED};
use e2e::platform::{DEFAULT_TIMEOUT, NAMESPACE as SYSTEM, Platform, condition, workload};
use e2e::wait::until;
use serde_json::{Value, json};

use self::repository::{Manifests, NAMESPACE, Repository};

mod commands;
mod repository;

/// The subject of a commit, its edit, and the exit code and changes that the plan must give.
type Commit = (&'static str, fn(&mut Manifests), i32, &'static str);

const ADDRESS_COMMITS: &[Commit] = &[
    ("Add three Services", |it| it.services = vec!["a", "b", "c"], 0, "wait c, gain a, gain b"),
    ("Grow the pool", |it| it.set_range(160, 167), 0, "gain c"),
    ("Rename the pool", |it| it.spec["pools"][1]["name"] = json!("web"), 0, ""),
    ("Shrink with Drain", |it| it.shrink("Drain", 161, 167), 0, "drain a"),
    ("Shrink with Renumber", |it| it.shrink("Renumber", 162, 167), 3, "move a, move b"),
    ("Shrink with Release", |it| it.shrink("Release", 163, 167), 3, "move c"),
    ("Shrink below the need", |it| it.set_range(163, 164), 3, "lose c"),
    ("Add a peer", Manifests::add_peer, 0, "wait c, open router"),
];

const NETWORK_COMMITS: &[Commit] = &[
    ("Change the keepalive time", |it| it.spec["bgpPeers"][0]["keepaliveTime"] = json!("5s"), 0, "wait c"),
    ("Change the hold time", |it| it.spec["bgpPeers"][0]["holdTime"] = json!("30s"), 3, "wait c, reset router"),
    ("Delete a Service", |it| it.services = vec!["b", "c"], 3, "lose a, gain c"),
    ("Remove an advertisement", |it| it.spec["l2Advertisements"] = json!([]), 3, "withdraw b, withdraw c"),
    ("Remove the peer", Manifests::remove_peer, 3, "withdraw b, withdraw c, close router"),
    ("Move the pool to a values file", Manifests::move_pool_to_values, 0, ""),
    ("Empty the values file", |it| it.values.clear(), 3, "lose b, lose c"),
];

pub(super) fn as_planned(lab: &Lab) -> Result<()> {
    let platform = crate::installed(lab)?;
    let router = Router::<Frr>::start(lab, 2, &example("routers/frr.conf")?)?;
    lab.observers()
        .declare(|declared| declared.changes.extend(["a", "b", "c"].map(|name| format!("{NAMESPACE}/{name}"))));
    lab.apply(&workload::namespace(NAMESPACE).to_string())?;
    let mut repository = Repository::create(lab)?;
    repository.apply(&platform)?;
    let mut cluster = Cluster { platform: &platform, router: &router, verified: json!([]) };
    for commit in ADDRESS_COMMITS {
        cluster.check(&mut repository, commit).context(commit.0)?;
    }
    commands::describe_the_cluster(&repository)?;
    for commit in NETWORK_COMMITS {
        cluster.check(&mut repository, commit).context(commit.0)?;
    }
    Ok(())
}

struct Cluster<'a> {
    platform: &'a Platform<'a>,
    router: &'a Router<'a, Frr>,
    /// The Services as they matched the previous plan. A later read is no baseline: when an address passes directly to
    /// another Service, its `Announced` condition can list layer 2, omit it during the probes, and list it again.
    verified: Value,
}

/// The router's view of its session with one node: whether it is up, and how often it has been established.
type Session = (bool, u64);

impl Cluster<'_> {
    fn check(&mut self, repository: &mut Repository<'_>, (subject, edit, code, changes): &Commit) -> Result<()> {
        edit(&mut repository.manifests);
        repository.commit(subject)?;
        let (exit, plan) = repository.lbstack(&["plan", "HEAD~1..HEAD", "-o", "json"])?;
        let plan: Value = serde_json::from_str(&plan)?;
        ensure!((exit, summary(&plan).as_str()) == (*code, *changes), "exit code {exit}: {plan:#}");
        ensure!(plan["notes"] == json!([]), "the plan has notes: {plan:#}");

        if let Some(id) = plan["approval"]["id"].as_str() {
            repository.manifests.spec["approved"] = json!(id);
            repository.commit("Approve that")?;
        }

        let session = self.session()?;
        let number = self.platform.active_configuration()?.number;
        repository.apply(self.platform)?;
        let protocols = repository.manifests.protocols();
        self.verified = until("the cluster to match the plan", DEFAULT_TIMEOUT, || {
            self.speakers_have(number + u64::from(plan["configuration"] != json!([])))?;
            let after = self.services()?;
            for change in services_in(&plan) {
                check_service(&plan, change, &protocols, &self.verified, &after)
                    .with_context(|| format!("the plan predicted {change}"))?;
            }
            let expected = match plan["sessions"][0]["action"].as_str() {
                Some("open" | "reset") => (true, session.1 + 1),
                Some(_) => (false, session.1),
                None => session,
            };
            let found = self.session()?;
            ensure!(found == expected, "the session is {found:?} instead of {expected:?}");
            Ok(after)
        })?;
        Ok(())
    }

    fn services(&self) -> Result<Value> {
        Ok(self.platform.lab.get_json(&["services", "-n", NAMESPACE])?["items"].take())
    }

    fn session(&self) -> Result<Session> {
        let neighbor = self.router.daemon.neighbor("192.168.33.21")?;
        Ok((neighbor["bgpState"] == "Established", neighbor["connectionsEstablished"].as_u64().context("no counter")?))
    }

    /// Fails unless every speaker acts on this configuration or a later one.
    fn speakers_have(&self, number: u64) -> Result<()> {
        let speakers = self.platform.lab.get_json(&["speakers", "-n", SYSTEM])?;
        let oldest =
            items(&speakers["items"]).map(|speaker| speaker["status"]["configuration"].as_u64()).min().flatten();
        ensure!(oldest >= Some(number), "a speaker acts on configuration {oldest:?} instead of {number}");
        Ok(())
    }
}

fn check_service(plan: &Value, change: &Value, protocols: &[&str], before: &Value, after: &Value) -> Result<()> {
    let name = short(&change["service"]);
    let find = |all| items(all).find(|service| service["metadata"]["name"] == name).unwrap_or(&Value::Null);
    let (old, new) = (find(before), find(after));
    let addresses = |service| items(service).map(|entry| entry["ip"].clone()).collect::<Vec<_>>();
    let (had, has) =
        (addresses(&old["status"]["loadBalancer"]["ingress"]), addresses(&new["status"]["loadBalancer"]["ingress"]));
    ensure!(had.first() == change["before"].get(0), "it had {had:?}");
    ensure!(has.iter().eq(items(&change["after"]).chain(items(&change["retiring"]))), "it has {has:?}");
    let (_, reason, _) = condition(new, ALLOCATED);
    ensure!((reason == "Draining") == (change["action"] == "drain"), "its reason is {reason}");
    if has.is_empty() {
        let detail = change["detail"].as_str().unwrap_or_default();
        ensure!(new.is_null() || (!reason.is_empty() && detail.starts_with(&reason)), "it waits for {reason:?}");
        return Ok(());
    }
    let withdrawn = items(&plan["withdrawn"]).filter(|found| found["services"][0] == change["service"]);
    let withdrawn: Vec<_> = withdrawn.flat_map(|found| items(&found["from"])).collect();
    let ((_, _, was), (announced, _, is)) = (condition(old, ANNOUNCED), condition(new, ANNOUNCED));
    ensure!(announced == "True", "it is not announced: {is}");
    for (way, protocol) in [("layer 2", "layer2"), ("peer router", "bgp")] {
        let words = &format!("with protocol {protocol}");
        // The condition is True as soon as one protocol announces, and the next commit starts from this message.
        ensure!(is.contains(words) == protocols.contains(&protocol), "expected {protocols:?}: {is}");
        ensure!(
            (was.contains(words) && !is.contains(words)) == withdrawn.contains(&&json!(way)),
            "was: {was}; is: {is}"
        );
    }
    Ok(())
}

/// The changes of a plan in a few words: `move a, reset router`.
fn summary(plan: &Value) -> String {
    let services = services_in(plan).filter(|change| change["action"] != "keep");
    let services = services.map(|change| format!("{} {}", short(&change["action"]), short(&change["service"])));
    let withdrawn = items(&plan["withdrawn"]).map(|found| &found["services"][0]).filter(|key| is_of_test(key));
    let mut withdrawn: Vec<_> = withdrawn.map(|key| format!("withdraw {}", short(key))).collect();
    withdrawn.sort();
    let sessions =
        items(&plan["sessions"]).map(|change| format!("{} {}", short(&change["action"]), short(&change["peer"])));
    services.chain(withdrawn).chain(sessions).collect::<Vec<_>>().join(", ")
}

/// The plan's entries for this test's Services.
fn services_in(plan: &Value) -> impl Iterator<Item = &Value> {
    items(&plan["services"]).filter(|change| is_of_test(&change["service"]))
}

fn is_of_test(key: &Value) -> bool {
    key.as_str().and_then(|key| key.split('/').next()) == Some(NAMESPACE)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A text without the namespace at its beginning.
fn short(text: &Value) -> &str {
    text.as_str().and_then(|text| text.rsplit('/').next()).unwrap_or_default()
}
