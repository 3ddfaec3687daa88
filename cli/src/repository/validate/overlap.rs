//! Finds addresses that two clusters of one repository would both give out. No operator can see that.

use gitops::cluster::Root;
use gitops::tree::name_of;

use crate::output::list;
use crate::repository::desired::Desired;
use crate::repository::finding::Finding;

/// On a stack, with the value `true`: its pools may overlap those of other clusters, as for anycast or separate networks.
const ALLOW_OVERLAP: &str = "lbstack.dev/allow-cluster-overlap";

/// One warning for each pair of clusters with common addresses. Each cluster comes with the root that has its stack.
pub(super) fn warnings(clusters: &[(&Root, Desired)]) -> Vec<Finding> {
    // Stacks in one directory are alternatives, and so is one that nothing applies beside one that is applied.
    let is_beside = |a: &Root, b: &Root| a.home == b.home && a.destination == b.destination;
    let is_alone = |root: &Root| clusters.iter().filter(|(other, _)| is_beside(root, other)).count() == 1;
    let clusters: Vec<_> = clusters.iter().filter(|(root, _)| is_alone(root)).collect();
    let mut found = Vec::new();
    for (index, (root, later)) in clusters.iter().enumerate() {
        let others = clusters[..index].iter().filter(|(other, _)| other.is_applied == root.is_applied);
        found.extend(others.filter_map(|(other, earlier)| warning(other, earlier, later)));
    }
    found
}

fn warning(root: &Root, earlier: &Desired, later: &Desired) -> Option<Finding> {
    let stacks = [&earlier.stack()?.document, &later.stack()?.document];
    let is_allowed = stacks.iter().any(|stack| stack.value["metadata"]["annotations"][ALLOW_OVERLAP] == "true");
    let (theirs, ours) = (earlier.ranges(), later.ranges());
    let common: Vec<_> =
        ours.iter().flat_map(|range| theirs.iter().filter_map(|other| range.intersection(other))).collect();
    let other = root.destination.clone().unwrap_or_else(|| name_of(&root.home));
    let fix = format!("change one pool, or annotate a stack with {ALLOW_OVERLAP}: \"true\"");
    let message = format!("{} is also in a pool of the cluster at {other}; {fix}", list(&common));
    let finding = Finding { place: later.stack()?.place_of("spec.pools"), ..Finding::error(stacks[1], "", message) };
    (!is_allowed && !common.is_empty()).then(|| finding.into_warning())
}
