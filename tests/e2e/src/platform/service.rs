//! Reads a Service's conditions and Warning events, and measures how soon it gets an address and responds.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use crds::names::field_manager::OPERATOR;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Event, Service};
use kube::Api;
use kube::api::ListParams;

use super::{DEFAULT_TIMEOUT, Platform, condition};
use crate::observers::probe::report::Report;
use crate::wait::until;

/// The condition that names a Service's addresses, or why it has none.
pub const ALLOCATED: &str = "lbstack.dev/Allocated";
/// The condition that names the nodes that announce them.
pub const ANNOUNCED: &str = "lbstack.dev/Announced";
/// The condition with the result of the speakers' probes.
pub const REACHABLE: &str = "lbstack.dev/Reachable";
/// The probe interval while waiting for the first response.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

/// The time until a new Service was usable.
#[derive(Clone, Debug)]
pub struct FirstAnswer {
    /// The allocated address.
    pub address: String,
    /// From its creation to the address in its status.
    pub to_address: Duration,
    /// From its creation to the end of the first page at a client.
    pub to_answer: Duration,
}

impl Platform<'_> {
    /// Returns the status, reason and message of a Service's condition, or empty strings if it is absent.
    ///
    /// # Errors
    /// There is no such Service.
    pub fn service_condition(&self, namespace: &str, name: &str, type_: &str) -> Result<(String, String, String)> {
        Ok(condition(&self.lab.get_json(&["service", "-n", namespace, name])?, type_))
    }

    /// Waits until a Service's condition has that reason; returns its status and message.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_reason(&self, (namespace, name): (&str, &str), type_: &str, reason: &str) -> Result<(String, String)> {
        until(&format!("{type_} of {namespace}/{name} to have the reason {reason}"), DEFAULT_TIMEOUT, || {
            let (status, now, message) = self.service_condition(namespace, name, type_)?;
            ensure!(now == reason, "it is {status} {now}: {message}");
            Ok((status, message))
        })
    }

    /// Reason and message of every Warning event that the operator has emitted about a Service. Events about an
    /// earlier Service with the same name do not count.
    ///
    /// # Errors
    /// The Service does not exist, or the events cannot be listed.
    pub fn service_warnings(&self, namespace: &str, name: &str) -> Result<Vec<(String, String)>> {
        let api: Api<Event> = Api::namespaced(self.lab.kube(), namespace);
        let service = self.lab.get_json(&["service", "-n", namespace, name])?;
        let uid = service["metadata"]["uid"].as_str().context("the Service has no uid")?;
        let about = format!("type=Warning,reportingComponent={OPERATOR},involvedObject.uid={uid}");
        let events = self.lab.block_on(api.list(&ListParams::default().fields(&about))).context("listing events")?;
        let summary = |event: Event| (event.reason.unwrap_or_default(), event.message.unwrap_or_default());
        Ok(events.into_iter().map(summary).collect())
    }

    /// Waits for a Warning event with that reason about a Service; returns its message.
    ///
    /// # Errors
    /// [`DEFAULT_TIMEOUT`] expires.
    pub fn wait_warning(&self, namespace: &str, name: &str, reason: &str) -> Result<String> {
        until(&format!("a Warning {reason} about {namespace}/{name}"), DEFAULT_TIMEOUT, || {
            let warnings = self.service_warnings(namespace, name)?;
            let found = warnings.iter().find(|(found, _)| found == reason);
            found.map(|(_, message)| message.clone()).with_context(|| format!("its warnings are {warnings:?}"))
        })
    }

    /// Creates a Service and measures the time to its address and to its first page. Once the address is allocated, the
    /// client opens a new connection every 10 ms.
    ///
    /// # Errors
    /// The address or the page does not arrive within [`DEFAULT_TIMEOUT`].
    pub fn first_answer(&self, service: &Service) -> Result<FirstAnswer> {
        let (to_address, address) = self.service_to_address(service)?;
        let created = Timestamp::now() - to_address;
        let host = if address.contains(':') { format!("[{address}]") } else { address.clone() };
        let probe = self.lab.client().probe(&format!("http://{host}/"), PROBE_INTERVAL)?;
        until(&format!("an answer from {address}"), DEFAULT_TIMEOUT, || {
            ensure!(probe.answered() > 0, "no attempt was answered");
            Ok(())
        })?;
        let first = first_page(&probe.stop()?).context("the probe was answered")?;
        Ok(FirstAnswer { address, to_address, to_answer: first.duration_since(created).unsigned_abs() })
    }
}

/// The time at which the first response was complete.
fn first_page(report: &Report) -> Option<Timestamp> {
    let answered = report.attempts().iter().filter(|attempt| attempt.outcome.is_ok());
    answered.map(|attempt| attempt.at + attempt.latency).min()
}
