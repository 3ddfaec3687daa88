//! The steps of a reconcile for `metallbObjects`: create the missing CRDs, and read MetalLB's objects into the cache.
//! The configuration is not evaluated until all those objects are known.

use super::cache::IS_CONTROLLER;
use super::reconcile::{Progress, Step};
use super::{Context, Controller};
use crate::digest::digest_of;
use crate::json;
use crate::operator::request::{Request, Target, Verb};
use crate::operator::watch::Watched;
use crate::stack::children::passwords::redacted;
use crate::stack::children::plan::StepName;
use crate::stack::configuration::asks_for_metallb;
use crate::stack::configuration::metallb::kinds_with_deletion;
use crate::stack::input::metallb::{Mapped, Snapshot};
use crate::stack::object::Kind;
use crds::metallb::KINDS;
use crds::schema;
use serde::Deserialize as _;
use serde_json::json;
use std::collections::BTreeMap;
use std::mem;
use std::task::{Poll, ready};

/// The name under which a spec is tried. A name from the legacy ConfigMap may be none that an object can have.
const TRIAL_NAME: &str = "lbstack-dry-run";

/// What lbstack's CRDs have said to each spec, by its digest: `None` if they accept it.
pub(super) type Refusals = BTreeMap<String, Option<String>>;

/// MetalLB's objects, while the API server checks their specs against the rules of lbstack's CRDs.
pub(super) struct Trials {
    snapshot: Snapshot,
    /// The digest of each object's spec.
    digests: Vec<String>,
    /// The dry runs that are left, by digest.
    untried: BTreeMap<String, Request>,
}

impl Controller {
    /// Starts or ends the watches of MetalLB's objects, and pauses the allocator while MetalLB's controller may run.
    pub(super) fn follow_metallb(&mut self, progress: &Progress) -> Step {
        let is_asked_for = || progress.stack.as_ref().is_some_and(|stack| asks_for_metallb(&self.context.cache, stack));
        let is_on = self.serves_metallb() || is_asked_for();
        if is_on {
            Watched::for_metallb().for_each(|watched| self.watch(watched));
        } else {
            Watched::for_metallb().for_each(|watched| self.unwatch(watched));
            self.context.cache.metallb = Snapshot::default();
        }

        let may_have_rival = !self.context.cache.is_synced(Watched::OtherPods) || self.metallb_controller().is_some();
        let is_paused = is_on && may_have_rival && (self.serves_metallb() || self.active.is_none());
        if let Some(published) = &mut self.published {
            published.is_paused = is_paused;
        }
        if is_on && self.may_configure(&progress.applied) { Step::ReadMetallb } else { Step::Evaluate }
    }

    /// Whether the active configuration has `metallbObjects`.
    pub(super) fn serves_metallb(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.content.metallb.is_some())
    }

    /// The pod of MetalLB's controller, if there is one.
    pub(super) fn metallb_controller(&self) -> Option<&str> {
        self.context.cache.all(Watched::OtherPods).find(|pod| pod[IS_CONTROLLER] == true).map(json::name)
    }

    pub(super) fn read_metallb(&mut self, progress: &mut Progress) -> Poll<Result<Step, String>> {
        ready!(create_crds(&mut self.context))?;
        let Progress { applied, ownership, .. } = progress;
        for watched in Watched::for_metallb().filter(|watched| !self.context.cache.is_synced(*watched)) {
            applied.runs.entry(StepName::Definitions).or_default().is_done = false;
            let pods = || format!("the pods of namespace {}", ownership.namespace);
            applied.unestablished.push(if let Watched::Metallb(kind) = watched { crd_name(kind) } else { pods() });
        }
        if !self.may_configure(applied) {
            return Poll::Ready(Ok(Step::Evaluate));
        }

        let mut snapshot = ready!(self.snapshot())?;
        let (mut digests, mut untried) = (Vec::new(), BTreeMap::new());
        for object in snapshot.all_mut() {
            let digest = digest_of(&json!([object.kind.as_str(), object.spec]));
            // The evaluation reports a spec that is unreadable, and the request has no password.
            if !self.remembered.refusals.contains_key(&digest)
                && let Some(spec) = readable_spec(object)
            {
                let trial = ownership.child(object.kind, TRIAL_NAME, json!({"spec": spec}));
                untried.insert(digest.clone(), Request::new(&trial.id, Verb::DryRun(trial.object)));
            }
            digests.push(digest);
        }
        Poll::Ready(Ok(Step::TryMetallb(Box::new(Trials { snapshot, digests, untried }))))
    }

    pub(super) fn try_metallb(&mut self, trials: &mut Trials) -> Poll<Result<(), String>> {
        while let Some(trial) = trials.untried.first_entry() {
            let refusal = match ready!(self.context.client.ask_last(trial.get().clone())) {
                Ok(_) => None,
                Err(failure) => Some(failure.violations().ok_or_else(|| failure.to_string())?),
            };
            self.remembered.refusals.insert(trial.remove_entry().0, refusal);
        }

        let known = mem::take(&mut self.remembered.refusals);
        for (object, digest) in trials.snapshot.all_mut().zip(trials.digests.drain(..)) {
            object.refusal = known.get(&digest).cloned().flatten();
            self.remembered.refusals.insert(digest, object.refusal.clone());
        }
        self.context.cache.metallb = mem::take(&mut trials.snapshot);
        Poll::Ready(Ok(()))
    }

    /// An object may have gone with its CRD before the watch of CRDs shows that, so such a CRD is read again.
    fn snapshot(&mut self) -> Poll<Result<Snapshot, String>> {
        let Context { cache, client, .. } = &mut self.context;
        let objects = Kind::CONFIGURATION.into_iter().flat_map(|kind| cache.all(Watched::Metallb(kind)));
        let mut snapshot = Snapshot::read(objects.chain(cache.all(Watched::Objects(Kind::ConfigMap))));
        for kind in Kind::CONFIGURATION {
            snapshot.set_crd(kind, cache.get(Watched::Definitions, "", &crd_name(kind)));
        }

        let deleted = self.active.as_ref().map(|active| kinds_with_deletion(&snapshot, &active.content));
        for kind in deleted.unwrap_or_default() {
            let crd = Target::child(Kind::CustomResourceDefinition, "", &crd_name(kind));
            let found =
                ready!(client.ask(Request::new(crd, Verb::Get).metadata_only())).map_err(|it| it.to_string())?;
            snapshot.set_crd(kind, Some(&found).filter(|found| !found.is_null()));
        }
        Poll::Ready(Ok(snapshot))
    }
}

/// Creates each of MetalLB's CRDs unless one of its name exists.
fn create_crds(Context { cache, client, .. }: &mut Context) -> Poll<Result<(), String>> {
    let missing = KINDS.iter().filter(|kind| cache.get(Watched::Definitions, "", &kind.crd_name()).is_none());
    for crd in missing.filter_map(schema::metallb::crd) {
        let crd = json!(crd);
        match ready!(client.ask(Request::new(Target::of(&crd), Verb::Create(crd)).metadata_only())) {
            Err(failure) if !failure.has_code(409) => return Poll::Ready(Err(failure.to_string())),
            _ => {}
        }
    }
    Poll::Ready(Ok(()))
}

/// The spec in the form of its type, which has no unknown field at any depth.
fn readable_spec(object: &Mapped) -> Option<serde_json::Value> {
    fn typed<T: serde::de::DeserializeOwned + serde::Serialize>(spec: &serde_json::Value) -> Option<serde_json::Value> {
        T::deserialize(spec).ok().map(|spec| json!(spec))
    }

    match object.kind {
        Kind::IPAddressPool => typed::<crds::IPAddressPoolSpec>(&object.spec),
        Kind::L2Advertisement => typed::<crds::L2AdvertisementSpec>(&object.spec),
        Kind::BGPAdvertisement => typed::<crds::BGPAdvertisementSpec>(&object.spec),
        Kind::BFDProfile => typed::<crds::BFDProfileSpec>(&object.spec),
        Kind::Community => typed::<crds::CommunitySpec>(&object.spec),
        Kind::BGPPeer => crds::BGPPeerSpec::deserialize(&object.spec).ok().map(|peer| json!(redacted(&peer))),
        Kind::CustomResourceDefinition
        | Kind::Secret
        | Kind::ConfigMap
        | Kind::Service
        | Kind::EndpointSlice
        | Kind::DaemonSet => None,
    }
}

fn crd_name(kind: Kind) -> String {
    crds::metallb::Kind::named(kind.as_str()).map(|kind| kind.crd_name()).unwrap_or_default()
}
