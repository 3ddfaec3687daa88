//! Reads the samples that the benchmarks have written, and computes their statistics.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::report;

/// The samples of one figure.
pub(crate) struct Series {
    /// The area and the part that measured it.
    pub(crate) benchmark: String,
    pub(crate) commit: String,
    pub(crate) samples: Vec<f64>,
}

#[derive(Default)]
pub(crate) struct Results {
    pub(crate) series: BTreeMap<String, Series>,
}

#[derive(Deserialize)]
struct File {
    commit: String,
    samples: BTreeMap<String, Vec<f64>>,
}

impl Results {
    /// Reads the files of one area, or of all.
    pub(crate) fn read(area: Option<&str>) -> Result<Self> {
        let mut results = Self::default();
        for entry in fs::read_dir(report::directory()).context("target/bench has no samples; run `make bench`")? {
            let path = entry?.path();
            let Some(name) = path.file_name().and_then(|name| name.to_str()?.strip_suffix(".json")) else { continue };
            if area.is_some_and(|area| name.split('.').next() != Some(area)) {
                continue;
            }
            let file: File = serde_json::from_slice(&fs::read(&path)?).with_context(|| path.display().to_string())?;
            for (series, samples) in file.samples {
                results
                    .series
                    .insert(series, Series { benchmark: name.replace('.', " "), commit: file.commit.clone(), samples });
            }
        }
        Ok(results)
    }
}

/// The linearly interpolated quantile (0 to 1) of unsorted values; `None` if there are none.
pub(crate) fn quantile(values: &[f64], quantile: f64) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let position = quantile * (sorted.len().checked_sub(1)? as f64);
    let (below, above) = (sorted.get(position.floor() as usize)?, sorted.get(position.ceil() as usize)?);
    Some(below + (above - below) * position.fract())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn median_is_the_middle_sample_or_the_mean_of_the_middle_two() {
        assert_eq!(quantile(&[3.0, 1.0, 2.0], 0.5), Some(2.0));
        assert_eq!(quantile(&[4.0, 1.0, 2.0, 3.0], 0.5), Some(2.5));
        assert_eq!(quantile(&[], 0.5), None);
    }

    #[test]
    fn p99_of_100_samples_lies_between_the_two_largest() {
        let values: Vec<f64> = (1..=100).map(f64::from).collect();
        let p99 = quantile(&values, 0.99).unwrap();
        assert!((99.0..100.0).contains(&p99), "{p99}");
    }
}
