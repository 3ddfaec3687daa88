//! Reads the old load balancer's objects, and the Services, from a cluster. It reads no Secrets.

use gitops::yaml::Document;
use serde_json::Value;

use super::notes::Notes;
use super::source::{Field, Object};
use super::{cilium, kube_vip, metallb, openelb, purelb, workload};
use crate::cluster::connection::Cluster;
use crate::cluster::platform::{Platform, Product, Reason, Usage, is_kube_vip, is_metallb_speaker};

/// Each group with its versions, newest first, and its resources.
const RESOURCES: [(&str, &[&str], &[&str]); 6] = [
    (metallb::GROUP, &["v1beta2", "v1beta1", "v1alpha1"], &["bgppeers", "addresspools"]),
    (
        metallb::GROUP,
        &["v1beta1"],
        &["ipaddresspools", "l2advertisements", "bgpadvertisements", "bfdprofiles", "communities", "metallbs"],
    ),
    (metallb::FRR_GROUP, &["v1beta1"], &["frrconfigurations"]),
    (openelb::GROUP, &["v1alpha2", "v1alpha1"], &["eips", "bgpconfs", "bgppeers"]),
    (purelb::GROUP, &["v2", "v1"], &["servicegroups", "lbnodeagents"]),
    (purelb::BGP_GROUP, &["v1"], &["bgpconfigurations", "configs"]),
];

/// `namespace` limits the configuration; Services and Namespaces always come from the whole cluster.
pub(super) fn read(cluster: &Cluster, namespace: Option<&str>, notes: &Notes) -> anyhow::Result<Vec<Document>> {
    let cilium_plurals = cilium::KINDS.map(|(_, plural)| plural);
    let cilium: (&str, &[&str], &[&str]) = (cilium::GROUP, &["v2", "v2alpha1"], &cilium_plurals);
    let mut values = Vec::new();
    for (group, versions, plurals) in RESOURCES.into_iter().chain([cilium]) {
        let is_namespaced = !matches!(group, openelb::GROUP | cilium::GROUP);
        for plural in plurals {
            values.extend(newest(cluster, (group, versions, plural), namespace.filter(|_| is_namespaced))?);
        }
    }
    values.extend(cluster.list("v1", "configmaps", namespace)?);
    values.extend(cluster.list("apps/v1", "daemonsets", namespace)?);
    // kube-vip often runs as a static pod, which its Node owns.
    let pods = cluster.list("v1", "pods", namespace.or(Some("kube-system")))?;
    values.extend(pods.into_iter().filter(|pod| pod["metadata"]["ownerReferences"][0]["kind"] == "Node"));

    let document = |value| Document::new("cluster", value);
    let mut objects: Vec<_> = values.into_iter().map(|value| Object::new(document(value), notes)).collect();
    objects.retain(is_input);
    drop_what_metallb_ignores(&mut objects);
    let mut documents: Vec<_> = objects.into_iter().map(|object| object.document).collect();
    for plural in ["services", "namespaces", "nodes"] {
        documents.extend(cluster.list("v1", plural, None)?.into_iter().map(document));
    }
    Ok(documents)
}

/// Warns of the platform's findings for the converted stack.
pub(super) fn check_platform(cluster: &Cluster, stack: &Value, notes: &Notes) {
    let Some(usage) = Usage::of_stack(stack) else { return };
    for finding in Platform::read(cluster).findings(&usage) {
        // The load balancer that the stack replaces is expected to still run.
        let is_replaced = matches!(finding.reason, Reason::SecondAllocator | Reason::SecondAnnouncer)
            && matches!(finding.product, Product::MetalLb | Product::KubeVip | Product::Cilium);
        if !is_replaced {
            notes.warn(finding.to_string());
        }
    }
}

/// The objects of a resource in the newest version that has any.
fn newest(
    cluster: &Cluster,
    (group, versions, plural): (&str, &[&str], &str),
    namespace: Option<&str>,
) -> anyhow::Result<Vec<Value>> {
    for version in versions {
        let objects = cluster.list(&format!("{group}/{version}"), plural, namespace)?;
        if !objects.is_empty() {
            return Ok(objects);
        }
    }
    Ok(Vec::new())
}

/// Whether a converter reads the object, if only to warn about it.
pub(super) fn is_input(object: &Object) -> bool {
    is_configuration(object)
        || cilium::is_config_map(object)
        || speaker_pod(object).is_some()
        || workload::find(object, cilium::is_agent).is_some()
}

/// The pod spec of a workload that announces addresses. Cilium's agent also runs where Cilium announces nothing, so it
/// does not count.
pub(super) fn speaker_pod(object: &Object) -> Option<Field<'_>> {
    let all = [is_metallb_speaker, is_kube_vip, openelb::is_speaker, purelb::is_agent];
    all.into_iter().find_map(|is| workload::find(object, is)).map(|(pod, _)| pod)
}

/// Whether the object configures one of the products.
pub(super) fn is_configuration(object: &Object) -> bool {
    RESOURCES.iter().any(|(group, _, _)| object.document.group() == *group)
        || cilium::KINDS.iter().any(|(kind, _)| object.is(cilium::GROUP, kind))
        || metallb::legacy::is_config_map(object)
        || metallb::is_setting(object)
        || kube_vip::is_config_map(object)
        || [is_metallb_speaker, is_kube_vip].into_iter().any(|is| workload::find(object, is).is_some())
}

/// A cluster may hold leftovers: MetalLB reads only its own namespace, and since `IPAddressPool` no ConfigMap.
fn drop_what_metallb_ignores(objects: &mut Vec<Object>) {
    let speakers = objects.iter().filter(|object| workload::find(object, is_metallb_speaker).is_some());
    let homes: Vec<_> = speakers.filter_map(|object| object.document.namespace()).map(str::to_owned).collect();
    let has_resources = objects.iter().any(|object| object.is(metallb::GROUP, "IPAddressPool"));
    objects.retain(|object| {
        let namespace = object.document.namespace().unwrap_or_default();
        let is_elsewhere = !homes.is_empty() && !homes.iter().any(|home| home == namespace);
        if object.document.group() == metallb::GROUP && is_elsewhere {
            object.warn(&format!("MetalLB does not run in its namespace {namespace} and ignores it; it is left out"));
        } else if has_resources && metallb::legacy::is_config_map(object) {
            object.warn("MetalLB uses IPAddressPools and ignores this ConfigMap; it is left out");
        } else {
            return true;
        }
        false
    });
}
