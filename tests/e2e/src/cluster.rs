//! The Kubernetes cluster: its control plane, nodes, images and credentials.

pub mod cilium;
pub mod control_plane;
pub mod image;
pub mod kubeconfig;
pub mod kubectl;
pub mod node;
pub mod pki;
