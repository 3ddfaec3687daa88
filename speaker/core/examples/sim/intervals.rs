//! Compares heartbeat intervals and miss counts. `Timing::DEFAULT` was chosen from this table.

use std::time::Duration;

use speaker_core::membership::detector::Timing;

use crate::world::{Setup, World};

/// The number of nodes that are killed for one line of the table.
const KILLS: usize = 20;

pub(crate) fn show() {
    println!(
        "nodes  loss  I ms  K |  idle: susp.   wrong   down | datagrams/s  most | kill to all: median    p90    max  unknown | two answer"
    );
    for nodes in [3, 100] {
        for loss in [0, 1, 10, 20, 30] {
            for interval in [50, 60, 65, 70, 75, 100] {
                for missed in [3, 4, 5, 6] {
                    let timing = Timing { interval: Duration::from_millis(interval), missed };
                    print!("{nodes:5}  {loss:3}%  {interval:4}  {missed} | ");
                    line(Setup { timing, ..Setup::new(nodes, 1).losing(loss) }, Duration::from_secs(60));
                }
            }
        }
    }
}

/// Prints one line: an idle period, then deaths, each in a cluster of its own.
fn line(setup: Setup, idle: Duration) {
    let mut world = World::new(setup);
    world.run_for(idle);
    let report = &world.report;
    let (packets, most) = report.packets();
    print!("{:13}  {:5}  {:5} | ", report.suspicions, report.false_deaths, report.declared_dead_healthy);
    print!("{packets:11.1}  {most:4.0} | ");
    let (mut unaware, mut overlap) = (0, 0);
    for kill in 0..KILLS {
        let mut fresh = World::new(Setup { seed: setup.seed + kill as u64, ..setup });
        fresh.run_for(Duration::from_millis(37 * kill as u64));
        fresh.kill(kill % setup.nodes);
        fresh.run_for(Duration::from_secs(2));
        world.report.known.append(&mut fresh.report.known);
        unaware += fresh.report.unknown();
        overlap = overlap.max(fresh.answers.longest_overlap(fresh.now));
    }
    let report = &world.report;
    let [median, p90, most] = [0.5, 0.9, 1.0].map(|quantile| report.known_ms(quantile));
    let overlap = overlap.max(world.answers.longest_overlap(world.now)) as f64 / 1e6;
    println!("{median:19.0}  {p90:5.0}  {most:5.0}  {unaware:7} | {overlap:7.0} ms");
}
