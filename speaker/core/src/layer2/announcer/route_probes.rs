//! The results of the conflict probes that this node sends only because the routes to an address wait for them.
//!
//! The status reports a result, and the operator then either lets all nodes send their routes, or replaces the address.

use std::net::IpAddr;

use crate::incremental::SharedMap;
use crate::layer2::election::Announcements;
use crate::layer2::responder::Output;
use crate::mac::Mac;
use crate::view::InterfaceName;

/// The result of a conflict probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ConflictProbe {
    /// No host has replied. The node sends no further probe.
    Passed,
    /// This foreign host has replied. The node keeps probing.
    AnsweredBy(Mac),
}

/// The result for each probed address that has one.
pub type ConflictProbes = SharedMap<IpAddr, ConflictProbe>;

#[derive(Debug, Default)]
pub(super) struct RouteProbes {
    pub(super) results: ConflictProbes,
}

impl RouteProbes {
    /// Forgets the results of those addresses that this node no longer probes for.
    pub(super) fn handle_election(&mut self, elected: &Announcements, addresses: &[IpAddr]) {
        for address in addresses.iter().filter(|address| !elected.probed.contains_key(address)) {
            self.results.set(*address, None);
        }
    }

    /// Takes an event from a responder. Returns its address if the event is the result of such a probe.
    pub(super) fn handle_event(&mut self, elected: &Announcements, event: &Output) -> Option<IpAddr> {
        let (address, result) = if let Output::InUse { address, mac } = *event {
            (address, ConflictProbe::AnsweredBy(mac))
        } else if let Output::Unused { address } = *event {
            (address, ConflictProbe::Passed)
        } else {
            return None;
        };
        elected.probed.get(&address)?;
        self.results.insert(address, result);
        Some(address)
    }

    /// Whether this interface must send probes for the address.
    pub(super) fn is_due(&self, elected: &Announcements, address: IpAddr, interface: &InterfaceName) -> bool {
        elected.probed.get(&address) == Some(interface) && self.results.get(&address) != Some(&ConflictProbe::Passed)
    }
}
