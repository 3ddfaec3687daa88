//! PureLB: `ServiceGroup`, `LBNodeAgent`, `BGPConfiguration`, and the group that its chart can create.

use crds::names::annotation;
use serde_json::{Value, json};

use super::addresses::Addresses;
use super::draft::{Draft, Protocol, without_defaults};
use super::notes::announces_more;
use super::source::{Field, Object, of_kind};
use super::{gobgp, helm, placement, selector, workload};

pub(super) const GROUP: &str = "purelb.io";
pub(super) const BGP_GROUP: &str = "bgp.purelb.io";

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    let groups = of_kind(objects, GROUP, "ServiceGroup");
    let agents = of_kind(objects, GROUP, "LBNodeAgent");
    let routers = of_kind(objects, BGP_GROUP, "BGPConfiguration");
    let charts = helm::values(objects, "purelb", |values| values.get("serviceGroup").is_some());

    let mut pools: Vec<_> =
        groups.iter().filter_map(|each| group(&each.root().at("metadata.name"), &each.spec(), draft)).collect();
    for section in charts.iter().map(|values| values.root().get("serviceGroup")) {
        if section.get("create").is_on(false) {
            pools.extend(group(&section.get("name"), &section.get("spec"), draft));
        } else {
            section.skip();
        }
    }
    let announced_by = |wanted| -> Vec<_> {
        pools.iter().filter(|(protocol, _)| *protocol == wanted).map(|(_, name)| name.clone()).collect()
    };
    for agent in &agents {
        draft.advertise(Protocol::Layer2, agent.name(), &announced_by(Protocol::Layer2), node_agent(&agent.spec()));
    }
    if agents.is_empty() {
        draft.advertise(Protocol::Layer2, "local", &announced_by(Protocol::Layer2), json!({}));
    }
    if !announced_by(Protocol::Layer2).is_empty() {
        warn_of_interfaces(&agents, draft);
    }
    for (pod, _) in objects.iter().filter_map(|object| workload::find(object, is_agent)) {
        placement::warn_of_selectors(&pod);
    }
    draft.advertise(Protocol::Bgp, "remote", &announced_by(Protocol::Bgp), json!({}));
    for router in &routers {
        neighbors(&router.spec(), draft);
    }
    for values in &charts {
        placement::warn_of_selectors(&values.root().get("lbnodeagent"));
        let announcer = values.root().get("defaultAnnouncer");
        if !announcer.value.is_null() && announcer.take() != "PureLB" {
            announcer.warn_of_more("PureLB served no Service without a class", "check spec.loadBalancerClass");
        }
        values.root().skip_disabled();
        super::chart::report_unread(values);
    }
    [groups, agents, routers].concat().into_iter().for_each(Object::report_unread);
}

pub(super) fn is_agent(name: &str, _image: &str) -> bool {
    name == "lbnodeagent"
}

fn warn_of_interfaces(agents: &[&Object], draft: &Draft) {
    let is_default = |agent: &&Object| {
        agent.spec().any(&["local.localInterface", "local.localint"]).text().is_none_or(|name| name == "default")
    };
    if agents.is_empty() || agents.iter().any(is_default) {
        draft.notes.warn(announces_more(
            "by default, PureLB answered only for the subnet of the default route's interface",
            "if a pool is in another subnet, correct l2Advertisements",
        ));
    }
    if let [_, second, ..] = agents {
        second
            .root()
            .at("metadata.name")
            .warn_of_more("a node used only one LBNodeAgent", "make sure that no node matches two l2Advertisements");
    }
}

/// Adds the pool of the group whose name is `origin`, and returns its protocol and its name in the stack.
fn group(origin: &Field<'_>, spec: &Field<'_>, draft: &mut Draft) -> Option<(Protocol, String)> {
    let name = &origin.text().unwrap_or_else(|| "default".to_owned());
    let protocol = if spec.get("remote").is_set() { Protocol::Bgp } else { Protocol::Layer2 };
    let section = spec.any(&["local", "remote"]);
    let mut addresses = Addresses::default();
    let lists = ["v4pools", "v4pool", "v6pools", "v6pool"].into_iter().flat_map(|key| section.get(key).items());
    // The oldest spelling has the fields of one range in the section itself.
    for range in lists.chain([section.clone()]) {
        addresses.append(Addresses::read(&range.get("pool")));
        range.get("subnet").skip();
        aggregation(&range.get("aggregation"), protocol);
    }
    let namespaces = spec.get("namespaces");
    let is_automatic = name == "default" || namespaces.is_set();
    if !is_automatic && !addresses.is_empty() {
        origin.warn(&format!(
            "Services ask for this group with purelb.io/service-group, which lbstack does not read; give them \
             `{}: {name}`",
            annotation::ADDRESS_POOL
        ));
    }
    if !spec.get("enforceNamespaces").is_on(false) {
        namespaces.warn_if_set("lbstack always enforces this list; add the other namespaces that ask for the pool");
    }
    let allocation = without_defaults(json!({"namespaces": namespaces.texts()}));
    spec.skip_disabled();
    let fields = json!({"autoAssign": is_automatic, "serviceAllocation": allocation});
    let name = draft.add_pool(origin, name, addresses, fields)?;
    Some((protocol, name))
}

/// On a local pool the mask only matters to the node's own interface. On a remote pool it is the route's length.
fn aggregation(field: &Field<'_>, protocol: Protocol) {
    let is_host_route = matches!(field.text().as_deref(), None | Some("/32" | "/128"));
    if protocol == Protocol::Bgp && !is_host_route {
        field.warn("lbstack announces one route per address; for a shorter prefix set aggregationLength");
    }
}

fn node_agent(spec: &Field<'_>) -> Value {
    let local = spec.get("local");
    let mut patterns = local.get("interfaces").items();
    let main = local.any(&["localInterface", "localint"]);
    // `default` is the interface of the default route, whose name is unknown; lbstack then finds all by their subnets.
    let (names, patterns) = if main.text().is_some_and(|pattern| pattern != "default") {
        patterns.push(main);
        selector::interfaces(&patterns)
    } else {
        local.get("interfaces").skip();
        Default::default()
    };
    // lbstack binds no address to an interface, and always announces a move.
    local.skip_all(&["extlbint", "dummyInterface", "sendgarp", "garpConfig.enabled"]);
    let nodes = selector::any_of(vec![selector::read(&spec.get("nodeSelector"))]);
    spec.skip_disabled();
    json!({"interfaces": names, "interfacePatterns": patterns, "nodeSelectors": nodes})
}

fn neighbors(spec: &Field<'_>, draft: &mut Draft) {
    let global = spec.get("global");
    gobgp::warn_of_listening(&global.get("listenPort"));
    // The variables in a router ID are PureLB's own and name a node's address, which is lbstack's default.
    let router_id = global.get("routerID").text().filter(|id| !id.to_lowercase().starts_with("${node"));
    global.get("families").skip();
    let import = spec.at("netlinkImport.enabled");
    if *import.value == false {
        import.warn_of_more("PureLB sent these peers no Service's route", "remove them from spec.bgpPeers");
    }
    let groups = spec.get("peerGroups").items();
    for neighbor in spec.get("neighbors").items() {
        let wanted = neighbor.at("config.peerGroup").text();
        let group = groups.iter().find(|group| wanted.is_some() && group.at("config.peerGroupName").text() == wanted);
        let layers: Vec<_> = [&neighbor].into_iter().chain(group).cloned().collect();
        let nodes = selector::read(&neighbor.get("nodeSelector"));
        let Some(mut peer) = gobgp::peer(&layers, draft) else { continue };
        let asn = global.get("asn").number();
        if peer["myASN"].is_null() {
            peer["myASN"] = asn;
        }
        peer["routerID"] = router_id.clone().into();
        peer["nodeSelectors"] = json!(selector::any_of(vec![nodes]));
        draft.add_unnamed_peer(peer);
    }
    spec.skip_disabled();
}
