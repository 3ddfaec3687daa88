//! What the allocator reads: a Kubernetes object's [`view`] yields [`facts`], and those a [`request`]. [`notation`] reads
//! the ranges of a pool.

pub mod facts;
pub mod notation;
pub mod request;
pub mod service_key;
pub mod view;
