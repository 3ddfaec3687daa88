use super::*;
use serde_json::json;

const LAN: &str = r#"f:pools/k:{"name":"lan"}/f:addresses"#;
const LAN_NAME: &str = r#"f:pools/k:{"name":"lan"}/f:name"#;
const DMZ: &str = r#"f:pools/k:{"name":"dmz"}/f:addresses"#;
const ETH0: &str = r#"f:l2Advertisements/k:{"name":"lan"}/f:interfaces/v:"eth0""#;
const ETH1: &str = r#"f:l2Advertisements/k:{"name":"lan"}/f:interfaces/v:"eth1""#;

fn manager(name: &str, operation: &str, minute: u8, paths: &[&str]) -> Value {
    let mut spec = json!({});
    for path in paths {
        *path.split('/').fold(&mut spec, |fields, key| &mut fields[key]) = json!({});
    }
    let time = format!("2026-01-01T00:{minute:02}:00Z");
    json!({"manager": name, "operation": operation, "time": time, "fieldsV1": {"f:spec": spec}})
}

fn creator(name: &str, paths: &[&str]) -> Value {
    manager(name, "Update", 0, &[paths, &[ITSELF, "f:pools/."]].concat())
}

fn applier(name: &str, paths: &[&str]) -> Value {
    manager(name, "Apply", 10, paths)
}

fn found(managers: &[Value]) -> Vec<Warning> {
    warnings(&json!({"metadata": {"name": "edge", "namespace": "lb", "managedFields": managers}}))
}

fn entries(managers: &[Value]) -> String {
    found(managers).iter().map(|warning| warning.message.rsplit_once(": ").unwrap().1).collect()
}

#[test]
fn warning_names_both_managers_the_entry_and_the_fix() {
    let found = found(&[applier("flux", &[LAN, ETH1]), creator("backup", &[LAN, ETH0])]);
    let [warning] = &found[..] else { panic!("{found:?}") };
    assert_eq!(
        warning.message,
        "the manifest that flux applies lacks entries that a second field manager, backup (operation Update), keeps \
         in the stack: spec.l2Advertisements[lan].interfaces[eth0]"
    );
    assert!(warning.fix.as_ref().unwrap().contains("`kubectl edit lbs edge -n lb`"));
}

#[test]
fn every_kind_of_field_is_named_by_its_outermost_path() {
    let kept = [LAN, "f:apiServer/f:extraPorts/v:1", "f:speakers/f:nodeSelector/f:os"];
    for (removed, path) in [
        (DMZ, "spec.pools[dmz]"),
        (ETH0, "spec.l2Advertisements"),
        ("f:suspend", "spec.suspend"),
        ("f:apiServer/f:extraPorts/v:9345", "spec.apiServer.extraPorts[9345]"),
        ("f:speakers/f:nodeSelector/f:rack", "spec.speakers.nodeSelector.rack"),
    ] {
        assert_eq!(entries(&[applier("helm", &kept), creator("helm", &[&kept[..], &[removed]].concat())]), path);
    }
}

#[test]
fn restored_stack_has_no_leftovers_until_the_manifest_loses_an_entry() {
    assert_eq!(found(&[creator("helm", &[LAN])]), []);
    assert_eq!(found(&[creator("helm", &[LAN]), applier("helm", &[LAN, DMZ])]), []);
    assert_eq!(entries(&[creator("helm", &[LAN]), applier("helm", &[DMZ])]), "spec.pools[lan]");
}

#[test]
fn apply_without_a_time_supersedes_the_creator() {
    let mut unchanged = applier("helm", &[LAN]);
    unchanged["time"].take();
    assert_eq!(entries(&[unchanged, creator("helm", &[LAN, DMZ])]), "spec.pools[dmz]");
}

#[test]
fn corrected_drift_is_left_over_only_after_an_apply_without_it() {
    let corrected_at = |minute| [applier("helm", &[LAN]), manager("helm", "Update", minute, &[DMZ])];
    assert_eq!(found(&corrected_at(11)), []);
    assert_eq!(entries(&corrected_at(9)), "spec.pools[dmz]");
}

#[test]
fn tools_that_share_a_stack_cause_no_warning() {
    let auto_assign = r#"f:pools/k:{"name":"lan"}/f:autoAssign"#;
    for managers in [
        [applier("terraform", &[LAN, DMZ]), applier("flux", &[LAN, ETH0])],
        [manager("script", "Update", 0, &[LAN, DMZ]), applier("flux", &[LAN])],
        [creator("helm", &[LAN, "f:rollout"]), applier("flux", &[DMZ, "f:rollout"])],
        [creator("helm", &[LAN, LAN_NAME, ETH0]), applier("flux", &[LAN_NAME, auto_assign, ETH1])],
        [creator("helm", &[LAN]), json!({"manager": "helm", "operation": "Apply", "fieldsV1": {"f:metadata": {}}})],
    ] {
        assert_eq!(found(&managers), [], "{managers:?}");
    }
}

#[test]
fn entry_that_moved_to_another_tool_is_not_left_over() {
    assert_eq!(found(&[creator("helm", &[LAN, DMZ]), applier("helm", &[LAN]), applier("terraform", &[DMZ])]), []);
}
