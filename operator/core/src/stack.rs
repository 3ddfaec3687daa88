//! Turns a stack into cluster objects and a status: [`merge`] → [`accept`] → [`plan`] → [`diff`] → [`status`].

pub mod accept;
pub mod active;
pub mod api_server;
pub mod approval;
pub mod children;
pub mod conclude;
pub mod debounce;
pub mod degraded;
pub mod diff;
pub mod draining;
pub mod election;
pub mod evaluate;
pub mod fleet;
pub mod inventory;
pub mod manifests;
pub mod merge;
pub mod object;
pub mod object_status;
pub mod obstacles;
pub mod password;
pub mod plan;
pub mod sessions;
pub mod source;
pub mod status;
pub mod validation;

pub use crds::duration;
