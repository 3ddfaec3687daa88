//! The task of one interface, which feeds frames and plans to its `Responder` and carries out the outputs.
//!
//! Each iteration waits for an input or a timeout, passes it to the responder, reads the frames that queued up
//! meanwhile and drains the outputs. The socket is opened when it is first needed and reopened after an error, while
//! the responder keeps its state. After a stall, such as a frozen VM, the responder is notified before it sees any
//! queued frame, because another node may have taken over.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::iter;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use api_client::error::chain;
use speaker_core::Mac;
use speaker_core::layer2::{FrameKind, Members, Output, READ_AHEAD, Responder, Wanted};
use speaker_core::membership::detector::STALL_THRESHOLD;
use speaker_core::view::InterfaceName;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{self, Instant};

use super::metrics::Layer2Metrics;
use super::socket::FrameSocket;
use super::takeover::Takeover;
use super::{InterfacePlan, Plan};
use crate::host::alarm::now;
use crate::host::packet_socket::FRAME_CAPACITY;

/// The delay before reopening a socket after an error.
const REOPEN: Duration = Duration::from_millis(500);

/// The longest wait while the responder has a deadline, as it does for every answered address. Regular wakeups are the
/// only way to detect a stall.
const STALL_CHECK: Duration = Duration::from_millis(100);

/// The state of an interface task.
pub(super) struct Interface {
    name: InterfaceName,
    responder: Responder,
    mac: Mac,
    leaving: bool,
    /// See [`super::policy::Plan::listening`].
    listening: bool,
    members: Arc<Members>,
    plan: Option<InterfacePlan>,
    /// Takeovers that are still probing, by their example address.
    awaited: BTreeMap<IpAddr, Arc<Takeover>>,
    /// The joined multicast groups, which a reopened socket must rejoin.
    groups: BTreeSet<Ipv6Addr>,
    events: mpsc::Sender<(InterfaceName, Output)>,
    metrics: Arc<Layer2Metrics>,
}

/// The plan channel has closed.
struct Stopped;

impl Interface {
    pub(super) fn new(
        name: InterfaceName,
        mac: Mac,
        seed: u64,
        events: mpsc::Sender<(InterfaceName, Output)>,
        metrics: Arc<Layer2Metrics>,
    ) -> Self {
        Self {
            name,
            responder: Responder::new(mac, seed),
            mac,
            leaving: false,
            listening: false,
            members: Arc::default(),
            plan: None,
            awaited: BTreeMap::new(),
            groups: BTreeSet::new(),
            events,
            metrics,
        }
    }

    /// Runs until the plan channel closes. `applied` is notified after the first attempt to apply a plan.
    pub(super) async fn run<S: FrameSocket, E: std::error::Error + 'static>(
        mut self,
        open: impl Fn() -> Result<S, E>,
        mut plans: watch::Receiver<Arc<Plan>>,
        applied: oneshot::Sender<()>,
    ) {
        plans.mark_changed();
        let mut applied = Some(applied);
        loop {
            if !self.has_work(&plans.borrow()) {
                // An idle interface needs no socket, so its plan counts as applied.
                applied.take().map(|applied| applied.send(()));
                self.wait_for_work(&mut plans).await;
                if plans.has_changed().is_err() {
                    return;
                }
            }
            match open() {
                Ok(mut socket) => match self.serve(&mut socket, &mut plans, &mut applied).await {
                    Ok(Stopped) => return,
                    Err(error) => {
                        tracing::warn!(interface = %self.name, %error, "packet socket failed; reopening it");
                    }
                },
                Err(error) => {
                    tracing::warn!(interface = %self.name, error = chain(&error), "cannot open a packet socket; retrying");
                }
            }
            applied.take().map(|applied| applied.send(()));
            time::sleep(REOPEN).await;
            if plans.has_changed().is_err() {
                return;
            }
            plans.mark_changed();
        }
    }

    fn has_work(&self, plan: &Plan) -> bool {
        let wanted = plan.interfaces.get(&self.name).is_some_and(|plan| !plan.wanted.answer.is_empty());
        wanted || plan.leaving || plan.listening || self.plan.is_some()
    }

    async fn wait_for_work(&self, plans: &mut watch::Receiver<Arc<Plan>>) {
        // The caller checks for a closed channel.
        let _closed = plans.wait_for(|plan| self.has_work(plan)).await.is_err();
        plans.mark_changed();
    }

    /// Serves until the plan channel closes or the socket fails.
    async fn serve<S: FrameSocket>(
        &mut self,
        socket: &mut S,
        plans: &mut watch::Receiver<Arc<Plan>>,
        applied: &mut Option<oneshot::Sender<()>>,
    ) -> io::Result<Stopped> {
        self.groups.iter().try_for_each(|group| socket.join(*group))?;
        let mut buffer = [0; FRAME_CAPACITY];
        loop {
            let (began, timeout) = (Instant::now(), self.next_wakeup());
            tokio::select! {
                changed = plans.changed() => {
                    if changed.is_err() { return Ok(Stopped) }
                    self.detect_stall(began, timeout);
                    // Read queued frames first: an announcement that the old owner sent before this plan would
                    // otherwise make this node yield.
                    self.read_ahead(socket, &mut buffer)?;
                    let plan = Arc::clone(&plans.borrow_and_update());
                    self.apply(socket, &plan)?;
                    applied.take().map(|applied| applied.send(()));
                }
                received = socket.receive(&mut buffer, timeout) => {
                    let received = received?;
                    self.detect_stall(began, timeout);
                    match received {
                        Some(length) => self.responder.handle_frame(buffer.get(..length).unwrap_or(&buffer), now()),
                        None => self.responder.handle_timeout(now()),
                    }
                    self.read_ahead(socket, &mut buffer)?;
                }
            }
        }
    }

    /// Passes queued frames to the responder before draining it, because they may cancel pending outputs.
    fn read_ahead<S: FrameSocket>(&mut self, socket: &mut S, buffer: &mut [u8]) -> io::Result<()> {
        for _ in 0..READ_AHEAD {
            let Some(length) = socket.receive_now(buffer)? else { break };
            self.responder.handle_frame(buffer.get(..length).unwrap_or(buffer), now());
        }
        self.drain(socket, None)
    }

    /// When to wake up without input. Returns `None` if the responder has no deadline.
    fn next_wakeup(&self) -> Option<Instant> {
        self.responder.poll_timeout().map(|due| Instant::from_std(due).min(Instant::now() + STALL_CHECK))
    }

    /// Notifies the responder if the wait took far longer than [`STALL_CHECK`].
    fn detect_stall(&mut self, began: Instant, timeout: Option<Instant>) {
        let gap = timeout.map_or(Duration::ZERO, |_| began.elapsed());
        if gap > STALL_THRESHOLD {
            let milliseconds = gap.as_millis();
            tracing::warn!(interface = %self.name, milliseconds, "responder stalled; probing its addresses before answering again");
            self.responder.handle_stall(now());
        }
    }

    /// Applies a plan. Members and link state go before the addresses, so that announcements use the current MAC
    /// address and a member is never mistaken for a foreign host.
    fn apply<S: FrameSocket>(&mut self, socket: &mut S, plan: &Plan) -> io::Result<()> {
        let Some(own) = plan.interfaces.get(&self.name) else { return Ok(()) };
        if !Arc::ptr_eq(&self.members, &plan.members) && *self.members != *plan.members {
            self.responder.handle_members(&plan.members, now());
        }
        self.members = Arc::clone(&plan.members);
        self.apply_link_changes(own);
        if plan.leaving && !self.leaving {
            self.leaving = true;
            self.responder.handle_leave(now());
        }
        self.listening = plan.listening;
        self.forget_counters(own);
        let span = plan.takeover.as_ref().and_then(|takeover| takeover.span()).unwrap_or_else(tracing::Span::none);
        self.plan = Some(own.clone());
        span.in_scope(|| {
            self.responder.handle_wanted(&own.wanted, now());
            // Update the filter before sending anything that may get a reply. Addresses are only added here, and a
            // stale entry in the filter is harmless.
            socket.filter_arp(self.responder.held().filter_map(ipv4).collect())?;
            self.drain(socket, plan.takeover.as_deref())
        })?;
        self.awaited.retain(|address, _| own.wanted.answer.contains_key(address));
        let unannounced = plan.takeover.iter().filter(|takeover| takeover.span().is_some());
        self.awaited.extend(unannounced.map(|takeover| (takeover.example, Arc::clone(takeover))));
        Ok(())
    }

    /// Applies death notices and link changes since the last plan that this task read.
    fn apply_link_changes(&mut self, own: &InterfacePlan) {
        if self.plan.as_ref().is_some_and(|before| before.death_notices < own.death_notices) {
            // Skip the hand-over: the new owners have already announced their addresses.
            self.responder.handle_wanted(&Wanted::default(), now());
        }
        if self.mac != own.mac || (own.carrier && self.plan.as_ref().is_some_and(|before| !before.carrier)) {
            self.responder.handle_link(own.mac, now());
        }
        self.mac = own.mac;
    }

    /// Removes the metrics of addresses that are no longer answered here. Replies during a hand-over recreate them, so
    /// they are removed again when the hand-over ends or is cancelled.
    fn forget_counters(&self, new: &InterfacePlan) {
        let Some(old) = &self.plan else { return };
        let wanted = &new.wanted;
        let ended = old.wanted.hand_over.changed(&wanted.hand_over).filter(|it| !wanted.hand_over.contains(it));
        let before = old.wanted.answer.changed(&wanted.answer).chain(ended);
        self.metrics.forget(before.filter(|address| !wanted.answer.contains_key(address)));
    }

    /// Carries out the responder's outputs. An error means that the socket must be reopened.
    fn drain<S: FrameSocket>(&mut self, socket: &mut S, takeover: Option<&Takeover>) -> io::Result<()> {
        let mut awaited = None;
        while let Some(output) = self.responder.poll_output() {
            match output {
                Output::Send { frame, address, kind } => {
                    let sent = socket.send(frame.as_bytes());
                    self.metrics.sent(address, kind, sent.is_ok());
                    match sent {
                        Ok(()) if kind == FrameKind::Gratuitous => {
                            self.record_takeover(takeover.or(awaited.as_deref()));
                            if let Some(Err(error)) =
                                frame.neighbor_advertisement().map(|it| socket.update_own_cache(it))
                            {
                                tracing::debug!(interface = %self.name, %address, %error, "cannot update the neighbor cache");
                            }
                        }
                        Ok(()) => {}
                        // The interface was removed, which unbinds the socket permanently, even if the interface
                        // returns with the same index.
                        Err(error) if error.raw_os_error() == Some(libc::ENXIO) => return Err(error),
                        Err(error) => {
                            tracing::debug!(interface = %self.name, %address, kind = kind.as_str(), %error, "cannot send frame");
                        }
                    }
                }
                Output::Join { group } => {
                    self.groups.insert(group);
                    socket.join(group)?;
                }
                Output::Leave { group } => {
                    self.groups.remove(&group);
                    socket.leave(group);
                }
                Output::Heard { address, .. } if !self.listening && !self.is_wanted(address) => {}
                Output::Dropped(reason) => self.metrics.dropped(reason),
                Output::Heard { .. }
                | Output::Yielded { .. }
                | Output::TakenBack { .. }
                | Output::Taken { .. }
                | Output::Unused { .. }
                | Output::Asked { .. }
                | Output::InUse { .. }
                | Output::Conflict { .. }
                | Output::HandedOver { .. }
                | Output::LeaveComplete => {
                    if let Output::Taken { address } = output {
                        // The next output is its first announcement.
                        awaited = self.awaited.remove(&address);
                    }
                    if let Output::HandedOver { address, .. } = output {
                        self.metrics.forget(iter::once(&address));
                    }
                    if self.events.try_send((self.name.clone(), output)).is_err() {
                        self.metrics.event_dropped();
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether this node should answer for the address. The announcer then needs to know if a member replies to its probes.
    fn is_wanted(&self, address: IpAddr) -> bool {
        self.plan.as_ref().is_some_and(|plan| plan.wanted.answer.contains_key(&address))
    }

    fn record_takeover(&self, takeover: Option<&Takeover>) {
        if let Some(took) = takeover.and_then(|takeover| takeover.first_frame(self.name.as_str())) {
            self.metrics.took_over(took);
        }
    }
}

fn ipv4(address: IpAddr) -> Option<Ipv4Addr> {
    match address {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

impl Drop for Interface {
    /// Removes the metrics of this interface's addresses.
    fn drop(&mut self) {
        let held: Vec<IpAddr> = self.responder.held().collect();
        self.metrics.forget(held.iter());
    }
}

#[cfg(test)]
mod tests;
