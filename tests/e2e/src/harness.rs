//! The main function of the lab tests.
//!
//! Each test runs in a process and a lab of its own, so no test depends on another or has to clean up. Several labs run
//! side by side, in a random order. Listing and filtering work as in cargo's harness and start no lab, but a
//! filter that matches no test is an error.

mod single;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::process::{self, Command, Stdio};
use std::sync::RwLock;
use std::time::Instant;
use std::{env, thread};

use anyhow::{Result, bail, ensure};
use libtest_mimic::{Arguments, Trial};

use crate::lab::{Lab, LabOptions};
use crate::system::sandbox;
use crate::system::tools::{Tools, repository};

/// A test, which gets a new lab that has settled.
pub type Test = fn(&Lab) -> Result<()>;

/// A named group of tests, each with its name and function.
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

/// The most labs that run side by side. Each needs a processor, or its pods stall for seconds while another lab starts.
const MAX_LABS: usize = 3;
/// Each running test holds this lock; one that needs the whole machine holds it for writing.
static MACHINE: RwLock<()> = RwLock::new(());
/// The first argument of the process that runs one test. The test's name and its directory follow.
const SINGLE: &str = "--single";

/// Runs the selected tests and exits.
pub fn main(suites: &[Suite]) -> ! {
    sandbox::run_as_node_if_requested();
    let mut tests = Vec::from_iter(suites.iter().flat_map(Suite::tests));
    if let [_, flag, name, directory] = &Vec::from_iter(env::args())[..]
        && let Some((_, suite, test)) = tests.iter().find(|(known, ..)| flag == SINGLE && known == name)
    {
        single::run(*test, &(suite.lab)(), directory.as_ref());
    }
    let (mut arguments, filters) = parse(env::args());
    arguments.test_threads.get_or_insert(thread::available_parallelism().map_or(1, usize::from).min(MAX_LABS));
    let names = Vec::from_iter(tests.iter().map(|(name, ..)| name.as_str()));
    exit_on_error(check_filters(&arguments, &filters, &names));
    tests.retain(|(name, ..)| selected(&arguments, &filters, name));
    if !arguments.list {
        let order = number("LBSTACK_ORDER").unwrap_or_else(process::id);
        eprintln!("LBSTACK_ORDER={order} repeats this order. Each test writes its log to target/lab/.");
        tests.sort_by_key(|(name, ..)| BuildHasherDefault::<DefaultHasher>::default().hash_one((order, name)));
        tests.sort_by_key(|(_, suite, _)| (suite.lab)().needs_whole_machine);
        // A build beside running labs would starve them.
        let sets = BTreeSet::from_iter(tests.iter().flat_map(|(_, suite, _)| (suite.lab)().tool_sets).copied());
        exit_on_error(Tools::prepare(&Vec::from_iter(sets)));
    }
    let rounds = 1..=number("LBSTACK_REPEAT").unwrap_or(1);
    let trials = rounds.flat_map(|round| {
        tests.iter().map(move |(name, suite, _)| trial(name.clone(), (suite.lab)().needs_whole_machine, round))
    });
    libtest_mimic::run(&arguments, trials.collect()).exit();
}

impl Suite {
    fn tests(&self) -> impl Iterator<Item = (String, &Self, Test)> {
        self.areas.iter().flat_map(move |(area, tests)| {
            tests.iter().map(move |(name, test)| (format!("{}::{area}::{name}", self.name), self, *test))
        })
    }
}

fn exit_on_error<T>(result: Result<T>) {
    if let Err(error) = result {
        eprintln!("lab: {error:#}");
        process::exit(1);
    }
}

fn number(variable: &str) -> Option<u32> {
    env::var(variable).ok()?.parse().ok()
}

/// A test that passes leaves a file in the directory `LBSTACK_PASSED`, and is ignored while that file exists.
fn trial(name: String, is_alone: bool, round: u32) -> Trial {
    let title = if round == 1 { name.clone() } else { format!("{name}_{round}") };
    let (directory, network) = (directory(&title), env::var("LBSTACK_NETWORK").unwrap_or_default());
    let passed = env::var_os("LBSTACK_PASSED").map(|it| PathBuf::from(it).join(network + &title));
    let has_passed = passed.as_ref().is_some_and(|file| file.exists());
    let run = move || {
        let _turn = (is_alone.then(|| MACHINE.write()), (!is_alone).then(|| MACHINE.read()));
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
