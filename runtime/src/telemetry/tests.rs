use std::{
    io::{self, Write},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use opentelemetry_sdk::trace::{InMemorySpanExporter, SdkTracerProvider};
use serde_json::Value;
use tokio::{net::TcpListener, time::timeout};
use tracing::{Subscriber, info, info_span, subscriber::with_default};
use tracing_subscriber::layer::SubscriberExt;

use super::{
    FLUSH_TIMEOUT, Identity, LogArgs, LogFormat, TRACED, Telemetry, TelemetryError, exporting_provider, log_layer,
    resource, trace_layer,
};

#[test]
fn a_json_line_carries_message_fields_and_spans() {
    let (lines, subscriber, _, _) = set_up(LogFormat::Json);
    with_default(subscriber, || {
        let task = info_span!("service", object = "web/shop");
        let _inside = task.enter();
        info!(address = "192.0.2.10", "address assigned");
    });
    let line: Value = serde_json::from_str(&lines.text()).unwrap();
    assert_eq!(line["message"], "address assigned");
    assert_eq!(line["address"], "192.0.2.10");
    assert_eq!(line["level"], "INFO");
    assert_eq!(line["spans"][0]["name"], "service");
    assert_eq!(line["spans"][0]["object"], "web/shop");
    assert!(line.get("trace_id").is_none(), "{line}");
}

#[test]
fn a_line_inside_an_exported_span_carries_its_ids_in_both_formats() {
    for format in [LogFormat::Json, LogFormat::Human] {
        let (lines, subscriber, provider, exporter) = set_up(format);
        with_default(subscriber, || {
            let reconcile = info_span!(target: TRACED, "reconcile");
            let _inside = reconcile.enter();
            info!("applied");
        });
        provider.force_flush().unwrap();
        let spans = exporter.get_finished_spans().unwrap();
        let ids = &spans[0].span_context;
        let text = lines.text();
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(text.contains("applied"), "{text}");
        assert!(text.contains(&ids.trace_id().to_string()), "{text}");
        assert!(text.contains(&ids.span_id().to_string()), "{text}");
        if format == LogFormat::Json {
            let line: Value = serde_json::from_str(&text).unwrap();
            assert_eq!(line["trace_id"], ids.trace_id().to_string());
        }
    }
}

#[test]
fn a_task_span_is_not_exported_and_each_reconcile_inside_it_is_its_own_trace() {
    let (_, subscriber, provider, exporter) = set_up(LogFormat::Json);
    with_default(subscriber, || {
        let task = info_span!("announcer", node = "a");
        let _inside = task.enter();
        for _ in 0..2 {
            let reconcile = info_span!(target: TRACED, "reconcile");
            let _inside = reconcile.enter();
            let silent = info_span!("detail");
            let _silent = silent.enter();
            info_span!(target: TRACED, "write").in_scope(|| {});
        }
    });
    provider.force_flush().unwrap();
    let spans = exporter.get_finished_spans().unwrap();
    let names: Vec<_> = spans.iter().map(|span| span.name.as_ref()).collect();
    assert_eq!(names, ["write", "reconcile", "write", "reconcile"]);
    assert_eq!(spans[0].parent_span_id, spans[1].span_context.span_id());
    assert_eq!(spans[0].span_context.trace_id(), spans[1].span_context.trace_id());
    assert_ne!(spans[1].span_context.trace_id(), spans[3].span_context.trace_id());
}

#[test]
fn the_level_decides_what_is_logged_but_not_what_is_traced() {
    let lines = Lines::default();
    let args = LogArgs { log_format: LogFormat::Human, log_level: "warn".into() };
    let exporter = InMemorySpanExporter::default();
    let provider = SdkTracerProvider::builder().with_simple_exporter(exporter.clone()).build();
    let writer = lines.clone();
    let logs = log_layer(&args, move || writer.clone()).unwrap();
    let subscriber = tracing_subscriber::registry().with(logs).with(trace_layer(&provider));
    with_default(subscriber, || {
        info_span!(target: TRACED, "reconcile").in_scope(|| info!("quiet"));
    });
    assert_eq!(lines.text(), "");
    assert_eq!(exporter.get_finished_spans().unwrap().len(), 1);
}

#[test]
fn failed_client_requests_are_logged_only_on_request() {
    for (level, logged) in [("info", false), ("debug", false), ("info,kube_client::client=warn", true)] {
        let args = LogArgs { log_format: LogFormat::Json, log_level: level.to_owned() };
        let lines = Lines::default();
        let writer = lines.clone();
        let logs = log_layer(&args, move || writer.clone()).unwrap();
        with_default(tracing_subscriber::registry().with(logs), || {
            tracing::error!(target: "kube_client::client::builder", "failed with error");
            tracing::warn!(target: "kube_runtime::watcher", "watch list error with 403");
        });
        assert_eq!(!lines.text().is_empty(), logged, "{level}");
    }
}

#[test]
fn invalid_level_is_named_in_the_error() {
    for level in ["lbstack=loud", "warning", "info,verbose"] {
        let args = LogArgs { log_format: LogFormat::Json, log_level: level.into() };
        let error = log_layer(&args, io::sink).err().unwrap();
        assert!(matches!(error, TelemetryError::Level { .. }));
        assert!(error.to_string().contains(level), "{error}");
    }
}

#[test]
fn default_level_is_info() {
    for level in ["", "lbstack=debug", "kube_client::client=warn"] {
        let args = LogArgs { log_format: LogFormat::Json, log_level: level.into() };
        let lines = Lines::default();
        let writer = lines.clone();
        let logs = log_layer(&args, move || writer.clone()).unwrap();
        with_default(tracing_subscriber::registry().with(logs), || {
            info!("heard");
            tracing::debug!("not heard");
        });
        assert_eq!(lines.text().lines().count(), 1, "{level:?}: {}", lines.text());
    }
}

#[test]
fn traces_identify_the_component_and_node() {
    let identity = Identity { service: "lbstack-speaker", instance: Some("pod-1".into()), node: Some("a".into()) };
    let resource = resource(&identity);
    let value = |key: &'static str| resource.get(&key.into()).map(|value| value.to_string());
    assert_eq!(value("service.name").as_deref(), Some("lbstack-speaker"));
    assert_eq!(value("k8s.node.name").as_deref(), Some("a"));
    assert_eq!(value("service.instance.id").as_deref(), Some("pod-1"));
}

#[tokio::test]
async fn the_last_spans_reach_the_collector_before_shutdown_returns_on_one_thread() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let collector = tokio::spawn(collect_one(listener));
    let identity = Identity { service: "lbstack-speaker", instance: None, node: Some("node-a".into()) };
    let provider = exporting_provider(&endpoint, &identity).unwrap();
    let subscriber = tracing_subscriber::registry().with(trace_layer(&provider));
    with_default(subscriber, || info_span!(target: TRACED, "takeover").in_scope(|| {}));
    Telemetry { provider: Some(provider) }.shutdown().await;
    let (path, body) = timeout(Duration::from_secs(30), collector).await.unwrap().unwrap();
    assert_eq!(path, "/opentelemetry.proto.collector.trace.v1.TraceService/Export");
    for word in ["takeover", "lbstack-speaker", "node-a"] {
        assert!(String::from_utf8_lossy(&body).contains(word), "{word}");
    }
}

#[tokio::test]
async fn unresponsive_collector_does_not_block_shutdown() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let identity = Identity { service: "lbstack-operator", instance: None, node: None };
    let provider = exporting_provider(&endpoint, &identity).unwrap();
    let subscriber = tracing_subscriber::registry().with(trace_layer(&provider));
    with_default(subscriber, || info_span!(target: TRACED, "takeover").in_scope(|| {}));
    let began = Instant::now();
    Telemetry { provider: Some(provider) }.shutdown().await;
    assert!(began.elapsed() < FLUSH_TIMEOUT * 3, "{:?}", began.elapsed());
}

#[tokio::test]
async fn invalid_endpoint_is_named_in_the_error() {
    let identity = Identity { service: "lbstack-operator", instance: None, node: None };
    let error = exporting_provider("not an address", &identity).unwrap_err();
    assert!(error.to_string().contains("not an address"), "{error}");
}

/// Takes one gRPC request as a collector does; its path and body.
async fn collect_one(listener: TcpListener) -> (String, Vec<u8>) {
    let (stream, _) = listener.accept().await.unwrap();
    let mut connection = h2::server::handshake(stream).await.unwrap();
    let (request, mut respond) = connection.accept().await.unwrap().unwrap();
    tokio::spawn(async move { while connection.accept().await.is_some() {} });
    let (head, mut chunks) = request.into_parts();
    let mut body = Vec::new();
    while let Some(chunk) = chunks.data().await {
        body.extend_from_slice(&chunk.unwrap());
    }
    let answer = http::Response::builder().header("content-type", "application/grpc").body(()).unwrap();
    let mut stream = respond.send_response(answer, false).unwrap();
    stream.send_data(vec![0; 5].into(), false).unwrap();
    let mut trailers = http::HeaderMap::new();
    trailers.insert("grpc-status", "0".parse().unwrap());
    stream.send_trailers(trailers).unwrap();
    (head.uri.path().to_owned(), body)
}

type Captured = (Lines, Box<dyn Subscriber + Send + Sync>, SdkTracerProvider, InMemorySpanExporter);

fn set_up(format: LogFormat) -> Captured {
    let lines = Lines::default();
    let args = LogArgs { log_format: format, log_level: "info".into() };
    let exporter = InMemorySpanExporter::default();
    let provider = SdkTracerProvider::builder().with_simple_exporter(exporter.clone()).build();
    let writer = lines.clone();
    let logs = log_layer(&args, move || writer.clone()).unwrap();
    let subscriber = tracing_subscriber::registry().with(logs).with(trace_layer(&provider));
    (lines, Box::new(subscriber), provider, exporter)
}

#[derive(Debug, Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl Lines {
    fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
