//! MetalLB's objects in a repository, with and without `metallbObjects`.

use serde_json::json;

use crate::support::{read, repository};
use crate::{Checkout, lbstack, service};

const STACK: &str = "apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: metallb-system}
spec: {metallbObjects: true}
";

fn fixture(name: &str) -> String {
    read(repository().join("tests/fixtures/metallb").join(name))
}

fn serving(objects: &str) -> Checkout {
    Checkout::with(&[("stack.yaml", STACK), ("config.yaml", objects), ("web.yaml", &service("web", ""))])
}

#[test]
fn published_setups_are_valid_with_the_switch() {
    for name in ["tutorial/config.yaml", "recipe/config.yaml", "datacentre.yaml"] {
        serving(&fixture(name)).run("validate .").expect(0, &["Valid"]).hides("no address").hides("no effect");
    }
}

#[test]
fn object_without_the_switch_gets_the_line_that_turns_it_on() {
    let directory = repository().join("tests/fixtures/metallb/leftovers");
    let words =
        ["IPAddressPool team-b", "has no effect", "spec.metallbObjects: true", "move it to namespace lbstack-system"];
    lbstack(&directory, "validate .").expect(0, &words);

    let clone = Checkout::with(&[("stack.yaml", &fixture("leftovers/stack.yaml"))]);
    clone.write("team-b.yaml", &fixture("leftovers/team-b.yaml"));
    clone.run("plan --offline").expect(3, &words[..3]);
}

/// The files of `flux/metallb`, with these values in place of theirs.
fn documented_layout(values: &str) -> Checkout {
    let text = |name: &str| read(repository().join("flux/metallb").join(name));
    Checkout::with(&[
        ("clusters/home/lb.yaml", &text("lb.yaml")),
        (
            "metallb-system/release.yaml",
            &text("metallb-system/release.yaml").replace("stack: {metallbObjects: true}", values),
        ),
        ("metallb-config/config.yaml", &text("metallb-config/config.yaml")),
        ("lb-settled/kustomization.yaml", &text("lb-settled/kustomization.yaml")),
    ])
}

#[test]
fn documented_layout_is_valid_without_a_warning() {
    let clone = documented_layout("stack: {metallbObjects: true}");
    clone.run("validate .").expect(0, &["Valid: 5 lbstack objects"]).hides("warning");
    let config = read(clone.0.path().join("metallb-config/config.yaml"));
    clone.write("metallb-config/config.yaml", &config.replace("localPref: 100", "asPathPrepend: 3"));
    clone.run("plan --offline").expect(0, &["Safe", "asPathPrepend"]).hides("TTL");
}

#[test]
fn helm_release_without_the_switch_gets_the_line_that_turns_it_on() {
    for (values, codes) in [("{}", [1, 1]), ("stack: {profile: Recommended}", [0, 3])] {
        let clone = documented_layout(values);
        let config = read(clone.0.path().join("metallb-config/config.yaml"));
        clone.write("metallb-config/config.yaml", &config.replace("/24", "/23"));
        clone.run("validate .").expect(codes[0], &["metallbObjects: true"]);
        clone.run("plan --offline").expect(codes[1], &["metallbObjects: true"]);
    }
    let alone = Checkout::with(&[("config.yaml", &fixture("recipe/config.yaml"))]);
    alone.run("validate .").expect(1, &["stack: {metallbObjects: true}"]);
}

#[test]
fn bad_object_is_reported_at_its_line() {
    for (right, wrong, words) in [
        ("10.252.252.100/30", "10.252.252.300/30", "config.yaml:4"),
        ("addresses:", "adresses:", "did you mean addresses?"),
        ("v1beta1", "v1beta2", "write metallb.io/v1beta1"),
        ("metallb-system", "default", "the operator reads only namespace metallb-system"),
        ("{addresses:", "{{addresses: [", "config.yaml"),
    ] {
        let clone = serving(&fixture("tutorial/config.yaml"));
        clone.write("config.yaml", &fixture("tutorial/config.yaml").replacen(right, wrong, 1).replace("{{", "{"));
        clone.run("validate .").expect(1, &[words]);
        clone.run("plan --offline").expect(1, &[words]);
    }
}

#[test]
fn plan_judges_an_edit_of_metallbs_objects_by_its_effect() {
    let objects = fixture("tutorial/config.yaml");
    let clone = serving(&objects);
    clone.write("config.yaml", &objects.replace("100/30", "96/29"));
    clone.run("plan --offline").expect(0, &["Safe"]).hides("another load balancer");

    clone.write("config.yaml", objects.split("---").next().unwrap());
    clone.run("plan --offline").expect(3, &["web"]);
}

#[test]
fn plan_reads_the_legacy_config_map() {
    let config_map = fixture("datacentre.yaml");
    let clone = serving(&config_map);
    clone.write("config.yaml", &config_map.replace("layer2", "bgp"));
    clone.run("plan --offline").expect(3, &["web"]);
    clone.write("config.yaml", &config_map.replace("layer2", "layer-2"));
    clone.run("plan --offline").expect(1, &["write layer2 or bgp"]);
}

#[test]
fn convert_lists_what_else_refers_to_metallb() {
    let directory = repository().join("tests/fixtures/metallb");
    lbstack(&directory, "convert recipe/config.yaml recipe/flux.yaml leftovers/alerts.yaml").expect(
        0,
        &[
            "spec.dependsOn[0]: waits for metallb--metallb-system",
            "readyExpr: has(dep.status.lastAppliedRevision)",
            "spec.healthChecks[0]: checks MetalLB's Deployment metallb-controller",
            "PrometheusRule load-balancer: reads metallb_bgp_session_up",
        ],
    );
}

#[test]
fn convert_names_a_pool_that_goes_with_a_helm_release() {
    let pool = "{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, spec: {addresses: [192.0.2.0/28]},
        metadata: {name: lan, namespace: metallb-system, annotations: {meta.helm.sh/release-name: network}}}";
    let clone = Checkout::with(&[("pool.yaml", pool)]);
    clone.run("convert .").expect(0, &["IPAddressPool lan", "belongs to the Helm release network"]);
}

#[test]
fn pool_of_any_name_in_the_legacy_config_map_is_validated_planned_and_converted() {
    let long = "Long name ".repeat(40);
    for name in ["Home LAN", "LAN", "a/b", "Office, 2nd floor", "\"Büro\"", "..", "holders", "apiServer", &long] {
        let config_map = |range: &str| {
            let config = json!({"address-pools": [{"name": name, "protocol": "layer2", "addresses": [range]}]});
            let metadata = json!({"name": "config", "namespace": "metallb-system"});
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"config": config.to_string()}})
        };
        let web = json!({
            "apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]},
            "metadata": {"name": "web", "namespace": "web", "annotations": {"metallb.universe.tf/address-pool": name}},
        });
        let clone = serving(&config_map("192.0.2.0/28").to_string());
        clone.write("web.yaml", &web.to_string());
        clone.commit();
        clone.run("validate .").expect(0, &["Valid"]).hides("no address");
        clone.run("convert config.yaml").expect(0, &["192.0.2.0/28"]);
        clone.write("config.yaml", &config_map("192.0.2.0/27").to_string());
        clone.run("plan --offline").expect(0, &["Safe"]);
    }
}

#[test]
fn validate_and_plan_refuse_what_exceeds_the_operators_limits() {
    let pool = |range| {
        format!(
            "{{apiVersion: metallb.io/v1beta1, kind: IPAddressPool,
        metadata: {{name: lan, namespace: metallb-system}}, spec: {{addresses: [{range}], avoidBuggyIPs: true}}}}"
        )
    };
    let clone = serving(&pool("16.0.0.0/24"));
    clone.write("config.yaml", &pool("16.0.0.0/4"));
    for command in ["validate .", "plan --offline"] {
        clone.run(command).expect(1, &["spec.addresses", "1048576 /24 networks", "the limit is 262144"]);
    }
}
