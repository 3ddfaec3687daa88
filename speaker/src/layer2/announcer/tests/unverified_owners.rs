//! Reports while a member that this node cannot hear may be answering.

use super::*;

const MEMBER: Mac = Mac([2, 0, 0, 0, 0, 2]);

#[tokio::test(start_paused = true)]
async fn isolated_speaker_reports_only_addresses_whose_probes_went_unanswered() {
    let mut world = World::start();
    world.see(two_nodes());
    world.plan().await;
    let before = announced(&world.decision());
    assert!(!before.is_empty() && before.len() < 10);
    world.lose_member();
    let probed: BTreeSet<_> = world.answer().await.difference(&before).copied().collect();
    assert_eq!(announced(&world.decision()), before, "the probes have no result yet");
    let (kept, taken) = (*probed.first().unwrap(), *probed.last().unwrap());
    world.event(Output::Heard { address: kept, from: MEMBER }).await;
    world.event(Output::Taken { address: taken }).await;
    time::sleep(Duration::from_secs(60)).await;
    let decision = world.decision();
    assert!(announced(&decision).contains(&taken));
    let entry = &decision.announcements.addresses[&kept];
    assert_eq!((entry.owner.as_ref(), entry.outcome.withheld()), (Some(&"b".into()), Some(Withheld::NotOwner)));
    world.event(Output::Taken { address: kept }).await;
    time::sleep(Duration::from_secs(1)).await;
    assert!(announced(&world.decision()).contains(&kept), "the member has fallen silent");
}

#[tokio::test(start_paused = true)]
async fn probe_with_a_lost_result_times_out_and_the_address_is_reported() {
    let mut world = World::start();
    world.see(two_nodes());
    world.plan().await;
    world.lose_member();
    let wanted = world.answer().await;
    time::sleep(Duration::from_secs(60)).await;
    assert_eq!(announced(&world.decision()), wanted);
}

#[tokio::test(start_paused = true)]
async fn yielded_address_is_reported_as_the_members_until_it_is_taken_back() {
    let mut world = World::start();
    world.see(two_nodes());
    world.plan().await;
    let address = *announced(&world.decision()).first().unwrap();
    world.event(Output::Yielded { address, to: MEMBER }).await;
    time::sleep(Duration::from_secs(5)).await;
    let entry = world.decision().announcements.addresses[&address].clone();
    assert_eq!((entry.owner.as_ref(), entry.outcome.withheld()), (Some(&"b".into()), Some(Withheld::NotOwner)));
    world.event(Output::TakenBack { address }).await;
    time::sleep(Duration::from_secs(1)).await;
    assert!(announced(&world.decision()).contains(&address));
}

#[tokio::test(start_paused = true)]
async fn speaker_with_a_restored_view_probes_for_every_address() {
    let mut world = World::start();
    world.see(Snapshot { restored: true, ..two_nodes() });
    let plan = world.plan().await;
    let answer = &plan.interfaces[&InterfaceName::from("eth0")].wanted.answer;
    assert!(!answer.is_empty() && answer.values().all(|take| *take == Take::IfSilent));
}

/// The others declare a node dead before it considers itself isolated. Without a probe, its announcement would silence
/// the new owner, and the death notice would then silence the node itself.
#[tokio::test(start_paused = true)]
async fn speaker_probes_for_a_while_after_link_up() {
    let mut world = World::start();
    let wanted = |plan: Arc<Plan>| plan.interfaces[&InterfaceName::from("eth0")].wanted.clone();
    let takes = |plan| wanted(plan).answer.values().copied().collect::<BTreeSet<_>>();
    world.see(two_nodes());
    assert_eq!(takes(world.plan().await), [Take::AtOnce].into());
    world.links.send_replace([Link { carrier: false, ..link(1) }].into());
    assert_eq!(
        wanted(world.plan().await),
        Wanted::default(),
        "an address still being handed over would be taken back without a probe"
    );
    world.links.send_replace([link(1)].into());
    assert_eq!(takes(world.plan().await), [Take::IfSilent].into());
    assert_eq!(takes(world.plan().await), [Take::AtOnce].into(), "probing ends without further input");
}

impl World {
    /// Nobody can confirm that the other node is dead.
    fn lose_member(&self) {
        self.set_member(Liveness::Lost, Incarnation(1));
    }

    /// The addresses of the next plan.
    async fn answer(&mut self) -> BTreeSet<IpAddr> {
        self.plan().await.interfaces[&InterfaceName::from("eth0")].wanted.answer.keys().copied().collect()
    }
}

/// The addresses that this node reports as announced.
fn announced(decision: &Decision) -> BTreeSet<IpAddr> {
    decision.announcements.announced().collect()
}
