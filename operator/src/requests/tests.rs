use super::*;

use crate::leader::{Fence, LONGEST_WRITE, WRITE_TIMEOUT};
use crate::stub;
use std::sync::{Arc, Mutex};
use tokio::time::Instant;

fn secret(verb: Verb) -> Request {
    Request { is_metadata_only: true, ..Request::new(Target::new("v1", "Secret", "lb", "lbstack-membership"), verb) }
}

fn object() -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "lbstack-membership"}})
}

async fn respond(context: &Context, caller: Caller, request: Request) -> Response {
    let input = send(context.clone(), caller, Box::new(request), Span::none()).await;
    let Input::Response(_, response) = input else { panic!("no response") };
    response
}

#[test]
fn the_core_uses_the_exported_target_for_its_spans() {
    assert_eq!(operator_core::operator::TRACED, TRACED);
}

#[tokio::test(start_paused = true)]
async fn without_the_lease_only_reads_are_sent() {
    let methods = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&methods);
    let client = stub::client(move |method, _, _| {
        seen.lock().unwrap().push(method.to_owned());
        Some((200, object()))
    });
    let context = stub::context(client, Fence::new());
    let writes = [
        Verb::DryRun(object()),
        Verb::Apply(object()),
        Verb::ApplyStatus(object()),
        Verb::Create(object()),
        Verb::CreateWithKey(object()),
        Verb::Merge("manager", object()),
        Verb::MergeStatus(object()),
        Verb::Delete { uid: None, version: None },
    ];
    use Caller::{History, Ledger, Paths, Speakers, Stack, StaleSpeakers};
    for caller in [Stack, Ledger, History, Paths, Speakers, StaleSpeakers] {
        for verb in writes.clone() {
            assert!(respond(&context, caller, secret(verb)).await.is_err(), "{caller:?}");
        }
    }
    respond(&context, Stack, secret(Verb::Get)).await.unwrap();
    assert_eq!(*methods.lock().unwrap(), ["GET"]);
}

#[tokio::test(start_paused = true)]
async fn the_membership_key_is_in_the_create_request_and_in_no_response() {
    let stored = Arc::new(Mutex::new(Value::Null));
    let server = Arc::clone(&stored);
    let client = stub::client(move |method, _, body| {
        let mut stored = server.lock().unwrap();
        if method == "POST" {
            *stored = body.clone();
        }
        Some((200, stored.clone()))
    });
    let context = stub::context(client, Fence::held_for_tests());
    let key = || serde_json::from_value::<ByteString>(stored.lock().unwrap()["data"][object::MEMBERSHIP_KEY].clone());
    for verb in [Verb::CreateWithKey(object()), Verb::Get, Verb::DryRun(object()), Verb::Apply(object())] {
        let response = respond(&context, Caller::Stack, secret(verb)).await.unwrap();
        assert_eq!(response, json!({"metadata": object()["metadata"]}));
    }

    let first = key().unwrap();
    assert_eq!(first.0.len(), 32);
    respond(&context, Caller::Stack, secret(Verb::CreateWithKey(object()))).await.unwrap();
    assert_ne!(key().unwrap(), first);
}

#[tokio::test(start_paused = true)]
async fn an_unanswered_write_or_optional_read_times_out() {
    let context = stub::context(stub::client(|_, _, _| None), Fence::held_for_tests());
    let optional = Request { is_optional: true, ..secret(Verb::Get) };
    for (request, limit) in [(secret(Verb::Apply(object())), LONGEST_WRITE), (optional, OPTIONAL_TIMEOUT)] {
        let begun = Instant::now();
        let failure = respond(&context, Caller::Stack, request).await.unwrap_err();
        assert!(failure.status.is_none(), "{failure}");
        assert!((limit..limit + WRITE_TIMEOUT).contains(&begun.elapsed()), "{:?}", begun.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_missing_object_reads_as_null_and_a_refusal_keeps_its_code() {
    let client = stub::client(|method, _, _| stub::failure(if method == "GET" { 404 } else { 409 }));
    let context = stub::context(client, Fence::held_for_tests());
    assert_eq!(respond(&context, Caller::Ledger, secret(Verb::Get)).await.unwrap(), Value::Null);
    assert!(respond(&context, Caller::Ledger, secret(Verb::Create(object()))).await.unwrap_err().has_code(409));
}
