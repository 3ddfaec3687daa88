//! A neighbour in GoBGP's data model, which both OpenELB and PureLB expose in their custom resources.

use operator_core::address::Family;
use serde_json::{Value, json};

use super::draft::Draft;
use super::password;
use super::source::Field;

/// Converts a neighbour, or returns `None` if it is shut down.
///
/// `layers` holds the neighbour, then the peer group that it inherits from. The caller sets `myASN` where it is null.
pub(super) fn peer(layers: &[Field<'_>], draft: &mut Draft) -> Option<Value> {
    let find = |paths: &[&str]| {
        let candidates: Vec<_> = layers.iter().map(|layer| layer.any(paths)).collect();
        candidates.iter().find(|field| field.is_set()).unwrap_or(&candidates[0]).clone()
    };
    let setting = |key: &str| find(&[&format!("conf.{key}"), &format!("config.{key}")]);
    if setting("adminDown").is_on(false) {
        setting("adminDown").warn("the peer is shut down, so it is left out");
        layers[0].skip();
        return None;
    }
    let mut peer = json!({
        "peerAddress": setting("neighborAddress").text(),
        "interface": setting("neighborInterface").text(),
        "vrf": setting("vrf").text(),
        "peerASN": find(&["conf.peerAs", "config.peerAs", "config.peerAsn"]).number(),
        "myASN": find(&["conf.localAs", "config.localAs", "config.localAsn"]).number(),
        "peerPort": find(&["transport.remotePort"]).number(),
        "sourceAddress": find(&["transport.localAddress"]).text(),
        "holdTime": find(&["timers.config.holdTime"]).seconds(),
        "keepaliveTime": find(&["timers.config.keepaliveInterval"]).seconds(),
        "connectTime": find(&["timers.config.connectRetry"]).seconds(),
        "ebgpMultiHop": find(&["ebgpMultihop.enabled"]).flag(),
        "enableGracefulRestart": find(&["gracefulRestart.enabled"]).flag(),
    });
    setting("description").skip();
    find(&["ebgpMultihop.multihopTtl"]).skip();
    password::copy(&setting("authPassword"), &mut peer);
    let secret = setting("authPasswordSecretRef");
    password::copy_secret(&secret.get("name"), &mut peer);
    secret.skip();
    let passive = find(&["transport.passiveMode"]);
    if passive.is_on(false) {
        passive.warn("lbstack always opens the connection; the router must accept it");
    }
    let families = families(&find(&["afiSafis"]));
    peer["dualStackAddressFamily"] = draft.needs_both_families(&peer, &find(&["afiSafis"]), &families).into();
    let bfd = find(&["bfd"]);
    if bfd.get("enabled").is_on(false) {
        peer["bfdProfile"] = draft.add_bfd_profile("bfd", bfd_profile(&bfd)).into();
    }
    layers.iter().for_each(Field::skip_disabled);
    Some(peer)
}

/// The enabled unicast families.
fn families(list: &Field<'_>) -> Vec<Family> {
    let family = |entry: &Field<'_>| {
        entry.get("addPaths").warn_if_set(ADD_PATH);
        let family = entry.any(&["config.family.afi", "family"]);
        entry.at("config.family.safi").skip();
        let enabled = match family.text()?.as_str() {
            "AFI_IP" | "ipv4-unicast" => Family::V4,
            "AFI_IP6" | "ipv6-unicast" => Family::V6,
            _ => {
                family.warn("lbstack announces only IPv4 and IPv6 unicast routes");
                return None;
            }
        };
        entry.any(&["config.enabled", "enabled"]).is_on(true).then_some(enabled)
    };
    list.items().iter().filter_map(family).collect()
}

pub(super) const ADD_PATH: &str =
    "lbstack has no Add-Path: each node announces only itself, so the router needs a session with every node";

/// GoBGP counts in microseconds, and its intervals default to one second.
fn bfd_profile(bfd: &Field<'_>) -> Value {
    let milliseconds = |key: &str| {
        let field = bfd.get(key);
        let microseconds = field.number();
        if microseconds.is_string() {
            field.warn("the variable counts microseconds and cannot be kept; 1000 ms is assumed");
        }
        microseconds.as_i64().map_or(1000, |microseconds| microseconds / 1000)
    };
    json!({
        "transmitInterval": milliseconds("desiredMinimumTxInterval"),
        "receiveInterval": milliseconds("requiredMinimumReceive"),
        "detectMultiplier": bfd.get("detectionMultiplier").number(),
    })
}

/// Warns that the old product listened for BGP connections on this port.
pub(super) fn warn_of_listening(port: &Field<'_>) {
    port.warn_if_set("lbstack does not listen; it connects to the router, which must accept that and not only dial");
}
