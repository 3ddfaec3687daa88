//! No command prints a password, whatever typo is near it, and each refuses the YAML that the operator refuses.

use std::os::unix::fs::PermissionsExt as _;

use proptest::prelude::*;

use self::damage::{PASSWORD, config, damaged, leaks, maps, nested};
use super::*;

#[path = "../../../tests/support/damage.rs"]
mod damage;

const STACK: &str =
    "apiVersion: lbstack.dev/v1alpha1\nkind: LoadBalancerStack\nmetadata: {name: lbstack}\nspec:\n  HERE\n";
const SPEC: &str = "pools: [{name: lan, addresses: [192.0.2.16/28]}]\nbgpPeers:\n- HERE";
const LEGACY: &str = "address-pools: [{name: lan, protocol: bgp, addresses: [192.0.2.16/28]}]\npeers:\n- HERE";
const RELEASE: &str = "---\napiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: lbstack}\n\
                       spec:\n  chart: {spec: {chart: lbstack}}\n  HERE\n";
const NUMBERS: [(&str, &str); 2] = [("myASN", "64500"), ("peerASN", "64501")];

fn holder(kind: &str, name: &str, key: &str, text: &str) -> String {
    let data = if kind == "Secret" { "stringData" } else { "data" };
    nested(
        &format!("---\napiVersion: v1\nkind: {kind}\nmetadata: {{name: {name}}}\n{data}:\n  {key}: |\n    HERE\n"),
        text,
    )
}

fn with_values(values: &str) -> String {
    stack("valuesFrom: [{name: values}]") + &holder("ConfigMap", "values", "values.yaml", values)
}

fn specs() -> Vec<String> {
    let peers = maps(("peerAddress", "192.0.2.1"), &[("name", "tor"), NUMBERS[0], NUMBERS[1]]);
    peers.iter().map(|peer| nested(SPEC, peer)).collect()
}

fn peers(api_version: &str) -> Vec<String> {
    let template = format!("---\napiVersion: {api_version}\nkind: BGPPeer\nmetadata: {{name: tor}}\nspec:\n  HERE\n");
    maps(("peerAddress", "192.0.2.1"), &NUMBERS).iter().map(|spec| nested(&template, spec)).collect()
}

/// MetalLB's objects and its ConfigMap.
fn of_metallb() -> Vec<String> {
    let legacy = maps(("peer-address", "192.0.2.1"), &[("my-asn", "64500"), ("peer-asn", "64501")]);
    let legacy = legacy.iter().map(|peer| holder("ConfigMap", "config", "config", &nested(LEGACY, peer)));
    legacy.chain(peers("metallb.io/v1beta2")).collect()
}

/// One file for each place in which lbstack reads a password, in each style.
fn manifests() -> Vec<String> {
    let mut all = peers("lbstack.dev/v1alpha1");
    all.extend(of_metallb().iter().map(|objects| stack("metallbObjects: true") + objects));
    for spec in specs() {
        let values = nested("stack:\n  HERE", &spec);
        all.extend([nested(STACK, &spec), with_values(&spec), nested(RELEASE, &nested("values:\n  HERE", &values))]);
        for kind in ["ConfigMap", "Secret"] {
            let release = nested(RELEASE, &format!("valuesFrom: [{{kind: {kind}, name: values}}]"));
            all.push(release + &holder(kind, "values", "values.yaml", &values));
        }
    }

    let peer = object("BGPPeer", "tor", "myASN: 1, peerASN: 2, peerAddress: 192.0.2.1, passwordSecret: {name: bgp}");
    let secret = "---\napiVersion: v1\nkind: Secret\nmetadata: {name: bgp}\ntype: kubernetes.io/basic-auth\n\
                  stringData:\n  HERE\n";
    all.extend(maps(("username", "tor"), &[]).iter().map(|data| peer.clone() + &nested(secret, data)));
    all
}

fn of_other_products() -> Vec<String> {
    let openelb =
        "apiVersion: network.kubesphere.io/v1alpha2\nkind: BgpPeer\nmetadata: {name: tor}\nspec:\n  conf:\n    HERE\n";
    let neighbors = maps(("neighborAddress", "192.0.2.1"), &[("peerAs", "64501")]);
    let mut all = Vec::from_iter(neighbors.iter().map(|it| nested(openelb, &it.replace("password", "authPassword"))));
    let variables = maps(("bgp_peeraddress", "192.0.2.1"), &[("bgp_enable", "true"), ("bgp_peeras", "64501")]);
    all.extend(variables.iter().map(|it| nested("env:\n  HERE\n", &it.replace("password", "bgp_peerpass"))));
    all.extend(of_metallb());
    all
}

fn check(checkout: &Checkout, command: &str, text: &str) -> Result<(), TestCaseError> {
    let run = checkout.run(command);
    prop_assert!([0, 1, 3].contains(&run.code) && !leaks(&run.text), "{command}\n{text}\n{}", run.text);
    Ok(())
}

proptest! {
    #![proptest_config(config(40))]

    #[test]
    fn damaged_manifest_shows_no_password(text in damaged(manifests()), format in prop::sample::select(&["table", "json"][..])) {
        let checkout = Checkout::with(&[("all.yaml", &stack(&pool(1, 9)))]);
        checkout.write("all.yaml", &text);
        check(&checkout, &format!("validate . -o {format}"), &text)?;
        check(&checkout, &format!("plan --offline -o {format}"), &text)?;
    }

    #[test]
    fn damaged_input_of_convert_shows_no_password(text in damaged(of_other_products())) {
        check(&Checkout::with(&[("old.yaml", &text)]), "convert old.yaml", &text)?;
    }

    #[test]
    fn damaged_stack_of_init_shows_and_writes_no_password(text in damaged(specs().iter().map(|it| nested(STACK, it)).collect())) {
        let checkout = Checkout::with(&[("clusters/home/.keep", ""), ("stack.txt", &text)]);
        check(&checkout, &format!("{} --stack stack.txt", crate::init::INIT_FLUX), &text)?;
        let written = fs::read_to_string(checkout.0.path().join("infra/lb/values.yaml")).unwrap_or_default();
        prop_assert!(!leaks(&written), "{text}\n{written}");
    }
}

#[test]
fn password_that_became_a_key_or_a_variable_is_found_by_its_line_and_not_named() {
    for (fields, cause) in [
        (format!("password: x, {PASSWORD}: 1"), "bgpPeers[0]: unknown field; use one of "),
        (format!("{PASSWORD}: 1, {PASSWORD}: 1"), "a key is given twice"),
        (format!("password: 'x${{{PASSWORD}}}'"), "${…} has no value"),
        (format!("peerAddress: 192.0.2.1 {PASSWORD}"), "bgpPeers[0].peerAddress: "),
    ] {
        let checkout = Checkout::with(&[("all.yaml", &with_values(&format!("bgpPeers: [{{name: tor, {fields}}}]")))]);
        checkout.run("validate .").expect(1, &["all.yaml:1", cause]).hides(PASSWORD);
    }
}

#[test]
fn output_of_a_credential_plugin_is_not_quoted() {
    for script in [format!("echo 'token: [{PASSWORD}'"), format!("echo {PASSWORD}; exit 1")] {
        let checkout = Checkout::with(&[("plugin", &format!("#!/bin/sh\n{script}\n"))]);
        let plugin = checkout.0.path().join("plugin");
        fs::set_permissions(&plugin, fs::Permissions::from_mode(0o700)).unwrap();
        let kubeconfig = serde_json::json!({
            "current-context": "a",
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
            "clusters": [{"name": "a", "cluster": {"server": api_server::start(&checkout)}}],
            "users": [{"name": "a", "user": {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": plugin}}}],
        });
        checkout.write("config", &kubeconfig.to_string());
        checkout.run("status --kubeconfig config").expect(1, &["credential plugin"]).hides(PASSWORD);
    }
}

#[test]
fn yaml_over_the_operators_limits_is_invalid() {
    let level = |n: usize| format!("a{}: &a{} [{}]\n", n + 1, n + 1, vec![format!("*a{n}"); 9].join(", "));
    let aliases = format!("a0: &a0 x\n{}", String::from_iter((0..12).map(level)));
    let legacy = holder("ConfigMap", "config", "config", &format!("address-pools: []\n{aliases}"));
    let annotation = format!("speakers: {{annotations: {{note: {}}}}}", "x".repeat(200_000));
    let repeated = stack(&format!("valuesFrom: [{}]", ["{name: values}"; 16].join(", ")));
    for (text, limit) in [
        (with_values(&aliases), "limit of 100000 keys and values"),
        (stack("metallbObjects: true") + &legacy, "limit of 100000 keys and values"),
        (repeated + &holder("ConfigMap", "values", "values.yaml", &annotation), "limit of 2 MiB"),
    ] {
        let checkout = Checkout::with(&[("all.yaml", &stack(&pool(1, 9)))]);
        for command in ["validate .", "plan --offline"] {
            checkout.write("all.yaml", &text).run(command).expect(1, &[limit]);
        }
    }
}
