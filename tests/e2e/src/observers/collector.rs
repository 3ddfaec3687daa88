//! An OpenTelemetry collector that receives traces over OTLP/gRPC and stores them for tests.
//!
//! It keeps every span that it acknowledges. It does not sample or forward, and accepts no metrics or logs.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use jiff::Timestamp;
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_server::{TraceService, TraceServiceServer};
use opentelemetry_proto::tonic::collector::trace::v1::{ExportTraceServiceRequest, ExportTraceServiceResponse};
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue};
use opentelemetry_proto::tonic::trace::v1 as otlp;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status};

use crate::system::background::Background;
use crate::wait;

/// A running collector.
pub struct Collector {
    url: String,
    spans: Arc<Mutex<Vec<Span>>>,
    // Keeps the server running.
    _background: Background,
}

/// A received span.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The trace ID, in hexadecimal.
    pub trace: String,
    /// Its id, in hexadecimal.
    pub id: String,
    /// Its parent's id; empty for the root of a trace.
    pub parent: String,
    /// Its name.
    pub name: String,
    /// The `service.name` of the exporting process.
    pub service: String,
    /// Its attributes as text; lists and maps are left out.
    pub attributes: BTreeMap<String, String>,
    /// When it began.
    pub start: Timestamp,
    /// When it ended.
    pub end: Timestamp,
}

impl Collector {
    /// Listens on an address of the calling thread's network namespace.
    ///
    /// # Errors
    /// The address cannot be bound.
    pub fn start(address: SocketAddr) -> Result<Self> {
        let background = Background::start("trace-collector")?;
        let incoming = background.block_on(async { TcpIncoming::bind(address) });
        let incoming = incoming.with_context(|| format!("collecting traces on {address}"))?;
        let url = format!("http://{}", incoming.local_addr()?);
        let spans = Arc::new(Mutex::new(Vec::new()));
        let service = TraceServiceServer::new(Receiver { spans: Arc::clone(&spans) });
        background.spawn(async move {
            if let Err(error) = Server::builder().add_service(service).serve_with_incoming(incoming).await {
                tracing::error!(%error, "the trace collector has stopped");
            }
        });
        Ok(Collector { url, spans, _background: background })
    }

    /// The value for `OTEL_EXPORTER_OTLP_ENDPOINT`.
    #[must_use]
    pub fn endpoint(&self) -> &str {
        &self.url
    }

    /// All spans so far, in the order of their arrival.
    #[must_use]
    pub fn spans(&self) -> Vec<Span> {
        self.spans.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Groups the spans by trace and sorts each trace by start time.
    #[must_use]
    pub fn traces(&self) -> BTreeMap<String, Vec<Span>> {
        let mut traces: BTreeMap<String, Vec<Span>> = BTreeMap::new();
        for span in self.spans() {
            traces.entry(span.trace.clone()).or_default().push(span);
        }
        traces.values_mut().for_each(|spans| spans.sort_by_key(|span| span.start));
        traces
    }

    /// Waits for a trace that `matches` accepts. Exporters send in batches, so traces arrive seconds late.
    ///
    /// # Errors
    /// No such trace arrives within `bound`. The error lists the span names of the other traces.
    pub fn wait_for(&self, what: &str, bound: Duration, matches: impl Fn(&[Span]) -> bool) -> Result<Vec<Span>> {
        wait::until(what, bound, || {
            let traces = self.traces();
            if let Some(spans) = traces.values().find(|spans| matches(spans)) {
                return Ok(spans.clone());
            }
            let names = |spans: &[Span]| spans.iter().map(|span| span.name.clone()).collect::<Vec<_>>().join(" > ");
            bail!("traces so far: {:?}", traces.values().map(|spans| names(spans)).collect::<Vec<_>>())
        })
    }
}

struct Receiver {
    spans: Arc<Mutex<Vec<Span>>>,
}

#[tonic::async_trait]
impl TraceService for Receiver {
    async fn export(
        &self,
        request: Request<ExportTraceServiceRequest>,
    ) -> Result<Response<ExportTraceServiceResponse>, Status> {
        let received = request.into_inner().resource_spans.into_iter().flat_map(flatten);
        self.spans.lock().unwrap_or_else(PoisonError::into_inner).extend(received);
        Ok(Response::new(ExportTraceServiceResponse::default()))
    }
}

fn flatten(received: otlp::ResourceSpans) -> Vec<Span> {
    let resource = texts(received.resource.map(|resource| resource.attributes).unwrap_or_default());
    let service = resource.get("service.name").cloned().unwrap_or_default();
    let spans = received.scope_spans.into_iter().flat_map(|scope| scope.spans);
    spans.map(|span| convert(&service, span)).collect()
}

fn convert(service: &str, span: otlp::Span) -> Span {
    Span {
        trace: hex(&span.trace_id),
        id: hex(&span.span_id),
        parent: hex(&span.parent_span_id),
        name: span.name,
        service: service.to_owned(),
        attributes: texts(span.attributes),
        start: instant(span.start_time_unix_nano),
        end: instant(span.end_time_unix_nano),
    }
}

fn texts(attributes: Vec<KeyValue>) -> BTreeMap<String, String> {
    attributes.into_iter().filter_map(|attribute| Some((attribute.key, text(attribute.value?)?))).collect()
}

fn text(value: AnyValue) -> Option<String> {
    if let Some(Value::StringValue(text)) = value.value {
        Some(text)
    } else if let Some(Value::IntValue(number)) = value.value {
        Some(number.to_string())
    } else if let Some(Value::DoubleValue(number)) = value.value {
        Some(number.to_string())
    } else if let Some(Value::BoolValue(flag)) = value.value {
        Some(flag.to_string())
    } else {
        None
    }
}

fn instant(nanoseconds: u64) -> Timestamp {
    Timestamp::from_nanosecond(i128::from(nanoseconds)).unwrap_or(Timestamp::UNIX_EPOCH)
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
