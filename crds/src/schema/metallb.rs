//! Generates the CRDs of MetalLB's kinds from lbstack's own, for a cluster that lacks them.
//!
//! They have MetalLB's fields, versions and defaults, and none of lbstack's rules. An admission policy applies those rules, so
//! that a bad object is refused in the same way under these CRDs and under MetalLB's own.

use super::path::at;
use super::{defaults, derived, tidy};
use crate::metallb::{GROUP, Kind, POOL_COUNTERS};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, CustomResourceDefinitionVersion, JSONSchemaProps,
};

/// The CRD of one kind.
#[must_use]
pub fn crd(kind: &Kind) -> Option<CustomResourceDefinition> {
    let mut crd = derived().into_iter().find(|crd| crd.spec.names.kind == kind.name)?;
    crd.metadata.name = Some(kind.crd_name());
    GROUP.clone_into(&mut crd.spec.group);
    crd.spec.names.categories = None;
    crd.spec.names.short_names = None;

    let mut version = crd.spec.versions.pop()?;
    let schema = version.schema.as_mut()?.open_api_v3_schema.as_mut()?;
    tidy::all_fields(schema);
    defaults::set(kind.name, schema);
    keep_fields(at(schema, "spec"), |field| kind.fields().any(|known| known == field));
    keep_fields(at(schema, "status"), |field| POOL_COUNTERS.contains(&field));

    for (position, name) in kind.versions.iter().enumerate() {
        let (name, storage) = ((*name).to_owned(), position == 0);
        crd.spec.versions.push(CustomResourceDefinitionVersion { name, storage, ..version.clone() });
    }
    Some(crd)
}

fn keep_fields(schema: &mut JSONSchemaProps, is_kept: impl Fn(&str) -> bool) {
    if let Some(fields) = &mut schema.properties {
        fields.retain(|name, _| is_kept(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metallb::KINDS;
    use serde_json::json;

    #[test]
    fn each_crd_has_exactly_metallbs_fields_and_no_rule() {
        for kind in &KINDS {
            let crd = json!(crd(kind).unwrap());
            let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
            assert!(spec["properties"].as_object().unwrap().keys().eq(kind.fields()), "{}", kind.name);
            assert!(!crd.to_string().contains("x-kubernetes-validations"), "{}", kind.name);
        }
    }

    #[test]
    fn peers_are_served_in_both_versions_and_stored_in_the_newer() {
        let versions = crd(Kind::named("BGPPeer").unwrap()).unwrap().spec.versions;
        let found = Vec::from_iter(versions.iter().map(|it| (it.name.as_str(), it.served, it.storage)));
        assert_eq!(found, [("v1beta2", true, true), ("v1beta1", true, false)]);
    }
}
