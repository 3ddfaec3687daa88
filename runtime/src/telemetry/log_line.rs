//! Adds trace IDs to log lines. Lines outside an exported span are unchanged.

use std::fmt;

use opentelemetry::{Context, trace::TraceContextExt};
use tracing::{Event, Subscriber};
use tracing_subscriber::{
    fmt::{FmtContext, FormatEvent, FormatFields, format::Writer},
    registry::LookupSpan,
};

/// Wraps a formatter; adds `trace_id` and `span_id` at the end of the line.
pub(super) struct LogLine<F> {
    pub(super) inner: F,
    pub(super) json: bool,
}

impl<S, N, F> FormatEvent<S, N> for LogLine<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let current = Context::current();
        let span = current.span();
        let ids = span.span_context();
        if !ids.is_valid() {
            return self.inner.format_event(context, writer, event);
        }
        let mut line = String::new();
        self.inner.format_event(context, Writer::new(&mut line), event)?;
        let (trace, span) = (ids.trace_id(), ids.span_id());
        let line = line.trim_end();
        match (self.json, line.strip_suffix('}')) {
            (true, Some(open)) => writeln!(writer, r#"{open},"trace_id":"{trace}","span_id":"{span}"}}"#),
            (true, None) | (false, _) => writeln!(writer, "{line} trace_id={trace} span_id={span}"),
        }
    }
}
