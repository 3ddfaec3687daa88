//! A stand-in election for tests of the detector alone. Like the real one, it uses rendezvous hashing.

use speaker_core::membership::message::NodeId;

use crate::answers::Answers;
use crate::link::mix;
use crate::queue::Moment;

/// The number of addresses.
pub(crate) const ADDRESSES: usize = 128;

/// The nodes for each address, in order of preference.
pub(crate) struct Ranking(Vec<Vec<usize>>);

impl Ranking {
    pub(crate) fn of(ids: &[NodeId]) -> Self {
        let ranking = (0..ADDRESSES as u64).map(|address| {
            let mut nodes: Vec<usize> = (0..ids.len()).collect();
            nodes.sort_by_key(|node| std::cmp::Reverse(mix(mix(address) ^ ids[*node].0)));
            nodes
        });
        Self(ranking.collect())
    }

    /// Runs a node's election after its view has changed. Without candidates it answers for nothing. Returns the number
    /// of addresses that it takes from healthy nodes.
    pub(crate) fn elect(
        &self,
        (node, candidates): (usize, &[bool]),
        answers: &mut Answers,
        healthy: &[bool],
        now: Moment,
    ) -> usize {
        let mut taken = 0;
        for (address, ranking) in self.0.iter().enumerate() {
            let owner = ranking.iter().find(|other| candidates.get(**other).is_some_and(|is| *is));
            let from_healthy = answers.is_connected && answers.by(address).iter().any(|other| healthy[*other]);
            let is_new = answers.set(address, node, owner == Some(&node), now);
            taken += usize::from(is_new && owner == Some(&node) && from_healthy);
        }
        taken
    }
}
