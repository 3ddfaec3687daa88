//! Explains why no node announces an address, or connects to a peer.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use crds::speaker::Protocol;
use resolved::{Family, Labels, Selector, any_matches};

use super::{Announcers, Speaker};
use crate::address::ServiceKey;
use crate::reach::{Path, Peer, Reach, Way};
use crate::text::{listed, named};

const SPEAKER: &str = "node with a speaker";

impl<'r, 'a> Announcers<'r, 'a> {
    /// The paths of `protocol` on which some node announces the address, and one sentence for each path that selects the
    /// address in vain.
    pub fn assess(
        &mut self,
        address: IpAddr,
        holders: &[(&ServiceKey, Labels)],
        protocol: Protocol,
    ) -> (Vec<Path<'r, 'a>>, BTreeSet<String>) {
        let (reach, ignores_label) = (self.reach, self.ignores_exclude_label(holders));
        let advertisements = reach.advertisements(address, &Vec::from_iter(holders.iter().map(|it| it.1.clone())));
        let of_protocol = advertisements.into_iter().filter(|it| it.protocol() == protocol);
        let paths = of_protocol.flat_map(|it| reach.paths(it, Family::of(address)));
        let Some(speakers) = &self.speakers else { return (paths.collect(), BTreeSet::new()) };
        let (mut working, mut obstacles) = (Vec::new(), BTreeSet::new());
        for path in paths {
            let key = (path.advertisement.name, path.advertisement.origin, path.way());
            let unmatched = self.unmatched.entry(key).or_insert_with(|| unmatched_selector(path, speakers)).clone();
            let admitted = speakers.iter().filter(|it| selects(path, it) && (ignores_label || !it.is_excluded));
            match unmatched.or_else(|| unfit_nodes(path, address, &Vec::from_iter(admitted))) {
                Some(obstacle) => _ = obstacles.insert(obstacle),
                None => working.push(path),
            }
        }
        (working, obstacles)
    }

    /// Why no node connects to the peer, if none does.
    #[must_use]
    pub fn why_no_session(&self, peer: &Peer<'_>) -> Option<String> {
        unmatched_nodes(&Way::Peer(peer.name()).to_string(), &peer.resolved.node_selectors, self.speakers.as_ref()?)
    }
}

impl Reach<'_> {
    /// Why an address has no path of `protocol`, whatever the nodes are.
    pub(crate) fn why_no_path(&self, address: IpAddr, holders: &[(&ServiceKey, Labels)], protocol: Protocol) -> String {
        let (pool, family) = (self.pool(address).map_or("", |pool| &pool.name), Family::of(address));
        let labels = Vec::from_iter(holders.iter().map(|it| &it.1));
        let causes = self.of_protocol(protocol).filter(|it| it.has_pool(pool)).filter_map(|it| {
            let is_peerless = self.paths(it, family).next().is_none();
            unmatched(&format!("serviceSelectors of {it}"), &it.services, "Service with that address", &labels)
                .or_else(|| is_peerless.then(|| format!("{it} has no peer that gets {family} routes")))
        });
        let causes = Vec::from_iter(causes);
        let kind = if protocol == Protocol::Bgp { "BGPAdvertisement" } else { "L2Advertisement" };
        if causes.is_empty() { format!("no {kind} announces pool {pool}") } else { listed(&causes) }
    }
}

fn selects(path: Path<'_, '_>, speaker: &Speaker<'_>) -> bool {
    path.node_selectors().iter().all(|selectors| any_matches(selectors, &speaker.labels))
}

fn unmatched_selector(path: Path<'_, '_>, speakers: &[Speaker<'_>]) -> Option<String> {
    let owners = [path.advertisement.to_string(), path.way().to_string()];
    let mut lists = owners.iter().zip(path.node_selectors());
    lists.find_map(|(owner, selectors)| unmatched_nodes(owner, selectors, speakers)).or_else(|| {
        let are_disjoint = !speakers.iter().any(|speaker| selects(path, speaker));
        are_disjoint.then(|| format!("the nodeSelectors of {} have no node in common", owners.join(" and of ")))
    })
}

fn unmatched_nodes(owner: &str, selectors: &[Selector], speakers: &[Speaker<'_>]) -> Option<String> {
    if speakers.is_empty() {
        return Some(format!("speakers.nodeSelector, affinity, tolerations and controlPlane leave no {SPEAKER}"));
    }
    let labels = Vec::from_iter(speakers.iter().map(|it| &it.labels));
    unmatched(&format!("nodeSelectors of {owner}"), selectors, SPEAKER, &labels)
}

/// Describes the selectors in `field`, if they match none of the `objects`.
fn unmatched(field: &str, selectors: &[Selector], noun: &str, objects: &[&Labels]) -> Option<String> {
    if objects.iter().any(|labels| any_matches(selectors, labels)) {
        return None;
    }
    let mut requirements = selectors.iter().flat_map(|selector| &selector.requirements);
    let written = listed(&Vec::from_iter(requirements.clone().map(ToString::to_string)));
    let unmet = requirements.find(|requirement| !objects.iter().any(|labels| requirement.holds(labels)));
    let labels = objects.iter().flat_map(|labels| labels.iter()).map(|(key, value)| format!("{key}={value}"));
    let hint = unmet.map(|unmet| nearest(&unmet.to_string(), labels)).unwrap_or_default();
    Some(format!("the {field} ({written}) match no {noun}{hint}"))
}

/// `admitted` are the nodes that the path selects and that the exclude label leaves.
fn unfit_nodes(path: Path<'_, '_>, address: IpAddr, admitted: &[&Speaker<'_>]) -> Option<String> {
    let (advertisement, wanted) = (path.advertisement, path.interfaces());
    if admitted.is_empty() {
        return Some(format!("every node that {advertisement} selects has the label {EXCLUDE_FROM_LOAD_BALANCERS}"));
    }
    if path.peer.is_some() || admitted.iter().any(|speaker| speaker.can_answer(address, &[wanted])) {
        return None;
    }
    let present = admitted.iter().flat_map(|it| it.interfaces.iter().flatten()).map(|it| it.name);
    let names = wanted.names();
    let parts = names.first().map(|_| named("interface", names)).into_iter().chain(wanted.describe_patterns());
    let missing = match names.iter().map(String::as_str).chain(wanted.patterns()).next() {
        Some(first) => {
            let hint = if names.is_empty() { among(present) } else { nearest(first, present) };
            Vec::from_iter(parts).join(" or ") + &hint
        }
        None => "an interface for the address that speakers.excludeInterfaces leaves".to_owned(),
    };
    Some(format!("no node that {advertisement} selects has {missing}"))
}

/// A pattern has no nearest match, so its hint lists the interfaces.
fn among<'a>(present: impl Iterator<Item = &'a str>) -> String {
    let names = Vec::from_iter(BTreeSet::from_iter(present).into_iter().map(str::to_owned));
    if names.is_empty() { String::new() } else { format!("; those nodes have {}", listed(&names)) }
}

fn nearest(written: &str, present: impl Iterator<Item = impl AsRef<str> + Ord>) -> String {
    let nearest = BTreeSet::from_iter(present).into_iter().min_by_key(|it| strsim::osa_distance(written, it.as_ref()));
    nearest.map(|nearest| format!("; the nearest match is {}", nearest.as_ref())).unwrap_or_default()
}
