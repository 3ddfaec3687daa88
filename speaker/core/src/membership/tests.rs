//! Complete members that exchange encrypted datagrams; only the clock and the network are virtual.

use super::*;
use crate::Mac;
use crate::view::{Interface, InterfaceName};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

mod addresses;
mod keys;
mod network;
mod node_network;
mod outbid;
mod scenarios;
mod two_networks;
