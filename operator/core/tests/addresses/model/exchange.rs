//! Services that request each other's addresses release them together.

use super::{Address, Model, Name, Outcome, Record};

/// A Service that could move if others left, and the addresses that it would hold then.
type Mover = (Record, Vec<Address>);

impl Model {
    /// Ends the promises to Services that no longer wait, and starts the possible exchanges.
    pub(super) fn exchange(&mut self, outcomes: &[(Name, Outcome)]) {
        let waits = |record: &Record| outcomes.contains(&(record.name, Outcome::Waits("AddressHeld")));
        for record in
            self.records.iter_mut().filter(|record| !waits(record) || record.spec.addresses != record.promised)
        {
            record.promised.clear();
        }
        let mover = |record: &Record| {
            let grants = self.choose_if(record, true).ok()?;
            Some((record.clone(), grants.iter().map(|grant| grant.address).collect()))
        };
        let waiting = self.records.iter().filter(|record| waits(record) && !record.held.is_empty());
        let mut movers: Vec<Mover> = waiting.filter_map(mover).collect();
        while let Some(at) = self.ineligible(&movers) {
            movers.remove(at);
        }
        let wanted: Vec<(Name, Address)> = movers.iter().flat_map(|(mover, _)| self.blockers(mover)).collect();
        for (mover, _) in movers {
            let Some(record) = self.record_mut(mover.name) else { continue };
            let released = record.held.extract_if(.., |grant| wanted.contains(&(mover.name, grant.address)));
            record.leaving.extend(released.map(|grant| grant.address));
            record.promised = mover.spec.addresses;
        }
    }

    /// A mover that is in no cycle, or else the youngest that competes with another.
    fn ineligible(&self, movers: &[Mover]) -> Option<usize> {
        let will_leave = |(holder, address): &(Name, Address)| {
            let holds =
                |record: &Record| record.name == *holder && record.held.iter().any(|grant| grant.address == *address);
            movers.iter().any(|(record, after)| holds(record) && !after.contains(address))
        };
        let is_in_cycle = |me: &Record| {
            let mine = self.blockers(me);
            let mut theirs = movers.iter().flat_map(|(other, _)| self.blockers(other));
            !mine.is_empty() && mine.iter().all(will_leave) && theirs.any(|(holder, _)| holder == me.name)
        };
        let compete = |me: &Record, other: &Record| {
            let names_the_same = me.spec.addresses.iter().any(|address| other.spec.addresses.contains(address));
            me.name != other.name && names_the_same && !me.spec.may_share(&other.spec)
        };
        let rival = || movers.iter().rposition(|(me, _)| movers.iter().any(|(other, _)| compete(me, other)));
        movers.iter().position(|(me, _)| !is_in_cycle(me)).or_else(rival)
    }

    /// The conflicting holders of the addresses that a Service requests, each with the address.
    fn blockers(&self, me: &Record) -> Vec<(Name, Address)> {
        let wanted = me.spec.addresses.iter().copied().filter(|address| !me.in_status().contains(address));
        let holders = wanted.flat_map(|address| self.holders(address).into_iter().map(move |holder| (holder, address)));
        let clashing = holders.filter(|(holder, _)| holder.name != me.name && !me.spec.may_share(&holder.spec));
        clashing.map(|(holder, address)| (holder.name, address)).collect()
    }
}
