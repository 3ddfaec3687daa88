//! The message of the `Draining` condition: which removed addresses are still held, by which Services, and until when.
//!
//! The condition does not affect `Ready`, because draining addresses work. The stack's message covers all pools,
//! including removed ones that no longer have an object.

use crate::address::{Holdings, ServiceKey};
use crate::text::listed;
use crds::configuration::{AcceptedPool, Content};
use crds::duration;
use crds::stack::OnRemoval;
use std::collections::BTreeSet;

/// The message for the stack, or `None` if no address is draining.
#[must_use]
pub fn of_stack(content: &Content, holdings: &Holdings) -> Option<String> {
    let draining: Vec<_> = content.pools.iter().filter(|pool| number(pool, holdings) > 0).collect();
    if draining.is_empty() {
        return None;
    }
    let total = draining.iter().fold(0_i64, |sum, pool| sum.saturating_add(number(pool, holdings)));
    let pools: Vec<_> = draining
        .iter()
        .map(|pool| {
            let gone = if pool.spec.addresses.is_empty() { " (removed)" } else { "" };
            format!("{} of pool {}{gone}", number(pool, holdings), pool.name)
        })
        .collect();
    let what = format!("{}: {}", addresses(total), listed(&pools));
    Some(message(&what, &holders(&draining, holdings), content))
}

/// The message for one pool, or `None` if none of its addresses is draining.
#[must_use]
pub fn of_pool(content: &Content, holdings: &Holdings, name: &str) -> Option<String> {
    let pool = content.pools.iter().find(|pool| pool.name == name)?;
    let number = number(pool, holdings);
    (number > 0).then(|| message(&addresses(number), &holders(&[pool], holdings), content))
}

fn number(pool: &AcceptedPool, holdings: &Holdings) -> i64 {
    holdings.pools.get(&pool.name).map_or(0, |counters| counters.draining)
}

fn addresses(number: i64) -> String {
    let noun = if number == 1 { "address is" } else { "addresses are" };
    format!("{number} {noun} no longer offered and still held")
}

/// The sorted names of the Services that hold draining addresses.
fn holders(pools: &[&AcceptedPool], holdings: &Holdings) -> Vec<String> {
    let ranges = pools.iter().flat_map(|pool| crds::resolve::ranges(&pool.draining));
    let held = ranges.flat_map(|range| holdings.by_address.range(range.first()..=range.last()));
    let holders: BTreeSet<&ServiceKey> = held.flat_map(|(_, holders)| holders).collect();
    holders.into_iter().map(ServiceKey::to_string).collect()
}

fn message(what: &str, holders: &[String], content: &Content) -> String {
    let by = if holders.is_empty() { String::new() } else { format!(", by {}", listed(holders)) };
    format!("{what}{by}. {}", ending(content))
}

/// Explains when the draining ends, and what the user can do.
fn ending(content: &Content) -> String {
    match content.on_removal {
        OnRemoval::Drain => "They stay, announced as before, until each Service is deleted or asks for another address; \
             onRemoval: Renumber in the LoadBalancerStack moves the Services, and putting the addresses back into a pool \
             ends it as well"
            .to_owned(),
        OnRemoval::Renumber => format!(
            "Each is released {} after its Service gets another address, at the latest; a Service for which no other address is \
             free, or that asks for this one by name, keeps it until addresses are added or it asks for \
             something else",
            duration::text(content.drain_for())
        ),
        OnRemoval::Release => "They are being released".to_owned(),
    }
}

#[cfg(test)]
mod tests;
