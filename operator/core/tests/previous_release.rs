//! This version reads everything that the previous release stored. The lab's upgrade test captured the fixtures.

#![expect(clippy::unwrap_used, reason = "a fixture that cannot be read fails the test")]

use std::collections::BTreeMap;
use std::time::Instant;

use k8s_openapi::jiff::Timestamp;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Ledger, ServiceFacts, ServiceKey};
use operator_core::simulation::{Commit, Decision, Inputs, Simulation};
use operator_core::stack::configuration::active::Stored;
use operator_core::stack::input::manifests::Stack;
use serde_json::Value;

fn fixture(name: &str) -> Value {
    let path = format!("{}/../../tests/fixtures/previous-release/{name}", env!("CARGO_MANIFEST_DIR"));
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn configuration() -> crds::Configuration {
    let Stored::Intact(configuration) = Stored::read(Some(&fixture("configuration.json"))) else {
        panic!("the configuration counts as damaged");
    };
    *configuration
}

fn services() -> Vec<ServiceView> {
    serde_json::from_value(fixture("services.json")["items"].take()).unwrap()
}

/// What a new operator decides for the stored state, when these Services are created.
#[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
fn decide(created: &[&str]) -> Decision {
    let data: BTreeMap<String, String> = serde_json::from_value(fixture("ledger.json")["data"].take()).unwrap();
    let (ledger, unreadable) = Ledger::read(&data);
    assert_eq!(unreadable, [""; 0]);
    let services = services().iter().map(ServiceView::facts).collect();
    let inputs = Inputs { configuration: Some(configuration()), services, ledger, ..Inputs::default() };
    let new =
        |name| ServiceFacts { key: ServiceKey::new("shop", name), load_balancer: true, ..ServiceFacts::default() };
    let stack = Some(Stack::read(&fixture("stack.json")));
    let commit = Commit { stack, services: created.iter().copied().map(new).collect(), ..Commit::default() };
    Simulation::new(inputs, Instant::now(), Timestamp::UNIX_EPOCH).apply(commit)
}

#[test]
fn stored_stack_yields_the_stored_configuration() {
    assert_eq!(decide(&[]).configuration, Some(configuration()));
}

#[test]
fn shared_and_draining_services_keep_their_addresses_and_reasons() {
    let (decision, services) = (decide(&[]), services());
    assert_eq!(services.len(), 4);
    for service in services {
        let (stored, outcome) = (service.observed_status(), &decision.services[&service.key()]);
        assert_eq!(outcome.addresses, stored.addresses, "{}", service.key());
        assert_eq!(
            outcome.allocation.condition().unwrap().reason,
            stored.allocated.unwrap().reason,
            "{}",
            service.key()
        );
    }
}

#[test]
fn stored_ledger_keeps_an_address_for_its_last_holder() {
    let address = |name| decide(&[name]).services[&ServiceKey::new("shop", name)].addresses[0].to_string();
    assert_eq!(address("deleted"), "192.168.33.200");
    assert_eq!(address("new"), "192.168.33.203");
}

#[test]
fn stored_statuses_lose_no_field() {
    let stack = fixture("stack.json");
    assert_eq!(serde_json::to_value(Stack::read(&stack).status).unwrap(), stack["status"]);
    let speakers = fixture("speakers.json");
    assert_eq!(speakers["items"].as_array().unwrap().len(), 3);
    for stored in speakers["items"].as_array().unwrap() {
        let speaker: crds::Speaker = serde_json::from_value(stored.clone()).unwrap();
        assert_eq!(serde_json::to_value(speaker.status).unwrap(), stored["status"]);
    }
}
