//! The lab: a small data centre out of one Linux machine, and what tests and demonstrations need to act in it.
//!
//! `docs/lab.md` describes it. [`enclosure`] makes the place in which nothing is seen outside; [`network`] is the segment with
//! its switch ports; [`control_plane`] and [`node`] are the real Kubernetes; [`lab::Lab`] is all of it behind one handle.
//! The crate is a black box's tester: it sees the vocabulary (`crds`) and binaries, never the brains or bodies.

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
