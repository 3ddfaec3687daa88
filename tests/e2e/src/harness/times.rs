//! The table `target/lab/times.tsv`, with the seconds of each test's latest successful run.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read as _, Seek as _, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;

use crate::system::tools::repository;

const HEADER: &str = "total\tstart\tinstall\tbody\tcpu\ttest\n";
/// The unit of the times in `/proc/PID/stat`, which is the same on all architectures that the lab supports.
const CLOCK_TICK: Duration = Duration::from_millis(10);

/// How long the parts of one test took.
pub(super) struct Times {
    pub(super) start: Duration,
    /// Zero if the test installs lbstack in its own way.
    pub(super) install: Duration,
    pub(super) body: Duration,
    pub(super) cpu: Duration,
}

fn path() -> PathBuf {
    repository().join("target/lab/times.tsv")
}

/// Replaces the row of a test. Several labs may end at once, so this locks the file.
pub(super) fn record(test: &str, times: &Times) -> Result<()> {
    let mut file = File::options().read(true).write(true).create(true).truncate(false).open(path())?;
    file.lock()?;
    let mut table = String::new();
    file.read_to_string(&mut table)?;

    file.set_len(0)?;
    file.rewind()?;
    Ok(file.write_all(with_row(&table, test, times).as_bytes())?)
}

/// The total seconds of each test that has a row.
pub(super) fn totals() -> BTreeMap<String, u64> {
    let table = fs::read_to_string(path()).unwrap_or_default();
    table.lines().filter_map(parse).map(|(total, test)| (test.to_owned(), total)).collect()
}

/// The total and the test of a row.
fn parse(row: &str) -> Option<(u64, &str)> {
    Some((row.split_once('\t')?.0.parse().ok()?, row.rsplit_once('\t')?.1))
}

/// The table with a new row for the test, longest first.
pub(super) fn with_row(table: &str, test: &str, &Times { start, install, body, cpu }: &Times) -> String {
    let seconds = [start + install + body, start, install, body, cpu].map(|time| format!("{:.0}", time.as_secs_f64()));
    let new = format!("{}\t{test}", seconds.join("\t"));

    let mut rows = Vec::from_iter(table.lines().filter(|row| parse(row).is_some_and(|(_, other)| other != test)));
    rows.push(&new);
    rows.sort_by_key(|row| std::cmp::Reverse(parse(row)));
    format!("{HEADER}{}\n", rows.join("\n"))
}

/// The CPU time of this lab's processes and their ended children. That of a node is lost in a power cut.
pub(super) fn cpu_of_lab() -> Duration {
    let mut ticks = 0;
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().parse::<u32>().is_err() {
            continue;
        }
        let stat = fs::read_to_string(entry.path().join("stat")).unwrap_or_default();
        let Some((_, after_name)) = stat.rsplit_once(") ") else { continue };
        // The fields 14 to 17 of proc_pid_stat(5).
        ticks += after_name.split(' ').skip(11).take(4).filter_map(|field| field.parse::<u32>().ok()).sum::<u32>();
    }
    CLOCK_TICK * ticks
}
