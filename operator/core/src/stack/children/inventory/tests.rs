use super::*;
use crds::names::label;
use serde_json::json;

fn entry(id: &str) -> InventoryEntry {
    InventoryEntry { id: id.to_owned(), v: "v1".to_owned() }
}

fn pool(name: &str) -> ObjectId {
    ObjectId::new(Kind::IPAddressPool, "lb", name)
}

#[test]
fn an_inventory_survives_being_written_and_read() {
    let wanted = BTreeSet::from([
        pool("a"),
        ObjectId::new(Kind::Secret, "lb", "key"),
        ObjectId::new(Kind::DaemonSet, "lb", "s"),
    ]);
    let inventory = Inventory::default().after(Some(&wanted), &Observed::new());
    let written = inventory.write().unwrap();
    assert_eq!(written.entries[1].id, "lb_a_lbstack.dev_IPAddressPool");
    assert_eq!(written.entries[1].v, "v1alpha1");
    assert_eq!(written.entries[0].id, "lb_key__Secret");
    assert_eq!(Inventory::read(Some(&written)), inventory);
}

#[test]
fn an_empty_inventory_is_absent() {
    assert_eq!(Inventory::read(None).write(), None);
}

#[test]
fn an_unconfirmed_removal_stays_until_the_object_is_gone() {
    let ours = json!({"metadata": {"labels": {label::MANAGED_BY: label::MANAGED_BY_OPERATOR}}});
    let before = Inventory::default().after(Some(&BTreeSet::from([pool("a"), pool("b")])), &Observed::new());
    let wanted = BTreeSet::from([pool("a")]);
    let still_there = Observed::from([(pool("b"), ours)]);
    assert_eq!(before.after(Some(&wanted), &still_there).known, BTreeSet::from([pool("a"), pool("b")]));
    assert_eq!(before.after(Some(&wanted), &Observed::new()).known, wanted);
}

#[test]
fn without_a_plan_what_is_there_stays_in_the_inventory() {
    let ours = json!({"metadata": {"labels": {label::MANAGED_BY: label::MANAGED_BY_OPERATOR}}});
    let inventory = Inventory::default().after(None, &Observed::from([(pool("b"), ours)]));
    assert_eq!(inventory.known, BTreeSet::from([pool("b")]));
}

#[test]
fn an_entry_of_a_kind_that_a_newer_version_made_is_kept() {
    let written = Written { entries: vec![entry("lb_x_new.example_Gadget"), entry("not an id")] };
    let inventory = Inventory::read(Some(&written));
    assert!(inventory.known.is_empty());
    let after = inventory.after(Some(&BTreeSet::new()), &Observed::new());
    assert_eq!(after.write().unwrap().entries.len(), 2);
}

#[test]
fn definitions_do_not_belong_to_a_stack() {
    let wanted = BTreeSet::from([ObjectId::new(Kind::CustomResourceDefinition, "", "x.example")]);
    assert_eq!(Inventory::default().after(Some(&wanted), &Observed::new()).write(), None);
}
