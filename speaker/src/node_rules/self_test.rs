//! The task that sends and receives the segments of the relay's self-test.
//!
//! A rule reports them through the [packet log](PacketLog). Where the kernel cannot do that, packet sockets on the
//! node's own interfaces receive them, which costs every packet there a little.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::OptionFuture;
use speaker_core::node_rules::relay::self_test::{Hop, NetworkId};
use speaker_core::reachability::Segment;
use speaker_core::speaker::Input;
use tokio::sync::{mpsc, watch};

use super::packet_log::PacketLog;
use crate::host::packet_socket::probes::{Listener, Sender, receive};

/// `unreported` has the networks on which no rule reports the segments.
pub(super) async fn run(
    log: Option<PacketLog>,
    mut unreported: watch::Receiver<BTreeSet<NetworkId>>,
    mut segments: mpsc::UnboundedReceiver<(Hop, Segment)>,
    answers: mpsc::Sender<Input>,
) {
    let mut sender = Sender::default();
    let mut listeners = BTreeMap::new();
    loop {
        let received = tokio::select! {
            // A new network gets its socket before its first segment, and a flood must not let the queue grow.
            biased;
            Ok(()) = unreported.changed() => {
                listen_on(&mut listeners, &unreported.borrow_and_update());
                continue;
            }
            request = segments.recv() => {
                let Some((hop, segment)) = request else { return };
                let _counts_as_lost = sender.send(&segment, hop.interface, hop.mac);
                continue;
            }
            Some(received) = OptionFuture::from(log.as_ref().map(PacketLog::receive)) => received,
            Some(received) = receive(&listeners) => received,
        };
        match received {
            Ok((packet, source)) => drop(answers.send(Input::SelfTest(packet, source)).await),
            Err(error) => tracing::debug!(%error, "cannot receive a segment of the relay's self-test"),
        }
    }
}

fn listen_on(listeners: &mut BTreeMap<NetworkId, Listener>, networks: &BTreeSet<NetworkId>) {
    let mut earlier = std::mem::take(listeners);
    for &network @ (interface, family) in networks {
        match earlier.remove(&network).map_or_else(|| Listener::for_self_test(interface, family), Ok) {
            Ok(listener) => drop(listeners.insert(network, listener)),
            Err(error) => tracing::warn!(%error, "cannot test the relay"),
        }
    }
    earlier.into_values().for_each(Listener::close);
}
