//! Pools, advertisements and peers with their defaults resolved, and the rules that read them.
//!
//! The operator's validation, the speaker, `plan` and `why` all call these rules, so they cannot disagree.
//! `crds::resolve` builds the values. This crate knows neither Kubernetes nor an operating system, so the speaker's core
//! can use it and the commands still build on macOS.

mod address_range;
mod advertisement;
pub mod asn;
mod bfd_profile;
mod family;
mod interface_selector;
mod own_pods;
mod password;
pub mod paths;
mod peer;
mod pool;
mod relay;
mod selector;

pub use address_range::{AddressRange, AddressRangeError};
pub use advertisement::{BgpAdvertisement, DEFAULT_LOCAL_PREF, Selection, covers, reaches};
pub use bfd_profile::BfdProfile;
pub use family::{Family, bits};
pub use interface_selector::{InterfaceSelector, PatternError, SelectedBy, select_interfaces};
pub use own_pods::OwnPods;
pub use password::Password;
pub use peer::{ConfiguredPeer, PeerAsn, PeerConfig, Target, continued};
pub use pool::{Pool, PoolIndex, PoolName};
pub use relay::RelayExemptions;
pub use selector::{Labels, Operator, Requirement, Selector, any_matches};
