//! One table for each protocol, with a column for each size of the cluster.

use std::collections::BTreeSet;

use crds::speaker::Protocol;

use crate::results::Results;
use crate::table::Target::{self, Median, Worst};
use crate::table::{Figure, markdown, targets, value};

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
    ("one new Service: writes", "service_writes", Goal::With(Protocol::Layer2, Median(6.0))),
    ("its watch events per node", "service_events_per_node", Goal::Always(Median(8.0))),
    ("time until it is `Announced`", "service_s", Goal::None),
    ("200 new Services: time until `Announced`", "burst_s", Goal::Growth(10.0)),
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
    [Protocol::Layer2, Protocol::Bgp].into_iter().map(|it| (format!("large-{}", it.as_str()), table(results, it)))
}

fn table(results: &Results, protocol: Protocol) -> Option<String> {
    let size = |series: &String| series.strip_prefix(protocol.as_str())?.split('_').nth(1)?.parse().ok();
    let sizes: BTreeSet<usize> = results.series.keys().filter_map(size).collect();
    let largest = sizes.last()?;
    let row = |(what, name, goal): &(&str, &str, Goal)| {
        let figures = Vec::from_iter(sizes.iter().map(|nodes| Figure::of(results, &series(protocol, *nodes, name))));
        let (first, last) = (figures[0], figures[figures.len() - 1]);
        let growth = first.zip(last).filter(|(first, _)| sizes.len() > 1 && first.median > 0.0);
        let growth = growth.map(|(first, last)| Figure { median: last.median / first.median, ..last });
        let goal = match *goal {
            Goal::Always(target) => targets(name, &[target], last),
            Goal::With(only, target) if only == protocol => targets(name, &[target], last),
            Goal::Growth(most) => targets("growth_ratio", &[Median(most)], growth).replace("median", "growth"),
            Goal::None | Goal::With(..) => String::new(),
        };
        let count = figures.iter().flatten().map(|figure| figure.count).min().unwrap_or_default();
        let both = |it: Figure| format!("{} ({})", value(name, it.median), value(name, it.worst));
        let cells = figures.iter().map(|figure| figure.map_or_else(|| "not measured".to_owned(), both));
        let growth = growth.map(|growth| value("growth_ratio", growth.median)).unwrap_or_default();
        Vec::from_iter([(*what).to_owned(), goal, count.to_string()].into_iter().chain(cells).chain([growth]))
    };
    let mut header = vec!["what".to_owned(), format!("target at {largest} nodes"), "samples".to_owned()];
    header.extend(sizes.iter().map(|nodes| format!("{nodes} nodes")).chain(["growth".to_owned()]));
    let table = markdown(&Vec::from_iter(header.iter().map(String::as_str)), ROWS.iter().map(row));
    let commits = BTreeSet::from_iter(results.series.iter().filter(|it| size(it.0).is_some()).map(|it| &*it.1.commit));
    Some(format!("{table}\nCommit: {}.\n", Vec::from_iter(commits).join(", ")))
}
