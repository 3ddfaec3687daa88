//! The command line of the lab tests. It is that of cargo's harness, with `--own-labs` and `--shard=NUMBER/COUNT`.

use anyhow::{Context, Result, ensure};
use libtest_mimic::Arguments;

pub(super) struct Selection {
    pub(super) arguments: Arguments,
    /// libtest-mimic accepts only one filter, and cargo's own harness several.
    pub(super) filters: Vec<String>,
    pub(super) wants_own_labs: bool,
    pub(super) shard: Shard,
}

impl Selection {
    /// The first word is the program's name.
    pub(super) fn parse(mut words: impl Iterator<Item = String>) -> Result<Self> {
        const WITH_VALUE: [&str; 6] = ["--skip", "--format", "--color", "--logfile", "--test-threads", "-Z"];
        let mut options = Vec::from_iter(words.next());
        let mut filters = Vec::new();
        let mut wants_own_labs = false;
        let mut shard = Shard { number: 1, count: 1 };
        while let Some(word) = words.next() {
            if word == "--own-labs" {
                wants_own_labs = true;
            } else if let Some(value) = word.strip_prefix("--shard=") {
                shard = Shard::parse(value)
                    .with_context(|| format!("--shard is {value}; write 2/3 for the second of three"))?;
            } else if WITH_VALUE.contains(&word.as_str()) {
                options.push(word);
                options.extend(words.next());
            } else if word.starts_with('-') {
                options.push(word);
            } else {
                filters.push(word);
            }
        }
        Ok(Self { arguments: Arguments::from_iter(options), filters, wants_own_labs, shard })
    }

    /// Refuses a filter or a `--skip` that matches no test. A renamed test would otherwise leave its recipe unnoticed.
    pub(super) fn check(&self, names: &[&str]) -> Result<()> {
        let patterns = self.filters.iter().chain(&self.arguments.skip);
        let stale = Vec::from_iter(patterns.filter(|pattern| !names.iter().any(|name| self.matches(pattern, name))));
        ensure!(
            stale.is_empty(),
            "no test matches {stale:?}; --list prints the names, and tests/e2e/tests/main.rs shows which suites need an \
             environment variable"
        );
        let is_any_left = names.iter().any(|name| self.contains(name));
        ensure!(is_any_left, "--skip {:?} leaves no test to run; remove one of those", self.arguments.skip);
        Ok(())
    }

    /// Whether a test matches one of the filters, if there are any, and is not skipped.
    pub(super) fn contains(&self, name: &str) -> bool {
        (self.filters.is_empty() || self.filters.iter().any(|filter| self.matches(filter, name)))
            && !self.arguments.skip.iter().any(|pattern| self.matches(pattern, name))
    }

    fn matches(&self, pattern: &str, name: &str) -> bool {
        if self.arguments.exact { name == pattern } else { name.contains(pattern) }
    }
}

/// One machine's part of the tests. It ignores the table of times, which differs between machines.
#[derive(Clone, Copy)]
pub(super) struct Shard {
    number: usize,
    count: usize,
}

impl Shard {
    fn parse(text: &str) -> Option<Self> {
        let (number, count) = text.split_once('/')?;
        let shard = Self { number: number.parse().ok()?, count: count.parse().ok()? };
        (1..=shard.count).contains(&shard.number).then_some(shard)
    }

    pub(super) fn of<T>(self, tests: Vec<T>) -> Vec<T> {
        tests.into_iter().skip(self.number - 1).step_by(self.count).collect()
    }
}
