//! Accounts for every object and field that differs between two versions of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use gitops::diff::{self, Edit};
use gitops::substitute::Unset;
use gitops::yaml::field::items;
use gitops::{Object, helm};
use operator_core::address::input::request::sharing_key;
use operator_core::address::{ServiceFacts, ServiceKey};
use operator_core::simulation::Decision;
use serde_json::{Value, json};

use super::announcements::Node;
use super::outcome::{Account, Assumption, Fix, Line};
use super::roles::{self, Role};
use super::rules::{self, has_address, mentions_service};
use super::view::View;
use crate::repository::desired::{Desired, Service, inferred, service};
use crate::repository::kinds::{STACK, is_any_release, is_core, is_gateway};
use crate::repository::unread::LoadBalancer::Known;
use crate::repository::unread::Unread;

const SILENT: Verdict = (Account::Assumed(Assumption::NoLoadBalancer), "the repository shows no load balancer in it");
const UNRELATED: Verdict = (Account::Harmless, "no load balancer depends on it");
const OWN_KEYS: Verdict = (Account::Gap(Fix::Render), "it may configure a load balancer");
const WITH_SERVICES: Verdict = (Account::Gap(Fix::Diff), "it is removed with its Services");
const MAY_HOLD: Verdict = (Account::Gap(Fix::Services), "the Service gets no address in this plan, but may have one");

/// The pools and charts with which another load balancer starts to give out addresses.
const RIVAL_POOLS: [(&str, &str); 4] = [
    ("metallb.io", "IPAddressPool"),
    ("cilium.io", "CiliumLoadBalancerIPPool"),
    ("purelb.io", "ServiceGroup"),
    ("network.kubesphere.io", "Eip"),
];
const RIVAL_CHARTS: [&str; 4] = ["metallb", "kube-vip-cloud-provider", "purelb", "openelb"];

/// An account and its reason.
type Verdict = (Account, &'static str);

/// Two versions of one cluster, and what the simulation knows about them.
pub(super) struct Accounts<'a> {
    pub(super) versions: [&'a Desired; 2],
    /// The cluster's `LoadBalancer` Services, if they are known.
    pub(super) live: Option<&'a [ServiceFacts]>,
    /// The live Services that were matched to inferred ones.
    pub(super) matched: &'a BTreeSet<ServiceKey>,
    /// The Services that get no address under the old version; `None` if nothing was simulated.
    pub(super) waiting: Option<BTreeSet<&'a ServiceKey>>,
}

impl<'a> Accounts<'a> {
    /// The accounts of the stack's fields, wherever they are written.
    pub(super) fn of_stack(&self, decisions: [&Decision; 2], nodes: &[Node]) -> Vec<Line> {
        let [old, new] = decisions.map(|decision| decision.evaluation.spec.as_ref().map(|spec| json!({"spec": spec})));
        let (Some(old), Some(new), Some(stack)) = (old, new, self.versions[1].stack()) else { return Vec::new() };
        let line = |Edit { field, values }| {
            let is_resumed = field == "spec.suspend" && values[0] == Some(&Value::Bool(true));
            let resumed = (Account::Gap(Fix::Diff), "resuming also applies every change that was made in the meantime");
            let (account, reason) = if is_resumed { resumed } else { rules::of_field(Role::Stack, &field) };
            let is_known = |node: &Node| node.interfaces.is_some() || !field.contains("Interfaces");
            let account = if nodes.iter().any(is_known) && account == Account::Gap(Fix::Nodes) {
                Account::Simulated
            } else {
                account
            };
            Line {
                place: stack.place_of(&field),
                object: stack.document.title(),
                reason: format!("{field}: {reason}"),
                account,
            }
        };
        diff::fields(&old, &new).into_iter().map(line).collect()
    }

    /// The accounts of all objects that are added, removed or edited.
    pub(super) fn of_objects(&self) -> Vec<Line> {
        let [old, new] = self.versions;
        let (pairs, own) =
            (diff::objects(&old.entries, &new.entries), self.versions.map(|it| roles::own_roles(it, self.live)));
        // Only a subject that both versions have needs its dependencies. The removal of one has its own account.
        let may_hold = |role: Role| role.is_subject() || role == Role::Unrecognized;
        let lasting = pairs.iter().filter_map(|(old, new)| old.zip(*new)).filter(|(index, _)| may_hold(own[0][*index]));
        let before = roles::with_dependencies(old, &own[0], lasting.clone().map(|pair| pair.0));
        let after = roles::with_dependencies(new, &own[1], lasting.map(|pair| pair.1));
        let silent = (0..own[0].len()).filter(|index| own[0][*index] == Role::Silent);
        let behind_silent = roles::with_dependencies(old, &own[0], silent);
        let (defined, remaining) = (by_identity(old, &before), by_identity(new, &after));
        let mut lines = self.of_definitions(&own[1]);
        for (from, to) in pairs {
            // An object that nothing has applied so far is new to the cluster.
            let from = from.filter(|from| to.is_none_or(|to| !is_adopted(&old.entries[*from], &new.entries[to])));
            match (from, to) {
                (Some(from), _)
                    if before[from] == Role::Application && to.is_none_or(|to| after[to] != Role::Policy) =>
                {
                    let verdict = if behind_silent[from] == Role::Application { UNRELATED } else { SILENT };
                    lines.extend(self.unrelated(&old.entries[from], to.map(|to| &new.entries[to]), verdict));
                }
                (Some(from), Some(to)) => {
                    let role = if before[from] == Role::Application { Role::Policy } else { before[from] };
                    lines.extend(self.edited(role, (from, to), own[1][to]));
                }
                (Some(from), None) => {
                    let has_twin = remaining.contains_key(&identity(&old.entries[from]));
                    lines.push(line(&old.entries[from], self.removed(before[from], from, has_twin)));
                }
                (None, Some(to)) => {
                    let (entry, twin) = (&new.entries[to], defined.get(&identity(&new.entries[to])).copied());
                    lines.push(line(entry, self.added(entry, (own[1][to], after[to]), twin)));
                }
                (None, None) => {}
            }
        }
        lines
    }

    /// The gaps for removed charts and remote sources that may hold the CRD of a load balancer, such as that of Gateways.
    /// Only their names give that away: `gateway-api` for `gateway.networking.k8s.io`, `cnpg` for `postgresql.cnpg.io`.
    fn of_definitions(&self, roles: &[Role]) -> Vec<Line> {
        let controlled = self.versions[1].entries.iter().zip(roles).filter(|(_, role)| **role == Role::Controlled);
        let words = controlled.filter_map(|(Object { document, .. }, _)| {
            if is_gateway(document) { Some("gateway") } else { document.group().rsplit('.').nth(1) }
        });
        let gap = |word| {
            let [old, new] = self.versions.map(|version| makers_named(version, word));
            let gone = old.iter().find(|it| !new.iter().any(|kept| it.is_same(kept))).filter(|_| new.len() < old.len());
            Some(line(gone?, (Account::Gap(Fix::Diff), "it may hold the CRD of an object that has a load balancer")))
        };
        words.filter(|word| *word != "k8s").collect::<BTreeSet<_>>().into_iter().filter_map(gap).collect()
    }

    /// The account of an object on which no known load balancer depends, if it is edited or removed.
    fn unrelated(&self, old: &Object, new: Option<&Object>, verdict: Verdict) -> Option<Line> {
        match new {
            Some(new) => (!old.is_same(new)).then(|| line(new, verdict)),
            None if self.holds_live_service(old) => Some(line(old, WITH_SERVICES)),
            None => Some(line(old, verdict)),
        }
    }

    fn holds_live_service(&self, Object { document, .. }: &Object) -> bool {
        let mut services = self.live.unwrap_or_default().iter();
        document.kind() == "Namespace" && services.any(|it| it.key.namespace() == document.name())
    }

    /// `own` is the object's role by itself, and `role` includes what depends on it. `twin` has the same identity.
    fn added(&self, entry: &Object, (own, role): (Role, Role), twin: Option<&Object>) -> Verdict {
        let ([old, new], document) = (self.versions, &entry.document);
        let is_override = role == Role::Release && document.kind() == "HelmChartConfig";
        let is_counted = entry.left_out.is_none() && role != Role::Container && document.kind() != helm::RELEASE;
        let is_rival = RIVAL_POOLS.contains(&(document.group(), document.kind()))
            || (is_any_release(document) && RIVAL_CHARTS.contains(&inferred::chart_of(document, &new.entries)));
        let differs = |twin: &Object| twin.document.value != document.value || twin.bases().ne(entry.bases());
        if is_counted && entry.opaque.is_none() && twin.is_some_and(differs) {
            (Account::Gap(Fix::Diff), "it defines an existing object or release again, in another way")
        } else if own == Role::Policy || is_override || (role == Role::Dependency && own != role) {
            (Account::Gap(Fix::Diff), "it is new, and acts on objects that exist")
        } else if is_rival && entry.left_out.is_none() && !old.objects.is_empty() {
            (Account::Gap(Fix::Diff), "another load balancer may take over the Services that have no class")
        } else {
            (Account::Harmless, "a new object takes no address from another")
        }
    }

    /// `has_twin` tells whether the new version has another object with the same identity.
    fn removed(&self, role: Role, index: usize, has_twin: bool) -> Verdict {
        let ([old, new], entry) = (self.versions, &self.versions[0].entries[index]);
        let (document, simulated) = (&entry.document, (Account::Simulated, "the simulation shows its removal"));
        let is_read = |it: &Object| {
            items(&it.document.value["spec"]["postBuild"]["substituteFrom"]).any(|it| it["name"] == document.name())
        };
        let is_gone = |service: &Service| !new.services.contains_key(&service.facts.key);
        match role {
            _ if self.holds_live_service(entry) => WITH_SERVICES,
            Role::Application => UNRELATED,
            Role::Silent => {
                let (view, nothing) = (View::of(old, entry, role), json!({}));
                if diff::fields(&view.value, &nothing).iter().any(|it| self.is_pinned(it)) { OWN_KEYS } else { SILENT }
            }
            _ if has_twin && entry.applied_by.is_some() => {
                (Account::Gap(Fix::Diff), "one of the units that have applied it no longer does, and may prune it")
            }
            Role::Values if new.entries.iter().any(is_read) => {
                (Account::Gap(Fix::Diff), "it is removed, but a Flux Kustomization still takes variables from it")
            }
            Role::Service if self.waits_offline(entry) => MAY_HOLD,
            Role::Applier | Role::Expanded | Role::Values => (Account::Built, "the build shows its removal"),
            Role::Configuration if document.kind() != STACK || new.stack().is_none() => simulated,
            Role::OwnRelease | Role::Installation if old.stack().is_some() && new.stack().is_none() => simulated,
            Role::OwnRelease | Role::Installation => {
                (Account::Gap(Fix::Diff), "a part of lbstack's operator is removed")
            }
            Role::Service if self.is_simulated(entry) => simulated,
            Role::Release | Role::Controlled if self.is_inferred(index) && inferred_from(old, entry).all(is_gone) => {
                simulated
            }
            Role::Container => (Account::Gap(Fix::Diff), "it is removed, which deletes the objects in it"),
            Role::Configuration
            | Role::Stack
            | Role::Service
            | Role::Release
            | Role::Controlled
            | Role::Dependency
            | Role::Sync
            | Role::Policy
            | Role::Unrecognized => (Account::Gap(Fix::Diff), "it is removed or renamed"),
        }
    }

    /// `next` is the role that the object has by itself in the new version.
    fn edited(&self, role: Role, (from, to): (usize, usize), next: Role) -> Vec<Line> {
        let [old, new] = [&self.versions[0].entries[from], &self.versions[1].entries[to]];
        // The values of a release are in other objects too.
        if old.is_same(new) && !old.document.value["spec"]["valuesFrom"].is_array() {
            return Vec::new();
        }
        let views = [View::of(self.versions[0], old, role), View::of(self.versions[1], new, role)];
        let mut lines = if role == Role::Silent { Vec::new() } else { delivery(old, new) };
        if self.versions[0].installation.contains(&from) && next != role {
            lines.push(line(new, (Account::Gap(Fix::Diff), "it no longer installs lbstack's operator")));
        }
        if role == Role::Values && old.guessed_fields().ne(new.guessed_fields()) {
            lines.push(line(new, (Account::Gap(Fix::Diff), "kustomize may give it another name")));
        }
        let mut add = |field: &str, (account, reason): (Account, &str)| {
            let place = views[1].place_of(field).or(views[0].place_of(field)).unwrap_or(new.document.place_of(field));
            lines.push(Line {
                place,
                object: new.document.qualified_title(),
                reason: format!("{field}: {reason}"),
                account,
            });
        };
        for edit in diff::fields(&views[0].value, &views[1].value) {
            add(
                &edit.field,
                if role == Role::Silent { self.silent_field(&edit, next) } else { self.field(role, (from, to), &edit) },
            );
        }
        // No build and no simulation sees a value that the repository hides, so only the harmless fields stay covered.
        for (field, variable) in views[0].hidden_changes(&views[1]) {
            let verdict = if role == Role::Silent && !field.to_lowercase().contains("service") {
                SILENT
            } else if inferred::is_request(field) || service::affects_address(field) {
                (Account::Simulated, "it is part of a request")
            } else {
                rules::of_field(if role == Role::Silent { Role::Release } else { role }, field)
            };
            let reason = match variable {
                Some(it) if it.unset == Some(Unset::Secret) => {
                    format!("its ciphertext or source changed, and ${{{}}} has no value", it.name)
                }
                Some(it) => format!("the ciphertext or source of ${{{}}} changed", it.name),
                None => "a ciphertext or another value that cannot be read changed".to_owned(),
            };
            let is_carried =
                verdict.0 == Account::Built && (role == Role::Values || field.starts_with("spec.postBuild"));
            let is_covered = is_carried || matches!(verdict.0, Account::Harmless | Account::Assumed(_));
            add(field, if is_covered { verdict } else { (Account::Gap(Fix::Decrypt), &reason) });
        }
        lines
    }

    fn field(&self, role: Role, (from, to): (usize, usize), edit: &Edit<'_>) -> Verdict {
        let ([old, new], field) = ([&self.versions[0].entries[from], &self.versions[1].entries[to]], &*edit.field);
        let is_maker = [Role::Release, Role::Controlled].contains(&role);
        let is_request = if is_maker {
            self.is_inferred_field((from, new), field)
        } else {
            role == Role::Service && service::affects_address(field)
        };
        let (account, reason) =
            if is_request { (Account::Simulated, "it is part of a request") } else { rules::of_field(role, field) };
        let has_type = || ["ClusterIP", "NodePort"].iter().any(|name| edit.values.contains(&Some(&json!(name))));
        let is_about_services =
            || inferred::is_request(field) || has_type() || mentions_service(&json!([field, edit.values]).to_string());
        let is_upgrade =
            || role == Role::Installation && operator_images(self.versions[0]).ne(operator_images(self.versions[1]));
        let may_hold = || self.waits_offline(old) && (field == "spec.type" || !self.is_simulated(old));
        match account {
            Account::Simulated if self.waiting.is_none() => {
                (Account::Gap(Fix::Decrypt), "the configuration is secret, so nothing was simulated")
            }
            Account::Simulated if role == Role::Service && may_hold() => MAY_HOLD,
            Account::Simulated if role == Role::Service && !is_request && self.shares_with_inferred(old) => {
                (Account::Gap(Fix::Services), "it may conflict with the Service of a chart that shares its address")
            }
            Account::Simulated if role == Role::Service && !self.is_simulated(old) => {
                (Account::Gap(Fix::Diff), "the Service is left out of the simulation")
            }
            Account::Simulated if is_request && json!(edit.values).to_string().contains("ENC[") => {
                (Account::Gap(Fix::Diff), "its ciphertext changed")
            }
            Account::Assumed(Assumption::PodsOnly) if is_about_services() => {
                (Account::Gap(rules::fix_for(role, field)), "it may configure a Service")
            }
            Account::Gap(_) if is_upgrade() => {
                (Account::Assumed(Assumption::Upgrade), "it comes with another version of lbstack")
            }
            Account::Harmless | Account::Built | Account::Simulated | Account::Assumed(_) | Account::Gap(_) => {
                (account, reason)
            }
        }
    }

    /// A chart without a known load balancer may have one under keys of its own, which an old value gives away.
    fn silent_field(&self, edit @ Edit { field, values: [old, _] }: &Edit<'_>, next: Role) -> Verdict {
        let is_named = |old: &Value| mentions_service(field) || mentions_service(&old.to_string());
        if next == Role::Silent && (old.is_some_and(is_named) || self.is_pinned(edit)) { OWN_KEYS } else { SILENT }
    }

    /// Whether the old value of a field has an address of a pool, and is no setting of pods.
    fn is_pinned(&self, Edit { field, values: [old, _] }: &Edit<'_>) -> bool {
        old.is_some_and(|old| has_address(&old.to_string(), &self.versions[0].ranges()))
            && !matches!(rules::of_field(Role::Release, field).0, Account::Assumed(_))
    }

    /// Whether the simulation had the old version of a Service, with all that decides its address.
    fn is_simulated(&self, entry: &Object) -> bool {
        let (old, key, place) = (self.versions[0], key_of(entry), entry.document.place());
        let is_unread =
            |it: &Unread| it.service.as_ref() == Some(&key) && it.load_balancer == Known && it.place == place;
        self.waiting.is_some()
            && old.services.get(&key).is_some_and(|it| it.place == place)
            && !old.unread.iter().any(is_unread)
    }

    /// Whether a Service has the sharing key of an inferred one, whose ports and traffic policy are unknown.
    fn shares_with_inferred(&self, service: &Object) -> bool {
        let services = &self.versions[0].services;
        let key = services.get(&key_of(service)).and_then(|it| sharing_key(&it.facts.annotations));
        let is_partner = |other: &Service| other.origin.is_some() && sharing_key(&other.facts.annotations) == key;
        self.live.is_none() && key.is_some() && services.values().any(is_partner)
    }

    /// Whether a Service gets no address in a new cluster. The real one may have given it one earlier.
    fn waits_offline(&self, service: &Object) -> bool {
        self.live.is_none() && self.waiting.as_ref().is_some_and(|waiting| waiting.contains(&key_of(service)))
    }

    /// Whether the simulation had all Services of a maker. One that got no address there may have one in the cluster,
    /// since its labels and ports are unknown.
    fn is_inferred(&self, index: usize) -> bool {
        let (old, Some(waiting)) = (self.versions[0], &self.waiting) else { return false };
        let (entry, live) = (&old.entries[index], self.live.unwrap_or_default());
        let is_other = |it: &ServiceFacts| {
            old.makers.get(&index).is_some_and(|maker| maker.owner.owns(it)) && !self.matched.contains(&it.key)
        };
        let mut services = inferred_from(old, entry).peekable();
        services.peek().is_some() && services.all(|it| !waiting.contains(&it.facts.key)) && !live.iter().any(is_other)
    }

    /// Whether a field of a maker belongs to an inferred Service whose change the simulation sees.
    fn is_inferred_field(&self, (index, edited): (usize, &Object), field: &str) -> bool {
        let [old, new] = self.versions;
        let field = field.strip_prefix("spec.values.").unwrap_or(field);
        let is_seen = |service: &Service| {
            let (key, block) = (&service.facts.key, service.origin.as_ref().map_or("", |origin| &origin.field));
            let is_inside = field.strip_prefix(block).is_some_and(|rest| block.is_empty() || rest.starts_with('.'));
            match old.services.get(key).zip(new.services.get(key)) {
                Some((old, new)) => is_inside && old.facts != new.facts && inferred::is_request(field),
                // Many charts rename their only Service when they get a second one, so only a removal is seen.
                None => is_inside && !block.is_empty() && old.services.contains_key(key),
            }
        };
        self.is_inferred(index)
            && inferred_from(old, &old.entries[index]).chain(inferred_from(new, edited)).any(is_seen)
    }
}

fn line(entry: &Object, (account, reason): (Account, &str)) -> Line {
    let (place, object) = (entry.document.place(), entry.document.qualified_title());
    Line { place, object, reason: reason.to_owned(), account }
}

/// The applied charts and remote sources that have a word in their name or address.
fn makers_named<'a>(version: &'a Desired, word: &str) -> Vec<&'a Object> {
    let is_named = |Object { document, opaque, left_out, .. }: &&Object| {
        let (spec, chart) = (&document.value["spec"], inferred::chart_of(document, &version.entries));
        let names = json!([document.name(), document.namespace(), chart, spec["url"], spec["repoURL"]]).to_string();
        left_out.is_none() && (opaque.is_some() || is_any_release(document)) && names.contains(word)
    };
    version.makers.keys().map(|index| &version.entries[*index]).filter(is_named).collect()
}

fn key_of(Object { document, .. }: &Object) -> ServiceKey {
    ServiceKey::new(document.namespace().unwrap_or("default"), document.name())
}

/// Two objects with one identity overwrite each other in the cluster.
fn identity(Object { document, .. }: &Object) -> String {
    if document.kind() == "HelmRelease" { format!("{:?}", inferred::installed_as(document)) } else { document.id() }
}

/// The applied objects that bear on addresses.
fn by_identity<'a>(version: &'a Desired, roles: &[Role]) -> BTreeMap<String, &'a Object> {
    let all =
        version.entries.iter().zip(roles).filter(|(it, role)| **role != Role::Application && it.left_out.is_none());
    all.map(|(entry, _)| (identity(entry), entry)).collect()
}

/// Whether only the new version applies an object. A Service with another request may have been applied by hand.
fn is_adopted(old: &Object, new: &Object) -> bool {
    let is_request = |edit: &Edit<'_>| is_core(&old.document, "Service") && service::affects_address(&edit.field);
    (old.left_out.is_some() && new.left_out.is_none())
        && (!old.variables.is_empty() || !diff::fields(&old.document.value, &new.document.value).iter().any(is_request))
}

/// The gaps in how an object reaches the cluster, which its fields do not show.
fn delivery(old: &Object, new: &Object) -> Vec<Line> {
    let mut lines = Vec::new();
    let is_moved = old.applied_by.is_some() && old.applied_by != new.applied_by;
    if is_moved || (old.left_out.is_none() && new.left_out.is_some()) || (new.may_be_skipped() && !old.may_be_skipped())
    {
        lines.push(line(new, (Account::Gap(Fix::Diff), "what has applied it so far no longer does, and may prune it")));
    }
    let guess = new.guesses.iter().chain(&old.guesses).find(|guess| guess.basis.is_some());
    if let Some(guess) = guess.filter(|_| old.bases().ne(new.bases())) {
        let (fix, why) =
            guess.failure.as_deref().map_or((Fix::Render, "it cannot be worked out"), |why| (Fix::Kustomize, why));
        lines
            .push(line(new, (Account::Gap(fix), &format!("{} at {} affects it, but {why}", guess.field, guess.place))));
    }
    lines
}

fn inferred_from<'a>(version: &'a Desired, maker: &Object) -> impl Iterator<Item = &'a Service> {
    let title = maker.document.qualified_title();
    version.services.values().filter(move |it| it.origin.as_ref().is_some_and(|origin| origin.object == title))
}

fn operator_images(version: &Desired) -> impl Iterator<Item = &Value> {
    let pods = version.installation.iter().map(|index| &version.entries[*index].document.value["spec"]["template"]);
    pods.filter_map(|pod| pod["spec"]["containers"][0].get("image"))
}
