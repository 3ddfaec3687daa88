use super::*;
use crate::stub;
use std::sync::{Arc, Mutex};

/// A recorder, and the methods of the requests that it has sent.
fn recorder() -> (Recorder, Arc<Mutex<Vec<String>>>) {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&requests);
    let client = stub::client(move |method, _, body| {
        seen.lock().unwrap().push(method.to_owned());
        Some((200, body.clone()))
    });
    (Recorder::start(client, "pod".into(), Some(Fence::held_for_tests()), Counter::default()), requests)
}

fn publish(recorder: &Recorder, service: usize) {
    publish_address(recorder, service, "192.0.2.1");
}

fn publish_address(recorder: &Recorder, service: usize, address: &str) {
    let object = ObjectReference {
        namespace: Some("web".into()),
        name: Some(format!("shop-{service}")),
        ..ObjectReference::default()
    };
    recorder.publish(stub::allocation_event(object, format!("{address} from pool a")));
}

#[tokio::test]
async fn a_repeated_event_increments_the_count() {
    let (recorder, requests) = recorder();
    publish(&recorder, 1);
    publish(&recorder, 1);
    recorder.flush().await;
    assert_eq!(*requests.lock().unwrap(), ["POST", "PATCH"]);
}

#[tokio::test]
async fn an_event_with_another_note_is_a_new_event() {
    let (recorder, requests) = recorder();
    ["192.0.2.1", "192.0.2.2", "192.0.2.1"].iter().for_each(|address| publish_address(&recorder, 1, address));
    recorder.flush().await;
    assert_eq!(*requests.lock().unwrap(), ["POST"; 3]);
}

#[tokio::test]
async fn the_number_of_remembered_events_is_limited() {
    let (recorder, requests) = recorder();
    (0..=MAX_REMEMBERED).for_each(|service| publish(&recorder, service));
    publish(&recorder, 0);
    recorder.flush().await;
    let requests = requests.lock().unwrap();
    assert_eq!(requests.len(), MAX_REMEMBERED + 2);
    assert!(requests.iter().all(|method| method == "POST"));
}
