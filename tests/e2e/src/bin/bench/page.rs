//! Writes the tables of `docs/performance.md` and of the README.
//!
//! Each stands between the lines `<!-- generated: NAME -->` and `<!-- end -->`.

use std::fs;

use anyhow::{Context, Result, ensure};
use e2e::system::tools::repository;

use crate::large;
use crate::results::Results;
use crate::rows::{HEADLINE, TABLES, UNPUBLISHED};
use crate::table::{Figure, Row, cells, markdown};

const PAGE: &str = "docs/performance.md";
const HEADER: [&str; 6] = ["what", "target", "samples", "median", "worst", "benchmark"];

/// Prints the measured rows of one area.
pub(crate) fn show(area: &str) -> Result<()> {
    let results = Results::read(Some(area))?;
    if area == "large" {
        large::table::all(&results).for_each(|(name, table)| println!("{name}\n{table}"));
    } else {
        let measured = all_rows().chain(UNPUBLISHED).filter(|row| Figure::of(&results, row.1).is_some());
        println!("{}", markdown(&HEADER, measured.map(|row| cells(&results, row))));
    }
    Ok(())
}

pub(crate) fn write() -> Result<()> {
    let results = Results::read(None)?;
    let images = results.versions.get("image").map_or(0, |sums| sums.len());
    ensure!(images == 1, "the samples in target/bench are of {images} images, not of one; run `make bench`");
    replace(PAGE, "machine", &machine()?)?;
    for (name, rows) in TABLES {
        replace(PAGE, name, &markdown(&HEADER, rows.iter().map(|row| cells(&results, row))))?;
    }
    large::table::all(&results).try_for_each(|(name, table)| replace(PAGE, &name, &table))?;
    let headline = HEADLINE.iter().map(|(what, series)| {
        let [what, _, count, median, worst, _] = cells(&results, &(what, series, &[]));
        [what, median, worst, count]
    });
    replace("README.md", "headline", &markdown(&["what", "median", "worst", "samples"], headline))
}

fn all_rows() -> impl Iterator<Item = &'static Row> {
    TABLES.iter().flat_map(|(_, rows)| *rows)
}

fn machine() -> Result<String> {
    let processors = fs::read_to_string("/proc/cpuinfo")?;
    let model = processors.lines().find_map(|line| Some(line.strip_prefix("model name")?.split_once(": ")?.1));
    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    Ok(format!(
        "The figures are those of lbstack {} on {} cores ({}) with Linux {}.\n",
        env!("CARGO_PKG_VERSION"),
        std::thread::available_parallelism()?,
        model.unwrap_or(std::env::consts::ARCH),
        Vec::from_iter(kernel.split('.').take(2)).join("."),
    ))
}

fn replace(file: &str, name: &str, content: &str) -> Result<()> {
    let (path, marker) = (repository().join(file), format!("<!-- generated: {name} -->\n"));
    let text = fs::read_to_string(&path)?;
    let (before, rest) = text.split_once(&marker).with_context(|| format!("{file} lacks {marker}"))?;
    let end = rest.find("<!-- end -->").with_context(|| format!("the table {name} of {file} has no end"))?;
    Ok(fs::write(&path, [before, &marker, content, &rest[end..]].concat())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise `make bench` would fail only after it has measured everything.
    #[test]
    fn page_has_a_place_for_every_table() {
        let page = fs::read_to_string(repository().join(PAGE)).unwrap();
        let results = Results::default();
        let large = large::table::all(&results).map(|(name, _)| name);
        for name in TABLES.iter().map(|(name, _)| (*name).to_owned()).chain(large) {
            assert!(page.contains(&format!("<!-- generated: {name} -->\n")), "{PAGE} has no table {name}");
        }
    }

    #[test]
    fn headline_repeats_rows_of_the_page() {
        assert!(HEADLINE.iter().all(|(_, series)| all_rows().any(|row| row.1 == *series)));
    }
}
