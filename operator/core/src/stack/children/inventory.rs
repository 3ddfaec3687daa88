//! The inventory in the stack's status, which lists the objects that the operator created for it.
//!
//! An entry stays until its object is observed to be gone. Entries of unknown kinds are kept, because a newer release
//! created them and will remove them.

use crate::stack::children::diff::Observed;
use crate::stack::object::{Kind, ObjectId, is_ours};
use crds::stack_status::{Inventory as Written, InventoryEntry};
use std::collections::BTreeSet;

/// A parsed inventory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    known: BTreeSet<ObjectId>,
    unknown: BTreeSet<InventoryEntry>,
}

impl Inventory {
    /// Parses the inventory of a status.
    #[must_use]
    pub fn read(written: Option<&Written>) -> Self {
        let mut inventory = Self::default();
        for entry in written.iter().flat_map(|w| &w.entries) {
            match parse(&entry.id) {
                Some(id) => inventory.known.insert(id),
                None => inventory.unknown.insert(entry.clone()),
            };
        }
        inventory
    }

    /// The inventory for a status, or `None` if it is empty.
    #[must_use]
    pub fn write(&self) -> Option<Written> {
        let known = self.known.iter().map(|id| InventoryEntry {
            id: format!("{}_{}_{}_{}", id.namespace, id.name, id.kind.group(), id.kind),
            v: id.kind.version().to_owned(),
        });
        let entries: Vec<_> = known.chain(self.unknown.iter().cloned()).collect();
        (!entries.is_empty()).then_some(Written { entries })
    }

    /// The inventory after a reconciliation: the desired objects, and those of ours that still exist.
    ///
    /// `wanted` is `None` if there is no plan, because the stack is invalid or suspended.
    #[must_use]
    pub fn after(&self, wanted: Option<&BTreeSet<ObjectId>>, observed: &Observed) -> Self {
        let is_kept = |id: &&ObjectId| id.kind != Kind::CustomResourceDefinition;
        let there = observed.iter().filter(|(_, object)| is_ours(object)).map(|(id, _)| id);
        let known = wanted.into_iter().flatten().chain(there).filter(is_kept).cloned().collect();
        Self { known, unknown: self.unknown.clone() }
    }
}

/// Parses `<namespace>_<name>_<group>_<kind>`. None of the parts can contain an underscore.
fn parse(id: &str) -> Option<ObjectId> {
    let mut parts = id.split('_');
    let (namespace, name, group, kind) = (parts.next()?, parts.next()?, parts.next()?, parts.next()?);
    let kind = Kind::ALL.iter().copied().find(|k| k.as_str() == kind && k.group() == group)?;
    (parts.next().is_none() && !name.is_empty()).then(|| ObjectId::new(kind, namespace, name))
}

#[cfg(test)]
mod tests;
