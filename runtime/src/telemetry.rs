//! Logging, and trace export over OTLP.
//!
//! - Traces are exported only if `OTEL_EXPORTER_OTLP_ENDPOINT` or `OTEL_EXPORTER_OTLP_TRACES_ENDPOINT` is set. The
//!   standard OpenTelemetry environment variables configure the rest.
//! - Only spans with the target [`TRACED`] are exported. A task's span lasts as long as the process, so exporting it
//!   would create one endless trace.
//! - A log line inside an exported span includes its `trace_id` and `span_id`.
//! - Do not give a span a field called `name`: JSON lines use that key for the span's own name.

use std::{env, thread, time::Duration};

use opentelemetry::{KeyValue, trace::TracerProvider};
use opentelemetry_otlp::{
    ExporterBuildError, SpanExporter, WithExportConfig, WithTonicConfig, tonic_types::transport::ClientTlsConfig,
};
use opentelemetry_sdk::{Resource, trace::SdkTracerProvider};
use tokio::{sync::oneshot, time::timeout};
use tracing_subscriber::{
    EnvFilter, Layer, Registry,
    filter::{FilterFn, LevelFilter, ParseError},
    fmt::{MakeWriter, format::JsonFields},
    layer::SubscriberExt,
    util::{SubscriberInitExt, TryInitError},
};

use self::log_line::LogLine;

mod log_line;

/// The target of spans that are exported as OpenTelemetry spans.
///
/// A reconcile, an allocation or a takeover opens one with `parent: None` or inside a span that is not exported, and so
/// starts a trace; the steps within, down to the write, open theirs inside it:
///
/// ```
/// let reconcile = tracing::info_span!(target: runtime::telemetry::TRACED, "reconcile", stack = "lbstack");
/// ```
pub const TRACED: &str = "lbstack::traced";

/// How long shutdown waits for pending spans to reach the collector.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(300);

/// Turns off the Kubernetes client's logs by default, because the caller of a failed request logs the error itself.
const QUIET: &str = "kube_client::client=off,kube_runtime::watcher=off";

/// The log format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    /// One JSON object per line.
    Json,
    /// Human-readable text.
    Human,
}

/// The logging flags of every long-running subcommand.
#[derive(Debug, Clone, clap::Args)]
pub struct LogArgs {
    /// The log format.
    #[arg(long, env = "LBSTACK_LOG_FORMAT", value_enum, default_value = "json", help_heading = "Logs")]
    pub log_format: LogFormat,
    /// The minimum log level (error, warn, info, debug, trace), or directives such as `info,kube_client::client=debug`.
    #[arg(long, env = "LBSTACK_LOG_LEVEL", default_value = "info", value_name = "LEVEL", help_heading = "Logs")]
    pub log_level: String,
}

/// The source of the logs and traces.
#[derive(Debug, Clone)]
pub struct Identity {
    /// `service.name` of the traces: `lbstack-operator` or `lbstack-speaker`.
    pub service: &'static str,
    /// The pod's name, if known.
    pub instance: Option<String>,
    /// The node's name, if known.
    pub node: Option<String>,
}

/// Why logs or traces could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    /// The log level is invalid.
    #[error("--log-level {value:?} is neither a level (error, warn, info, debug, trace) nor a list of directives")]
    Level {
        /// The given value.
        value: String,
        /// The parser's error, or `None` for a bare word, which the parser would accept as a module name.
        source: Option<ParseError>,
    },
    /// The exporter rejected its settings.
    #[error("cannot export traces to OTEL_EXPORTER_OTLP_ENDPOINT={endpoint:?}")]
    Exporter {
        /// The endpoint as given.
        endpoint: String,
        /// The exporter's error.
        source: ExporterBuildError,
    },
    /// Another part of this process has installed a subscriber.
    #[error("logging is already initialized in this process")]
    Twice(#[from] TryInitError),
}

/// A handle to the trace exporter. Call [`Telemetry::shutdown`] before exiting, or the most recent traces are lost.
#[derive(Debug)]
#[must_use = "traces of the last seconds are lost without `shutdown`"]
pub struct Telemetry {
    provider: Option<SdkTracerProvider>,
}

/// Initializes logging for the process, and trace export if a collector is configured.
///
/// Must be called inside a tokio runtime, which runs the exporter's connection.
///
/// # Errors
/// Fails if the level or the collector's address is invalid, or if it is called twice.
pub fn start(args: &LogArgs, identity: &Identity) -> Result<Telemetry, TelemetryError> {
    let logs = log_layer(args, std::io::stderr)?;
    let endpoint = endpoint();
    let provider = endpoint.as_deref().map(|endpoint| exporting_provider(endpoint, identity)).transpose()?;
    tracing_subscriber::registry().with(logs).with(provider.as_ref().map(trace_layer)).try_init()?;
    if let Some(endpoint) = endpoint {
        tracing::info!(endpoint, "exporting traces");
    }
    Ok(Telemetry { provider })
}

impl Telemetry {
    /// Flushes pending spans and stops the exporter. It waits only briefly for an unreachable collector, and logs
    /// errors because the process is exiting anyway.
    pub async fn shutdown(self) {
        let Some(provider) = self.provider else { return };
        let (done, flushed) = oneshot::channel();
        // The exporter needs this runtime to send, so the flush must not block the runtime's thread. It runs on a plain
        // thread, which the runtime does not wait for.
        let flush = move || done.send(provider.shutdown_with_timeout(FLUSH_TIMEOUT));
        // If the thread cannot start, `done` is dropped and the wait below fails.
        let _ = thread::Builder::new().spawn(flush);
        match timeout(FLUSH_TIMEOUT, flushed).await {
            Ok(Ok(Ok(()))) => {}
            Ok(Ok(Err(error))) => tracing::warn!(%error, "cannot flush traces"),
            Ok(Err(_)) | Err(_) => tracing::warn!("timed out flushing traces"),
        }
    }
}

fn endpoint() -> Option<String> {
    ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"]
        .into_iter()
        .filter_map(|name| env::var(name).ok())
        .find(|value| !value.is_empty())
}

fn exporting_provider(endpoint: &str, identity: &Identity) -> Result<SdkTracerProvider, TelemetryError> {
    let mut exporter = SpanExporter::builder().with_tonic().with_endpoint(endpoint);
    if endpoint.starts_with("https:") {
        // The image holds no certificates of its own.
        exporter = exporter.with_tls_config(ClientTlsConfig::new().with_webpki_roots());
    }
    let exporter =
        exporter.build().map_err(|source| TelemetryError::Exporter { endpoint: endpoint.to_owned(), source })?;
    Ok(SdkTracerProvider::builder().with_batch_exporter(exporter).with_resource(resource(identity)).build())
}

/// OpenTelemetry's semantic conventions for service and Kubernetes attributes.
fn resource(identity: &Identity) -> Resource {
    let named = [
        ("service.instance.id", identity.instance.as_ref()),
        ("k8s.pod.name", identity.instance.as_ref()),
        ("k8s.node.name", identity.node.as_ref()),
    ];
    Resource::builder()
        .with_service_name(identity.service)
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(named.into_iter().filter_map(|(key, value)| Some(KeyValue::new(key, value?.clone()))))
        .build()
}

fn trace_layer<S>(provider: &SdkTracerProvider) -> impl Layer<S> + use<S>
where
    S: tracing::Subscriber + for<'a> tracing_subscriber::registry::LookupSpan<'a>,
{
    // Export only spans: copying every log line into its span would double the traffic.
    let only_traced = FilterFn::new(|metadata| metadata.is_span() && metadata.target() == TRACED);
    tracing_opentelemetry::layer()
        .with_tracer(provider.tracer("lbstack"))
        .with_location(false)
        .with_threads(false)
        .with_filter(only_traced)
}

fn log_layer<W>(args: &LogArgs, writer: W) -> Result<impl Layer<Registry> + use<W>, TelemetryError>
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let refused = |source| TelemetryError::Level { value: args.log_level.clone(), source };
    // The parser would accept a typo such as `warning` as a module name.
    let is_no_level = |word: &str| !word.contains(['=', ':', '[']) && word.parse::<LevelFilter>().is_err();
    if args.log_level.split(',').map(str::trim).any(is_no_level) {
        return Err(refused(None));
    }
    // The last directive for a module wins, and `info` is the default.
    let directives = format!("info,{QUIET},{}", args.log_level);
    let filter = EnvFilter::try_new(directives).map_err(|source| refused(Some(source)))?;
    let layer = tracing_subscriber::fmt::layer().with_writer(writer);
    Ok(match args.log_format {
        LogFormat::Json => {
            let inner = tracing_subscriber::fmt::format().json().flatten_event(true).with_current_span(false);
            layer.fmt_fields(JsonFields::new()).event_format(LogLine { inner, json: true }).with_filter(filter).boxed()
        }
        LogFormat::Human => {
            let inner = tracing_subscriber::fmt::format();
            layer.with_ansi(false).event_format(LogLine { inner, json: false }).with_filter(filter).boxed()
        }
    })
}

#[cfg(test)]
mod tests;
