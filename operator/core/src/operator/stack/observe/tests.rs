use super::*;
use crate::cluster::SpeakerSummary;
use crate::operator::watch::WatchEvent;
use crds::names::label;
use serde_json::json;

fn cache(kind: Kind, objects: Vec<Value>) -> Cache {
    let mut cache = Cache::default();
    cache.update(Watched::Objects(kind), WatchEvent::Listed(objects));
    cache
}

#[test]
fn only_children_of_our_names_are_observed_among_kinds_that_others_use() {
    let map = |name: &str| json!({"metadata": {"name": name, "namespace": "lb", "labels": {label::MANAGED_BY: label::MANAGED_BY_OPERATOR}}});
    let cache = cache(Kind::ConfigMap, vec![map(object::CONFIGURATION), map("lbstack-ledger")]);
    let seen: Vec<_> = observed(&cache, "lb").into_keys().map(|id| id.name).collect();
    assert_eq!(seen, [object::CONFIGURATION], "the ledger is not the stack's to remove");
}

#[test]
fn an_implausible_configuration_number_is_ignored() {
    let mut cache = Cache::default();
    for (node, configuration) in [("a", Some(7)), ("liar", Some(i64::MAX.unsigned_abs())), ("new", None)] {
        cache.speakers.insert(node.to_owned(), SpeakerSummary { configuration, ..SpeakerSummary::default() });
    }
    assert_eq!(acting(&cache), BTreeMap::from([("a".to_owned(), 7)]));
}
