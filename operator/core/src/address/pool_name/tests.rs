use super::*;
use crate::address::status::allocation::{Grant, Retiring, granted_pool, granted_until};
use crate::address::{Allocation, Held, Ledger, ServiceFacts, ServiceKey};
use crate::simulation::{Commit, Inputs, Simulation};
use crate::stack::input::manifests::Stack;
use crate::testing::epoch;
use k8s_openapi::jiff::Timestamp;
use proptest::prelude::*;
use serde_json::json;
use std::net::IpAddr;

/// Texts that MetalLB's ConfigMap takes as the name of a pool, made of parts that mean something to lbstack.
fn name() -> impl Strategy<Value = String> {
    let parts = [
        "lan",
        "LAN",
        "Home LAN",
        " ",
        ",",
        ", ",
        ";",
        "; ",
        "/",
        "\"",
        "'",
        "\\",
        ".",
        "..",
        "_",
        "-",
        "\n",
        "\t",
        "Büro",
        "池",
        "holders",
        "unknown-pool",
        "apiServer",
        " until ",
        "2030-01-01T00:00:00Z",
        " from pool ",
        "192.0.2.2",
    ];
    let part = prop_oneof![9 => prop::sample::select(parts.to_vec()).prop_map(str::to_owned), 1 => "x{240,300}"];
    prop::collection::vec(part, 1..4).prop_map(|parts| parts.concat())
}

/// The rule of the API server.
fn is_config_map_key(key: &str) -> bool {
    let pattern = regex::Regex::new("^[-._a-zA-Z0-9]{1,253}$").unwrap();
    pattern.is_match(key) && key != "." && !key.starts_with("..")
}

fn address(number: usize) -> IpAddr {
    [192, 0, 2, number as u8 + 1].into()
}

/// A legacy ConfigMap with one address in each pool.
fn commit(names: &[String]) -> Commit {
    let pool = |(number, name)| json!({"name": name, "protocol": "layer2", "addresses": [address(number)]});
    let config = json!({"address-pools": Vec::from_iter(names.iter().enumerate().map(pool))}).to_string();
    Commit {
        stack: Some(Stack::read(&json!({"metadata": {"name": "lb"}, "spec": {"metallbObjects": true}}))),
        manifests: vec![json!({"kind": "ConfigMap", "metadata": {"name": "config"}, "data": {"config": config}})],
        ..Commit::default()
    }
}

fn service(number: usize, pool: &str) -> ServiceFacts {
    let annotations = [("metallb.universe.tf/address-pool".to_owned(), pool.to_owned())].into();
    let key = ServiceKey::new("web", format!("s{number}"));
    ServiceFacts { key, load_balancer: true, annotations, ..ServiceFacts::default() }
}

proptest! {
    #[test]
    fn service_gets_the_pool_of_any_name_and_keeps_its_condition_under_a_new_leader(
        names in prop::collection::btree_set(name(), 1..4),
    ) {
        let names = Vec::from_iter(names);
        let services = Vec::from_iter(names.iter().enumerate().map(|(number, name)| service(number, name)));
        let mut first = Simulation::new(Inputs::default(), epoch(), Timestamp::UNIX_EPOCH);
        let before = first.apply(Commit { services: services.clone(), ..commit(&names) });
        prop_assert_eq!(&before.evaluation.metallb.problems, &[]);

        let stored = services.iter().map(|service| first.service(&service.key).unwrap().clone()).collect();
        let inputs = Inputs { configuration: before.configuration.clone(), services: stored, ..Inputs::default() };
        let after = Simulation::new(inputs, epoch(), Timestamp::UNIX_EPOCH).apply(commit(&names));
        for (number, service) in services.iter().enumerate() {
            let [before, after] = [&before, &after].map(|decision| &decision.services[&service.key]);
            prop_assert_eq!(&after.addresses, &[address(number)], "{:?}", after.allocation);
            prop_assert_eq!(before.allocation.condition(), after.allocation.condition());
        }
    }

    #[test]
    fn condition_gives_back_each_pool_and_expiry(first in name(), second in name()) {
        let names = [&first, &second, &first].map(|name| served(name).into_owned());
        let held = |number: usize| Held { address: address(number), pool: Some(names[number].clone()) };
        let until = Timestamp::from_second(1_800_000_000).unwrap();
        let retiring = vec![Retiring { held: held(2), until }];
        let grant = Grant { held: vec![held(0), held(1)], retiring, remarks: vec!["a, b".into()], ..Grant::default() };
        let message = Allocation::Keep(grant).condition().unwrap().message;
        let message = crds::quote::message(&message, usize::MAX);

        for (number, name) in names.iter().enumerate() {
            prop_assert_eq!(granted_pool(&message, address(number)), Some(name.into()), "{}", message);
            prop_assert_eq!(granted_until(&message, address(number)), (number == 2).then_some(until), "{}", message);
        }
    }

    #[test]
    fn ledger_has_one_valid_key_for_each_pool(names in prop::collection::btree_set(name(), 1..6)) {
        let mut ledger = Ledger::default();
        for (number, name) in names.iter().enumerate() {
            ledger.retain_for(name, address(number), &service(number, name).key);
        }
        let data = ledger.write();
        prop_assert!(data.len() == names.len() && data.keys().all(|key| is_config_map_key(key)), "{:?}", data);
        prop_assert!(names.iter().filter(|name| is_config_map_key(name)).all(|name| data.contains_key(name)));

        let (read, unread) = Ledger::read(&data);
        prop_assert_eq!((read.write(), unread), (data, Vec::new()));
    }
}

#[test]
fn stored_forms_are_the_same_in_every_release() {
    let forms = [served("Home LAN"), served("apiServer"), ledger_key("Home LAN"), in_condition("a, b; c")];
    assert_eq!(forms, ["Home LAN", "apiserver-06c51a032dc3210b", "home-lan-f9a0879bfade7673", r#""a, b\u003b c""#]);
}

#[test]
fn condition_of_release_0_9_gives_back_a_name_with_spaces() {
    let message = "192.0.2.1 from pool Home LAN, 192.0.2.2 from pool a \"b until 2030-01-01T00:00:00Z; a remark";
    assert_eq!([0, 1].map(|number| granted_pool(message, address(number)).unwrap()), ["Home LAN", "a \"b"]);
    assert!(granted_until(message, address(1)).is_some());
}
