//! Plays one seed after the other, and sorts the findings into kinds.
//!
//! Findings with the same symptom and the same kind of last step form a group. Shrinking is expensive, so the search
//! shrinks only a few of each group. A kind is a symptom with the steps that remain.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::git::Tree;
use super::judge::{Finding, Symptom};
use super::run::{Scenario, Tally};
use super::shape::{Form, Shape};
use super::step::Step;
use super::world::defect::Defect;

/// A group is shrunk once more when it has grown by this factor, because it may hide another kind.
const GROWTH: u64 = 8;

/// A search that has played some seeds.
pub struct Search {
    next_seed: u64,
    shape: Option<Shape>,
    defect: Option<Defect>,
    /// The work on new seeds.
    pub explored: Tally,
    /// The work on smaller versions of findings.
    pub shrinking: Tally,
    groups: BTreeMap<(Symptom, String), Group>,
}

#[derive(Default)]
struct Group {
    count: u64,
    /// The smallest finding that has not been shrunk.
    waiting: Option<Example>,
    shrunk: Vec<Example>,
}

#[derive(Clone)]
struct Example {
    scenario: Scenario,
    finding: Finding,
}

impl Search {
    /// Without a shape, each seed chooses one.
    #[must_use]
    pub fn new(seed: u64, shape: Option<Shape>, defect: Option<Defect>) -> Self {
        Self {
            next_seed: seed,
            shape,
            defect,
            explored: Tally::default(),
            shrinking: Tally::default(),
            groups: BTreeMap::new(),
        }
    }

    /// Plays the next seed, or shrinks one finding. Shrinking gets half of the work at most.
    pub fn advance(&mut self) {
        let work = |tally: &Tally| tally.commits + tally.faults + tally.replayed;
        if work(&self.shrinking) < work(&self.explored) && self.shrink_next() {
            return;
        }

        let (scenario, findings) = Scenario::draw(self.next_seed, self.shape.as_ref(), self.defect, &mut self.explored);
        self.next_seed += 1;
        for finding in findings {
            let example = Example { scenario: scenario.clone(), finding };
            let group = self.groups.entry(example.group()).or_default();
            group.count += 1;
            if group.waiting.as_ref().is_none_or(|waiting| example.size() < waiting.size()) {
                group.waiting = Some(example);
            }
        }
    }

    /// The number of all findings.
    #[must_use]
    pub fn findings(&self) -> u64 {
        self.groups.values().map(|group| group.count).sum()
    }

    /// Takes a group of the symptom that has had the least attention. Returns false if none is due.
    fn shrink_next(&mut self) -> bool {
        let mut attention = BTreeMap::<Symptom, usize>::new();
        for ((symptom, _), group) in &self.groups {
            *attention.entry(*symptom).or_default() += group.shrunk.len();
        }

        let is_due = |group: &Group| group.waiting.is_some() && GROWTH.pow(group.shrunk.len() as u32) <= group.count;
        let due = self.groups.iter_mut().filter(|(_, group)| is_due(group));
        let next =
            due.min_by_key(|((symptom, _), group)| (group.shrunk.len(), attention[symptom], u64::MAX - group.count));
        let Some((_, group)) = next else { return false };
        group.shrunk.extend(group.waiting.take().map(|example| example.shrink(&mut self.shrinking)));
        true
    }
}

/// Each kind, with its count and its smallest example. A group's findings are divided among the kinds that it has
/// shown.
impl fmt::Display for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut kinds = BTreeMap::<(Symptom, String), (u64, &Example)>::new();
        for ((symptom, last_step), group) in &self.groups {
            let mut examples = Vec::from_iter(group.shrunk.iter().map(|example| (example.kind(), example)));
            if examples.is_empty() {
                examples.extend(group.waiting.iter().map(|example| (format!("... {last_step} (not shrunk)"), example)));
            }

            let shares = examples.len() as u64;
            for (position, (kind, example)) in (0..).zip(examples) {
                let (count, smallest) = kinds.entry((*symptom, kind)).or_insert((0, example));
                *count += (group.count + position) / shares;
                if example.size() < smallest.size() {
                    *smallest = example;
                }
            }
        }

        for ((symptom, kind), (count, Example { scenario, finding })) in kinds {
            writeln!(f, "FAILED {count}x: check {}, {symptom:?}: {kind}", symptom.check())?;
            writeln!(f, "  {}\n  make sim-commits {scenario}", finding.message)?;
        }
        Ok(())
    }
}

impl Example {
    fn size(&self) -> (usize, usize) {
        (self.scenario.steps.len(), self.scenario.to_string().len())
    }

    /// The symptom, and the kind of the last step. One that edits nothing also needs the lists of the last edit.
    fn group(&self) -> (Symptom, String) {
        let steps = &self.scenario.steps;
        let lists =
            |step: &Step| Vec::from_iter(BTreeSet::from_iter(step.edits.iter().map(|edit| edit.path[0].clone())));
        let kind = match &steps[..] {
            [] | [_] => "install".to_owned(),
            [.., last] if last.edits.len() > 1 => lists(last).join("+"),
            [.., last] => {
                let leader_dies = last.leader_dies.filter(|_| !last.is_commit() && last.fault.is_none());
                let approves = last.approves && last.edits.is_empty();
                let edited = steps[1..].iter().rfind(|step| !step.edits.is_empty()).filter(|_| last.edits.is_empty());
                let earlier = edited.and_then(|step| lists(step).into_iter().next());
                Vec::from_iter(earlier.into_iter().chain([Step { leader_dies, approves, ..last.clone() }.kind()]))
                    .join(" ... ")
            }
        };
        (self.finding.symptom, kind)
    }

    /// The kinds of the steps after the install.
    fn kind(&self) -> String {
        let later = self.scenario.steps.iter().skip(1).map(Step::kind);
        Vec::from_iter(["install".to_owned()].into_iter().chain(later)).join(" ")
    }

    /// Takes each simplification that keeps the symptom, until none does.
    fn shrink(mut self, tally: &mut Tally) -> Self {
        let simplifications: [fn(&Scenario) -> Vec<Scenario>; 4] =
            [fewer_steps, smaller_shapes, fewer_parts, fewer_fields];
        let mut idle_passes = 0;
        for simplify in simplifications.iter().cycle() {
            if idle_passes == simplifications.len() {
                break;
            }
            idle_passes += 1;

            // After a success, the pass goes on at the same position of the new list.
            let mut position = 0;
            while let Some(candidate) = simplify(&self.scenario).into_iter().nth(position) {
                let (scenario, findings) = candidate.run(false, tally);
                match findings.into_iter().find(|finding| finding.symptom == self.finding.symptom) {
                    Some(finding) => (self, idle_passes) = (Self { scenario, finding }, 1),
                    None => position += 1,
                }
            }
        }
        self
    }
}

fn vary(scenario: &Scenario, change: impl FnOnce(&mut Scenario)) -> Option<Scenario> {
    let mut varied = scenario.clone();
    change(&mut varied);
    varied.steps.retain(|step| !step.is_empty());
    let is_possible = varied.steps.iter().all(|step| step.fits(&varied.shape));
    (is_possible && varied != *scenario && varied.steps.first().is_some_and(|step| !step.edits.is_empty()))
        .then_some(varied)
}

/// Merges the first commits into the install, or leaves out one step.
fn fewer_steps(scenario: &Scenario) -> Vec<Scenario> {
    let last = scenario.steps.len() - 1;
    let merged = (2..=last).rev().filter_map(|count| {
        vary(scenario, |varied| {
            let (mut tree, mut parent) = (Tree::default(), Tree::default());
            for step in varied.steps.drain(..count).filter(|step| step.reverts || !step.edits.is_empty()) {
                let mut new = if step.reverts { parent } else { tree.clone() };
                step.edits.into_iter().for_each(|edit| new.set(&edit.path, edit.value));
                parent = std::mem::replace(&mut tree, new);
            }
            varied.steps.insert(0, Step { edits: Tree::default().edits_to(&tree), ..Step::default() });
        })
    });
    let shortened = (1..last).filter_map(|position| vary(scenario, |varied| _ = varied.steps.remove(position)));
    merged.chain(shortened).collect()
}

fn smaller_shapes(scenario: &Scenario) -> Vec<Scenario> {
    let changes: [fn(&mut Shape); 6] = [
        |shape| shape.nodes = 1,
        |shape| shape.nodes = shape.nodes.min(2),
        |shape| shape.dmz.clear(),
        |shape| shape.routers = shape.routers.saturating_sub(1),
        |shape| shape.has_filter = false,
        |shape| shape.form = Form::Stack,
    ];
    let apply = |change: fn(&mut Shape)| {
        vary(scenario, |Scenario { shape, .. }| {
            change(shape);
            shape.dmz.retain(|node| *node < shape.nodes);
        })
    };
    changes.into_iter().filter_map(apply).collect()
}

fn fewer_parts(scenario: &Scenario) -> Vec<Scenario> {
    let mut candidates = Vec::new();
    for (position, step) in scenario.steps.iter().enumerate().rev() {
        candidates.extend(vary(scenario, |varied| varied.steps[position].leader_dies = None));
        candidates.extend(vary(scenario, |varied| varied.steps[position].order = 0));
        candidates.extend(vary(scenario, |varied| varied.steps[position].approves = false));
        for edit in (0..step.edits.len()).rev() {
            candidates.extend(vary(scenario, |varied| _ = varied.steps[position].edits.remove(edit)));
        }
    }
    candidates
}

/// Leaves out one field of an entry, unless every entry needs it.
fn fewer_fields(scenario: &Scenario) -> Vec<Scenario> {
    const NEEDED: [&str; 5] = ["addresses", "myASN", "peerASN", "peerAddress", "pods"];
    let mut candidates = Vec::new();
    for (position, step) in scenario.steps.iter().enumerate() {
        for (number, edit) in step.edits.iter().enumerate().filter(|(_, edit)| edit.path.len() == 2) {
            let fields = edit.value.as_object().into_iter().flat_map(|fields| fields.keys());
            for field in fields.filter(|field| !NEEDED.contains(&field.as_str())) {
                candidates.extend(vary(scenario, |varied| {
                    varied.steps[position].edits[number].value.as_object_mut().map(|fields| fields.remove(field));
                }));
            }
        }
    }
    candidates
}
