//! The metrics registry, and the metrics that every component has.
//!
//! lbstack's metrics have the prefix `lbstack_`. Process metrics use the standard `process_…` names, so that existing
//! dashboards find them.

use std::fmt;

use prometheus_client::registry::{Metric, Registry};
use prometheus_client::{encoding::text, metrics::info::Info};

mod process;

/// The content type of [`Metrics::encode`]'s text.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The registry of this process.
#[derive(Debug)]
pub struct Metrics {
    root: Registry,
}

impl Metrics {
    /// A registry with `lbstack_build_info` and the process's own metrics; `component` is `operator` or `speaker`.
    #[must_use]
    pub fn new(component: &'static str) -> Self {
        let mut metrics = Self { root: Registry::default() };
        let build = Info::new([("component", component), ("version", env!("CARGO_PKG_VERSION"))]);
        metrics.registry().register("build", "Component and version of this binary", build);
        metrics.root.register_collector(Box::new(process::ProcessMetrics));
        metrics
    }

    /// The registry for the component's metrics, which adds the prefix `lbstack_`.
    pub fn registry(&mut self) -> &mut Registry {
        self.root.sub_registry_with_prefix("lbstack")
    }

    /// All metrics as OpenMetrics text.
    ///
    /// # Errors
    /// When a collector fails to render itself.
    pub fn encode(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        text::encode(&mut text, &self.root)?;
        Ok(text)
    }
}

/// Creates a counter, a gauge or a family of them, and registers it.
pub fn register<M: Metric + Default + Clone>(registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

#[cfg(test)]
mod tests;
