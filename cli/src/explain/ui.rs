//! The page that shows the status and the chains, and follows the cluster.
//!
//! Watches fill a [`cache`]. The [`server`] computes its answers from that cache, and the page in `ui/assets` polls it.

mod cache;
pub(crate) mod server;
pub(crate) mod watch;
