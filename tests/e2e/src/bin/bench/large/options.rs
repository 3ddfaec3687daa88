//! The command line of `bench large`.

use anyhow::{Context, Result, bail};
use crds::speaker::Protocol;
use e2e::large::MAX_NODES;

use super::{PARTS, Part};

pub(crate) const USAGE: &str = "bench large [layer2|bgp] [PART…] [--nodes N]… [--services N] [--rounds N]";
/// With fewer nodes, a quarter would be none.
const MIN_NODES: usize = 4;
/// The pool has room for these and a burst.
const MAX_SERVICES: usize = 3_000;

/// What to measure. By default, that is one round of all protocols and parts at 30 nodes.
pub(crate) struct Options {
    pub(crate) protocols: Vec<Protocol>,
    /// The sizes of the cluster, ascending.
    pub(crate) nodes: Vec<usize>,
    /// The Services that exist during every measurement.
    pub(crate) services: usize,
    pub(crate) parts: Vec<&'static Part>,
    pub(crate) rounds: usize,
}

impl Options {
    /// Parses the arguments after `large`.
    pub(crate) fn read(mut arguments: impl Iterator<Item = String>) -> Result<Self> {
        let (mut words, mut nodes, mut services, mut rounds) = (Vec::new(), Vec::new(), 1_000, 1);
        let all_protocols = [Protocol::Layer2, Protocol::Bgp];
        let known: Vec<_> = all_protocols.iter().map(|it| it.as_str()).chain(PARTS.iter().map(|it| it.name)).collect();
        while let Some(argument) = arguments.next() {
            let mut number = |least: usize, most: usize| {
                let text = arguments.next().unwrap_or_default();
                let number = text.parse().ok().filter(|number| (least..=most).contains(number));
                number.with_context(|| format!("{argument} needs a number from {least} to {most}, not {text:?}"))
            };
            match argument.as_str() {
                "--nodes" => nodes.push(number(MIN_NODES, MAX_NODES.into())?),
                "--services" => services = number(50, MAX_SERVICES)?,
                "--rounds" => rounds = number(1, 100)?,
                word if known.contains(&word) => words.push(argument),
                other => bail!("usage: {USAGE}; the words are {}, not {other}", known.join(", ")),
            }
        }
        nodes.sort_unstable();
        nodes.dedup();
        Ok(Self {
            protocols: selected(&all_protocols, |it| it.as_str(), &words).into_iter().copied().collect(),
            nodes: if nodes.is_empty() { vec![30] } else { nodes },
            services,
            parts: selected(PARTS, |it| it.name, &words),
            rounds,
        })
    }
}

/// The entries that `words` name, or all if they name none.
fn selected<'a, T>(all: &'a [T], name: fn(&T) -> &str, words: &[String]) -> Vec<&'a T> {
    let named: Vec<_> = all.iter().filter(|it| words.iter().any(|word| word == name(it))).collect();
    if named.is_empty() { all.iter().collect() } else { named }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Options> {
        Options::read(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn each_list_is_complete_unless_the_command_line_narrows_it() {
        let all = read("").unwrap();
        assert_eq!((all.protocols.len(), all.nodes, all.parts.len(), all.rounds), (2, vec![30], 6, 1));
        let some = read("--nodes 60 bgp --nodes 12").unwrap();
        assert_eq!((some.protocols, some.nodes, some.parts.len()), (vec![Protocol::Bgp], vec![12, 60], 6));
    }

    #[test]
    fn wrong_number_or_word_is_named() {
        let error = |line| read(line).err().unwrap().to_string();
        assert_eq!(error("--nodes 500"), "--nodes needs a number from 4 to 150, not \"500\"");
        assert!(error("death").ends_with("restart, deaths, not death"));
    }
}
