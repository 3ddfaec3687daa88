//! The clusters on which steps can run.

use std::str::FromStr;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::{Place, parse_word};

/// A cluster that the lab can build.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// Four nodes, with the control plane elsewhere.
    Workers,
    /// Three nodes that all run the control plane.
    ThreeServers,
    /// Three nodes, of which the first runs the control plane.
    OneServer,
    /// Two nodes, of which the first runs the control plane.
    TwoNodes,
}

impl Shape {
    /// The shape that a seed chooses.
    pub fn of_seed(seed: u64) -> Self {
        [Self::Workers, Self::ThreeServers, Self::OneServer, Self::TwoNodes][(seed % 4) as usize]
    }

    /// Its numbers of nodes.
    pub fn size(self) -> Size {
        match self {
            Self::Workers => Size { nodes: 4, servers: 0 },
            Self::ThreeServers => Size { nodes: 3, servers: 3 },
            Self::OneServer => Size { nodes: 3, servers: 1 },
            Self::TwoNodes => Size { nodes: 2, servers: 1 },
        }
    }
}

/// The numbers of nodes in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// All nodes.
    pub nodes: u8,
    /// The nodes that run the control plane. They have the first places.
    pub servers: u8,
}

impl Size {
    /// Whether the control plane stops with this node.
    pub fn is_only_server(self, place: Place) -> bool {
        self.servers == 1 && place == 0
    }

    /// The most replicas of an application. Three outlast a fault during a drain. Without a spare node, an evicted one
    /// waits for the drain's end.
    pub fn replicas(self) -> u8 {
        self.nodes.min(3)
    }
}

impl FromStr for Size {
    type Err = anyhow::Error;

    /// Reads the name of a [`Shape`], or the words `nodes:3 servers:1` among others.
    fn from_str(text: &str) -> Result<Self> {
        if let Ok(Some(shape)) = parse_word::<Shape>(text) {
            return Ok(shape.size());
        }

        let number = |prefix| text.split_whitespace().find_map(|word| word.strip_prefix(prefix)?.parse().ok());
        let (nodes, servers) = number("nodes:").zip(number("servers:")).context(
            "write workers, three-servers, one-server or two-nodes, or both numbers, as in 'nodes:3 servers:1'",
        )?;
        ensure!((1..=9).contains(&nodes) && servers <= nodes, "use 1 to 9 nodes, and no more servers than nodes");
        Ok(Self { nodes, servers })
    }
}
