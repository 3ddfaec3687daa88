//! A run of several cluster sizes gives one table for each protocol. A run of one size gives one table for both,
//! which is published.

use std::collections::BTreeSet;

use crds::speaker::Protocol;

use crate::results::Results;
use crate::table::Target::{self, Median, Worst};
use crate::table::{Figure, markdown, targets};

const PROTOCOLS: [Protocol; 2] = [Protocol::Layer2, Protocol::Bgp];

/// The series name that gives the growth its unit.
const GROWTH: &str = "growth_ratio";

/// The limit for the largest cluster.
#[derive(Clone, Copy)]
enum Goal {
    None,
    Always(Target),
    With(Protocol, Target),
    /// A multiple of the median of the smallest cluster.
    Growth(f64),
}

/// Each row has a description, the name of its series and a goal.
const ROWS: &[(&str, &str, Goal)] = &[
    ("one new Service: writes", "service_writes", Goal::With(Protocol::Layer2, Median(10.0))),
    ("its watch events per node", "service_events_per_node", Goal::Always(Median(8.0))),
    ("time until it is `Announced`", "service_s", Goal::None),
    ("200 new Services: time until `Announced`", "burst_s", Goal::Growth(10.0)),
    ("a speaker's CPU time for each of them", "burst_cpu_ms", Goal::None),
    ("writes by speakers a second", "burst_speaker_writes_per_second", Goal::With(Protocol::Bgp, Median(20.0))),
    ("a node dies: failover", "death_s", Goal::Always(Median(0.5))),
    ("its writes", "death_writes", Goal::None),
    ("of those, by speakers", "death_speaker_writes", Goal::None),
    ("its watch events", "death_events", Goal::None),
    ("a quarter of the nodes die: failover", "quarter_s", Goal::Always(Median(1.5))),
    ("other addresses or paths that move", "others_moved", Goal::Always(Worst(0.0))),
    ("a configuration change: writes", "config_writes", Goal::None),
    ("its watch events", "config_events", Goal::None),
    ("time until Ready", "config_s", Goal::None),
    ("a rollout, for each speaker: writes", "rollout_writes", Goal::None),
    ("its watch events", "rollout_events", Goal::None),
    ("its list requests", "rollout_lists", Goal::None),
    ("a restart of the API server: writes", "restart_writes", Goal::None),
    ("its watch events", "restart_events", Goal::None),
    ("its list requests", "restart_lists", Goal::None),
    ("time from its start until all speakers watch", "restart_s", Goal::None),
];

pub(super) fn series(protocol: Protocol, nodes: usize, name: &str) -> String {
    format!("{}_{nodes}_{name}", protocol.as_str())
}

/// The name and the text of each table. A table without samples has no text.
pub(crate) fn all(results: &Results) -> impl Iterator<Item = (String, Option<String>)> {
    let growth = PROTOCOLS.map(|it| (format!("large-{}", it.as_str()), by_size(results, it)));
    growth.into_iter().chain([("large-one-size".to_owned(), by_protocol(results))])
}

/// The cluster size and the commit of each series of a protocol.
fn measured(results: &Results, protocol: Protocol) -> impl Iterator<Item = (usize, &str)> {
    results.series.iter().filter_map(move |(name, series)| {
        Some((name.strip_prefix(protocol.as_str())?.split('_').nth(1)?.parse().ok()?, &*series.commit))
    })
}

/// The number of samples, and then the median and the worst case of each figure.
fn cells(name: &str, figures: &[Option<Figure>], limits: &[Target]) -> Vec<String> {
    let count = figures.iter().flatten().map(|figure| figure.count).min().unwrap_or_default();
    let both = |it: Figure| {
        let [median, worst] = it.texts(name, limits);
        if it.count == 1 { median } else { format!("{median} ({worst})") }
    };
    let cells = figures.iter().map(|figure| figure.map_or_else(|| "not measured".to_owned(), both));
    [count.to_string()].into_iter().chain(cells).collect()
}

fn with_commits(table: &str, commits: BTreeSet<&str>) -> String {
    format!("{table}\nCommit: {}.\n", Vec::from_iter(commits).join(", "))
}

/// The published table.
pub(crate) fn by_protocol(results: &Results) -> Option<String> {
    let sizes = BTreeSet::from_iter(PROTOCOLS.into_iter().flat_map(|it| measured(results, it)).map(|(nodes, _)| nodes));
    let nodes = *sizes.first().filter(|_| sizes.len() == 1)?;
    let rows = ROWS.iter().map(|(what, name, _)| {
        let figures = PROTOCOLS.map(|protocol| Figure::of(results, &series(protocol, nodes, name)));
        [vec![(*what).to_owned()], cells(name, &figures, &[])].concat()
    });
    Some(markdown(&[&format!("at {nodes} nodes"), "samples", "layer 2", "BGP"], rows))
}

fn by_size(results: &Results, protocol: Protocol) -> Option<String> {
    let (sizes, commits): (BTreeSet<_>, _) = measured(results, protocol).unzip();
    let largest = sizes.last().filter(|_| sizes.len() > 1)?;
    let row = |(what, name, goal): &(&str, &str, Goal)| {
        let figures = Vec::from_iter(sizes.iter().map(|nodes| Figure::of(results, &series(protocol, *nodes, name))));
        let (first, last) = (figures[0], figures[figures.len() - 1]);
        let growth = first.zip(last).filter(|(first, _)| first.median > 0.0);
        let growth = growth.map(|(first, last)| Figure { median: last.median / first.median, ..last });
        let (limits, growth_limits) = match *goal {
            Goal::Always(target) => (vec![target], vec![]),
            Goal::With(only, target) if only == protocol => (vec![target], vec![]),
            Goal::Growth(most) => (vec![], vec![Median(most)]),
            Goal::None | Goal::With(..) => (vec![], vec![]),
        };
        let goal = targets(name, &limits, last) + &targets(GROWTH, &growth_limits, growth).replace("median", "growth");
        let [growth, _] = growth.map(|growth| growth.texts(GROWTH, &growth_limits)).unwrap_or_default();
        [vec![(*what).to_owned(), goal], cells(name, &figures, &limits), vec![growth]].concat()
    };
    let mut header = vec!["what".to_owned(), format!("target at {largest} nodes"), "samples".to_owned()];
    header.extend(sizes.iter().map(|nodes| format!("{nodes} nodes")).chain(["growth".to_owned()]));
    let table = markdown(&Vec::from_iter(header.iter().map(String::as_str)), ROWS.iter().map(row));
    Some(with_commits(&table, commits))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::Series;

    #[test]
    fn narrow_miss_gets_the_digits_that_show_it() {
        let mut results = Results::default();
        for (nodes, name, sample) in
            [(10, "death_s", 0.4), (100, "death_s", 0.5002), (10, "burst_s", 2.0), (100, "burst_s", 20.04)]
        {
            let samples = Series { benchmark: "large".to_owned(), commit: "abc".to_owned(), samples: vec![sample] };
            results.series.insert(series(Protocol::Layer2, nodes, name), samples);
        }

        let table = by_size(&results, Protocol::Layer2).unwrap();
        assert!(table.contains("| median ≤ 0.5 s: **missed** | 1 | 0.4 s | 0.5002 s | 1.25 × |"), "{table}");
        assert!(table.contains("| growth ≤ 10 ×: **missed** | 1 | 2 s | 20 s | 10.02 × |"), "{table}");
    }
}
