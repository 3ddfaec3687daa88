//! The state of a member on a segment, and its transitions.
//!
//! A dot means no change; `i` is the event's incarnation and `d` the one declared dead.
//!
//! | event | `Unreachable` | `Alive` | `Suspect` | `Lost` | `Dead(d)` |
//! |---|---|---|---|---|---|
//! | `Heard` | `Alive` | · | `Alive` | `Alive` | · |
//! | `Confirmed(i)` | `Alive` | · | · | · | `Alive` if `i > d` |
//! | `Overdue` | · | `Suspect` | · | · | · |
//! | `ProbesFailed(i)` | · | · | `Dead(i)` | · | · |
//! | `Isolated` | · | `Lost` | `Lost` | · | · |
//! | `Reconnected` | · | · | · | `Alive` | · |
//! | `DeathNotice(i)` | `Dead(i)` | `Dead(i)` | `Dead(i)` | `Dead(i)` | `Dead(max(i, d))` |
//! | `Refuted(i)` | · | · | `Alive` | · | `Alive` if `i = d` |
//! | `Reset` | · | · | `Alive` | `Alive` | `Alive` |
//!
//! Hearing a dead member does not revive it. Its monitors hear it at once, but the other nodes only see its record, and
//! the two groups would elect differently in between.

use crate::membership::message::Incarnation;

/// This node's view of a member on a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    /// Neither this node nor, according to the member's record, any other has heard it. A firewall may be in the way.
    Unreachable,
    /// The member is heard, or its record shows it as confirmed.
    Alive,
    /// The member's heartbeats are missing and probes are under way. It still counts as alive.
    Suspect,
    /// This node is isolated, so no other node could confirm a death. Probe the member's addresses before taking them.
    Lost,
    /// The member was declared dead.
    Dead {
        /// The highest incarnation that was declared dead.
        incarnation: Incarnation,
    },
}

/// An input to the transition table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    /// This node heard the member in a current incarnation.
    Heard,
    /// The member's record shows this incarnation as confirmed.
    Confirmed(Incarnation),
    /// A monitored member's window has passed.
    Overdue,
    /// No probe found the suspect.
    ProbesFailed(Incarnation),
    /// This node hears no member at all.
    Isolated,
    /// This node hears a member again.
    Reconnected,
    /// This node accepted another node's death notice.
    DeathNotice(Incarnation),
    /// Another node has recently heard the member in this incarnation.
    Refuted(Incarnation),
    /// This node stepped down and discards its own conclusions.
    Reset,
}

impl State {
    /// Whether the member can be a monitor and receives broadcasts.
    #[must_use]
    pub fn is_present(self) -> bool {
        !matches!(self, Self::Dead { .. })
    }

    /// The highest incarnation that was declared dead, if the member is dead.
    pub(super) fn dead_in(self) -> Option<Incarnation> {
        if let Self::Dead { incarnation } = self { Some(incarnation) } else { None }
    }

    /// Whether the member's monitors expect its heartbeats.
    pub(super) fn is_watched(self) -> bool {
        matches!(self, Self::Alive | Self::Suspect)
    }

    /// The transition table in the module documentation.
    pub(super) fn after(self, event: Event) -> Self {
        match (event, self) {
            (Event::Heard, Self::Unreachable | Self::Suspect | Self::Lost) => Self::Alive,
            (Event::Confirmed(_), Self::Unreachable) => Self::Alive,
            (Event::Confirmed(confirmed), Self::Dead { incarnation }) if confirmed > incarnation => Self::Alive,
            (Event::Overdue, Self::Alive) => Self::Suspect,
            (Event::ProbesFailed(incarnation), Self::Suspect) => Self::Dead { incarnation },
            (Event::Isolated, Self::Alive | Self::Suspect) => Self::Lost,
            (Event::Reconnected, Self::Lost) => Self::Alive,
            (Event::DeathNotice(new), Self::Dead { incarnation }) => Self::Dead { incarnation: incarnation.max(new) },
            (Event::DeathNotice(incarnation), _) => Self::Dead { incarnation },
            (Event::Refuted(_), Self::Suspect) => Self::Alive,
            (Event::Refuted(heard), Self::Dead { incarnation }) if heard == incarnation => Self::Alive,
            (Event::Reset, Self::Suspect | Self::Lost | Self::Dead { .. }) => Self::Alive,
            _ => self,
        }
    }
}

#[cfg(test)]
mod tests;
