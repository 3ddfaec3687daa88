//! The state in which each test finds a shared lab: the usual stack is Ready, and nothing else exists.
//!
//! After a test, the harness deletes the objects that the test has added, restores the stack and ends any drain. The
//! test must undo any other change itself. A comparison of all objects and of every host's network shows whether it has.

mod hosts;
mod objects;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, ensure};
use crds::names::annotation::DRAIN;
use crds::names::object::LEDGER;
use serde_json::Value;

use crate::faults::status;
use crate::lab::Lab;
use crate::platform::installed::installed;
use crate::platform::{NAMESPACE, Platform};
use crate::wait::until;
use objects::Objects;

/// The time for pods and namespaces to terminate. A new lab is quicker than a longer wait.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);
/// A comparison lists every kind of object, which is too costly to poll.
const COMPARISON_INTERVAL: Duration = Duration::from_secs(1);

/// A snapshot of a lab.
pub struct Baseline {
    spec: Value,
    objects: Objects,
    facts: BTreeSet<String>,
}

impl Baseline {
    /// Installs the usual stack, and takes the snapshot.
    ///
    /// # Errors
    /// The stack does not become Ready.
    pub fn install(lab: &Lab) -> Result<Self> {
        let spec = installed(lab)?.stack()?["spec"].take();
        let objects = Objects::list(lab)?;
        Ok(Self { spec, facts: facts(lab, &objects)?, objects })
    }

    /// Removes what a test has added, and waits until the lab has settled.
    ///
    /// # Errors
    /// The lab still differs from the snapshot. The error lists the differences.
    pub fn restore(&self, lab: &Lab) -> Result<()> {
        ensure!(lab.running_gitops().is_none(), "the test has started Flux");
        ensure!(lab.all_nodes().iter().all(|node| node.is_on()), "a node has no power");
        let platform = Platform { lab };

        Objects::list(lab)?.delete_all_but(lab, &self.objects)?;
        lab.kubectl(&["annotate", "nodes", "--all", &format!("{DRAIN}-")])?;
        platform.replace_spec_approved(&self.spec)?;
        if !lab.observers().allocations().history().changes().is_empty() {
            // Without preemption, speakers remember the last owner of each address.
            platform.turn_on_preemption()?;
            platform.replace_spec(&self.spec)?;
            forget_retained_addresses(&platform)?;
        }
        lab.settle()?;
        hosts::forget_clients(lab)?;

        until("the test's namespaces to be gone", REMOVAL_TIMEOUT, || objects::ensure_no_terminating_namespace(lab))?;
        until("the lab to be as before", REMOVAL_TIMEOUT / 2, || {
            self.compare(lab).inspect_err(|_| std::thread::sleep(COMPARISON_INTERVAL))
        })?;
        objects::delete_events(lab)?;
        lab.observers().forget();
        status::skip();
        Ok(())
    }

    fn compare(&self, lab: &Lab) -> Result<()> {
        let now = facts(lab, &Objects::list(lab)?)?;
        let gone = self.facts.difference(&now).map(|fact| format!("\n- {fact}"));
        let new = now.difference(&self.facts).map(|fact| format!("\n+ {fact}"));
        let differences: String = gone.chain(new).collect();
        ensure!(differences.is_empty(), "it differs:{differences}");
        Ok(())
    }
}

/// Describes the lab with one line for each object, address, route, setting and nftables rule.
fn facts(lab: &Lab, objects: &Objects) -> Result<BTreeSet<String>> {
    let mut facts = hosts::facts(lab)?;
    facts.extend(objects.facts());
    Ok(facts)
}

/// A retained address would change the addresses of the next test. The leader has the ledger in its memory too.
fn forget_retained_addresses(platform: &Platform<'_>) -> Result<()> {
    let lab = platform.lab;
    until("every address to be released", REMOVAL_TIMEOUT, || {
        let held = lab.observers().allocations().history().held_now();
        ensure!(held.is_empty(), "Services hold {held:?}");
        Ok(())
    })?;
    platform.without_operator(|| {
        lab.kubectl(&["delete", "configmap", "-n", NAMESPACE, LEDGER, "--ignore-not-found"]).map(drop)
    })
}
