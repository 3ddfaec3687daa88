//! Idealized, slow gossip: a changed record reaches each node after 0.5 to 1.5 s, or after a partition heals.

use std::time::Duration;

use speaker_core::membership::roster::{Admission, RosterEntry};

use super::{Event, SEGMENT, World, nanos};

impl World {
    /// Schedules the delivery of a node's record to all others, if it has changed.
    pub(super) fn publish(&mut self, node: usize) {
        let Some(detector) = &self.stations[node].detector else { return };
        let admission = detector.admission(SEGMENT).unwrap_or(Admission::Unconfirmed);
        let listed = RosterEntry {
            incarnation: detector.incarnation(),
            leaving: false,
            segments: [(SEGMENT, admission)].into(),
        };
        let record = (listed, self.stations[node].held);
        if self.records[node] != record {
            self.records[node] = record;
            self.spread_record(node);
        }
    }

    pub(super) fn spread_record(&mut self, about: usize) {
        for to in (0..self.setup.nodes).filter(|to| *to != about) {
            let at = self.now + nanos(Duration::from_millis(500 + self.random.draw() % 1000));
            self.queue.push(at, Event::Gossip { to, about });
        }
    }

    pub(super) fn receive_record(&mut self, to: usize, about: usize) {
        let is_partitioned = self.stations[to].group != self.stations[about].group;
        if is_partitioned || self.stations[to].detector.is_none() || self.stations[to].stopped.is_some() {
            let at = self.now + nanos(Duration::from_secs(1));
            return self.queue.push(at, Event::Gossip { to, about });
        }
        let (listed, held) = self.records[about].clone();
        let id = self.stations[about].id;
        let station = &mut self.stations[to];
        station.knows_held[about] = held;
        station.roster.members.insert(id, listed);
        self.apply_roster(to);
        self.refresh(to);
    }
}
