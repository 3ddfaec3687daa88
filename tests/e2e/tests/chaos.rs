//! `make chaos`: runs random operations and faults against the production stack, and checks docs/concepts/guarantees.md.

mod clients;
mod commits;
mod faults;
mod operations;
mod pods;
mod promise;
mod servers;
mod shape;
mod step;
mod world;

use std::sync::LazyLock;
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Context, Result, anyhow, ensure};
use e2e::faults::status;
use e2e::harness::Suite;
use e2e::lab::Lab;
use jiff::Timestamp;

use clients::Clients;
use promise::Events;
use shape::Shape;
use step::Step;
use world::{World, lock};

/// The variable with the length of the run. The suite exists only if it is set.
pub(crate) const MINUTES: &str = "LBSTACK_CHAOS_MINUTES";

pub(crate) const SUITE: Suite = Suite {
    name: "chaos",
    areas: &[("production", &[("long::guarantees_hold", run)])],
    lab: || {
        // The test itself reports a wrong variable.
        let shape = Settings::read().map_or(Shape::Workers, |settings| settings.shape);
        crate::failed_nodes::shape(shape.nodes(), shape.servers().into())
    },
};

/// Drawn only once, because the lab and the test must agree on the shape.
static NEW_SEED: LazyLock<u64> = LazyLock::new(|| Timestamp::now().subsec_microsecond().unsigned_abs().into());

struct Settings {
    seed: u64,
    shape: Shape,
    replay: Vec<Step>,
    length: Duration,
}

impl Settings {
    fn read() -> Result<Self> {
        let seed = number("LBSTACK_SEED")?.unwrap_or(*NEW_SEED);
        let replay = env::var("LBSTACK_CHAOS_STEPS").unwrap_or_default();
        let replay: Vec<Step> = replay.split_whitespace().map(str::parse).collect::<Result<_>>()?;
        let length = Duration::from_mins(if replay.is_empty() { number(MINUTES)?.unwrap_or(10) } else { 0 });
        let name = env::var("LBSTACK_CHAOS_SHAPE").unwrap_or_default();
        let named: Option<Shape> = step::parse(&name).with_context(|| format!("SHAPE={name}"))?;
        let shape = named.unwrap_or(if replay.is_empty() { Shape::of_seed(seed) } else { Shape::Workers });
        Ok(Self { seed, shape, replay, length })
    }
}

fn run(lab: &Lab) -> Result<()> {
    let Settings { seed, shape, replay, length } = Settings::read()?;
    let name = step::word(shape);
    eprintln!("chaos: SHAPE={name} SEED={seed}");
    let (world, began) = (World::start(lab, shape)?, Instant::now());
    for step in replay.into_iter().chain(step::random(seed, shape).take_while(|_| began.elapsed() < length)) {
        world.begin(step);
        if let Err(error) = take(&world, step) {
            world.report([format!("the run cannot continue: {error:#}")]);
            break;
        }
    }
    let (steps, findings) = (lock(&world.steps).clone(), lock(&world.findings).clone());
    eprintln!("chaos: {} steps in {} s, with {} findings", steps.len(), began.elapsed().as_secs(), findings.len());
    ensure!(
        findings.is_empty(),
        "{}\n{}\nThe seed is {seed}. To replay: make chaos SHAPE={name} REPLAY='{}'",
        world.timeline(),
        findings.join("\n"),
        steps.join(" ")
    );
    Ok(())
}

fn number(variable: &str) -> Result<Option<u64>> {
    let text = env::var(variable).ok().filter(|text| !text.is_empty());
    text.map(|text| text.parse().with_context(|| format!("{variable}={text}: write a whole number"))).transpose()
}

/// Reports the step's findings. An error means that the cluster is not fit for another step.
fn take(world: &World<'_>, step: Step) -> Result<()> {
    let (mark, clients) = (world.lab.observers().begin()?, Clients::start(world, step)?);
    let stopped_node = step.stopped_node().map(|place| world.node(place));
    let work = || {
        let effects = thread::scope(|scope| {
            let fault = scope.spawn(|| faults::run(world, step));
            let operation = step.operation.map_or(Ok(()), |operation| operations::run(world, operation));
            let effects = fault.join().map_err(|_| anyhow!("the fault panicked"))?;
            operation.and(effects)
        })?;
        world.wait_healthy()?;
        operations::spread_operators(world, step.operation).map(|()| effects)
    };
    let ((effects, history), seen) = clients.during(|| pods::History::record(world, work))?;
    history.delete_excused_flows(world, &effects)?;
    let events = Events { step, stopped_node, failed_node: effects.failed_node.clone() };
    seen.report(world, &history.outages(effects), &events)?;
    world.report(status::take_failures(step.to_string()));
    world.report(world.lab.verify(mark).err().map(|error| format!("{error:#}")));
    Ok(())
}
