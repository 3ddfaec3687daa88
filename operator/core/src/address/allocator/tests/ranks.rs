//! Conflicts between partners in different namespaces: the Service that got the address later yields it.

use super::eviction::wait_for_partners;
use super::*;

const FIRST: &str = "shop/first";
/// It is older than [`FIRST`], and its name sorts first.
const LATER: &str = "guest/later";

fn shared() -> World {
    let mut world = World::with(&[pool("a", &["192.0.2.0/29", "2001:db8::/126"])]);
    world.put(sharing(FIRST, 2, "k", &[tcp(443)]));
    world.run();
    world.put(sharing(LATER, 1, "k", &[tcp(80)]));
    world.run();
    assert_eq!(addresses(&world), ["192.0.2.0", "192.0.2.0"]);
    world
}

fn addresses(world: &World) -> [String; 2] {
    [FIRST, LATER].map(|name| world.addresses(name).join(" "))
}

fn make_dual_stack(facts: &mut ServiceFacts) {
    (facts.families, facts.policy) = (vec![Family::V4, Family::V6], FamilyPolicy::RequireDualStack);
}

#[test]
fn later_holder_yields_whoever_is_edited_and_whenever_the_operator_restarts() {
    let edits: [fn(&mut ServiceFacts); 3] = [
        |facts| facts.ports = [tcp(80), tcp(443)].into(),
        |facts| facts.annotations.clear(),
        |facts| facts.local = true,
    ];
    for (index, edit) in edits.into_iter().enumerate() {
        for edited in [FIRST, LATER] {
            for restart in ["never", "before", "during"] {
                let mut world = shared();
                if restart == "before" {
                    world.restart();
                    world.run();
                }
                world.edit(edited, edit);
                if restart == "during" {
                    world.restart();
                }
                wait_for_partners(&mut world);
                assert_eq!(
                    addresses(&world),
                    ["192.0.2.0", "192.0.2.1"],
                    "edit {index} of {edited}, restart {restart}"
                );
            }
        }
    }
}

#[test]
fn first_holder_that_requests_another_address_displaces_no_partner() {
    let mut world = shared();
    world.edit(FIRST, |facts| {
        facts.ports.insert(tcp(80));
        facts.load_balancer_ip = Some("192.0.2.5".into());
    });
    wait_for_partners(&mut world);
    assert_eq!(addresses(&world), ["192.0.2.5", "192.0.2.0"]);
}

#[test]
fn displaced_partner_reports_the_first_holder_and_waits_if_it_requests_the_address() {
    let mut world = shared();
    world.edit(LATER, |facts| facts.load_balancer_ip = Some("192.0.2.0".into()));
    world.run();
    world.edit(FIRST, |facts| _ = facts.ports.insert(tcp(80)));
    let allocations: BTreeMap<_, _> = world.allocator.settle(world.wall).into_iter().collect();
    let Allocation::Waiting(waiting) = &allocations[&key(LATER)] else { panic!("{allocations:?}") };
    let yielded = waiting.yielded.as_ref().unwrap();
    assert_eq!((waiting.refusal.reason, &yielded.to), (WaitingReason::AddressHeld, &key(FIRST)));
    assert_eq!(yielded.why, "that Service is in another namespace and held it first, and both have port 80/TCP");
}

#[test]
fn partners_in_two_namespaces_stay_together_if_one_commit_edits_both() {
    let mut world = shared();
    for name in [FIRST, LATER] {
        world.edit(name, |facts| facts.local = true);
        world.run();
        world.pass(1);
    }
    wait_for_partners(&mut world);
    assert_eq!(addresses(&world), ["192.0.2.0", "192.0.2.0"]);
}

#[test]
fn each_address_has_its_own_first_holder() {
    for restarts in [false, true] {
        let mut world = shared();
        for name in [LATER, FIRST] {
            world.edit(name, make_dual_stack);
            world.run();
        }
        assert_eq!(addresses(&world), ["192.0.2.0 2001:db8::", "192.0.2.0 2001:db8::"]);
        world.edit(FIRST, |facts| _ = facts.ports.insert(tcp(80)));
        if restarts {
            world.restart();
        }
        world.run();
        assert_eq!(addresses(&world), ["192.0.2.0 2001:db8::1", "192.0.2.1 2001:db8::"], "restarts: {restarts}");
    }
}

#[test]
fn statuses_without_ranks_are_ordered_by_the_time_of_their_conditions() {
    let mut world = shared();
    for (name, time) in [(FIRST, 10), (LATER, 20)] {
        let status = &mut world.services.get_mut(&key(name)).unwrap().status;
        (status.allocated_message, status.allocated_at) = (Some("192.0.2.0 from pool a".into()), Some(time));
    }
    world.restart();
    world.run();
    world.edit(FIRST, |facts| _ = facts.ports.insert(tcp(80)));
    world.run();
    assert_eq!(addresses(&world), ["192.0.2.0", "192.0.2.1"]);
}

#[test]
fn rank_precedes_the_sharing_terms_which_earlier_releases_read_to_the_end() {
    let world = shared();
    let message = world.facts(LATER).status.allocated_message.unwrap();
    let (text, terms) = message.rsplit_once("; sharing terms ").unwrap();
    assert_eq!(
        text,
        "192.0.2.0 from pool a; 192.0.2.0 is shared with shop/first; joined 192.0.2.0 as holder 2; 192.0.2.0 is \
         tentative, on trial 1"
    );
    assert_eq!(Vec::from_iter(terms.split('-').map(str::len)), [8, 8]);
}
