use std::path::Path;

use crds::names::LOAD_BALANCER_CLASS;
use serde_json::{Value, json};

use super::{Finding, Platform, Reason, Severity, Usage};

/// The last key of Cilium's ConfigMap, which tests replace to add others.
const REPLACEMENT: &str = r#"kube-proxy-replacement: "true""#;
const ROUTER_FLAG: &str = "--bgp-graceful-restart=true";

/// The objects of some files in `tests/platforms`, named without `.yaml`, after these replacements of text.
pub(crate) fn platform(files: &str, edits: &[(&str, &str)]) -> Platform {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/platforms");
    let read = |file| std::fs::read_to_string(directory.join(format!("{file}.yaml"))).unwrap();
    let mut text = files.split(' ').map(read).collect::<Vec<_>>().join("---\n");
    for (old, new) in edits {
        assert!(text.contains(old), "{files} has no {old}");
        text = text.replace(old, new);
    }
    Platform { objects: serde_yaml::from_multiple(&text).unwrap(), ..Platform::default() }
}

/// A stack with this spec. If that names no pools, it gets the layer-2 pool 192.0.2.240/28.
fn stack(mut spec: Value) -> Usage {
    let pools = json!([{"name": "lan", "addresses": ["192.0.2.240/28"]}]);
    spec.as_object_mut().unwrap().entry("pools").or_insert(pools);
    Usage::of_stack(&json!({"metadata": {"name": "lbstack", "namespace": "lbstack-system"}, "spec": spec})).unwrap()
}

fn usual() -> Usage {
    stack(json!({}))
}

fn with_class() -> Usage {
    stack(json!({"loadBalancerClass": LOAD_BALANCER_CLASS}))
}

fn routed() -> Usage {
    stack(json!({
        "bgpPeers": [{"name": "tor", "myASN": 64512, "peerASN": 64513, "peerAddress": "10.1.0.1", "passwordSecret": {"name": "tor"}}],
        "bgpAdvertisements": [{"name": "all"}],
    }))
}

fn unannounced() -> Usage {
    stack(json!({"pools": [{"name": "lan", "addresses": ["192.0.2.240/28"], "advertise": "None"}]}))
}

fn node_pool() -> Value {
    json!({"pools": [{"name": "node", "addresses": ["203.0.113.9"], "allowNodeAddresses": true}]})
}

/// Adds the report of a speaker whose node has three interfaces.
fn running(usage: Usage) -> Usage {
    let addresses = [("10.0.0.5", "eth0"), ("192.0.2.5", "eth1"), ("10.1.0.5", "bond0.7")];
    let addresses =
        addresses.map(|(address, name)| json!({"address": address, "interface": name, "role": "Interface"}));
    Usage { nodes: vec![serde_json::from_value(json!(addresses)).unwrap()], ..usage }
}

fn cilium_with(settings: &str) -> Platform {
    platform("cilium", &[(REPLACEMENT, &format!("{REPLACEMENT}\n  {settings}"))])
}

#[track_caller]
fn only(platform: &Platform, usage: &Usage, reason: Reason, part: &str) -> Finding {
    let findings = platform.findings(usage);
    let [finding] = &findings[..] else { panic!("expected one finding: {findings:#?}") };
    assert!(finding.reason == reason && finding.to_string().contains(part), "{finding:#?}");
    finding.clone()
}

#[track_caller]
fn none(platform: &Platform, usage: &Usage) {
    assert_eq!(platform.findings(usage), []);
}

#[test]
fn cilium_1_19_0_to_4_cuts_off_a_node_whose_address_is_in_a_pool() {
    for version in ["v1.19.0", "v1.19.4", "v1.19.1-cee.1"] {
        let affected = platform("cilium", &[("v1.20.5", version)]);
        assert_eq!(only(&affected, &stack(node_pool()), Reason::NodeCutOff, "pool node").severity, Severity::Critical);
        none(&affected, &usual());
    }
    for version in ["v1.18.9", "v1.19.5", "v1.19.11", "v1.20.0"] {
        none(&platform("cilium", &[("v1.20.5", version)]), &stack(node_pool()));
    }
}

#[test]
fn each_way_around_the_cut_off_clears_the_finding() {
    let old = ("v1.20.5", "v1.19.2");
    for ipam in ["ipam: none", "ipam: nodeipam"] {
        none(&platform("cilium", &[old, ("ipam: lbipam", ipam)]), &stack(node_pool()));
    }
    none(&platform("cilium", &[old, (REPLACEMENT, r#"kube-proxy-replacement: "false""#)]), &stack(node_pool()));
    let mut classed = node_pool();
    classed["loadBalancerClass"] = json!(LOAD_BALANCER_CLASS);
    none(&platform("cilium", &[old]), &stack(classed));
}

#[test]
fn cilium_of_unknown_version_is_a_warning() {
    let found = only(&platform("cilium", &[(":v1.20.5", "")]), &stack(node_pool()), Reason::NodeCutOff, "no version");
    assert_eq!(found.severity, Severity::Warning);
}

/// The findings must be these bypassed rules, in this order.
#[track_caller]
fn bypassed(platform: &Platform, usage: &Usage, expected: &[(Severity, &str)]) {
    let findings = platform.findings(usage);
    assert_eq!(findings.len(), expected.len(), "{findings:#?}");
    for (finding, (severity, part)) in findings.iter().zip(expected) {
        assert_eq!((finding.reason, finding.severity), (Reason::NodeRulesBypassed, *severity));
        assert!(finding.to_string().contains(part), "{finding:#?}");
    }
}

const NO_RELAY: (Severity, &str) = (Severity::Note, "open connections are not kept");

#[test]
fn cilium_bypasses_the_relay_gateways_and_with_its_own_ipam_the_refusal_of_ports() {
    let (rules, no_ipam) = (stack(json!({"nodeRules": true})), platform("cilium", &[("ipam: lbipam", "ipam: none")]));
    bypassed(&platform("cilium", &[]), &rules, &[(Severity::Note, "wrong port"), NO_RELAY]);
    bypassed(&no_ipam, &rules, &[NO_RELAY]);
    let dmz = json!({"name": "dmz", "interfaces": ["eth1"], "gateways": ["192.0.2.1"]});
    let with_gateway = stack(json!({"nodeRules": true, "l2Advertisements": [dmz]}));
    bypassed(&no_ipam, &with_gateway, &[(Severity::Warning, "gateways of"), NO_RELAY]);
}

#[test]
fn ciliums_devices_must_match_the_interface_of_an_advertisement() {
    let usage = stack(json!({"l2Advertisements": [{"name": "lan", "interfaces": ["eth1"]}]}));
    for devices in ["eth0", "eth0 br+", "eth", "'!eth1,eth+'"] {
        only(&cilium_with(&format!("devices: {devices}")), &usage, Reason::NotForwarded, "arrives on eth1");
    }
    for devices in ["eth0 eth1", "eth0,eth1", "eth+", "''", "eth0\n  force-device-detection: \"true\""] {
        none(&cilium_with(&format!("devices: {devices}")), &usage);
    }
    none(&platform("cilium", &[(REPLACEMENT, "kube-proxy-replacement: \"false\"\n  devices: eth0")]), &usage);
}

#[test]
fn ciliums_devices_must_match_the_interface_that_a_pattern_selects() {
    let usage = running(stack(json!({"l2Advertisements": [{"name": "lan", "interfacePatterns": ["^bond"]}]})));
    only(&cilium_with("devices: eth+"), &usage, Reason::NotForwarded, "arrives on bond0.7");
    none(&cilium_with("devices: bond+"), &usage);
}

#[test]
fn unnamed_interface_is_the_one_towards_the_pool_or_the_peer() {
    let cilium = cilium_with("devices: eth0");
    only(&cilium, &running(usual()), Reason::NotForwarded, "arrives on eth1;");
    only(&cilium, &running(routed()), Reason::NotForwarded, "arrives on bond0.7;");
    none(&cilium, &running(stack(json!({"pools": [{"name": "lan", "addresses": ["10.0.0.240/28"]}]}))));
}

#[test]
fn cilium_allocates_from_an_enabled_pool_or_the_nodes_addresses() {
    let files = "cilium cilium-load-balancer";
    only(&platform(files, &[]), &usual(), Reason::SecondAllocator, "CiliumLoadBalancerIPPool lan");
    none(&platform(files, &[]), &with_class());
    none(&platform(files, &[("disabled: false", "disabled: true")]), &usual());
    none(&platform(files, &[("ipam: lbipam", "ipam: none")]), &usual());
    let node_ipam = platform("cilium", &[("ipam: lbipam", "ipam: nodeipam\n  enable-node-ipam: \"true\"")]);
    only(&node_ipam, &usual(), Reason::SecondAllocator, "the nodes' addresses");
}

#[test]
fn cilium_announces_only_with_the_feature_switched_on() {
    for (switch, object) in [
        ("enable-l2-announcements", "CiliumL2AnnouncementPolicy everything"),
        ("enable-bgp-control-plane", "CiliumBGPAdvertisement services"),
    ] {
        let settings = format!("ipam: none\n  {switch}: \"true\"");
        let cilium = platform("cilium cilium-load-balancer", &[("ipam: lbipam", &settings)]);
        only(&cilium, &usual(), Reason::SecondAnnouncer, object);
        none(&cilium, &with_class());
        none(&cilium, &unannounced());
    }
}

#[test]
fn ciliums_bgp_advertisement_without_a_selector_announces_nothing() {
    let bgp = ("ipam: lbipam", "ipam: none\n  enable-bgp-control-plane: \"true\"");
    none(&platform("cilium cilium-load-balancer", &[bgp, (r#"selector: {matchLabels: {bgp: "true"}}"#, "")]), &usual());
}

#[test]
fn calico_allocates_from_a_pool_for_load_balancers() {
    only(&platform("calico", &[]), &usual(), Reason::SecondAllocator, "the IPPool services to");
    none(&platform("calico", &[]), &with_class());
    none(&platform("calico", &[("AllServices", "RequestedServicesOnly")]), &usual());
    none(&platform("calico", &[("[LoadBalancer]", "[Workload]")]), &usual());
}

#[test]
fn calico_hides_its_ebpf_mode_without_nat_for_the_host_network() {
    let felix = |is_ebpf: bool, nat: &str| {
        let spec = json!({"bpfEnabled": is_ebpf, "bpfHostNetworkedNATWithoutCTLB": nat});
        let objects = vec![json!({"kind": "FelixConfiguration", "metadata": {"name": "default"}, "spec": spec})];
        Platform { objects, ..Platform::default() }
    };
    only(&felix(true, "Disabled"), &usual(), Reason::ProxyNotDetected, "FelixConfiguration default");
    none(&felix(true, "Enabled"), &usual());
    none(&felix(false, "Disabled"), &usual());
}

#[test]
fn cpu_limit_on_speakers_is_a_note_that_names_its_source() {
    let resources = json!({"limits": {"cpu": "500m"}});
    let pod = |spec: Value| Platform { objects: vec![json!({"kind": "Pod", "spec": spec})], ..Platform::default() };
    let container = |name: &str| pod(json!({"containers": [{"name": name, "resources": resources}]}));
    assert_eq!(only(&container("speaker"), &usual(), Reason::CpuLimit, "LimitRange").severity, Severity::Note);
    only(&pod(json!({"resources": resources})), &usual(), Reason::CpuLimit, "of 500m");
    let limited = stack(json!({"speakers": {"resources": resources}}));
    only(&container("speaker"), &limited, Reason::CpuLimit, "spec.speakers.resources");
    none(&container("sidecar"), &usual());
}

#[test]
fn calico_announces_a_pool_in_its_bgp_configuration() {
    let calico = platform("calico", &[("[LoadBalancer]", "[Workload]"), ("198.51.100.0/24", "192.0.2.0/24")]);
    only(&calico, &usual(), Reason::SecondAnnouncer, "announce 192.0.2.0/24");
    none(&calico, &unannounced());
}

#[test]
fn kube_router_forwards_only_its_ranges_since_2_8() {
    let with = |flags| platform("kube-router", &[(ROUTER_FLAG, flags)]);
    let version = |image| platform("kube-router", &[("labs/kube-router", image)]);
    only(&with(ROUTER_FLAG), &usual(), Reason::NotForwarded, "DaemonSet kube-system/kube-router");
    only(&version("labs/kube-router:v2.11.0"), &usual(), Reason::NotForwarded, "lacks 192.0.2.240");
    only(&with("--loadbalancer-ip-range=192.0.2.240/29"), &usual(), Reason::NotForwarded, "lacks 192.0.2.248");
    none(&version("labs/kube-router:v2.7.1"), &usual());
    for flags in [
        "'--loadbalancer-ip-range=192.0.2.240/29,192.0.2.248/29'",
        "--loadbalancer-ip-range, 192.0.2.240/29, --loadbalancer-ip-range=192.0.2.248/29",
        "--strict-external-ip-validation=false",
        "--run-service-proxy=false",
    ] {
        none(&with(flags), &usual());
    }
}

#[test]
fn kube_router_allocates_and_announces_on_request() {
    let with = |flags| platform("kube-router", &[(ROUTER_FLAG, &format!("--run-service-proxy=false, {flags}"))]);
    only(&with("--run-loadbalancer"), &usual(), Reason::SecondAllocator, "--run-loadbalancer");
    none(&with("--run-loadbalancer, --loadbalancer-default-class=false"), &usual());
    only(&with("--advertise-loadbalancer-ip=true"), &routed(), Reason::SecondAnnouncer, "advertise: None");
    none(&with("--advertise-loadbalancer-ip=true"), &unannounced());
}

#[test]
fn kube_vip_announces_services_unless_it_only_holds_the_api_servers_address() {
    only(&platform("kube-vip", &[]), &usual(), Reason::SecondAnnouncer, "DaemonSet kube-system/kube-vip-ds");
    none(&platform("kube-vip", &[]), &with_class());
    none(&platform("kube-vip", &[(r#"svc_enable, value: "true""#, r#"svc_enable, value: "false""#)]), &usual());
    none(&platform("kube-vip", &[("cp_enable", "lb_class_only")]), &usual());
}

#[test]
fn metallb_is_a_warning_only_if_it_serves_the_same_class() {
    let severity = |edits: &[(&str, &str)], usage| {
        only(&platform("metallb", edits), &usage, Reason::SecondAllocator, "metallb-system/speaker").severity
    };
    let old = [("--port=7472", "--lb-class=example.com/old")];
    assert_eq!(severity(&[], usual()), Severity::Warning);
    assert_eq!(severity(&old, stack(json!({"loadBalancerClass": "example.com/old"}))), Severity::Warning);
    assert_eq!(severity(&[], with_class()), Severity::Note);
    assert_eq!(severity(&old, usual()), Severity::Note);
}

#[test]
fn leftover_frr_k8s_is_named_if_the_stack_has_a_peer() {
    let edits = [
        ("metallb/speaker", "metallb/frr-k8s"),
        ("{name: speaker", "{name: frr-k8s-daemon"),
        ("- name: speaker", "- name: controller"),
    ];
    only(&platform("metallb", &edits), &routed(), Reason::SecondAnnouncer, "metallb-system/frr-k8s-daemon");
    none(&platform("metallb", &edits), &usual());
}

#[test]
fn servicelb_is_on_by_default_in_k3s_and_off_in_rke2() {
    only(&platform("k3s", &[]), &usual(), Reason::SecondAllocator, "--disable=servicelb");
    only(&platform("servicelb", &[]), &usual(), Reason::SecondAllocator, "--disable=servicelb");
    none(&platform("k3s", &[("traefik", "traefik,servicelb")]), &usual());
    none(&platform("k3s servicelb", &[]), &with_class());
    let rke2 = |flag| platform("k3s", &[("k3s.io", "rke2.io"), ("--cluster-init", flag)]);
    none(&rke2("--debug"), &usual());
    none(&rke2(r#"--enable-servicelb","false"#), &usual());
    only(&rke2("--enable-servicelb"), &usual(), Reason::SecondAllocator, "without --enable-servicelb");
}

#[test]
fn ipvs_needs_strict_arp_for_layer_2() {
    let ipvs = r#""servicelb","--kube-proxy-arg","proxy-mode=ipvs""#;
    let strict = format!(r#"{ipvs},"--kube-proxy-arg","ipvs-strict-arp=true""#);
    for (file, place, [broken, fixed], fix) in [
        ("kubeadm", "strictARP: false", ["strictARP: false", "strictARP: true"], "ConfigMap kube-system/kube-proxy"),
        ("talos", "=ipvs", ["=ipvs", "=ipvs, --ipvs-strict-arp"], "DaemonSet kube-system/kube-proxy"),
        (
            "talos-config-map",
            "mode: ipvs",
            ["mode: ipvs", "mode: nftables"],
            "kube-system/kube-proxy-config-0123456789abcdef",
        ),
        ("k3s", r#""traefik""#, [ipvs, &strict], "--kube-proxy-arg"),
    ] {
        only(&platform(file, &[(place, broken)]), &usual(), Reason::EveryNodeAnswers, fix);
        none(&platform(file, &[(place, broken)]), &routed());
        none(&platform(file, &[(place, fixed)]), &usual());
    }
}

#[test]
fn server_with_an_unknown_taint_cannot_announce_the_api_servers_address() {
    let mut fields = json!({"apiServer": {"addresses": ["192.0.2.5"]}});
    let without_servicelb = ("traefik", "servicelb");
    none(&platform("k3s", &[without_servicelb]), &stack(fields.clone()));
    let dedicated = platform("k3s", &[without_servicelb, ("CriticalAddonsOnly", "dedicated")]);
    only(&dedicated, &stack(fields.clone()), Reason::ServerWithoutSpeaker, "server-1 (dedicated:NoExecute)");
    none(&dedicated, &usual());
    fields["speakers"] = json!({"tolerations": [{"key": "dedicated", "operator": "Exists"}]});
    none(&dedicated, &stack(fields));
}

#[test]
fn findings_for_one_address_leave_out_those_of_other_pools() {
    let router = platform("kube-router", &[(ROUTER_FLAG, "--loadbalancer-ip-range=192.0.2.240/29")]);
    let of = |address: &str| {
        let mut usage = usual();
        usage.keep_only(&[address.parse().unwrap()]);
        usage
    };
    only(&router, &of("192.0.2.250"), Reason::NotForwarded, "lacks 192.0.2.250");
    none(&router, &of("192.0.2.241"));
}

#[test]
fn unreadable_objects_give_one_note() {
    let mut platform = Platform::default();
    for plural in ["nodes", "daemonsets"] {
        platform.add(plural, Err(anyhow::anyhow!("{plural} is forbidden")));
    }
    assert_eq!(only(&platform, &usual(), Reason::NotChecked, "may read nodes, daemonsets").severity, Severity::Note);
}

#[test]
fn components_that_use_the_api_address_need_node_rules() {
    let spec = |address: &str, rules: bool| stack(json!({"apiServer": {"addresses": [address]}, "nodeRules": rules}));
    let kubeconfig =
        "data:\n  kubeconfig.conf: |-\n    clusters:\n    - cluster:\n        server: https://192.0.2.10:6443";
    let host = "env: [{name: KUBERNETES_SERVICE_HOST, value: 192.0.2.10}]\n          args:";
    for (platform, user) in [
        (
            platform(
                "kubeadm",
                &[("data:\n  config", &format!("{kubeconfig}\n  config")), ("mode: ipvs", "mode: nftables")],
            ),
            "ConfigMap kube-system/kube-proxy",
        ),
        (platform("cilium", &[("args:", host), ("ipam: lbipam", "ipam: none")]), "DaemonSet kube-system/cilium"),
    ] {
        only(&platform, &spec("192.0.2.10", false), Reason::NoColdStart, user);
        if user.ends_with("cilium") {
            bypassed(&platform, &spec("192.0.2.10", true), &[(Severity::Note, "a dead server"), NO_RELAY]);
        } else {
            none(&platform, &spec("192.0.2.10", true));
        }
        none(&platform, &spec("192.0.2.1", false));
    }
}

#[test]
fn node_that_the_daemon_set_does_not_select_needs_no_speaker() {
    let node = |os| json!({"kind": "Node", "metadata": {"name": os, "labels": {"kubernetes.io/os": os}}});
    let speakers = json!({
        "kind": "DaemonSet", "metadata": {"name": super::SPEAKER, "namespace": "lb"},
        "spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/os": "linux"}}}},
    });
    let platform = Platform { objects: vec![node("linux"), node("windows"), speakers], ..Platform::default() };
    assert_eq!(platform.nodes_without_speakers("lb"), ["windows"].into());
    assert!(platform.nodes_without_speakers("unreadable").is_empty());
}

#[test]
fn cilium_with_three_servers_is_advised_to_ping_sooner_until_it_does() {
    let with_pings = |servers: usize, [idle, timeout]: [&str; 2]| {
        let env = format!(
            "env: [{{name: HTTP2_READ_IDLE_TIMEOUT_SECONDS, value: '{idle}'}}, {{name: HTTP2_PING_TIMEOUT_SECONDS, value: '{timeout}'}}]"
        );
        let mut platform = platform("cilium", &[("command: [cilium-agent]", &env)]);
        let server = json!({"kind": "Node", "metadata": {"labels": {crds::names::label::CONTROL_PLANE: ""}}});
        platform.objects.extend(vec![server; servers]);
        platform
    };
    let marking = stack(json!({"fastFailover": {"pods": true}}));

    for slow in [["30", "15"], ["2", ""], ["0", "2"]] {
        only(&with_pings(3, slow), &marking, Reason::SlowReconnect, "HTTP2_PING_TIMEOUT_SECONDS to \"2\"");
        assert!(!with_pings(3, slow).proxies_reconnect_quickly());
    }
    assert!(with_pings(3, ["2", "1"]).proxies_reconnect_quickly());
    none(&with_pings(3, ["2", "2"]), &marking);
    none(&with_pings(1, ["30", "15"]), &marking);
    none(&with_pings(3, ["30", "15"]), &usual());
}
