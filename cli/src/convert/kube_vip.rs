//! kube-vip: pools from the ConfigMap of its cloud provider, and the mode, the peers and the API server's address
//! from the environment of its pods.

use std::net::IpAddr;

use crds::configuration::ApiServerSettings;
use gitops::substitute::has_variable;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use operator_core::address::Family;
use serde_json::{Value, json};

use super::addresses::Addresses;
use super::draft::{Draft, Protocol, without_defaults};
use super::notes::COLD_START;
use super::source::{self, Field, Object};
use super::text::split;
use super::{chart, helm, password, selector, workload};
use crate::cluster::platform::is_kube_vip;

const GLOBAL: &str = "global";
/// The name of the advertisements of the control-plane address.
const API_SERVER: &str = "api-server";

/// Variables for kube-vip's own election, address binding and logs, and those that only some modes read.
const INTERNAL: &str = "\
    vip_leaderelection vip_leasename vip_leaseduration vip_renewdeadline vip_retryperiod svc_election svc_leasename \
    vip_nodename vip_cidr vip_subnet vip_loglevel prometheus_server dns_mode port cp_namespace lb_port lb_enable \
    lb_fwdmethod address vip_address vip_interface vip_servicesinterface bgp_peeras bgp_as";

/// A converted pool, and the interface that the ConfigMap names for it.
struct Pool {
    name: String,
    interface: Option<String>,
}

/// The settings of one kube-vip workload.
struct Instance {
    /// Has the environment under `env`, as the chart's values do.
    settings: Object,
    nodes: Vec<LabelSelector>,
    tolerations: Vec<Value>,
    origin: Origin,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    DaemonSet,
    /// A static pod runs on one node, so its router ID and source address do not fit the others.
    StaticPod,
    /// The chart switches ARP and Services on unless its values say otherwise.
    Chart,
}

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    let providers = helm::values(objects, "kube-vip-cloud-provider", |values| values["cm"]["data"].is_object());
    let mut pools = Vec::new();
    for map in objects.iter().filter(|object| is_config_map(object)) {
        pools.extend(config_map(&map.root().get("data"), draft));
        map.report_unread();
    }
    for values in &providers {
        pools.extend(config_map(&values.root().at("cm.data"), draft));
        chart::report_unread(values);
    }
    let mut instances = instances(objects);
    // Speakers must run wherever kube-vip announced.
    instances.iter().flat_map(|instance| &instance.tolerations).for_each(|toleration| draft.tolerate(toleration));
    api_server(&instances, draft);
    instances.iter().filter(|it| it.serves_services()).for_each(|instance| instance.warn_of_limits(&instances));
    instances.retain(Instance::serves_services);
    if pools.is_empty() && !instances.is_empty() {
        pools.extend(requested_addresses(objects, draft));
    }
    for instance in &instances {
        announce(instance, &pools, draft);
    }
    if instances.is_empty() && !pools.is_empty() {
        let message =
            "the input has no kube-vip DaemonSet that serves Services, so layer 2 is assumed; pass it for BGP";
        draft.notes.warn(message.to_owned());
        for pool in &pools {
            pool.advertise_layer2(None, &[], draft);
        }
    }
}

pub(super) fn is_config_map(object: &Object) -> bool {
    let has = |key: &str| object.root().get("data").get(key).is_set();
    let is_named = matches!(object.name(), "kubevip" | "kube-vip-cloud-provider" | "plndr");
    object.is("", "ConfigMap") && (is_named || has("cidr-global") || has("range-global"))
}

/// Adds one pool per namespace, and one for `global`.
fn config_map(data: &Field<'_>, draft: &mut Draft) -> Vec<Pool> {
    let trim_ends = data.get("skip-end-ips-in-cidr");
    let mut scopes: Vec<(Vec<&str>, Field<'_>, Addresses)> = Vec::new();
    for (key, field) in data.entries().into_iter().filter(|(_, field)| field.is_set()) {
        let Some((kind @ ("cidr" | "range"), scope)) = key.split_once('-') else { continue };
        // kube-vip looks for cidr-NAMESPACE, cidr-global, range-NAMESPACE and range-global, in this order.
        let winner = [scope, GLOBAL].map(|scope| format!("cidr-{scope}")).into_iter().find(|k| data.get(k).is_set());
        if let Some(winner) = winner.filter(|_| kind == "range") {
            field.warn(&format!("kube-vip never used it, because {winner} comes first; it is left out"));
            continue;
        }
        let mut addresses = Addresses::read(&field);
        if addresses.ranges.iter().any(|range| range.first().is_unspecified()) {
            field.warn("lbstack does not get addresses by DHCP; give these Services a pool");
            continue;
        }
        if trim_ends.is_on(false) && kind == "cidr" {
            addresses.trim_ends(&trim_ends, &[Family::V4]);
        }
        match scopes.iter_mut().find(|(_, _, other)| *other == addresses) {
            Some((names, _, _)) => names.push(scope),
            None => scopes.push((vec![scope], field, addresses)),
        }
    }
    other_keys(data);
    // A namespace keeps the addresses that it shares with the global pool.
    scopes.sort_by_key(|(names, _, _)| names.contains(&GLOBAL));
    let pool = |(names, field, addresses): (Vec<&str>, Field<'_>, Addresses)| {
        let (scope, namespaces) = if names.contains(&GLOBAL) { (GLOBAL, Vec::new()) } else { (names[0], names) };
        let allocation = without_defaults(json!({"namespaces": namespaces}));
        // kube-vip never hands out an address that ends in .0 or .255.
        let fields = json!({"avoidBuggyIPs": true, "serviceAllocation": allocation});
        let interface = data.any(&[&format!("interface-{scope}"), "interface-global"]).text();
        Some(Pool { name: draft.add_pool(&field, scope, addresses, fields)?, interface })
    };
    scopes.into_iter().filter_map(pool).collect()
}

fn other_keys(data: &Field<'_>) {
    for (key, field) in data.entries() {
        if key.starts_with("allow-share-") && field.is_on(false) {
            field.warn(
                "lbstack shares an address only among Services with the same lbstack.dev/allow-shared-ip; annotate \
                 those that share one before you switch",
            );
        } else if key == "search-order" && field.text().as_deref() == Some("desc") {
            field.warn("lbstack hands out the lowest free address first; addresses in use stay");
        }
    }
}

/// Without the cloud provider each Service names its own address. The pool is exactly those addresses.
fn requested_addresses(objects: &[Object], draft: &mut Draft) -> Option<Pool> {
    let requests = source::of_kind(objects, "", "Service").into_iter().map(|service| {
        let annotation = service.root().at("metadata.annotations").get("kube-vip.io/loadbalancerIPs");
        if annotation.is_set() { annotation } else { service.spec().get("loadBalancerIP") }
    });
    let requests: Vec<_> = requests.filter(Field::is_set).collect();
    let mut addresses = Addresses::default();
    requests.iter().for_each(|request| addresses.append(Addresses::read(request)));
    addresses.ranges.retain(|range| !range.first().is_unspecified() && draft.pool_of(range.first()).is_none());
    let origin = requests.first().filter(|_| !addresses.is_empty())?;
    origin.warn("kube-vip has no ConfigMap here, so pool `requested` has only the addresses that Services name");
    let name = draft.add_pool(origin, "requested", addresses, json!({"autoAssign": false}))?;
    Some(Pool { name, interface: None })
}

fn instances(objects: &[Object]) -> Vec<Instance> {
    let mut found = Vec::new();
    for object in objects {
        if let Some((pod, container)) = workload::find(object, is_kube_vip) {
            let settings = json!({"env": workload::environment(&container), "args": workload::flags(&container)});
            let settings = object.derive("container", settings);
            let origin = if object.is("", "Pod") { Origin::StaticPod } else { Origin::DaemonSet };
            // A static pod is not scheduled. Its toleration is the kubelet's, and not the user's choice.
            let tolerations = if origin == Origin::StaticPod { Vec::new() } else { tolerations(&pod) };
            found.push(Instance { settings, nodes: nodes(&pod), tolerations, origin });
        }
    }
    let is_of_chart =
        |values: &Value| ["vip_arp", "svc_enable", "bgp_enable"].iter().any(|key| !values["env"][key].is_null());
    for settings in helm::values(objects, "kube-vip", is_of_chart) {
        let (nodes, tolerations) = (nodes(&settings.root()), tolerations(&settings.root()));
        found.push(Instance { settings, nodes, tolerations, origin: Origin::Chart });
    }
    found
}

fn tolerations(pod: &Field<'_>) -> Vec<Value> {
    pod.get("tolerations").items().iter().map(Field::take).collect()
}

/// The nodes that a pod may run on. Only they had the interface and the BGP sessions.
fn nodes(pod: &Field<'_>) -> Vec<LabelSelector> {
    let labels = pod.get("nodeSelector").text_map();
    let terms = pod.at("affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms");
    let by_name = terms.items().into_iter().map(|term| term.get("matchFields"));
    for field in by_name.filter(Field::is_set) {
        field.warn_of_more(
            "a selector cannot match a node's fields",
            "select kubernetes.io/hostname in `nodeSelectors`",
        );
    }
    let mut expressions: Vec<_> = terms.items().iter().map(|term| selector::read(term).match_expressions).collect();
    if expressions.is_empty() {
        expressions.push(None);
    }
    let selectors = expressions.into_iter().map(|each| selector::new(labels.clone(), each.unwrap_or_default()));
    selector::any_of(selectors.collect())
}

impl Instance {
    /// Warns about the limits on the nodes and peers for Services that no selector expresses.
    fn warn_of_limits(&self, all: &[Self]) {
        const FIX: &str = "give the advertisements and peers `nodeSelectors`";
        let root = self.settings.root();
        let switch = root.any(&["env.svc_enable", "args.services"]);
        if self.origin == Origin::StaticPod {
            switch.warn_of_more("only the nodes with this static pod announced Services", FIX);
        }
        if !self.uses_bgp() {
            return;
        }
        let election = root.any(&["env.svc_election", "args.servicesElection"]);
        if election.is_on(false) {
            election
                .warn_of_more("only one elected node sent each route", "check that the router accepts several paths");
        }
        if all.iter().any(|other| other.uses_bgp() && !other.serves_services()) {
            switch.warn_of_more("only this workload's peers got the Services' routes", "set bgpAdvertisements[].peers");
        }
    }

    fn serves_services(&self) -> bool {
        self.settings.root().any(&["env.svc_enable", "args.services"]).is_on(self.origin == Origin::Chart)
    }

    fn uses_bgp(&self) -> bool {
        self.settings.root().any(&["env.bgp_enable", "args.bgp"]).is_on(false)
    }

    fn uses_layer2(&self) -> bool {
        self.settings.root().any(&["env.vip_arp", "args.arp"]).is_on(self.origin == Origin::Chart)
    }
}

/// Adds the control-plane addresses as `spec.apiServer`, announced as kube-vip announced them.
fn api_server(instances: &[Instance], draft: &mut Draft) {
    let mut all = Vec::new();
    let pool = [ApiServerSettings::POOL.to_owned()];
    for instance in instances {
        let Some(addresses) = control_plane_addresses(instance) else { continue };
        all.extend(addresses.into_iter().filter(|address| !all.contains(address)).collect::<Vec<_>>());
        if instance.uses_bgp() {
            draft.advertise(Protocol::Bgp, API_SERVER, &pool, json!({}));
        }
        if instance.uses_layer2() {
            let interface = instance.settings.root().any(&["env.vip_interface", "args.interface"]).text();
            let interface = interface.filter(|name| !matches!(name.as_str(), "lo" | "auto"));
            draft.advertise(
                Protocol::Layer2,
                API_SERVER,
                &pool,
                json!({"interfaces": Vec::from_iter(interface), "nodeSelectors": instance.nodes}),
            );
        }
        if !instance.serves_services() {
            // Adds its peers.
            announce(instance, &[], draft);
        }
    }
    // kube-vip needs no running cluster to hold the address, so the cluster may have come to depend on it.
    if !all.is_empty() {
        draft.set("nodeRules", true.into());
    }
    draft.set("apiServer.addresses", all.into());
}

/// The API server's addresses, if the instance holds them and lbstack can take them over. Warns in both cases.
fn control_plane_addresses(instance: &Instance) -> Option<Vec<String>> {
    let root = instance.settings.root();
    let switch = Some(root.any(&["env.cp_enable", "args.controlplane"])).filter(|switch| switch.is_on(false))?;
    let text = root.any(&["env.address", "env.vip_address", "args.address", "config.address"]).text();
    let text = text.unwrap_or_default();
    if instance.uses_bgp() {
        root.any(&["env.bgp_enable", "args.bgp"]).warn(
            "if kube-vip stays, it keeps its own BGP session from those nodes, and a router accepts only one session \
             per node address; keep lbstack's peers off those nodes with nodeSelectors, or give them another \
             sourceAddress",
        );
    }
    let addresses: Vec<_> = split(&text, ',').into_iter().map(|address| address.trim().to_owned()).collect();
    let is_fixed = |text: &String| has_variable(text) || text.parse().is_ok_and(|ip: IpAddr| !ip.is_unspecified());
    if !addresses.iter().all(is_fixed) {
        switch.warn(&format!(
            "the API server's address \"{text}\" is not a fixed IP address, so it is left out; keep kube-vip running \
             with svc_enable=false, or add spec.apiServer as docs/recipes/api-server-vip.md describes"
        ));
        return None;
    }
    switch.warn(&format!(
        "the API server's address {text} becomes spec.apiServer, which lbstack announces once kube-vip is removed; \
         {COLD_START}, so the stack turns that on; the chart grants the speakers NET_ADMIN for it, and `lbstack manifests` \
         needs --node-rules"
    ));
    Some(addresses)
}

fn announce(instance: &Instance, pools: &[Pool], draft: &mut Draft) {
    let root = instance.settings.root();
    let env = root.get("env");
    if instance.uses_bgp() {
        let names: Vec<_> = pools.iter().map(|pool| pool.name.clone()).collect();
        draft.advertise_all(Protocol::Bgp, "kube-vip", &names, json!({}));
        peers(instance, draft);
    }
    if instance.uses_layer2() {
        let field =
            root.any(&["env.vip_servicesinterface", "args.serviceInterface", "env.vip_interface", "args.interface"]);
        if *field.value == "lo" && !pools.is_empty() {
            field.warn_of_more(
                "kube-vip sent no ARP on a real interface",
                "remove l2Advertisements if you use only BGP",
            );
        }
        let interface = field.text().filter(|name| name != "lo");
        for pool in pools {
            pool.advertise_layer2(interface.as_ref(), &instance.nodes, draft);
        }
    }
    if env.get("lb_class_only").is_on(false) {
        let class = env.get("lb_class_name").text().unwrap_or_else(|| "kube-vip.io/kube-vip-class".to_owned());
        draft.set("loadBalancerClass", class.into());
    }
    INTERNAL.split(' ').for_each(|key| env.get(key).skip());
    root.skip_disabled();
    if instance.origin == Origin::Chart {
        chart::report_unread(&instance.settings);
    } else {
        instance.settings.report_unread();
    }
}

impl Pool {
    fn advertise_layer2(&self, default_interface: Option<&String>, nodes: &[LabelSelector], draft: &mut Draft) {
        // `auto` is kube-vip's word for the interface whose subnet has the address.
        let interface = self.interface.as_ref().or(default_interface).filter(|name| *name != "auto");
        let fields = json!({"interfaces": interface.into_iter().collect::<Vec<_>>(), "nodeSelectors": nodes});
        draft.advertise(Protocol::Layer2, &self.name, std::slice::from_ref(&self.name), fields);
    }
}

fn peers(instance: &Instance, draft: &mut Draft) {
    let env = instance.settings.root().get("env");
    let asn = env.get("bgp_as").asn();
    let mut common = json!({
        "myASN": if asn.is_null() { 65000.into() } else { asn },
        "holdTime": env.get("bgp_hold_time").seconds(),
        "keepaliveTime": env.get("bgp_keepalive_interval").seconds(),
        "nodeSelectors": instance.nodes,
    });
    if instance.origin != Origin::StaticPod {
        common["routerID"] = env.get("bgp_routerid").text().into();
        common["sourceAddress"] = env.get("bgp_sourceip").text().into();
    }
    if let Some(address) = env.get("bgp_peeraddress").text() {
        let mut peer = common.clone();
        peer["peerAddress"] = address.into();
        peer["peerASN"] = env.get("bgp_peeras").asn();
        peer["ebgpMultiHop"] = env.get("bgp_multihop").flag();
        password::copy(&env.get("bgp_peerpass"), &mut peer);
        draft.add_unnamed_peer(peer);
    }
    let list = env.get("bgp_peers");
    let text = list.exact_text().unwrap_or_default();
    for (index, entry) in split(&text, ',').into_iter().map(str::trim).enumerate().filter(|(_, e)| !e.is_empty()) {
        match listed_peer(&list, entry, common.clone(), draft) {
            Some(peer) => drop(draft.add_unnamed_peer(peer)),
            None => list.error(&format!(
                "entry {} is not address:AS:password:multihop; correct it, or add the peer by hand",
                index + 1
            )),
        }
    }
}

/// Parses `address:AS:password:multihop:port:MP-BGP options:BFD options`, of which the first two are required.
fn listed_peer(origin: &Field<'_>, entry: &str, mut peer: Value, draft: &mut Draft) -> Option<Value> {
    // Older versions append the MP-BGP options after a slash.
    let (entry, has_old_options) = entry.split_once("/mpbgp_").map_or((entry, false), |(entry, _)| (entry, true));
    let unnumbered = entry.strip_prefix("unnumbered:");
    let parts = split(unnumbered.unwrap_or(entry), ':');
    let part = |index: usize| parts.get(index).copied().unwrap_or_default();
    let place = part(0).trim_matches(['[', ']']);
    // After a comma in a password, the entry is the rest of that password.
    if unnumbered.is_none() && place.parse::<IpAddr>().is_err() && !place.contains("${") {
        return None;
    }
    if let Some(problem) = resolved::asn::dotted_error(part(1)) {
        origin.error(&format!("{} {problem}", part(1)));
    }
    peer["peerASN"] = source::number(part(1))?;
    if unnumbered.is_some() {
        peer["interface"] = place.into();
        peer["dynamicASN"] = peer["peerASN"].is_null().then_some("external").into();
    } else if !peer["peerASN"].is_null() {
        peer["peerAddress"] = place.into();
    } else {
        return None;
    }
    peer["password"] = part(2).into();
    peer["ebgpMultiHop"] = source::flag(part(3))?;
    peer["peerPort"] = source::number(part(4))?;
    if has_old_options || !part(5).is_empty() {
        peer["dualStackAddressFamily"] = true.into();
        origin
            .warn(&format!("the MP-BGP options of {place} are left out; lbstack uses the node's address as next hop"));
    }
    let bfd = split(part(6), ';');
    if source::flag(bfd[0])? == true {
        let number = |index: usize| source::number(bfd.get(index).copied().unwrap_or_default());
        let profile =
            json!({"receiveInterval": number(1)?, "transmitInterval": number(2)?, "detectMultiplier": number(3)?});
        peer["bfdProfile"] = draft.add_bfd_profile("bfd", profile).into();
    }
    Some(peer)
}
