//! The bounds of numbers, string lengths and list sizes.
//!
//! Numbers have the bounds of the protocol, which are also MetalLB's, except that MetalLB limits `peerPort` to 16384.
//! Lengths and sizes limit the cost of the CEL rules: the API server multiplies each rule's worst case by the sizes of
//! the enclosing lists, and rejects a CRD that exceeds its budget.

use super::parts::{Form, Part, each_part};
use super::path::at;
use crate::stack::LOG_LEVELS;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{JSON, JSONSchemaProps};
use serde_json::json;

/// The highest AS number (RFC 6793).
const LAST_ASN: f64 = 4_294_967_295.0;
/// A pool entry can hold five full IPv4 ranges with commas. Longer entries would exceed the CEL cost budget.
const RANGE_LENGTH: i64 = 160;
/// A reservation entry can hold one address of each family, a separator and some spaces.
const RESERVED_LENGTH: i64 = 64;
/// Eight groups of four digits.
const ADDRESS_LENGTH: i64 = 39;
/// The longest object name (an RFC 1123 subdomain).
const NAME_LENGTH: i64 = 253;
/// The longest namespace name (an RFC 1123 label).
const LABEL_LENGTH: i64 = 63;
/// The longest interface name, including alternative names (`ALTIFNAMSIZ`).
const INTERFACE_LENGTH: i64 = 127;
/// Fits `2562047h47m16.854775807s`, the longest duration in Go.
const DURATION_LENGTH: i64 = 32;
/// `large:4294967295:4294967295:4294967295`, or an alias.
const COMMUNITY_LENGTH: i64 = 63;

enum Bound {
    /// The inclusive minimum and maximum of a number.
    Number(f64, f64),
    /// The maximum length of a string, in characters.
    Length(i64),
    /// The maximum size of a list.
    Count(i64),
    /// The maximum size of a list that must not be empty.
    CountFromOne(i64),
    /// The allowed values of a string.
    Words(&'static [&'static str]),
}
use Bound::{Count, CountFromOne, Length, Number, Words};

/// Sets all bounds of `kind`.
pub(super) fn set(kind: &str, schema: &mut JSONSchemaProps) {
    each_part(kind, schema, |part, form, spec| {
        for (path, bound) in bounds(part) {
            bound.apply(at(spec, path));
        }
        if part == Part::Pool {
            ranges(form).into_iter().for_each(|(path, bound)| bound.apply(at(spec, path)));
        }
        if form == Form::Inline && !matches!(part, Part::Stack | Part::Communities) {
            Length(NAME_LENGTH).apply(at(spec, "name"));
        }
    });
}

impl Bound {
    fn apply(self, field: &mut JSONSchemaProps) {
        match self {
            Number(least, greatest) => (field.minimum, field.maximum) = (Some(least), Some(greatest)),
            Length(longest) => field.max_length = Some(longest),
            Count(most) => field.max_items = Some(most),
            CountFromOne(most) => (field.min_items, field.max_items) = (Some(1), Some(most)),
            Words(words) => field.enum_ = Some(words.iter().map(|word| JSON(json!(word))).collect()),
        }
    }
}

/// A stack holds many pools, so the cost budget allows fewer entries per pool than in an `IPAddressPool`.
fn ranges(form: Form) -> [(&'static str, Bound); 3] {
    let reserved = |most| ("reservations[].addresses", CountFromOne(most));
    match form {
        Form::Direct => [("addresses", CountFromOne(1024)), ("exclude", Count(1024)), reserved(8)],
        Form::Inline => [("addresses", Count(60)), ("exclude", Count(60)), reserved(2)],
    }
}

fn bounds(part: Part) -> Vec<(&'static str, Bound)> {
    match part {
        Part::Pool => pool(),
        Part::L2Advertisement => l2_advertisement(),
        Part::BGPAdvertisement => bgp_advertisement(),
        Part::BGPPeer => bgp_peer(),
        Part::BFDProfile => bfd_profile(),
        Part::Communities => vec![
            ("communities", Count(200)),
            ("communities[].name", Length(COMMUNITY_LENGTH)),
            ("communities[].value", Length(COMMUNITY_LENGTH)),
        ],
        Part::Stack => stack(),
        Part::Speaker => vec![("nodeName", Length(NAME_LENGTH))],
    }
}

fn pool() -> Vec<(&'static str, Bound)> {
    vec![
        ("addresses[]", Length(RANGE_LENGTH)),
        ("exclude[]", Length(RANGE_LENGTH)),
        ("serviceAllocation.namespaces[]", Length(LABEL_LENGTH)),
        // A quota of 0 would duplicate the namespace restriction. The maximum is that of `i32`.
        ("serviceAllocation.quota", Number(1.0, 2_147_483_647.0)),
        ("protectedPorts", Count(100)),
        ("protectedPorts[].port", Number(1.0, 65535.0)),
        ("reservations", Count(100)),
        ("reservations[].service", Length(2 * LABEL_LENGTH + 1)),
        ("reservations[].addresses[]", Length(RESERVED_LENGTH)),
    ]
}

fn l2_advertisement() -> Vec<(&'static str, Bound)> {
    vec![
        ("ipAddressPools", Count(256)),
        ("ipAddressPools[]", Length(NAME_LENGTH)),
        ("interfaces", Count(256)),
        ("interfaces[]", Length(INTERFACE_LENGTH)),
        ("interfacePatterns", Count(32)),
        ("interfacePatterns[]", Length(256)),
        ("gateways", Count(2)),
        ("gateways[]", Length(ADDRESS_LENGTH)),
        ("preferredNodeSelectors[].weight", Number(1.0, 100.0)),
    ]
}

fn bgp_advertisement() -> Vec<(&'static str, Bound)> {
    vec![
        ("aggregationLength", Number(1.0, 32.0)),
        ("aggregationLengthV6", Number(1.0, 128.0)),
        ("localPref", Number(0.0, LAST_ASN)),
        ("med", Number(0.0, LAST_ASN)),
        ("asPathPrepend", Number(0.0, 10.0)),
        ("communities", Count(40)),
        ("communities[]", Length(COMMUNITY_LENGTH)),
        ("ipAddressPools", Count(256)),
        ("ipAddressPools[]", Length(NAME_LENGTH)),
        ("peers", Count(256)),
        ("peers[]", Length(NAME_LENGTH)),
    ]
}

fn bgp_peer() -> Vec<(&'static str, Bound)> {
    vec![
        ("myASN", Number(1.0, LAST_ASN)),
        ("peerASN", Number(1.0, LAST_ASN)),
        ("localASN", Number(1.0, LAST_ASN)),
        // An address, `%` and an interface (`IFNAMSIZ`).
        ("peerAddress", Length(ADDRESS_LENGTH + 16)),
        ("interface", Length(INTERFACE_LENGTH)),
        ("sourceAddress", Length(ADDRESS_LENGTH)),
        ("peerPort", Number(1.0, 65535.0)),
        ("holdTime", Length(DURATION_LENGTH)),
        ("keepaliveTime", Length(DURATION_LENGTH)),
        ("connectTime", Length(DURATION_LENGTH)),
        ("routerID", Length(ADDRESS_LENGTH)),
        // RFC 2385 leaves the length open; Linux takes 80 bytes (`TCP_MD5SIG_MAXKEYLEN`).
        ("password", Length(80)),
        ("passwordSecret.name", Length(NAME_LENGTH)),
        ("bfdProfile", Length(NAME_LENGTH)),
        ("vrf", Length(INTERFACE_LENGTH)),
        ("ttlSecurity", Number(1.0, 254.0)),
    ]
}

fn bfd_profile() -> Vec<(&'static str, Bound)> {
    vec![
        ("receiveInterval", Number(10.0, 60000.0)),
        ("transmitInterval", Number(10.0, 60000.0)),
        ("echoInterval", Number(10.0, 60000.0)),
        ("detectMultiplier", Number(2.0, 255.0)),
        ("minimumTtl", Number(1.0, 254.0)),
    ]
}

fn stack() -> Vec<(&'static str, Bound)> {
    vec![
        ("interval", Length(DURATION_LENGTH)),
        ("drainFor", Length(DURATION_LENGTH)),
        ("loadBalancerClass", Length(NAME_LENGTH + LABEL_LENGTH + 1)),
        ("pools", Count(100)),
        ("l2Advertisements", Count(100)),
        ("bgpPeers", Count(200)),
        ("bgpAdvertisements", Count(100)),
        ("bfdProfiles", Count(100)),
        ("apiServer.addresses", Count(2)),
        ("apiServer.addresses[]", Length(ADDRESS_LENGTH)),
        ("apiServer.extraPorts", Count(16)),
        ("apiServer.extraPorts[]", Number(1.0, 65535.0)),
        ("speakers.excludeInterfaces", Count(64)),
        ("speakers.excludeInterfaces[]", Length(256)),
        ("speakers.drainOn.taints", Count(64)),
        ("speakers.drainOn.taints[]", Length(NAME_LENGTH + LABEL_LENGTH + 1)),
        ("speakers.logLevel", Words(&LOG_LEVELS)),
        ("speakers.metricsTLSSecret", Length(NAME_LENGTH)),
        ("speakers.ports.metrics", Number(0.0, 65535.0)),
        ("speakers.ports.gossip", Number(1.0, 65535.0)),
        ("valuesFrom", Count(16)),
        ("valuesFrom[].kind", Words(&["ConfigMap"])),
        ("valuesFrom[].name", Length(NAME_LENGTH)),
        ("valuesFrom[].valuesKey", Length(NAME_LENGTH)),
    ]
}
