//! `lbstack convert`, run as a user runs it. `conversions/README.md` describes the cases.

#![expect(clippy::unwrap_used, reason = "what cannot be read fails the test")]

#[path = "support/files.rs"]
mod support;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use crds::duration;
use resolved::bits;
use serde_json::{Value, json};

use self::support::{entries, files, read, repository};

const POOL: &str = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: {name: lan}\n\
                    spec: {addresses: [192.0.2.16/28]}\n---\n\
                    apiVersion: metallb.io/v1beta1\nkind: L2Advertisement\nmetadata: {name: lan}\n";

struct Run {
    code: i32,
    stdout: String,
    stderr: String,
}

fn lbstack(arguments: &[&str], stdin: &str) -> Run {
    let mut command = Command::new(env!("CARGO_BIN_EXE_lbstack"));
    command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(stdin.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Run { code: output.status.code().unwrap(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

fn convert(input: &str) -> Run {
    lbstack(&["convert", "-"], input)
}

#[test]
fn every_case_converts_as_expected() {
    let all = files(&repository().join("cli/tests/conversions"));
    let cases = Vec::from_iter(all.iter().filter(|file| file.ends_with("expect.yaml")).filter_map(|it| it.parent()));
    assert!(cases.len() >= 27, "only {} cases were found", cases.len());
    let failed: Vec<_> = cases.iter().filter(|case| std::panic::catch_unwind(|| check_case(case)).is_err()).collect();
    assert!(failed.is_empty(), "{failed:#?}");
}

const KUBE_VIP: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: kube-vip}\n\
                        spec: {containers: [{name: kube-vip, args: [manager, --controlplane, --arp, --address=VIP]}]}\n";

#[test]
fn kube_vip_without_services_becomes_a_stack_without_pools() {
    let run = convert(&KUBE_VIP.replace("VIP", "192.0.2.240"));
    assert_eq!(run.code, 0, "{}", run.stderr);
    let spec = serde_yaml::from_str::<Value>(&run.stdout).unwrap()["spec"].take();
    assert_eq!((&spec["apiServer"], &spec["pools"]), (&json!({"addresses": ["192.0.2.240"]}), &Value::Null));
    assert_eq!(spec["nodeRules"], true);
    assert!(
        run.stderr.contains("kubeadm's controlPlaneEndpoint") && run.stderr.contains("--node-rules"),
        "{}",
        run.stderr
    );
}

#[test]
fn control_plane_address_by_name_or_dhcp_is_left_out_with_a_warning() {
    for address in ["api.example.com", "0.0.0.0", ""] {
        let run = convert(&format!("{POOL}---\n{}", KUBE_VIP.replace("VIP", address)));
        assert_eq!(run.code, 0, "{}", run.stderr);
        assert!(!run.stdout.contains("apiServer") && !run.stdout.contains("nodeRules"), "{}", run.stdout);
        assert!(run.stderr.contains(&format!("\"{address}\" is not a fixed IP address")), "{}", run.stderr);
    }
}

fn check_case(case: &Path) {
    let expect: Value = serde_yaml::from_str(&read(case.join("expect.yaml"))).unwrap();
    let files = entries(case);
    let inputs = files.iter().filter(|path| !path.ends_with("expect.yaml")).map(|path| path.to_str().unwrap());
    let Run { code, mut stdout, stderr } = lbstack(&["convert"].into_iter().chain(inputs).collect::<Vec<_>>(), "");
    println!("case {}", case.display());
    assert_eq!(code, 0, "{stderr}");
    for (name, value) in expect["vars"].as_object().into_iter().flatten() {
        let variable = format!("${{{name}}}");
        assert!(stdout.contains(&variable), "{variable} is not kept in\n{stdout}");
        stdout = stdout.replace(&variable, value.as_str().unwrap());
    }
    // Without variables `convert` has validated the stack itself.
    if expect["vars"].is_object() {
        let validated = lbstack(&["validate", "-"], &stdout);
        assert_eq!(validated.code, 0, "{}{}", validated.stdout, validated.stderr);
    }

    let spec = serde_yaml::from_str::<Value>(&stdout).unwrap()["spec"].take();
    assert_eq!(spec["profile"], "Recommended");
    check_pools(&spec, &expect);
    assert_same(
        &list(&spec["bgpPeers"]).iter().map(|peer| peer_view(peer, &spec)).collect::<Vec<_>>(),
        &expect["peers"],
    );
    assert!(expect["stack"].is_null() || fits(&spec, &expect["stack"]), "{} is not in\n{stdout}", expect["stack"]);

    // The case's own path is no part of a warning.
    let warnings = stderr.replace(case.to_str().unwrap(), "").to_lowercase();
    let has = |text: &Value| warnings.contains(&text.as_str().unwrap().to_lowercase());
    for text in list(&expect["must_warn"]) {
        assert!(has(text), "no warning has {text}:\n{stderr}");
    }
    for text in list(&expect["must_not_warn"]) {
        assert!(!has(text), "a warning has {text}:\n{stderr}");
    }
    for password in ["hidden-word", "made-up"] {
        assert!(!stdout.contains(password) && !stderr.contains(password), "a password is in\n{stdout}{stderr}");
    }
    for peer in list(&spec["bgpPeers"]) {
        assert_eq!(peer.get("password"), None);
        if let Some(name) = peer["passwordSecret"]["name"].as_str() {
            assert!(stderr.contains(&format!("kubectl create secret generic {name} -n lbstack-system")), "{stderr}");
        }
    }
}

fn check_pools(spec: &Value, expect: &Value) {
    let wanted = expect["pools"].as_object().unwrap();
    assert_eq!(list(&spec["pools"]).len(), wanted.len(), "{}", spec["pools"]);
    for (name, addresses) in wanted {
        let addresses = offered(&json!({"addresses": addresses}));
        let pool = list(&spec["pools"]).iter().find(|pool| offered(pool) == addresses);
        let pool = pool.unwrap_or_else(|| panic!("no pool has the addresses of {name}: {}", spec["pools"]));
        assert!(name.starts_with('_') || pool["name"] == *name, "{name} is called {}", pool["name"]);

        let (l2, bgp) = (covering(&spec["l2Advertisements"], pool), covering(&spec["bgpAdvertisements"], pool));
        let is_in = |key: &str| list(&expect[key]).iter().any(|listed| listed == name);
        assert_eq!((!l2.is_empty(), !bgp.is_empty()), (is_in("l2"), is_in("bgp")), "{name}: layer 2 and BGP");
        assert_eq!(pool["advertise"] == "None", l2.is_empty() && bgp.is_empty(), "{name}: advertise");

        let mut view = pool.clone();
        view.as_object_mut().unwrap().extend(pool["serviceAllocation"].as_object().cloned().unwrap_or_default());
        for field in ["interfaces", "interfacePatterns"] {
            view[field] = l2.first().map_or(Value::Null, |advertisement| advertisement[field].clone());
        }
        let fields = &expect["pool_fields"][name];
        assert!(fields.is_null() || fits(&view, fields), "{fields} is not in {view}");

        let mut routes: Vec<_> =
            list(&expect["routes"]).iter().filter(|route| route["pool"] == *name).cloned().collect();
        routes.iter_mut().for_each(|route| drop(route.as_object_mut().unwrap().remove("pool")));
        if !routes.is_empty() {
            assert_same(&bgp.iter().map(|each| route_view(each, spec)).collect::<Vec<_>>(), &routes.into());
        }
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn named<'a>(entries: &'a Value, name: &Value) -> Option<&'a Value> {
    list(entries).iter().find(|entry| entry["name"] == *name)
}

/// Every address that a pool can hand out.
fn offered(pool: &Value) -> BTreeSet<(bool, u128)> {
    let all = |key: &str| -> BTreeSet<_> {
        let ranges = list(&pool[key]).iter().map(|text| crds::resolve::range(text.as_str().unwrap()).unwrap());
        ranges
            .flat_map(|range| (bits(range.first())..=bits(range.last())).map(move |n| (range.first().is_ipv4(), n)))
            .collect()
    };
    let is_avoided =
        |(is_ipv4, n): &(bool, u128)| pool["avoidBuggyIPs"] == true && *is_ipv4 && matches!(n & 255, 0 | 255);
    all("addresses").difference(&all("exclude")).filter(|address| !is_avoided(address)).copied().collect()
}

fn covering<'a>(advertisements: &'a Value, pool: &Value) -> Vec<&'a Value> {
    let covers =
        |each: &&Value| each["ipAddressPools"].is_null() || list(&each["ipAddressPools"]).contains(&pool["name"]);
    list(advertisements).iter().filter(covers).collect()
}

fn peer_view(peer: &Value, spec: &Value) -> Value {
    let mut view = peer.clone();
    view["address"] = peer["peerAddress"].clone();
    view["passwordSecret"] = peer["passwordSecret"]["name"].clone();
    view["bfd"] = named(&spec["bfdProfiles"], &peer["bfdProfile"]).cloned().into();
    view
}

fn route_view(advertisement: &Value, spec: &Value) -> Value {
    let number = |text: &Value| named(&spec["communities"], text).map_or(text, |alias| &alias["value"]).clone();
    let address = |name: &Value| {
        let peer = named(&spec["bgpPeers"], name).unwrap();
        ["peerAddress", "interface", "defaultGateway"].iter().find_map(|key| peer.get(key)).cloned()
    };
    let mut view = advertisement.clone();
    view["communities"] = list(&advertisement["communities"]).iter().map(number).collect();
    view["peers"] = list(&advertisement["peers"]).iter().map(address).collect();
    view["aggregationLength"] = advertisement.get("aggregationLength").cloned().unwrap_or(json!(32));
    view
}

fn assert_same(actual: &[Value], wanted: &Value) {
    let mut left: Vec<_> = actual.iter().collect();
    for entry in list(wanted) {
        let found = left.iter().position(|candidate| fits(candidate, entry));
        left.remove(found.unwrap_or_else(|| panic!("{entry} is not among {}", json!(actual))));
    }
    assert!(left.is_empty(), "unexpected: {}", json!(left));
}

/// Whether `actual` has all that `wanted` names. Lists must have the same entries, in any order.
fn fits(actual: &Value, wanted: &Value) -> bool {
    if let Some(fields) = wanted.as_object() {
        let is_unset = |key: &Value| actual.get(key.as_str().unwrap()).is_none_or(|v| v.is_null() || *v == json!([]));
        return fields.iter().all(|(key, value)| match key.as_str() {
            "unset" => list(value).iter().all(is_unset),
            _ => fits(&actual[key], value),
        });
    }
    if let Some(items) = wanted.as_array() {
        return list(actual).len() == items.len()
            && items.iter().all(|item| list(actual).iter().any(|a| fits(a, item)));
    }
    let time = |value: &Value| value.as_str().and_then(duration::parse);
    actual == wanted || time(wanted).is_some() && time(actual) == time(wanted)
}

fn holder(name: &str, address: &str, edit: impl FnOnce(&mut Value)) -> String {
    let mut service = json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]},
        "status": {"loadBalancer": {"ingress": [{"ip": address}]}},
    });
    edit(&mut service);
    format!("---\n{service}\n")
}

#[test]
fn output_is_a_short_manifest_with_names_first() {
    let run = convert(POOL);
    let expected = "apiVersion: lbstack.dev/v1alpha1\nkind: LoadBalancerStack\nmetadata:\n  name: lbstack\n  \
                    namespace: lbstack-system\nspec:\n  profile: Recommended\n  \
                    pools:\n    - name: lan\n      addresses:\n        \
                    - 192.0.2.16/28\n  l2Advertisements:\n    - name: lan\n";
    assert_eq!((run.code, run.stdout.as_str(), run.stderr.as_str()), (0, expected, ""));
}

#[test]
fn stack_with_preferred_nodes_leaves_their_return_to_the_profile() {
    let preference = "{weight: 50, preference: {matchLabels: {edge: fast}}}";
    let run = convert(&format!("{POOL}spec: {{preferredNodeSelectors: [{preference}]}}\n"));
    assert!(run.stdout.contains("preferredNodeSelectors") && !run.stdout.contains("preempt"), "{}", run.stdout);
}

#[test]
fn windows_files_repeated_objects_and_unrelated_objects_give_the_same_stack() {
    let unrelated = "---\n---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: config}\ndata: {config: 'a: [b'}\n";
    for input in
        [format!("\u{feff}{}", POOL.replace('\n', "\r\n")), format!("{POOL}---\n{POOL}"), format!("{POOL}{unrelated}")]
    {
        let run = convert(&input);
        assert_eq!((run.code, run.stdout, run.stderr.as_str()), (0, convert(POOL).stdout, ""));
    }
}

#[test]
fn warning_names_file_line_object_field_and_value() {
    let run = convert(&POOL.replace("28]}", "28], autoassign: false}"));
    assert!(
        run.stderr.starts_with("warning: <stdin>:4: IPAddressPool lan: spec.autoassign: false: "),
        "{}",
        run.stderr
    );
}

#[test]
fn services_that_keep_their_addresses_pass() {
    let foreign =
        holder("cloud", "203.0.113.9", |service| service["spec"]["loadBalancerClass"] = json!("example.com/cloud"));
    let run = convert(&format!("{POOL}{}{foreign}", holder("web", "192.0.2.20", |_| {})));
    assert_eq!((run.code, run.stderr.as_str()), (0, ""));
}

#[test]
fn service_that_would_lose_its_address_is_an_error_with_exit_code_3() {
    let web = holder("web", "192.0.2.20", |_| {});
    let other_class = |service: &mut Value| service["spec"]["loadBalancerClass"] = json!("example.com/other");
    let cases = [
        (holder("x", "192.0.2.99", |_| {}), "Service shop/x: holds 192.0.2.99; 192.0.2.99 is in no pool"),
        (holder("x", "192.0.2.20", |_| {}), "holds 192.0.2.20; it would not keep that"),
        (
            holder("x", "192.0.2.21", other_class),
            "Service shop/x: holds 192.0.2.21; the stack does not serve its class",
        ),
    ];
    for (service, message) in cases {
        let run = convert(&format!("{POOL}{web}{service}"));
        assert!(run.code == 3 && run.stderr.contains(message), "exit code {}: {}", run.code, run.stderr);
        assert_eq!(run.stdout, convert(POOL).stdout);
    }
}

#[test]
fn bad_input_is_an_error_that_shows_no_password() {
    let kube_vip = "env: {bgp_enable: true, bgp_peers: '192.0.2.1:64501:hidden:word:false'}\n";
    let cases = [
        (POOL.replace("/28", "/33"), "IPAddressPool lan: spec.addresses[0]: \"192.0.2.16/33\""),
        (POOL.replace("28]}", "28], autoAssign: maybe}"), "spec.autoAssign: \"maybe\": must be true or false"),
        ("peers: [{peer-address: router, my-asn: 1, peer-asn: 2, password: hidden}]".to_owned(), "peerAddress"),
        (
            "kind: ConfigMap\ndata:\n  config: |\n    address-pools: [\n    password: 'hidden\n".to_owned(),
            "data.config",
        ),
        ("apiVersion: v1\nkind: configmap\n".to_owned(), "kind: \"configmap\": is misspelt"),
        ("kind: Eip\nspec: {address: 192.0.2.1}\n".to_owned(), "Eip: has no apiVersion"),
        (kube_vip.to_owned(), "env.bgp_peers: (hidden): entry 1 is not address:AS:password:multihop"),
        ("apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n".to_owned(), "found no configuration"),
    ];
    for (input, message) in cases {
        let run = convert(&input);
        assert!(run.code == 1 && run.stderr.contains(message), "exit code {}: {}", run.code, run.stderr);
        assert!(!run.stderr.replace("(hidden)", "").contains("hidden"), "{}", run.stderr);
    }
}

#[test]
fn peers_share_a_secret_only_if_they_share_a_password() {
    let peer = |number: u8, fields: &str| {
        format!(
            "---\napiVersion: metallb.io/v1beta2\nkind: BGPPeer\nmetadata: {{name: r{number}}}\n\
             spec: {{myASN: 1, peerASN: 1, peerAddress: 192.0.2.{number}, {fields}}}\n"
        )
    };
    let peers = [
        peer(1, "password: hunter2"),
        peer(2, "password: 987654"),
        peer(3, "password: hunter2"),
        peer(4, "passwordSecret: {name: bgp-password-1}"),
        peer(5, "password: '${PASSWORD:=hunter3}'"),
    ];
    let Run { code, stdout, stderr } = convert(&format!("{POOL}{}", peers.concat()));
    assert_eq!(code, 0, "{stderr}");
    let spec = serde_yaml::from_str::<Value>(&stdout).unwrap()["spec"].take();
    let secrets: Vec<_> = list(&spec["bgpPeers"]).iter().map(|peer| peer["passwordSecret"]["name"].clone()).collect();
    assert_eq!(secrets, ["-2", "-3", "-2", "", "-4"].map(|suffix| format!("bgp-password-1{suffix}")));
    assert!(stderr.contains("the password of peers r1, r3 is left out; create Secret bgp-password-1-2 "), "{stderr}");
    assert!(["hunter", "987654"].iter().all(|it| !stdout.contains(it) && !stderr.contains(it)), "{stdout}{stderr}");
}

#[test]
fn password_that_kube_vip_takes_from_a_secret_becomes_a_secret() {
    let env = "[{name: bgp_peeraddress, value: 192.0.2.1}, {name: bgp_peeras, value: '2'}, \
               {name: bgp_peerpass, valueFrom: {secretKeyRef: {name: bgp, key: md5}}}]";
    let run =
        convert(&KUBE_VIP.replace("--arp, --address=VIP]", &format!("--bgp, --address=192.0.2.240], env: {env}")));
    let spec = serde_yaml::from_str::<Value>(&run.stdout).unwrap()["spec"].take();
    assert_eq!((run.code, &spec["bgpPeers"][0]["passwordSecret"]), (0, &json!({"name": "bgp-password-2"})));
    assert!(run.stderr.contains("kubectl create secret generic bgp-password-2 "), "{}", run.stderr);
}

#[test]
fn password_in_a_mistyped_or_unconverted_place_is_not_printed() {
    let peer = |spec: &str| {
        format!(
            "apiVersion: metallb.io/v1beta2\nkind: BGPPeer\nmetadata: {{name: r}}\nspec:\n  myASN: 1\n  peerASN: 2\n  {spec}"
        )
    };
    let kube_vip = |container: &str| {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: v}}\nspec: {{containers: [{{name: kube-vip, {container}}}]}}"
        )
    };
    let values = |env: &str| format!("env: {{bgp_enable: true, {env}}}");
    let release = |fields: &str| {
        format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: v}}\n\
             spec: {{chart: {{spec: {{chart: kube-vip}}}}, {fields}}}"
        )
    };
    for input in [
        peer("peerAddress: 192.0.2.1\n    password:hunter2"),
        peer("pasword: hunter2"),
        peer("password: *hunter2"),
        peer("password: !hunter2!x y"),
        peer("password: 'hunter2"),
        peer("password: \"\\hunter2\""),
        peer("password: [hunter2]"),
        peer("password: hunter2\n  password: hunter2\n  passwordSecret: {name: own}"),
        peer("password hunter2: x"),
        peer("extra: {password:hunter2}"),
        peer("extra: {password: x,hunter2}"),
        peer("extra: [--password, hunter2]"),
        kube_vip("args: [--services, --bgp, --peerPass, hunter2, --bgppeers, '192.0.2.1:2:hunter2:false']"),
        kube_vip("args: [--services, --bgp, --peerPass, -hunter2]"),
        kube_vip("args: [--services, --bgp, '--peerPass hunter2']"),
        values("bgp_peer: '192.0.2.1:2:hunter2:false'"),
        values("bgp_peeraddress: '[2001:db8::1]:2:hunter2'"),
        values("bgp_peers: '192.0.2.1:2:x,hunter2:1.2:false'"),
        release(
            "postRenderers: [{kustomize: {patchesJson6902: [{patch: [{op: add, path: /env/3, value: hunter2}]}]}}]",
        ),
        release(
            r#"postRenderers: [{kustomize: {patches: [{patch: '[{"op": "add", "path": "/env/3", "value": "hunter2"}]'}]}}]"#,
        ),
    ] {
        let Run { stdout, stderr, .. } = convert(&format!("{POOL}---\n{input}\n"));
        assert!(!stderr.is_empty() && !format!("{stdout}{stderr}").contains("unter2"), "{input}\n{stdout}{stderr}");
    }
}

#[test]
fn control_characters_of_the_input_do_not_reach_the_terminal() {
    let run = convert(&POOL.replace("28]}", "28], \"\\e[2J\": \"\\e[2J\"}"));
    assert!(run.stderr.contains("[2J") && !run.stderr.contains('\u{1b}'), "{:?}", run.stderr);
}

#[test]
fn metallbs_network_policy_and_metrics_secrets_name_their_counterparts() {
    let warnings = |values: &str| {
        let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: metallb}\n\
                       spec: {chart: {spec: {chart: metallb}}, values: {VALUES}}\n";
        let run = convert(&format!("{POOL}---\n{}", release.replace("VALUES", values)));
        assert_eq!(run.code, 0, "{}", run.stderr);
        run.stderr
    };
    let on = warnings(
        "networkpolicies: {enabled: true, defaultDeny: true, apiPort: 16443}, tls: {speakerMetricsTLSSecret: a}",
    );
    for text in ["networkPolicy.enabled", "[443, 16443]", "default deny", "speakers.metricsTLSSecret"] {
        assert!(on.contains(text), "{text}: {on}");
    }
    let off = warnings("networkpolicies: {enabled: false, defaultDeny: false, apiPort: 6443}");
    assert!(!off.contains("networkpolicies"), "{off}");
}

#[test]
fn legacy_configuration_that_metallb_refuses_is_an_error_that_quotes_no_password() {
    for (entry, words) in [
        ("peers: [{peer-address: 192.0.2.1, pasword: hidden-word}]", "did you mean password?"),
        ("address-pools: [{name: a, protocol: l2, addresses: [192.0.2.96/28]}]", "write layer2 or bgp"),
        ("address-pools: [{name: a, protocol: bgp, auto-asign: false}]", "did you mean auto-assign?"),
        ("address-pools: [{name: a, protocol: layer2, bgp-advertisements: [{localpref: 5}]}]", "remove them"),
        ("address-pools: [{name: a, protocol: bgp, bgp-advertisements: {localpref: 5}}]", "must be a list"),
    ] {
        let run = convert(&format!("speaker: {{}}\nconfigInline: |\n  {entry}\n"));
        assert!(run.code != 0 && run.stderr.contains(words) && !run.stderr.contains("hidden-word"), "{}", run.stderr);
    }
}

const NODE: &str = "---\napiVersion: v1\nkind: Node\nmetadata: {name: a}\n\
                    status: {addresses: [{type: InternalIP, address: 192.0.2.10}]}\n";

fn converted_spec(input: &str) -> Value {
    let run = convert(input);
    assert_eq!((run.code, run.stderr.as_str()), (0, ""));
    serde_yaml::from_str::<Value>(&run.stdout).unwrap()["spec"].take()
}

#[test]
fn metallb_pool_allows_a_nodes_address_only_from_an_entry_of_its_own() {
    let allows = |entry| {
        converted_spec(&(POOL.replace("192.0.2.16/28", entry) + NODE))["pools"][0]["allowNodeAddresses"] == true
    };
    assert_eq!(["192.0.2.10/32", "192.0.2.10-192.0.2.10", "192.0.2.11/32"].map(allows), [true, true, false]);
}

#[test]
fn default_install_of_metallb_with_prepending_converts_without_a_warning() {
    let objects = "---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: backup}
spec: {asPathPrepend: 3}
---
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: router}
spec: {myASN: 64500, peerASN: 64501, peerAddress: 192.0.2.1}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: speaker}
spec:
  template:
    spec:
      containers: [{name: speaker, image: metallb/speaker, args: [--health-probe-port=17472]}]
      tolerations: [{key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}]
";
    let input = format!("{POOL}{objects}{NODE}");
    assert_eq!(converted_spec(&input)["bgpAdvertisements"][0]["asPathPrepend"], 3);
    let distant = convert(&input.replace("peerAddress: 192.0.2.1", "peerAddress: 198.51.100.1"));
    assert!(distant.stderr.contains("ebgpMultiHop"), "{}", distant.stderr);
}
