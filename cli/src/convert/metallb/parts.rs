//! Pools, peers, BFD profiles and route attributes, which MetalLB's custom resources and its old ConfigMap share.
//!
//! The rules of the mapping are those of [`operator_core::stack::input::metallb`]. This module adds the warnings.

use std::net::IpAddr;

use ipnet::IpNet;
use operator_core::stack::input::metallb::{is_unset_timer, legacy, single_addresses};
use serde_json::{Value, json};

use crate::convert::addresses::Addresses;
use crate::convert::draft::{Draft, without_defaults};
use crate::convert::source::Field;
use crate::convert::{password, selector};

/// The field that a custom resource calls `key`.
///
/// Only the spelling of its own format had an effect in MetalLB, so the other one stays unread and gets a warning.
fn pick<'a>(spec: &Field<'a>, key: &str) -> Field<'a> {
    spec.get(if spec.is_in_resource() { key } else { legacy::spelling(key) })
}

pub(super) fn pool(name: &str, spec: &Field<'_>, draft: &mut Draft) -> Option<String> {
    let allocation = spec.get("serviceAllocation");
    // An empty selector adds all namespaces to those named, so it must stay in the list.
    let namespaces: Vec<_> = allocation.get("namespaceSelectors").items().iter().map(selector::read).collect();
    let addresses = spec.get("addresses");
    let entries = addresses.items().into_iter().filter_map(|entry| entry.value.as_str());
    let has_node_address = single_addresses(entries).any(|address| draft.node_addresses.contains(&address));
    let fields = json!({
        "allowNodeAddresses": has_node_address.then_some(true),
        "autoAssign": pick(spec, "autoAssign").flag(),
        "avoidBuggyIPs": pick(spec, "avoidBuggyIPs").flag(),
        "serviceAllocation": without_defaults(json!({
            "priority": allocation.get("priority").number(),
            "namespaces": allocation.get("namespaces").texts(),
            "namespaceSelectors": namespaces,
            "serviceSelectors": selector::read_all(&allocation.get("serviceSelectors")),
        })),
    });
    draft.add_pool(&addresses, name, Addresses::read(&addresses), fields)
}

pub(super) fn route_attributes(spec: &Field<'_>) -> Value {
    json!({
        "aggregationLength": pick(spec, "aggregationLength").number(),
        "aggregationLengthV6": pick(spec, "aggregationLengthV6").number(),
        "asPathPrepend": spec.get("asPathPrepend").number(),
        "localPref": pick(spec, "localPref").number(),
        "communities": spec.get("communities").texts(),
    })
}

pub(super) fn peer(spec: &Field<'_>, draft: &Draft) -> Value {
    let hold_time = pick(spec, "holdTime");
    let mut peer = json!({
        "peerAddress": pick(spec, "peerAddress").text(),
        "peerASN": pick(spec, "peerASN").number(),
        "myASN": pick(spec, "myASN").number(),
        "peerPort": pick(spec, "peerPort").number(),
        "sourceAddress": pick(spec, "sourceAddress").text(),
        "holdTime": timer(&hold_time),
        "keepaliveTime": timer(&pick(spec, "keepaliveTime")),
        "routerID": pick(spec, "routerID").text(),
        "nodeSelectors": selector::read_all(&pick(spec, "nodeSelectors")),
        "bfdProfile": pick(spec, "bfdProfile").text(),
        "ebgpMultiHop": pick(spec, "ebgpMultiHop").flag(),
        "dynamicASN": spec.get("dynamicASN").text(),
        "localASN": spec.get("localASN").number(),
        "interface": spec.get("interface").text(),
        "connectTime": timer(&spec.get("connectTime")),
        "enableGracefulRestart": spec.get("enableGracefulRestart").flag(),
        "vrf": spec.get("vrf").text(),
        "dualStackAddressFamily": spec.get("dualStackAddressFamily").flag(),
    });
    // MetalLB ignores both.
    spec.skip_all(&["disableMP", "passwordSecret.namespace"]);
    password::copy(&spec.get("password"), &mut peer);
    password::copy_secret(&spec.at("passwordSecret.name"), &mut peer);
    if hold_time.is_set() && peer["holdTime"].is_null() {
        hold_time.warn("is taken as unset, which is 9s, or 90s if the router refuses that; write `holdTime: 0s` for a session without keepalives");
    }
    if needs_multi_hop(&peer, draft) {
        pick(spec, "peerAddress").warn(
            "seems to lie outside the nodes' subnet, which only MetalLB's native BGP allowed; set `ebgpMultiHop: true`",
        );
    }
    peer
}

/// Whether an external peer without `ebgpMultiHop` is far from every known address of a node. The input has no subnets,
/// so only a router outside their /16 or /64 counts.
fn needs_multi_hop(peer: &Value, draft: &Draft) -> bool {
    let address = |field: &str| peer[field].as_str()?.parse::<IpAddr>().ok();
    let is_single_hop = peer["myASN"] != peer["peerASN"] && peer["ebgpMultiHop"] != true;
    let Some(router) = address("peerAddress").filter(|_| is_single_hop) else { return false };
    let neighborhood = IpNet::new_assert(router, if router.is_ipv4() { 16 } else { 64 });
    let own = draft.node_addresses.iter().copied().chain(address("sourceAddress"));
    let mut own = own.filter(|address| address.is_ipv4() == router.is_ipv4()).peekable();
    own.peek().is_some() && !own.any(|address| neighborhood.contains(&address))
}

fn timer(field: &Field<'_>) -> Option<String> {
    field.text().filter(|text| !is_unset_timer(text))
}

pub(super) fn bfd_profile(spec: &Field<'_>) -> Value {
    let (echo, echo_interval) = (pick(spec, "echoMode"), pick(spec, "echoInterval"));
    if echo.is_on(false) {
        echo.warn("lbstack sends no BFD echo packets; failures are detected by the other intervals alone");
    } else {
        echo_interval.skip();
    }
    json!({
        "receiveInterval": pick(spec, "receiveInterval").number(),
        "transmitInterval": pick(spec, "transmitInterval").number(),
        "detectMultiplier": pick(spec, "detectMultiplier").number(),
        "passiveMode": pick(spec, "passiveMode").flag(),
        "minimumTtl": pick(spec, "minimumTtl").number(),
    })
}
