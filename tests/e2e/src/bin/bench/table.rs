//! Compares samples with their targets, and formats the result as Markdown.

use crate::results::{Results, quantile};

/// The end of a series' name, and the unit that it stands for.
const UNITS: [(&str, &str); 8] = [
    ("_us", " µs"),
    ("_ms", " ms"),
    ("_s", " s"),
    ("_kb", " kB"),
    ("_mib", " MiB"),
    ("_mbit", " Mbit/s"),
    ("_percent", " %"),
    ("_ratio", " ×"),
];

/// A limit for one statistic of a series.
#[derive(Clone, Copy)]
pub(crate) enum Target {
    /// The median is at most this.
    Median(f64),
    /// Every sample is at most this.
    Worst(f64),
    /// The median is at least this.
    AtLeast(f64),
}

/// The description, the series and the targets. The series `a/b` divides each sample of `a` by the matching one of `b`.
pub(crate) type Row = (&'static str, &'static str, &'static [Target]);

/// The statistics of a series.
#[derive(Clone, Copy)]
pub(crate) struct Figure {
    pub(crate) count: usize,
    pub(crate) median: f64,
    pub(crate) worst: f64,
}

impl Figure {
    /// `None` if the series was not measured.
    pub(crate) fn of(results: &Results, series: &str) -> Option<Self> {
        let of = |name: &str| Some(&results.series.get(name)?.samples);
        let samples = &match series.split_once('/') {
            Some((ours, reference)) => {
                of(ours)?.iter().zip(of(reference)?).map(|(ours, theirs)| ours / theirs).collect()
            }
            None => of(series)?.clone(),
        };
        // The worst throughput is the lowest.
        let worst = quantile(samples, if series.contains("throughput") { 0.0 } else { 1.0 })?;
        Some(Self { count: samples.len(), median: quantile(samples, 0.5)?, worst })
    }

    pub(crate) fn meets(self, target: Target) -> bool {
        match target {
            Target::Median(most) => self.median <= most,
            Target::Worst(most) => self.worst <= most,
            Target::AtLeast(least) => self.median >= least,
        }
    }
}

/// The targets of a series, each marked if the figure misses it.
pub(crate) fn targets(series: &str, targets: &[Target], figure: Option<Figure>) -> String {
    let describe = |target: &Target| {
        let text = match *target {
            Target::Worst(0.0) => "none".to_owned(),
            Target::Worst(most) => format!("worst ≤ {}", value(series, most)),
            Target::Median(most) => format!("median ≤ {}", value(series, most)),
            Target::AtLeast(least) => format!("median ≥ {}", value(series, least)),
        };
        if figure.is_some_and(|figure| !figure.meets(*target)) { format!("{text}: **missed**") } else { text }
    };
    Vec::from_iter(targets.iter().map(describe)).join("; ")
}

/// A value with the unit of its series. It has three significant digits, or all those before the decimal point.
pub(crate) fn value(series: &str, value: f64) -> String {
    let unit = UNITS.iter().find(|(end, _)| series.ends_with(end)).map_or("", |(_, unit)| unit);
    let decimals = [100.0, 10.0, 1.0].iter().filter(|limit| value < **limit).count();
    let text = format!("{value:.decimals$}");
    let mut text = if decimals > 0 { text.trim_end_matches('0').trim_end_matches('.').to_owned() } else { text };
    if decimals == 0 {
        (1..text.len()).rev().skip(2).step_by(3).for_each(|position| text.insert(position, ','));
    }
    text + if series.contains('/') { " ×" } else { unit }
}

/// The cells of a row: the description, the targets, the count, the median, the worst case and the benchmark.
pub(crate) fn cells(results: &Results, (what, series, limits): &Row) -> [String; 6] {
    let figure = Figure::of(results, series);
    let source = series.split('/').next().and_then(|name| results.series.get(name));
    [
        (*what).to_owned(),
        targets(series, limits, figure),
        figure.map_or(0, |figure| figure.count).to_string(),
        figure.map_or_else(|| "not measured".to_owned(), |figure| value(series, figure.median)),
        figure.map(|figure| value(series, figure.worst)).unwrap_or_default(),
        source.map(|source| format!("`{}`", source.benchmark)).unwrap_or_default(),
    ]
}

pub(crate) fn markdown(header: &[&str], rows: impl IntoIterator<Item = impl AsRef<[String]>>) -> String {
    let mut table = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(header.len()));
    table.extend(rows.into_iter().map(|cells| format!("| {} |\n", cells.as_ref().join(" | "))));
    table
}

#[cfg(test)]
mod tests {
    use super::Target::{AtLeast, Median, Worst};
    use super::*;
    use crate::results::Series;

    fn row(series: &'static str, targets: &'static [Target]) -> String {
        let mut results = Results::default();
        for (name, samples) in [
            ("outage_ms", [300.0, 1200.0, 400.0]),
            ("other_ms", [50.0, 600.0, 400.0]),
            ("throughput_percent", [90.0, 70.0, 85.0]),
        ] {
            results.series.insert(
                name.to_owned(),
                Series { benchmark: "a b".to_owned(), commit: "abc".to_owned(), samples: samples.into() },
            );
        }
        cells(&results, &("", series, targets))[1..6].join(" | ")
    }

    #[test]
    fn each_target_is_compared_with_its_own_statistic() {
        assert_eq!(
            row("outage_ms", &[Median(450.0), Worst(1000.0)]),
            "median ≤ 450 ms; worst ≤ 1,000 ms: **missed** | 3 | 400 ms | 1,200 ms | `a b`"
        );
    }

    #[test]
    fn ratio_compares_sample_by_sample() {
        assert_eq!(row("outage_ms/other_ms", &[Median(1.0)]), "median ≤ 1 ×: **missed** | 3 | 2 × | 6 × | `a b`");
    }

    #[test]
    fn worst_throughput_is_the_lowest() {
        assert_eq!(row("throughput_percent", &[AtLeast(80.0)]), "median ≥ 80 % | 3 | 85 % | 70 % | `a b`");
    }

    #[test]
    fn series_without_samples_is_shown_as_not_measured() {
        assert_eq!(row("lost", &[Worst(0.0)]), "none | 0 | not measured |  | ");
    }

    #[test]
    fn values_have_three_significant_digits_and_grouped_thousands() {
        let texts = [0.0, 0.4567, 1.706, 19.04, 99.97, 310.6, 1_234_567.0].map(|number| value("count", number));
        assert_eq!(texts, ["0", "0.457", "1.71", "19", "100", "311", "1,234,567"]);
    }
}
