//! Turns a stack into cluster objects and a status. Data flows one way:
//!
//! 1. [`input`] reads what users wrote.
//! 2. [`configuration`] validates it, and decides which configuration is to be active.
//! 3. [`children`] plans the objects that this requires, and compares them with the cluster.
//! 4. [`status`] reports the result, and whether the load balancer works.
//!
//! All steps use the [`object`] identities and the validation [`error`]. [`key_names`] adapts messages to the user's file.
//! The first two steps refuse what exceeds the `limits`.

pub mod children;
pub mod configuration;
pub mod error;
pub mod input;
pub mod key_names;
mod limits;
pub mod object;
pub mod rollout;
pub mod status;
