//! Decides which of two separate objects is invalid if they conflict: the edit loses, and what was active stays.

use crate::stack::input::manifests::Direct;

/// An object's claim in a conflict, strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    Unchanged,
    Edited,
    New,
}

impl Standing {
    /// `is_unchanged` is `None` for an object that has no active version.
    pub(super) const fn of(is_unchanged: Option<bool>) -> Self {
        match is_unchanged {
            Some(true) => Self::Unchanged,
            Some(false) => Self::Edited,
            None => Self::New,
        }
    }
}

/// The order in which objects are accepted. Age and name decide only between objects of the same standing.
pub(super) fn by_precedence<T>(objects: &[Direct<T>], standing: impl Fn(&Direct<T>) -> Standing) -> Vec<&Direct<T>> {
    let mut ordered = Vec::from_iter(objects);
    ordered.sort_by_cached_key(|&object| (standing(object), object.created, &object.name));
    ordered
}
