use crate::{Checkout, lbstack, object, pool, service, stack};

const BROKEN: &str = "apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata:
  name: lbstack
spec:
  onRemovel: Drain
  pools:
    - name: a
      addresses:
        - 192.0.2.9-192.0.2.1
        - 192.0.2.64/28
    - name: b
      addresses: [192.0.2.70]
  l2Advertisements:
    - name: local
      ipAddressPools: [c]
";

#[test]
fn every_error_is_reported_once_with_file_line_field_and_fix() {
    let run = Checkout::with(&[("lb/stack.yaml", BROKEN)]).run("validate lb");
    run.expect(
        1,
        &[
            "lb/stack.yaml:6: error: LoadBalancerStack lbstack: spec: unknown field; did you mean onRemoval?",
            "lb/stack.yaml:10: error: LoadBalancerStack lbstack: spec.pools[0].addresses[0]: \"192.0.2.9-192.0.2.1\": ",
            "lb/stack.yaml:13: error: LoadBalancerStack lbstack: spec.pools[b].addresses: ",
            "lb/stack.yaml:16: error: ",
            "Invalid: 4 errors",
        ],
    );
}

#[test]
fn shipped_examples_are_valid() {
    lbstack(&crate::repository(), "validate examples").expect(0, &["Valid: "]);
}

#[test]
fn error_in_values_names_its_line_in_the_config_map() {
    let values = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: values}\ndata:\n  values.yaml: |\n    pools:\n    - name: main\n      adresses: []\n";
    let clone = Checkout::with(&[("stack.yaml", &stack("valuesFrom: [{name: values}]")), ("values.yaml", values)]);
    clone.run("validate .").expect(1, &["values.yaml:8: error: ", "did you mean addresses?", "1 error"]);
    clone.run("validate stack.yaml").expect(1, &["stack.yaml:5: error: ", "no such ConfigMap"]);
}

#[test]
fn variable_needs_a_value_unless_it_is_a_password_or_unrelated() {
    let peer = "bgpPeers: [{name: tor, myASN: '${ASN}', peerASN: 1, peerAddress: 192.0.2.1, password: '${SECRET}'}]";
    let text = stack(&format!("{}, {peer}", pool(8, 9))) + &service("a", "annotations: {dns: '${DOMAIN}'}");
    let clone = Checkout::with(&[("all.yaml", &text), ("site.env", "ASN=64512\n")]);
    clone.run("validate all.yaml").expect(1, &["${ASN} has no value; pass --var ASN=VALUE", "1 error"]);
    clone.run("validate all.yaml --var ASN=64512").expect(0, &[]);
    clone.run("validate all.yaml --vars-from site.env").expect(0, &[]);
}

#[test]
fn no_error_shows_a_password() {
    let long = "hunter2".repeat(20);
    for spec in [
        "password: [hunter2]",
        "password: hunter2, passwordSecret: {name: s}",
        &format!("password: {long}"),
        "password: hunter2: x",
        "password:hunter2",
    ] {
        let peer = object("BGPPeer", "tor", &format!("myASN: 1, peerASN: 2, peerAddress: 192.0.2.1, {spec}"));
        Checkout::with(&[("peer.yaml", &peer)])
            .run("validate . -o json")
            .expect(1, &["\"valid\": false"])
            .hides("hunter2");
    }
}

#[test]
fn each_cluster_of_a_repository_is_checked_with_its_own_objects() {
    let stack = stack("l2Advertisements: [{name: local, ipAddressPools: [own]}]");
    let pool = |range| object("IPAddressPool", "own", &format!("addresses: [{range}]"));
    let (east, west) = (pool("192.0.2.0/28"), pool("192.0.2.0/27"));
    let files = [
        ("east/stack.yaml", &*stack),
        ("east/pool.yaml", &east),
        ("west/stack.yaml", &stack),
        ("west/pool.yaml", &west),
    ];
    Checkout::with(&files).run("validate .").expect(0, &["Valid: 4 lbstack objects"]);
}

#[test]
fn service_that_cannot_get_its_address_is_reported() {
    let asking =
        |annotation: &str| stack(&pool(1, 2)) + &service("a", &format!("annotations: {{lbstack.dev/{annotation}}}"));
    let clone = Checkout::with(&[
        ("pool.yaml", &asking("address-pool: other")),
        ("ip.yaml", &asking("loadBalancerIPs: 192.0.2")),
    ]);
    clone.run("validate pool.yaml").expect(0, &["pool.yaml:7: warning: Service web/a: would get no address"]);
    clone.run("validate ip.yaml").expect(1, &["ip.yaml:7: error: Service web/a: "]);
}

#[test]
fn repeated_key_missing_file_and_unrelated_file_are_told_apart() {
    let clone = Checkout::with(&[("twice.yaml", &stack("pools: [], pools: []")), ("other.yaml", "a: 1")]);
    clone.run("validate twice.yaml").expect(1, &["twice.yaml:5: error: ", "pools is given twice"]);
    clone.run("validate absent.yaml").expect(1, &["absent.yaml does not exist"]);
    clone.run("validate other.yaml").expect(1, &["Nothing to check"]);
}

#[test]
fn cidr_with_leading_zeros_in_values_is_accepted_with_a_warning() {
    let validate = |entry: &str| {
        let values = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: values}}\ndata:\n  values.yaml: |\n    pools:\n    \
             - name: main\n      addresses: [{entry}]\n"
        );
        Checkout::with(&[("stack.yaml", &stack("valuesFrom: [{name: values}]")), ("values.yaml", &values)])
            .run("validate .")
    };
    validate("192.000.002.016/28").expect(0, &["warning: ", "pool main in valuesFrom", "write 192.0.2.16/28"]);
    // No release accepted this form.
    validate("192.0.2.010").expect(1, &["leading zero"]);
}
