//! Validates a BGP peer and separates it from its password.

use super::scope::Scope;
use crate::stack::error::one_of;
use crate::stack::input::password::{MAX_LENGTH, Password, Passwords, SECRET_KEY, SECRET_TYPE, reference};
use crds::BGPPeerSpec;
use crds::bgp_peer::GatewayFamily;
use crds::condition::Reason;
use crds::configuration::Accepted;
use crds::resolve;
use crds::selector::certainly_overlap;
use resolved::PeerConfig;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

/// The shortest hold time other than zero (RFC 4271 §4.2).
const MIN_HOLD_TIME: Duration = Duration::from_secs(3);
/// The longest time that the two bytes of the hold time can express.
const MAX_TIME: Duration = Duration::from_secs(65_535);

/// The objects that a peer may name or conflict with.
pub(super) struct Known<'a> {
    pub(super) profiles: &'a BTreeSet<&'a str>,
    pub(super) secrets: &'a Passwords,
    /// The peers accepted so far.
    pub(super) peers: &'a [Accepted<BGPPeerSpec>],
    pub(super) sessions: &'a Sessions,
}

/// The session of each accepted peer. Each new peer is compared with all of them, so they are resolved only once.
#[derive(Default)]
pub(super) struct Sessions(Vec<Option<PeerConfig>>);

impl Sessions {
    /// Takes the accepted peers, of which only the last ones can be new.
    pub(super) fn follow(&mut self, peers: &[Accepted<BGPPeerSpec>]) -> &Self {
        let new = &peers[self.0.len()..];
        self.0.extend(new.iter().map(|peer| resolve::session("", &peer.spec).ok()));
        self
    }
}

/// Returns the peer as the configuration holds it, and its password. Both are valid only if no error was reported.
pub(super) fn parse(
    written: &BGPPeerSpec,
    known: &Known<'_>,
    scope: &mut Scope<'_, '_>,
) -> (BGPPeerSpec, Option<Password>) {
    let password = password(written, known.secrets, scope);
    let password_secret = password.is_some().then(reference);
    let mut spec = BGPPeerSpec { password: None, password_secret, ..written.clone() };
    scope.check_bounds("bgpPeers", &spec);
    scope.check_selectors("nodeSelectors", &spec.node_selectors);
    check_identity(&spec, scope);
    split_zone(&mut spec, scope);
    check_addresses(&spec, scope);
    check_timers(&spec, scope);
    if let Some(profile) = spec.bfd_profile.as_deref().filter(|name| !known.profiles.contains(name)) {
        // A second word may come from the next line, and so be the password.
        let shown = if profile.contains(char::is_whitespace) { "" } else { profile };
        scope.conflict("bfdProfile", shown, Reason::ReferenceNotFound, one_of("BFD profiles", known.profiles));
    }
    if let Some(other) = duplicate(&spec, known) {
        let why = format!(
            "peer {} connects the same nodes to the same router, which allows only one session; remove one of the two, \
             or give them different nodeSelectors or sourceAddresses",
            other.name
        );
        scope.conflict("", spec.peer_address.as_deref().unwrap_or_default(), Reason::InvalidValue, why);
    }
    (spec, password)
}

/// No error may quote the password.
fn password(spec: &BGPPeerSpec, secrets: &Passwords, scope: &mut Scope<'_, '_>) -> Option<Password> {
    let inline = spec.password.as_deref().filter(|text| !text.is_empty()).map(Password::from);
    let secret = spec.password_secret.as_ref().and_then(|secret| secret.name.as_deref());
    let Some(name) = secret.filter(|name| !name.is_empty()) else {
        if inline.as_ref().is_some_and(|password| !password.is_usable()) {
            scope.invalid("password", "", format!("is longer than {MAX_LENGTH} bytes; shorten it"));
        }
        return inline;
    };
    if inline.is_some() {
        scope.invalid("passwordSecret", name, "excludes password; remove one of the two");
    }
    let found = secrets.get(name);
    match found {
        None => {
            let why = format!(
                "the operator's namespace has no Secret of this name and of type {SECRET_TYPE}; create it with the key \
                 {SECRET_KEY}"
            );
            scope.conflict("passwordSecret.name", name, Reason::ReferenceNotFound, why);
        }
        Some(password) if !password.is_usable() => {
            let why = format!("the key {SECRET_KEY} of this Secret must hold 1 to {MAX_LENGTH} bytes; correct it");
            scope.conflict("passwordSecret.name", name, Reason::InvalidValue, why);
        }
        Some(_) => {}
    }
    found.cloned()
}

fn check_identity(spec: &BGPPeerSpec, scope: &mut Scope<'_, '_>) {
    if spec.my_asn.is_none() {
        scope.missing("myASN", "is required; set it to the AS number of the nodes");
    }
    match (spec.peer_asn, spec.dynamic_asn) {
        (None, None) => scope.missing("peerASN", "is required; set it to the router's AS number, or set dynamicASN"),
        (Some(_), Some(_)) => scope.invalid("dynamicASN", "", "excludes peerASN; remove one of the two"),
        (Some(_), None) if spec.peer_asn == spec.my_asn && spec.ebgp_multi_hop == Some(true) => {
            let why = "is for external peers; remove it, because an internal peer may be any number of hops away";
            scope.invalid("ebgpMultiHop", "", why);
        }
        (Some(_), None) | (None, Some(_)) => {}
    }
    if let Some(id) = &spec.router_id
        && !id.parse::<Ipv4Addr>().is_ok_and(|id| !id.is_unspecified())
    {
        scope.invalid("routerID", id, "is not a BGP identifier; write it like an IPv4 address other than 0.0.0.0");
    }
}

/// Moves the zone of `fe80::1%eth0` to `interface`.
fn split_zone(spec: &mut BGPPeerSpec, scope: &mut Scope<'_, '_>) {
    let written = spec.peer_address.clone().unwrap_or_default();
    let Some((address, zone)) = written.split_once('%') else { return };
    if spec.interface.is_some() {
        scope.invalid("peerAddress", &written, "names an interface, and so does the field interface; remove one");
    }
    (spec.peer_address, spec.interface) = (Some(address.to_owned()), Some(zone.to_owned()));
}

fn check_addresses(spec: &BGPPeerSpec, scope: &mut Scope<'_, '_>) {
    let peer = address("peerAddress", spec.peer_address.as_deref(), scope);
    let source = address("sourceAddress", spec.source_address.as_deref(), scope);
    let has_target = spec.peer_address.is_some() || spec.interface.is_some();
    match (has_target, spec.default_gateway) {
        (false, None) => scope.missing("peerAddress", "is required, unless interface or defaultGateway is set"),
        (true, Some(_)) => scope.invalid("defaultGateway", "", "excludes peerAddress and interface; remove it or them"),
        (true, None) | (false, Some(_)) => {}
    }
    if spec.interface.as_deref() == Some("") {
        scope.invalid("interface", "", "is empty; name the interface that leads to the router");
    }
    if let Some(peer) = peer {
        let is_link_local = matches!(peer, IpAddr::V6(address) if address.is_unicast_link_local());
        if is_link_local && spec.interface.is_none() {
            scope.missing("interface", "is required with a link-local peerAddress; set it, or write fe80::1%eth0");
        } else if let Some(interface) = spec.interface.as_deref().filter(|_| !is_link_local) {
            scope.invalid("interface", interface, "excludes a peerAddress that is not link-local; remove one of them");
        }
    }
    let is_ipv4 = peer.map_or(spec.default_gateway == Some(GatewayFamily::IPv4), |peer| peer.is_ipv4());
    if let Some(source) = source.filter(|source| source.is_ipv4() != is_ipv4) {
        scope.invalid("sourceAddress", &source.to_string(), "must be of the same family as the router's address");
    }
}

fn address(field: &str, text: Option<&str>, scope: &mut Scope<'_, '_>) -> Option<IpAddr> {
    let text = text?;
    let address = text.parse::<IpAddr>().ok().filter(|address| !address.is_unspecified() && !address.is_multicast());
    if address.is_none() {
        scope.invalid(field, text, "is not a unicast address; write one such as 192.0.2.1 or 2001:db8::1");
    }
    address
}

fn check_timers(spec: &BGPPeerSpec, scope: &mut Scope<'_, '_>) {
    let mut timer = |field: &str, text: &Option<String>, is_valid: &dyn Fn(Duration) -> bool, expected: &str| {
        let text = text.as_deref()?;
        let time = resolve::timer(text).filter(|time| *time <= MAX_TIME && is_valid(*time));
        if time.is_none() {
            scope.invalid(field, text, format!("must be {expected}"));
        }
        time
    };
    let is_hold_time = |time: Duration| time.is_zero() || time >= MIN_HOLD_TIME;
    let hold = timer("holdTime", &spec.hold_time, &is_hold_time, "0s (no keepalives) or 3s to 65535s, such as 90s");
    match hold {
        Some(hold) => timer("keepaliveTime", &spec.keepalive_time, &|time| time <= hold, "holdTime or less"),
        // The hold time is three times the keepalive time then.
        None => timer("keepaliveTime", &spec.keepalive_time, &|time| is_hold_time(time * 3), "0s, or 1s or more"),
    };
    let is_whole_seconds = |time: Duration| !time.is_zero() && time.subsec_nanos() == 0;
    timer("connectTime", &spec.connect_time, &is_whole_seconds, "whole seconds from 1s to 65535s");
}

/// Finds a peer for which some node would open a session between the same two endpoints.
fn duplicate<'a>(spec: &BGPPeerSpec, known: &Known<'a>) -> Option<&'a Accepted<BGPPeerSpec>> {
    let session = resolve::session("", spec).ok()?;
    let mut others = known.peers.iter().zip(&known.sessions.0);
    let found = others.find(|(other, theirs)| {
        theirs.as_ref().is_some_and(|theirs| theirs.has_same_endpoints(&session))
            && certainly_overlap(&spec.node_selectors, &other.spec.node_selectors)
    });
    found.map(|(other, _)| other)
}
