//! The samples of one benchmark, which it writes to `target/bench/NAME.json` with the machine's load and the versions.
//!
//! Benchmarks only take samples. The `bench` program turns them into tables. The cores' benchmarks include this file by
//! path, so that the cores need no dependency for it.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::json;

/// The samples of one benchmark.
pub(crate) struct Report {
    name: String,
    commit: String,
    load_before: Option<String>,
    samples: BTreeMap<String, Vec<f64>>,
}

impl Report {
    /// Starts an empty report. `name` is `AREA` or `AREA.PART`.
    pub(crate) fn begin(name: impl Into<String>) -> Self {
        Self { name: name.into(), commit: commit(), load_before: load(), samples: BTreeMap::new() }
    }

    /// Adds one sample to a series. The name of a series is unique among all benchmarks, and ends with its unit.
    pub(crate) fn sample(&mut self, series: impl Into<String>, value: f64) {
        self.samples.entry(series.into()).or_default().push(value);
    }

    /// Writes the file. `versions` describes what was measured.
    ///
    /// # Errors
    /// The file cannot be written; the error names it.
    pub(crate) fn save(self, versions: &[(&str, String)]) -> io::Result<()> {
        let report = json!({
            "commit": self.commit,
            "load": {"before": self.load_before, "after": load()},
            "versions": BTreeMap::from_iter(versions.iter().cloned()),
            "samples": self.samples,
        });
        let path = directory().join(format!("{}.json", self.name));
        std::fs::create_dir_all(directory())
            .and_then(|()| std::fs::write(&path, format!("{report:#}\n")))
            .map_err(|error| io::Error::new(error.kind(), format!("{} was not written: {error}", path.display())))
    }
}

/// A duration in milliseconds.
pub(crate) fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

/// `LBSTACK_SAMPLES`, or else the workspace's `target/bench`. Every package with a benchmark is two levels deep.
pub(crate) fn directory() -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    let target = target.unwrap_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target"));
    std::env::var_os("LBSTACK_SAMPLES").map_or_else(|| target.join("bench"), PathBuf::from)
}

/// The commit that is checked out, with a `+` if anything but the manual differs from it.
fn commit() -> String {
    let git = |line: &str| {
        let output = Command::new("git").args(line.split(' ')).current_dir(env!("CARGO_MANIFEST_DIR")).output();
        output.map(|it| String::from_utf8_lossy(&it.stdout).trim().to_owned()).unwrap_or_default()
    };
    git("rev-parse --short=8 HEAD") + if git("status --porcelain -- :/ :/!*.md").is_empty() { "" } else { "+" }
}

/// The kernel's load averages.
fn load() -> Option<String> {
    std::fs::read_to_string("/proc/loadavg").map(|text| text.trim().to_owned()).ok()
}
