//! Translates this host's links.

use speaker_core::layer2::announcer;
use speaker_core::speaker::Host;

use super::record::interface;
use crate::host::links::{Link, has_calico_ebpf, has_cilium};

pub(super) fn host(links: &[Link]) -> Host {
    Host {
        links: links.iter().map(for_announcer).collect(),
        reroutes: has_calico_ebpf(links),
        has_cilium: has_cilium(links),
    }
}

fn for_announcer(link: &Link) -> announcer::Link {
    announcer::Link {
        interface: interface(link),
        index: link.index,
        can_answer: link.can_answer,
        is_bond_port: link.is_bond_port,
    }
}
