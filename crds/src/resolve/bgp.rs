//! Resolves peers, BFD profiles and BGP advertisements.

use std::fmt::Display;
use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use resolved::{BfdProfile, BgpAdvertisement, ConfiguredPeer, Family, PeerAsn, PeerConfig, Selector, Target};

use super::selector;
use crate::bgp_peer::{DynamicASN, GatewayFamily};
use crate::configuration::{Accepted, AcceptedBGPAdvertisement, Content};
use crate::{BFDProfileSpec, BGPAdvertisementSpec, BGPPeerSpec};

/// A value that this release cannot use. In an accepted configuration, it comes from another release.
#[derive(Debug, thiserror::Error)]
#[error("{kind} {name}: {field} {value:?} is not valid; run the operator and the speakers at the same version")]
#[non_exhaustive]
pub struct FieldError {
    kind: &'static str,
    name: String,
    field: &'static str,
    value: String,
}

/// Converts the fields of one object, and names the object in errors.
struct Fields<'a> {
    kind: &'static str,
    name: &'a str,
}

impl Fields<'_> {
    fn error(&self, field: &'static str, value: impl Display) -> FieldError {
        FieldError { kind: self.kind, name: self.name.to_owned(), field, value: value.to_string() }
    }

    fn convert<V: Display + Copy, T>(
        &self,
        field: &'static str,
        value: Option<V>,
        convert: impl Fn(V) -> Option<T>,
    ) -> Result<Option<T>, FieldError> {
        value.map(|value| convert(value).ok_or_else(|| self.error(field, value))).transpose()
    }

    fn number<V: Display + Copy, T: TryFrom<V>>(
        &self,
        field: &'static str,
        value: Option<V>,
    ) -> Result<Option<T>, FieldError> {
        self.convert(field, value, |value| T::try_from(value).ok())
    }

    fn address<T: FromStr>(&self, field: &'static str, text: Option<&str>) -> Result<Option<T>, FieldError> {
        self.convert(field, text, |text| text.parse().ok())
    }

    fn selectors(&self, field: &'static str, written: &[LabelSelector]) -> Result<Vec<Selector>, FieldError> {
        written.iter().map(|written| selector(written).map_err(|operator| self.error(field, operator))).collect()
    }
}

/// The peers of all nodes, sorted by name.
pub fn peers(content: &Content) -> Result<Vec<ConfiguredPeer>, FieldError> {
    let mut peers = content.bgp_peers.iter().map(|accepted| peer(accepted, content)).collect::<Result<Vec<_>, _>>()?;
    peers.sort_by(|left, right| left.config.name.cmp(&right.config.name));
    Ok(peers)
}

/// One peer of the configuration, with its BFD profile.
pub fn peer(accepted: &Accepted<BGPPeerSpec>, content: &Content) -> Result<ConfiguredPeer, FieldError> {
    let (fields, spec) = (Fields { kind: "BGPPeer", name: &accepted.name }, &accepted.spec);
    let find_profile = |name: &str| content.bfd_profiles.iter().find(|profile| profile.name == name);
    let bfd = fields.convert("bfdProfile", text(&spec.bfd_profile), find_profile)?.map(profile).transpose()?;
    Ok(ConfiguredPeer {
        config: PeerConfig { bfd, ..session(&accepted.name, spec)? },
        node_selectors: fields.selectors("nodeSelectors", &spec.node_selectors)?,
        needs_password: spec.password_secret.is_some(),
    })
}

/// The settings that a peer's own spec decides, which are all but the BFD profile and the password.
pub fn session(name: &str, spec: &BGPPeerSpec) -> Result<PeerConfig, FieldError> {
    // No `..`: a new field does not compile until it is resolved, and then until the reset rule lists it.
    let BGPPeerSpec {
        my_asn,
        peer_asn,
        dynamic_asn,
        local_asn,
        source_address,
        peer_port,
        hold_time,
        keepalive_time,
        connect_time,
        router_id,
        bfd_multi_hop,
        bfd_strict_mode,
        enable_graceful_restart,
        ebgp_multi_hop,
        vrf,
        dual_stack_address_family,
        ttl_security,
        // `target` reads these.
        peer_address: _,
        interface: _,
        default_gateway: _,
        // `peer` reads these.
        node_selectors: _,
        bfd_profile: _,
        password_secret: _,
        // These never reach a session. The operator moves an inline password into a Secret.
        password: _,
        disable_mp: _,
        optional: _,
    } = spec;
    let fields = Fields { kind: "BGPPeer", name };
    let local_asn = local_asn.or(*my_asn).ok_or_else(|| fields.error("myASN", ""))?;
    let peer_asn = match dynamic_asn {
        Some(DynamicASN::Internal) => PeerAsn::Internal,
        Some(DynamicASN::External) => PeerAsn::External,
        None => PeerAsn::Exactly(peer_asn.ok_or_else(|| fields.error("peerASN", ""))?),
    };
    let defaults = PeerConfig::new(name, local_asn, peer_asn, target(&fields, spec)?);
    let keepalive_time = fields.convert("keepaliveTime", keepalive_time.as_deref(), timer)?.filter(|it| !it.is_zero());
    let hold_time = fields.convert("holdTime", hold_time.as_deref(), timer)?;
    let own_hold_time = hold_time.or(keepalive_time.map(|time| time.saturating_mul(3)));
    Ok(PeerConfig {
        port: fields.number("peerPort", *peer_port)?.unwrap_or(defaults.port),
        source_address: fields.address("sourceAddress", text(source_address))?,
        router_id: fields.address("routerID", text(router_id))?,
        hold_time: own_hold_time.unwrap_or(defaults.hold_time),
        first_hold_time: if own_hold_time.is_some() { None } else { defaults.first_hold_time },
        keepalive_time,
        connect_time: fields.convert("connectTime", connect_time.as_deref(), timer)?,
        bfd_multihop: *bfd_multi_hop,
        bfd_strict: bfd_strict_mode.unwrap_or_default(),
        graceful_restart: enable_graceful_restart.unwrap_or_default(),
        multihop: ebgp_multi_hop.unwrap_or_default(),
        ttl_security: fields.number("ttlSecurity", *ttl_security)?,
        vrf: text(vrf).map(str::to_owned),
        dual_stack: dual_stack_address_family.unwrap_or_default(),
        ..defaults
    })
}

/// Parses `holdTime`, `keepaliveTime` or `connectTime`. As in Go, zero needs no unit.
#[must_use]
pub fn timer(text: &str) -> Option<Duration> {
    if text == "0" { Some(Duration::ZERO) } else { crate::duration::parse(text) }
}

/// MetalLB's Go types do not distinguish an empty string from an unset field.
fn text(field: &Option<String>) -> Option<&str> {
    field.as_deref().filter(|text| !text.is_empty())
}

fn target(fields: &Fields<'_>, spec: &BGPPeerSpec) -> Result<Target, FieldError> {
    let address = fields.address("peerAddress", text(&spec.peer_address))?;
    Ok(match (address, text(&spec.interface).map(str::to_owned), spec.default_gateway) {
        (Some(IpAddr::V6(address)), Some(interface), _) => Target::LinkLocal { address, interface },
        (Some(address), _, _) => Target::Address(address),
        (None, Some(interface), _) => Target::Unnumbered { interface },
        (None, None, Some(GatewayFamily::IPv4)) => Target::DefaultGateway(Family::V4),
        (None, None, Some(GatewayFamily::IPv6)) => Target::DefaultGateway(Family::V6),
        (None, None, None) => return Err(fields.error("peerAddress", "")),
    })
}

fn profile(accepted: &Accepted<BFDProfileSpec>) -> Result<BfdProfile, FieldError> {
    let (fields, spec) = (Fields { kind: "BFDProfile", name: &accepted.name }, &accepted.spec);
    let (defaults, millis) = (BfdProfile::default(), |millis: u32| Duration::from_millis(millis.into()));
    Ok(BfdProfile {
        receive_interval: spec.receive_interval.map_or(defaults.receive_interval, millis),
        transmit_interval: spec.transmit_interval.map_or(defaults.transmit_interval, millis),
        detect_multiplier: fields
            .number("detectMultiplier", spec.detect_multiplier)?
            .unwrap_or(defaults.detect_multiplier),
        passive: spec.passive_mode.unwrap_or_default(),
        minimum_ttl: fields.number("minimumTtl", spec.minimum_ttl)?.unwrap_or(defaults.minimum_ttl),
    })
}

/// The BGP advertisements, in the order of the configuration.
pub fn advertisements(content: &Content) -> Result<Vec<BgpAdvertisement>, FieldError> {
    content.bgp_advertisements.iter().map(|accepted| advertisement(accepted, content)).collect()
}

/// One BGP advertisement of the configuration.
pub fn advertisement(accepted: &AcceptedBGPAdvertisement, content: &Content) -> Result<BgpAdvertisement, FieldError> {
    let (fields, spec) = (Fields { kind: "BGPAdvertisement", name: &accepted.name }, &accepted.spec);
    let length = |field, family| {
        let length = aggregation_length(spec, family);
        u8::try_from(length).map_err(|_| fields.error(field, length))
    };
    let mut advertisement = BgpAdvertisement {
        pools: accepted.pools.iter().map(|name| name.as_str().into()).collect(),
        node_selectors: fields.selectors("nodeSelectors", &spec.node_selectors)?,
        service_selectors: fields.selectors("serviceSelectors", &spec.service_selectors)?,
        peers: spec.peers.clone(),
        aggregation_length: length("aggregationLength", Family::V4)?,
        aggregation_length_v6: length("aggregationLengthV6", Family::V6)?,
        local_pref: local_pref(spec),
        med: spec.med,
        as_path_prepend: fields.number("asPathPrepend", spec.as_path_prepend)?.unwrap_or_default(),
        weight_by_endpoints: spec.weight_by_endpoints.unwrap_or_default(),
        ..BgpAdvertisement::default()
    };
    for written in &spec.communities {
        let alias = content.communities.iter().find(|alias| alias.name == *written);
        let value = alias.and_then(|alias| alias.value.as_deref()).unwrap_or(written);
        match community(value).ok_or_else(|| fields.error("communities", written))? {
            CommunityValue::Standard(value) => advertisement.communities.insert(value),
            CommunityValue::Large(value) => advertisement.large_communities.insert(value),
        };
    }
    Ok(advertisement)
}

/// The prefix length of an advertisement's routes.
#[must_use]
pub fn aggregation_length(spec: &BGPAdvertisementSpec, family: Family) -> i32 {
    let defaults = BgpAdvertisement::default();
    match family {
        Family::V4 => spec.aggregation_length.unwrap_or(defaults.aggregation_length.into()),
        Family::V6 => spec.aggregation_length_v6.unwrap_or(defaults.aggregation_length_v6.into()),
    }
}

/// The LOCAL_PREF of an advertisement's routes. MetalLB's objects often carry 0 for "unset". On the wire, 0 would make
/// the route lose to every other.
#[must_use]
pub fn local_pref(spec: &BGPAdvertisementSpec) -> u32 {
    spec.local_pref.filter(|preference| *preference != 0).unwrap_or(resolved::DEFAULT_LOCAL_PREF)
}

/// A community as it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CommunityValue {
    /// RFC 1997, as `high << 16 | low`.
    Standard(u32),
    /// RFC 8092.
    Large([u32; 3]),
}

/// Parses `65535:65282` or `large:64500:1:2`.
#[must_use]
pub fn community(text: &str) -> Option<CommunityValue> {
    match text.split(':').collect::<Vec<_>>()[..] {
        // Rust's parser of numbers would accept the sign.
        _ if text.contains('+') => None,
        ["large", global, first, second] => {
            Some(CommunityValue::Large([global.parse().ok()?, first.parse().ok()?, second.parse().ok()?]))
        }
        [high, low] => {
            let (high, low): (u16, u16) = (high.parse().ok()?, low.parse().ok()?);
            Some(CommunityValue::Standard(u32::from(high) << 16 | u32::from(low)))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
