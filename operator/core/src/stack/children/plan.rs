//! Computes the ordered set of objects that a stack requires. The same input gives the same objects, byte for byte.
//!
//! Without a stack, the plan contains only the configuration, and only if there are direct objects. The CRDs are large
//! and rarely change, so `custom_resources.rs` plans them separately.

use crate::stack::children::api_server::ApiServers;
use crate::stack::children::daemonset::{OwnPod, settings, speakers};
use crate::stack::children::diff::Observed;
use crate::stack::children::{
    config_maps, headless_service, materialised, membership_secret, metallb, node_rules, passwords,
};
use crate::stack::configuration::annex::Annex;
use crate::stack::input::password::Passwords;
use crate::stack::object::{Child, Kind, ObjectId, Ownership};
use crds::configuration::Content;
use crds::{Configuration, LoadBalancerStackSpec};
use std::collections::BTreeSet;

crds::string_enum! {
    /// The steps of a reconciliation, in order.
    StepName {
        /// The CRDs exist and are served.
        Definitions = "CustomResourceDefinitions",
        /// The membership key exists.
        Membership = "Membership",
        /// The stack's inline entries exist as objects.
        Objects = "ConfigurationObjects",
        /// The accepted configuration is written.
        Configuration = "Configuration",
        /// The speakers are rolled out.
        Speakers = "Speakers",
        /// The speakers use this configuration, and every address that can be announced is announced.
        Convergence = "Convergence",
    }
}

impl StepName {
    /// The position of the step, such as `2/6`.
    #[must_use]
    pub fn position(self) -> String {
        format!("{}/{}", self as usize + 1, Self::ALL.len())
    }
}

/// The input of [`plan`].
#[derive(Clone, Copy, Debug)]
pub struct PlanInput<'a> {
    /// The namespace and owners of the children.
    pub ownership: &'a Ownership,
    /// The stack's merged spec, or `None` without a stack.
    pub spec: Option<&'a LoadBalancerStackSpec>,
    /// The configuration to activate, if any.
    pub configuration: Option<&'a Configuration>,
    /// What is stored beside it. Its speakers are planned if the stack exists but has no spec.
    pub annex: &'a Annex,
    /// The operator's own pod.
    pub own: &'a OwnPod,
}

/// All desired objects except the CRDs, by step.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// One entry per step that has objects, in order.
    pub steps: Vec<(StepName, Vec<Child>)>,
}

impl Plan {
    /// Adds the Secret with the peers' passwords. It is written just before the configuration that needs it.
    #[must_use]
    pub fn with_passwords(mut self, ownership: &Ownership, content: &Content, passwords: &Passwords) -> Self {
        let step = self.steps.iter_mut().find(|(name, _)| *name == StepName::Configuration);
        if let Some(((_, children), secret)) = step.zip(passwords::secret(ownership, content, passwords)) {
            children.insert(0, secret);
        }
        self
    }

    /// Adds the copies of MetalLB's objects, beside the objects of the stack's entries.
    #[must_use]
    pub fn with_metallb(mut self, ownership: &Ownership, content: &Content, observed: &Observed) -> Self {
        let copies = metallb::copies(ownership, content, observed);
        match self.steps.iter_mut().find(|(name, _)| *name == StepName::Objects) {
            Some((_, others)) => others.extend(copies),
            None if copies.is_empty() => {}
            None => self.steps.insert(0, (StepName::Objects, copies)),
        }
        self
    }

    /// Adds the API server's Service and its endpoints. They are written after the configuration that has their pool.
    #[must_use]
    pub fn with_api_server(mut self, ownership: &Ownership, content: &Content, servers: &ApiServers) -> Self {
        let Some(settings) = &content.api_server else { return self };
        let children = servers.children(ownership, settings);
        match self.steps.iter_mut().find(|(name, _)| *name == StepName::Speakers) {
            Some((_, others)) => others.extend(children),
            None => self.steps.push((StepName::Speakers, children)),
        }
        self
    }

    /// Lets the speakers program their nodes. `servers` is set if the stack has `spec.apiServer`.
    #[must_use]
    pub fn with_node_rules(mut self, servers: Option<&ApiServers>) -> Self {
        let mut children = self.steps.iter_mut().flat_map(|(_, children)| children);
        if let Some(daemonset) = children.find(|child| child.id.kind == Kind::DaemonSet) {
            *daemonset = node_rules::enable(daemonset.clone(), servers.map(ApiServers::port));
        }
        self
    }

    /// The identities of all objects in the plan.
    #[must_use]
    pub fn ids(&self) -> BTreeSet<ObjectId> {
        self.steps.iter().flat_map(|(_, children)| children).map(|child| child.id.clone()).collect()
    }
}

/// Computes the plan.
#[must_use]
pub fn plan(input: PlanInput<'_>) -> Plan {
    let PlanInput { ownership, spec, configuration, annex, own } = input;
    let mut steps = Vec::new();
    if let Some(spec) = spec {
        steps.push((StepName::Membership, vec![membership_secret(ownership)]));
        steps.push((StepName::Objects, materialised(ownership, spec)));
    }
    if let Some(configuration) = configuration {
        steps.push((StepName::Configuration, config_maps(ownership, configuration, annex)));
    }
    let accepted = ownership.stack.as_ref().and(annex.speakers.as_ref()).map(|speakers| speakers.settings.clone());
    if let Some(settings) = spec.map(settings).or(accepted) {
        let children = vec![headless_service(ownership, &settings), speakers(ownership, &settings, own)];
        steps.push((StepName::Speakers, children));
    }
    Plan { steps }
}

#[cfg(test)]
mod tests;
