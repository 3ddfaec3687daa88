//! The main function of the lab tests.
//!
//! Each test runs in a process and a lab of its own, so no test depends on another or has to clean up. Several labs run
//! side by side, the longest tests first. Listing and filtering work as in cargo's harness and start no lab, but a
//! filter that matches no test is an error. Without a filter, a variant of the lab runs the tests that have its tag.

mod single;
mod tags;
mod times;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{self, Command, Stdio};
use std::time::Instant;
use std::{env, thread};

use anyhow::{Result, bail, ensure};
use libtest_mimic::{Arguments, Trial};

use crate::lab::{Lab, LabOptions};
use crate::system::sandbox;
use crate::system::tools::{Tools, repository};
use tags::{Phase, Tags, Variant};

/// A test, which gets a new lab that has settled.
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

/// The most labs that run side by side. Each needs a processor, or its pods stall for seconds while another lab starts.
const MAX_LABS: usize = 3;
/// The first argument of the process that runs one test. The test's name and its directory follow.
const SINGLE: &str = "--single";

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
    let mut cases = suites.iter().flat_map(Suite::cases).collect::<Result<Vec<_>>>()?;
    if let [_, flag, name, directory] = &Vec::from_iter(env::args())[..]
        && let Some(case) = cases.iter().find(|case| flag == SINGLE && case.name == *name)
    {
        single::run(case, directory.as_ref());
    }
    let (mut arguments, filters) = parse(env::args());
    check_filters(&arguments, &filters, &Vec::from_iter(cases.iter().map(|case| case.name.as_str())))?;
    let variants = if filters.is_empty() { Variant::selected()? } else { Vec::new() };
    cases.retain(|case| selected(&arguments, &filters, &case.name) && case.tags.declare(&variants));
    ensure!(!cases.is_empty(), "no selected test has the tags of {variants:?}; name the tests to run");
    if !arguments.list {
        eprintln!("Each test writes its log to target/lab/, and its times to target/lab/times.tsv.");
        // A long test that started last would leave the other processors idle. One without a time may be long.
        let totals = times::totals();
        cases.sort_by_key(|case| Reverse(totals.get(&case.name).copied().unwrap_or(u64::MAX)));
        // A build beside running labs would starve them.
        let sets = BTreeSet::from_iter(cases.iter().flat_map(|case| case.lab.tool_sets).copied());
        Tools::prepare(&Vec::from_iter(sets))?;
    }
    let labs = arguments.test_threads.unwrap_or(thread::available_parallelism().map_or(1, usize::from).min(MAX_LABS));
    let mut has_passed = true;
    for phase in BTreeSet::from_iter(cases.iter().map(Case::phase)) {
        let due = Vec::from_iter(cases.iter().filter(|case| case.phase() == phase));
        let rounds = 1..=number("LBSTACK_REPEAT").unwrap_or(1);
        let trials = rounds.flat_map(|round| due.iter().map(move |case| trial(case.name.clone(), round)));
        arguments.test_threads = Some(if phase == Phase::SideBySide { labs } else { 1 });
        has_passed &= !libtest_mimic::run(&arguments, trials.collect()).has_failed();
    }
    Ok(has_passed)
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
fn trial(name: String, round: u32) -> Trial {
    let title = if round == 1 { name.clone() } else { format!("{name}_{round}") };
    let (directory, network) = (directory(&title), env::var("LBSTACK_NETWORK").unwrap_or_default());
    let passed = env::var_os("LBSTACK_PASSED").map(|it| PathBuf::from(it).join(network + &title));
    let has_passed = passed.as_ref().is_some_and(|file| file.exists());
    let run = move || {
        run_in_process(&name, directory).map_err(|error| format!("{error:#}"))?;
        let Some(file) = passed else { return Ok(()) };
        file.parent().map(fs::create_dir_all).transpose()?;
        Ok(fs::write(file, "")?)
    };
    Trial::test(title, run).with_ignored_flag(has_passed)
}

fn run_in_process(name: &str, directory: PathBuf) -> Result<()> {
    let (began, path) = (Instant::now(), directory.with_extension("log"));
    fs::create_dir_all(repository().join("target/lab"))?;
    let log = File::create(&path)?;
    // This path still leads to the running program if cargo replaces its file.
    let mut command = Command::new("/proc/self/exe");
    command.args([SINGLE, name]).arg(directory).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    let status = command.status()?;
    eprint!("{:>4} s ", began.elapsed().as_secs());
    if !status.success() {
        let text = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        let error = text.split_once(single::FAILED).map_or(&*text, |(_, error)| error);
        bail!("{error}{status}; the log is {}", path.display());
    }
    Ok(())
}

/// Separates the filters from the other arguments. libtest-mimic accepts only one, and cargo's own harness several.
fn parse(words: impl Iterator<Item = String>) -> (Arguments, Vec<String>) {
    const WITH_VALUE: [&str; 6] = ["--skip", "--format", "--color", "--logfile", "--test-threads", "-Z"];
    let (mut options, mut filters, mut is_value) = (Vec::new(), Vec::new(), true);
    for word in words {
        let list = if is_value || word.starts_with('-') { &mut options } else { &mut filters };
        is_value = WITH_VALUE.contains(&word.as_str());
        list.push(word);
    }
    (Arguments::from_iter(options), filters)
}

/// Refuses a filter or a `--skip` that matches no test. A renamed test would otherwise leave its recipe unnoticed.
fn check_filters(arguments: &Arguments, filters: &[String], names: &[&str]) -> Result<()> {
    let patterns = filters.iter().chain(&arguments.skip);
    let stale = Vec::from_iter(patterns.filter(|pattern| !names.iter().any(|name| matches(arguments, pattern, name))));
    ensure!(
        stale.is_empty(),
        "no test matches {stale:?}; --list prints the names, and tests/e2e/tests/main.rs shows which suites need an \
         environment variable"
    );
    let is_any_left = names.iter().any(|name| selected(arguments, filters, name));
    ensure!(is_any_left, "--skip {:?} leaves no test to run; remove one of those", arguments.skip);
    Ok(())
}

fn matches(arguments: &Arguments, pattern: &str, name: &str) -> bool {
    if arguments.exact { name == pattern } else { name.contains(pattern) }
}

/// Whether a test matches one of the filters, if there are any, and is not skipped.
fn selected(arguments: &Arguments, filters: &[String], name: &str) -> bool {
    (filters.is_empty() || filters.iter().any(|filter| matches(arguments, filter, name)))
        && !arguments.skip.iter().any(|pattern| matches(arguments, pattern, name))
}

/// Returns `target/lab/TEST`, the directory for a failed test's dump.
fn directory(name: &str) -> PathBuf {
    repository().join("target/lab").join(name.replace(|letter: char| !letter.is_alphanumeric() && letter != '_', "-"))
}

#[cfg(test)]
mod tests;
