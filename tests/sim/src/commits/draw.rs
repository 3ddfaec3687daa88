//! Chooses a cluster, and then one step after the other, as its owner and bad luck would.

mod mistakes;
mod tasks;

use std::time::Duration;

use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::git::Tree;
use super::report::{Outcome, Report};
use super::schema;
use super::shape::{Form, MAX_NODES, Shape, Subnet};
use super::step::{Device, Edit, Fault, OWN_OBJECTS, Step};
use crate::Random;

const STEPS: usize = 12;

pub(super) struct Author {
    pub(super) shape: Shape,
    random: Random,
    /// The repository with the edits of the next commit.
    draft: Tree,
    steps: usize,
    dead: Vec<Device>,
    /// The edits that undo the last mistake.
    correction: Vec<Edit>,
}

#[derive(Clone, Copy)]
enum Action {
    Task,
    Mistake,
    Repair,
    Revert,
    Approval,
    Fault,
}

impl Author {
    pub(super) fn new(seed: u64, shape: Option<Shape>) -> Self {
        let mut random = Random::seed_from_u64(seed);
        let shape = shape.unwrap_or_else(|| draw_shape(&mut random));
        Self { shape, random, draft: Tree::default(), steps: 0, dead: Vec::new(), correction: Vec::new() }
    }

    pub(super) fn next_step(&mut self, tree: &Tree, report: &Report) -> Option<Step> {
        if self.steps == STEPS {
            return None;
        }

        let mut step = loop {
            self.draft = tree.clone();
            let step = self.draw_step(tree, report);
            if !step.is_empty() && schema::admits(self.shape.form, tree, &self.draft) {
                break step;
            }
        };
        if step.is_commit() {
            step.order = self.random.random_range(1..1_000);
        }
        if self.chance(20) {
            step.leader_dies = Some(self.random.random_range(0..12));
        }
        self.steps += 1;
        Some(step)
    }

    fn draw_step(&mut self, tree: &Tree, report: &Report) -> Step {
        let weights = match report.outcome {
            _ if self.steps == 0 => [1, 0, 0, 0, 0, 0],
            Outcome::Held(_) => [1, 1, 1, 2, 2, 7],
            Outcome::InvalidStack | Outcome::InvalidObjects(_) => [1, 0, 3, 4, 0, 1],
            Outcome::Applied if !report.is_ready => [2, 1, 4, 4, 0, 1],
            Outcome::Applied => [10, 6, 4, 2, 0, 4],
        };
        let actions = [Action::Task, Action::Mistake, Action::Repair, Action::Revert, Action::Approval, Action::Fault];
        let action = self.weighted(&Vec::from_iter(weights.into_iter().zip(actions)));
        match action {
            Action::Revert => return Step { reverts: self.steps > 1, ..Step::default() },
            Action::Approval => return Step { approves: true, ..Step::default() },
            Action::Fault => return Step { fault: self.draw_fault(), ..Step::default() },
            Action::Repair => self.repair(),
            Action::Task if self.steps == 0 => self.install(),
            Action::Task => self.do_task(),
            Action::Mistake => {}
        }

        let intended = self.draft.clone();
        match action {
            Action::Mistake => self.make_mistake(None),
            Action::Task if self.chance(35) => self.make_mistake(Some(tree)),
            Action::Task | Action::Repair | Action::Revert | Action::Approval | Action::Fault => {}
        }
        let has_mistake = self.draft != intended;
        if has_mistake {
            self.correction = self.draft.edits_to(&intended);
        }

        let edits = tree.edits_to(&self.draft);
        let approves = self.steps > 0 && !edits.is_empty() && !has_mistake && self.chance(25);
        Step { edits, approves, ..Step::default() }
    }

    /// Corrects the last mistake, or else stops using a dead router.
    fn repair(&mut self) {
        let before = self.draft.clone();
        for edit in std::mem::take(&mut self.correction) {
            let is_of_lost_entry = edit.path.len() > 2 && self.draft[&edit.path[0]][&edit.path[1]].is_null();
            if !is_of_lost_entry {
                self.draft.set(&edit.path, edit.value);
            }
        }
        if self.draft == before && self.dead_peer().is_some() && self.replace_router().is_none() {
            self.retire_router();
        }
    }

    fn draw_fault(&mut self) -> Option<Fault> {
        let device = match self.weighted(&[(4, 0), (3, 1), (3, 2), (1, 3)]) {
            // The speakers are the only object whose loss clients notice at once.
            0 if self.chance(30) => return Some(Fault::Delete(0)),
            0 => return Some(Fault::Delete(self.random.random_range(0..OWN_OBJECTS.len()))),
            1 => Device::Router(self.pick(0..self.shape.routers)?),
            2 => Device::Interface(self.pick(self.shape.dmz.clone())?, Subnet::Dmz),
            _ => Device::Interface(self.pick(0..self.shape.nodes)?, Subnet::Lan),
        };
        if self.dead.contains(&device) {
            return None;
        }

        let lasts = match device {
            Device::Router(_) => self.chance(60),
            Device::Interface(_, subnet) => subnet == Subnet::Dmz && self.chance(25),
        };
        self.dead.extend(lasts.then_some(device));
        Some(Fault::Down(device, (!lasts).then(|| Duration::from_secs(self.random.random_range(2..6)))))
    }

    fn chance(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    fn pick<T: Clone>(&mut self, choices: impl IntoIterator<Item = T>) -> Option<T> {
        Vec::from_iter(choices).choose(&mut self.random).cloned()
    }

    fn weighted<T: Copy>(&mut self, choices: &[(usize, T)]) -> T {
        let repeated = choices.iter().flat_map(|(weight, choice)| std::iter::repeat_n(*choice, *weight));
        self.pick(repeated).expect("some choice has a weight")
    }
}

fn draw_shape(random: &mut Random) -> Shape {
    let nodes = *[1, 1, 2, 2, 3, 3, 3, 4, MAX_NODES].choose(random).expect("it is not empty");
    let dmz_nodes = if random.random_bool(0.45) { random.random_range(1..=nodes) } else { 0 };
    let routers = *[0, 0, 1, 1, 2, 2].choose(random).expect("it is not empty");
    Shape {
        nodes,
        dmz: (0..dmz_nodes).collect(),
        routers,
        has_filter: routers > 0 && random.random_bool(0.2),
        form: *[Form::Stack, Form::Stack, Form::Objects, Form::MetalLb].choose(random).expect("it is not empty"),
        defect: None,
    }
}
