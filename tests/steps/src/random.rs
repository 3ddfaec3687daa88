//! How a seed chooses steps.

use std::time::Duration;

use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};

use crate::Fault::*;
use crate::Operation::*;
use crate::{Injection, LONG_LENGTH, Place, SHORT_LENGTH, Size, Step, USUAL_LENGTH};

/// The number of steps between a cordon and its end.
const CORDONED_STEPS: u8 = 3;
/// The latest start of a fault. Every operation is still running then, or has just ended.
const MAX_DELAY_MS: u64 = 12_000;

/// Endless steps, each with at most one fault. They add at most `spare_nodes` new nodes.
pub fn random(seed: u64, size: Size, mut spare_nodes: u8) -> impl Iterator<Item = Step> {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    // The cordoned node, and the number of steps until it is uncordoned.
    let mut cordon: Option<(Place, u8)> = None;

    std::iter::repeat_with(move || draw(&mut random, size)).filter_map(move |mut step| {
        if let Some((place, 0)) = cordon {
            step.operation = Some(Uncordon(place));
        }
        if !is_possible(&step, size, cordon.map(|(place, _)| place)) {
            return None;
        }
        if matches!(step.operation, Some(NewNode(_))) {
            spare_nodes = spare_nodes.checked_sub(1)?;
        }

        cordon = match step.operation {
            Some(Cordon(place)) => Some((place, CORDONED_STEPS)),
            _ => cordon.and_then(|(place, left)| Some((place, left.checked_sub(1)?))),
        };
        Some(step)
    })
}

/// Whether a cluster of this size can run these steps, one after the other.
pub fn are_possible(steps: &[Step], size: Size) -> bool {
    let mut cordoned = None;
    for step in steps {
        if !is_possible(step, size, cordoned) {
            return false;
        }
        match step.operation {
            Some(Cordon(place)) => cordoned = Some(place),
            Some(Uncordon(place)) if cordoned == Some(place) => cordoned = None,
            _ => {}
        }
    }
    true
}

fn is_possible(step: &Step, size: Size, cordoned: Option<Place>) -> bool {
    let can_end = match step.operation {
        Some(Drain(place) | Reboot(place) | Cordon(place) | Uncordon(place) | NewNode(place) | Overload(place))
            if place >= size.nodes =>
        {
            false
        }
        // The addresses need a node that is not cordoned.
        Some(Cordon(_)) => cordoned.is_none() && size.nodes > 1,
        Some(Drain(place) | Reboot(place)) => cordoned != Some(place) && size.nodes > 1 + u8::from(cordoned.is_some()),
        Some(NewNode(place)) => place >= size.servers && cordoned != Some(place),
        // Each new replica needs a node of its own.
        Some(RollApplication) => cordoned.is_none() || size.replicas() < size.nodes,
        _ => true,
    };

    // A node has one fault at a time, and none while it is turned off. The API server and the router share one.
    let mut busy = Vec::from_iter(step.stopped_node().map(Some));
    for victim in step.faults.iter().map(|injection| injection.fault.victim()) {
        if busy.contains(&victim) || victim.is_some_and(|place| place >= size.nodes) {
            return false;
        }
        busy.push(victim);
    }
    can_end && (!step.has_guarantees() || is_survivable(step, size))
}

/// Whether the fault can happen during the operation, and leaves a way to serve the clients.
fn is_survivable(step: &Step, size: Size) -> bool {
    let Some(injection) = step.fault() else { return true };
    match (step.operation, injection.fault, injection.fault.victim()) {
        // The victim has the last pod.
        (Some(Drain(node) | Reboot(node) | NewNode(node)), _, Some(victim))
            if size.replicas() == 2 && node != victim =>
        {
            false
        }
        // No API server is left to be paused, or to take a node out.
        (Some(Reboot(node)), SlowApi | FrozenApi | Firewall(_) | Flush(_), _) => !size.is_only_server(node),
        // The isolated controller manager would mark the pods of all healthy nodes as not ready.
        (_, Unplug(victim), _) if injection.is_long() => !size.is_only_server(victim),
        _ => true,
    }
}

/// Of ten steps, seven have a fault during an operation, two only an operation, and one only a fault.
fn draw(random: &mut Xoshiro256PlusPlus, size: Size) -> Step {
    let node = random.random_range(0..size.nodes);
    let edit = random.random();
    let operations = [
        Drain(node),
        Reboot(node),
        Cordon(node),
        NewNode(node),
        RollSpeakers,
        RollOperator,
        RollApplication,
        Overload(node),
        Commit(edit),
        Mistake(edit),
    ];
    let operation = operations[random.random_range(0..operations.len())];

    match random.random_range(0..10_u8) {
        0 => Step { operation: None, faults: vec![draw_fault(random, size)] },
        1 | 2 => Step { operation: Some(operation), faults: Vec::new() },
        _ => Step { operation: Some(operation), faults: vec![draw_fault(random, size)] },
    }
}

/// Of five faults of a node, two are short and one is long.
pub fn draw_fault(random: &mut Xoshiro256PlusPlus, size: Size) -> Injection {
    let victim = random.random_range(0..size.nodes);
    let faults = [
        PowerCut(victim),
        Shutdown(victim),
        Unplug(victim),
        Hang(victim),
        Firewall(victim),
        Flush(victim),
        OtherAnnouncer(victim),
        SlowApi,
        FrozenApi,
        RouterRestart,
    ];
    let fault = faults[random.random_range(0..faults.len())];

    let length = match random.random_range(0..5_u8) {
        _ if fault.victim().is_none() => USUAL_LENGTH,
        0 => LONG_LENGTH,
        1 | 2 => Duration::from_secs(random.random_range(1..=SHORT_LENGTH.as_secs())),
        _ => USUAL_LENGTH,
    };
    Injection { fault, delay: Duration::from_millis(random.random_range(0..MAX_DELAY_MS)), length }
}
