//! Tests the collector with the OTLP client of `opentelemetry-proto`.

use super::*;
use opentelemetry_proto::tonic::collector::trace::v1::trace_service_client::TraceServiceClient;
use opentelemetry_proto::tonic::resource::v1::Resource;

#[test]
fn spans_are_grouped_by_trace_with_service_parent_and_attributes() {
    let collector = Collector::start("127.0.0.1:0".parse().unwrap()).unwrap();
    let child = span(7, 2, Some(1), "write_status", 2_000);
    let root = span(7, 1, None, "reconcile", 1_000);
    let other = span(8, 3, None, "allocate", 1_500);
    send(collector.endpoint(), vec![child, root, other]);
    let trace = collector
        .wait_for("the reconcile", Duration::from_secs(30), |spans| spans.iter().any(|span| span.name == "reconcile"))
        .unwrap();
    let exported: Vec<_> = trace.iter().map(|span| (span.name.as_str(), span.parent.as_str())).collect();
    assert_eq!(exported, [("reconcile", ""), ("write_status", "0000000000000001")]);
    assert_eq!(trace[0].service, "lbstack-operator");
    assert_eq!(trace[0].attributes, [("stack".to_owned(), "lbstack".to_owned())].into());
    assert_eq!(collector.traces().len(), 2);
}

#[test]
fn timeout_error_lists_the_received_traces() {
    let collector = Collector::start("127.0.0.1:0".parse().unwrap()).unwrap();
    send(collector.endpoint(), vec![span(7, 1, None, "reconcile", 1)]);
    let error = collector.wait_for("a takeover", Duration::ZERO, |_| false).unwrap_err();
    let message = format!("{error:#}");
    assert!(message.contains("a takeover") && message.contains("reconcile"), "{message}");
}

fn span(trace: u128, id: u64, parent: Option<u64>, name: &str, start: u64) -> otlp::Span {
    otlp::Span {
        trace_id: trace.to_be_bytes().to_vec(),
        span_id: id.to_be_bytes().to_vec(),
        parent_span_id: parent.map(|parent| parent.to_be_bytes().to_vec()).unwrap_or_default(),
        name: name.into(),
        start_time_unix_nano: start,
        end_time_unix_nano: start + 1,
        attributes: vec![attribute("stack", "lbstack")],
        ..otlp::Span::default()
    }
}

fn send(endpoint: &str, spans: Vec<otlp::Span>) {
    let resource = Resource { attributes: vec![attribute("service.name", "lbstack-operator")], ..Resource::default() };
    let scope_spans = vec![otlp::ScopeSpans { spans, ..otlp::ScopeSpans::default() }];
    let exported = otlp::ResourceSpans { resource: Some(resource), scope_spans, ..otlp::ResourceSpans::default() };
    let background = Background::start("exporter").unwrap();
    background.block_on(async {
        let mut client = TraceServiceClient::connect(endpoint.to_owned()).await.unwrap();
        client.export(ExportTraceServiceRequest { resource_spans: vec![exported] }).await.unwrap();
    });
}

fn attribute(key: &str, value: &str) -> KeyValue {
    let value = Some(AnyValue { value: Some(Value::StringValue(value.into())) });
    KeyValue { key: key.into(), value, ..KeyValue::default() }
}
