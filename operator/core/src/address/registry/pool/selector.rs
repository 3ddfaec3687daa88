//! Converts the selectors of a pool to kube's [`Selector`] once, because the allocator matches them in every decision.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::Selector;

/// Drops a selector with an unknown operator, so that a mistake never opens a pool to every Service.
pub(super) fn compile(selectors: &[LabelSelector]) -> Vec<Selector> {
    let convert = |mut selector: LabelSelector| {
        // kube rejects `In` and `NotIn` without `values`. A pool treats that as an empty list.
        for expression in selector.match_expressions.iter_mut().flatten() {
            expression.values.get_or_insert_default();
        }
        Selector::try_from(selector).ok()
    };
    selectors.iter().cloned().filter_map(convert).collect()
}

#[cfg(test)]
mod tests;
