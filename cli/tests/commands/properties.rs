//! Properties of every plan. A seed chooses the repository, and the order of its files, documents and keys.

use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use serde_json::json;

use self::forms::App;
use super::*;

#[path = "properties/forms.rs"]
mod forms;

type Edit = fn(&mut App);

const IMAGE_BUMP: Edit = |app| app.image = "app:2";
const HARMFUL_EDITS: [(&str, Edit); 11] = [
    ("another address", |app| app.address = "192.0.2.9".to_owned()),
    ("an address outside the pool", |app| app.address = "192.0.2.99".to_owned()),
    ("another type", |app| app.kind = "ClusterIP"),
    ("another class", |app| app.class = Some("example.com/other")),
    ("another name", |app| app.name += "x"),
    ("a port fewer", |app| app.ports.truncate(1)),
    ("another protocol", |app| app.protocol = "UDP"),
    ("another target", |app| app.target = "other"),
    ("a renamed port of the pods", |app| app.container_port = "other"),
    ("another selector", |app| app.selected = "other".to_owned()),
    ("no pods", |app| app.replicas = 0),
];

#[test]
fn harmful_edit_is_not_safe_in_any_form() {
    let mut wrong = Vec::new();
    for (seed, (description, edit)) in (0..).zip(HARMFUL_EDITS) {
        // A Gateway, for example, cannot express every edit.
        let changes = Vec::from_iter(edited_forms(1, edit).into_iter().filter(|[old, new]| old != new));
        for (versions, plan) in changes.iter().zip(plans(&changes, &mut seeded(seed))) {
            let result = &plan["result"];
            if result != "disruptive" && result != "unknown" {
                wrong.push(format!("{description} is {result}: {}", json!(versions[1])));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn image_bump_is_safe_in_every_form() {
    let changes = Vec::from_iter(edited_forms(1, IMAGE_BUMP).into_iter().filter(|[old, new]| old != new));
    for plan in plans(&changes, &mut seeded(0)) {
        assert_eq!(plan["result"], "safe", "{plan:#}");
        assert_eq!(plan["services"][0]["after"], json!(["192.0.2.1"]), "{plan:#}");
    }
}

#[test]
fn order_of_files_documents_and_keys_changes_no_plan() {
    let mut changes = Vec::new();
    for seed in 0..20 {
        let mut random = seeded(seed);
        let mut versions = [Vec::new(), Vec::new()];
        for number in 1..=5 {
            let choice = random.random_range(0..HARMFUL_EDITS.len() * 3);
            let forms = edited_forms(number, HARMFUL_EDITS.get(choice).map_or(IMAGE_BUMP, |(_, edit)| *edit));
            let [old, new] = forms[random.random_range(0..forms.len())].clone();
            versions[0].extend(old);
            versions[1].extend(new);
        }
        changes.push(versions);
    }

    let [first, second] = [1, 2].map(|order| plans(&changes, &mut seeded(order)));
    for (seed, (first, second)) in first.iter().zip(&second).enumerate() {
        assert_eq!(without_places(first), without_places(second), "seed {seed}");
    }
}

fn seeded(seed: u8) -> TestRng {
    TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32])
}

/// The objects of each form, before and after an edit.
fn edited_forms(number: u8, edit: Edit) -> Vec<[Vec<Value>; 2]> {
    let mut app = App::new(number);
    let before = app.forms();
    edit(&mut app);
    before.into_iter().zip(app.forms()).map(Into::into).collect()
}

/// Plans each change as that of a cluster of its own. Each version gets another order.
fn plans(changes: &[[Vec<Value>; 2]], random: &mut TestRng) -> Vec<Value> {
    let directory = Checkout(TempDir::new().unwrap());
    for (cluster, versions) in changes.iter().enumerate() {
        for (name, objects) in ["old", "new"].into_iter().zip(versions) {
            let mut documents =
                Vec::from_iter(objects.iter().map(|object| format!("---\n{}\n", shuffled(object, random))));
            documents.push(stack(&pool(1, 9)));
            documents.sort_by_cached_key(|_| random.random::<u32>());
            for (number, file) in documents.chunks(random.random_range(1..4)).enumerate() {
                directory.write(&format!("{name}/clusters/{cluster:02}/{number}.yaml"), &file.concat());
            }
        }
    }

    let run = directory.run("plan ./old ./new --offline -o json");
    let all: Value = serde_json::from_str(&run.text).unwrap_or_else(|_| panic!("{}", run.text));
    let plans = all["clusters"].as_array().unwrap();
    assert_eq!(plans.len(), changes.len(), "{all:#}");
    plans.clone()
}

/// The text of a value, with its keys in a random order and without the unset ones.
fn shuffled(value: &Value, random: &mut TestRng) -> String {
    if let Some(map) = value.as_object() {
        let set = map.iter().filter(|(_, inner)| !inner.is_null());
        let mut fields = Vec::from_iter(set.map(|(key, inner)| format!("{key}: {}", shuffled(inner, random))));
        fields.sort_by_cached_key(|_| random.random::<u32>());
        format!("{{{}}}", fields.join(", "))
    } else if let Some(items) = value.as_array() {
        format!("[{}]", Vec::from_iter(items.iter().map(|item| shuffled(item, random))).join(", "))
    } else {
        value.to_string()
    }
}

/// A plan without its files and lines, and without the order that they give to some rows.
fn without_places(plan: &Value) -> Value {
    if let Some(map) = plan.as_object() {
        let others = map.iter().filter(|(key, _)| !["file", "line"].contains(&key.as_str()));
        others.map(|(key, inner)| (key, without_places(inner))).collect()
    } else if let Some(items) = plan.as_array() {
        let mut rows = Vec::from_iter(items.iter().map(without_places));
        if plan[0]["file"].is_string() {
            rows.sort_by_cached_key(Value::to_string);
        }
        rows.into()
    } else {
        plan.clone()
    }
}
