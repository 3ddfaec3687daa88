//! Tests for the trace of a reconcile.

use std::sync::{Arc, Mutex};

use super::*;
use tracing::Subscriber;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing_subscriber::layer::{Context as Within, Layer, SubscriberExt as _};

#[test]
fn a_reconcile_is_traced_from_its_first_event_and_names_its_stack() {
    let spans = Spans::default();
    let _traced = tracing::subscriber::set_default(tracing_subscriber::registry().with(spans.clone()));
    let mut cluster = Cluster::with_stack();
    cluster.start();
    cluster.settle();
    // If another test's thread opened this span first, it stays disabled here until the interest is rebuilt.
    tracing::callsite::rebuild_interest_cache();
    spans.0.lock().unwrap().clear();
    let first = || spans.0.lock().unwrap().first().map(|seen| (seen.is_entered, seen.stack.clone()));

    cluster.set_spec(json!({"pools": [{"name": "b", "addresses": ["192.0.2.16/28"]}]}));
    cluster.run(millis(19));
    assert_eq!(first(), Some((false, String::new())), "the span includes the debounce");
    cluster.run(millis(1));
    assert_eq!(first(), Some((true, "main".to_owned())));
}

/// The reconcile spans, in order.
#[derive(Clone, Default)]
struct Spans(Arc<Mutex<Vec<Seen>>>);

struct Seen {
    id: Id,
    is_entered: bool,
    stack: String,
}

impl Spans {
    fn with(&self, id: &Id, change: impl FnOnce(&mut Seen)) {
        if let Some(seen) = self.0.lock().unwrap().iter_mut().rfind(|seen| seen.id == *id) {
            change(seen);
        }
    }
}

impl<S: Subscriber> Layer<S> for Spans {
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, _: Within<'_, S>) {
        if attributes.metadata().name() == "reconcile" {
            let seen = Seen { id: id.clone(), is_entered: false, stack: String::new() };
            self.0.lock().unwrap().push(seen);
        }
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, _: Within<'_, S>) {
        self.with(id, |seen| values.record(seen));
    }

    fn on_enter(&self, id: &Id, _: Within<'_, S>) {
        self.with(id, |seen| seen.is_entered = true);
    }
}

impl Visit for Seen {
    fn record_str(&mut self, field: &Field, value: &str) {
        assert_eq!(field.name(), "stack");
        value.clone_into(&mut self.stack);
    }

    fn record_debug(&mut self, _: &Field, _: &dyn std::fmt::Debug) {}
}
