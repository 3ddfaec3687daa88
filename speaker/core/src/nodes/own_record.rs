//! Builds the record in which this node describes itself, and the other input of membership.

use std::collections::BTreeSet;

use super::member_table;
use super::observation::Observation;
use crate::freshness::Deferral;
use crate::mac::Mac;
use crate::membership::MembershipInput;
use crate::view::{Boot, Cause, ELECTION_RULE, MemberRecord, OwnPods, SegmentId};

pub(super) fn membership_input(
    observation: &Observation<'_>,
    boot: Boot,
    is_current: bool,
    deferral: Option<Deferral>,
) -> MembershipInput {
    let mut facts = record(observation, boot, is_current, deferral);
    let Observation { objects, speakers, .. } = observation;
    let configuration = &objects.configuration;
    let mut segments = member_table::heartbeat_segments(&facts, configuration);
    member_table::sort_interfaces(&mut facts, &segments);

    let others = speakers.endpoints.iter().filter(|endpoint| endpoint.node != objects.node);
    let seeds: Vec<_> = others.filter_map(|endpoint| Some((endpoint.node.clone(), endpoint.address?))).collect();
    if member_table::needs_node_network(&facts, configuration, &segments, seeds.iter().map(|seed| seed.1)) {
        segments.insert(SegmentId::NODE_NETWORK);
    }
    MembershipInput {
        facts,
        is_current,
        is_needed: configuration.needs_membership(),
        outbids: configuration.settings.fast_failover.routes,
        segments,
        seeds,
    }
}

fn record(observation: &Observation<'_>, boot: Boot, is_current: bool, deferral: Option<Deferral>) -> MemberRecord {
    let Observation { objects, health, own, .. } = observation;
    let is_drained = health.verdict.cause == Some(Cause::Draining);
    let taken_out = objects.taken_out.get(&objects.node).copied();

    // A cordon announces an eviction, and a node that has returned will soon be current.
    let wants_to_stay = if is_drained { own.is_cordoned } else { deferral == Some(Deferral::Returned) };
    let must_go = own.is_leaving || deferral == Some(Deferral::SteppedDown);
    let serves_own_pods = taken_out.is_none_or(|pods| pods == OwnPods::Answering);

    // The service proxy of a node that is not current may merely lag behind the pods, so the node must not attract
    // their addresses.
    let own_pods = match taken_out {
        _ if health.verdict.cause != Some(Cause::NotForwarding) => None,
        Some(OwnPods::Answering) if !is_current => Some(OwnPods::Unknown),
        own_pods => own_pods,
    };

    MemberRecord {
        interfaces: observation.admitted_links().map(|link| link.interface.clone()).collect(),
        draining: is_drained || own.is_leaving || deferral.is_some(),
        stays_with_pods: wants_to_stay && !must_go && serves_own_pods,
        relays: own.relays,
        kube_proxy: health.verdict.kube_proxy,
        fault: health.verdict.fault,
        boot: Some(boot),
        api_server_not_ready: own.api_server_not_ready,
        own_pods,
        configuration: objects.configuration.number,
        election_rule: ELECTION_RULE,
        port_macs: port_macs(observation),
    }
}

fn port_macs(observation: &Observation<'_>) -> BTreeSet<Mac> {
    let ports = observation.links.iter().filter(|link| link.is_bond_port).map(|link| link.interface.mac);
    ports.filter(|mac| observation.admitted_links().all(|link| link.interface.mac != *mac)).collect()
}
