//! What the user hands to a command: manifests, and values for their variables.

pub(crate) use gitops::yaml::*;

pub(crate) mod vars;
