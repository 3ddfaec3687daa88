//! The statuses of the stack and of the configuration objects.
//!
//! [`observed`] holds the evidence, to which [`fleet`], [`sessions`] and [`obstacles`] contribute. [`conditions`],
//! [`degraded`] and [`draining`] derive an [`update`] from it, and [`kstatus`] debounces `Ready`. [`report`] merges the
//! result and the [`source`] into the stack's status, and [`object_status`] does so for the other objects.
//! [`leftovers`] derives one of the warnings from the stack's field managers.

pub mod conditions;
pub mod degraded;
pub mod draining;
pub mod fleet;
pub mod kstatus;
pub mod leftovers;
pub mod object_status;
pub mod observed;
pub mod obstacles;
pub mod report;
pub mod sessions;
pub mod source;
pub mod update;
