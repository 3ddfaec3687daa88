//! Pools, peers, BFD profiles and route attributes, which MetalLB's custom resources and its old ConfigMap share.
//!
//! Where two keys are given, the second is the ConfigMap's spelling.

use crds::duration;
use serde_json::{Value, json};

use crate::convert::addresses::Addresses;
use crate::convert::draft::{Draft, without_defaults};
use crate::convert::source::Field;
use crate::convert::{password, selector};

/// The field that a custom resource calls `key` and the ConfigMap calls `legacy_key`.
///
/// Only the spelling of its own format had an effect in MetalLB, so the other one stays unread and gets a warning.
fn pick<'a>(spec: &Field<'a>, key: &str, legacy_key: &str) -> Field<'a> {
    spec.get(if spec.is_in_resource() { key } else { legacy_key })
}

pub(super) fn pool(name: &str, spec: &Field<'_>, draft: &mut Draft) -> Option<String> {
    let allocation = spec.get("serviceAllocation");
    // An empty selector adds all namespaces to those named, so it must stay in the list.
    let namespaces: Vec<_> = allocation.get("namespaceSelectors").items().iter().map(selector::read).collect();
    let fields = json!({
        "autoAssign": pick(spec, "autoAssign", "auto-assign").flag(),
        "avoidBuggyIPs": pick(spec, "avoidBuggyIPs", "avoid-buggy-ips").flag(),
        "serviceAllocation": without_defaults(json!({
            "priority": allocation.get("priority").number(),
            "namespaces": allocation.get("namespaces").texts(),
            "namespaceSelectors": namespaces,
            "serviceSelectors": selector::read_all(&allocation.get("serviceSelectors")),
        })),
    });
    let addresses = spec.any(&["addresses", "cidr"]);
    draft.add_pool(&addresses, name, Addresses::read(&addresses), fields)
}

pub(super) fn route_attributes(spec: &Field<'_>) -> Value {
    json!({
        "aggregationLength": pick(spec, "aggregationLength", "aggregation-length").number(),
        "aggregationLengthV6": pick(spec, "aggregationLengthV6", "aggregation-length-v6").number(),
        "localPref": pick(spec, "localPref", "localpref").number(),
        "communities": spec.get("communities").texts(),
    })
}

pub(super) fn peer(spec: &Field<'_>) -> Value {
    let hold_time = pick(spec, "holdTime", "hold-time");
    let mut peer = json!({
        "peerAddress": pick(spec, "peerAddress", "peer-address").text(),
        "peerASN": pick(spec, "peerASN", "peer-asn").number(),
        "myASN": pick(spec, "myASN", "my-asn").number(),
        "peerPort": pick(spec, "peerPort", "peer-port").number(),
        "sourceAddress": pick(spec, "sourceAddress", "source-address").text(),
        "holdTime": timer(&hold_time),
        "keepaliveTime": timer(&pick(spec, "keepaliveTime", "keepalive-time")),
        "routerID": pick(spec, "routerID", "router-id").text(),
        "nodeSelectors": selector::read_all(&pick(spec, "nodeSelectors", "node-selectors")),
        "bfdProfile": pick(spec, "bfdProfile", "bfd-profile").text(),
        "ebgpMultiHop": pick(spec, "ebgpMultiHop", "ebgp-multihop").flag(),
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
    warn_of_ttl(spec, &peer);
    peer
}

/// A duration. MetalLB's conversion webhook writes `0s` for timers that were never set.
fn timer(field: &Field<'_>) -> Option<String> {
    field.text().filter(|text| text != "0" && duration::parse(text).is_none_or(|time| !time.is_zero()))
}

/// MetalLB's native BGP reached distant routers by default. With FRR, which these fields need, it did not.
fn warn_of_ttl(spec: &Field<'_>, peer: &Value) {
    let needs_frr = ["bfdProfile", "keepaliveTime", "connectTime", "interface", "dynamicASN", "vrf"];
    let is_direct = peer["ebgpMultiHop"].is_null() || peer["ebgpMultiHop"] == false;
    if is_direct && peer["myASN"] != peer["peerASN"] && needs_frr.iter().all(|key| peer[*key].is_null()) {
        pick(spec, "peerAddress", "peer-address").warn(
            "MetalLB's native BGP did not limit the TTL; set `ebgpMultiHop: true` if this router is not on the nodes' \
             own subnet",
        );
    }
}

pub(super) fn bfd_profile(spec: &Field<'_>) -> Value {
    let (echo, echo_interval) = (pick(spec, "echoMode", "echo-mode"), pick(spec, "echoInterval", "echo-interval"));
    if echo.is_on(false) {
        echo.warn("lbstack sends no BFD echo packets; failures are detected by the other intervals alone");
    } else {
        echo_interval.skip();
    }
    json!({
        "receiveInterval": pick(spec, "receiveInterval", "receive-interval").number(),
        "transmitInterval": pick(spec, "transmitInterval", "transmit-interval").number(),
        "detectMultiplier": pick(spec, "detectMultiplier", "detect-multiplier").number(),
        "passiveMode": pick(spec, "passiveMode", "passive-mode").flag(),
        "minimumTtl": pick(spec, "minimumTtl", "minimum-ttl").number(),
    })
}
