//! Sharing an address announces no holder where the advertisements hide it.

use super::*;
use crds::announcement::AnnouncementReason;
use crds::configuration::{Accepted, AcceptedBGPAdvertisement, AcceptedL2Advertisement, Content};
use crds::ip_address_pool::Advertise;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use proptest::prelude::*;
use serde_json::json;

fn selecting(label: &str) -> Vec<LabelSelector> {
    serde_json::from_value(json!([{"matchLabels": {label: "yes"}}])).unwrap()
}

/// The label `lan` selects a Service for layer 2, and `wan` for a router.
fn selective() -> World {
    let mut world = World::with(&[pool("a", &["192.0.2.0/28"])]);
    let mut layer2 = AcceptedL2Advertisement { pools: vec!["a".into()], ..Default::default() };
    layer2.spec.service_selectors = selecting("lan");
    let mut bgp = AcceptedBGPAdvertisement { pools: vec!["a".into()], ..Default::default() };
    bgp.spec.service_selectors = selecting("wan");
    world.content.l2_advertisements.push(layer2);
    world.content.bgp_advertisements.push(bgp);
    world.content.bgp_peers.push(Accepted { name: "router".into(), ..Accepted::default() });
    world.configure();
    world
}

fn labels(keys: &[&str]) -> BTreeMap<String, String> {
    keys.iter().map(|key| ((*key).to_owned(), "yes".to_owned())).collect()
}

/// Its age and its port follow from its number.
fn holder(number: u16, keys: &[&str]) -> ServiceFacts {
    ServiceFacts { labels: labels(keys), ..sharing(&format!("s{number}"), number.into(), "key", &[tcp(number + 1)]) }
}

fn with_pair(keys: [&[&str]; 2]) -> World {
    let mut world = selective();
    world.put(holder(0, keys[0]));
    world.put(holder(1, keys[1]));
    world.run();
    world
}

fn pair(world: &World) -> [String; 2] {
    ["s0", "s1"].map(|name| world.addresses(name).concat())
}

fn settle(world: &mut World) {
    world.run();
    world.pass(3);
    world.run();
}

const TOGETHER: [&str; 2] = ["192.0.2.0", "192.0.2.0"];

#[test]
fn service_joins_only_holders_that_are_announced_in_the_same_places() {
    for keys in [[&[][..], &["lan"]], [&["lan"], &[]], [&["lan"], &["lan", "wan"]], [&["wan"], &["lan"]]] {
        assert_eq!(pair(&with_pair(keys)), ["192.0.2.0", "192.0.2.1"], "{keys:?}");
    }
    assert_eq!(pair(&with_pair([&["lan", "team"], &["lan"]])), TOGETHER);
    assert_eq!(pair(&with_pair([&[], &[]])), TOGETHER);
}

#[test]
fn different_advertisements_for_one_place_let_their_services_share() {
    let mut world = selective();
    let mut second = world.content.l2_advertisements[0].clone();
    second.spec.service_selectors = selecting("team");
    world.content.l2_advertisements.push(second);
    world.configure();
    world.put(holder(0, &["lan"]));
    world.put(holder(1, &["team"]));
    world.run();
    assert_eq!(pair(&world), TOGETHER);
}

/// The addresses of two holders, of which the first has the label `lan` and the second `wan`.
fn pair_with(edit: impl Fn(&mut Content)) -> [String; 2] {
    let mut world = selective();
    edit(&mut world.content);
    world.configure();
    world.put(holder(0, &["lan"]));
    world.put(holder(1, &["wan"]));
    world.run();
    pair(&world)
}

#[test]
fn other_nodes_or_communities_make_another_audience() {
    let on_nodes = |first: Vec<LabelSelector>| {
        pair_with(|content| {
            content.bgp_advertisements.clear();
            let mut second = content.l2_advertisements[0].clone();
            second.spec.service_selectors = selecting("wan");
            second.spec.node_selectors = selecting("dmz");
            content.l2_advertisements[0].spec.node_selectors.clone_from(&first);
            content.l2_advertisements.push(second);
        })
    };
    assert_eq!(on_nodes(selecting("office")), ["192.0.2.0", "192.0.2.1"]);
    assert_eq!(on_nodes(selecting("dmz")), TOGETHER);

    let without_export = pair_with(|content| {
        content.l2_advertisements.clear();
        let mut second = content.bgp_advertisements[0].clone();
        second.spec.service_selectors = selecting("lan");
        second.spec.communities = vec!["65535:65281".into()];
        content.bgp_advertisements.push(second);
    });
    assert_eq!(without_export, ["192.0.2.0", "192.0.2.1"]);
}

#[test]
fn advertisement_that_adds_no_node_separates_no_holders() {
    let together = pair_with(|content| {
        content.bgp_advertisements.clear();
        content.l2_advertisements[0].spec.node_selectors = selecting("office");
        content.l2_advertisements.push(AcceptedL2Advertisement { pools: vec!["a".into()], ..Default::default() });
    });
    assert_eq!(together, TOGETHER);
}

#[test]
fn all_services_may_share_in_a_pool_that_is_not_advertised() {
    assert_eq!(pair_with(|content| content.pools[0].spec.advertise = Some(Advertise::None)), TOGETHER);
}

#[test]
fn service_that_requests_a_hidden_address_waits_until_its_holder_is_selected_too() {
    let mut world = selective();
    world.put(holder(0, &[]));
    world.run();
    world.put(ServiceFacts { load_balancer_ip: Some("192.0.2.0".into()), ..holder(1, &["lan"]) });
    world.run();
    assert_eq!(world.waits("s1"), Some(WaitingReason::AddressHeld));
    assert!(world.message("s1").contains("serviceSelectors"), "{}", world.message("s1"));

    world.edit("s0", |facts| facts.labels = labels(&["lan"]));
    world.run();
    assert_eq!(pair(&world), TOGETHER);
}

#[test]
fn relabelled_holder_moves_also_if_no_operator_saw_the_edit() {
    for restarts in [false, true] {
        for (before, after) in [(&["lan"][..], &[][..]), (&[], &["lan"])] {
            let mut world = with_pair([before, before]);
            world.edit("s0", |facts| facts.labels = labels(after));
            if restarts {
                world.restart();
            }
            settle(&mut world);
            assert_eq!(pair(&world), ["192.0.2.1", "192.0.2.0"], "{restarts}, {after:?}");
        }
    }
}

#[test]
fn commit_that_relabels_all_holders_moves_none() {
    let mut world = with_pair([&[], &[]]);
    for name in ["s0", "s1"] {
        world.edit(name, |facts| facts.labels = labels(&["lan"]));
        world.run();
        world.pass(1);
    }
    settle(&mut world);
    assert_eq!(pair(&world), TOGETHER);
}

#[test]
fn holder_that_a_new_selector_leaves_out_moves() {
    let mut world = with_pair([&["lan"], &["lan", "team"]]);
    world.content.l2_advertisements[0].spec.service_selectors = selecting("team");
    world.configure();
    settle(&mut world);
    assert_eq!(pair(&world), ["192.0.2.1", "192.0.2.0"]);
}

#[test]
fn holders_from_an_earlier_release_or_from_metallb_stay_with_a_warning_until_they_agree() {
    for (writer, message) in
        [(OPERATOR_STATUS, Some("192.0.2.0 from pool a; sharing terms 0a1b2c3d")), ("metallb", None)]
    {
        let mut world = selective();
        for facts in [holder(0, &[]), holder(1, &["lan"])] {
            let mut facts = shows(facts, "192.0.2.0", writer);
            facts.status.allocated_message = message.map(str::to_owned);
            world.put(facts);
        }
        for _ in 0..2 {
            settle(&mut world);
            assert_eq!(pair(&world), TOGETHER);
            let warnings = world.allocator.holdings().degrading();
            assert_eq!(
                Vec::from_iter(warnings.iter().map(|it| &it.reason)),
                [AnnouncementReason::HiddenServiceShared.as_str()]
            );
            assert!(
                world.message("s0").contains("where no advertisement selects default/s0"),
                "{}",
                world.message("s0")
            );
            world.restart();
        }

        world.edit("s0", |facts| facts.labels = labels(&["lan"]));
        settle(&mut world);
        assert_eq!((pair(&world), world.allocator.holdings().degrading()), (TOGETHER.map(String::from), Vec::new()));
        world.edit("s0", |facts| facts.labels.clear());
        settle(&mut world);
        assert_eq!(pair(&world), ["192.0.2.1", "192.0.2.0"], "the exemption has ended");
    }
}

#[derive(Clone, Debug)]
enum Step {
    /// Creates or relabels a Service, which may request the first address.
    Put(u16, Vec<&'static str>, bool),
    Remove(u16),
    /// Sets the label that selects for layer 2; `None` selects all Services.
    Select(Option<&'static str>),
    Restart,
    Pass(i64),
}

fn step() -> impl Strategy<Value = Step> {
    let keys = prop::sample::subsequence(vec!["lan", "wan", "team"], 0..=3);
    prop_oneof![
        4 => (0..4_u16, keys, any::<bool>()).prop_map(|(number, keys, requests)| Step::Put(number, keys, requests)),
        1 => (0..4_u16).prop_map(Step::Remove),
        1 => prop::option::of(prop::sample::select(vec!["lan", "team"])).prop_map(Step::Select),
        1 => Just(Step::Restart),
        2 => (0..3_i64).prop_map(Step::Pass),
    ]
}

fn take(world: &mut World, step: Step) {
    match step {
        Step::Put(number, keys, requests) => {
            let new = holder(number, &keys);
            let status = world.services.get(&new.key).map(|known| known.status.clone()).unwrap_or_default();
            world.put(ServiceFacts { status, load_balancer_ip: requests.then(|| "192.0.2.0".to_owned()), ..new });
        }
        Step::Remove(number) => world.remove(&format!("s{number}")),
        Step::Select(label) => {
            world.content.l2_advertisements[0].spec.service_selectors = label.map(selecting).unwrap_or_default();
            world.configure();
        }
        Step::Restart => world.restart(),
        Step::Pass(seconds) => {
            world.run();
            world.pass(seconds);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn holders_of_an_address_end_up_announced_in_the_same_places(steps in prop::collection::vec(step(), 1..25)) {
        let mut world = selective();
        steps.into_iter().for_each(|step| take(&mut world, step));
        settle(&mut world);

        let layer2 = &world.content.l2_advertisements[0].spec.service_selectors;
        let mut places = BTreeMap::new();
        for facts in world.services.values() {
            let is_on_layer2 = layer2.iter().all(|selector| crds::selector::matches(selector, &facts.labels));
            let own = (is_on_layer2, facts.labels.contains_key("wan"));
            for address in &facts.status.addresses {
                prop_assert_eq!(*places.entry(address).or_insert(own), own, "{:#?}", world.services);
            }
        }
    }
}
