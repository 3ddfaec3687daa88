//! A node that was declared dead and rejoined before the task read a plan.

use super::*;

#[tokio::test(start_paused = true)]
async fn death_notice_skips_the_hand_over_even_if_its_plan_was_missed() {
    for (death_notices, answers) in [(0, 1), (1, 0)] {
        let mut world = World::start();
        world.want(&["192.0.2.100"]);
        world.settle().await;
        world.plan(&[], &["192.0.2.100"], false);
        world.plans.send_modify(|plan| {
            Arc::get_mut(plan)
                .unwrap()
                .desired
                .interfaces
                .values_mut()
                .for_each(|own| own.death_notices = death_notices);
        });
        world.settle().await;
        world.drain_sent();
        world.hear(request("192.0.2.100"));
        world.settle().await;
        assert_eq!(world.sent_so_far(), answers, "after {death_notices} death notices");
    }
}
