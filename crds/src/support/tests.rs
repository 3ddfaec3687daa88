#![expect(deprecated, reason = "the released functions must keep working")]

use super::*;
use crate::schema;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    JSONSchemaProps, JSONSchemaPropsOrArray, JSONSchemaPropsOrBool,
};
use serde_json::json;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

#[test]
fn every_leaf_of_every_schema_has_a_row() {
    let missing: Vec<_> = leaves_of_all().into_iter().filter(|(kind, leaf)| row(kind, leaf).is_none()).collect();
    assert_eq!(missing, Vec::new(), "name the test that proves each of them in support/table.rs");
}

#[test]
fn every_row_leads_to_a_leaf() {
    let leaves = leaves_of_all();
    for (kind, prefix, rows) in table::all() {
        for (pattern, _) in rows {
            let leads = leaves
                .iter()
                .any(|(of, leaf)| of == kind && leaf.strip_prefix(prefix).is_some_and(|rest| covers(pattern, rest)));
            assert!(leads, "{kind} has no {prefix}{pattern}");
        }
    }
}

#[test]
fn every_proving_test_exists() {
    let mut missing = BTreeSet::new();
    for (_, _, rows) in table::all() {
        for (pattern, support) in rows {
            let Support::Proven(test) = support else { continue };
            let (package, name) = test.split_once(": ").unwrap_or_else(|| panic!("{pattern}: {test} names no package"));
            if !sources(package).iter().any(|source| source.contains(&format!("fn {name}("))) {
                missing.insert(*test);
            }
        }
    }
    assert_eq!(missing, BTreeSet::new(), "the table names tests that do not exist");
}

#[test]
fn echo_mode_is_reported_when_it_is_switched_on() {
    let spec = json!({
        "bgpPeers": [{"name": "tor", "myASN": 64500, "nodeSelectors": [{"matchLabels": {"a": "b"}}]}],
        "bfdProfiles": [{"name": "off", "echoMode": false}, {"name": "on", "echoMode": true}],
    });
    let reported = |path: &str| [NotYetSupported { path: path.to_owned(), is_on_the_wire: false }];
    assert_eq!(not_yet_supported("LoadBalancerStack", &spec), reported("bfdProfiles[1].echoMode"));
    assert_eq!(not_yet_supported("BFDProfile", &json!({"echoMode": true})), reported("echoMode"));
}

#[test]
fn echo_mode_is_the_only_field_without_effect() {
    let rows = table::all().into_iter().flat_map(|(_, _, rows)| rows);
    let unsupported = rows.filter(|(_, support)| matches!(support, Support::NotYetSupported(_)));
    assert_eq!(unsupported.map(|(field, _)| *field).collect::<Vec<_>>(), ["echoMode"]);
}

#[test]
fn empty_lists_and_implemented_fields_are_not_reported() {
    let spec = json!({
        "bgpPeers": [], "communities": [], "onRemoval": "Renumber", "drainFor": "1m",
        "pools": [{"name": "a", "paused": true, "serviceAllocation": {"quota": 2}}],
        "speakers": {"labels": {"any": "thing"}, "affinity": {"podAffinity": {}}, "ports": {"metrics": 1}},
    });
    assert_eq!(not_yet_supported("LoadBalancerStack", &spec), []);
}

#[test]
fn lookup_by_path_names_the_test_of_that_field() {
    assert_eq!(of("Speaker", "spec.nodeName"), Some(Support::Proven("e2e: idle_stack")));
    assert_eq!(of("BFDProfile", "spec.echoMode"), Some(Support::NotYetSupported(Effect::Elsewhere)));
    assert!(matches!(of("LoadBalancerStack", "spec.speakers.affinity"), Some(Support::Proven(_))));
    for (kind, path) in
        [("LoadBalancerStack", "spec.pools[].adresses[]"), ("BGPPeer", "spec.echoMode"), ("Pod", "spec.nodeName")]
    {
        assert_eq!(of(kind, path), None, "{kind} {path}");
    }
}

/// The kind and path of every field that has no properties, items or map values.
fn leaves_of_all() -> Vec<(String, String)> {
    let mut all = Vec::new();
    for crd in schema::all() {
        let kind = crd.spec.names.kind;
        let mut leaves = Vec::new();
        leaves_of(&schema::of(&kind).unwrap(), "", &mut leaves);
        all.extend(leaves.into_iter().map(|leaf| (kind.clone(), leaf)));
    }
    assert!(all.len() > 300, "only {} leaves were found", all.len());
    all
}

fn leaves_of(schema: &JSONSchemaProps, path: &str, leaves: &mut Vec<String>) {
    if let Some(properties) = &schema.properties {
        for (name, property) in properties {
            leaves_of(property, &if path.is_empty() { name.clone() } else { format!("{path}.{name}") }, leaves);
        }
    } else if let Some(JSONSchemaPropsOrArray::Schema(items)) = &schema.items {
        leaves_of(items, &format!("{path}[]"), leaves);
    } else if let Some(JSONSchemaPropsOrBool::Schema(values)) = &schema.additional_properties {
        leaves_of(values, &format!("{path}.*"), leaves);
    } else {
        leaves.push(path.to_owned());
    }
}

/// The text of every source file of a package.
fn sources(package: &str) -> Vec<String> {
    let directory = match package {
        "operator-core" => "operator/core",
        "speaker-core" => "speaker/core",
        "e2e" => "tests/e2e",
        "crds" | "operator" | "speaker" | "runtime" | "cli" => package,
        other => panic!("there is no package {other}"),
    };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(directory);
    let mut files = Vec::new();
    for part in ["src", "tests"] {
        collect(&root.join(part), &mut files);
    }
    files.iter().map(|file| std::fs::read_to_string(file).unwrap()).collect()
}

fn collect(directory: &Path, files: &mut Vec<PathBuf>) {
    for entry in std::fs::read_dir(directory).into_iter().flatten() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}
