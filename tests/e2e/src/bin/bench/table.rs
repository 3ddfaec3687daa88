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

const SIGNIFICANT_DIGITS: usize = 3;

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

impl Target {
    fn limit(self) -> f64 {
        let (Self::Median(limit) | Self::Worst(limit) | Self::AtLeast(limit)) = self;
        limit
    }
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

    /// The median and the worst case, with the digits that show a narrow miss of one of the targets.
    pub(crate) fn texts(self, series: &str, targets: &[Target]) -> [String; 2] {
        let missed = Vec::from_iter(targets.iter().copied().filter(|target| !self.meets(*target)));
        [self.median, self.worst].map(|value| value_beside(series, value, &missed))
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
fn value(series: &str, value: f64) -> String {
    with_unit(series, &rounded(value, SIGNIFICANT_DIGITS))
}

/// Like [`value`], with more digits if rounding would make the value look equal to a limit that the figure misses.
fn value_beside(series: &str, value: f64, missed: &[Target]) -> String {
    let looks_equal = |digits| missed.iter().any(|target| rounded(target.limit(), digits) == rounded(value, digits));
    let digits = (SIGNIFICANT_DIGITS..f64::DIGITS as usize).find(|digits| !looks_equal(*digits));
    with_unit(series, &rounded(value, digits.unwrap_or(SIGNIFICANT_DIGITS)))
}

fn rounded(value: f64, digits: usize) -> String {
    if value < 0.0 {
        return format!("-{}", rounded(-value, digits));
    }

    let whole_digits = format!("{:.0}", value.trunc()).trim_start_matches('0').len();
    let decimals = digits.saturating_sub(whole_digits);
    let text = format!("{value:.decimals$}");
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));

    let mut grouped = whole.to_owned();
    (1..whole.len()).rev().skip(2).step_by(3).for_each(|position| grouped.insert(position, ','));
    match fraction.trim_end_matches('0') {
        "" => grouped,
        fraction => format!("{grouped}.{fraction}"),
    }
}

fn with_unit(series: &str, number: &str) -> String {
    let unit = UNITS.iter().find(|(end, _)| series.ends_with(end)).map_or("", |(_, unit)| unit);
    format!("{number}{}", if series.contains('/') { " ×" } else { unit })
}

/// The cells of a row: the description, the targets, the count, the median, the worst case and the benchmark.
pub(crate) fn cells(results: &Results, (what, series, limits): &Row) -> [String; 6] {
    let figure = Figure::of(results, series);
    let source = series.split('/').next().and_then(|name| results.series.get(name));
    let [median, worst] =
        figure.map_or_else(|| ["not measured".to_owned(), String::new()], |it| it.texts(series, limits));
    [
        (*what).to_owned(),
        targets(series, limits, figure),
        figure.map_or(0, |figure| figure.count).to_string(),
        median,
        worst,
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
            ("writes", [2.0, 2.003, 2.0]),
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
    fn narrow_miss_gets_the_digits_that_show_it() {
        assert_eq!(row("writes", &[Worst(2.0)]), "worst ≤ 2: **missed** | 3 | 2 | 2.003 | `a b`");
        assert_eq!(row("writes", &[Median(2.0)]), "median ≤ 2 | 3 | 2 | 2 | `a b`");
    }

    #[test]
    fn series_without_samples_is_shown_as_not_measured() {
        assert_eq!(row("lost", &[Worst(0.0)]), "none | 0 | not measured |  | ");
    }

    #[test]
    fn values_have_three_significant_digits_and_grouped_thousands() {
        let texts = [0.0, 0.4567, 1.706, 19.04, 99.97, 310.6, 1_234_567.0, -123.0].map(|number| value("count", number));
        assert_eq!(texts, ["0", "0.457", "1.71", "19", "100", "311", "1,234,567", "-123"]);
    }
}
