//! Explains why no node announces an address.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use crds::speaker::Protocol;
use ipnet::IpNet;
use resolved::paths::Obstacle;
use resolved::{Family, Labels, Operator, Requirement, Selector, any_matches};

use super::{Announcement, Announcers, Holders, Speaker, SpeakerNodes, admits};
use crate::reach::{Path, Reach};
use crate::text::{listed, named};

const SPEAKER: &str = "node with a speaker";

impl<'r> Announcers<'r> {
    /// One sentence for each path of `protocol` that selects the address in vain, or names a missing interface.
    pub(super) fn obstacles(
        &self,
        address: IpAddr,
        protocol: Protocol,
        found: &Announcement<'r>,
    ) -> Vec<(Path<'r, 'r>, String)> {
        let SpeakerNodes { reach, speakers, are_known, .. } = self.nodes;
        let of_node = |at: usize| match protocol {
            Protocol::Layer2 => found.paths.layer2.nodes[at].as_ref().err().copied(),
            Protocol::Bgp => found.paths.bgp.nodes[at].as_ref().err().copied(),
        };
        let explain = |path| {
            let nodes = speakers.iter().enumerate().map(|(at, speaker)| (speaker, of_node(at)));
            let admitted = nodes.filter(|(it, obstacle)| selects(path, it) && *obstacle != Some(Obstacle::Excluded));
            let admitted = Vec::from_iter(admitted);
            let text = unmatched_selector(path, speakers)
                .or_else(|| missing_subnet(path, found.paths.subnet?, &admitted))
                .or_else(|| unfit_nodes(path, &admitted))?;
            Some((path, text))
        };
        let advertisements = found.advertisements.iter().filter(|it| *are_known && it.protocol() == protocol);
        advertisements.flat_map(|it| reach.paths(it, Family::of(address))).filter_map(explain).collect()
    }
}

impl Reach<'_> {
    /// Why advertisements of its pool give an address no path of `protocol`, whatever the nodes are.
    pub(super) fn why_no_path(&self, address: IpAddr, holders: &Holders<'_>, protocol: Protocol) -> BTreeSet<String> {
        let (pool, family) = (self.pool(address).map_or("", |pool| &pool.name), Family::of(address));
        let labels = Vec::from_iter(holders.iter().map(|it| &it.1));
        let causes = self.of_protocol(protocol).filter(|it| it.has_pool(pool)).filter_map(|it| {
            let is_peerless = self.paths(it, family).next().is_none();
            unmatched(&format!("serviceSelectors of {it}"), &it.services, "Service with that address", &labels)
                .or_else(|| is_peerless.then(|| format!("{it} has no peer that gets {family} routes")))
        });
        causes.collect()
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
    let written =
        listed(&Vec::from_iter(requirements.clone().map(|it| crds::quote::name(&it.to_string()).into_owned())));
    let unmet = requirements.find(|requirement| !objects.iter().any(|labels| requirement.holds(labels)));
    let hint = unmet.and_then(|unmet| nearest_label(unmet, objects)).unwrap_or_default();
    Some(format!("the {field} ({written}) match no {noun}{hint}"))
}

/// Suggests a label whose key or value is similar to that of the requirement.
fn nearest_label(unmet: &Requirement, objects: &[&Labels]) -> Option<String> {
    let has_similar_value = |value: &str| match &unmet.operator {
        Operator::In(values) => values.iter().any(|written| is_similar(written, value)),
        Operator::NotIn(_) | Operator::Exists | Operator::DoesNotExist => false,
    };
    let labels = objects.iter().flat_map(|labels| labels.iter());
    let similar = labels.filter(|(key, value)| is_similar(&unmet.key, key) || has_similar_value(value));
    nearest(&unmet.to_string(), similar.map(|(key, value)| format!("{key}={value}")))
}

/// Whether one text may be a typo of the other. It may have one wrong character in four, and at most two.
fn is_similar(written: &str, present: &str) -> bool {
    strsim::osa_distance(&written.to_lowercase(), &present.to_lowercase()) <= (written.len() / 4).min(2)
}

fn missing_subnet(path: Path<'_, '_>, subnet: IpNet, admitted: &[(&Speaker<'_>, Option<Obstacle>)]) -> Option<String> {
    let are_outside = !admitted.is_empty() && admitted.iter().all(|(_, it)| *it == Some(Obstacle::OffSubnet));
    are_outside.then(|| format!("no node that {} selects has an interface in subnet {subnet}", path.advertisement))
}

/// `admitted` are the nodes that the path selects and that the exclude label leaves.
fn unfit_nodes(path: Path<'_, '_>, admitted: &[(&Speaker<'_>, Option<Obstacle>)]) -> Option<String> {
    let (advertisement, wanted) = (path.advertisement, path.interfaces());
    if admitted.is_empty() {
        return Some(format!("every node that {advertisement} selects has the label {EXCLUDE_FROM_LOAD_BALANCERS}"));
    }
    if path.peer.is_some() || admitted.iter().any(|(speaker, _)| speaker.interfaces.is_none()) {
        return None;
    }
    let present = BTreeSet::from_iter(admitted.iter().flat_map(|(speaker, _)| speaker.interface_names()));
    let names = Vec::from_iter(wanted.names().iter().filter(|name| !present.contains(name.as_str())).cloned());
    let answers =
        admitted.iter().any(|(_, obstacle)| obstacle.is_none()) && present.iter().any(|it| admits(wanted, it));
    if answers && names.is_empty() {
        return None;
    }
    let (present, patterns) = (present.iter().copied(), wanted.describe_patterns().filter(|_| !answers));
    let parts = names.first().map(|_| named("interface", &names)).into_iter().chain(patterns);
    let missing = match names.iter().map(String::as_str).chain(wanted.patterns()).next() {
        Some(first) => {
            let similar = present.clone().filter(|name| !names.is_empty() && is_similar(first, name));
            let hint = nearest(first, similar).unwrap_or_else(|| among(present));
            Vec::from_iter(parts).join(" or ") + &hint
        }
        None => "an interface for the address that speakers.excludeInterfaces leaves".to_owned(),
    };
    Some(format!("no node that {advertisement} selects has {missing}"))
}

/// The hint for a pattern, and for a name that no interface resembles.
fn among<'a>(present: impl Iterator<Item = &'a str>) -> String {
    let names = Vec::from_iter(BTreeSet::from_iter(present).into_iter().map(str::to_owned));
    if names.is_empty() { String::new() } else { format!("; those nodes have {}", listed(&names)) }
}

fn nearest(written: &str, present: impl Iterator<Item = impl AsRef<str> + Ord>) -> Option<String> {
    let nearest = BTreeSet::from_iter(present).into_iter().min_by_key(|it| strsim::osa_distance(written, it.as_ref()));
    nearest.map(|nearest| format!("; the nearest match is {}", nearest.as_ref()))
}
