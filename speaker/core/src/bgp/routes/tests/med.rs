//! The MED with `fastFailover.routes`.

use super::*;

/// The MED of a route whose advertisement has `med`, beside advertisements of other pools with `others`.
fn sent(counter: u32, med: Option<u32>, others: &[u32]) -> u32 {
    let mut world = World { med_counter: MedCounter(counter), ..World::new() };
    world.configuration.settings.fast_failover.routes = true;
    world.advertisement().med = med;
    let others = others.iter().map(|med| BgpAdvertisement { med: Some(*med), ..BgpAdvertisement::default() });
    world.configuration.bgp_advertisements.extend(others);
    world.attributes(HOST).med.unwrap()
}

#[test]
fn counter_has_no_effect_while_the_switch_is_off() {
    let mut world = World { med_counter: MedCounter(3), ..World::new() };
    world.configuration.settings.fast_failover.pods = true;
    assert_eq!(world.attributes(HOST), Attributes::default());
}

#[test]
fn med_falls_by_one_step_for_each_count_and_includes_the_configured_value() {
    assert_eq!(sent(0, None, &[]), 4_000_000_000);
    assert_eq!(sent(2, None, &[]), 3_999_980_000);
    assert_eq!(sent(2, Some(50), &[100_000]), 3_999_980_050);
}

#[test]
fn configured_values_keep_their_order_and_the_worst_outbids_the_best_of_a_dead_node() {
    let configured = [0, 1, 8_999, 9_000, 9_001, 10_000, 4_000_000_000, u32::MAX];
    let survivors = configured.map(|med| sent(1, Some(med), &configured));
    assert!(survivors.is_sorted_by(|better, worse| better < worse), "{survivors:?}");
    assert!(survivors.iter().all(|med| *med < sent(0, Some(0), &configured)), "{survivors:?}");
}

#[test]
fn exhausted_counter_leaves_the_configured_value() {
    assert_eq!([400_000, 400_001, u32::MAX].map(|counter| sent(counter, Some(7), &[])), [7; 3]);
}

#[test]
fn advertisement_without_med_does_not_override_one_with_med() {
    let mut world = World::new();
    world.configuration.settings.fast_failover.routes = true;
    world.configuration.bgp_advertisements.push(BgpAdvertisement { med: Some(5), ..advertisement() });
    assert_eq!(world.attributes(HOST).med, Some(4_000_000_005));
}
