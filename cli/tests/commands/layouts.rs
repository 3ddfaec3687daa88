//! How Flux and Argo CD lead to Services and clusters, and when a plan does not know enough.

use std::fs;

use crate::{Checkout, pool, service, services, stack};

pub(crate) fn flux(name: &str, path: &str, more: &str) -> String {
    format!(
        "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}}}\n\
         spec: {{path: {path}, {more}}}\n"
    )
}

pub(crate) fn argo(kind: &str, name: &str, spec: &str) -> String {
    format!("---\napiVersion: argoproj.io/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n")
}

/// The release `web/a` of a chart.
pub(crate) fn release(chart: &str, more: &str) -> String {
    format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: a, namespace: web}}\n\
         spec: {{chart: {{spec: {{chart: {chart}}}}}, {more}}}\n"
    )
}

/// Values that pin an address.
pub(crate) fn pinned(address: &str) -> String {
    format!("{{service: {{type: LoadBalancer, loadBalancerIP: '{address}'}}}}")
}

/// A Service of the release `web/a` as the cluster lists it.
pub(crate) fn live(name: &str, last: u8) -> String {
    service(name, "labels: {helm.toolkit.fluxcd.io/name: a, helm.toolkit.fluxcd.io/namespace: web}")
        + &format!("status: {{loadBalancer: {{ingress: [{{ip: 192.0.2.{last}}}]}}}}\n")
}

/// A repository with these files and a pool of 192.0.2.1 to 192.0.2.9.
pub(crate) fn with_stack(files: &[(&str, &str)]) -> Checkout {
    Checkout::with(&[files, &[("lb/stack.yaml", &stack(&pool(1, 9)))]].concat())
}

#[test]
fn pinned_address_is_found_wherever_values_are() {
    let values = pinned("192.0.2.5");
    let from = release("app", "valuesFrom: [{kind: ConfigMap, name: values}]");
    let generator = "resources: [a.yaml]\nconfigMapGenerator: [{name: values, files: [values.yaml]}]";
    let inline = format!("namespace: web\nhelmCharts: [{{name: a, valuesInline: {values}}}]");
    let application = |source: &str| argo("Application", "a", &format!("destination: {{namespace: web}}, {source}"));
    let object = application(&format!("source: {{chart: app, helm: {{valuesObject: {values}}}}}"));
    let files = application("sources: [{chart: app, helm: {valueFiles: [$git/a/values.yaml]}}, {ref: git}]");
    let local =
        application("source: {path: a, helm: {parameters: [{name: app.service.loadBalancerIP, value: 192.0.2.5}]}}");
    let gateway = "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {name: a, namespace: web}\n\
                   spec: {addresses: [{value: 192.0.2.5}]}";
    let umbrella = format!("app: {}", pinned("192.0.2.7"));
    let layouts: [&[(&str, &str)]; 6] = [
        &[("a/a.yaml", &from), ("a/kustomization.yaml", generator), ("a/values.yaml", &values)],
        &[("a/kustomization.yaml", &inline)],
        &[("argo/a.yaml", &object)],
        &[("argo/a.yaml", &files), ("a/values.yaml", &values)],
        &[
            ("argo/a.yaml", &local),
            ("a/Chart.yaml", "{name: a, dependencies: [{name: app}]}"),
            ("a/values.yaml", &umbrella),
        ],
        &[("a/gateway.yaml", gateway)],
    ];
    for files in layouts {
        let clone = with_stack(files);
        assert_eq!(clone.write("lb/stack.yaml", &stack(&pool(6, 9))).plan(""), "3: drain web/a 192.0.2.5", "{files:?}");
    }
}

#[test]
fn removal_is_unknown_beside_an_unread_source_and_addition_is_safe() {
    let (chart, elsewhere) = (release("app", ""), flux("other", "./deploy", "sourceRef: {name: other}"));
    for (name, text) in
        [("a.yaml", &*chart), ("a.yaml", &elsewhere), ("a/kustomization.yaml", "resources: ['https://example.com/a']")]
    {
        let clone = with_stack(&[(name, text), ("services.yaml", &services())]);
        for spec in [pool(1, 8), pool(1, 9).replace("main", "main, exclude: [192.0.2.7]")] {
            clone.write("lb/stack.yaml", &stack(&spec)).run("plan").expect(3, &["Not read", name, "Unknown: "]);
        }
        clone.write("live.txt", &live("a", 1)).run("plan --services live.txt").expect(0, &["Safe: "]);
        let split =
            "pools: [{name: low, addresses: [192.0.2.1-192.0.2.4]}, {name: high, addresses: [192.0.2.5-192.0.2.20]}]";
        clone.write("lb/stack.yaml", &stack(split)).run("plan").expect(0, &["Safe: "]).hides("Not read");
    }
}

#[test]
fn narrower_advertisement_is_unknown_beside_a_chart() {
    let clone = with_stack(&[("a.yaml", &release("app", ""))]);
    let selective =
        format!("{}, l2Advertisements: [{{name: a, serviceSelectors: [{{matchLabels: {{a: b}}}}]}}]", pool(1, 9));
    clone.write("lb/stack.yaml", &stack(&selective)).run("plan").expect(3, &["Unknown: "]);
    clone.commit().write("lb/stack.yaml", &stack(&pool(1, 9))).run("plan").expect(0, &["Safe: "]);
}

#[test]
fn edit_of_a_release_is_unknown_only_if_it_can_reach_the_service() {
    let with = |chart: &str, more: &str| release(chart, &format!("values: {{app: {}, {more}}}", pinned("192.0.2.5")));
    let clone = with_stack(&[("a.yaml", &with("app", ""))]);
    clone.write("a.yaml", &with("app", "image: new")).run("plan -o json").expect(0, &["\"changed\": false"]);
    for edited in [
        with("app, version: 2.0.0", ""),
        with("app", "fullnameOverride: b"),
        with("app", "").replace("192.0.2.5", "${IP}"),
    ] {
        clone.write("a.yaml", &edited).run("plan").expect(3, &["Changed, with an unknown effect", "Unknown: "]);
    }
}

#[test]
fn change_of_an_encrypted_address_is_unknown() {
    let secret = |ip: &str, other: &str| {
        format!(
            "kind: Secret\nmetadata: {{name: site}}\nstringData: {{IP: 'ENC[{ip}]', OTHER: 'ENC[{other}]'}}\nsops: {{mac: x}}"
        )
    };
    let sync = flux("a", "./a", "postBuild: {substituteFrom: [{kind: Secret, name: site}]}");
    let app = release("app", &format!("values: {}", pinned("${IP}")));
    let clone = with_stack(&[("flux/a.yaml", &sync), ("flux/site.yaml", &secret("a", "a")), ("a/a.yaml", &app)]);
    clone.write("flux/site.yaml", &secret("a", "b")).run("plan").expect(0, &["Safe: "]);
    clone.write("flux/site.yaml", &secret("b", "a")).run("plan").expect(3, &["${IP} has no value", "Unknown: "]);
}

#[test]
fn live_services_are_matched_to_their_release_by_labels() {
    let two = |last: u8| {
        let values = format!("{{service: {{http: {{type: LoadBalancer}}, dns: {{loadBalancerIP: 192.0.2.{last}}}}}}}");
        release("app", &format!("values: {values}"))
    };
    let clone = with_stack(&[("a.yaml", &two(5)), ("live.txt", &(live("a-http", 3) + &live("a-dns", 5)))]);
    assert_eq!(clone.write("a.yaml", &two(6)).plan("--services live.txt"), "3: move web/a-dns 192.0.2.6");

    // Only the cluster shows that this chart makes a LoadBalancer by default.
    let clone = with_stack(&[("a.yaml", &release("app", "")), ("live.txt", &live("a-proxy", 3))]);
    clone.write("a.yaml", &release("app", &format!("values: {}", pinned("192.0.2.6"))));
    assert_eq!(clone.plan("--services live.txt"), "3: move web/a-proxy 192.0.2.6");
    for edited in [release("app", "values: {service: {type: ClusterIP}}"), String::new()] {
        clone.write("a.yaml", &edited).run("plan --services live.txt").expect(3, &["HelmRelease web/a", "Unknown: "]);
    }
}

#[test]
fn what_is_no_longer_applied_is_deleted_although_its_files_stay() {
    let (lb, apps) = (flux("lb", "./lb", ""), flux("apps", "./apps", ""));
    let clone = with_stack(&[("flux/lb.yaml", &lb), ("flux/apps.yaml", &apps), ("apps/a.yaml", &service("a", ""))]);
    assert_eq!(clone.write("flux/apps.yaml", "").plan(""), "3: lose web/a");
    assert_eq!(
        clone.write("flux/apps.yaml", &apps).write("flux/lb.yaml", "").plan(""),
        "3: withdraw 192.0.2.1 layer 2"
    );
}

#[test]
fn moving_the_stack_to_another_directory_changes_nothing() {
    let clone = with_stack(&[("apps/services.yaml", &services())]);
    fs::rename(clone.0.path().join("lb"), clone.0.path().join("network")).unwrap();
    clone.run("plan -o json").expect(0, &["\"changed\": false"]);
}

fn stack_in_subnet(first: u8) -> String {
    stack(&format!("pools: [{{name: main, addresses: ['${{SUBNET}}.{first}-${{SUBNET}}.9']}}]"))
}

/// Two clusters that apply the same stack and Services, each with its own subnet.
fn fleet(test_subnet: &str) -> Checkout {
    let sync = |subnet: &str| {
        let variables = format!("postBuild: {{substitute: {{SUBNET: {subnet}}}}}");
        flux("lb", "./lb", &variables) + &flux("apps", "./apps", "")
    };
    Checkout::with(&[
        ("clusters/prod/sync.yaml", &sync("192.0.2")),
        ("clusters/test/sync.yaml", &sync(test_subnet)),
        ("lb/stack.yaml", &stack_in_subnet(1)),
        ("apps/a.yaml", &service("a", "")),
    ])
}

#[test]
fn shared_file_is_planned_for_each_cluster_and_live_services_count_for_their_own() {
    let clone = fleet("198.51.100");
    clone.write("lb/stack.yaml", &stack_in_subnet(3));
    assert_eq!(clone.plan(""), "0: drain web/a 192.0.2.1, drain web/a 198.51.100.1");
    clone.write("live.txt", &live("a", 2));
    assert_eq!(clone.plan("--services live.txt"), "0: drain web/a 192.0.2.2, drain web/a 198.51.100.1");
}

#[test]
fn overlapping_pools_of_two_clusters_get_a_warning_that_an_annotation_silences() {
    fleet("198.51.100").run("validate .").expect(0, &["Valid: 2 lbstack objects"]).hides("warning");
    let clone = fleet("192.0.2");
    clone.run("validate .").expect(0, &["192.0.2.1-192.0.2.9 is also in a pool of the cluster at clusters/prod"]);
    let annotated = stack(&pool(1, 9))
        .replace("name: lbstack", "name: lbstack, annotations: {lbstack.dev/allow-cluster-overlap: 'true'}");
    clone.write("lb/stack.yaml", &annotated).run("validate .").expect(0, &[]).hides("warning");
}

#[test]
fn cluster_without_lbstack_lends_no_services() {
    let (main, other) = (flux("apps", "./main/apps", ""), flux("apps", "./other/apps", ""));
    let clone = Checkout::with(&[
        ("main/flux/apps.yaml", &main),
        ("main/apps/all.yaml", &(stack(&pool(1, 9)) + &service("b", ""))),
        ("other/flux/apps.yaml", &other),
        ("other/apps/a.yaml", &service("a", "")),
    ]);
    assert_eq!(clone.write("other/apps/a.yaml", "").plan(""), "0: ");
    assert_eq!(
        clone.write("main/apps/all.yaml", &(stack(&pool(2, 9)) + &service("b", ""))).plan(""),
        "0: drain web/b 192.0.2.1"
    );
}

#[test]
fn application_set_leads_to_each_directory_of_each_destination() {
    let generators = "[{matrix: {generators: [{list: {elements: [{to: east}, {to: west}]}}, {git: {directories: [{path: apps/*}]}}]}}]";
    let template = "{metadata: {name: '{{to}}-{{path.basename}}'}, spec: {source: {path: '{{.path.path}}'}, destination: {name: '{{to}}'}}}";
    let lb =
        |name: &str| argo("Application", name, &format!("source: {{path: lb/{name}}}, destination: {{name: {name}}}"));
    let root = argo("ApplicationSet", "apps", &format!("generators: {generators}, template: {template}"))
        + &lb("east")
        + &lb("west");
    let clone = Checkout::with(&[
        ("argo/root.yaml", &root),
        ("lb/east/stack.yaml", &stack(&pool(1, 4))),
        ("lb/west/stack.yaml", &stack(&pool(5, 9))),
        ("apps/a/service.yaml", &service("a", "")),
    ]);
    clone.write("lb/west/stack.yaml", &stack(&pool(6, 9)));
    clone.run("plan").expect(0, &["Cluster west", "drain    web/a     192.0.2.5"]).hides("east");
}

#[test]
fn patches_of_a_service_need_no_kustomize() {
    let overlay = |last: u8| {
        format!(
            "resources: [../base]\nnamePrefix: prod-\npatches:\n- target: {{kind: Service, name: a}}\n  \
             patch: '[{{op: add, path: /spec/loadBalancerIP, value: 192.0.2.{last}}}]'"
        )
    };
    let base = [("base/kustomization.yaml", "resources: [a.yaml]"), ("base/a.yaml", &service("a", ""))];
    let clone = with_stack(&[base[0], base[1], ("prod/kustomization.yaml", &overlay(5))]);
    assert_eq!(clone.write("prod/kustomization.yaml", &overlay(6)).plan(""), "3: move web/prod-a 192.0.2.6");
    clone.write("prod/other.yaml", "{apiVersion: builtin, kind: SuffixTransformer, metadata: {name: a}, suffix: b}");
    clone.write("prod/kustomization.yaml", &(overlay(5) + "\ntransformers: [other.yaml]"));
    clone.run("plan").expect(3, &["neither kustomize nor kubectl is installed", "Unknown: "]);
    clone.run("validate .").expect(0, &["Service web/prod-a: is not checked: transformers at ", "1 warning"]);
}

#[test]
fn broken_app_blocks_only_the_change_that_breaks_it() {
    let clone = with_stack(&[("a.yaml", &service("a", ""))]);
    clone.write("b.yaml", "type: LoadBalancer\nports: [").run("plan").expect(1, &["b.yaml:", "Invalid: "]);
    clone.commit().write("lb/stack.yaml", &stack(&pool(1, 20))).run("plan").expect(0, &["warning: ", "Safe: "]);
    clone.write("lb/stack.yaml", &stack(&pool(1, 8))).run("plan").expect(3, &["cannot be parsed", "Unknown: "]);
    clone.run("validate .").expect(0, &["1 warning"]);
}

#[test]
fn stack_that_its_kustomization_omits_is_checked() {
    let clone = Checkout::with(&[("lb/kustomization.yaml", "resources: []"), ("lb/stack.yaml", &stack(&pool(9, 1)))]);
    clone.run("validate .").expect(1, &["nothing applies this stack", "swap the two addresses"]);
}

#[test]
fn applying_an_unused_base_only_adds() {
    let lb = flux("lb", "./lb", "");
    let clone = with_stack(&[("flux/sync.yaml", &lb), ("apps/a.yaml", &service("a", ""))]);
    assert_eq!(clone.write("flux/sync.yaml", &(lb + &flux("apps", "./apps", ""))).plan(""), "0: gain web/a 192.0.2.1");
}

#[test]
fn values_of_another_installer_make_a_removal_unknown() {
    let clone = with_stack(&[("a/values.yaml", &pinned("192.0.2.5")), ("services.yaml", &services())]);
    clone.write("lb/stack.yaml", &stack(&pool(1, 4))).run("plan").expect(3, &["a/values.yaml:1", "Unknown: "]);
}

#[test]
fn removing_the_operator_is_not_safe() {
    let clone = with_stack(&[("lb/operator.yaml", &release("lbstack", "")), ("services.yaml", &services())]);
    clone.write("lb/stack.yaml", &stack(&pool(1, 8))).run("plan").expect(0, &["Safe: "]);
    clone.write("lb/operator.yaml", "").run("plan").expect(3, &["lbstack's operator", "Unknown: "]);
}

#[test]
fn cluster_whose_stack_cannot_be_rendered_never_counts_as_untouched() {
    let prefixed = "resources: [stack.yaml]\nnamePrefix: a-";
    let clone = with_stack(&[("lb/kustomization.yaml", prefixed), ("other/stack.yaml", &stack(&pool(11, 19)))]);
    clone.write("lb/stack.yaml", &stack(&pool(5, 9))).run("plan").expect(1, &["Cluster lb", "namePrefix affects"]);
}
