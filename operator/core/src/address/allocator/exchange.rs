//! Exchanges: Services that name each other's addresses, in a cycle of any length.
//!
//! A Service keeps its address until it can have the one that it names, so a cycle would wait forever. Its members therefore release
//! their addresses first, and each gets the new one when its former holder's status no longer shows it. No address is ever in two
//! statuses; the price is that each member has none for the time of two status writes.
//! Invariant: an exchange starts only if every member's whole request can be met, and no other Service gets its addresses meanwhile.

use super::{Allocator, Blocker, Request, ServiceKey, Turn};
use crate::address::allocator::choice::{Choice, Chooser};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// The Services that may take part in an exchange, and those that do.
#[derive(Debug, Default)]
pub(super) struct Exchanges {
    /// The Services whose last decision was `AddressHeld`.
    contenders: BTreeSet<ServiceKey>,
    /// The members of running exchanges, with the addresses that they name.
    promised: BTreeMap<ServiceKey, Vec<IpAddr>>,
}

impl Exchanges {
    /// Records whether a Service waits for an address that another holds.
    pub(super) fn note(&mut self, key: &ServiceKey, contends: bool) {
        if contends {
            self.contenders.insert(key.clone());
        } else {
            self.contenders.remove(key);
        }
    }
}

/// A Service that would move if the holders of the addresses that it names left them.
struct Move {
    turn: Turn,
    names: Vec<IpAddr>,
    /// The addresses that it would release.
    releases: Vec<IpAddr>,
    /// The holders that are in its way, each with the address.
    waits_for: Vec<(ServiceKey, IpAddr)>,
    /// The Services in whose way it is, each with the address.
    blocks: Vec<(ServiceKey, IpAddr)>,
}

type Moves = BTreeMap<ServiceKey, Move>;

impl Allocator {
    /// Ends the promises of members that wait no longer, and starts the exchanges that have become possible.
    pub(super) fn advance_exchanges(&mut self) {
        let is_over = |(key, names): &(&ServiceKey, &Vec<IpAddr>)| {
            !self.exchanges.contenders.contains(*key) || self.records.get(key).is_none_or(|r| r.awaited != **names)
        };
        let over: Vec<ServiceKey> =
            self.exchanges.promised.iter().filter(is_over).map(|(key, _)| key.clone()).collect();
        over.iter().for_each(|key| self.end_promise(key));
        if self.waits_for_speakers {
            return;
        }
        for (key, member) in self.cycles() {
            self.start_exchange(&key, member);
        }
    }

    /// Removes a deleted Service.
    pub(super) fn forget_exchange(&mut self, key: &ServiceKey) {
        self.exchanges.note(key, false);
        self.end_promise(key);
    }

    fn end_promise(&mut self, key: &ServiceKey) {
        if self.exchanges.promised.remove(key).is_some() {
            self.block(Blocker::Exchange(key.clone()), BTreeSet::new());
        }
    }

    fn start_exchange(&mut self, key: &ServiceKey, member: Move) {
        let Some(record) = self.records.get_mut(key) else { return };
        let is_wanted = |address: IpAddr| member.blocks.iter().any(|(_, wanted)| *wanted == address);
        let released = record.held.extract_if(.., |held| is_wanted(held.address)).map(|held| held.address);
        let released: Vec<IpAddr> = released.collect();
        self.leave(key, &released);
        self.block(Blocker::Exchange(key.clone()), member.names.iter().copied().collect());
        self.exchanges.promised.insert(key.clone(), member.names);
        self.pending.insert(member.turn);
    }

    /// The moves that can all happen together and only together.
    fn cycles(&self) -> Moves {
        let possible = self.exchanges.contenders.iter().filter_map(|key| Some((key.clone(), self.possible_move(key)?)));
        let mut moves: Moves = possible.collect();
        loop {
            keep_cycles(&mut moves);
            let Some(rival) = self.youngest_rival(&moves) else { return moves };
            moves.remove(&rival);
        }
    }

    fn possible_move(&self, key: &ServiceKey) -> Option<Move> {
        let record = self.records.get(key).filter(|record| !record.held.is_empty())?;
        let request = Request::of(&record.facts).ok()?;
        let choose = |chooser: Chooser<'_>| Chooser { ignores_holders: true, ..chooser }.choose(&request).0;
        let Choice::Hold { held: after, .. } = self.with_chooser(self.pool_index.as_ref()?, record, choose) else {
            return None;
        };
        let before = record.held.iter().map(|held| held.address);
        let releases = before.filter(|address| after.iter().all(|held| held.address != *address)).collect();
        let mut waits_for = Vec::new();
        for address in request.addresses.iter().filter(|address| !self.is_assigned(key, **address)) {
            let holders = self.holders.get(address).map_or(&[][..], Vec::as_slice);
            waits_for.extend(self.clashes(key, *address, holders).map(|(holder, _)| (holder.clone(), *address)));
        }
        Some(Move { turn: record.facts.turn(), names: request.addresses, releases, waits_for, blocks: Vec::new() })
    }

    /// The youngest member that names the same address as another member and may not share it.
    fn youngest_rival(&self, moves: &Moves) -> Option<ServiceKey> {
        let mut naming = BTreeMap::<IpAddr, Vec<ServiceKey>>::new();
        for (key, member) in moves {
            member.names.iter().for_each(|address| naming.entry(*address).or_default().push(key.clone()));
        }
        let has_rival =
            |key, member: &Move| member.names.iter().any(|a| self.clashes(key, *a, &naming[a]).next().is_some());
        let rivals = moves.iter().filter(|(key, member)| has_rival(*key, member));
        rivals.map(|(_, member)| &member.turn).max().map(|(_, key)| key.clone())
    }
}

/// Removes every move that waits for a Service which stays, that waits for nobody, or that is in nobody's way. Fills in `blocks`.
fn keep_cycles(moves: &mut Moves) {
    moves.values_mut().for_each(|member| member.blocks.clear());
    let mut unchecked: Vec<ServiceKey> = moves.keys().cloned().collect();
    for key in &unchecked {
        for (holder, address) in moves[key].waits_for.clone() {
            moves.entry(holder).and_modify(|holder| holder.blocks.push((key.clone(), address)));
        }
    }
    while let Some(key) = unchecked.pop() {
        let will_leave = |(holder, address): &(ServiceKey, IpAddr)| {
            moves.get(holder).is_some_and(|holder| holder.releases.contains(address))
        };
        let is_in_cycle = |member: &Move| {
            !member.waits_for.is_empty() && !member.blocks.is_empty() && member.waits_for.iter().all(will_leave)
        };
        if moves.get(&key).is_some_and(is_in_cycle) {
            continue;
        }
        let Some(removed) = moves.remove(&key) else { continue };
        for (neighbor, _) in removed.waits_for.into_iter().chain(removed.blocks) {
            moves.entry(neighbor.clone()).and_modify(|member| member.blocks.retain(|(other, _)| *other != key));
            unchecked.push(neighbor);
        }
    }
}
