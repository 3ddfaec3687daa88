//! Writes what a new user applies: the operator's manifests, and a first stack.

pub(crate) mod flux;
pub(crate) mod manifests;
mod passwords;
pub(crate) mod proposal;
