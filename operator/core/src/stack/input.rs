//! What users wrote: the [`election`] picks the active stack, and [`manifests`] reads it and the separate objects, with
//! the stack's [`values`] and each peer's [`password`]. [`metallb`] maps MetalLB's objects to separate ones.
//!
//! [`yaml`] parses the texts in ConfigMaps, and [`excerpts`] removes what earlier releases have quoted of them.

pub mod election;
pub mod excerpts;
mod fields;
pub mod manifests;
pub mod metallb;
pub mod password;
pub mod values;
pub mod yaml;

#[cfg(test)]
mod tests;
