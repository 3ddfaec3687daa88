//! Exchanges: Services that name each other's addresses, in a cycle of any length.
//!
//! A Service keeps its address until it can have the one that it names, so a cycle would wait forever. Its members therefore release
//! their addresses first, and each gets the new one when its former holder's status no longer shows it. No address is ever in two
//! statuses; the price is that each member has none for the time of two status writes.
//! Invariant: an exchange starts only if every member's whole request can be met, and no other Service gets its addresses meanwhile.

use super::choice::{self, Choice, Chooser};
use super::settings::Settings;
use crate::address::input::facts::Turn;
use crate::address::registry::Registry;
use crate::address::{Blocker, ServiceKey};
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

impl Exchanges {
    /// Records whether a Service waits for an address that another holds.
    pub(super) fn note(&mut self, key: &ServiceKey, contends: bool) {
        if contends {
            self.contenders.insert(key.clone());
        } else {
            self.contenders.remove(key);
        }
    }

    /// Ends the promises of members that wait no longer, and starts the exchanges that have become possible.
    pub(super) fn advance(&mut self, registry: &mut Registry, settings: &Settings) {
        let is_over = |(key, names): &(&ServiceKey, &Vec<IpAddr>)| {
            !self.contenders.contains(*key) || registry.records.get(key).is_none_or(|r| r.awaited != **names)
        };
        let over: Vec<ServiceKey> = self.promised.iter().filter(is_over).map(|(key, _)| key.clone()).collect();
        over.iter().for_each(|key| self.end_promise(registry, key));
        if settings.waits_for_speakers {
            return;
        }
        for (key, member) in self.cycles(registry, settings) {
            self.start(registry, &key, member);
        }
    }

    /// Removes a deleted Service.
    pub(super) fn forget(&mut self, registry: &mut Registry, key: &ServiceKey) {
        self.note(key, false);
        self.end_promise(registry, key);
    }

    fn end_promise(&mut self, registry: &mut Registry, key: &ServiceKey) {
        if self.promised.remove(key).is_some() {
            registry.block(Blocker::Exchange(key.clone()), BTreeSet::new());
        }
    }

    fn start(&mut self, registry: &mut Registry, key: &ServiceKey, member: Move) {
        let Some(record) = registry.records.get_mut(key) else { return };
        let is_wanted = |address: IpAddr| member.blocks.iter().any(|(_, wanted)| *wanted == address);
        let released = record.held.extract_if(.., |held| is_wanted(held.address)).map(|held| held.address);
        let released: Vec<IpAddr> = released.collect();
        registry.leave(key, &released);
        registry.block(Blocker::Exchange(key.clone()), member.names.iter().copied().collect());
        self.promised.insert(key.clone(), member.names);
        registry.schedule.add(member.turn);
    }

    /// The moves that can all happen together and only together.
    fn cycles(&self, registry: &Registry, settings: &Settings) -> Moves {
        let possible =
            self.contenders.iter().filter_map(|key| Some((key.clone(), possible_move(registry, settings, key)?)));
        let mut moves: Moves = possible.collect();
        loop {
            keep_cycles(&mut moves);
            let Some(rival) = youngest_rival(registry, &moves) else { return moves };
            moves.remove(&rival);
        }
    }
}

fn possible_move(registry: &Registry, settings: &Settings, key: &ServiceKey) -> Option<Move> {
    let record = registry.records.get(key).filter(|record| !record.held.is_empty())?;
    let request = choice::request(registry, record, &record.held).ok()?;
    let chooser = Chooser::new(registry, settings, record)?.ignoring_holders();
    let Choice::Hold { held: after, .. } = chooser.choose(&request).0 else {
        return None;
    };
    let before = record.held.iter().map(|held| held.address);
    let releases = before.filter(|address| after.iter().all(|held| held.address != *address)).collect();
    let mut waits_for = Vec::new();
    for address in request.addresses.iter().filter(|address| !registry.records.is_assigned(key, **address)) {
        let holders = registry.addresses.holders_of(*address);
        waits_for.extend(registry.clashes(key, *address, holders).map(|(holder, _)| (holder.clone(), *address)));
    }
    Some(Move { turn: record.facts.turn(), names: request.addresses, releases, waits_for, blocks: Vec::new() })
}

/// The youngest member that names the same address as another member and may not share it.
fn youngest_rival(registry: &Registry, moves: &Moves) -> Option<ServiceKey> {
    let mut naming = BTreeMap::<IpAddr, Vec<ServiceKey>>::new();
    for (key, member) in moves {
        member.names.iter().for_each(|address| naming.entry(*address).or_default().push(key.clone()));
    }
    let has_rival =
        |key, member: &Move| member.names.iter().any(|a| registry.clashes(key, *a, &naming[a]).next().is_some());
    let rivals = moves.iter().filter(|(key, member)| has_rival(*key, member));
    rivals.map(|(_, member)| &member.turn).max().map(|(_, key)| key.clone())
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
