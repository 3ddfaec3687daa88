//! Plays steps in a world, and has the judge check each.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{self, AssertUnwindSafe};

use anyhow::{Result, ensure};
use serde_json::json;

use super::draw::Author;
use super::git::Tree;
use super::judge::{Cause, Excuse, Finding, Judge, State, Symptom};
use super::plan::{self, Prediction};
use super::report::{Outcome, Report};
use super::schema;
use super::shape::Shape;
use super::step::Step;
use super::world::World;
use super::world::defect::Defect;

/// A cluster, and what happens to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    pub(super) shape: Shape,
    pub(super) steps: Vec<Step>,
}

/// What some runs have done.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// The commits that the judge has checked.
    pub commits: u64,
    /// Those of them that were held.
    pub holds: u64,
    /// The steps without a commit.
    pub faults: u64,
    /// The commits that were played again, to try an approval.
    pub replayed: u64,
    /// The writes to the API server in those commits and faults.
    pub writes: u64,
    /// The steps in which each excuse has spared a finding.
    pub excuses: BTreeMap<Excuse, u64>,
}

impl Scenario {
    /// Reads a cluster and its steps as a finding prints them.
    pub fn parse(shape: &str, steps: &str) -> Result<Self> {
        let steps = steps.split_whitespace().map(str::parse).collect::<Result<_>>()?;
        let scenario = Self { shape: shape.parse()?, steps };
        ensure!(scenario.steps.iter().all(|step| step.fits(&scenario.shape)), "the cluster lacks a device of a step");
        Ok(scenario)
    }

    /// Chooses each step after it has played the one before, up to the first that has findings.
    pub fn draw(seed: u64, shape: Option<&Shape>, defect: Option<Defect>, tally: &mut Tally) -> (Self, Vec<Finding>) {
        let mut author = Author::new(seed, shape.cloned());
        let shape = Shape { defect: defect.or(author.shape.defect), ..author.shape.clone() };
        Self::play(shape, false, tally, |state| author.next_step(&state.tree, &state.report))
    }

    /// Returns the steps up to the first that has findings, and those findings.
    pub fn run(&self, is_traced: bool, tally: &mut Tally) -> (Self, Vec<Finding>) {
        let mut steps = self.steps.iter().cloned();
        Self::play(self.shape.clone(), is_traced, tally, |_| steps.next())
    }

    /// The value of `SHAPE`.
    #[must_use]
    pub fn shape(&self) -> String {
        self.shape.to_string()
    }

    /// The value of `REPLAY`.
    #[must_use]
    pub fn steps(&self) -> String {
        Vec::from_iter(self.steps.iter().map(Step::to_string)).join(" ")
    }

    fn play(
        shape: Shape,
        is_traced: bool,
        tally: &mut Tally,
        mut next_step: impl FnMut(&State) -> Option<Step>,
    ) -> (Self, Vec<Finding>) {
        let mut steps = Vec::new();
        let result = panic::catch_unwind(AssertUnwindSafe(|| {
            let mut run = Run::new(&shape, is_traced);
            while let Some(step) = next_step(run.judge.state()) {
                steps.push(step.clone());
                let findings = run.play(step, tally);
                if !findings.is_empty() {
                    return findings;
                }
            }
            Vec::new()
        }));

        let findings = result.unwrap_or_else(|cause| {
            let text = cause.downcast_ref::<&str>().map(|text| (*text).to_owned());
            let message = text.or_else(|| cause.downcast_ref::<String>().cloned()).unwrap_or_default();
            vec![Finding { symptom: Symptom::Panic, message }]
        });
        (Self { shape, steps }, findings)
    }
}

/// The arguments of `make sim-commits` that replay the scenario.
impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SHAPE='{}' REPLAY='{}'", self.shape, self.steps())
    }
}

struct Run {
    shape: Shape,
    is_traced: bool,
    world: World,
    judge: Judge,
    /// Each step with the repository after it.
    played: Vec<(Step, Tree)>,
    /// The repository to which a revert returns.
    parent: Tree,
}

impl Run {
    fn new(shape: &Shape, is_traced: bool) -> Self {
        let mut world = World::new(shape, is_traced);
        let judge = Judge::new(shape.form, observe(&mut world, Tree::default()));
        Self { shape: shape.clone(), is_traced, world, judge, played: Vec::new(), parent: Tree::default() }
    }

    fn play(&mut self, step: Step, tally: &mut Tally) -> Vec<Finding> {
        if self.is_traced {
            println!("STEP {step}");
        }
        let old = self.judge.state().tree.clone();
        let mut cause = Cause { lasting_fault: step.lasting_fault(), ..Cause::default() };
        let new = if step.is_commit() { self.commit(&step, &old, &mut cause) } else { old.clone() };
        if step.is_commit() && new == old {
            return Vec::new();
        }

        let version = self.world.store.version();
        let is_settled = carry_out(&mut self.world, &step, [&old, &new], &mut cause);
        let state = observe(&mut self.world, new.clone());
        if self.is_traced {
            print_state(&state, cause.prediction.as_ref());
        }
        *(if step.is_commit() { &mut tally.commits } else { &mut tally.faults }) += 1;
        tally.writes += self.world.store.version() - version;
        tally.holds += u64::from(step.is_commit() && matches!(state.report.outcome, Outcome::Held(_)));
        self.played.push((step, new));

        let mut verdict = self.judge.check(&cause, state, |id| {
            tally.replayed += 1 + self.played.iter().filter(|(step, _)| step.is_commit()).count() as u64;
            let state = replay_with_approval(&self.shape, &self.played, id);
            if self.is_traced {
                println!("WITH THE APPROVAL");
                print_state(&state, None);
            }
            state
        });
        verdict.excuses.into_iter().for_each(|excuse| *tally.excuses.entry(excuse).or_default() += 1);
        if !is_settled {
            verdict.findings.push(Finding { symptom: Symptom::Restless, message: "the writes never end".to_owned() });
        }
        verdict.findings
    }

    /// The repository after a commit. One that the API server would refuse, or that deletes the stack, is not merged.
    fn commit(&mut self, step: &Step, old: &Tree, cause: &mut Cause) -> Tree {
        let mut new = if step.reverts { self.parent.clone() } else { old.clone() };
        step.edits.iter().for_each(|edit| new.set(&edit.path, edit.value.clone()));
        if new == Tree::default() || !schema::admits(self.shape.form, old, &new) {
            return old.clone();
        }
        if new != *old {
            self.parent = old.clone();
        }

        let predict = |new: &Tree| plan::predict(&self.world.store, self.world.now(), self.shape.form, [old, new]);
        let mut prediction = predict(&new);
        if let (true, Outcome::Held(id)) = (step.approves, &prediction.outcome) {
            new.set(&["approved"], json!(id));
            cause.approves = true;
            prediction = predict(&new);
        }
        cause.prediction = Some(prediction);
        new
    }
}

/// Returns whether the world has settled.
fn carry_out(world: &mut World, step: &Step, trees: [&Tree; 2], cause: &mut Cause) -> bool {
    world.kill_leader_after(step.leader_dies);
    if trees[0] != trees[1] {
        cause.announced_early = world.deliver_commit(trees, step.order);
    }
    step.fault.inspect(|fault| world.inject(*fault));
    world.settle()
}

fn observe(world: &mut World, tree: Tree) -> State {
    State { tree, clients: world.ask_clients(), report: Report::read(&world.store) }
}

fn replay_with_approval(shape: &Shape, played: &[(Step, Tree)], id: &str) -> State {
    let mut approved = played.last().map(|(_, tree)| tree.clone()).unwrap_or_default();
    approved.set(&["approved"], json!(id));
    let approval = (Step::default(), approved);

    let mut world = World::new(shape, false);
    let mut state = observe(&mut world, Tree::default());
    for (step, tree) in played.iter().chain([&approval]) {
        carry_out(&mut world, step, [&state.tree, tree], &mut Cause::default());
        state = observe(&mut world, tree.clone());
    }
    state
}

fn print_state(state: &State, prediction: Option<&Prediction>) {
    if let Some(Prediction { outcome, addresses }) = prediction {
        println!("  plan: {outcome}, {addresses:?}");
    }
    println!("  stack: {}, {}", state.report.outcome, if state.report.is_ready { "Ready" } else { "not Ready" });
    for connection in &state.clients.working {
        println!("  {} reaches {} on {}", connection.client, connection.service, connection.address);
    }
}
