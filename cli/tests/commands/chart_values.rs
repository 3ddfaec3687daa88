//! `validate` and `plan` name a key as the user's file has it, and refuse the values that the chart refuses.

use super::init::INIT_FLUX;
use super::*;

const VALUES: &str = "infra/lb/values.yaml";

fn values(first: u8) -> String {
    format!("stack:\n  requireApproval: true\n  {}\n", pool(first, 9))
}

fn flux_install() -> Checkout {
    let checkout = Checkout::with(&[("clusters/home/.keep", ""), ("stack.txt", &stack(&pool(1, 9)))]);
    checkout.run(&format!("{INIT_FLUX} --stack stack.txt")).expect(0, &[]);
    checkout.write(VALUES, &values(1)).commit();
    checkout
}

#[test]
fn approval_under_spec_is_invalid_and_the_error_names_the_charts_key() {
    let checkout = flux_install();
    checkout.write(VALUES, &format!("{}spec:\n  approved: change-0a205419e9b5\n", values(1)));
    for command in ["validate .", "validate infra/lb", "plan --offline"] {
        checkout.run(command).expect(1, &["values.yaml:4: ", "move this to stack.approved", "Invalid"]);
    }
}

#[test]
fn values_with_only_a_misplaced_spec_are_invalid() {
    let checkout = flux_install();
    checkout.write(VALUES, &values(1).replace("stack:", "spec:"));
    checkout.run("validate .").expect(1, &["stack.pools", "Invalid"]);
}

#[test]
fn errors_and_approvals_of_the_chart_name_its_keys() {
    let checkout = flux_install();
    checkout.write(VALUES, &values(5));
    checkout.run("plan --offline").expect(3, &["`stack.approved`"]).hides("spec.");
    checkout.write(VALUES, &format!("{}  approved: change-0a205419e9b5\n", values(1)));
    checkout.run("plan --offline").expect(3, &["The new value of stack.approved"]).hides("spec.");
    checkout.write(VALUES, &values(10));
    checkout.run("validate .").expect(1, &["stack.pools[0].addresses[0]"]).hides("spec.");
}

#[test]
fn error_in_a_document_of_values_from_has_no_prefix() {
    let pools = "pools: [{name: a, addresses: [192.0.2.0/28]}, {name: b, addresses: [192.0.2.8/29]}]";
    let map =
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: values}}\ndata:\n  values.yaml: |\n    {pools}\n");
    let checkout = Checkout::with(&[("stack.yaml", &stack("valuesFrom: [{name: values}]")), ("values.yaml", &map)]);
    checkout.run("validate .").expect(1, &["values.yaml:6: ", ": pools[b].addresses"]).hides("spec.");
}
