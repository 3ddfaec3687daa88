//! Cilium: LB IPAM pools and L2 announcement policies here, both generations of its BGP control plane in [`bgp`].

mod bgp;

use gitops::yaml::field::items;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use operator_core::address::Family;
use serde_json::{Value, json};

use super::addresses::Addresses;
use super::draft::{Draft, Protocol, without_defaults};
use super::source::{Field, Object, of_kind};
use super::{helm, placement, selector, workload};

pub(super) const GROUP: &str = "cilium.io";

/// Cilium's selectors can match a Service's namespace and name as if they were these labels.
const NAMESPACE: &str = "io.kubernetes.service.namespace";
const NAME: &str = "io.kubernetes.service.name";
/// The label that Kubernetes puts on every namespace.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

const ORDER_OF_STEPS: &str = "Cilium takes the addresses away if you delete its pools while it still allocates; first set \
    its Helm value `defaultLBServiceIPAM: none` and restart its operator, then install lbstack, and delete Cilium's \
    pools last, as docs/start/cilium.md describes";

/// The kinds that are converted, with their plurals. Cilium's other kinds are not about load balancing.
pub(super) const KINDS: [(&str, &str); 7] = [
    ("CiliumLoadBalancerIPPool", "ciliumloadbalancerippools"),
    ("CiliumL2AnnouncementPolicy", "ciliuml2announcementpolicies"),
    ("CiliumBGPPeeringPolicy", "ciliumbgppeeringpolicies"),
    ("CiliumBGPClusterConfig", "ciliumbgpclusterconfigs"),
    ("CiliumBGPPeerConfig", "ciliumbgppeerconfigs"),
    ("CiliumBGPAdvertisement", "ciliumbgpadvertisements"),
    ("CiliumBGPNodeConfigOverride", "ciliumbgpnodeconfigoverrides"),
];

pub(super) fn convert(objects: &[Object], draft: &mut Draft) {
    let pools = of_kind(objects, GROUP, "CiliumLoadBalancerIPPool");
    let pools: Vec<_> = pools.into_iter().filter_map(|object| pool(object, draft)).collect();
    if is_enabled(objects, "CiliumL2", "l2announcements", "enable-l2-announcements") {
        of_kind(objects, GROUP, "CiliumL2AnnouncementPolicy").iter().for_each(|it| l2_policy(it, &pools, draft));
    }
    if is_enabled(objects, "CiliumBGP", "bgpControlPlane", "enable-bgp-control-plane") {
        bgp::convert(objects, &pools, draft);
    }
    // Cilium's agents run on every node, whatever its taints.
    if !pools.is_empty() {
        draft.tolerate(&json!({"operator": "Exists"}));
        warn_of_installation(objects, draft);
    }
    KINDS.iter().flat_map(|(kind, _)| of_kind(objects, GROUP, kind)).for_each(Object::report_unread);
}

pub(super) fn is_config_map(object: &Object) -> bool {
    object.is("", "ConfigMap") && object.name() == "cilium-config" && object.root().at("data.ipam").is_set()
}

pub(super) fn is_agent(name: &str, _image: &str) -> bool {
    name == "cilium-agent"
}

pub(super) fn is_values(values: &Value) -> bool {
    ["kubeProxyReplacement", "k8sServiceHost", "l2announcements", "bgpControlPlane", "ipam", "hubble"]
        .iter()
        .any(|key| values.get(key).is_some())
}

/// Warns about the limits that Cilium's values, ConfigMap and DaemonSet put on all its pools and policies, and about
/// Cilium's allocator unless they turn it off.
fn warn_of_installation(objects: &[Object], draft: &Draft) {
    let charts = helm::values(objects, "cilium", is_values);
    let maps = objects.iter().filter(|object| is_config_map(object)).map(|map| map.root().get("data"));
    let agents = objects.iter().filter_map(|object| workload::find(object, is_agent)).map(|(pod, _)| pod);
    let names_no_interface = |it: &Value| it["interfaces"].is_null() && it["interfacePatterns"].is_null();
    let mut allocates = true;
    for settings in charts.iter().map(Object::root).chain(maps).chain(agents) {
        placement::warn_of_selectors(&settings);
        let tolerations = settings.get("tolerations");
        if tolerations.value.as_array().is_some_and(|all| all.iter().all(|it| it["key"].is_string())) {
            tolerations.warn_of_more("Cilium tolerated only these taints", "copy them to speakers.tolerations");
        }
        let ipam = settings.any(&["defaultLBServiceIPAM", "default-lb-service-ipam"]);
        if ipam.is_set() && *ipam.value != "lbipam" {
            allocates = false;
            ipam.warn_of_more("Cilium's pools served no Service without a class", "check spec.loadBalancerClass");
        }
        let switch = settings.any(&["enableLBIPAM", "enable-lb-ipam"]);
        if !switch.is_on(true) {
            allocates = false;
            switch.warn_of_more("Cilium did not use its pools", "remove them from spec.pools");
        }
        let devices = settings.get("devices");
        if devices.is_set() && items(draft.get("l2Advertisements")).any(names_no_interface) {
            devices
                .warn_of_more("Cilium answered only on these interfaces", "set l2Advertisements[].interfacePatterns");
        }
    }
    if allocates {
        draft.notes.warn(ORDER_OF_STEPS.to_owned());
    }
}

/// Whether Cilium acts on the kinds with this prefix, which it does not by default. Otherwise their objects get a warning.
/// `value` and `flag` name the switch in the chart and in the ConfigMap. If the input has neither, it counts as on.
fn is_enabled(objects: &[Object], prefix: &str, value: &str, flag: &str) -> bool {
    let subjects: Vec<_> = objects.iter().filter(|object| object.document.kind().starts_with(prefix)).collect();
    if subjects.is_empty() || !helm::has_all_values(objects, "cilium") {
        return true;
    }
    let charts = helm::values(objects, "cilium", is_values);
    let (charts, bare): (Vec<_>, Vec<_>) = charts.iter().partition(|values| is_values(&values.document.value));
    let of_charts =
        charts.iter().map(|it| it.root().any(&[&format!("extraConfig.{flag}"), &format!("{value}.enabled")]));
    let of_maps = objects.iter().filter(|object| is_config_map(object)).map(|map| map.root().get("data").get(flag));
    let switches: Vec<_> = of_charts.chain(of_maps).collect();
    if let Some(values) = bare.first().filter(|_| switches.is_empty()) {
        let fix = format!("remove what came from {} unless other values turn it on", subjects[0].document.title());
        values.root().warn_of_more(&format!("{value}.enabled is off by default"), &fix);
    }
    if switches.is_empty() || switches.iter().any(|switch| switch.is_set() && switch.is_on(true)) {
        return true;
    }
    let message = format!("Cilium ignores it while this switch is off ({}), so it is left out", switches[0].describe());
    subjects.iter().for_each(|object| object.warn(&message));
    false
}

fn pool(object: &Object, draft: &mut Draft) -> Option<String> {
    let spec = object.spec();
    let (blocks, allow_ends) = (spec.any(&["blocks", "cidrs"]), spec.get("allowFirstLastIPs"));
    let keeps_ends = allow_ends.is_on(true);
    let mut addresses = Addresses::default();
    for block in blocks.items() {
        let mut cidr = Addresses::read(&block.get("cidr"));
        if !keeps_ends {
            cidr.trim_ends(&allow_ends, &[Family::V4, Family::V6]);
        }
        addresses.append(cidr);
        if let Some(start) = block.get("start").text() {
            let range = block.get("stop").text().map_or_else(|| start.clone(), |stop| format!("{start}-{stop}"));
            addresses.add(&block, &range);
        }
    }
    let mut fields = pool_restriction(&spec.get("serviceSelector"));
    fields["paused"] = spec.get("disabled").flag();
    draft.add_pool(&object.root().at("metadata.name"), object.name(), addresses, fields)
}

fn l2_policy(object: &Object, pools: &[String], draft: &mut Draft) {
    let spec = object.spec();
    let external = spec.get("externalIPs");
    if external.is_on(false) {
        external.warn("lbstack announces only addresses of its pools that Services of type LoadBalancer hold");
    }
    if !spec.get("loadBalancerIPs").is_on(false) {
        return object.warn("spec.loadBalancerIPs is not true, so the policy announces no pool and is left out");
    }
    let (names, patterns) = selector::interfaces(&spec.get("interfaces").items());
    let fields = json!({
        "interfaces": names,
        "interfacePatterns": patterns,
        "nodeSelectors": selector::any_of(vec![selector::read(&spec.get("nodeSelector"))]),
        "serviceSelectors": service_selectors(&spec.get("serviceSelector")),
    });
    draft.advertise_all(Protocol::Layer2, object.name(), pools, fields);
}

/// The fields of a pool that restrict it to certain Services.
fn pool_restriction(field: &Field<'_>) -> Value {
    let mut labels = selector::read(field);
    let mut terms = selector::remove_key(&mut labels, NAMESPACE);
    let selects_names = !selector::remove_key(&mut labels, NAME).is_empty();
    if selects_names {
        field.warn(
            "lbstack cannot select Services by name, so the pool gets `autoAssign: false`; add `reservations` to it, \
             or name it in the Services' lbstack.dev/address-pool",
        );
    }
    let mut allocation = json!({"serviceSelectors": selector::any_of(vec![labels])});
    match terms.as_mut_slice() {
        [] => {}
        [term] if term.operator == "In" => allocation["namespaces"] = json!(term.values),
        terms => {
            terms.iter_mut().for_each(|term| NAMESPACE_NAME.clone_into(&mut term.key));
            allocation["namespaceSelectors"] = json!([{"matchExpressions": terms}]);
        }
    }
    json!({"autoAssign": !selects_names, "serviceAllocation": without_defaults(allocation)})
}

/// The `serviceSelectors` of an advertisement.
fn service_selectors(field: &Field<'_>) -> Vec<LabelSelector> {
    let mut labels = selector::read(field);
    let removed = [NAMESPACE, NAME].map(|key| selector::remove_key(&mut labels, key)).concat();
    if !removed.is_empty() {
        field.warn(
            "an advertisement cannot select Services by namespace or name, so it now announces more of them; label the \
             Services, or give them a pool of their own",
        );
    }
    selector::any_of(vec![labels])
}

/// Whether the selectors match a Service without labels. Cilium's documentation uses such a selector to mean "all".
fn is_catch_all(selectors: &[LabelSelector]) -> bool {
    selectors.iter().all(|selector| crds::selector::matches(selector, &std::collections::BTreeMap::new()))
}
