//! The main function of the lab tests.
//!
//! Each lab runs in a worker process. A test gets a new lab, unless it has the tag `@shared`: those tests take turns
//! in labs that return to their [`baseline`] after each. Several labs run side by side, the longest tests first.

pub mod baseline;
mod labs;
mod selection;
mod tags;
mod times;
mod worker;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::{env, fs, process};

use anyhow::{Result, ensure};
use libtest_mimic::Trial;

use crate::lab::{Lab, LabOptions};
use crate::system::sandbox;
use crate::system::tools::{Tools, repository};
use labs::Labs;
use selection::Selection;
use tags::{Phase, Tags, Variant};

/// A test, which gets a lab that has settled.
pub type Test = fn(&Lab) -> Result<()>;

/// A named group of tests, each with its name and function. Tags may follow either name; `docs/development/lab-reference.md` lists them.
pub type Area = (&'static str, &'static [(&'static str, Test)]);

/// The tests that need the same kind of lab. A test's full name is `SUITE::AREA::NAME`.
pub struct Suite {
    /// The first part of its tests' names.
    pub name: &'static str,
    /// Its tests.
    pub areas: &'static [Area],
    /// The options of each test's lab.
    pub lab: fn() -> LabOptions,
}

/// A test with its full name and the options of its lab.
struct Case {
    name: String,
    tags: Tags,
    lab: LabOptions,
    test: Test,
}

/// Runs the selected tests and exits.
pub fn main(suites: &[Suite]) -> ! {
    sandbox::run_as_node_if_requested();
    match run(suites) {
        Ok(has_passed) => process::exit(if has_passed { 0 } else { 101 }),
        Err(error) => {
            eprintln!("lab: {error:#}");
            process::exit(1);
        }
    }
}

/// Returns whether all selected tests have passed.
fn run(suites: &[Suite]) -> Result<bool> {
    let cases = suites.iter().flat_map(Suite::cases).collect::<Result<Vec<_>>>()?;
    if env::args().nth(1).is_some_and(|flag| flag == worker::FLAG) {
        worker::run(&cases);
    }

    let selection = Selection::parse(env::args())?;
    let cases = select(cases, &selection)?;
    let mut arguments = selection.arguments.clone();
    if !arguments.list {
        eprintln!("Each test writes its log to target/lab/, and its times to target/lab/times.tsv.");
        // A build beside running labs would starve them.
        let sets = BTreeSet::from_iter(cases.iter().flat_map(|case| case.lab.tool_sets).copied());
        Tools::prepare(&Vec::from_iter(sets))?;
    }

    let side_by_side = arguments.test_threads.unwrap_or_else(labs::capacity);
    let mut has_passed = true;
    for phase in BTreeSet::from_iter(cases.iter().map(Case::phase)) {
        let due = schedule(&cases, phase, &selection);
        let labs = Arc::new(Labs::default());
        let mut trials = Vec::new();
        for round in 1..=number("LBSTACK_REPEAT").unwrap_or(1) {
            trials.extend(due.iter().map(|case| trial(case, round, Arc::clone(&labs))));
        }
        arguments.test_threads = Some(if phase == Phase::SideBySide { side_by_side } else { 1 });
        has_passed &= !libtest_mimic::run(&arguments, trials).has_failed();
    }
    Ok(has_passed)
}

/// Without a filter, a variant of the lab runs the tests that have its tag.
fn select(mut cases: Vec<Case>, selection: &Selection) -> Result<Vec<Case>> {
    selection.check(&Vec::from_iter(cases.iter().map(|case| case.name.as_str())))?;
    let variants = if selection.filters.is_empty() { Variant::selected()? } else { Vec::new() };
    cases.retain(|case| selection.contains(&case.name) && case.tags.declare(&variants));
    ensure!(!cases.is_empty(), "no selected test has the tags of {variants:?}; name the tests to run");

    if selection.wants_own_labs {
        for case in &mut cases {
            case.tags.is_shared = false;
        }
    }
    Ok(selection.shard.of(cases))
}

/// Orders the tests of a phase: first those with their own labs, and then one group after another, so that no shared lab
/// waits. Within each, the longest test comes first, because it would leave processors idle at the end.
///
/// Tests that the command line names in full keep its order, which replays the history of a shared lab.
fn schedule<'a>(cases: &'a [Case], phase: Phase, selection: &Selection) -> Vec<&'a Case> {
    let totals = times::totals();
    let mut due = Vec::from_iter(cases.iter().filter(|case| case.phase() == phase));
    due.sort_by_cached_key(|case| {
        let group = case.group();
        let members = cases.iter().filter(|other| other.group() == group).count();
        let first_member = cases.iter().position(|other| other.group() == group);
        let seconds = totals.get(&case.name).copied().unwrap_or(u64::MAX);
        let named_at = selection.filters.iter().position(|filter| *filter == case.name);
        (group.is_some(), members, first_member, named_at, Reverse(seconds))
    });
    due
}

impl Suite {
    fn cases(&self) -> impl Iterator<Item = Result<Case>> {
        self.areas.iter().flat_map(move |&(area, tests)| {
            tests.iter().map(move |&(name, test)| {
                Tags::parse([self.name, area, name]).map(|(name, tags)| Case { name, tags, lab: (self.lab)(), test })
            })
        })
    }
}

impl Case {
    /// The kind of lab that this test shares with others. All labs take their programs from one directory.
    fn group(&self) -> Option<LabOptions> {
        self.tags.is_shared.then(|| LabOptions { tool_sets: &[], ..self.lab.clone() })
    }

    fn phase(&self) -> Phase {
        // Several control planes need two cores, and would starve another lab.
        let servers = self.lab.nodes.iter().filter(|node| node.runs_api_server).count();
        if servers > 1 { Phase::Alone } else { self.tags.phase }
    }
}

fn number(variable: &str) -> Option<u32> {
    env::var(variable).ok()?.parse().ok()
}

/// A test that passes leaves a file in the directory `LBSTACK_PASSED`, and is ignored while that file exists.
fn trial(case: &Case, round: u32, labs: Arc<Labs>) -> Trial {
    let name = case.name.clone();
    let group = case.group();
    let title = if round == 1 { name.clone() } else { format!("{name}_{round}") };
    let (directory, network) = (directory(&title), env::var("LBSTACK_NETWORK").unwrap_or_default());
    let passed = env::var_os("LBSTACK_PASSED").map(|it| PathBuf::from(it).join(network + &title));
    let has_passed = passed.as_ref().is_some_and(|file| file.exists());
    let run = move || {
        labs.run(name, directory, group).map_err(|error| format!("{error:#}"))?;
        let Some(file) = passed else { return Ok(()) };
        file.parent().map(fs::create_dir_all).transpose()?;
        Ok(fs::write(file, "")?)
    };
    Trial::test(title, run).with_ignored_flag(has_passed)
}

/// Returns `target/lab/TEST`, the directory for a failed test's dump.
fn directory(name: &str) -> PathBuf {
    repository().join("target/lab").join(name.replace(|letter: char| !letter.is_alphanumeric() && letter != '_', "-"))
}

#[cfg(test)]
mod tests;
