use super::path::each;
use super::*;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::JSONSchemaPropsOrArray;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

#[test]
fn the_committed_crds_are_those_of_the_types() {
    let directory = repository().join("crds/yaml");
    for crd in all() {
        assert_file(&directory.join(file_name(&crd)), &to_yaml(&crd).unwrap());
    }
    assert_eq!(std::fs::read_dir(directory).unwrap().count(), all().len(), "a file has no type behind it");
}

#[test]
fn the_copies_for_kustomize_are_identical() {
    for crd in all() {
        let yaml = to_yaml(&crd).unwrap();
        assert_file(&repository().join("kustomize/crds").join(file_name(&crd)), &yaml);
        if crd.metadata.name == Some(stack_crd_name()) {
            assert_file(&repository().join("kustomize/base").join(file_name(&crd)), &yaml);
        }
    }
}

#[test]
fn the_files_mean_the_same_to_readers_of_yaml_1_1() {
    for crd in all() {
        let yaml = to_yaml(&crd).unwrap();
        for line in yaml.lines() {
            let scalar =
                line.rsplit_once(": ").map_or_else(|| line.trim_start_matches(['-', ' ']), |(_, scalar)| scalar);
            let word = scalar.trim().to_ascii_lowercase();
            assert!(
                !["y", "n", "yes", "no", "on", "off", "~"].contains(&word.as_str()),
                "{line:?} is no text in YAML 1.1"
            );
        }
    }
}

#[test]
fn every_status_begins_unobserved() {
    for kind in kinds() {
        let status = &mut of(&kind).unwrap();
        assert_eq!(path::at(status, "status").default, Some(JSON(json!({"observedGeneration": -1}))), "{kind}");
    }
}

#[test]
fn nothing_is_nullable_and_every_format_is_known_to_kubernetes() {
    for kind in kinds() {
        each(&mut of(&kind).unwrap(), &mut |field| {
            assert_eq!(field.nullable, None, "{kind}: {:?}", field.description);
            let format = field.format.as_deref();
            assert!(matches!(format, None | Some("int32" | "int64" | "date-time")), "{kind}: {format:?}");
        });
    }
}

#[test]
fn every_text_is_for_users() {
    for kind in kinds() {
        each(&mut of(&kind).unwrap(), &mut |field| {
            let text = field.description.clone().unwrap_or_default();
            assert!(!text.contains("[`") && !text.contains("::") && !text.contains('\n'), "{kind}: {text:?}");
        });
        for property in of(&kind).unwrap().properties.unwrap()["spec"].properties.iter().flatten() {
            assert!(property.1.description.is_some(), "{kind}: {} has no description", property.0);
        }
    }
}

#[test]
fn a_stack_has_no_defaults_and_requires_only_names() {
    let mut schema = of("LoadBalancerStack").unwrap();
    let spec = path::at(&mut schema, "spec");
    each(spec, &mut |field| assert_eq!(field.default, None, "{:?}", field.description));
    assert_eq!(spec.required, None);
    for list in
        ["pools", "l2Advertisements", "bgpPeers", "bgpAdvertisements", "bfdProfiles", "communities", "valuesFrom"]
    {
        let item = path::at(spec, &format!("{list}[]"));
        assert_eq!(item.required.as_deref(), Some(&["name".to_owned()][..]), "{list}");
    }
}

#[test]
fn kinds_of_their_own_have_the_defaults_of_metallb() {
    let default = |kind: &str, path: &str| path::at(&mut of(kind).unwrap(), path).default.clone().map(|json| json.0);
    assert_eq!(default("IPAddressPool", "spec.autoAssign"), Some(json!(true)));
    assert_eq!(default("IPAddressPool", "spec.avoidBuggyIPs"), Some(json!(false)));
    assert_eq!(default("BGPAdvertisement", "spec.aggregationLength"), Some(json!(32)));
    assert_eq!(default("BGPAdvertisement", "spec.aggregationLengthV6"), Some(json!(128)));
    assert_eq!(default("BGPPeer", "spec.peerPort"), Some(json!(179)));
    assert_eq!(default("L2Advertisement", "spec"), Some(json!({})));
    assert_eq!(default("IPAddressPool", "spec"), None);
}

#[test]
fn lists_of_named_things_are_maps_by_name() {
    for kind in kinds() {
        each(&mut of(&kind).unwrap(), &mut |field| {
            let Some(JSONSchemaPropsOrArray::Schema(item)) = &field.items else { return };
            let Some(required) = &item.required else { return };
            if required.as_slice() == ["name"] && item.properties.as_ref().is_some_and(|p| p.len() > 4) {
                assert_eq!(field.x_kubernetes_list_type.as_deref(), Some("map"), "{:?}", field.description);
            }
        });
        let mut schema = of(&kind).unwrap();
        let conditions = path::at(&mut schema, "status.conditions");
        assert_eq!(conditions.x_kubernetes_list_map_keys, Some(vec!["type".to_owned()]), "{kind}");
    }
}

/// structured-merge-diff, `setItemToPathElement`: "associative list without keys has an element that's a map type".
#[test]
fn no_set_has_objects_in_it_because_server_side_apply_refuses_every_write_of_such_an_object() {
    for kind in kinds() {
        each(&mut of(&kind).unwrap(), &mut |field| {
            let Some(JSONSchemaPropsOrArray::Schema(item)) = &field.items else { return };
            if field.x_kubernetes_list_type.as_deref() == Some("set") {
                assert_ne!(item.type_.as_deref(), Some("object"), "{kind}: {:?}", field.description);
            }
        });
    }
}

#[test]
fn every_rule_has_a_message_and_a_reason() {
    let mut rules = 0;
    for kind in kinds() {
        each(&mut of(&kind).unwrap(), &mut |field| {
            for rule in field.x_kubernetes_validations.iter().flatten() {
                let message = rule.message.as_deref().unwrap_or_default();
                assert!(message.len() > 15, "{kind}: {} has no message", rule.rule);
                assert!(rule.reason.is_some(), "{kind}: {message} has no reason");
                rules += 1;
            }
        });
    }
    assert!(rules > 60, "only {rules} rules");
}

#[test]
fn a_rule_of_a_kind_holds_inline_as_well() {
    let count = |kind: &str, path: &str| {
        let mut rules = BTreeSet::new();
        each(path::at(&mut of(kind).unwrap(), path), &mut |field| {
            rules.extend(field.x_kubernetes_validations.iter().flatten().map(|rule| rule.rule.clone()));
        });
        rules
    };
    for (kind, inline) in [
        ("IPAddressPool", "spec.pools[]"),
        ("L2Advertisement", "spec.l2Advertisements[]"),
        ("BGPAdvertisement", "spec.bgpAdvertisements[]"),
        ("BFDProfile", "spec.bfdProfiles[]"),
        ("Community", "spec"),
    ] {
        let missing: Vec<_> = count(kind, "spec").difference(&count("LoadBalancerStack", inline)).cloned().collect();
        assert_eq!(missing, Vec::<String>::new(), "{kind}");
    }
    // The rules of completeness are missing inline, because `valuesFrom` may supply the fields.
    let missing = count("BGPPeer", "spec").difference(&count("LoadBalancerStack", "spec.bgpPeers[]")).count();
    assert_eq!(missing, 3);
}

#[test]
fn only_added_columns_follow_ready_status_and_age() {
    for crd in all() {
        let mut columns = crd.spec.versions[0].additional_printer_columns.clone().unwrap();
        if crd.spec.names.kind == "Speaker" {
            assert_eq!(columns.pop().unwrap().json_path, ".status.unannouncedCount");
            assert_eq!([&columns[1].name, &columns[1].json_path], ["Withheld", ".status.withheldCount"]);
        }
        let last: Vec<_> = columns.iter().rev().take(3).map(|column| column.name.clone()).collect();
        assert_eq!(last, ["Age", "Status", "Ready"], "{}", crd.spec.names.kind);
    }
}

#[test]
fn no_two_kinds_share_a_short_name() {
    let mut seen = BTreeSet::new();
    for crd in all() {
        assert!(crd.spec.names.categories.iter().flatten().any(|c| c == "lbstack"), "{}", crd.spec.names.kind);
        for name in crd.spec.names.short_names.into_iter().flatten() {
            assert!(seen.insert(name.clone()), "{name} is short for two kinds");
        }
    }
    assert!(seen.contains("lbs"));
}

#[test]
fn the_stack_comes_first_because_it_owns_the_rest() {
    let names: Vec<_> = all().into_iter().filter_map(|crd| crd.metadata.name).collect();
    assert_eq!(names.first(), Some(&stack_crd_name()));
    assert_eq!(names.len(), 8);
}

#[test]
fn an_unknown_field_is_named_with_its_path() {
    let schema = spec();
    let unknown = |value| unknown_field(&schema, &value);
    assert_eq!(unknown(json!({"pools": [{"name": "a", "addresses": ["192.0.2.1"]}]})), None);
    assert_eq!(unknown(json!({"poolz": []})), Some("poolz".to_owned()));
    assert_eq!(
        unknown(json!({"pools": [{"name": "a"}, {"name": "b", "adresses": []}]})),
        Some("pools[1].adresses".to_owned())
    );
    assert_eq!(
        unknown(json!({"pools": [{"serviceAllocation": {"prio": 1}}]})),
        Some("pools[0].serviceAllocation.prio".to_owned())
    );
}

#[test]
fn keys_of_free_maps_and_of_opaque_objects_are_never_unknown() {
    let value = json!({"speakers": {"labels": {"any": "thing"}, "affinity": {"nodeAffinity": {"what": "ever"}}}});
    assert_eq!(unknown_field(&spec(), &value), None);
}

fn spec() -> JSONSchemaProps {
    path::at(&mut of("LoadBalancerStack").unwrap(), "spec").clone()
}

fn kinds() -> Vec<String> {
    all().into_iter().map(|crd| crd.spec.names.kind).collect()
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn assert_file(path: &Path, wanted: &str) {
    let found = std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    assert!(found == wanted, "{} is not what the types say: run make crds", path.display());
}

#[test]
fn a_violation_has_its_path_and_never_quotes_the_value() {
    let schema = spec();
    let found = |value| violation(&schema, &value).map(|found| format!("{}: {}", found.path, found.requirement));
    assert_eq!(found(json!({"bgpPeers": [{"name": "tor", "myASN": 4_200_000_001_u32}]})), None);
    for (value, expected) in [
        (json!({"bgpPeers": [{"password": 123_456}]}), "bgpPeers[0].password: must be a string, not a number"),
        (json!({"bgpPeers": [{"ttlSecurity": 255}]}), "bgpPeers[0].ttlSecurity: must be between 1 and 254"),
        (json!({"bgpPeers": [{"dynamicASN": "any"}]}), "bgpPeers[0].dynamicASN: must be one of internal, external"),
        (json!({"speakers": {"labels": {"a": true}}}), "speakers.labels.a: must be a string, not a boolean"),
    ] {
        assert_eq!(found(value).as_deref(), Some(expected));
    }
}

#[test]
fn flux_prunes_every_crd_but_the_one_that_owns_the_ledger() {
    use kube::ResourceExt as _;
    let is_kept = |crd: &CustomResourceDefinition| {
        crd.annotations().get(annotation::FLUX_PRUNE).is_some_and(|it| it == "disabled")
    };
    let kept: Vec<String> = all().into_iter().filter(is_kept).map(|crd| crd.name_any()).collect();
    assert_eq!(kept, [stack_crd_name()]);
}
