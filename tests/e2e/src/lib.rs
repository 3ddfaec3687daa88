//! The lab: a Kubernetes cluster with its network and clients on one Linux machine, for tests, benchmarks and the demo.
//!
//! `docs/lab.md` explains how to use it, and [`lab::Lab`] is the entry point. The crate tests lbstack as a black box:
//! it depends only on the API types (`crds`) and the binaries.

pub mod audit;
mod background;
pub mod checker;
pub mod client;
pub mod collector;
pub mod command;
pub mod console;
pub mod control_plane;
pub mod enclosure;
pub mod fault_proxy;
pub mod firewall;
pub mod flux;
pub mod git;
pub mod gitops;
pub mod harness;
pub mod holdings;
pub mod image;
pub mod kubeconfig;
pub mod kubectl;
pub mod lab;
pub mod netns;
pub mod network;
pub mod node;
pub mod observers;
pub mod outage;
pub mod pki;
pub mod platform;
pub mod probe;
pub mod process;
pub mod recorder;
pub mod router;
#[cfg(test)]
mod scratch;
pub mod site;
pub mod system;
pub mod tools;
pub mod wait;
