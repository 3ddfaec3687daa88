//! The OPEN message and its capabilities (RFC 4271 §4.2, RFC 5492).

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use netgauze_bgp_pkt::BgpMessage;
use netgauze_bgp_pkt::capabilities::{
    BgpCapability, ExtendedNextHopEncoding, ExtendedNextHopEncodingCapability, FourOctetAsCapability,
    GracefulRestartAddressFamily, GracefulRestartCapability, MultiProtocolExtensionsCapability,
};
use netgauze_bgp_pkt::open::{BGP_VERSION, BgpOpenMessage, BgpOpenMessageParameter};
use netgauze_iana::address_family::{AddressFamily, AddressType};
use netgauze_parse_utils::error::ParseError;
use netgauze_parse_utils::reader::SliceReader;
use netgauze_parse_utils::traits::ParseFrom;
use serde::{Deserialize, Serialize};

use super::message::{self, Notification};
use super::{Family, PeerConfig};

/// Stands for an AS number that does not fit into two bytes (RFC 6793 §9).
const AS_TRANS: u16 = 23456;
/// Seconds for which a router keeps our routes during a graceful restart; the default of common routers.
const RESTART_TIME: u16 = 120;
const CAPABILITIES_PARAMETER: u8 = 2;
pub(super) const MULTIPROTOCOL: u8 = 1;

/// An AS number for a field of two bytes.
pub(super) fn two_byte_asn(asn: u32) -> u16 {
    u16::try_from(asn).unwrap_or(AS_TRANS)
}

/// The parts of our OPEN that are not settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Offer {
    pub(super) router_id: Ipv4Addr,
    pub(super) over: Family,
    /// This is the first session of this process: the Restart State bit of RFC 4724 §3.
    pub(super) restarted: bool,
    /// False after the router rejected capabilities altogether (RFC 5492 §3).
    pub(super) capabilities: bool,
}

impl Offer {
    pub(super) fn message(self, config: &PeerConfig, hold_time: u16) -> BgpMessage {
        let parameter = self.capabilities.then(|| BgpOpenMessageParameter::new_capabilities(self.list(config)));
        let asn = two_byte_asn(config.local_asn);
        BgpMessage::Open(BgpOpenMessage::new(asn, hold_time, self.router_id, Vec::from_iter(parameter)))
    }

    fn list(self, config: &PeerConfig) -> Vec<BgpCapability> {
        let families = || Family::ALL.into_iter().filter(|family| config.offers(*family)).map(address_type);
        let mut list: Vec<_> = families()
            .map(|family| BgpCapability::MultiProtocolExtensions(MultiProtocolExtensionsCapability::new(family)))
            .collect();
        list.push(BgpCapability::RouteRefresh);
        list.push(BgpCapability::FourOctetAs(FourOctetAsCapability::new(config.local_asn)));
        if self.over == Family::V6 && config.offers(Family::V4) {
            list.push(BgpCapability::ExtendedNextHopEncoding(ExtendedNextHopEncodingCapability::new([
                ipv4_over_ipv6(),
            ])));
        }
        if config.graceful_restart {
            // The node forwards without the speaker, so its forwarding state always survives.
            let preserved: Vec<_> = families().map(|family| GracefulRestartAddressFamily::new(true, family)).collect();
            let restart = GracefulRestartCapability::new(self.restarted, false, RESTART_TIME, preserved);
            list.push(BgpCapability::GracefulRestartCapability(restart));
        }
        list
    }
}

fn address_type(family: Family) -> AddressType {
    match family {
        Family::V4 => AddressType::Ipv4Unicast,
        Family::V6 => AddressType::Ipv6Unicast,
    }
}

fn ipv4_over_ipv6() -> ExtendedNextHopEncoding {
    ExtendedNextHopEncoding::new(AddressType::Ipv4Unicast, AddressFamily::IPv6)
}

/// The content of the router's OPEN.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RouterOpen {
    pub(super) asn: u32,
    pub(super) hold_time: u16,
    pub(super) router_id: Ipv4Addr,
    pub(super) families: BTreeSet<Family>,
    pub(super) four_byte_asn: bool,
    pub(super) extended_next_hop: bool,
}

impl RouterOpen {
    /// Parses the body of an OPEN. `negotiate` is false if our own OPEN had no capabilities.
    pub(super) fn parse(body: &[u8], negotiate: bool) -> Result<Self, Notification> {
        let mut reader = SliceReader::new(body);
        if reader.read_u8()? != BGP_VERSION {
            return Err(Notification::with(message::UNSUPPORTED_VERSION, &[0, BGP_VERSION]));
        }
        let mut open = Self {
            asn: reader.read_u16_be()?.into(),
            hold_time: reader.read_u16_be()?,
            router_id: reader.read_u32_be()?.into(),
            families: BTreeSet::new(),
            four_byte_asn: false,
            extended_next_hop: false,
        };
        if matches!(open.hold_time, 1 | 2) {
            return Err(Notification::new(message::UNACCEPTABLE_HOLD_TIME));
        }
        let mut capabilities = capabilities(reader)?;
        capabilities.retain(|_| negotiate);
        if !capabilities.iter().any(|capability| capability.first() == Some(&MULTIPROTOCOL)) {
            open.families.insert(Family::V4);
        }
        // A capability that cannot be parsed counts as unknown, and unknown ones are ignored (RFC 5492 §3).
        for capability in capabilities.iter().flat_map(|bytes| BgpCapability::parse(&mut SliceReader::new(bytes))) {
            open.note(&capability);
        }
        Ok(open)
    }

    fn note(&mut self, capability: &BgpCapability) {
        if let BgpCapability::MultiProtocolExtensions(offered) = capability {
            let family = Family::ALL.into_iter().find(|family| address_type(*family) == offered.address_type());
            self.families.extend(family);
        } else if let BgpCapability::FourOctetAs(offered) = capability {
            self.asn = offered.asn4();
            self.four_byte_asn = true;
        } else if let BgpCapability::ExtendedNextHopEncoding(offered) = capability {
            self.extended_next_hop |= offered.encodings().contains(&ipv4_over_ipv6());
        }
    }
}

/// Splits the optional parameters into capabilities. The library's own parser loses its position after a capability
/// that it does not understand, and lacks the extended lengths of RFC 9072.
fn capabilities(mut reader: SliceReader<'_>) -> Result<Vec<&[u8]>, Notification> {
    let extended = reader.as_slice().starts_with(&[255, 255]);
    if extended {
        reader.read_u16_be()?;
    }
    let read_length = |reader: &mut SliceReader<'_>| {
        if extended { reader.read_u16_be().map(usize::from) } else { reader.read_u8().map(usize::from) }
    };
    if read_length(&mut reader)? != reader.remaining() {
        return Err(Notification::new(message::MALFORMED_OPEN));
    }
    let mut found = Vec::new();
    while !reader.is_empty() {
        if reader.read_u8()? != CAPABILITIES_PARAMETER {
            return Err(Notification::new(message::UNSUPPORTED_PARAMETER));
        }
        let length = read_length(&mut reader)?;
        let mut parameter = reader.take_slice(length)?;
        while !parameter.is_empty() {
            let [_code, length] = parameter.peek_array()?;
            found.push(parameter.read_bytes(2 + usize::from(length))?);
        }
    }
    Ok(found)
}

/// An OPEN that ends too early.
impl From<ParseError> for Notification {
    fn from(_: ParseError) -> Self {
        Self::new(message::MALFORMED_OPEN)
    }
}
