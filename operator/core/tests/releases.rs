//! This version reads everything that each release stored. The lab's upgrade tests captured the fixtures.

#![expect(clippy::unwrap_used, reason = "a fixture that cannot be read fails the test")]

use std::collections::BTreeMap;
use std::time::Instant;

use crds::stack::Rollout;
use k8s_openapi::jiff::Timestamp;
use operator_core::address::Holdings;
use operator_core::address::input::view::ServiceView;
use operator_core::address::{Ledger, ServiceFacts, ServiceKey};
use operator_core::history;
use operator_core::simulation::{Commit, Decision, Inputs, Simulation};
use operator_core::stack::configuration::active::{Stored, next};
use operator_core::stack::configuration::approval::History;
use operator_core::stack::configuration::guard::{self, Situation, Surroundings};
use operator_core::stack::input::manifests::Stack;
use operator_core::stack::input::password::{self, Passwords};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

const RELEASES: [&str; 9] = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"];
const RELEASES_WITH_BGP: [&str; 8] = ["0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"];
const RELEASES_WITH_HISTORY: [&str; 1] = ["0.9.0"];

fn fixture(release: &str, name: &str) -> Value {
    let path = format!("{}/../../tests/fixtures/releases/{release}/{name}", env!("CARGO_MANIFEST_DIR"));
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn items<T: DeserializeOwned>(release: &str, name: &str) -> Vec<T> {
    serde_json::from_value(fixture(release, name)["items"].take()).unwrap()
}

fn configuration(release: &str) -> crds::Configuration {
    let Stored::Intact(configuration) = Stored::read(Some(&fixture(release, "configuration.json"))) else {
        panic!("the configuration of {release} counts as damaged");
    };
    *configuration
}

/// What a new operator decides for the stored state, when these Services are created.
#[expect(clippy::disallowed_methods, reason = "an Instant cannot be made without the clock")]
fn decide(release: &str, created: &[&str]) -> Decision {
    let data: BTreeMap<String, String> =
        serde_json::from_value(fixture(release, "ledger.json")["data"].take()).unwrap();
    let (ledger, unreadable) = Ledger::read(&data);
    assert_eq!(unreadable, [""; 0]);
    let services = items(release, "services.json").iter().map(ServiceView::facts).collect();
    let inputs = Inputs { configuration: Some(configuration(release)), services, ledger, ..Inputs::default() };
    let new =
        |name| ServiceFacts { key: ServiceKey::new("shop", name), load_balancer: true, ..ServiceFacts::default() };
    let stack = Some(Stack::read(&fixture(release, "stack.json")));
    let commit = Commit { stack, services: created.iter().copied().map(new).collect(), ..Commit::default() };
    Simulation::new(inputs, Instant::now(), Timestamp::UNIX_EPOCH).apply(commit)
}

#[track_caller]
fn assert_read_whole<T: Serialize + DeserializeOwned>(stored: &Value) {
    let written = serde_json::to_value(serde_json::from_value::<T>(stored.clone()).unwrap()).unwrap();
    assert_eq!((&written["spec"], &written["status"]), (&stored["spec"], &stored["status"]));
}

#[test]
fn stored_stack_yields_the_stored_configuration() {
    for release in RELEASES {
        let (decided, stored) = (decide(release, &[]).configuration.unwrap(), configuration(release));
        let mut expected = stored.content.clone();
        // A guarded stack of 0.3.0 gets one new configuration, which adds where the speakers run.
        if expected.require_approval && expected.speaker_placement.is_none() {
            expected.speaker_placement = Some(Default::default());
        }
        // So does a stack without a profile, which adds the switches of `Recommended`.
        let spec = Stack::read(&fixture(release, "stack.json")).spec.unwrap();
        if spec.profile.is_none() {
            (expected.rollout, expected.fast_failover.paths) = (Rollout::Guarded, true);
            expected.speakers.addresses_stay = true;
            expected.speakers.returns_to_preferred = spec.speakers.is_none_or(|it| it.preempt.is_none());
        }
        assert_eq!(decided, next(Some(&stored), 0, expected), "{release}");
    }
}

#[test]
fn guard_holds_no_upgrade_back() {
    for release in RELEASES {
        let (decided, stored) = (decide(release, &[]), configuration(release));
        let mut holdings = Holdings::default();
        for (key, outcome) in &decided.services {
            for address in &outcome.addresses {
                holdings.by_address.entry(*address).or_default().push(key.clone());
            }
        }
        let cluster = Surroundings { holdings: &holdings, nodes: None, situation: &Situation::default() };
        let hold = guard::check(&decided.evaluation, &stored.content, &History::default(), cluster);
        assert!(hold.is_none(), "{release}: {hold:?}");
    }
}

#[test]
fn shared_and_draining_services_keep_their_addresses_and_reasons() {
    for release in RELEASES {
        let (decision, services) = (decide(release, &[]), items::<ServiceView>(release, "services.json"));
        assert_eq!(services.len(), 4);
        for service in services {
            let (key, stored) = (service.key(), service.observed_status());
            let outcome = &decision.services[&key];
            assert_eq!(outcome.addresses, stored.addresses, "{key} of {release}");
            let reason = outcome.allocation.condition().unwrap().reason;
            assert_eq!(reason, stored.allocated.unwrap().reason, "{key} of {release}");
        }
    }
}

#[test]
fn stored_ledger_keeps_an_address_for_its_last_holder() {
    for release in RELEASES {
        let address = |name| decide(release, &[name]).services[&ServiceKey::new("shop", name)].addresses[0].to_string();
        assert_eq!(address("deleted"), "192.168.33.200", "{release}");
        assert_eq!(address("new"), "192.168.33.203", "{release}");
    }
}

#[test]
fn stored_stack_and_speakers_lose_no_field() {
    for release in RELEASES {
        assert_read_whole::<crds::LoadBalancerStack>(&fixture(release, "stack.json"));
        let speakers = items(release, "speakers.json");
        assert_eq!(speakers.len(), 3);
        speakers.iter().for_each(assert_read_whole::<crds::Speaker>);
    }
}

#[test]
fn stored_pool_peer_and_profile_lose_no_field() {
    for release in RELEASES_WITH_BGP {
        let objects: Vec<Value> = items(release, "objects.json");
        let of = |kind: &str| objects.iter().find(|object| object["kind"] == kind).unwrap();
        assert_read_whole::<crds::IPAddressPool>(of("IPAddressPool"));
        assert_read_whole::<crds::BGPPeer>(of("BGPPeer"));
        assert_read_whole::<crds::BFDProfile>(of("BFDProfile"));
    }
}

#[test]
fn stored_secret_yields_the_password_of_the_peer() {
    for release in RELEASES_WITH_BGP {
        let passwords = password::of_collected(Some(&fixture(release, "passwords.json")));
        assert_eq!(passwords, Passwords::from([("router".to_owned(), "secret".into())]), "{release}");
    }
}

#[test]
fn stored_history_loses_no_entry() {
    for release in RELEASES_WITH_HISTORY {
        let data = fixture(release, "history.json")["data"].take();
        let stored = data.as_object().unwrap().values().next().unwrap().as_str().unwrap();
        let history = history::History::read(stored);
        assert_eq!((history.entries().len(), history.write().as_str()), (4, stored), "{release}");
    }
}
