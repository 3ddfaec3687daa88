//! Cilium's BGP control plane: `CiliumBGPPeeringPolicy`, and `CiliumBGPClusterConfig` with the kinds that it refers to.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use operator_core::address::Family;
use serde_json::{Value, json};

use super::{GROUP, is_catch_all};
use crate::convert::draft::{Draft, Protocol};
use crate::convert::source::{Field, Object, of_kind};
use crate::convert::{gobgp, password, selector};

const HOSTNAME: &str = "kubernetes.io/hostname";
const OTHER_ROUTES: &str = "lbstack announces only load balancer addresses, and a router accepts one session per node \
                            address: these routes end when lbstack takes over the session";

/// RFC 1997, RFC 3765, RFC 7611, RFC 7999, RFC 8326 and RFC 9494, by the names that Cilium gives them.
const WELL_KNOWN: [(&str, &str); 10] = [
    ("internet", "0:0"),
    ("planned-shut", "65535:0"),
    ("accept-own", "65535:1"),
    ("llgr-stale", "65535:6"),
    ("no-llgr", "65535:7"),
    ("blackhole", "65535:666"),
    ("no-export", "65535:65281"),
    ("no-advertise", "65535:65282"),
    ("no-export-subconfed", "65535:65283"),
    ("no-peer", "65535:65284"),
];

/// A peer of the stack, and the selectors of the `CiliumBGPAdvertisement`s that go to it.
struct Session {
    peer: String,
    advertisements: Vec<LabelSelector>,
}

pub(super) fn convert(objects: &[Object], pools: &[String], draft: &mut Draft) {
    for policy in of_kind(objects, GROUP, "CiliumBGPPeeringPolicy") {
        let nodes = selector::read(&policy.spec().get("nodeSelector"));
        for router in policy.spec().get("virtualRouters").items() {
            virtual_router(policy, (&router, &nodes), (objects, pools), draft);
        }
    }
    let mut sessions = Vec::new();
    for config in of_kind(objects, GROUP, "CiliumBGPClusterConfig") {
        let nodes = selector::read(&config.spec().get("nodeSelector"));
        for instance in config.spec().get("bgpInstances").items() {
            gobgp::warn_of_listening(&instance.get("localPort"));
            for peer in instance.get("peers").items() {
                sessions.extend(instance_peer(&instance, &peer, &nodes, objects, draft));
            }
        }
    }
    for object in of_kind(objects, GROUP, "CiliumBGPAdvertisement") {
        let labels = object.labels();
        let receives = |session: &&Session| session.advertisements.iter().any(|s| crds::selector::matches(s, &labels));
        let peers: Vec<_> = sessions.iter().filter(receives).map(|session| &session.peer).collect();
        if peers.is_empty() {
            object.warn("no CiliumBGPPeerConfig in use selects it, so it is left out");
            continue;
        }
        for mut fields in object.spec().get("advertisements").items().iter().filter_map(advertisement) {
            if peers.len() < draft.peer_count() {
                fields["peers"] = json!(peers);
            }
            draft.advertise_all(Protocol::Bgp, object.name(), pools, fields);
        }
    }
}

/// The fields that a neighbour of a peering policy and a `CiliumBGPPeerConfig` share.
fn session_settings(source: &Field<'_>, draft: &Draft, peer: &mut Value) {
    let seconds = |key: &str| source.any(&[key, &format!("timers.{key}")]).seconds();
    peer["holdTime"] = seconds("holdTimeSeconds").into();
    peer["keepaliveTime"] = seconds("keepAliveTimeSeconds").into();
    peer["connectTime"] = seconds("connectRetryTimeSeconds").into();
    peer["peerPort"] = source.any(&["peerPort", "transport.peerPort"]).number();
    let ttl = source.any(&["eBGPMultihopTTL", "ebgpMultihop"]).number();
    peer["ebgpMultiHop"] = (!ttl.is_null() && ttl != 1).into();
    peer["enableGracefulRestart"] = source.at("gracefulRestart.enabled").flag();
    source.get("gracefulRestart").skip_disabled();
    password::copy_secret(&source.get("authSecretRef"), peer);
    let entries = source.get("families").items();
    let mut families: Vec<_> = entries.iter().filter_map(|entry| family(&entry.get("afi"))).collect();
    entries.iter().for_each(|entry| entry.get("safi").skip());
    if entries.is_empty() {
        families = vec![Family::V4, Family::V6];
    }
    peer["dualStackAddressFamily"] = draft.needs_both_families(peer, &source.get("families"), &families).into();
    let differs = |entry: &&Field<'_>| entry.value["advertisements"] != entries[0].value["advertisements"];
    if let Some(entry) = entries.iter().find(differs).filter(|_| families.iter().all(|it| draft.has_family(*it))) {
        entry
            .get("advertisements")
            .warn_of_more("each family had its own advertisements", "limit bgpAdvertisements[].ipAddressPools");
    }
}

fn family(field: &Field<'_>) -> Option<Family> {
    match field.text()?.as_str() {
        "ipv4" => Some(Family::V4),
        "ipv6" => Some(Family::V6),
        _ => {
            field.warn("lbstack announces only IPv4 and IPv6 routes");
            None
        }
    }
}

/// The address and AS numbers of a peer.
fn endpoints(router: &Field<'_>, source: &Field<'_>) -> Value {
    // A peering policy writes the address as a CIDR.
    let address = source.get("peerAddress").text();
    let address = address.as_deref().map(|text| text.trim_end_matches("/32").trim_end_matches("/128"));
    let asn = source.get("peerASN");
    let mut peer = json!({"peerAddress": address, "peerASN": asn.number(), "myASN": router.get("localASN").number()});
    if peer["peerASN"].is_null() {
        asn.warn("Cilium accepted any AS number; `dynamicASN: external` accepts any but the nodes' own");
        peer["dynamicASN"] = "external".into();
    }
    peer
}

fn virtual_router(
    policy: &Object,
    (router, nodes): (&Field<'_>, &LabelSelector),
    (objects, pools): (&[Object], &[String]),
    draft: &mut Draft,
) {
    if router.get("exportPodCIDR").is_on(false) {
        router.get("exportPodCIDR").warn(OTHER_ROUTES);
    }
    router.get("podIPPoolSelector").warn_if_set(OTHER_ROUTES);
    // Without a selector Cilium announces no Service.
    let announces = has_load_balancer_type(&router.get("serviceAdvertisements"), true)
        && !router.get("serviceSelector").value.is_null();
    let service_selectors = super::service_selectors(&router.get("serviceSelector"));
    for neighbor in router.get("neighbors").items() {
        let mut peer = endpoints(router, &neighbor);
        peer["nodeSelectors"] = json!(selector::any_of(vec![nodes.clone()]));
        session_settings(&neighbor, draft, &mut peer);
        let peer = draft.add_unnamed_peer(peer);
        if !announces {
            continue;
        }
        let name = format!("{}-{peer}", policy.name());
        let common = json!({"serviceSelectors": service_selectors, "peers": [peer]});
        let mut plain = pools.to_vec();
        for entry in neighbor.get("advertisedPathAttributes").items() {
            if entry.value["selectorType"] == "CiliumLoadBalancerIPPool" {
                entry.get("selectorType").skip();
                let selected = selected_pools(&entry.get("selector"), objects, pools);
                plain.retain(|pool| !selected.contains(pool));
                let mut fields = common.clone();
                attributes(&entry, &mut fields);
                draft.advertise(Protocol::Bgp, &name, &selected, fields);
            }
        }
        draft.advertise_all(Protocol::Bgp, &name, &plain, common);
    }
}

fn selected_pools(field: &Field<'_>, objects: &[Object], pools: &[String]) -> Vec<String> {
    let wanted = selector::read(field);
    let all = of_kind(objects, GROUP, "CiliumLoadBalancerIPPool").into_iter();
    let selected = all.filter(|pool| crds::selector::matches(&wanted, &pool.labels()));
    selected.map(|pool| pool.name().to_owned()).filter(|name| pools.contains(name)).collect()
}

/// Adds a peer of a `CiliumBGPClusterConfig`: once for each node that has an override, and once for all others.
fn instance_peer(
    instance: &Field<'_>,
    source: &Field<'_>,
    nodes: &LabelSelector,
    objects: &[Object],
    draft: &mut Draft,
) -> Vec<Session> {
    let mut peer = endpoints(instance, source);
    if let Some(family) = family(&source.at("autoDiscovery.defaultGateway.addressFamily")) {
        source.at("autoDiscovery.mode").skip();
        peer["defaultGateway"] = family.as_str().into();
    }
    let mut advertisements = Vec::new();
    if let Some(config) = peer_config(&source.get("peerConfigRef"), objects) {
        session_settings(&config.spec(), draft, &mut peer);
        let selectors = config.spec().get("families").items().into_iter().map(|entry| entry.get("advertisements"));
        advertisements.extend(selectors.filter(|field| !field.value.is_null()).map(|field| selector::read(&field)));
    }
    let name = source.get("name").text().unwrap_or_default();
    let overrides = overrides(instance, objects);
    let hosts: Vec<_> = overrides.iter().map(|(host, _)| host.clone()).collect();
    let mut sessions = Vec::new();
    for (host, nodes) in selector::partition(nodes, HOSTNAME, &hosts) {
        let (mut peer, mut full_name) = (peer.clone(), name.clone());
        peer["nodeSelectors"] = json!(selector::any_of(vec![nodes]));
        if let Some((host, values)) = overrides.iter().find(|(name, _)| Some(name) == host.as_ref()) {
            apply_override(values, &name, &mut peer);
            full_name = format!("{name}-{host}");
        }
        sessions.push(Session { peer: draft.add_peer(&full_name, peer), advertisements: advertisements.clone() });
    }
    sessions
}

fn peer_config<'a>(reference: &Field<'_>, objects: &'a [Object]) -> Option<&'a Object> {
    reference.skip();
    let name = reference.get("name").text()?;
    let config = of_kind(objects, GROUP, "CiliumBGPPeerConfig").into_iter().find(|config| config.name() == name);
    if config.is_none() {
        reference.warn("the input has no such CiliumBGPPeerConfig, so nothing is announced to the peer; pass it too");
    }
    config
}

/// The nodes that override this instance, each with its values. An override has the name of its node.
fn overrides<'a>(instance: &Field<'_>, objects: &'a [Object]) -> Vec<(String, Field<'a>)> {
    let name = instance.get("name").text();
    let of_node = |node: &'a Object| {
        let values =
            node.spec().get("bgpInstances").items().into_iter().find(|each| each.get("name").text() == name)?;
        Some((node.name().to_owned(), values))
    };
    of_kind(objects, GROUP, "CiliumBGPNodeConfigOverride").into_iter().filter_map(of_node).collect()
}

fn apply_override(values: &Field<'_>, peer_name: &str, peer: &mut Value) {
    gobgp::warn_of_listening(&values.get("localPort"));
    peer["routerID"] = values.get("routerID").text().into();
    if values.get("localASN").is_set() {
        peer["myASN"] = values.get("localASN").number();
    }
    for entry in values.get("peers").items().iter().filter(|each| each.get("name").text().as_deref() == Some(peer_name))
    {
        peer["sourceAddress"] = entry.get("localAddress").text().into();
    }
}

/// Converts one entry of a `CiliumBGPAdvertisement`; `None` if it announces no load balancer address.
fn advertisement(entry: &Field<'_>) -> Option<Value> {
    let (kind, service) = (entry.get("advertisementType"), entry.get("service"));
    if kind.text().as_deref() != Some("Service") {
        kind.warn(OTHER_ROUTES);
        entry.skip();
        return None;
    }
    if !has_load_balancer_type(&service.get("addresses"), false) || entry.get("selector").value.is_null() {
        entry.warn("announces no address without both `selector` and LoadBalancerIP, so it is left out");
        return None;
    }
    let selectors = super::service_selectors(&entry.get("selector"));
    let lengths = ["aggregationLengthIPv4", "aggregationLengthIPv6"].map(|key| service.get(key));
    let mut fields = json!({});
    // The stack refuses an aggregate that is for some Services only.
    if lengths.iter().any(Field::is_set) && is_catch_all(&selectors) {
        if !selectors.is_empty() {
            entry.get("selector").warn_of_more(
                "an aggregate cannot leave Services out",
                "if the selector excludes any, give them a pool of their own",
            );
        }
        fields["aggregationLength"] = lengths[0].number();
        fields["aggregationLengthV6"] = lengths[1].number();
    } else {
        fields["serviceSelectors"] = json!(selectors);
        for length in &lengths {
            length.warn_if_set("an aggregate cannot be limited to some Services; each address gets its own route");
        }
    }
    attributes(&entry.get("attributes"), &mut fields);
    Some(fields)
}

/// Whether a list of address types has `LoadBalancerIP`. Warns about the others.
fn has_load_balancer_type(types: &Field<'_>, default: bool) -> bool {
    let (ours, others): (Vec<_>, Vec<_>) =
        types.items().into_iter().partition(|each| each.text().as_deref() == Some("LoadBalancerIP"));
    others.iter().for_each(|other| other.warn(OTHER_ROUTES));
    if types.is_set() { !ours.is_empty() } else { default }
}

fn attributes(source: &Field<'_>, fields: &mut Value) {
    let communities = source.get("communities");
    // A standard community may also be written as one 32-bit number.
    let standard = communities.get("standard").texts().into_iter().map(|text| match text.parse::<u32>() {
        Ok(number) => format!("{}:{}", number >> 16, number & 0xffff),
        Err(_) => text,
    });
    let well_known = communities.get("wellKnown").items().into_iter().filter_map(|field| {
        let name = field.text()?;
        let value = WELL_KNOWN.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        if value.is_none() {
            field.warn("the name is unknown here; add the community as two numbers");
        }
        value
    });
    let large = communities.get("large").texts().into_iter().map(|text| format!("large:{text}"));
    fields["communities"] = standard.chain(well_known).chain(large).collect();
    fields["localPref"] = source.get("localPreference").number();
}
