//! Generates a component's table in `docs/reference/metrics.md` from a scrape of its registry.

#[path = "generated.rs"]
mod generated;

/// Checks the table of `component`. A scrape omits a metric that has no series, so the caller gives each one a series.
pub(crate) fn check(component: &str, metrics: &runtime::metrics::Metrics) {
    let scrape = metrics.encode().expect("the metrics can be encoded");
    // Only the registry's `Debug` output lists the metrics without a series.
    for registered in format!("{metrics:?}").split("help: \"").skip(1) {
        let help = registered.split('"').next().unwrap_or_default();
        assert!(scrape.contains(help), "this test must give a series to the metric with the help text: {help}");
    }
    let mut rows: Vec<_> = scrape.split("# HELP ").skip(1).map(row).collect();
    rows.sort();
    generated::table("reference/metrics.md", component, ["metric", "type", "labels", "meaning"], &rows);
}

/// The row of one metric, from its lines in the OpenMetrics format: help, type, an optional unit, and the series.
fn row(family: &str) -> [String; 4] {
    let mut lines = family.lines();
    let (name, help) = lines.next().and_then(|line| line.split_once(' ')).expect("a name and a help text");
    let kind = lines.next().and_then(|line| line.rsplit(' ').next()).expect("a type");
    let series = lines.find(|line| !line.starts_with('#')).unwrap_or_else(|| panic!("{name} has no series"));
    let pairs = series.split_once('{').map_or("", |(_, pairs)| pairs).split("\",");
    let labels: Vec<_> = pairs.filter_map(|pair| Some(pair.split_once("=\"")?.0)).collect();
    let suffix = match kind {
        "counter" => "_total",
        "info" => "_info",
        _ => "",
    };
    let labels = if labels.is_empty() { String::new() } else { format!("`{{{}}}`", labels.join(",")) };
    [format!("`{name}{suffix}`"), kind.to_owned(), labels, help.trim_end_matches('.').to_owned()]
}
