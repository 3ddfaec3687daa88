//! The API of lbstack: its custom resources, names, conditions and accepted configuration.
//!
//! This crate defines everything that the operator, the speakers and users exchange through the API server. It contains
//! no client. `crdgen` generates `crds/yaml/` from these types, and a test fails when those files are stale.

pub mod address_list;
pub mod announcement;
pub mod avoidance;
pub mod bfd_profile;
pub mod bgp_advertisement;
pub mod bgp_peer;
#[cfg(any(test, feature = "testing"))]
pub mod cases;
pub mod community;
pub mod condition;
pub mod configuration;
pub mod duration;
pub mod endpoints;
pub mod ip_address_pool;
pub mod l2_advertisement;
pub mod metallb;
pub mod names;
pub mod quote;
pub mod range;
pub mod reachability;
pub mod resolve;
pub mod schema;
pub mod selector;
pub mod sharing;
pub mod speaker;
pub mod stack;
pub mod stack_status;
pub mod status;
pub mod support;
pub mod tentative;

pub use bfd_profile::{BFDProfile, BFDProfileSpec};
pub use bgp_advertisement::{BGPAdvertisement, BGPAdvertisementSpec};
pub use bgp_peer::{BGPPeer, BGPPeerSpec};
pub use community::{Community, CommunitySpec};
pub use configuration::Configuration;
pub use ip_address_pool::{IPAddressPool, IPAddressPoolSpec};
pub use l2_advertisement::{L2Advertisement, L2AdvertisementSpec};
pub use speaker::{Speaker, SpeakerSpec, SpeakerStatus};
pub use stack::{LoadBalancerStack, LoadBalancerStackSpec};
pub use stack_status::LoadBalancerStackStatus;
