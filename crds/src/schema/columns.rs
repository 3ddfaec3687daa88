//! The columns of `kubectl get`: MetalLB's columns for its kinds, followed by Ready, Status and Age.
//!
//! A pool shows its usage within 120 characters. MetalLB's pool columns repeat the spec, so they appear only in `-o
//! wide`.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceColumnDefinition;

/// A column's name, type and JSON path. A name that ends in [`WIDE`] appears only in `-o wide`.
type Column = (&'static str, &'static str, &'static str);

/// Marks a column for `-o wide`.
const WIDE: &str = "*";

/// Returns the columns of `kind` in order.
pub(super) fn of(kind: &str) -> Vec<CustomResourceColumnDefinition> {
    // Scripts read columns by position, so a column that a released kind gains comes last.
    let added = (kind == "Speaker").then_some(&("Unannounced", "integer", ".status.unannouncedCount"));
    own(kind).iter().chain(&CLOSING).chain(added).map(definition).collect()
}

fn definition(&(name, type_, json_path): &Column) -> CustomResourceColumnDefinition {
    CustomResourceColumnDefinition {
        name: name.trim_end_matches(WIDE).to_owned(),
        type_: type_.to_owned(),
        json_path: json_path.to_owned(),
        priority: name.ends_with(WIDE).then_some(1),
        ..Default::default()
    }
}

const CLOSING: [Column; 3] = [
    ("Ready", "string", r#".status.conditions[?(@.type=="Ready")].status"#),
    ("Status", "string", r#".status.conditions[?(@.type=="Ready")].message"#),
    ("Age", "date", ".metadata.creationTimestamp"),
];

fn own(kind: &str) -> &'static [Column] {
    match kind {
        "LoadBalancerStack" => &[
            ("Pools", "string", ".status.summary.pools"),
            ("Speakers", "string", ".status.summary.speakers"),
            ("Peers", "string", ".status.summary.peers"),
            ("Revision", "string", ".status.source.revision"),
        ],
        "IPAddressPool" => &[
            ("Assigned", "string", ".status.summary.assigned"),
            ("Available", "string", ".status.summary.available"),
            ("Draining", "integer", ".status.draining"),
            ("Resting*", "integer", ".status.resting"),
            ("Reserved*", "integer", ".status.reserved"),
            ("Blocked*", "integer", ".status.blocked"),
            ("Auto Assign*", "boolean", ".spec.autoAssign"),
            ("Avoid Buggy IPs*", "boolean", ".spec.avoidBuggyIPs"),
            ("Paused*", "boolean", ".spec.paused"),
            ("Addresses*", "string", ".spec.addresses"),
        ],
        "L2Advertisement" => &[
            ("IPAddressPools", "string", ".spec.ipAddressPools"),
            ("IPAddressPool Selectors", "string", ".spec.ipAddressPoolSelectors"),
            ("Interfaces", "string", ".spec.interfaces"),
            ("Node Selectors*", "string", ".spec.nodeSelectors"),
        ],
        "BGPAdvertisement" => &[
            ("IPAddressPools", "string", ".spec.ipAddressPools"),
            ("IPAddressPool Selectors", "string", ".spec.ipAddressPoolSelectors"),
            ("Peers", "string", ".spec.peers"),
            ("Node Selectors*", "string", ".spec.nodeSelectors"),
        ],
        "BGPPeer" => &[
            ("Address", "string", ".spec.peerAddress"),
            ("ASN", "string", ".spec.peerASN"),
            ("BFD Profile", "string", ".spec.bfdProfile"),
            ("Multi Hops", "string", ".spec.ebgpMultiHop"),
        ],
        "BFDProfile" => &[
            ("Passive Mode", "boolean", ".spec.passiveMode"),
            ("Transmit Interval", "integer", ".spec.transmitInterval"),
            ("Receive Interval", "integer", ".spec.receiveInterval"),
            ("Multiplier", "integer", ".spec.detectMultiplier"),
        ],
        "Community" => &[("Communities", "string", ".spec.communities[*].name")],
        "Speaker" => &[
            ("Announcing", "integer", ".status.announcingCount"),
            ("Withheld", "integer", ".status.withheldCount"),
            ("Sessions", "string", ".status.sessions"),
            ("Routed", "integer", ".status.bgp.announcingCount"),
            ("Configuration*", "integer", ".status.configuration"),
        ],
        _ => &[],
    }
}
