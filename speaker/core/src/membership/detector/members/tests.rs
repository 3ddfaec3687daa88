use proptest::prelude::*;

use super::*;
use crate::testing::epoch;

const OWN: NodeId = NodeId(100);

#[derive(Debug, Clone)]
enum Step {
    Roster(Vec<u64>),
    Death(u64),
    Return(u64),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        proptest::sample::subsequence(Vec::from_iter(0..16), 0..=16).prop_map(Step::Roster),
        (0..16_u64).prop_map(Step::Death),
        (0..16_u64).prop_map(Step::Return),
    ]
}

fn apply(members: &mut Members, step: &Step, now: Instant) {
    let (id, event) = match step {
        Step::Roster(ids) => {
            let entry = RosterEntry::default();
            members.replace(ids.iter().map(|id| (NodeId(*id), &entry, Admission::Confirmed)), now);
            return;
        }
        Step::Death(id) => (id, Event::DeathNotice(Incarnation(1))),
        Step::Return(id) => (id, Event::Reset),
    };
    if let Some(index) = members.find(NodeId(*id)) {
        members.apply(index, event, now);
    }
}

proptest! {
    #[test]
    fn incremental_ranks_match_rendezvous_hashing_after_any_changes(steps in prop::collection::vec(step(), 1..40)) {
        let (mut members, now) = (Members::new(OWN), epoch());
        for step in &steps {
            apply(&mut members, step, now);
            let present: Vec<_> = members.iter().filter(|it| it.state.is_present()).map(|it| it.node).collect();
            prop_assert_eq!(members.present(), present.len());
            prop_assert_eq!(members.monitors(), highest(OWN, present.iter().copied()));
            for member in members.iter() {
                let candidates = present.iter().copied().filter(|node| *node != member.node).chain([OWN]);
                prop_assert_eq!(member.is_monitored(), highest(member.node, candidates).contains(&OWN));
            }
        }
    }
}
