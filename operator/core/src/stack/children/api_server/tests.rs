use super::*;
use crate::address::Unannounced;
use crate::json::name;
use crate::simulation::{Commit, Decision, Inputs, Simulation};
use crate::stack::configuration::approval;
use crate::stack::input::manifests::Stack;
use crate::stack::object::Owner;
use crate::testing::epoch;
use crds::announcement::Severity;
use k8s_openapi::jiff::Timestamp;

const ADDRESS: &str = "192.0.2.240";
const SERVICE: &str = "lb/lbstack-api-server";

fn slice(service: &str, addresses: &[&str]) -> Value {
    let endpoints: Vec<_> = addresses.iter().map(|address| json!({"addresses": [address]})).collect();
    json!({"metadata": {"labels": {label::SERVICE_NAME: service}}, "endpoints": endpoints, "ports": [{"name": "https", "port": 8443}]})
}

/// Node `a` is dual-stack. Node `b` has a second address, which only its speaker reports.
fn find(slices: &[&Value]) -> ApiServers {
    let node = |name: &str, addresses: &[&str]| {
        let addresses: Vec<_> = addresses.iter().map(|it| json!({"type": "InternalIP", "address": it})).collect();
        (name.to_owned(), Node::read(&json!({"metadata": {"name": name}, "status": {"addresses": addresses}})).into())
    };
    let reported = [("10.0.0.2", "Interface"), ("10.0.0.254", "Gateway")];
    let reported = reported.map(|(address, role)| json!({"address": address, "interface": "eth1", "role": role}));
    let speaker = SpeakerSummary::of(&serde_json::from_value(json!({"nodeAddresses": reported})).unwrap());
    let nodes = [node("a", &["192.0.2.1", "2001:db8::1"]), node("b", &["192.0.2.2"])];
    ApiServers::find(slices, &nodes.into(), &[("b".to_owned(), speaker)].into())
}

pub(in crate::stack) fn servers(advertised: &[&str]) -> ApiServers {
    find(&[&slice(KUBERNETES, advertised)])
}

fn settings(addresses: &[&str]) -> ApiServerSettings {
    ApiServerSettings::new("lb".to_owned(), addresses.iter().map(|it| it.parse().unwrap()).collect(), vec![8443, 9345])
}

fn children(servers: &ApiServers, addresses: &[&str]) -> Vec<Value> {
    let owner = Owner { name: "crd".to_owned(), uid: "1".to_owned() };
    let ownership = Ownership { namespace: "lb".to_owned(), stack: Some("main".to_owned()), owner };
    servers.children(&ownership, &settings(addresses)).into_iter().map(|child| child.object).collect()
}

fn endpoints(slice: &Value) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    items(&slice["endpoints"]).map(|it| format!("{} {}", text(&it["nodeName"]), text(&it["addresses"][0]))).collect()
}

#[test]
fn service_and_slices_follow_the_api_servers() {
    let found = servers(&["192.0.2.1", "10.0.0.2", "10.0.0.254"]);
    let [service, v4, v6] = &children(&found, &[ADDRESS, "2001:db8::240"])[..] else { panic!() };
    let ports = json!([
        {"name": "https", "port": 8443, "protocol": "TCP"},
        {"name": "tcp-9345", "port": 9345, "protocol": "TCP"},
    ]);
    assert_eq!([&service["spec"]["ports"], &v4["ports"], &v6["ports"]], [&ports; 3]);
    assert_eq!(service["spec"]["externalTrafficPolicy"], "Local");
    assert_eq!(service["spec"]["ipFamilies"], json!(["IPv4", "IPv6"]));
    assert_eq!(service["metadata"]["annotations"][annotation::LOAD_BALANCER_IPS], "192.0.2.240,2001:db8::240");
    assert_eq!(endpoints(v4), ["a 192.0.2.1", "b 10.0.0.2"]);
    assert_eq!(endpoints(v6), ["a 2001:db8::1"]);
    assert_eq!((name(v6), &v6["addressType"]), ("lbstack-api-server-ipv6", &json!("IPv6")));
}

#[test]
fn endpoints_stay_when_kubernetes_lists_no_api_server() {
    let before = children(&servers(&["192.0.2.1"]), &[ADDRESS]);
    assert_eq!(children(&find(&[&slice(KUBERNETES, &[]), &before[1]]), &[ADDRESS]), before);
    let replaced = find(&[&slice(KUBERNETES, &["192.0.2.2"]), &before[1]]);
    assert_eq!(endpoints(&children(&replaced, &[ADDRESS])[1]), ["b 192.0.2.2"]);
}

#[test]
fn problem_names_the_first_missing_link() {
    let mut holdings = Holdings::default();
    let problem = |advertised, address, holdings: &Holdings| {
        servers(&[advertised]).problem(&settings(&[address]), holdings).unwrap_or_default()
    };
    let managed = problem("203.0.113.9", ADDRESS, &holdings);
    assert!(
        managed.contains("no API server runs on a Node (Service default/kubernetes lists 203.0.113.9)"),
        "{managed}"
    );
    assert!(problem("192.0.2.2", "2001:db8::240", &holdings).contains("has an IPv6 InternalIP"));
    assert!(problem("192.0.2.1", ADDRESS, &holdings).contains("does not hold it yet"));
    let (address, service) = (ADDRESS.parse().unwrap(), ServiceKey::of_api_server("lb"));
    holdings.by_address.insert(address, vec![service.clone()]);
    assert_eq!(problem("192.0.2.1", ADDRESS, &holdings), "");
    let reason = "NoLocalEndpoints".to_owned();
    holdings.unannounced.push(Unannounced { service, address, reason, severity: Severity::Info, is_new: false });
    assert!(problem("192.0.2.1", ADDRESS, &holdings).contains("no speaker announces it (NoLocalEndpoints)"));
}

fn cluster() -> Simulation {
    Simulation::new(Inputs::default(), epoch(), Timestamp::UNIX_EPOCH)
}

fn commit(spec: &Value) -> Commit {
    let stack = json!({"metadata": {"name": "main", "namespace": "lb"}, "spec": spec});
    Commit { stack: Some(Stack::read(&stack)), ..Commit::default() }
}

/// A stack with [`ADDRESS`] and these further fields.
fn with_address(mut spec: Value) -> Value {
    spec["apiServer"] = json!({"addresses": [ADDRESS]});
    spec
}

fn around() -> Value {
    json!([{"name": "lan", "addresses": ["192.0.2.240-192.0.2.241"]}])
}

fn user_service(name: &str, requested: Option<&str>) -> ServiceFacts {
    let load_balancer_ip = requested.map(str::to_owned);
    ServiceFacts { key: ServiceKey::new("web", name), load_balancer: true, load_balancer_ip, ..Default::default() }
}

fn held(decision: &Decision) -> Vec<String> {
    let all = decision.services.iter().flat_map(|(key, it)| it.addresses.iter().map(move |address| (key, address)));
    all.map(|(key, address)| format!("{key} {address}")).collect()
}

#[test]
fn addresses_need_no_pool_and_follow_the_stack() {
    let mut cluster = cluster();
    let both = cluster.apply(commit(&json!({"apiServer": {"addresses": [ADDRESS, "2001:db8::240"]}})));
    assert_eq!(held(&both), [format!("{SERVICE} {ADDRESS}"), format!("{SERVICE} 2001:db8::240")]);
    let moved = cluster.apply(commit(&json!({"apiServer": {"addresses": ["192.0.2.9"]}})));
    assert_eq!(held(&moved), [format!("{SERVICE} 192.0.2.9")]);
    let removed = cluster.apply(commit(&json!({})));
    assert_eq!((held(&removed), removed.configuration.unwrap().content.pools), (vec![], vec![]));
}

#[test]
fn no_other_service_gets_an_address_inside_a_pool() {
    let services = vec![user_service("a", None), user_service("b", None), user_service("c", Some(ADDRESS))];
    let decision = cluster().apply(Commit { services, ..commit(&with_address(json!({"pools": around()}))) });
    assert_eq!(held(&decision), [format!("{SERVICE} {ADDRESS}"), "web/a 192.0.2.241".to_owned()]);
}

#[test]
fn invalid_stack_keeps_the_configuration_and_removal_restores_the_pool() {
    let plain = json!({"pools": around()});
    let mut cluster = cluster();
    let before = cluster.apply(commit(&plain)).configuration.unwrap();
    let with = cluster.apply(commit(&with_address(plain.clone()))).configuration;
    assert_eq!(cluster.apply(commit(&json!({"interval": "never"}))).configuration, with);
    assert_eq!(cluster.apply(commit(&plain)).configuration.unwrap().digest, before.digest);
}

#[test]
fn bad_input_is_refused_with_its_field_and_fix() {
    let error = |spec: Value| {
        let mut cluster = cluster();
        cluster.apply(Commit { services: vec![user_service("a", None)], ..commit(&json!({"pools": around()})) });
        cluster.apply(commit(&spec)).evaluation.errors[0].to_string()
    };
    let cases = [
        (json!({"extraPorts": [9345]}), "spec.apiServer.addresses: is missing"),
        (json!({"addresses": ["192.0.2.0/30"]}), r#"addresses[0]: "192.0.2.0/30": is not a single address"#),
        (json!({"addresses": ["127.0.0.1"]}), "loopback"),
        (json!({"addresses": ["192.0.2.8", "192.0.2.9"]}), "has the same family as 192.0.2.8"),
        (json!({"addresses": ["192.0.2.8"], "extraPorts": [0]}), "is not a port"),
        (json!({"addresses": [ADDRESS]}), "Service web/a holds it"),
    ];
    for (section, expected) in cases {
        let error = error(json!({"pools": around(), "apiServer": section}));
        assert!(error.contains(expected), "{error}");
    }
    assert!(error(with_address(json!({"speakers": {"controlPlane": false}}))).contains("spec.speakers.controlPlane"));
}

#[test]
fn advertisements_are_named_or_inherited_or_implicit() {
    let chosen = |pools: Value, layer2: Value, bgp: Value| {
        let peers = json!([{"name": "tor", "myASN": 64500, "peerASN": 64501, "peerAddress": "198.51.100.1"}]);
        let spec = json!({"pools": pools, "l2Advertisements": layer2, "bgpAdvertisements": bgp, "bgpPeers": peers});
        let decision = cluster().apply(commit(&with_address(spec)));
        assert_eq!(decision.evaluation.errors, []);
        let content = decision.configuration.unwrap().content;
        let layer2 = content.l2_advertisements.into_iter().map(|it| (format!("l2 {}", it.name), it.pools));
        let all = layer2.chain(content.bgp_advertisements.into_iter().map(|it| (format!("bgp {}", it.name), it.pools)));
        all.filter(|(_, pools)| pools.contains(&"apiServer".to_owned())).map(|(name, _)| name).collect::<Vec<_>>()
    };
    let (none, all) = (|| json!([]), || json!([{"name": "all"}]));
    let of = |pool: &str| json!([{"name": "own", "ipAddressPools": [pool]}]);
    let picky = json!([{"name": "picky", "serviceSelectors": [{"matchLabels": {"a": "b"}}]}]);
    assert_eq!(chosen(none(), picky, none()), ["l2 implicit-apiServer", "bgp implicit-apiServer"]);
    assert_eq!(chosen(none(), none(), all()), ["bgp all"]);
    assert_eq!(chosen(around(), none(), of("lan")), ["bgp own"]);
    assert_eq!(chosen(around(), of("apiServer"), all()), ["l2 own"]);
}

#[test]
fn losing_an_address_or_a_port_needs_an_approval_and_gaining_one_does_not() {
    let guarded = |section: Value| json!({"requireApproval": true, "pools": around(), "apiServer": section});
    let losses = |old: Value, new: Value| {
        let mut cluster = cluster();
        let [old, new] = [old, new].map(|it| cluster.apply(commit(&guarded(it))).configuration.unwrap().content);
        approval::required(&old, &new).iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    let full = || json!({"addresses": [ADDRESS], "extraPorts": [9345]});
    assert_eq!(losses(Value::Null, full()), [""; 0]);
    assert_eq!(losses(full(), Value::Null), ["takes 192.0.2.240 from the API server"]);
    let other = json!({"addresses": ["192.0.2.9"]});
    assert_eq!(
        losses(full(), other),
        ["takes 192.0.2.240 from the API server", "closes port 9345 of the API server's address"]
    );
}

#[test]
fn approval_id_does_not_depend_on_the_namespace() {
    let id = |metadata: Value| {
        let commit = |spec| Commit {
            stack: Some(Stack::read(&json!({"metadata": metadata, "spec": spec}))),
            ..Commit::default()
        };
        let mut cluster = cluster();
        let specs = [with_address(json!({"requireApproval": true})), json!({"requireApproval": true})];
        let [old, new] = specs.map(|spec| cluster.apply(commit(spec)).configuration.unwrap().content);
        approval::id(&old, &new)
    };
    assert_eq!(id(json!({"name": "main"})), id(json!({"name": "main", "namespace": "lb"})));
}

#[test]
fn own_service_has_no_annotation_that_the_allocator_warns_about() {
    let service = &children(&servers(&["192.0.2.1"]), &[ADDRESS])[0];
    let annotations = serde_json::from_value(service["metadata"]["annotations"].clone()).unwrap();
    assert_eq!(crate::address::input::request::unknown_annotations(&annotations), [""; 0]);
}

#[test]
fn service_that_asks_for_the_address_or_its_pool_learns_that_it_is_not_shared() {
    let mut by_pool = user_service("by-pool", None);
    by_pool.annotations.insert(annotation::ADDRESS_POOL.to_owned(), ApiServerSettings::POOL.to_owned());
    let services = vec![user_service("by-address", Some(ADDRESS)), by_pool];
    // This pool sorts before the API server's, and lists its address.
    let pools = json!([{"name": "all", "addresses": ["192.0.2.240/31"]}]);
    let decision = cluster().apply(Commit { services, ..commit(&with_address(json!({"pools": pools}))) });
    assert_eq!(held(&decision), [format!("{SERVICE} {ADDRESS}")]);
    for name in ["by-address", "by-pool"] {
        let found = format!("{:?}", decision.services[&ServiceKey::new("web", name)]);
        assert!(found.contains("the address of spec.apiServer is not shared"), "{found}");
    }
}

#[test]
fn address_of_a_node_is_refused_with_the_field_and_the_node() {
    let node =
        json!({"metadata": {"name": "a"}, "status": {"addresses": [{"type": "InternalIP", "address": ADDRESS}]}});
    let inputs = Inputs { nodes: vec![Node::read(&node)], ..Inputs::default() };
    let mut cluster = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH);
    cluster.apply(commit(&json!({"apiServer": {"addresses": ["192.0.2.9"]}})));
    let error = cluster.apply(commit(&with_address(json!({})))).evaluation.errors[0].to_string();
    assert!(error.contains(r#"spec.apiServer.addresses[0]: "192.0.2.240": is an address of node a;"#), "{error}");
}
