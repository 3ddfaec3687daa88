//! What is to be measured, and how often: `bench [lab|addresses|layer2|many|bgp|failover] [PART…] [--quick | --rounds N]`.
//!
//! Rule: nothing named means everything; parts run in the order of their table, whatever the order in which they were named.
//! Not here: the parts themselves.

use anyhow::{Context, Result, bail, ensure};
use e2e::platform::Platform;

use crate::report::Report;
use crate::{PARTS, addresses, bgp, fast_failover, layer2, many};

/// One thing that is measured.
#[derive(Debug)]
pub(crate) struct Part {
    /// What the command line calls it.
    pub(crate) name: &'static str,
    /// What it is.
    pub(crate) what: &'static str,
    pub(crate) measure: fn(&Platform<'_>, Effort, &mut Report) -> Result<()>,
}

/// How often each thing is done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Effort {
    /// Services one after another, each beside the same requests alone.
    pub(crate) pairs: usize,
    /// Services that a client waits for; with BGP, endpoints that go and come back.
    pub(crate) pages: usize,
    /// Bursts, each beside the same requests alone; with BGP, rollouts and drains.
    pub(crate) bursts: usize,
    /// Power cuts.
    pub(crate) cuts: usize,
    /// Thousands of Services with us, each beside the same without us; with BGP, transfers beside BIRD's.
    pub(crate) address_pairs: usize,
    /// The same with several thousands; without any, nothing of that size is measured.
    pub(crate) large_pairs: usize,
    /// Ends of the leader of each kind.
    pub(crate) leaders: usize,
    /// Power cuts of the node that answers, each beside one of the node that answers for keepalived.
    pub(crate) cut_pairs: usize,
    /// Ends of speakers of each kind.
    pub(crate) ends: usize,
    /// Questions for an address, each beside one that the kernel answers.
    pub(crate) questions: u32,
}

impl Effort {
    /// As often as a figure needs that is to be quoted.
    pub(crate) const FULL: Self = Self {
        pairs: 100,
        pages: 20,
        bursts: 3,
        cuts: 10,
        address_pairs: 5,
        large_pairs: 5,
        leaders: 5,
        cut_pairs: 20,
        ends: 10,
        questions: QUESTIONS,
    };
    /// As often as shows that it works.
    pub(crate) const QUICK: Self = Self {
        pairs: 20,
        pages: 5,
        bursts: 2,
        cuts: 2,
        address_pairs: 1,
        large_pairs: 0,
        leaders: 1,
        cut_pairs: 2,
        ends: 1,
        questions: 500,
    };

    /// Everything so often; questions, of which a figure needs many, as often as ever.
    pub(crate) const fn rounds(count: usize) -> Self {
        Self {
            pairs: count,
            pages: count,
            bursts: count,
            cuts: count,
            address_pairs: count,
            large_pairs: count,
            leaders: count,
            cut_pairs: count,
            ends: count,
            questions: QUESTIONS,
        }
    }
}

/// A minute and more of them.
const QUESTIONS: u32 = 6_000;

/// Which file the figures go to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Area {
    /// What users wait for.
    Lab,
    /// What giving addresses costs.
    Addresses,
    /// What happens when nodes and speakers go.
    Layer2,
    /// The same with thousands of addresses.
    Many,
    /// Routes at real routers.
    Bgp,
    /// What a dead node costs its clients, with and without `fastFailover`.
    Failover,
}

impl Area {
    /// As the command line calls them.
    const NAMED: [(&str, Self); 6] = [
        ("lab", Self::Lab),
        ("addresses", Self::Addresses),
        ("layer2", Self::Layer2),
        ("many", Self::Many),
        ("bgp", Self::Bgp),
        ("failover", Self::Failover),
    ];

    pub(crate) fn parts(self) -> &'static [Part] {
        match self {
            Self::Lab => PARTS,
            Self::Addresses => addresses::PARTS,
            Self::Layer2 => layer2::PARTS,
            Self::Many => many::PARTS,
            Self::Bgp => bgp::PARTS,
            Self::Failover => fast_failover::PARTS,
        }
    }
}

/// What the command line asks for.
#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) area: Area,
    pub(crate) parts: Vec<&'static Part>,
    pub(crate) effort: Effort,
}

impl Asked {
    /// Reads the arguments, the program's name left out.
    ///
    /// # Errors
    /// One of them means nothing; the error names it and what there is.
    pub(crate) fn read(arguments: impl Iterator<Item = String>) -> Result<Self> {
        let mut arguments = arguments.peekable();
        let is_named = |first: &String| Area::NAMED.iter().find(|(name, _)| name == first);
        let named = arguments.peek().and_then(is_named);
        // What is no area's name may be a part of the first.
        let area = named.map_or(Area::Lab, |(_, area)| *area);
        arguments.next_if(|_| named.is_some());
        let (mut named, mut effort) = (Vec::new(), None);
        while let Some(argument) = arguments.next() {
            let asked = match argument.as_str() {
                "--quick" => Effort::QUICK,
                "--rounds" => rounds(arguments.next())?,
                part if area.parts().iter().any(|known| known.name == part) => {
                    named.push(argument);
                    continue;
                }
                other => bail!("{}, not {other}", usage(area)),
            };
            ensure!(effort.replace(asked).is_none(), "how often is said twice: {argument}");
        }
        let parts = area.parts().iter().filter(|part| named.is_empty() || named.iter().any(|name| name == part.name));
        Ok(Self { area, parts: parts.collect(), effort: effort.unwrap_or(Effort::FULL) })
    }
}

fn rounds(count: Option<String>) -> Result<Effort> {
    let count = count.context("--rounds needs a number")?;
    let number = count.parse().ok().filter(|number| *number > 0);
    number.map(Effort::rounds).with_context(|| format!("--rounds needs a number above 0, not {count}"))
}

const USAGE: &str = "usage: bench [lab|addresses|layer2|many|bgp|failover] [PART…] [--quick | --rounds N]";

fn usage(area: Area) -> String {
    let parts: Vec<&str> = area.parts().iter().map(|part| part.name).collect();
    format!("{USAGE}; the parts of this area are {}", parts.join(", "))
}

/// All areas and their parts, for `--help`.
pub(crate) fn help() -> String {
    let mut help = format!("{USAGE}\nMeasures in a lab of its own; needs root, and `make tools image` before.\n");
    for (name, area) in Area::NAMED {
        help += &format!("\n{name}\n");
        for part in area.parts() {
            help += &format!("  {:<12} {}\n", part.name, part.what);
        }
    }
    help
}
