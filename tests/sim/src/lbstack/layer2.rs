//! A speaker's responder thread.

use std::time::{Duration, Instant};

use speaker_core::Mac;
use speaker_core::layer2::announcer::Plan;
use speaker_core::layer2::{Output, Responder, Wanted};
use speaker_core::speaker::Input;

use super::speaker::{INTERFACE, Process, Surroundings};
use crate::network::Message;

pub(super) struct Responding {
    responder: Responder,
    plan: Plan,
}

impl Responding {
    pub(super) fn new(mac: Mac, seed: u64) -> Self {
        Self { responder: Responder::new(mac, seed), plan: Plan::default() }
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        self.responder.poll_timeout()
    }

    fn apply(&mut self, plan: Plan, now: Instant) {
        let Some(own) = plan.interfaces.values().next() else { return };
        if plan.members != self.plan.members {
            self.responder.handle_members(&plan.members, now);
        }
        if let Some(before) = self.plan.interfaces.values().next() {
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

        let plan = &responding.plan;
        while let Some(output) = responding.responder.poll_output() {
            if let Output::Send { frame, .. } = &output {
                if around.cluster.nodes[self.node].is_connected() {
                    around.network.send(Message::Arp(frame.as_bytes().to_vec()), now);
                }
                continue;
            }

            // As in the product, an announcement is passed on only if the election needs it.
            let is_wanted = |address| plan.interfaces.values().any(|own| own.wanted.answer.contains_key(address));
            if !matches!(&output, Output::Heard { address, .. } if !plan.listening && !is_wanted(address)) {
                self.speaker.handle_input(Input::Responder(INTERFACE.into(), output), now);
            }
        }
    }
}
