//! Builds UPDATE messages, each with as many prefixes as fit.

use std::net::IpAddr;

use ipnet::IpNet;
use netgauze_bgp_pkt::BgpMessage;
use netgauze_bgp_pkt::community::{
    Community, ExtendedCommunity, LargeCommunity, NonTransitiveTwoOctetExtendedCommunity,
};
use netgauze_bgp_pkt::nlri::{Ipv4UnicastAddress, Ipv6UnicastAddress};
use netgauze_bgp_pkt::path_attribute::{
    As2PathSegment, As4Path, As4PathSegment, AsPath, AsPathSegmentType, Communities, ExtendedCommunities,
    LargeCommunities, LocalPreference, MpReach, MpUnreach, MultiExitDiscriminator, NextHop, Origin, PathAttribute,
    PathAttributeValue as Value,
};
use netgauze_bgp_pkt::update::BgpUpdateMessage;
use netgauze_parse_utils::WritablePdu;

use super::Family;
use super::message::MAX_LENGTH;
use super::open::two_byte_asn;
use super::table::Attributes;

/// RFC 8326 §5.
const GRACEFUL_SHUTDOWN: u32 = 0xffff_0000;
const BYTES_PER_MEGABIT: f32 = 125_000.0;

/// The parameters that a session has negotiated for the routes of one family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Encoder {
    pub(super) family: Family,
    pub(super) next_hop: IpAddr,
    pub(super) local_asn: u32,
    pub(super) internal: bool,
    pub(super) four_byte_asn: bool,
}

impl Encoder {
    /// The UPDATEs that announce these prefixes; `None` if the attributes leave no room for one.
    pub(super) fn announce(&self, attributes: &Attributes, prefixes: &[IpNet]) -> Option<Vec<BgpMessage>> {
        let path = self.path_attributes(attributes);
        self.pack(prefixes, |prefixes| match self.multiprotocol_reach(prefixes) {
            // RFC 7606 §5.1 puts this attribute first.
            Some(reach) => update(&[], attribute(Value::MpReach(reach)).into_iter().chain(path.clone()).collect(), &[]),
            None => update(&[], path.clone(), prefixes),
        })
    }

    /// The UPDATEs that withdraw these prefixes.
    pub(super) fn withdraw(&self, prefixes: &[IpNet]) -> Vec<BgpMessage> {
        self.pack(prefixes, |prefixes| self.withdrawal(prefixes)).unwrap_or_default()
    }

    /// The End-of-RIB marker: a withdrawal of nothing (RFC 4724 §2).
    pub(super) fn end_of_rib(family: Family) -> BgpMessage {
        match family {
            Family::V4 => update(&[], Vec::new(), &[]),
            Family::V6 => unreach(MpUnreach::Ipv6Unicast { nlri: Box::default() }),
        }
    }

    fn pack(&self, prefixes: &[IpNet], build: impl Fn(&[IpNet]) -> BgpMessage) -> Option<Vec<BgpMessage>> {
        let longest_prefix = match self.family {
            Family::V4 => 5,
            Family::V6 => 17,
        };
        // One spare byte, because a multiprotocol attribute switches to a two-byte length as it fills.
        let per_message = MAX_LENGTH.checked_sub(build(&[]).len() + 1)? / longest_prefix;
        (per_message > 0).then(|| prefixes.chunks(per_message).map(build).collect())
    }

    fn withdrawal(&self, prefixes: &[IpNet]) -> BgpMessage {
        match (self.family, self.next_hop) {
            (Family::V4, IpAddr::V4(_)) => update(prefixes, Vec::new(), &[]),
            (Family::V4, IpAddr::V6(_)) => unreach(MpUnreach::Ipv4Unicast { nlri: ipv4_nlri(prefixes) }),
            (Family::V6, _) => unreach(MpUnreach::Ipv6Unicast { nlri: ipv6_nlri(prefixes) }),
        }
    }

    fn multiprotocol_reach(&self, prefixes: &[IpNet]) -> Option<MpReach> {
        let IpAddr::V6(address) = self.next_hop else { return None };
        // Without a global address, routers expect the link-local one in both places.
        let next_hop_local = address.is_unicast_link_local().then_some(address);
        Some(match self.family {
            Family::V4 => MpReach::Ipv4Unicast { next_hop: self.next_hop, next_hop_local, nlri: ipv4_nlri(prefixes) },
            Family::V6 => MpReach::Ipv6Unicast { next_hop_global: address, next_hop_local, nlri: ipv6_nlri(prefixes) },
        })
    }

    /// In the order of their type codes (RFC 4271 §5).
    fn path_attributes(&self, attributes: &Attributes) -> Vec<PathAttribute> {
        let (as_path, as4_path) = self.as_paths(attributes.prepend);
        let next_hop = if let IpAddr::V4(address) = self.next_hop { Some(NextHop::new(address)) } else { None };
        let local_pref = if attributes.graceful_shutdown { 0 } else { attributes.local_pref };
        let values = [
            Some(Value::Origin(Origin::IGP)),
            Some(Value::AsPath(as_path)),
            next_hop.map(Value::NextHop),
            attributes.med.map(|med| Value::MultiExitDiscriminator(MultiExitDiscriminator::new(med))),
            self.internal.then(|| Value::LocalPreference(LocalPreference::new(local_pref))),
            communities(attributes),
            attributes.link_bandwidth.map(|megabits| self.link_bandwidth(megabits)),
            as4_path.map(Value::As4Path),
            large_communities(attributes),
        ];
        values.into_iter().flatten().filter_map(attribute).collect()
    }

    /// AS_PATH, and AS4_PATH where a router with two-byte numbers cannot carry ours (RFC 6793 §4.2.2).
    fn as_paths(&self, prepend: u8) -> (AsPath, Option<As4Path>) {
        if self.internal {
            return (AsPath::As4PathSegments(Box::default()), None);
        }
        let length = usize::from(prepend.saturating_add(1));
        let wide = [As4PathSegment::new(AsPathSegmentType::AsSequence, vec![self.local_asn; length])];
        if self.four_byte_asn {
            return (AsPath::as4_path_segments(wide), None);
        }
        let narrow = two_byte_asn(self.local_asn);
        let path =
            AsPath::as2_path_segments([As2PathSegment::new(AsPathSegmentType::AsSequence, vec![narrow; length])]);
        (path, (u32::from(narrow) != self.local_asn).then(|| As4Path::new(wide)))
    }

    /// The value is a float, in bytes per second (draft-ietf-idr-link-bandwidth).
    fn link_bandwidth(&self, megabits: u32) -> Value {
        let bandwidth = NonTransitiveTwoOctetExtendedCommunity::LinkBandwidth {
            global_admin: two_byte_asn(self.local_asn),
            local_admin: (megabits as f32 * BYTES_PER_MEGABIT).to_bits(),
        };
        Value::ExtendedCommunities(ExtendedCommunities::new([ExtendedCommunity::NonTransitiveTwoOctet(bandwidth)]))
    }
}

fn communities(attributes: &Attributes) -> Option<Value> {
    let mut all = attributes.communities.clone();
    all.extend(attributes.graceful_shutdown.then_some(GRACEFUL_SHUTDOWN));
    let all: Vec<_> = all.into_iter().map(Community::new).collect();
    (!all.is_empty()).then(|| Value::Communities(Communities::new(all)))
}

fn large_communities(attributes: &Attributes) -> Option<Value> {
    let all: Vec<_> = attributes.large_communities.iter().map(|&[a, b, c]| LargeCommunity::new(a, b, c)).collect();
    (!all.is_empty()).then(|| Value::LargeCommunities(LargeCommunities::new(all)))
}

/// Adds the flags that the attribute's type prescribes, and a two-byte length if it needs one.
fn attribute(value: Value) -> Option<PathAttribute> {
    let (optional, transitive) = (value.can_be_optional()?, value.can_be_transitive()?);
    let short = PathAttribute::from(optional, transitive, false, false, value).ok()?;
    if short.len() <= 3 + usize::from(u8::MAX) {
        return Some(short);
    }
    PathAttribute::from(optional, transitive, false, true, short.value().clone()).ok()
}

fn update(withdrawn: &[IpNet], attributes: Vec<PathAttribute>, announced: &[IpNet]) -> BgpMessage {
    BgpMessage::Update(BgpUpdateMessage::new(ipv4_nlri(withdrawn), attributes, ipv4_nlri(announced)))
}

fn unreach(withdrawn: MpUnreach) -> BgpMessage {
    update(&[], Vec::from_iter(attribute(Value::MpUnreach(withdrawn))), &[])
}

fn ipv4_nlri(prefixes: &[IpNet]) -> Box<[Ipv4UnicastAddress]> {
    let unicast = |prefix: &IpNet| if let IpNet::V4(prefix) = *prefix { prefix.try_into().ok() } else { None };
    prefixes.iter().filter_map(unicast).map(Ipv4UnicastAddress::new_no_path_id).collect()
}

fn ipv6_nlri(prefixes: &[IpNet]) -> Box<[Ipv6UnicastAddress]> {
    let unicast = |prefix: &IpNet| if let IpNet::V6(prefix) = *prefix { prefix.try_into().ok() } else { None };
    prefixes.iter().filter_map(unicast).map(|prefix| Ipv6UnicastAddress::new(None, prefix)).collect()
}
