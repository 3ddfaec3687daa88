//! The task that drives the relay's [`SelfTest`].

use std::collections::{BTreeMap, BTreeSet};

use runtime::deadline::sleep_until;
use speaker_core::bgp::Family;
use speaker_core::node_rules::relay::self_test::{Faults, Plan, SelfTest};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::host::alarm::now;
use crate::host::packet_socket::probes::{ProbeSocket, receive};

/// Runs for as long as the process does.
pub(super) async fn run(mut plans: watch::Receiver<Plan>, faults: watch::Sender<Faults>) {
    let (mut test, mut sockets) = (SelfTest::new(rand::random()), BTreeMap::new());
    loop {
        tokio::select! {
            Ok(()) = plans.changed() => {
                let plan = plans.borrow_and_update().clone();
                let families = BTreeSet::from_iter(plan.subnets.iter().map(|(_, it)| Family::of(it.addr())));
                let socket = |family| Some((family, sockets.remove(&family).or_else(|| open(family))?));
                sockets = families.into_iter().filter_map(socket).collect();
                test.handle_plan(plan, now());
            }
            Ok((packet, sender)) = receive(sockets.get(&Family::V4)) => test.handle_packet(&packet, sender, now()),
            Ok((packet, sender)) = receive(sockets.get(&Family::V6)) => test.handle_packet(&packet, sender, now()),
            () = sleep_until(test.poll_timeout().map(Instant::from_std)) => test.handle_timeout(now()),
        }
        while let Some((hop, segment)) = test.poll_output() {
            // A segment that cannot be sent counts as lost.
            let socket = sockets.get(&Family::of(segment.source.ip()));
            _ = socket.map(|it| it.send(&segment.encode(), hop.interface, hop.mac));
        }
        super::publish(&faults, test.faults());
    }
}

fn open(family: Family) -> Option<ProbeSocket> {
    ProbeSocket::for_self_test(family).inspect_err(|error| tracing::warn!(%error, "cannot test the relay")).ok()
}
