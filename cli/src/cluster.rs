//! Reads a cluster with the user's credentials. Nothing here writes.

pub(crate) mod connection;
pub(crate) mod installation;
pub(crate) mod kubeconfig;
pub(crate) mod leader;
pub(crate) mod platform;
mod tls;
pub(crate) mod workloads;
