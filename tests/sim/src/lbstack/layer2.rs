//! A speaker's responder thread.

use std::time::{Duration, Instant};

use speaker::offline::OfflineSpeaker;
use speaker_core::layer2::announcer::Plan;
use speaker_core::layer2::{Output, Responder, Wanted};
use speaker_core::speaker::Input;
use speaker_core::view::Interface;

use super::speaker::{Process, Surroundings};
use crate::network::Message;

/// The responder of one interface.
pub(crate) struct Responding {
    interface: Interface,
    seed: u64,
    pub(crate) responder: Responder,
    plan: Plan,
}

impl Responding {
    pub(crate) fn new(interface: &Interface, seed: u64) -> Self {
        Self {
            interface: interface.clone(),
            seed,
            responder: Responder::new(interface.mac, seed),
            plan: Plan::default(),
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.responder.poll_timeout()
    }

    pub(crate) fn apply(&mut self, plan: Plan, now: Instant) {
        // The product ends the responder of an interface that leaves the plan.
        let Some(own) = plan.interfaces.get(&self.interface.name) else {
            *self = Self::new(&self.interface, self.seed);
            return;
        };
        if plan.members != self.plan.members {
            self.responder.handle_members(&plan.members, now);
        }
        if let Some(before) = self.plan.interfaces.get(&self.interface.name) {
            if before.death_notices < own.death_notices {
                self.responder.handle_wanted(&Wanted::default(), now);
            }
            if own.carrier && !before.carrier {
                self.responder.handle_link(own.mac, now);
            }
        }
        if plan.leaving && !self.plan.leaving {
            self.responder.handle_leave(now);
        }

        self.responder.handle_wanted(&own.wanted, now);
        self.plan = plan;
    }

    /// The next frame to send. The responder's other outputs go to the speaker.
    pub(crate) fn poll_frame(&mut self, speaker: &mut OfflineSpeaker, now: Instant) -> Option<Vec<u8>> {
        loop {
            let output = self.responder.poll_output()?;
            if let Output::Send { frame, .. } = &output {
                return Some(frame.as_bytes().to_vec());
            }

            // As in the product, an announcement is passed on only if the election needs it.
            let own = self.plan.interfaces.get(&self.interface.name);
            let is_wanted = |address| own.is_some_and(|own| own.wanted.answer.contains_key(address));
            if !matches!(&output, Output::Heard { address, .. } if !self.plan.listening && !is_wanted(address)) {
                speaker.handle_input(Input::Responder(self.interface.name.clone(), output), now);
            }
        }
    }
}

impl Process {
    pub(crate) fn handle_frame(&mut self, frame: &[u8], around: &mut Surroundings<'_>) {
        self.drive_responder(around, |responding, now| responding.responder.handle_frame(frame, now));
        self.settle(around);
    }

    pub(crate) fn handle_stall(&mut self, gap: Duration, around: &mut Surroundings<'_>) {
        self.drive_gossip(around, |machine, now| machine.handle_wake(gap, now));
        self.drive_responder(around, |responding, now| responding.responder.handle_stall(now));
        self.settle(around);
    }

    pub(super) fn apply_plan(&mut self, plan: Plan, around: &mut Surroundings<'_>) {
        self.drive_responder(around, |responding, now| responding.apply(plan, now));
    }

    pub(super) fn handle_responder_timeout(&mut self, around: &mut Surroundings<'_>) {
        self.drive_responder(around, |responding, now| responding.responder.handle_timeout(now));
    }

    fn drive_responder(&mut self, around: &mut Surroundings<'_>, event: impl FnOnce(&mut Responding, Instant)) {
        let now = around.cluster.now;
        let Some(responding) = &mut self.responding else { return };
        event(responding, now);

        while let Some(frame) = responding.poll_frame(&mut self.speaker, now) {
            if around.cluster.nodes[self.node].is_connected() {
                around.network.send(Message::Arp(frame), now);
            }
        }
    }
}
