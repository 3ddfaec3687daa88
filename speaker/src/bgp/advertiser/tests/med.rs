//! The advertiser with `fastFailover.routes`.

use super::*;

fn outbidding() -> Snapshot {
    let mut snapshot = cluster(false);
    let mut accepted = observe::configuration(&snapshot.configuration.unwrap().document).unwrap();
    Arc::make_mut(&mut accepted.facts).settings.fast_failover.routes = true;
    snapshot.configuration = Some(Arc::new(accepted));
    snapshot
}

fn meds(world: &World) -> Vec<Option<u32>> {
    world.peer().unwrap().routes.routes().map(|(_, attributes)| attributes.med).collect()
}

#[tokio::test(start_paused = true)]
async fn starting_speaker_announces_once_it_knows_the_counter_and_then_follows_it() {
    let world = World::start(outbidding()).await;
    assert!(world.speaker.bgp.desired.borrow().is_none() && !world.speaker.bgp.readiness.is_ready());
    for (counter, med) in [(2, 3_999_980_000), (3, 3_999_970_000)] {
        world.speaker.bgp.med.send_replace(MedState::Known(MedCounter(counter)));
        settle().await;
        assert_eq!(meds(&world), [Some(med)]);
    }
}

#[tokio::test(start_paused = true)]
async fn running_speaker_keeps_its_routes_when_the_switch_changes() {
    let world = World::start(cluster(false)).await;
    assert_eq!(meds(&world), [None]);
    world.see(outbidding()).await;
    assert_eq!(meds(&world), [Some(4_000_000_000)]);
    world.see(cluster(false)).await;
    assert_eq!(meds(&world), [None]);
}
