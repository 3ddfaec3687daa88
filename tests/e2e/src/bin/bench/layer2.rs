//! `bench layer2`: outages that a client sees when nodes and speakers fail, and ARP and NDP reply latency.
//!
//! The references run beside lbstack in the same lab: Debian's keepalived for power cuts, and the kernel for replies.
//! Times come from a client that opens a new connection every 10 ms, or from kernel timestamps of frames.

mod answers;
mod cilium;
mod faults;
mod keepalived;
mod moves;
mod planned;
mod power;
mod reference;
mod target;

pub(crate) use planned::count;

use e2e::lab::LabOptions;

use crate::options::{Area, Part};

pub(crate) const AREA: Area = Area { name: "layer2", parts: PARTS, lab: LabOptions::default, tools: &[] };

/// Needs `LBSTACK_NETWORK=cilium`.
pub(crate) const ON_CILIUM: Area = Area {
    name: "cilium",
    parts: &[Part {
        name: "power-cuts",
        what: "the owner loses power, beside Cilium's L2 announcements",
        measure: power::beside_cilium,
    }],
    ..AREA
};

/// Ordered from least to most disruptive.
const PARTS: &[Part] = &[
    Part {
        name: "answers",
        what: "reply latency under other traffic, paired with the kernel's",
        measure: answers::beside_other_traffic,
    },
    Part { name: "rollouts", what: "speakers rolled out in place", measure: planned::rollouts },
    Part { name: "moves", what: "repeated drains while a client requests the address", measure: moves::back_and_forth },
    Part {
        name: "faults",
        what: "faults on a running owner: link down, partition, one-way loss, stopped speaker",
        measure: faults::on_running_nodes,
    },
    Part { name: "crashes", what: "the owner's speaker is killed while its node runs", measure: planned::crashes },
    Part { name: "power-cuts", what: "the owner loses power, beside keepalived", measure: power::beside_keepalived },
    Part { name: "two-deaths", what: "two of three nodes lose their power at once", measure: power::two_at_once },
];
