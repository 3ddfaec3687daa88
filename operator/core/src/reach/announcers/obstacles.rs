//! Explains why no node announces an address on a path.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crds::names::label::EXCLUDE_FROM_LOAD_BALANCERS;
use crds::speaker::Protocol;
use resolved::{Family, Labels, any_matches};

use super::{Announcers, Speaker};
use crate::address::ServiceKey;
use crate::reach::Path;
use crate::text::{listed, named};

impl Announcers<'_, '_> {
    /// One sentence for each path of `protocol` that selects the address, and on which no node announces it.
    pub fn obstacles(
        &mut self,
        address: IpAddr,
        holders: &[(&ServiceKey, Labels)],
        protocol: Protocol,
    ) -> BTreeSet<String> {
        let (reach, ignores_label) = (self.reach, self.ignores_exclude_label(holders));
        let Some(speakers) = &self.speakers else { return BTreeSet::new() };
        let advertisements = reach.advertisements(address, &Vec::from_iter(holders.iter().map(|it| it.1.clone())));
        let of_protocol = advertisements.into_iter().filter(|it| it.protocol() == protocol);
        let mut found = BTreeSet::new();
        for path in of_protocol.flat_map(|it| reach.paths(it, Family::of(address))) {
            let key = (path.advertisement.name, path.advertisement.origin, path.way());
            let unmatched = self.unmatched.entry(key).or_insert_with(|| unmatched_selector(path, speakers)).clone();
            let admitted = speakers.iter().filter(|it| selects(path, it) && (ignores_label || !it.is_excluded));
            found.extend(unmatched.or_else(|| unfit_nodes(path, address, &Vec::from_iter(admitted))));
        }
        found
    }
}

fn selects(path: Path<'_, '_>, speaker: &Speaker<'_>) -> bool {
    path.node_selectors().iter().all(|selectors| any_matches(selectors, &speaker.labels))
}

fn unmatched_selector(path: Path<'_, '_>, speakers: &[Speaker<'_>]) -> Option<String> {
    if speakers.is_empty() {
        return Some("speakers.nodeSelector, affinity and controlPlane leave no node with a speaker".to_owned());
    }
    let owners = [path.advertisement.to_string(), path.way().to_string()];
    let mut lists = owners.iter().zip(path.node_selectors());
    let Some((owner, selectors)) = lists.find(|(_, list)| !speakers.iter().any(|it| any_matches(list, &it.labels)))
    else {
        let are_disjoint = !speakers.iter().any(|speaker| selects(path, speaker));
        return are_disjoint
            .then(|| format!("the nodeSelectors of {} have no node in common", owners.join(" and of ")));
    };
    let mut requirements = selectors.iter().flat_map(|selector| &selector.requirements);
    let written = listed(&Vec::from_iter(requirements.clone().map(ToString::to_string)));
    let unmet = requirements.find(|requirement| !speakers.iter().any(|it| requirement.holds(&it.labels)));
    let labels = speakers.iter().flat_map(|it| it.labels.iter()).map(|(key, value)| format!("{key}={value}"));
    let hint = unmet.map(|unmet| nearest(&unmet.to_string(), labels)).unwrap_or_default();
    Some(format!("the nodeSelectors of {owner} ({written}) match no node with a speaker{hint}"))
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
    let missing = match wanted.first() {
        Some(first) => named("interface", wanted) + &nearest(first, present),
        None => "an interface for the address that speakers.excludeInterfaces leaves".to_owned(),
    };
    Some(format!("no node that {advertisement} selects has {missing}"))
}

fn nearest(written: &str, present: impl Iterator<Item = impl AsRef<str> + Ord>) -> String {
    let nearest = BTreeSet::from_iter(present).into_iter().min_by_key(|it| strsim::osa_distance(written, it.as_ref()));
    nearest.map(|nearest| format!("; the nearest match is {}", nearest.as_ref())).unwrap_or_default()
}
