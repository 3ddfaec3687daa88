//! Tests of the command line and of the report's statistics.

use super::options::{Area, Effort, Options};
use super::report::Report;

/// Area, parts and effort.
fn of(arguments: &[&str]) -> anyhow::Result<(Area, Vec<&'static str>, Effort)> {
    let options = Options::read(arguments.iter().map(|argument| (*argument).to_owned()))?;
    Ok((options.area, options.parts.iter().map(|part| part.name).collect(), options.effort))
}

#[test]
fn no_arguments_select_every_lab_part_at_full_effort() {
    let parts = vec!["memory", "address", "page", "burst", "power-cuts"];
    assert_eq!(of(&[]).unwrap(), (Area::Lab, parts, Effort::FULL));
}

#[test]
fn first_argument_selects_the_area_and_quick_reduces_the_effort() {
    assert_eq!(of(&["--quick"]).unwrap().2, Effort::QUICK);
    let parts = vec!["create", "live-1k", "live-5k", "leader", "memory"];
    assert_eq!(of(&["addresses"]).unwrap(), (Area::Addresses, parts.clone(), Effort::FULL));
    assert_eq!(of(&["addresses", "--quick"]).unwrap(), (Area::Addresses, parts, Effort::QUICK));
    assert_eq!(of(&["layer2"]).unwrap().0, Area::Layer2);
}

#[test]
fn named_parts_run_in_table_order() {
    let options = of(&["addresses", "memory", "live-5k", "--rounds", "2"]).unwrap();
    assert_eq!(options, (Area::Addresses, vec!["live-5k", "memory"], Effort::rounds(2)));
}

#[test]
fn unknown_or_conflicting_arguments_are_rejected() {
    assert!(of(&["--fast"]).unwrap_err().to_string().contains("--fast"));
    assert!(of(&["--quick", "more"]).is_err());
    assert!(of(&["lab", "addresses"]).is_err());
    assert!(of(&["lab", "live-5k"]).unwrap_err().to_string().contains("power-cuts"));
    assert!(of(&["--rounds", "0"]).is_err());
    assert!(of(&["--rounds", "2", "--quick"]).is_err());
}

#[test]
fn median_is_the_middle_sample_or_the_mean_of_the_middle_two() {
    assert_eq!(quantile(&[3.0, 1.0, 2.0], 0.5), Some(2.0));
    assert_eq!(quantile(&[4.0, 1.0, 2.0, 3.0], 0.5), Some(2.5));
}

#[test]
fn quantile_1_is_the_maximum_and_quantile_0_the_minimum() {
    assert_eq!(quantile(&[7.0, 9.0, 8.0], 1.0), Some(9.0));
    assert_eq!(quantile(&[7.0, 9.0, 8.0], 0.0), Some(7.0));
    assert_eq!(quantile(&[7.0], 0.99), Some(7.0));
}

#[test]
fn p99_of_100_samples_lies_between_the_two_largest() {
    let values: Vec<f64> = (1..=100).map(f64::from).collect();
    let p99 = quantile(&values, 0.99).unwrap();
    assert!((99.0..100.0).contains(&p99), "{p99}");
}

#[test]
fn empty_series_produces_no_figure() {
    assert_eq!(quantile(&[], 0.5), None);
}

#[test]
fn raw_report_has_samples_counts_and_versions() {
    let mut report = Report::begin("test");
    report.sample("taken_ms", 4.0);
    report.sample("taken_ms", 2.0);
    let raw = report.raw(&[("kubernetes", "v1".to_owned())]);
    assert_eq!(raw["samples"]["taken_ms"], serde_json::json!([4.0, 2.0]));
    assert_eq!(raw["runs"]["taken_ms"], 2);
    assert_eq!(raw["versions"]["kubernetes"], "v1");
    assert_eq!(raw["versions"]["lbstack"], env!("CARGO_PKG_VERSION"));
}

fn quantile(values: &[f64], quantile: f64) -> Option<f64> {
    let mut report = Report::begin("test");
    values.iter().for_each(|value| report.sample("taken_ms", *value));
    report.quantile("figure_ms", "taken_ms", quantile);
    report.figures.get("figure_ms").copied()
}
