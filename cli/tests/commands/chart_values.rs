//! `validate` and `plan` name a key as the user's file has it, and refuse the values that the chart refuses.

use super::*;

const VALUES: &str = "values.yaml";

fn values(first: u8) -> String {
    format!("stack:\n  requireApproval: true\n  {}\n", pool(first, 9))
}

/// A ConfigMap with these values from its line 6 on.
fn config_map(values: &str) -> String {
    let indented = values.replace('\n', "\n    ");
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: values}}\ndata:\n  values.yaml: |\n    {indented}\n")
}

fn helm_release() -> Checkout {
    let spec = "spec: {chart: {spec: {chart: lbstack}}, valuesFrom: [{kind: ConfigMap, name: values}]}";
    let release = crate::rules::manifest("helm.toolkit.fluxcd.io/v2", "HelmRelease", "lbstack", spec);
    let checkout = Checkout::with(&[("release.yaml", &release), (VALUES, &config_map(&values(1)))]);
    checkout.run("validate .").expect(0, &["Valid: 1 lbstack object"]);
    checkout
}

#[test]
fn approval_under_spec_is_invalid_and_the_error_names_the_charts_key() {
    let checkout = helm_release();
    checkout.write(VALUES, &config_map(&format!("{}spec:\n  approved: change-0a205419e9b5\n", values(1))));
    for command in ["validate .", "plan --offline"] {
        checkout.run(command).expect(1, &["values.yaml:9: ", "move this to stack.approved", "Invalid"]);
    }
}

#[test]
fn values_with_only_a_misplaced_spec_are_invalid() {
    let checkout = helm_release();
    checkout.write(VALUES, &config_map(&values(1).replace("stack:", "spec:")));
    checkout.run("validate .").expect(1, &["stack.pools", "Invalid"]);
}

#[test]
fn errors_and_approvals_of_the_chart_name_its_keys() {
    let checkout = helm_release();
    checkout.write(VALUES, &config_map(&values(5)));
    checkout.run("plan --offline").expect(3, &["`stack.approved`"]).hides("spec.");
    checkout.write(VALUES, &config_map(&format!("{}  approved: change-0a205419e9b5\n", values(1))));
    checkout.run("plan --offline").expect(3, &["The new value of stack.approved"]).hides("spec.");
    checkout.write(VALUES, &config_map(&values(10)));
    checkout.run("validate .").expect(1, &["stack.pools[0].addresses[0]"]).hides("spec.");
}

#[test]
fn error_in_a_document_of_values_from_has_no_prefix() {
    let pools = "pools: [{name: a, addresses: [192.0.2.0/28]}, {name: b, addresses: [192.0.2.8/29]}]";
    let checkout =
        Checkout::with(&[("stack.yaml", &stack("valuesFrom: [{name: values}]")), (VALUES, &config_map(pools))]);
    checkout.run("validate .").expect(1, &["values.yaml:6: ", ": pools[b].addresses"]).hides("spec.");
}
