//! A list of units, with an index of their objects.

use std::ops::Deref;

use super::Unit;
use crate::{Index, Object};

#[derive(Default)]
pub(crate) struct Units {
    all: Vec<Unit>,
    /// The positions of a unit and of an object in it.
    by_name: Index<(usize, usize)>,
}

impl Units {
    pub(crate) fn push(&mut self, unit: Unit) {
        for (position, document) in unit.build.contents.documents().enumerate() {
            self.by_name.insert_named(document, (self.all.len(), position));
        }
        self.all.push(unit);
    }

    /// The objects of any kind that have this name, or that make a Secret of this name.
    pub(crate) fn named<'a>(
        &'a self,
        name: &str,
        namespace: Option<&str>,
    ) -> impl Iterator<Item = (&'a Unit, &'a Object)> + use<'a> {
        self.by_name
            .get(name, namespace)
            .map(|(unit, object)| (&self.all[unit], &self.all[unit].build.contents.objects[object]))
    }
}

impl Deref for Units {
    type Target = [Unit];

    fn deref(&self) -> &[Unit] {
        &self.all
    }
}

impl FromIterator<Unit> for Units {
    fn from_iter<I: IntoIterator<Item = Unit>>(all: I) -> Self {
        let mut units = Self::default();
        for unit in all {
            units.push(unit);
        }
        units
    }
}
