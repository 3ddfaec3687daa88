//! Finds the clusters of two versions, and the one to which the live Services belong.

use operator_core::address::ServiceFacts;
use serde_json::Value;

use super::revision::{Reader, Version};
use crate::desired::Desired;
use crate::finding::Finding;
use crate::repository::Contents;
use crate::repository::layout::{Cluster, Layout, best};

/// One cluster in both versions.
pub(super) struct Change {
    /// Its index in the layout.
    pub(super) index: usize,
    /// `None` if the repository has only one cluster.
    pub(super) name: Option<String>,
    pub(super) old: Desired,
    pub(super) new: Desired,
    /// Something that was read for it differs between the versions.
    pub(super) is_touched: bool,
}

/// Reads both versions. If the reader has a path, that is one cluster.
pub(super) fn read(
    reader: &mut Reader<'_>,
    base: &Version<'_>,
    head: &Version<'_>,
) -> anyhow::Result<(Layout, Vec<Change>)> {
    let [old, new] = reader.read_both(base, head)?;
    let mut layout = Layout::of_both(&old, &new);
    if layout.clusters.is_empty() || reader.is_one_cluster() {
        layout.clusters = vec![Cluster::default()];
    }
    let change = |index| {
        let (old, new) = (layout.contents(index, &old), layout.contents(index, &new));
        let name = layout.name(index).display().to_string();
        let name = (layout.clusters.len() > 1).then(|| if name.is_empty() { ".".to_owned() } else { name });
        Change { index, name, is_touched: differ(&old, &new), old: reader.collect(old), new: reader.collect(new) }
    };
    let changes = (0..layout.clusters.len()).map(change).collect();
    Ok((layout, changes))
}

fn differ(old: &Contents, new: &Contents) -> bool {
    fn values(contents: &Contents) -> impl Iterator<Item = &Value> {
        let documents = contents.entries.iter().flat_map(|entry| entry.values.iter().chain([&entry.document]));
        documents.map(|document| &document.value).chain(contents.unread.iter().map(|unread| &unread.shape))
    }
    let problems = |contents: &Contents| (contents.app_findings.len(), contents.installations.len());
    // A configuration that cannot be read may have changed.
    let is_unreadable = new.findings.iter().any(Finding::is_error);
    is_unreadable || values(old).ne(values(new)) || problems(old) != problems(new)
}

/// The index of the cluster whose pools hold the most addresses of live Services, if one stands out.
pub(super) fn live_one(changes: &[Change], live: &[ServiceFacts]) -> Option<usize> {
    let score = |change: &Change| {
        let ranges = change.old.ranges();
        let held = live.iter().flat_map(|facts| &facts.status.addresses);
        let in_pools = held.filter(|address| ranges.iter().any(|range| range.contains(**address))).count();
        (in_pools, !change.old.objects.is_empty() || !change.new.objects.is_empty())
    };
    if let [only] = best(changes, score)[..] { Some(changes[only].index) } else { None }
}
