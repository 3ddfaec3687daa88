use super::Event::*;
use super::State::*;
use super::*;

const L3: Incarnation = Incarnation(3);
const DEAD: State = Dead { incarnation: L3 };

/// The transition table: each event, and its result for the five states.
const TABLE: [(Event, [State; 5]); 13] = [
    (Heard, [Alive, Alive, Alive, Alive, DEAD]),
    (Confirmed(Incarnation(3)), [Alive, Alive, Suspect, Lost, DEAD]),
    (Confirmed(Incarnation(4)), [Alive, Alive, Suspect, Lost, Alive]),
    (Overdue, [Unreachable, Suspect, Suspect, Lost, DEAD]),
    (ProbesFailed(Incarnation(5)), [Unreachable, Alive, Dead { incarnation: Incarnation(5) }, Lost, DEAD]),
    (Isolated, [Unreachable, Lost, Lost, Lost, DEAD]),
    (Reconnected, [Unreachable, Alive, Suspect, Alive, DEAD]),
    (
        DeathNotice(Incarnation(2)),
        [
            Dead { incarnation: Incarnation(2) },
            Dead { incarnation: Incarnation(2) },
            Dead { incarnation: Incarnation(2) },
            Dead { incarnation: Incarnation(2) },
            DEAD,
        ],
    ),
    (DeathNotice(Incarnation(4)), [Dead { incarnation: Incarnation(4) }; 5]),
    (Refuted(Incarnation(2)), [Unreachable, Alive, Alive, Lost, DEAD]),
    (Refuted(Incarnation(3)), [Unreachable, Alive, Alive, Lost, Alive]),
    (Refuted(Incarnation(4)), [Unreachable, Alive, Alive, Lost, DEAD]),
    (Reset, [Unreachable, Alive, Alive, Alive, Alive]),
];

#[test]
fn transitions_match_the_table() {
    for (event, expected) in TABLE {
        for (before, after) in [Unreachable, Alive, Suspect, Lost, DEAD].into_iter().zip(expected) {
            assert_eq!(before.after(event), after, "{before:?} after {event:?}");
        }
    }
}

#[test]
fn unreachable_member_is_neither_watched_nor_suspected() {
    assert!(!Unreachable.is_watched());
    assert_eq!(Unreachable.after(Overdue).after(ProbesFailed(L3)), Unreachable);
}
