//! The task that sends and receives the segments of the relay's self-test.

use std::collections::{BTreeMap, BTreeSet};

use speaker_core::bgp::Family;
use speaker_core::node_rules::relay::self_test::{Hop, Plan};
use speaker_core::reachability::Segment;
use speaker_core::speaker::Input;
use tokio::sync::{mpsc, watch};

use crate::host::packet_socket::probes::{ProbeSocket, receive};

pub(super) async fn run(
    mut plans: watch::Receiver<Plan>,
    mut segments: mpsc::UnboundedReceiver<(Hop, Segment)>,
    answers: mpsc::Sender<Input>,
) {
    let mut sockets = BTreeMap::new();
    loop {
        let (packet, sender) = tokio::select! {
            // A new plan opens the socket for its first segment, and a flood must not let the queue grow.
            biased;
            Ok(()) = plans.changed() => {
                let plan = plans.borrow_and_update();
                let families = BTreeSet::from_iter(plan.subnets.iter().map(|(_, subnet)| Family::of(subnet.addr())));
                let socket = |family| Some((family, sockets.remove(&family).or_else(|| open(family))?));
                sockets = families.into_iter().filter_map(socket).collect();
                continue;
            }
            request = segments.recv() => {
                let Some((hop, segment)) = request else { return };
                if let Some(socket) = sockets.get(&Family::of(segment.source.ip())) {
                    let _counts_as_lost = socket.send(&segment.encode(), hop.interface, hop.mac);
                }
                continue;
            }
            Ok(received) = receive(sockets.get(&Family::V4)) => received,
            Ok(received) = receive(sockets.get(&Family::V6)) => received,
        };
        let _exiting = answers.send(Input::SelfTest(packet, sender)).await;
    }
}

fn open(family: Family) -> Option<ProbeSocket> {
    ProbeSocket::for_self_test(family).inspect_err(|error| tracing::warn!(%error, "cannot test the relay")).ok()
}
