//! Tracks the nodes that answer for each address, and how long none or two do.

use crate::queue::Moment;

/// The nodes that answer for each address, by address index.
pub(crate) struct Answers {
    answering: Vec<Vec<usize>>,
    /// Since when several nodes, or none, have answered for each address.
    overlap: Vec<Option<Moment>>,
    silent: Vec<Option<Moment>>,
    /// False during a partition.
    pub(crate) is_connected: bool,
    healed: Moment,
    /// The longest time with two answerers outside a partition, and the longest with none.
    longest_overlap: Moment,
    longest_silent: Moment,
    /// For each address whose owner is gone: since when, and which node that was.
    orphans: Vec<Option<(Moment, usize)>>,
    /// The time until another node answered for each such address.
    pub(crate) taken_over: Vec<Moment>,
}

impl Answers {
    pub(crate) fn new(addresses: usize) -> Self {
        Self {
            answering: vec![Vec::new(); addresses],
            overlap: vec![None; addresses],
            silent: vec![None; addresses],
            is_connected: true,
            healed: 0,
            longest_overlap: 0,
            longest_silent: 0,
            orphans: vec![None; addresses],
            taken_over: Vec::new(),
        }
    }

    /// Measures from now on.
    pub(crate) fn reset(&mut self, now: Moment) {
        self.healed = now;
        (self.longest_overlap, self.longest_silent) = (0, 0);
        self.silent.iter_mut().for_each(|since| *since = since.map(|_| now));
        self.orphans.fill(None);
        self.taken_over.clear();
    }

    /// Ends a partition. Overlaps count from now on.
    pub(crate) fn heal(&mut self, now: Moment) {
        self.is_connected = true;
        self.healed = now;
    }

    /// Starts the failover timer for each address of a failed node.
    pub(crate) fn orphan(&mut self, node: usize, now: Moment) {
        for (orphan, _) in self.orphans.iter_mut().zip(&self.answering).filter(|(_, by)| by.contains(&node)) {
            *orphan = Some((now, node));
        }
    }

    /// How many addresses a node answers for.
    pub(crate) fn held_by(&self, node: usize) -> usize {
        self.answering.iter().filter(|answering| answering.contains(&node)).count()
    }

    /// The number of addresses that have exactly this many answerers.
    pub(crate) fn with(&self, answerers: usize) -> usize {
        self.answering.iter().filter(|answering| answering.len() == answerers).count()
    }

    /// The number of addresses.
    pub(crate) fn count(&self) -> usize {
        self.answering.len()
    }

    /// The nodes that answer for an address.
    pub(crate) fn by(&self, address: usize) -> &[usize] {
        &self.answering[address]
    }

    /// Records whether a node answers for an address. Returns whether that changed.
    pub(crate) fn set(&mut self, address: usize, node: usize, answers: bool, now: Moment) -> bool {
        let answering = &mut self.answering[address];
        match answering.iter().position(|other| *other == node) {
            None if answers => answering.push(node),
            Some(place) if !answers => _ = answering.swap_remove(place),
            None | Some(_) => return false,
        }
        if let Some((since, _)) = self.orphans[address].take_if(|(_, former)| answers && *former != node) {
            self.taken_over.push(now - since);
        }
        self.measure(address, now);
        true
    }

    fn measure(&mut self, address: usize, now: Moment) {
        let count = self.answering[address].len();
        if count > 1 {
            self.overlap[address].get_or_insert(now);
        } else if let Some(since) = self.overlap[address].take().filter(|_| self.is_connected) {
            self.longest_overlap = self.longest_overlap.max(now - since.max(self.healed));
        }
        if count == 0 {
            self.silent[address].get_or_insert(now);
        } else if let Some(since) = self.silent[address].take() {
            self.longest_silent = self.longest_silent.max(now - since);
        }
    }

    /// The longest time with two answerers, including ongoing overlaps.
    pub(crate) fn longest_overlap(&self, now: Moment) -> Moment {
        let lasting = self.overlap.iter().flatten().map(|since| now - (*since).max(self.healed));
        lasting.chain([self.longest_overlap]).max().unwrap_or(0)
    }

    /// The longest time without an answerer, including ongoing gaps.
    pub(crate) fn longest_silent(&self, now: Moment) -> Moment {
        let lasting = self.silent.iter().flatten().map(|since| now - *since);
        lasting.chain([self.longest_silent]).max().unwrap_or(0)
    }
}
