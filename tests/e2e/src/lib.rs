//! The lab: a Kubernetes cluster with its network and clients on one Linux machine, for tests, benchmarks and the demo.
//!
//! `docs/development/lab.md` explains how to use it, and [`lab::Lab`] is the entry point. The crate tests lbstack as a black box:
//! it depends only on the API types (`crds`) and the binaries.

pub mod cluster;
pub mod faults;
pub mod gitops;
pub mod harness;
pub mod hosts;
pub mod kubeadm;
pub mod lab;
pub mod large;
pub mod network;
pub mod observers;
pub mod platform;
pub mod system;
pub mod wait;
