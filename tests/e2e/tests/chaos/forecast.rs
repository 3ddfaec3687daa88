//! Asks `lbstack status` before a plain drain or death, and finds the clients that lose more than it has predicted.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use e2e::observers::checker::Span;
use e2e::observers::probe::report::Attempt;
use e2e::observers::probe::udp::Ports;
use jiff::Timestamp;
use serde_json::Value;
use steps::limits::FAILOVER;
use steps::{Fault, Operation, Step};

use super::world::{APP, Target, World};
use crate::bgp::cluster::items;

pub(super) struct Prediction {
    pub(super) node: String,
    /// The key of the event in each forecast.
    event: &'static str,
    forecasts: Value,
}

impl Prediction {
    /// Returns `None` for any other step.
    pub(super) fn read(world: &World<'_>, step: &Step) -> Result<Option<Self>> {
        let (event, place) = match (step.operation, step.fault().map(|injection| injection.fault)) {
            (Some(Operation::Drain(place)), None) => ("drain", place),
            (None, Some(Fault::PowerCut(place) | Fault::Unplug(place))) => ("death", place),
            _ => return Ok(None),
        };
        let mut status: Value =
            serde_json::from_str(&world.platform.shows(&["status", "-o", "json"], &[])?).context("the status")?;
        let prediction = Self { node: world.node(place), event, forecasts: status["forecasts"].take() };
        for target in &world.targets {
            ensure!(prediction.forecast(target).is_some(), "the status has no forecast for {}", target.service);
        }
        world.lab.log(format_args!("forecasts: {}", prediction.forecasts));
        Ok(Some(prediction))
    }

    /// Whether the open connections to the pods on other nodes must survive.
    pub(super) fn keeps_connections(&self, target: &Target) -> bool {
        self.cost(target).is_none_or(|cost| cost["breaksConnections"] == false)
    }

    /// Whether a failed attempt is within the forecast, which says nothing about the time after the `event`.
    pub(super) fn covers(
        &self,
        target: &Target,
        attempt: &Attempt,
        event: Span,
        new_pod_at: Option<Timestamp>,
    ) -> bool {
        // In a drain, a flow ends with its pod, like an open connection.
        if attempt.end() > event.to || (self.event == "drain" && target.udp == Some(Ports::Same)) {
            return true;
        }

        let Some(cost) = self.cost(target) else { return false };
        match cost["until"].as_str() {
            _ if cost["strandsFlows"] == true && target.udp == Some(Ports::Same) => true,
            Some("PodIsReady") => new_pod_at.is_none_or(|ready| attempt.at <= ready + FAILOVER),
            Some(_) => true,
            None => attempt.at <= event.from + Duration::from_secs(cost["seconds"].as_u64().unwrap_or(0)),
        }
    }

    fn forecast(&self, target: &Target) -> Option<&Value> {
        items(&self.forecasts).find(|forecast| forecast["service"] == format!("{APP}/{}", target.service))
    }

    fn cost(&self, target: &Target) -> Option<&Value> {
        items(&self.forecast(target)?[self.event]).find(|cost| items(&cost["nodes"]).any(|node| *node == self.node))
    }
}
