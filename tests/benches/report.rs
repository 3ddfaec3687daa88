//! The output of every benchmark: a table on standard output, `target/bench/AREA.json` (flat, with the unit in each
//! name) and `AREA.samples.json` (all samples, their counts, the machine's load before and after, and versions).
//!
//! An area may have several parts. The unnamed part runs first and overwrites `AREA.json`. `AREA.PART` adds its figures
//! to that file and writes its samples to `AREA.PART.samples.json`.
//!
//! A figure that was not measured is absent, never 0. Benchmarks include this file by path, so that the cores need no
//! dependency for it. Its tests are in the lab's benchmark, because the others have no test harness.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Map, Value, json};

/// The measurements of one benchmark.
pub(crate) struct Report {
    area: &'static str,
    load_before: Option<String>,
    samples: BTreeMap<String, Vec<f64>>,
    /// The figures by name. Each name includes the unit.
    pub(crate) figures: BTreeMap<String, f64>,
}

impl Report {
    /// Starts an empty report and records the machine's load. `area` (or `AREA.PART`) names the files.
    pub(crate) fn begin(area: &'static str) -> Self {
        Self { area, load_before: load(), samples: BTreeMap::new(), figures: BTreeMap::new() }
    }

    /// Adds one sample to a series.
    pub(crate) fn sample(&mut self, series: impl Into<String>, value: f64) {
        self.samples.entry(series.into()).or_default().push(value);
    }

    /// The names of all series.
    pub(crate) fn series(&self) -> Vec<String> {
        self.samples.keys().cloned().collect()
    }

    /// Records a quantile (0 to 1) of a series as a figure, unless the series is empty.
    pub(crate) fn quantile(&mut self, figure: &str, series: &str, quantile: f64) {
        let value = self.samples.get(series).and_then(|values| quantile_of(values, quantile));
        self.figures.extend(value.map(|value| (figure.to_owned(), value)));
    }

    /// Prints the table and writes both files. `more` lists the versions of other components.
    ///
    /// # Errors
    /// A file cannot be written; the error names it.
    pub(crate) fn finish(self, heading: &str, more: &[(&str, String)]) -> io::Result<()> {
        println!("{heading:<68} {:>12}", "value");
        for (name, value) in &self.figures {
            println!("{name:<68} {value:>12.3}");
        }
        self.save(more)
    }

    /// Writes both files with the results so far, so that an interrupted benchmark keeps them.
    ///
    /// # Errors
    /// A file cannot be written; the error names it.
    pub(crate) fn save(&self, more: &[(&str, String)]) -> io::Result<()> {
        let (file, mut figures) = match self.area.split_once('.') {
            Some((area, _)) => (format!("{area}.json"), read(&format!("{area}.json"))),
            None => (format!("{}.json", self.area), Map::new()),
        };
        figures.extend(self.figures.iter().map(|(name, value)| (name.clone(), json!(value))));
        write(&file, &Value::Object(figures))?;
        write(&format!("{}.samples.json", self.area), &self.raw(more))
    }

    /// All samples, and the conditions under which they were taken.
    pub(crate) fn raw(&self, more: &[(&str, String)]) -> Value {
        let runs: BTreeMap<&str, usize> =
            self.samples.iter().map(|(series, values)| (series.as_str(), values.len())).collect();
        // This is the profile of the benchmark binary.
        let profile = if cfg!(debug_assertions) { "debug" } else { "release" };
        let own = [("lbstack", env!("CARGO_PKG_VERSION").to_owned()), ("profile", profile.to_owned())];
        let versions: BTreeMap<&str, &String> = own.iter().chain(more).map(|(name, text)| (*name, text)).collect();
        json!({
            "runs": runs,
            "load": {"before": self.load_before, "after": load()},
            "processors": std::thread::available_parallelism().map(std::num::NonZero::get).ok(),
            "versions": versions,
            "samples": self.samples,
        })
    }
}

/// A duration in milliseconds.
pub(crate) fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

/// The linearly interpolated quantile of unsorted values; `None` if there are none.
fn quantile_of(values: &[f64], quantile: f64) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let position = quantile * (sorted.len().checked_sub(1)? as f64);
    let (below, above) = (sorted.get(position.floor() as usize)?, sorted.get(position.ceil() as usize)?);
    Some(below + (above - below) * position.fract())
}

/// The kernel's load averages.
fn load() -> Option<String> {
    std::fs::read_to_string("/proc/loadavg").map(|text| text.trim().to_owned()).ok()
}

/// The figures in a file; empty if the file does not exist.
fn read(name: &str) -> Map<String, Value> {
    let text = std::fs::read_to_string(directory().join(name)).unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_default()
}

fn write(name: &str, value: &Value) -> io::Result<()> {
    let directory = directory();
    let path = directory.join(name);
    std::fs::create_dir_all(&directory)
        .and_then(|()| std::fs::write(&path, format!("{value:#}\n")))
        .map_err(|error| io::Error::new(error.kind(), format!("{} was not written: {error}", path.display())))
}

/// The workspace's `target/bench`, from any working directory. Every package with a benchmark is two levels deep.
fn directory() -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    target.unwrap_or_else(|| Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target")).join("bench")
}
