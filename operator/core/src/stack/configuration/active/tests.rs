use super::*;
use crds::configuration::AcceptedPool;
use proptest::prelude::*;
use serde_json::json;

fn content(pools: &[&str]) -> Content {
    let pools = pools.iter().map(|name| AcceptedPool { name: (*name).to_owned(), ..AcceptedPool::default() }).collect();
    Content { pools, ..Content::default() }
}

fn config_map(text: &str) -> Value {
    json!({"data": {object::CONFIGURATION_KEY: text}})
}

fn text(configuration: &Configuration) -> String {
    serde_json::to_string(configuration).unwrap()
}

#[test]
fn the_first_configuration_has_number_one() {
    let first = next(None, 0, content(&["a"]));
    assert_eq!(first.number, 1);
    assert_eq!(first.digest.len(), 64);
}

#[test]
fn the_same_content_keeps_its_number() {
    let first = next(None, 0, content(&["a"]));
    assert_eq!(next(Some(&first), 0, content(&["a"])), first);
    assert_eq!(next(Some(&first), 0, content(&["b"])).number, 2);
}

#[test]
fn the_number_exceeds_whatever_anybody_remembers() {
    let first = next(None, 0, content(&["a"]));
    assert_eq!(next(Some(&first), 41, content(&["b"])).number, 42);
    assert_eq!(next(None, 41, content(&["a"])).number, 42);
}

#[test]
fn a_written_configuration_is_read_back_intact() {
    let first = next(None, 0, content(&["a"]));
    let stored = Stored::read(Some(&config_map(&text(&first))));
    assert_eq!(stored, Stored::Intact(Box::new(first)));
    assert_eq!(stored.number(), 1);
    assert_eq!(Stored::read(None), Stored::Absent);
}

#[test]
fn an_edited_document_is_not_taken_for_ours() {
    let written = text(&next(None, 6, content(&["a"])));
    let edited = written.replace("\"name\":\"a\"", "\"name\":\"b\"");
    assert_ne!(edited, written);
    assert_eq!(Stored::read(Some(&config_map(&edited))), Stored::Damaged(7));
    let cut = &written[..written.len() / 2];
    assert_eq!(Stored::read(Some(&config_map(cut))), Stored::Damaged(7));
    assert_eq!(Stored::read(Some(&config_map("nonsense"))), Stored::Damaged(0));
    assert_eq!(Stored::read(Some(&json!({}))), Stored::Damaged(0));
}

#[test]
fn a_document_of_another_version_is_intact_though_it_has_more_fields() {
    let mut value = serde_json::to_value(content(&["a"])).unwrap();
    value["newField"] = json!(1);
    let digest = digest_of(&value);
    value["number"] = json!(3);
    value["digest"] = json!(digest);
    let stored = Stored::read(Some(&config_map(&value.to_string())));
    assert_eq!(stored.number(), 3);
    assert!(matches!(stored, Stored::Intact(_)), "{stored:?}");
}

proptest! {
    #[test]
    fn the_number_only_grows(steps in prop::collection::vec((prop::collection::vec("[a-b]", 0..2), 0_u64..5, any::<bool>()), 1..20)) {
        let mut present: Option<Configuration> = None;
        let mut highest = 0;
        for (pools, heard, lost) in steps {
            let pools: Vec<_> = pools.iter().map(String::as_str).collect();
            let wanted = next(present.as_ref(), heard.max(highest), content(&pools));
            prop_assert!(wanted.number > highest || Some(&wanted) == present.as_ref());
            highest = highest.max(wanted.number);
            present = (!lost).then_some(wanted);
        }
    }
}

#[test]
fn a_stored_cidr_with_leading_zeros_is_read_as_decimal() {
    let mut stored = content(&["a"]);
    stored.pools[0].spec.addresses = vec!["192.000.002.016/28".to_owned()];
    let Stored::Intact(read) = Stored::read(Some(&config_map(&text(&next(None, 0, stored))))) else {
        panic!("damaged")
    };
    assert_eq!(read.content.pools[0].spec.addresses, ["192.0.2.16/28"]);
}
