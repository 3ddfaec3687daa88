//! Reads the API server's own metrics.

use anyhow::Result;
use hyper::Request;

use crate::lab::Lab;

/// The API server's metrics at one moment.
#[derive(Debug)]
pub struct ApiMetrics(String);

/// The value of one series.
#[derive(Debug)]
pub struct Sample<'a> {
    /// The metric's name.
    pub name: &'a str,
    /// Its value for these labels.
    pub value: f64,
    labels: &'a str,
}

impl ApiMetrics {
    /// Fetches the metrics.
    ///
    /// # Errors
    /// The API server does not answer.
    pub fn read(lab: &Lab) -> Result<Self> {
        let request = Request::get("/metrics").body(Vec::new())?;
        Ok(Self(lab.block_on(lab.kube().request_text(request))?))
    }

    /// The series that have labels, except the buckets of histograms.
    pub fn samples(&self) -> impl Iterator<Item = Sample<'_>> {
        self.0.lines().filter(|line| !line.contains("_bucket{")).filter_map(|line| {
            let (name, rest) = line.split_once('{')?;
            let (labels, value) = rest.rsplit_once("} ")?;
            Some(Sample { name, value: value.parse().ok()?, labels })
        })
    }
}

impl Sample<'_> {
    /// The value of a label, which is empty if the series lacks it.
    #[must_use]
    pub fn label(&self, key: &str) -> &str {
        let value = self.labels.split(',').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='));
        value.unwrap_or_default().trim_matches('"')
    }

    /// Whether the series counts open watches.
    #[must_use]
    pub fn counts_watches(&self) -> bool {
        self.name == "apiserver_longrunning_requests" && self.label("verb") == "WATCH"
    }
}
