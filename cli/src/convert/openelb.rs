//! OpenELB, and Porter before it: `Eip`, `BgpConf` and `BgpPeer`.

use crds::names::annotation;
use serde_json::{Value, json};

use super::addresses::Addresses;
use super::draft::{Draft, Protocol, without_defaults};
use super::source::{Field, Object, of_kind};
use super::{gobgp, placement, selector, workload};

pub(super) const GROUP: &str = "network.kubesphere.io";
const DEFAULT_EIP: &str = "eip.openelb.kubesphere.io/is-default-eip";
const RACK_LABEL: &str = "openelb.kubesphere.io/rack";

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    let [eips, confs, peers] = ["Eip", "BgpConf", "BgpPeer"].map(|kind| of_kind(objects, GROUP, kind));
    let has_default = eips.iter().any(|eip| is_default(eip));
    for object in &eips {
        eip(object, has_default, draft);
    }
    for object in objects {
        warn_of_speaker(object, &eips);
    }
    // Porter took any name.
    let conf = confs.iter().find(|conf| conf.name() == "default").or(confs.first());
    for other in confs.iter().filter(|other| conf.is_some_and(|conf| conf.name() != other.name())) {
        other.warn("OpenELB reads only the BgpConf named default, so this one is left out");
    }
    if let Some(spec) = conf.map(|conf| conf.spec()) {
        gobgp::warn_of_listening(&spec.any(&["listenPort", "port"]));
        spec.skip_disabled();
    }
    for object in &peers {
        match conf {
            Some(conf) => peer(object, &conf.spec(), draft),
            None => object.root().error("the input has no BgpConf with the nodes' AS number; pass that file too"),
        }
    }
    [eips, confs, peers].concat().into_iter().for_each(Object::report_unread);
}

pub(super) fn is_speaker(name: &str, image: &str) -> bool {
    name == "openelb-speaker" || image.contains("openelb-speaker")
}

fn warn_of_speaker(object: &Object, eips: &[&Object]) {
    let Some((pod, container)) = workload::find(object, is_speaker) else { return };
    placement::warn_of_selectors(&pod);
    let flags = object.derive("flags", workload::flags(&container));
    for (flag, protocol) in [("enable-layer2", "layer2"), ("enable-keepalived-vip", "vip")] {
        let switch = flags.root().get(flag);
        if !switch.is_on(true) && eips.iter().any(|eip| eip.spec().value["protocol"] == protocol) {
            switch.warn_of_more(&format!("OpenELB announced no Eip of protocol {protocol}"), "remove those pools");
        }
    }
}

fn is_default(eip: &Object) -> bool {
    eip.root().at("metadata.annotations").get(DEFAULT_EIP).is_on(false)
}

fn eip(object: &Object, has_default: bool, draft: &mut Draft) {
    let spec = object.spec();
    // The default Eip serves every namespace, whichever it lists.
    let allocation = allocation(&spec).filter(|_| !is_default(object));
    let is_automatic = !has_default || is_default(object) || allocation.is_some();
    let fields =
        json!({"autoAssign": is_automatic, "paused": spec.get("disable").flag(), "serviceAllocation": allocation});
    let address = spec.get("address");
    if !is_automatic {
        address.warn(&format!(
            "Services ask for this Eip with eip.openelb.kubesphere.io/v1alpha2, which lbstack does not read; give them \
             `{}: {}`",
            annotation::ADDRESS_POOL,
            object.name()
        ));
    }
    if !has_default && allocation.is_none() {
        address.warn_of_more(
            "OpenELB gave this Eip only to Services with its annotations",
            "set `autoAssign: false` to keep other Services out",
        );
    }
    let addresses = Addresses::read(&address);
    spec.skip_disabled();
    let Some(name) = draft.add_pool(&address, object.name(), addresses, fields) else { return spec.skip() };
    let (protocol, pools) = (spec.get("protocol"), [name.clone()]);
    match protocol.text().as_deref() {
        None | Some("bgp") => {
            spec.get("interface").skip();
            draft.advertise(Protocol::Bgp, &name, &pools, json!({}));
        }
        Some(mode @ ("layer2" | "vip")) => {
            if mode == "vip" {
                protocol.warn("lbstack has no VRRP; it announces the pool with ARP and NDP");
            }
            draft.advertise(Protocol::Layer2, &name, &pools, json!({"interfaces": interface(&spec.get("interface"))}));
        }
        Some(_) => protocol.warn("is none of bgp, layer2 and vip; add an advertisement for the pool by hand"),
    }
}

/// The namespaces that an Eip is bound to, if any.
fn allocation(spec: &Field<'_>) -> Option<Value> {
    let (namespaces, labels) = (spec.get("namespaces").texts(), spec.get("namespaceSelector").text_map());
    // OpenELB tries priority 0 first and lbstack last, so all move up by one.
    let mut priority = spec.get("priority").number();
    if !priority.is_string() {
        priority = priority.as_i64().unwrap_or(0).saturating_add(1).into();
    }
    if namespaces.is_empty() && labels.is_empty() {
        return None;
    }
    let selectors = selector::any_of(vec![selector::new(labels, Vec::new())]);
    Some(without_defaults(json!({"namespaces": namespaces, "namespaceSelectors": selectors, "priority": priority})))
}

fn interface(field: &Field<'_>) -> Vec<String> {
    let name = field.text();
    if name.as_ref().is_some_and(|name| name.starts_with("can_reach:")) {
        field.warn("is no interface name; lbstack answers on the interface whose subnet has the address");
        return Vec::new();
    }
    name.into_iter().collect()
}

/// Adds a peer, once for each AS number that its nodes have.
fn peer(object: &Object, conf: &Field<'_>, draft: &mut Draft) {
    let spec = object.spec();
    let nodes = selector::read(&spec.get("nodeSelector"));
    spec.get("addPaths").warn_if_set(gobgp::ADD_PATH);
    let Some(mut peer) = gobgp::peer(std::slice::from_ref(&spec), draft) else { return };
    peer["routerID"] = conf.any(&["routerId", "routerID"]).text().into();
    let (per_rack, default_asn) = (conf.get("asPerRack"), conf.get("as").number());
    per_rack.skip();
    let has_own_asn = !peer["myASN"].is_null();
    let racks: Vec<_> =
        per_rack.entries().iter().filter(|_| !has_own_asn).map(|(rack, _)| (*rack).to_owned()).collect();
    let parts = selector::partition(&nodes, RACK_LABEL, &racks);
    for (rack, nodes) in &parts {
        let mut peer = peer.clone();
        if !has_own_asn {
            peer["myASN"] = rack.as_ref().map_or_else(|| default_asn.clone(), |rack| per_rack.get(rack).number());
        }
        peer["nodeSelectors"] = json!(selector::any_of(vec![nodes.clone()]));
        let suffix = rack.as_ref().filter(|_| parts.len() > 1).map(|rack| format!("-{rack}")).unwrap_or_default();
        draft.add_peer(&format!("{}{suffix}", object.name()), peer);
    }
}
