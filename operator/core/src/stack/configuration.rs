//! Turns what users wrote into the configuration that is to be active: merge, then accept. The [`guard`] then
//! decides whether it may replace the active one.

pub mod accept;
pub mod active;
pub mod annex;
pub mod approval;
pub mod guard;
pub mod metallb;
pub mod missing;
mod profile;

use self::accept::{AcceptInput, Accepted, DirectResult, StackPart, accept, largest_field};
use self::metallb::{Lost, Served};
use super::error::ValidationError;
use super::input::manifests::{Manifests, Stack, direct_objects, documents, is_written_by_user};
use super::input::password::Passwords;
use super::input::values::merge;
use super::limits::Measure;
use super::object::Kind;
use crate::address::Holdings;
use crate::address::input::notation;
use crate::json;
use crds::LoadBalancerStackSpec;
use crds::condition::Reason;
use crds::configuration::{Configuration, Content, Origin};
use crds::stack::Approved;
use std::collections::BTreeSet;

/// The namespace in the install manifests.
pub(crate) const DEFAULT_NAMESPACE: &str = "lbstack-system";

/// The settings of the operator that affect the result.
#[derive(Clone, Copy, Debug, Default)]
pub struct Settings<'a> {
    /// The class that is served while there is no stack.
    pub load_balancer_class: &'a str,
    /// The operator runs outside a pod, so the stack must name the speakers' image.
    pub needs_image: bool,
}

/// Whether there is a stack.
#[derive(Clone, Copy, Debug)]
pub enum StackPresence<'a> {
    /// This stack is active.
    Here(&'a Stack),
    /// The stack was deleted, and its part of the configuration stays.
    Grace,
    /// There is no stack.
    Gone,
}

impl<'a> StackPresence<'a> {
    /// The active stack, if there is one.
    #[must_use]
    pub const fn stack(self) -> Option<&'a Stack> {
        if let Self::Here(stack) = self { Some(stack) } else { None }
    }
}

/// The result of [`evaluate`].
#[derive(Clone, Debug, Default)]
pub struct Evaluation {
    /// The stack's merged spec with the switches of its profile, or `None` if the stack is invalid or missing.
    pub spec: Option<LoadBalancerStackSpec>,
    /// The configuration to activate, if there is to be one.
    pub content: Option<Content>,
    /// The errors of the stack.
    pub errors: Vec<ValidationError>,
    /// What the user should correct in the stack's values, although it is accepted.
    pub warnings: Vec<String>,
    /// The results of the direct objects.
    pub direct: Vec<DirectResult>,
    /// The passwords of the peers that were accepted as written.
    pub passwords: Passwords,
    /// The results of MetalLB's objects.
    pub metallb: metallb::Outcome,
    /// The guard's objection to the change, even if the stack approves it.
    pub hold: Option<guard::Hold>,
}

impl Evaluation {
    /// The IDs in `spec.approved`. An invalid stack has none.
    #[must_use]
    pub fn approved(&self) -> Vec<&str> {
        self.spec.iter().flat_map(|spec| &spec.approved).flat_map(Approved::ids).collect()
    }

    /// Whether the stack approves replacing `active` by `wanted`.
    #[must_use]
    pub fn approves(&self, active: &Content, wanted: &Content) -> bool {
        let given = self.approved();
        !given.is_empty() && approval::accepted_ids(active, wanted).iter().any(|id| given.contains(&id.as_str()))
    }

    /// Keeps the whole active configuration, passwords included. A valid direct object gets no result, because its
    /// latest version may be part of the change.
    fn hold(&mut self, active: Option<&Content>, error: ValidationError) {
        self.spec = None;
        self.content = active.cloned();
        self.errors.push(error);
        self.direct.retain(|result| result.error.is_some());
        self.passwords.clear();
    }

    /// Keeps the active configuration if the new one does not fit its ConfigMap. It can be much larger than what users
    /// wrote, because each advertisement lists its pools. Without a stack, only the direct objects can show the error.
    fn hold_if_too_large(&mut self, stack: Option<&Stack>, active: Option<&Content>) {
        let Some(content) = &self.content else { return };
        let Some(why) = Measure::Bytes.excess(active::stored_bytes(content)) else { return };
        let error = |object: String, field: &str| {
            ValidationError::new(object, field, Reason::InvalidValue, &why).between_objects()
        };
        let of_stack = error(stack.map(Stack::title).unwrap_or_default(), &largest_field(content));
        for result in self.direct.iter_mut().filter(|_| stack.is_none()) {
            result.error.get_or_insert_with(|| error(format!("{} {}", result.kind, result.name), "spec"));
        }
        self.hold(active, of_stack);
    }
}

/// Evaluates everything that users wrote. `holdings` are needed only once a configuration is active.
pub fn evaluate(
    manifests: &(impl Manifests + ?Sized),
    settings: Settings<'_>,
    presence: StackPresence<'_>,
    active: Option<&Configuration>,
    holdings: Option<&Holdings>,
) -> Evaluation {
    let with = |lost| evaluate_once(manifests, settings, presence, (active, holdings), lost);
    match active {
        Some(active) => metallb::keep_lost_unless_approved(with(Lost::Keep), &active.content, || with(Lost::Remove)),
        None => with(Lost::Keep),
    }
}

/// Whether the stack with its values has `metallbObjects`.
pub fn asks_for_metallb(manifests: &(impl Manifests + ?Sized), stack: &Stack) -> bool {
    merged(manifests, Settings::default(), stack, &mut Vec::new()).is_ok_and(|spec| spec.metallb_objects == Some(true))
}

fn evaluate_once(
    manifests: &(impl Manifests + ?Sized),
    settings: Settings<'_>,
    presence: StackPresence<'_>,
    (active, holdings): (Option<&Configuration>, Option<&Holdings>),
    lost: Lost,
) -> Evaluation {
    let no_holdings = Holdings::default();
    let holdings = holdings.unwrap_or(&no_holdings);
    let class = settings.load_balancer_class;
    // Until a stack is accepted, the operator's default class applies.
    let empty = Content { load_balancer_class: class.to_owned(), ..Content::default() };
    let title = presence.stack().map(Stack::title).unwrap_or_default();
    let mut warnings = Vec::new();
    let (merged, mut errors) = match presence {
        StackPresence::Here(stack) => match merged(manifests, settings, stack, &mut warnings) {
            Ok(spec) => (Some(spec), Vec::new()),
            Err(error) => (None, vec![*error]),
        },
        StackPresence::Grace | StackPresence::Gone => (None, Vec::new()),
    };
    let part = match (presence, &merged) {
        (StackPresence::Here(_), Some(spec)) => StackPart::Wanted { object: &title, spec },
        (StackPresence::Here(_), None) | (StackPresence::Grace, _) => StackPart::Kept,
        (StackPresence::Gone, _) => StackPart::Gone { load_balancer_class: class },
    };
    let present = active.map_or(&empty, |configuration| &configuration.content);
    let accept_with = |part| accept_all(manifests, part, (namespace(presence, present), present, holdings), lost);
    let mut all = accept_with(part);
    errors.append(&mut all.accepted.errors);
    // An invalid stack changes nothing, and so does not turn `metallbObjects` on or off either.
    if !errors.is_empty() && serves_metallb(part, present) != present.metallb.is_some() {
        all = accept_with(StackPart::Kept);
    }

    let All { mut accepted, metallb, has_direct } = all;
    if let StackPresence::Here(stack) = presence {
        accepted.content.skips_relay = stack.skips_relay();
    }
    let spec = merged.filter(|_| errors.is_empty());
    let is_wanted = match presence {
        StackPresence::Here(_) => spec.is_some() || active.is_some() || has_direct,
        StackPresence::Grace => active.is_some() || has_direct,
        StackPresence::Gone => has_direct,
    };
    let content = is_wanted.then_some(accepted.content);
    let Accepted { direct, passwords, .. } = accepted;
    let mut evaluation = Evaluation { spec, content, errors, warnings, direct, passwords, metallb, hold: None };
    evaluation.hold_if_too_large(presence.stack(), active.map(|active| &active.content));
    evaluation
}

/// The result of [`accept_all`].
struct All {
    accepted: Accepted,
    metallb: metallb::Outcome,
    has_direct: bool,
}

/// Validates the stack's part together with the direct objects, and with MetalLB's if it serves those.
fn accept_all(
    manifests: &(impl Manifests + ?Sized),
    part: StackPart<'_>,
    (namespace, present, holdings): (&str, &Content, &Holdings),
    lost: Lost,
) -> All {
    let of_stack = |kind, name: &str| is_of_stack(part, present, kind, name);
    let mut direct = direct_objects(manifests, of_stack);
    // Only the aliases of a Community must be unique, and not its name.
    let mut own = BTreeSet::new();
    for kind in Kind::CONFIGURATION {
        let written = manifests.of_kind(kind).filter(|object| is_written_by_user(kind, object, of_stack));
        own.extend(written.map(|object| (kind, json::name(object))));
    }
    let is_taken = |kind, name: &str| kind != Kind::Community && (of_stack(kind, name) || own.contains(&(kind, name)));
    let served = serves_metallb(part, present)
        .then(|| Served::add(&mut direct, (&manifests.metallb(), present, holdings), lost, is_taken));

    let mut accepted = accept(&AcceptInput { stack: part, namespace, direct: &direct, present, holdings });
    accepted.content.metallb = None;
    let metallb = served.map(|served| served.finish(&mut accepted)).unwrap_or_default();
    All { accepted, metallb, has_direct: !direct.is_empty() }
}

fn serves_metallb(part: StackPart<'_>, present: &Content) -> bool {
    match part {
        StackPart::Wanted { spec, .. } => spec.metallb_objects == Some(true),
        StackPart::Kept => present.metallb.is_some(),
        StackPart::Gone { .. } => false,
    }
}

/// The operator's namespace, which is the active stack's. A stack that is read from a file may not name it.
fn namespace<'a>(presence: StackPresence<'a>, present: &'a Content) -> &'a str {
    let named = presence.stack().and_then(|stack| stack.object["metadata"]["namespace"].as_str());
    named.or(present.api_server.as_ref().map(|active| active.namespace.as_str())).unwrap_or(DEFAULT_NAMESPACE)
}

/// Whether the stack has an object of this kind and name.
fn is_of_stack(part: StackPart<'_>, present: &Content, kind: Kind, name: &str) -> bool {
    let is = |other: &String, origin: Origin| other == name && origin == Origin::Stack;
    match (part, kind) {
        (StackPart::Wanted { spec, .. }, Kind::IPAddressPool) => spec.pools.iter().any(|x| x.name == name),
        (StackPart::Wanted { spec, .. }, Kind::L2Advertisement) => {
            spec.l2_advertisements.iter().any(|x| x.name == name)
        }
        (StackPart::Wanted { spec, .. }, Kind::BGPAdvertisement) => {
            spec.bgp_advertisements.iter().any(|x| x.name == name)
        }
        (StackPart::Wanted { spec, .. }, Kind::BGPPeer) => spec.bgp_peers.iter().any(|x| x.name == name),
        (StackPart::Wanted { spec, .. }, Kind::BFDProfile) => spec.bfd_profiles.iter().any(|x| x.name == name),
        (StackPart::Wanted { spec, .. }, Kind::Community) => !spec.communities.is_empty(),
        (StackPart::Kept, Kind::IPAddressPool) => present.pools.iter().any(|x| is(&x.name, x.origin)),
        (StackPart::Kept, Kind::L2Advertisement) => present.l2_advertisements.iter().any(|x| is(&x.name, x.origin)),
        (StackPart::Kept, Kind::BGPAdvertisement) => present.bgp_advertisements.iter().any(|x| is(&x.name, x.origin)),
        (StackPart::Kept, Kind::BGPPeer) => present.bgp_peers.iter().any(|x| is(&x.name, x.origin)),
        (StackPart::Kept, Kind::BFDProfile) => present.bfd_profiles.iter().any(|x| is(&x.name, x.origin)),
        (StackPart::Gone { .. }, _) => false,
        (StackPart::Wanted { .. } | StackPart::Kept, _) => true,
    }
}

fn merged(
    manifests: &(impl Manifests + ?Sized),
    settings: Settings<'_>,
    stack: &Stack,
    warnings: &mut Vec<String>,
) -> Result<LoadBalancerStackSpec, Box<ValidationError>> {
    stack.spec.as_ref().map_err(Clone::clone)?;
    // Merge the raw spec: an empty list in it overrides the values, but the typed form would omit it.
    let documents = documents(manifests, stack)?;
    let mut spec = merge(&stack.title(), &stack.object["spec"], &documents)?;
    profile::resolve(&mut spec);
    // The API server refuses leading zeros in a stack, but 0.1.0 accepted them in values.
    for pool in spec.pools.iter_mut().filter(|_| !documents.is_empty()) {
        let found = notation::remove_leading_zeros(&mut pool.spec);
        let name = crds::quote::name(&pool.name);
        warnings.extend(found.into_iter().map(|warning| format!("pool {name} in valuesFrom: {warning}")));
    }
    let names_image = spec.speakers.as_ref().is_some_and(|speakers| speakers.image.is_some());
    if settings.needs_image && !names_image { Err(Box::new(no_image(stack))) } else { Ok(spec) }
}

fn no_image(stack: &Stack) -> ValidationError {
    let why = "the operator runs without a pod of its own (POD_NAME is not set), whose image the speakers would get; \
               name lbstack's image here";
    ValidationError::new(stack.title(), "spec.speakers.image", Reason::Incomplete, why)
}

/// The placeholder for a cluster without a configuration. It keeps the class and `onDeletion` of the `former`
/// configuration, or uses `class` if there was none.
pub fn empty_configuration(former: Option<&Configuration>, class: &str) -> Configuration {
    let mut content = Content { load_balancer_class: class.to_owned(), ..Content::default() };
    if let Some(former) = former {
        content.load_balancer_class.clone_from(&former.content.load_balancer_class);
        content.on_deletion = former.content.on_deletion;
    }
    Configuration { content, ..Configuration::default() }
}
